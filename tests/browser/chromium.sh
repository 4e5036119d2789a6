#!/bin/bash
# Chromium, without the five reports to Playwright about each of the page's 130 files: they take a
# quarter of the time of a load. Commands arrive on descriptor 3. See `tabs.network`.
quiet='s/"method":"Network.enable",\("params":{},\)\?"sessionId"/"method":"Network.disable","sessionId"/'
exec 3< <(exec stdbuf -o0 sed -z "$quiet" <&3 4>&-)
chromium-headless-shell "$@"
kill $! # Playwright waits until nobody has its pipes open

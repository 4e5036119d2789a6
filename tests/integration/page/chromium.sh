#!/bin/bash
# Chromium, without the five reports to Playwright about each of the page's 130 files: they take a
# quarter of the time of a load. Commands arrive on descriptor 3. See `tabs.network`.
quiet='s/"method":"Network.enable",\("params":{},\)\?"sessionId"/"method":"Network.disable","sessionId"/'
# Each time that `expect` has to look again, it describes the roles and names of the whole page, in
# case it fails in the end. The page's text is much cheaper.
brief='s/ ariaSnapshotForExpectFailure([a-z, ]*) {/& return arguments[0].innerText;/'
exec 3< <(LC_ALL=C exec stdbuf -o0 sed -z "$quiet; $brief" <&3 4>&-)
chromium-headless-shell "$@"
kill $! # Playwright waits until nobody has its pipes open

#!/bin/sh
# Starts the program with the app's Python, or else with Python from python.org or Homebrew.
case "$0" in */AppTranslocation/*)
    # macOS runs a downloaded app from a path that vanishes, until people have moved it.
    osascript -e 'display alert "Move Render Farm to Applications" message "Drag it there in the Finder, then open it again."'
    exit 2
esac
resources=$(cd "$(dirname "$0")/../Resources" && pwd)
for python in "$resources/python/bin/python@SERIES@" \
    /Library/Frameworks/Python.framework/Versions/@SERIES@/bin/python@SERIES@ \
    /opt/homebrew/bin/python@SERIES@; do
    if [ -x "$python" ]; then
        export PYTHONPATH="$resources/python/packages" # for a Python that is not the app's
        export PYTHONPYCACHEPREFIX="$HOME/Library/Caches/flamenco-p2p/python" # keeps the signature valid
        if [ $# = 0 ] && [ ! -t 0 ]; then
            # A click on an app that runs starts nothing. So the app ends, and the node stays.
            exec "$python" -P -c 'from flamenco_p2p.cli.app import open_app; open_app()'
        fi
        if [ $# = 0 ]; then set -- --open; fi
        if [ "$*" = -- ]; then shift; fi # the add-on wants only the node
        exec "$python" -P -m flamenco_p2p.cli "$@"
    fi
done
osascript -e 'display alert "flamenco-p2p needs Python @SERIES@" message "Install it from python.org."'
exit 2

#!/bin/sh
script=$(readlink -f "$0")
exec "${script%/bin/*}/python/bin/python@SERIES@" -I -m flamenco_p2p.cli "$@"

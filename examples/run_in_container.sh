#!/bin/sh
# Starts the node in the image of `Dockerfile`: a temporary one, unless FLAMENCO_P2P_TEMPORARY=false.
set -eu

case $(echo "${FLAMENCO_P2P_TEMPORARY:-true}" | tr '[:upper:]' '[:lower:]') in
  false | no | off | 0) exec flamenco-p2p "$@" ;;
esac

# A rented machine has no other work, and no other use for its disk.
export FLAMENCO_P2P_USE="${FLAMENCO_P2P_USE:-always}"
export FLAMENCO_P2P_DISK_PERCENT="${FLAMENCO_P2P_DISK_PERCENT:-80}"
exec flamenco-p2p --temporary --no-discovery "$@"

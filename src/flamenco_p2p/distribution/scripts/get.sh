#!/bin/sh
# Installs flamenco-p2p from a farm, and starts its node, now and with the machine: for this user,
# or for root as a service with a user of its own.
# Arguments go to `flamenco-p2p start`, such as: sh -s -- --blender /path/to/blender
install_service() ( # 3: the node has to be root's own
    umask 022
    place=/usr/local/lib/flamenco-p2p
    mkdir -p "${place%/*}" && scratch=$(mktemp -d "$place.XXXXXX") || exit 2
    trap 'rm -rf "$scratch"' EXIT
    chmod a+rx "$scratch"
    chmod a+r "$file" # the service offers its copy to other machines
    HOME=$scratch XDG_DATA_HOME=$scratch sh "$file" --version > /dev/null || exit 2
    "$scratch/flamenco-p2p/program/current/bin/flamenco-p2p" install-service "$@"
)
main() { # runs only once the whole script has arrived
    farm=@FARM@
    system=linux-$(uname -m)
    [ "$(uname -s)" = Linux ] || { echo "This line is for Linux. Open $farm/get." >&2; exit 2; }
    file=$(mktemp) || exit 2
    trap 'rm -f "$file"' EXIT
    echo "Copying flamenco-p2p from $farm. The first copy can take a minute."
    if command -v curl > /dev/null; then
        curl -fsS -o "$file" "$farm/get/$system"
    else
        wget -q -O "$file" "$farm/get/$system"
    fi || { echo "The farm did not give it. This address says why: $farm/get/$system" >&2; exit 2; }
    if [ "$(id -u)" = 0 ] && [ -d /run/systemd/system ]; then
        install_service --join @HOST@ "$@"
        status=$?
        [ $status = 3 ] || exit $status
    fi
    sh "$file" start --join @HOST@ "$@" || exit
    sh "$file" autostart on --boot 2> /dev/null || sh "$file" autostart on || true
    if [ "$(id -u)" = 0 ]; then
        echo "This node runs as root, and so do the jobs of everybody who uses the farm."
    fi
}
main "$@" < /dev/null

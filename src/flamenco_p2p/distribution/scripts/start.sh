#!/bin/sh
# flamenco-p2p @VERSION@: a render farm for Blender in one file. Free software, GPL-3.0-or-later.
# The first start installs it for this user; `flamenco-p2p uninstall` removes it.
data="${XDG_DATA_HOME:-$HOME/.local/share}"
programs="$data/flamenco-p2p/program"
place="$programs/current"
stamp=unpacked-from-@SUM@ # tells at once that this very download is installed
mark=.made-by-flamenco-p2p
clicked=
fresh=
if [ $# = 0 ] && [ ! -t 0 ] && [ ! -t 1 ] && [ -n "$DISPLAY$WAYLAND_DISPLAY" ]; then
    clicked=yes
    set -- --open
fi
clean() { [ ! -e "$fresh/$mark" ] || [ -z "$fresh" ] || rm -rf "$fresh"; }
fail() {
    echo "$*" >&2
    clean
    if [ -n "$clicked" ]; then
        title="The render farm cannot run"
        for program in zenity kdialog notify-send xmessage; do
            command -v $program > /dev/null || continue
            case $program in
                zenity) zenity --error --no-markup --title="$title" --text="$*" ;;
                kdialog) kdialog --title "$title" --error "$*" ;;
                notify-send) notify-send --urgency=critical "$title" "$*" ;;
                xmessage) xmessage -center "$*" ;;
            esac
            break
        done
    fi
    exit 2
}
archive() { tail -c +@START@ "$0"; }
if [ ! -e "$place/$stamp" ] || [ ! -e "$place/bin/flamenco-p2p" ] || [ -e "$place.new/ready" ]; then
    fresh="$programs/unpacking-$$"
    is_update=
    [ ! -d "$programs" ] || is_update=yes
    trap clean EXIT
    clean # a killed script may have had this process's number
    # The copy is offered to other machines at /get.
    if ! { mkdir -p "$programs" && mkdir "$fresh" && echo "${fresh##*/}" > "$fresh/$mark" &&
        archive | tar xzf - -C "$fresh" && echo > "$fresh/program/$stamp" &&
        cp "$0" "$fresh/program/@NAME@"; } 2> /dev/null; then
        archive | gzip -t 2> /dev/null || fail "The file $0 is incomplete. Download it again."
        fail "flamenco-p2p could not unpack itself into $place: free 200 MB there." \
            "For a first installation, the variable XDG_DATA_HOME can name another folder for program and data."
    fi
    "$fresh/program/bin/flamenco-p2p" install-unpacked "$fresh/program" "$place" 2> "$fresh/error"
    case $? in
        0) [ -z "$is_update" ] || echo "flamenco-p2p @VERSION@ is installed. If a node was running, restart it: flamenco-p2p stop, then flamenco-p2p start." >&2 ;;
        2) fail "$(tail -n 1 "$fresh/error")" ;;
        3) echo "A newer flamenco-p2p is installed, and runs instead. To go back, delete $place." >&2 ;;
        *)
            fail "flamenco-p2p does not run in $data. It needs a current Linux on the kind of" \
                "processor in its name, and a disk that allows programs (XDG_DATA_HOME names another folder)." \
                "On other systems, install its Python package."
            ;;
    esac
    clean
    trap - EXIT
fi
exec "$place/bin/flamenco-p2p" "$@"

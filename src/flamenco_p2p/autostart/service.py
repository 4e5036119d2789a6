"""Autostart of the service with a user of its own: a system unit, which only root can change."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from flamenco_p2p.autostart import linux
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.distribution.installation import NAME, write_file
from flamenco_p2p.distribution.service import REMOVAL_VARIABLE, USER
from flamenco_p2p.system.tools import user_id
from flamenco_p2p.wire.farm_info import Autostart

_POLKIT_FILE: Final = Path(f"/etc/polkit-1/rules.d/50-{NAME}-service.rules")
_POLKIT_RULE: Final = f"""\
// The render farm keeps this machine awake, and switches it off when it is done.
polkit.addRule(function (action, subject) {{
    var rights = [
        "org.freedesktop.login1.inhibit-block-sleep",
        "org.freedesktop.login1.suspend",
        "org.freedesktop.login1.suspend-multiple-sessions",
        "org.freedesktop.login1.power-off",
        "org.freedesktop.login1.power-off-multiple-sessions",
    ];
    if (subject.user == "{USER}" && rights.indexOf(action.id) >= 0) {{
        return polkit.Result.YES;
    }}
}});
"""


def read_state() -> Autostart:
    return linux.read_system_unit()


def switch_on(command: Sequence[str], *, at_boot: bool) -> None:
    linux.add_system_unit(command, USER)
    if _POLKIT_FILE.parent.is_dir():
        write_file(_POLKIT_FILE, _POLKIT_RULE.encode())


def switch_off() -> None:
    if user_id() == 0:
        linux.remove_system_unit()
        _POLKIT_FILE.unlink(missing_ok=True)
    elif REMOVAL_VARIABLE not in os.environ:
        raise Refused(
            "This node is a service of the system, which only root can change.",
            remedy="Ask the machine's administrator.",
        )

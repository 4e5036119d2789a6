"""Judge macOS' firewall by what its tool `socketfilterfw` prints."""

import re
from typing import Final

from msgspec.structs import replace

from flamenco_p2p.rules.firewalls.state import Firewall

FIRST_THAT_ASKS: Final = 15  # From this version on, macOS asks for the permission “Local Network”.
_STATE: Final = re.compile(r"State = (\d)")
_APP: Final = re.compile(r"^\s*\d+\s*:\s*(/.*?)\s*\n\s*\(\s*(Allow|Block)\b", re.MULTILINE)


def read_macos_firewall(state: str, apps: str, program: str) -> tuple[Firewall, ...] | None:
    """Return macOS' firewall in a tuple, which is empty if it is off; None if that is unknown.

    `state` and `apps` are what `socketfilterfw` prints for --getglobalstate and --listapps.
    """
    states = _STATE.findall(state)
    if not states:
        return None
    if states == ["0"]:
        return ()
    firewall = Firewall(kind="macOS Firewall", program=program)
    if states == ["2"]:
        return (replace(firewall, allows=False, cause="all is blocked"),)
    actions = {
        action
        for path, action in _APP.findall(apps)
        # The program may lie inside a listed .app folder.
        if program == path or program.startswith(f"{path}/")
    }
    if "Block" in actions:
        return (replace(firewall, allows=False, cause="program blocked"),)
    if "Allow" in actions:
        return (replace(firewall, allows=True),)
    # `allows` stays unknown, as signed programs need no entry in the list.
    return (replace(firewall, cause="program not allowed"),)

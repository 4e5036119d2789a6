"""Autostart on macOS: a LaunchAgent of the user, or a LaunchDaemon that starts with the machine."""

import getpass
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.distribution.installation import remove_file, write_file
from flamenco_p2p.wire.farm_info import Autostart

DAEMONS: Final = Path("/Library/LaunchDaemons")
_LABEL: Final = "org.flamenco-p2p"
_FILE: Final = f"{_LABEL}.plist"


def read_state() -> Autostart:
    if (daemon := DAEMONS / _FILE).exists():
        return Autostart(is_on=True, started_by=str(daemon), at_boot=True)
    if (agent := _agent()).exists():
        return Autostart(is_on=True, started_by=str(agent))
    return Autostart(is_on=False)


def switch_on(command: Sequence[str], *, at_boot: bool) -> None:
    if not at_boot:
        write_file(_agent(), launchd_entry(_LABEL, command))
        return
    user = os.environ.get("SUDO_USER") or getpass.getuser()
    try:
        write_file(DAEMONS / _FILE, launchd_entry(_LABEL, command, user=user))
    except PermissionError:
        raise Refused(
            "Only an administrator can start programs with the machine.",
            remedy="Repeat the command with sudo: sudo flamenco-p2p autostart on --boot",
        ) from None


def switch_off() -> None:
    (DAEMONS / _FILE).unlink(missing_ok=True)
    remove_file(_agent(), Path.home())


def _agent() -> Path:
    return Path.home() / "Library" / "LaunchAgents" / _FILE


def launchd_entry(label: str, command: Sequence[str], *, user: str = "") -> bytes:
    """Return a LaunchAgent; with a `user`, a LaunchDaemon that runs as this user.

    `label` is also the app's identifier. Unless a program counts as interactive, macOS slows it
    down, even if nothing else runs.
    """
    entry: dict[str, object] = {
        "Label": label,
        "ProgramArguments": [*command],
        "RunAtLoad": True,
        "KeepAlive": {"SuccessfulExit": False},
        "ProcessType": "Interactive",
        "MaterializeDatalessFiles": True,  # else reading a file that is only in the cloud can fail
    }
    if user:
        entry["UserName"] = user
    if ".app/Contents/MacOS/" in command[0]:
        # So the app's permission for the local network counts, and the settings show its name.
        entry["AssociatedBundleIdentifiers"] = [label]
    import plistlib  # only macOS needs its parser of XML

    return plistlib.dumps(entry)

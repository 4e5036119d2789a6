"""Autostart on Windows: a value in the registry, a batch file, or a scheduled task."""

from __future__ import annotations

import getpass
import os
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from flamenco_p2p.autostart.entries import (
    NAME,
    OFF,
    is_switched_off_in_windows,
    windows_script,
    windows_task,
    write_file,
)
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.system.tools import output_of
from flamenco_p2p.wire.farm_info import Autostart

_RUN_KEY: Final = r"HKCU\Software\Microsoft\Windows\CurrentVersion\Run"
_APPROVALS: Final = r"HKCU\Software\Microsoft\Windows\CurrentVersion\Explorer\StartupApproved"
_MAX_RUN_VALUE: Final = 259  # characters; Windows cuts longer commands


def read_state() -> Autostart:
    """Return whether this machine's node starts by itself."""
    if NAME in (output_of("schtasks", "/Query", "/TN", NAME) or ""):
        return Autostart(is_on=True, started_by=f"the scheduled task {NAME}", at_boot=True)
    if (script := _script()).exists():
        started_by, approval = str(script), _approvals()[1]
    elif output_of("reg", "query", _RUN_KEY, "/v", NAME) is not None:
        started_by, approval = rf"{_RUN_KEY}\{NAME}", _approvals()[0]
    else:
        return OFF
    is_off = is_switched_off_in_windows(output_of("reg", "query", *approval) or "")
    return OFF if is_off else Autostart(is_on=True, started_by=started_by)


def switch_on(command: Sequence[str], *, at_boot: bool) -> None:
    """Start the node with this command from now on. Raises `Refused` and `OSError`."""
    without_console = Path(command[0]).with_name("pythonw.exe")
    if without_console.exists():
        command = (str(without_console), *command[1:])
    if not at_boot and len(subprocess.list2cmdline(command)) > _MAX_RUN_VALUE:
        write_file(_script(), windows_script(command).encode())
        return
    if not at_boot:
        value = ("/v", NAME, "/t", "REG_SZ", "/d", subprocess.list2cmdline(command), "/f")
        if output_of("reg", "add", _RUN_KEY, *value) is None:
            raise Refused("Windows did not let this program change what starts at login.")
        return
    with tempfile.TemporaryDirectory() as folder:
        task = Path(folder) / "task.xml"
        task.write_text(windows_task(command, getpass.getuser()), encoding="utf-16")
        if output_of("schtasks", "/Create", "/TN", NAME, "/XML", str(task), "/F") is None:
            raise Refused(
                "Only an administrator can start programs with the machine.",
                remedy="Repeat the command in a terminal that was opened as administrator.",
            )


def switch_off() -> None:
    """Remove what starts the node. Raises `Refused` and `OSError`."""
    if read_state().at_boot and output_of("schtasks", "/Delete", "/TN", NAME, "/F") is None:
        raise Refused(
            "Only an administrator can remove the task that starts the node.",
            remedy="Repeat the command in a terminal that was opened as administrator.",
        )
    _script().unlink(missing_ok=True)
    for value in (*_approvals(), (_RUN_KEY, "/v", NAME)):
        output_of("reg", "delete", *value, "/f")


def _script() -> Path:
    roaming = Path(os.environ.get("APPDATA") or Path.home() / "AppData" / "Roaming")
    return roaming / "Microsoft/Windows/Start Menu/Programs/Startup" / f"{NAME}.cmd"


def _approvals() -> tuple[tuple[str, ...], ...]:
    """Return where Windows remembers that people disabled the value, and the batch file."""
    return (rf"{_APPROVALS}\Run", "/v", NAME), (rf"{_APPROVALS}\StartupFolder", "/v", f"{NAME}.cmd")

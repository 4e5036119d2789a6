"""Autostart on Windows: a value in the registry, a batch file, or a scheduled task."""

import getpass
import os
import re
import subprocess
import tempfile
from collections.abc import Sequence
from html import escape
from pathlib import Path
from typing import Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.distribution.installation import NAME, write_file
from flamenco_p2p.system.tools import output_of
from flamenco_p2p.wire.farm_info import Autostart

_RUN_KEY: Final = r"HKCU\Software\Microsoft\Windows\CurrentVersion\Run"
_APPROVALS: Final = r"HKCU\Software\Microsoft\Windows\CurrentVersion\Explorer\StartupApproved"
# Where Windows remembers that people have disabled the value, or the batch file.
_RUN_APPROVAL: Final = (rf"{_APPROVALS}\Run", "/v", NAME)
_SCRIPT_APPROVAL: Final = (rf"{_APPROVALS}\StartupFolder", "/v", f"{NAME}.cmd")
_MAX_RUN_VALUE: Final = 259  # characters; Windows cuts longer commands

# Otherwise Windows would end the node after three days, and on laptops without mains power. With
# the default priority, 7, the node would rank with its Blender.
_TASK: Final = """\
<?xml version="1.0" encoding="UTF-16"?>
<Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <Triggers><BootTrigger/></Triggers>
  <Principals>
    <Principal id="Author"><UserId>{user}</UserId><LogonType>S4U</LogonType></Principal>
  </Principals>
  <Settings>
    <ExecutionTimeLimit>PT0S</ExecutionTimeLimit>
    <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
    <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
    <RestartOnFailure><Interval>PT1M</Interval><Count>5</Count></RestartOnFailure>
    <Priority>4</Priority>
  </Settings>
  <Actions Context="Author">
    <Exec><Command>{program}</Command><Arguments>{arguments}</Arguments></Exec>
  </Actions>
</Task>
"""


def read_state() -> Autostart:
    if NAME in (output_of("schtasks", "/Query", "/TN", NAME) or ""):
        return Autostart(is_on=True, started_by=f"the scheduled task {NAME}", at_boot=True)
    if (script := _script()).exists():
        started_by, approval = str(script), _SCRIPT_APPROVAL
    elif output_of("reg", "query", _RUN_KEY, "/v", NAME) is not None:
        started_by, approval = rf"{_RUN_KEY}\{NAME}", _RUN_APPROVAL
    else:
        return Autostart(is_on=False)
    answer = output_of("reg", "query", *approval) or ""
    first_byte = re.search(r"REG_BINARY\s+([0-9A-Fa-f]{2})", answer)
    is_off = first_byte is not None and int(first_byte[1], 16) % 2 == 1  # in "Startup apps"
    return Autostart(is_on=False) if is_off else Autostart(is_on=True, started_by=started_by)


def switch_on(command: Sequence[str], *, at_boot: bool) -> None:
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
    if read_state().at_boot and output_of("schtasks", "/Delete", "/TN", NAME, "/F") is None:
        raise Refused(
            "Only an administrator can remove the task that starts the node.",
            remedy="Repeat the command in a terminal that was opened as administrator.",
        )
    _script().unlink(missing_ok=True)
    for value in (_RUN_APPROVAL, _SCRIPT_APPROVAL, (_RUN_KEY, "/v", NAME)):
        output_of("reg", "delete", *value, "/f")


def _script() -> Path:
    roaming = Path(os.environ.get("APPDATA") or Path.home() / "AppData" / "Roaming")
    return roaming / "Microsoft/Windows/Start Menu/Programs/Startup" / f"{NAME}.cmd"


def windows_script(command: Sequence[str]) -> str:
    """Return a batch file that starts a command and ends, for the folder Startup."""
    # In quotes, only "%" means something to cmd.exe; paths cannot contain quotes.
    words = (re.sub(r"(\\+)$", r"\1\1", word).replace("%", "%%") for word in command)
    line = " ".join(f'"{word}"' for word in words)
    return f'@chcp 65001 > nul\r\n@start "" {line}\r\n'


def windows_task(command: Sequence[str], user: str) -> str:
    """Return a task that starts with the machine, without a login of its user."""
    return _TASK.format(
        user=escape(user, quote=False),
        program=escape(command[0], quote=False),
        arguments=escape(subprocess.list2cmdline(command[1:]), quote=False),
    )

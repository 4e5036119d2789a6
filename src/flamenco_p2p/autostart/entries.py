"""The entries that make systemd, desktops, macOS and Windows start the node."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from html import escape
from pathlib import Path
from typing import Final

from flamenco_p2p.distribution.installation import desktop_command
from flamenco_p2p.wire.farm_info import Autostart

LINGERING_MARK: Final = "# Lingering was enabled for this unit."
"""In a unit for which `loginctl enable-linger` was called: switching it off undoes this, too."""

# Blender may use up the memory, and must not take the node along. When the node stops, it ends its
# programs itself, so that it can requeue their task. Units of users may not set `IOWeight`.
_UNIT: Final = """\
{mark}[Unit]
Description=Render farm for Blender (flamenco-p2p)
{order}StartLimitIntervalSec=600
StartLimitBurst=5

[Service]
{user}ExecStart={command}
Restart=on-failure
RestartSec=10
KillMode=mixed
OOMPolicy=continue
CPUWeight=20
IOSchedulingClass=best-effort
IOSchedulingPriority=7

[Install]
WantedBy={target}
"""

_DESKTOP_ENTRY: Final = """\
[Desktop Entry]
Type=Application
Name=Render Farm
Comment=This computer's part of a Blender render farm
Exec={command}
NoDisplay=true
"""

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


def systemd_unit(
    command: Sequence[str], target: str, *, user: str = "", lingering: bool = False
) -> str:
    """Return a unit that `target` starts. `user`: for a unit of the system, whom the node serves.

    Programs that people use get five times as much of the processor.
    """
    program, *arguments = map(_systemd_word, command)
    # systemd replaces variables in the arguments, but not in the program's path.
    line = " ".join((program, *(each.replace("$", "$$") for each in arguments)))
    of_desktop = f"After={target}\nPartOf={target}\n" if target.startswith("graphical-") else ""
    return _UNIT.format(
        mark=f"{LINGERING_MARK}\n" if lingering else "",
        order=of_desktop,
        user=f"User={user}\n" if user else "",
        command=line,
        target=target,
    )


def _systemd_word(text: str) -> str:
    escaped = text.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return f'"{escaped}"'


def desktop_entry(command: Sequence[str]) -> str:
    """Return an entry for the folder `autostart` of Linux desktops."""
    return _DESKTOP_ENTRY.format(command=desktop_command(command))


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
    }
    if user:
        entry["UserName"] = user
    if ".app/Contents/MacOS/" in command[0]:
        # So the app's permission for the local network counts, and the settings show its name.
        entry["AssociatedBundleIdentifiers"] = [label]
    import plistlib  # only macOS needs its parser of XML

    return plistlib.dumps(entry)


def windows_script(command: Sequence[str]) -> str:
    """Return a batch file that starts a command and ends, for the folder Startup."""
    # In quotes, only "%" means something to cmd.exe; paths cannot contain quotes.
    words = (re.sub(r"(\\+)$", r"\1\1", word).replace("%", "%%") for word in command)
    line = " ".join(f'"{word}"' for word in words)
    return f'@chcp 65001 > nul\r\n@start "" {line}\r\n'


def is_switched_off_in_windows(approval: str) -> bool:
    """Return whether people have disabled a program in Windows' list of startup apps.

    `approval`: what `reg query` prints about its value below `StartupApproved`.
    """
    first_byte = re.search(r"REG_BINARY\s+([0-9A-Fa-f]{2})", approval)
    return first_byte is not None and int(first_byte[1], 16) % 2 == 1


def windows_task(command: Sequence[str], user: str) -> str:
    """Return a task that starts with the machine, without a login of its user."""
    return _TASK.format(
        user=escape(user, quote=False),
        program=escape(command[0], quote=False),
        arguments=escape(subprocess.list2cmdline(command[1:]), quote=False),
    )


# --- Write and remove the entries of a system.

NAME: Final = "flamenco-p2p"
OFF: Final = Autostart(is_on=False)


def write_file(path: Path, content: bytes) -> None:
    """Write an entry, with its folders. Raises `OSError`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        path.write_bytes(content)
    except OSError as error:
        with suppress(OSError):
            path.unlink()  # a part of an entry would count as "on"
        error.filename = str(path)
        raise


def remove_file(path: Path, above: Path) -> None:
    """Remove an entry, and its folders below `above` if nothing else is in them."""
    path.unlink(missing_ok=True)
    with suppress(OSError):  # not empty, or missing
        for folder in path.parents:
            if above not in folder.parents:
                break
            folder.rmdir()

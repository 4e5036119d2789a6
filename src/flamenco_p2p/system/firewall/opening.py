"""Open the firewall after the system's own question, or show the settings in which people can."""

import asyncio
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import PureWindowsPath
from typing import Final, NamedTuple

from flamenco_p2p.farm.network_obstacle import ObstacleAction
from flamenco_p2p.rules.firewalls.remedies import opening_commands
from flamenco_p2p.rules.firewalls.state import Firewall
from flamenco_p2p.system.tools import NO_WINDOW, has_no_login

ANSWER_S: Final = 150.0  # Windows withdraws its question after two minutes
_MACOS_SETTINGS: Final = "x-apple.systempreferences:com.apple."
# `startfile` blocks while Windows asks, so it runs in a child that the node can end.
_OPEN: Final = "import os, sys; os.startfile(sys.argv[1])"
_ELEVATE: Final = "import os, sys; os.startfile(sys.argv[1], 'runas', sys.argv[2], show_cmd=0)"


class Fix(NamedTuple):
    """What the button does, and the command for it."""

    action: ObstacleAction = "explain"
    command: tuple[str, ...] = ()


LOCAL_NETWORK_FIX: Final = Fix(
    "open-settings",
    ("/usr/bin/open", f"{_MACOS_SETTINGS}settings.PrivacySecurity.extension?Privacy_LocalNetwork"),
)


def fix_for(firewall: Firewall, tcp: int, udp: Sequence[int]) -> Fix:
    """Return the best that a button can do on this machine. Blocks briefly."""
    lines = opening_commands(firewall, tcp, udp)
    match firewall.kind:
        case "Windows Firewall" if not has_no_login():
            return _on_windows(lines)
        case "macOS Firewall":
            pane = f"{_MACOS_SETTINGS}Network-Settings.extension?Firewall"
            return Fix("open-settings", ("/usr/bin/open", pane))
        case "ufw" | "firewalld" if pkexec := shutil.which("pkexec"):
            script = " && ".join(lines)
            return Fix("allow", (pkexec, "--disable-internal-agent", "/bin/sh", "-c", script))
        case _:  # nobody can be asked, or the rules are in a file that a person has written
            return Fix()


def _on_windows(lines: Sequence[str]) -> Fix:
    """One question covers all lines. Each runs even if the one before finds nothing to delete."""
    python = (sys.executable, "-I", "-c")
    if not lines:
        return Fix("open-settings", (*python, _OPEN, "windowsdefender://network"))
    system = PureWindowsPath(os.environ.get("SYSTEMROOT", r"C:\Windows"), "System32")
    script = " & ".join(rf"{system}\{line}" for line in lines)
    return Fix("allow", (*python, _ELEVATE, str(system / "cmd.exe"), f'/d /v:off /s /c "{script}"'))


async def apply(fix: Fix) -> bool:
    """Run the command of a fix; return False if it fails, or the person declines or is away."""
    try:
        process = await asyncio.create_subprocess_exec(
            *fix.command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            creationflags=NO_WINDOW,
        )
    except OSError:
        return False
    try:
        async with asyncio.timeout(ANSWER_S):
            return await process.wait() == 0
    except TimeoutError:
        return False
    finally:
        with suppress(OSError):  # it has ended, or belongs to root by now
            process.kill()
            await process.wait()

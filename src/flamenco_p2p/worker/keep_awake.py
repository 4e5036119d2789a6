"""Keep the machine from falling asleep by itself while tasks run.

Linux and macOS have programs that do this while they run. On desktops, people can still send the
machine to sleep. Where the system refuses, the node says once what to set.
"""

from __future__ import annotations

import asyncio
import logging
import os
import shutil
import signal
import sys
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.rules.workers.sleep_inhibitors import ALLOW_AWAKE, MAY_FALL_ASLEEP

log = logging.getLogger(__name__)

PAUSE_S: Final = 10.0
"""The machine stays awake this long after a task: usually another one follows."""

REFUSES_WITHIN_S: Final = 2.0
"""A program that may not keep the machine awake has ended by then."""

ENDS_WITHIN_S: Final = 1.0
"""Most programs end when their input does."""

_WHY: Final = "Rendering for the farm"
_UNTIL_END_OF_INPUT: Final = "cat"
_SYSTEM_BUS: Final = Path("/run/dbus/system_bus_socket")  # without it, nothing suspends machines
# Desktops ignore logind's inhibitors, or ask for a password when people send the machine to sleep.
_GNOME_PROGRAM: Final = (
    *("gnome-session-inhibit", "--inhibit", "suspend", "--reason", _WHY, _UNTIL_END_OF_INPUT),
)
_DESKTOP_PROGRAMS: Final = {
    # It gives its program an input that never ends.
    "KDE": ("kde-inhibit", "--power", "tail", "-f", "/dev/null", "--pid", str(os.getpid())),
    "GNOME": _GNOME_PROGRAM,
    "X-Cinnamon": _GNOME_PROGRAM,
    "MATE": ("mate-session-inhibit", *_GNOME_PROGRAM[1:]),
}
_LOGIND_PROGRAM: Final = ("systemd-inhibit", "--who=flamenco-p2p", f"--why={_WHY}", "--mode=block")
# Without a login at the machine itself, such as over SSH, only this is allowed. It stops logind's
# own timer, but not that of a login screen.
_ONLY_IDLE: Final = "--what=idle"
# Both kinds together need another permission than the one that `ALLOW_AWAKE` gives.
_LOGIND_KINDS: Final = ("--what=idle:sleep", "--what=sleep", _ONLY_IDLE)
_CONTINUOUS, _SYSTEM_REQUIRED = 0x80000000, 0x1  # of Windows' SetThreadExecutionState


class KeepAwake:
    """Keeps this machine awake while it is needed, and for `pause_s` afterwards.

    `commands`: the programs that may keep it awake, best first; None: those of this system.
    """

    def __init__(
        self, commands: Sequence[Sequence[str]] | None = None, *, pause_s: float = PAUSE_S
    ) -> None:
        self._commands = commands
        self._has_warned = False
        self._pause_s = pause_s
        self._needed, self._unneeded = asyncio.Event(), asyncio.Event()

    def set_needed(self, *, is_needed: bool) -> None:
        """Keep the machine awake from now on, or let it sleep again."""
        (self._needed if is_needed else self._unneeded).set()
        (self._unneeded if is_needed else self._needed).clear()

    async def run(self) -> None:
        """Do so until cancelled."""
        while await self._needed.wait():
            async with self._awake():
                while await clock.wait_for(self._needed, self._pause_s):
                    await self._unneeded.wait()

    @asynccontextmanager
    async def _awake(self) -> AsyncIterator[None]:
        commands = self._commands
        if commands is None:
            desktop = os.environ.get("XDG_CURRENT_DESKTOP", "")
            commands = await asyncio.to_thread(inhibitors, sys.platform, desktop, shutil.which)
        _set_windows_state(_CONTINUOUS | _SYSTEM_REQUIRED)
        child = await self._start_first(commands)
        try:
            yield
        finally:
            _set_windows_state(_CONTINUOUS)
            if child is not None:
                await _end(child)

    async def _start_first(
        self, commands: Sequence[Sequence[str]]
    ) -> asyncio.subprocess.Process | None:
        """Start the first command that does not end at once; None if all do."""
        for command in commands:
            if (child := await _start(command)) is None:
                continue
            try:
                async with asyncio.timeout(REFUSES_WITHIN_S):
                    await child.wait()
            except TimeoutError:
                if _ONLY_IDLE in command:
                    self._warn()
                return child
            except asyncio.CancelledError:
                await _end(child)
                raise
        has_bus = await asyncio.to_thread(_SYSTEM_BUS.exists)
        if commands and has_bus:
            self._warn()
        return None

    def _warn(self) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "%s `flamenco-p2p doctor` says what to set.\n%s", MAY_FALL_ASLEEP, ALLOW_AWAKE
            )


def inhibitors(
    platform: str, desktop: str, exists: Callable[[str], object]
) -> Sequence[Sequence[str]]:
    """Return the commands that keep a machine awake while their input is open, best first.

    `desktop`: the names in XDG_CURRENT_DESKTOP, separated by colons.
    """
    if platform == "darwin":
        return (("caffeinate", "-i", _UNTIL_END_OF_INPUT),)
    if platform != "linux":
        return ()
    names = (name for name in desktop.split(":") if name in _DESKTOP_PROGRAMS)
    commands = (
        *(_DESKTOP_PROGRAMS[name] for name in names),
        *((*_LOGIND_PROGRAM, what, _UNTIL_END_OF_INPUT) for what in _LOGIND_KINDS),
    )
    return [command for command in commands if exists(command[0])]


async def _start(command: Sequence[str]) -> asyncio.subprocess.Process | None:
    """Start the program; it also ends when this one does, because that closes its input."""
    try:
        return await asyncio.create_subprocess_exec(
            *command,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.DEVNULL,
            start_new_session=True,
        )
    except OSError as error:
        log.info("%s cannot keep this machine awake: %s", command[0], error)
        return None


async def _end(child: asyncio.subprocess.Process) -> None:
    """End the program and those that it has started."""
    if child.stdin is not None:
        child.stdin.close()
    try:
        async with asyncio.timeout(ENDS_WITHIN_S):
            await child.wait()
    except (TimeoutError, asyncio.CancelledError) as reason:
        if sys.platform != "win32":  # it needs no such program
            with suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGTERM)
        await child.wait()
        if isinstance(reason, asyncio.CancelledError):
            raise


def _set_windows_state(state: int) -> None:
    """Tell Windows whether this thread needs the machine; do nothing on other systems."""
    if sys.platform == "win32":
        import ctypes

        ctypes.windll.kernel32.SetThreadExecutionState(state)

"""Find out whether somebody uses a Mac."""

import asyncio
import ctypes
import re
from collections.abc import Collection
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.rules.workers.machine_use import SCREEN_KEPT_ON, Presence
from flamenco_p2p.system.tools import answer_of

_GRAPHICS: Final = "/System/Library/Frameworks/ApplicationServices.framework/ApplicationServices"
_THIS_LOGIN, _ALL_DEVICES = 0, 1  # the former includes input from other machines
_ANY_INPUT: Final = 0xFFFFFFFF
_ASSERTIONS: Final = ("/usr/bin/pmset", "-g", "assertions")
_ASSERTIONS_S: Final = 10.0
_LEFT_ALONE_S: Final = 20.0  # before, the Mac is in use anyway
_KEEPS_SCREEN_ON: Final = re.compile(
    r"^\s*pid (\d+)\(.*?\): .*\b(?:PreventUserIdleDisplaySleep|NoDisplaySleepAssertion)\b",
    re.MULTILINE,
)


def keeps_screen_on(assertions: str, own_pids: Collection[int]) -> bool:
    """Return whether a film, call or presentation runs, given the output of `pmset`."""
    return any(int(pid) not in own_pids for pid in _KEEPS_SCREEN_ON.findall(assertions))


class MacPresence:
    """Asks macOS. A full-screen program is no sign here: many people always work in one."""

    def __init__(self) -> None:
        self._next_look_s = 0.0
        self._is_kept_on = False

    async def look(self, own_pids: Collection[int]) -> Presence:
        now_s, idle_s = clock.steady_s(), seconds_since_input()
        if idle_s >= _LEFT_ALONE_S and now_s >= self._next_look_s:
            self._next_look_s = now_s + _ASSERTIONS_S
            assertions = await asyncio.to_thread(answer_of, *_ASSERTIONS)
            self._is_kept_on = keeps_screen_on(assertions, own_pids)
        occupied_by = SCREEN_KEPT_ON if self._is_kept_on else ""
        return Presence(idle_s=idle_s, occupied_by=occupied_by)

    async def close(self) -> None:
        """Do nothing: there are no connections."""


def seconds_since_input() -> float:
    ask = ctypes.CDLL(_GRAPHICS).CGEventSourceSecondsSinceLastEventType
    ask.restype, ask.argtypes = ctypes.c_double, (ctypes.c_int32, ctypes.c_uint32)
    return min(float(ask(source, _ANY_INPUT)) for source in (_THIS_LOGIN, _ALL_DEVICES))

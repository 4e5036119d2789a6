"""Look at who uses this machine, on any system."""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Collection
from typing import Final, Protocol

from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.presence.other_load import OTHER_LOAD, OtherLoad
from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse
from flamenco_p2p.system import hardware
from flamenco_p2p.system.tools import runs_on

_log = logging.getLogger(__name__)

_POWER_S: Final = 10.0
_LEFT_ALONE_S: Final = 20.0
"""Before, the machine is in use anyway, and no other sign matters."""


class SystemPresence(Protocol):
    """What one system tells."""

    async def look(self, own_pids: Collection[int], /) -> Presence:
        """Return whether somebody uses this machine."""

    async def close(self) -> None:
        """Close all connections."""


class PresenceSensor:
    """Looks at who uses this machine."""

    def __init__(self, system: SystemPresence | None = None) -> None:
        self._system = system
        self._load = OtherLoad()
        self._next_power_s = 0.0
        self._is_on_battery = False
        self._has_failed = False

    async def look(self, own_pids: Collection[int]) -> Presence:
        """Return who uses this machine. `own_pids`: the farm's programs. Raises nothing."""
        try:
            presence = await self._look(own_pids)
        except Exception:
            if not self._has_failed:
                _log.exception("Cannot tell whether somebody uses this machine.")
            self._has_failed = True
            presence = Presence(idle_s=None, unknown=UnknownUse.SYSTEM)
        return replace(presence, on_battery=self._is_on_battery)

    async def close(self) -> None:
        """Close all connections."""
        if self._system is not None:
            await self._system.close()

    async def _look(self, own_pids: Collection[int]) -> Presence:
        now_s = clock.steady_s()
        if now_s >= self._next_power_s:
            self._next_power_s = now_s + _POWER_S
            is_plugged_in = await asyncio.to_thread(hardware.is_plugged_in)
            self._is_on_battery = is_plugged_in is False
        if self._system is None:
            self._system = _system_presence()
        presence = await self._system.look(own_pids)
        idle_s = presence.idle_s
        is_here = idle_s is not None and idle_s < _LEFT_ALONE_S
        if presence.occupied_by or is_here or idle_s == math.inf:
            return presence
        is_high = await self._load.is_high(own_pids, idle_s)
        return replace(presence, occupied_by=OTHER_LOAD) if is_high else presence


def _system_presence() -> SystemPresence:
    """Return what asks this system. Only its own module is imported."""
    if runs_on("win32"):
        from flamenco_p2p.presence.windows import WindowsPresence

        return WindowsPresence()
    if runs_on("darwin"):
        from flamenco_p2p.presence.macos import MacPresence

        return MacPresence()
    from flamenco_p2p.presence.linux import LinuxPresence

    return LinuxPresence()

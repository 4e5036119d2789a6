"""Find out whether somebody uses a machine with Linux.

logind knows who is logged in at its screens, but seldom when they last used them. The desktop of
this program's own user tells that.
"""

from __future__ import annotations

import asyncio
import math
import os
import socket
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Final, Protocol

from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.presence.dbus import Bus, session_bus, system_bus
from flamenco_p2p.presence.logind import Logind, Logins, most_present
from flamenco_p2p.presence.wayland import WaylandIdle
from flamenco_p2p.presence.x11 import DisplayError, XServer, display_number, find_cookie
from flamenco_p2p.rules.workers.machine_use import Presence
from flamenco_p2p.rules.workers.unknown_use import UnknownUse
from flamenco_p2p.system_tools import user_id

SCREEN_KEPT_ON: Final = "a program that keeps the screen on"

_ANSWER_S: Final = 2.0
_LOGINS_S: Final = 5.0
_LOGINS_WHILE_RENDERING_S: Final = 0.5  # a person who comes does not wait
_RETRY_S: Final = 10.0
_X_SOCKETS: Final = Path("/tmp/.X11-unix")  # noqa: S108 -- where all X servers have them
_IDLE_INHIBITED: Final = 8  # a bit of GNOME's inhibited actions


class OwnDesktop(Protocol):
    """The desktop of this program's user."""

    async def look(self) -> Presence:
        """Return what it tells. Raises `OSError`, `EOFError` or `DisplayError` once it has gone."""

    def close(self) -> None:
        """Close the connection."""


class GnomeDesktop:
    """GNOME, which tells more than other Wayland desktops."""

    def __init__(self, bus: Bus) -> None:
        self._bus = bus

    async def look(self) -> Presence:
        idle_ms = await self._bus.call(
            "org.gnome.Mutter.IdleMonitor", "/org/gnome/Mutter/IdleMonitor/Core",
            "org.gnome.Mutter.IdleMonitor.GetIdletime",
        )  # fmt: skip
        if idle_ms is None:
            raise DisplayError("GNOME has gone")
        inhibited = await self._bus.property(
            "org.gnome.SessionManager", "/org/gnome/SessionManager",
            "org.gnome.SessionManager.InhibitedActions",
        )  # fmt: skip
        is_kept_on = bool((inhibited or 0) & _IDLE_INHIBITED)
        return Presence(idle_s=idle_ms / 1000, occupied_by=SCREEN_KEPT_ON if is_kept_on else "")

    def close(self) -> None:
        """Keep the bus, as others use it."""


class LinuxPresence:
    """Asks logind and the desktop of this program's user."""

    def __init__(self) -> None:
        self._system = Bus(system_bus())
        self._session = Bus(session_bus())
        self._logind = Logind(self._system)
        self._logins: Logins | None = None
        self._looked_at_logins_s = float("-inf")
        self._desktop: OwnDesktop | None = None
        self._next_search_s = 0.0

    async def look(self, own_pids: Collection[int]) -> Presence:
        """Return whether somebody uses this machine."""
        own = await self._look_at_own_desktop()
        now_s = clock.steady_s()
        pause_s = min(_LOGINS_S, _LOGINS_WHILE_RENDERING_S) if own_pids else _LOGINS_S
        if now_s >= self._looked_at_logins_s + pause_s:
            self._looked_at_logins_s = now_s
            self._logins = await self._logind.logins()
        if self._logins is None:
            return self._without_logind() if own is None else own
        own_user, now_ms = user_id(), clock.now_ms()
        people = [
            login.presence(now_ms, own_user)
            for login in self._logins.people
            if own is None or login.user != own_user
        ]
        person = most_present(people if own is None else [own, *people])
        if person.idle_s == math.inf or person.occupied_by or not self._logins.keeps_screen_on:
            return person
        return replace(person, occupied_by=SCREEN_KEPT_ON)

    async def close(self) -> None:
        """Close all connections."""
        self._leave_desktop()
        await self._system.close()
        await self._session.close()

    def _without_logind(self) -> Presence:
        if os.environ.get("WAYLAND_DISPLAY"):
            return Presence(idle_s=None, unknown=UnknownUse.WAYLAND)
        if display_number(os.environ.get("DISPLAY", ""), socket.gethostname()):
            return Presence(idle_s=None, unknown=UnknownUse.DISPLAY)
        return Presence(idle_s=math.inf)

    async def _look_at_own_desktop(self) -> Presence | None:
        """Return what the desktop of this program's user tells; None: none can be read."""
        if self._desktop is None:
            if clock.steady_s() < self._next_search_s:
                return None
            self._next_search_s = clock.steady_s() + _RETRY_S
            self._desktop = await self._find_desktop()
        if self._desktop is None:
            return None
        try:
            async with asyncio.timeout(_ANSWER_S):
                return await self._desktop.look()
        except (OSError, EOFError, DisplayError):  # TimeoutError is an OSError
            self._leave_desktop()
            return None
        except BaseException:  # cancelled: the next answer would be to the last question
            self._leave_desktop()
            raise

    def _leave_desktop(self) -> None:
        if self._desktop is not None:
            self._desktop.close()
        self._desktop = None

    async def _find_desktop(self) -> OwnDesktop | None:
        # A service that was started before its user logged in learns of the desktop from systemd.
        lines = await self._session.property(
            "org.freedesktop.systemd1", "/org/freedesktop/systemd1",
            "org.freedesktop.systemd1.Manager.Environment",
        )  # fmt: skip
        later = dict(line.split("=", 1) for line in lines or () if "=" in line)
        for environment in (os.environ, later):
            try:
                async with asyncio.timeout(_ANSWER_S):
                    if (desktop := await self._connect(environment)) is not None:
                        return desktop
            except (OSError, EOFError, DisplayError):
                continue
        gnome = GnomeDesktop(self._session)
        try:
            await gnome.look()
        except DisplayError:
            return None
        return gnome

    async def _connect(self, environment: Mapping[str, str]) -> OwnDesktop | None:
        """Connect to the desktop that an environment names."""
        if wayland := environment.get("WAYLAND_DISPLAY"):  # DISPLAY is for old programs there
            folder = Path(environment.get("XDG_RUNTIME_DIR") or f"/run/user/{user_id()}")
            desktop = await WaylandIdle.connect(folder / wayland)
            return desktop if desktop.is_open else None
        host = socket.gethostname()
        number = display_number(environment.get("DISPLAY", ""), host)
        if not number:
            return None
        cookie = await asyncio.to_thread(_read_cookie, environment, number, host)
        return await XServer.connect(number, cookie, _X_SOCKETS)


def _read_cookie(environment: Mapping[str, str], number: str, host: str) -> bytes:
    file = environment.get("XAUTHORITY") or f"{environment.get('HOME', '')}/.Xauthority"
    try:
        return find_cookie(Path(file).read_bytes(), number, host)
    except OSError:
        return b""

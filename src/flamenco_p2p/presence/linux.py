"""Find out whether somebody uses a machine with Linux.

logind knows who is logged in at its screens, but seldom when they last used them. The desktop of
this program's own user tells that.
"""

import asyncio
import math
import os
import socket
from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.presence import display_servers
from flamenco_p2p.presence.display_servers import DisplayError, WaylandIdle, XServer
from flamenco_p2p.rules.workers.machine_use import SCREEN_KEPT_ON, Presence, UnknownUse
from flamenco_p2p.system.tools import user_id

if TYPE_CHECKING:
    from dbus_fast import Message
    from dbus_fast.aio import MessageBus

_ANSWER_S: Final = 2.0
_LOGINS_S: Final = 5.0
_LOGINS_WHILE_RENDERING_S: Final = 0.5  # so that a returning person need not wait
_RETRY_S: Final = 10.0
_X_SOCKETS: Final = Path("/tmp/.X11-unix")  # noqa: S108 -- where all X servers have them
_IDLE_INHIBITED: Final = 8  # a bit of GNOME's inhibited actions

_LOGIND: Final = "org.freedesktop.login1"
_PROPERTIES: Final = "org.freedesktop.DBus.Properties"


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


OwnDesktop = GnomeDesktop | WaylandIdle | XServer
"""This user's desktop. Once it has ended, `look` raises `OSError`, `EOFError` or `DisplayError`."""


class LinuxPresence:
    def __init__(self) -> None:
        self._system, self._session = Bus(system_bus_address()), Bus(session_bus_address())
        self._logins: dict[str, Mapping[str, Any]] | None = None  # by path; None without logind
        self._locked_ms: dict[str, int] = {}  # since when their screens are locked
        self._is_kept_on = False  # by a program, as for a film
        self._looked_at_logins_s = float("-inf")
        self._desktop: OwnDesktop | None = None
        self._next_search_s = 0.0

    async def look(self, own_pids: Collection[int]) -> Presence:
        own = await self._look_at_own_desktop()
        now_s = clock.steady_s()
        pause_s = min(_LOGINS_S, _LOGINS_WHILE_RENDERING_S) if own_pids else _LOGINS_S
        if now_s >= self._looked_at_logins_s + pause_s:
            self._looked_at_logins_s = now_s
            await self._ask_logind()
        if self._logins is None:
            return _without_logind() if own is None else own
        people = [] if own is None else [own]
        for path, login in self._logins.items():
            if own is None or login["User"][0] != user_id():
                people.append(_presence_of(login, self._locked_ms.get(path, 0)))
        # A known recent input counts more than an unknown person, who counts more than absence.
        people.sort(key=lambda one: 60.0 if one.idle_s is None else one.idle_s)
        person = people[0] if people else Presence(idle_s=math.inf)
        if person.idle_s == math.inf or person.occupied_by or not self._is_kept_on:
            return person
        return replace(person, occupied_by=SCREEN_KEPT_ON)

    async def close(self) -> None:
        self._leave_desktop()
        await self._system.close()
        await self._session.close()

    async def _ask_logind(self) -> None:
        """Find the people whose desktop or console a screen of this machine shows."""
        ask = partial(self._system.call, _LOGIND, "/org/freedesktop/login1")
        if (sessions := await ask(f"{_LOGIND}.Manager.ListSessions")) is None:
            self._logins = None
            return
        logins: dict[str, Mapping[str, Any]] = {}
        for path in (path for *_, seat, path in sessions if seat):  # not remote ones or services
            login = await self._system.properties(_LOGIND, path, f"{_LOGIND}.Session")
            if login.get("LockedHint"):
                self._locked_ms.setdefault(path, clock.now_ms())
            else:
                self._locked_ms.pop(path, None)
            is_person = str(login.get("Class")).startswith("user")  # not a login screen
            if is_person and login.get("Active"):
                logins[path] = login
        self._is_kept_on = any(
            "idle" in what.split(":") and mode == "block" and who != "flamenco-p2p"
            for what, who, _, mode, *_ in await ask(f"{_LOGIND}.Manager.ListInhibitors") or ()
        )
        self._logins = logins

    async def _look_at_own_desktop(self) -> Presence | None:
        if self._desktop is None and clock.steady_s() >= self._next_search_s:
            self._next_search_s = clock.steady_s() + _RETRY_S
            self._desktop = await self._find_desktop()
        if self._desktop is None:
            return None
        try:
            async with asyncio.timeout(_ANSWER_S):
                return await self._desktop.look()
        except OSError, EOFError, DisplayError:  # TimeoutError is an OSError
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
            with suppress(OSError, EOFError, DisplayError):
                async with asyncio.timeout(_ANSWER_S):
                    if (desktop := await self._connect(environment)) is not None:
                        return desktop
        gnome = GnomeDesktop(self._session)
        try:
            await gnome.look()
        except DisplayError:
            return None
        return gnome

    async def _connect(self, environment: Mapping[str, str]) -> OwnDesktop | None:
        if wayland := environment.get("WAYLAND_DISPLAY"):  # DISPLAY is for old programs there
            desktop = await WaylandIdle.connect(_runtime_folder(environment) / wayland)
            return desktop if desktop.is_open else None
        host = socket.gethostname()
        number = display_servers.display_number(environment.get("DISPLAY", ""), host)
        if not number:
            return None
        file = Path(environment.get("XAUTHORITY") or f"{environment.get('HOME', '')}/.Xauthority")
        cookie = b""
        with suppress(OSError):
            authority = await asyncio.to_thread(file.read_bytes)
            cookie = display_servers.find_cookie(authority, number, host)
        return await XServer.connect(number, cookie, _X_SOCKETS)


def _presence_of(login: Mapping[str, Any], locked_ms: int) -> Presence:
    # When `IdleHint` last changed, or a console was last used; 0: the desktop never tells.
    since_ms = login["IdleSinceHint"] // 1000
    is_idle = login["IdleHint"] or (login["Type"] == "tty" and since_ms)
    if is_idle or locked_ms:
        idle_ms = clock.now_ms() - (since_ms if is_idle else locked_ms)
        return Presence(idle_s=max(0.0, idle_ms / 1000))
    if since_ms:
        return Presence(idle_s=0.0)
    if login["User"][0] != user_id():
        return Presence(idle_s=None, unknown=UnknownUse.OTHER_USER)
    is_wayland = login["Type"] == "wayland"
    return Presence(idle_s=None, unknown=UnknownUse.WAYLAND if is_wayland else UnknownUse.DISPLAY)


def _without_logind() -> Presence:
    if os.environ.get("WAYLAND_DISPLAY"):
        return Presence(idle_s=None, unknown=UnknownUse.WAYLAND)
    if display_servers.display_number(os.environ.get("DISPLAY", ""), socket.gethostname()):
        return Presence(idle_s=None, unknown=UnknownUse.DISPLAY)
    return Presence(idle_s=math.inf)


def system_bus_address() -> str:
    return os.environ.get("DBUS_SYSTEM_BUS_ADDRESS") or "unix:path=/run/dbus/system_bus_socket"


def session_bus_address() -> str:
    usual = f"unix:path={_runtime_folder(os.environ)}/bus"
    return os.environ.get("DBUS_SESSION_BUS_ADDRESS") or usual


def _runtime_folder(environment: Mapping[str, str]) -> Path:
    return Path(environment.get("XDG_RUNTIME_DIR") or f"/run/user/{user_id()}")


class Bus:
    """A connection to a bus. It is opened when needed, and again after it was lost."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._connection: MessageBus | None = None
        self._next_try_s = 0.0

    async def call(
        self, service: str, path: str, method: str, signature: str = "", *arguments: object
    ) -> Any:
        """Return the first value of a method's answer; None: there is none.

        `method`: with its interface. Programs that do not run are not started.
        """
        answer = await self.send(service, path, method, signature, *arguments, within_s=_ANSWER_S)
        return answer.body[0] if answer and answer.body and not answer.error_name else None

    async def send(
        self, service: str, path: str, method: str, signature: str, *arguments: object,
        within_s: float,
    ) -> Message | None:  # fmt: skip
        """As `call`, but return the whole answer, which may be an error."""
        connection = await self._connected()
        if connection is None:
            return None
        from dbus_fast import Message, MessageFlag

        interface, _, member = method.rpartition(".")
        message = Message(
            destination=service, path=path, interface=interface, member=member,
            signature=signature, body=list(arguments), flags=MessageFlag.NO_AUTOSTART,
        )  # fmt: skip
        try:
            async with asyncio.timeout(within_s):
                return await connection.call(message)
        except OSError, EOFError:  # TimeoutError is one
            return None

    async def property(self, service: str, path: str, name: str) -> Any:
        """Return a property, given with its interface; None: it does not exist."""
        interface, _, member = name.rpartition(".")
        value = await self.call(service, path, f"{_PROPERTIES}.Get", "ss", interface, member)
        return None if value is None else value.value

    async def properties(self, service: str, path: str, interface: str) -> dict[str, Any]:
        values = await self.call(service, path, f"{_PROPERTIES}.GetAll", "s", interface)
        return {name: value.value for name, value in (values or {}).items()}

    async def close(self) -> None:
        connection, self._connection = self._connection, None
        if connection is None:
            return
        if connection.connected:
            connection.disconnect()
        with suppress(Exception):  # why it was lost; nobody else asks for it
            async with asyncio.timeout(_ANSWER_S):
                await connection.wait_for_disconnect()  # type: ignore[no-untyped-call, unused-ignore]

    async def _connected(self) -> MessageBus | None:
        if self._connection is not None and self._connection.connected:
            return self._connection
        await self.close()
        if clock.steady_s() < self._next_try_s:
            return None
        self._next_try_s = clock.steady_s() + _RETRY_S
        if not await asyncio.to_thread(_prepare, self._address):
            return None
        from dbus_fast.aio import MessageBus
        from dbus_fast.errors import DBusFastError

        with suppress(OSError, EOFError, DBusFastError):
            async with asyncio.timeout(_ANSWER_S):
                self._connection = await MessageBus(bus_address=self._address).connect()
        return self._connection


def _prepare(address: str) -> bool:
    """Import what takes a while; return False if there is no bus, so nothing is imported."""
    path = address.partition("unix:path=")[2].partition(",")[0]
    if path and not Path(path).exists():
        return False
    import dbus_fast.aio  # noqa: F401

    return True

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
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from msgspec import Struct
from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.presence.display_servers import (
    DisplayError,
    WaylandIdle,
    XServer,
    display_number,
    find_cookie,
)
from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse
from flamenco_p2p.system.tools import user_id

if TYPE_CHECKING:
    from dbus_fast.aio import MessageBus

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


# --- Ask logind who is logged in at this machine's screens, and whether they use them.

_SERVICE: Final = "org.freedesktop.login1"
_MANAGER: Final = "/org/freedesktop/login1"
_SESSION: Final = f"{_SERVICE}.Session"
_OWN_NAME: Final = "flamenco-p2p"


class Login(Struct, frozen=True, kw_only=True):
    """A person whose desktop or console a screen of this machine shows.

    `idle_since_ms`: when `is_idle` last changed, or a console was last used; 0: the desktop never
    tells. `locked_ms`: since when its screen has been locked; 0: it is not.
    """

    user: int
    kind: str
    is_idle: bool = False
    idle_since_ms: int = 0
    locked_ms: int = 0

    def presence(self, now_ms: int, own_user: int) -> Presence:
        """Return what this tells about the person. `own_user`: the one of this program."""
        if self.is_idle or (self.kind == "tty" and self.idle_since_ms):
            return Presence(idle_s=max(0.0, (now_ms - self.idle_since_ms) / 1000))
        if self.locked_ms:
            return Presence(idle_s=max(0.0, (now_ms - self.locked_ms) / 1000))
        if self.idle_since_ms:
            return Presence(idle_s=0.0)
        if self.user != own_user:
            return Presence(idle_s=None, unknown=UnknownUse.OTHER_USER)
        is_wayland = self.kind == "wayland"
        return Presence(
            idle_s=None, unknown=UnknownUse.WAYLAND if is_wayland else UnknownUse.DISPLAY
        )


class Logins(NamedTuple):
    """The people at this machine's screens; `keeps_screen_on`: a program does, as for a film."""

    people: tuple[Login, ...]
    keeps_screen_on: bool


def read_login(properties: Mapping[str, Any], locked_ms: int = 0) -> Login | None:
    """Return the person of a session, given its properties; None: no screen shows it."""
    is_person = str(properties.get("Class")).startswith("user")  # not a login screen or service
    if not (is_person and properties.get("Active")):
        return None
    return Login(
        user=properties["User"][0],
        kind=properties["Type"],
        is_idle=properties["IdleHint"],
        idle_since_ms=properties["IdleSinceHint"] // 1000,
        locked_ms=locked_ms if properties.get("LockedHint") else 0,
    )


def keeps_screen_on(inhibitors: Collection[tuple[str, str, str, str, int, int]]) -> bool:
    """Return whether a program prevents idleness. Each one: what, who, why, mode, user, process."""
    return any(
        "idle" in what.split(":") and mode == "block" and who != _OWN_NAME
        for what, who, _, mode, _, _ in inhibitors
    )


def most_present(people: Collection[Presence]) -> Presence:
    """Return the person who needs the machine most; without any, nobody uses it."""

    def absence_s(person: Presence) -> float:
        # A known recent input counts more than an unknown person, who counts more than absence.
        return 60.0 if person.idle_s is None else person.idle_s

    return min(people, key=absence_s, default=Presence(idle_s=math.inf))


class Logind:
    """Asks logind again and again."""

    def __init__(self, bus: Bus) -> None:
        self._bus = bus
        self._locked_ms: dict[str, int] = {}

    async def logins(self) -> Logins | None:
        """Return who is there now; None: this system has no logind."""
        sessions = await self._bus.call(_SERVICE, _MANAGER, f"{_SERVICE}.Manager.ListSessions")
        if sessions is None:
            return None
        people = []
        for _, _, _, seat, path in sessions:
            if seat:  # sessions without one are remote, or services
                properties = await self._bus.properties(_SERVICE, path, _SESSION)
                people.append(read_login(properties, self._locked_since_ms(path, properties)))
        inhibitors = await self._bus.call(_SERVICE, _MANAGER, f"{_SERVICE}.Manager.ListInhibitors")
        return Logins(tuple(filter(None, people)), keeps_screen_on(inhibitors or ()))

    def _locked_since_ms(self, path: str, properties: Mapping[str, Any]) -> int:
        if not properties.get("LockedHint"):
            self._locked_ms.pop(path, None)
            return 0
        return self._locked_ms.setdefault(path, clock.now_ms())


# --- Ask programs on a D-Bus.

_PROPERTIES: Final = "org.freedesktop.DBus.Properties"


def system_bus() -> str:
    """Return the address of the bus for the system's services."""
    default = "unix:path=/run/dbus/system_bus_socket"
    return os.environ.get("DBUS_SYSTEM_BUS_ADDRESS") or default


def session_bus() -> str:
    """Return the address of the bus for the desktop of this program's user."""
    folder = os.environ.get("XDG_RUNTIME_DIR") or f"/run/user/{user_id()}"
    return os.environ.get("DBUS_SESSION_BUS_ADDRESS") or f"unix:path={folder}/bus"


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
        connection = await self._connected()
        if connection is None:
            return None
        from dbus_fast import Message, MessageFlag, MessageType

        interface, _, member = method.rpartition(".")
        message = Message(
            destination=service, path=path, interface=interface, member=member,
            signature=signature, body=list(arguments), flags=MessageFlag.NO_AUTOSTART,
        )  # fmt: skip
        try:
            async with asyncio.timeout(_ANSWER_S):
                answer = await connection.call(message)
        except (OSError, EOFError):  # TimeoutError is one
            return None
        if answer is None or answer.message_type is not MessageType.METHOD_RETURN:
            return None
        return answer.body[0] if answer.body else None

    async def property(self, service: str, path: str, name: str) -> Any:
        """Return a property, given with its interface; None: it does not exist."""
        interface, _, member = name.rpartition(".")
        method = f"{_PROPERTIES}.Get"
        value = await self.call(service, path, method, "ss", interface, member)
        return None if value is None else value.value

    async def properties(self, service: str, path: str, interface: str) -> dict[str, Any]:
        """Return all properties of an interface."""
        values = await self.call(service, path, f"{_PROPERTIES}.GetAll", "s", interface)
        return {name: value.value for name, value in (values or {}).items()}

    async def close(self) -> None:
        """Close the connection."""
        connection, self._connection = self._connection, None
        if connection is None:
            return
        if connection.connected:
            connection.disconnect()
        with suppress(Exception):  # why it was lost; nobody else asks for it
            async with asyncio.timeout(_ANSWER_S):
                await connection.wait_for_disconnect()  # type: ignore[no-untyped-call]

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

        try:
            async with asyncio.timeout(_ANSWER_S):
                self._connection = await MessageBus(bus_address=self._address).connect()
        except (OSError, EOFError, DBusFastError):
            return None
        return self._connection


def _prepare(address: str) -> bool:
    """Import what takes a while; return False if there is no bus, so nothing is imported."""
    path = address.partition("unix:path=")[2].partition(",")[0]
    if path and not Path(path).exists():
        return False
    import dbus_fast.aio  # noqa: F401

    return True

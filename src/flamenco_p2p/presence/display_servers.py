"""Ask X11 and Wayland whether somebody uses the desktop.

Speaks the few requests itself: Xlib ends the whole program when the server goes away, as it does
at logout.
"""

import asyncio
import struct
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from flamenco_p2p import clock
from flamenco_p2p.rules.workers.machine_use import Presence

FULL_SCREEN: Final = "a full-screen program"

_X_ERROR, _REPLY, _GENERIC_EVENT = 0, 1, 35
_INTERN_ATOM, _GET_PROPERTY, _QUERY_EXTENSION = 16, 20, 98
_SAVER_QUERY_INFO, _DPMS_INFO = 1, 7  # requests of these extensions
_SAVER_ON: Final = 1
_COOKIE: Final = b"MIT-MAGIC-COOKIE-1"
_LOCAL_FAMILY, _WILD_FAMILY = 256, 65535

IDLE_AFTER_S: Final = 5.0
"""The desktop reports that it is idle after this time. Films and calls prevent it."""

_DISPLAY, _REGISTRY, _SYNC, _SEAT, _NOTIFIER, _NOTIFICATION = range(1, 7)  # ids of objects
_GET_SYNC, _GET_REGISTRY, _BIND, _GET_NOTIFICATION = 0, 1, 0, 1  # requests
_ERROR, _GLOBAL, _DONE, _IDLED = 0, 0, 0, 0  # events


class DisplayError(Exception):
    """The display cannot be used."""


def display_number(display: str, host: str) -> str:
    """Return the 0 of `:0.1`; "" for another host's display, such as SSH's `localhost:10`."""
    where, colon, rest = display.rpartition(":")
    number = rest.partition(".")[0]
    is_here = where in ("", "unix", host, f"{host}/unix")
    return number if colon and is_here and number.isdecimal() else ""


def find_cookie(authority: bytes, number: str, host: str) -> bytes:
    """Return the password of a local display from the content of an authority file, or b""."""
    found = b""
    for family, address, display, name, cookie in _authority_entries(authority):
        if name == _COOKIE and display in (b"", number.encode()):
            if family == _WILD_FAMILY or (family, address) == (_LOCAL_FAMILY, host.encode()):
                return cookie
            found = found or cookie  # the machine may have been renamed
    return found


def _authority_entries(content: bytes) -> Iterator[tuple[int, bytes, bytes, bytes, bytes]]:
    position = 0

    def field() -> bytes:
        nonlocal position
        (size,) = struct.unpack_from(">H", content, position)
        position += 2 + size
        return content[position - size : position]

    with suppress(struct.error):  # the file is damaged
        while position < len(content):
            (family,) = struct.unpack_from(">H", content, position)
            position += 2
            yield family, field(), field(), field(), field()


@dataclass(eq=False)
class XServer:
    """A connection to an X server of this machine. After any error it has to be closed."""

    _reader: asyncio.StreamReader
    _writer: asyncio.StreamWriter

    @classmethod
    async def connect(cls, number: str, cookie: bytes, folder: Path) -> Self:
        """`folder`: of the servers' sockets. Raises `DisplayError`, `OSError` or `EOFError`."""
        server = cls(*await _open_socket(folder / f"X{number}"))
        try:
            await server._begin(cookie)
        except BaseException:
            server.close()
            raise
        return server

    async def look(self) -> Presence:
        """Ask for the present state. Raises `DisplayError`, `OSError` or `EOFError`."""
        saver = await self._request(self._saver, _SAVER_QUERY_INFO, struct.pack("<I", self._root))
        if saver is None:
            raise DisplayError("the server does not tell its idle time")
        (idle_ms,) = struct.unpack_from("<I", saver, 16)
        is_dark = saver[1] == _SAVER_ON or await self._is_off()
        is_watched = await self._is_full() and not is_dark
        return Presence(idle_s=idle_ms / 1000, occupied_by=FULL_SCREEN if is_watched else "")

    def close(self) -> None:
        self._writer.close()

    async def _begin(self, cookie: bytes) -> None:
        name = _COOKIE if cookie else b""
        sizes = struct.pack("<BxHHHHxx", ord("l"), 11, 0, len(name), len(cookie))
        self._writer.write(sizes + _padded(name) + _padded(cookie))
        accepted, size = struct.unpack("<B5xH", await self._reader.readexactly(8))
        answer = await self._reader.readexactly(4 * size)
        if accepted != 1:
            raise DisplayError("the server does not accept this program")
        (vendor_size,) = struct.unpack_from("<H", answer, 16)
        screens = 32 + len(_padded(bytes(vendor_size))) + 8 * answer[21]
        (self._root,) = struct.unpack_from("<I", answer, screens)
        if await self._extension(b"XWAYLAND"):
            raise DisplayError("the server only sees its own windows' input")
        self._saver = await self._extension(b"MIT-SCREEN-SAVER")
        if not self._saver:
            raise DisplayError("the server does not tell its idle time")
        self._dpms = await self._extension(b"DPMS")
        self._active = await self._atom(b"_NET_ACTIVE_WINDOW")
        self._state = await self._atom(b"_NET_WM_STATE")
        self._full_screen = await self._atom(b"_NET_WM_STATE_FULLSCREEN")

    async def _is_off(self) -> bool:
        answer = await self._request(self._dpms, _DPMS_INFO) if self._dpms else None
        if answer is None:
            return False
        level, is_enabled = struct.unpack_from("<HB", answer, 8)
        return bool(is_enabled and level)

    async def _is_full(self) -> bool:
        windows = await self._property(self._root, self._active)
        return any(windows) and self._full_screen in await self._property(windows[0], self._state)

    async def _extension(self, name: bytes) -> int:
        """Return the number of an extension's requests; 0: the server does not have it."""
        answer = await self._request(_QUERY_EXTENSION, 0, struct.pack("<Hxx", len(name)) + name)
        return answer[9] if answer is not None and answer[8] else 0

    async def _atom(self, name: bytes) -> int:
        answer = await self._request(_INTERN_ATOM, 0, struct.pack("<Hxx", len(name)) + name)
        return 0 if answer is None else int(struct.unpack_from("<I", answer, 8)[0])

    async def _property(self, window: int, name: int) -> tuple[int, ...]:
        """Return the numbers in a property; none if the window has gone."""
        wanted = struct.pack("<IIIII", window, name, 0, 0, 64)
        answer = await self._request(_GET_PROPERTY, 0, wanted)
        if answer is None or answer[1] != 32:  # numbers of 32 bits
            return ()
        (count,) = struct.unpack_from("<I", answer, 16)
        return struct.unpack_from(f"<{count}I", answer, 32)

    async def _request(self, kind: int, detail: int, content: bytes = b"") -> bytes | None:
        """Return the reply to a request; None: the server refuses it."""
        content = _padded(content)
        self._writer.write(struct.pack("<BBH", kind, detail, 1 + len(content) // 4) + content)
        while True:
            answer = await self._reader.readexactly(32)
            if answer[0] == _X_ERROR:
                return None
            if answer[0] in (_REPLY, _GENERIC_EVENT):
                (size,) = struct.unpack_from("<I", answer, 4)
                answer += await self._reader.readexactly(4 * size)
            if answer[0] == _REPLY:  # all programs get some events
                return answer


def _padded(content: bytes) -> bytes:
    return content + bytes(-len(content) % 4)


async def _open_socket(path: Path) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    if sys.platform != "win32":
        return await asyncio.open_unix_connection(path)
    raise OSError("Windows has no such sockets")


class WaylandIdle(asyncio.Protocol):
    """A connection to a Wayland desktop. `is_open`: it is there and has `ext-idle-notify-v1`."""

    def __init__(self) -> None:
        self.is_open = False
        self._received = b""
        self._globals: dict[str, int] = {}
        self._idle_since_s: float | None = None
        self._transport: asyncio.Transport | None = None
        self._answered = asyncio.Event()

    @classmethod
    async def connect(cls, socket: Path) -> Self:
        """Connect to a desktop; see `is_open`. Raises `OSError`."""
        _, desktop = await asyncio.get_running_loop().create_unix_connection(cls, str(socket))
        try:
            await desktop._answered.wait()
        except BaseException:
            desktop.close()
            raise
        return desktop

    async def look(self) -> Presence:
        """Return since when nobody has used the desktop; the first five seconds count as use."""
        if not self.is_open:
            raise DisplayError("the desktop has gone")
        since_s = self._idle_since_s
        return Presence(idle_s=0.0 if since_s is None else clock.steady_s() - since_s)

    def close(self) -> None:
        if self._transport is not None:
            self._transport.close()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)  # noqa: S101 -- for the type checker
        self._transport = transport
        self._send(_DISPLAY, _GET_REGISTRY, struct.pack("=I", _REGISTRY))
        self._send(_DISPLAY, _GET_SYNC, struct.pack("=I", _SYNC))

    def connection_lost(self, _: Exception | None) -> None:
        self.is_open = False
        self._answered.set()

    def data_received(self, data: bytes) -> None:
        self._received += data
        while len(self._received) >= 8:
            sender, size_and_event = struct.unpack_from("=II", self._received)
            size, event = size_and_event >> 16, size_and_event & 0xFFFF
            if len(self._received) < max(size, 8):
                return
            content, self._received = self._received[8:size], self._received[max(size, 8) :]
            self._handle(sender, event, content)

    def _handle(self, sender: int, event: int, content: bytes) -> None:
        if sender == _REGISTRY and event == _GLOBAL:
            name, size = struct.unpack_from("=II", content)
            self._globals.setdefault(content[8 : 7 + size].decode("ascii", "replace"), name)
        elif sender == _SYNC and event == _DONE:
            self._ask_for_notifications()
            self._answered.set()
        elif sender == _NOTIFICATION:
            is_idle = event == _IDLED
            self._idle_since_s = clock.steady_s() - IDLE_AFTER_S if is_idle else None
        elif sender == _DISPLAY and event == _ERROR:
            self.close()

    def _ask_for_notifications(self) -> None:
        if not {"wl_seat", "ext_idle_notifier_v1"} <= self._globals.keys():
            self.close()
            return
        self._bind("wl_seat", _SEAT)
        self._bind("ext_idle_notifier_v1", _NOTIFIER)
        idle_ms = int(IDLE_AFTER_S * 1000)
        wanted = struct.pack("=III", _NOTIFICATION, idle_ms, _SEAT)
        self._send(_NOTIFIER, _GET_NOTIFICATION, wanted)
        self.is_open = True

    def _bind(self, interface: str, new_id: int) -> None:
        text = interface.encode() + b"\0"
        content = struct.pack("=II", self._globals[interface], len(text)) + _padded(text)
        self._send(_REGISTRY, _BIND, content + struct.pack("=II", 1, new_id))

    def _send(self, target: int, request: int, content: bytes) -> None:
        if self._transport is not None:
            head = struct.pack("=II", target, (8 + len(content)) << 16 | request)
            self._transport.write(head + content)

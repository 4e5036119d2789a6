"""Follow a Wayland desktop's messages about whether somebody uses it (`ext-idle-notify-v1`)."""

from __future__ import annotations

import asyncio
import struct
from pathlib import Path
from typing import Final, Self

from flamenco_p2p import clock
from flamenco_p2p.presence.x11 import DisplayError
from flamenco_p2p.rules.workers.machine_use import Presence

IDLE_AFTER_S: Final = 5.0
"""The desktop reports that it is idle after this time. Films and calls prevent it."""

_DISPLAY, _REGISTRY, _SYNC, _SEAT, _NOTIFIER, _NOTIFICATION = range(1, 7)  # ids of objects
_GET_SYNC, _GET_REGISTRY, _BIND, _GET_NOTIFICATION = 0, 1, 0, 1  # requests
_ERROR, _GLOBAL, _DONE, _IDLED = 0, 0, 0, 0  # events


class WaylandIdle(asyncio.Protocol):
    """A connection to a Wayland desktop. `is_open`: it is there and tells when it is used."""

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
        """Close the connection."""
        if self._transport is not None:
            self._transport.close()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Ask which interfaces the desktop has."""
        assert isinstance(transport, asyncio.Transport)  # noqa: S101 -- for the type checker
        self._transport = transport
        self._send(_DISPLAY, _GET_REGISTRY, struct.pack("=I", _REGISTRY))
        self._send(_DISPLAY, _GET_SYNC, struct.pack("=I", _SYNC))

    def connection_lost(self, _: Exception | None) -> None:
        """Note that the desktop has gone."""
        self.is_open = False
        self._answered.set()

    def data_received(self, data: bytes) -> None:
        """Handle the complete messages."""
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
        padded = text + bytes(-len(text) % 4)
        content = struct.pack("=II", self._globals[interface], len(text)) + padded
        self._send(_REGISTRY, _BIND, content + struct.pack("=II", 1, new_id))

    def _send(self, target: int, request: int, content: bytes) -> None:
        if self._transport is not None:
            head = struct.pack("=II", target, (8 + len(content)) << 16 | request)
            self._transport.write(head + content)

"""A connection with one peer: a WebSocket, a bounded send queue, and heartbeats.

asyncio sets TCP_NODELAY on its sockets.
"""

from __future__ import annotations

import asyncio
import asyncio.trsock
import socket
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final, NamedTuple

import aiohttp
from aiohttp import web

from flamenco_p2p import clock
from flamenco_p2p.background import background
from flamenco_p2p.cluster.network.ip_addresses import normalize_ip
from flamenco_p2p.wire.cluster.peer_protocol import (
    Address,
    CloseCode,
    Greeting,
    Heartbeat,
    decode_heartbeat,
    encode_heartbeat,
)

WebSocket = aiohttp.ClientWebSocketResponse | web.WebSocketResponse

MAX_QUEUED_BYTES: Final = 4 * 1024 * 1024
CLOSE_TIMEOUT_S: Final = 1.0


class CloseReason(NamedTuple):
    """The peer's close message; code 0 if there was none or the peer sent something invalid."""

    code: int = 0
    reason: str = ""


class Connection:
    """A connection after the handshake. Call its methods on its event loop.

    `dialled`: by this node. `address`: where to dial the peer; port 0 if the peer did not say.
    Times are steady seconds; `rtt_s` is None until measured. `close_reason`: the peer's close
    message.
    """

    def __init__(
        self,
        websocket: WebSocket,
        peer_greeting: Greeting,
        *,
        dialled: bool,
        address: Address,
        now_s: float,
    ) -> None:
        self.peer_greeting = peer_greeting
        self.dialled = dialled
        self.key = b""  # that the peer has proved; empty on a plain line
        self.relayed = False  # it passes through a member
        self.url = ""  # of the peer's API, if that is not at `address`
        self.address = address
        self.own_host = ""
        with suppress(AttributeError, TypeError):  # it is closed already
            self.own_host = normalize_ip(websocket.get_extra_info("sockname")[0]) or ""
        self.since_s = self.heard_s = self.sent_s = self.heartbeat_s = now_s
        self.rtt_s: float | None = None
        self.applied = 0
        self.disk_full = False
        self.clock_ahead_s: float | None = None
        self.close_reason: CloseReason | None = None
        self._websocket = websocket
        self._queue: deque[tuple[bytes, bool]] = deque()
        self._queued_bytes = 0
        self._filled = asyncio.Event()
        self._heard = asyncio.Event()
        self._ended = asyncio.Event()
        self._goodbye: tuple[CloseCode, str] | None = None
        self._last_heartbeat: tuple[float, float] | None = None

    def enqueue(self, frame: bytes, *, droppable: bool) -> None:
        """Queue a frame.

        A full queue drops its droppable frames. If that is not enough, the peer does not read, and
        the connection is aborted.
        """
        if self._queued_bytes + len(frame) > MAX_QUEUED_BYTES:
            if droppable:
                return
            self._make_room(len(frame))
            if self._queued_bytes + len(frame) > MAX_QUEUED_BYTES:
                self.abort()
                return
        self._queue.append((frame, droppable))
        self._queued_bytes += len(frame)
        self._filled.set()

    def _make_room(self, size: int) -> None:
        kept: deque[tuple[bytes, bool]] = deque()
        while self._queue:
            frame, droppable = self._queue.pop()  # the newest first, as they build on the others
            if droppable and self._queued_bytes + size > MAX_QUEUED_BYTES:
                self._queued_bytes -= len(frame)
            else:
                kept.appendleft((frame, droppable))
        self._queue = kept

    def send_heartbeat(
        self,
        now_s: float,
        *,
        wanted: bool,
        answer: bool = False,
        applied: int = 0,
        disk_full: bool = False,
    ) -> None:
        """Queue a heartbeat."""
        echo_s, heard_s = self._last_heartbeat or (-1.0, now_s)
        heartbeat = Heartbeat(
            now_s, echo_s, now_s - heard_s, wanted, answer, applied, disk_full, clock.now_ms()
        )
        self.heartbeat_s = now_s
        self.enqueue(encode_heartbeat(heartbeat), droppable=False)

    def on_heartbeat(self, content: bytes) -> Heartbeat | None:
        """Handle a heartbeat of the peer; return None if it is invalid."""
        if (heartbeat := decode_heartbeat(content)) is None:
            return None
        self._last_heartbeat = heartbeat.sent_s, self.heard_s
        self.applied = max(self.applied, heartbeat.applied)
        self.disk_full = heartbeat.disk_full
        if heartbeat.echo_s >= 0:
            self.rtt_s = max(self.heard_s - heartbeat.echo_s - heartbeat.held_s, 0.0)
        if heartbeat.now_ms:
            self.clock_ahead_s = (heartbeat.now_ms - clock.now_ms()) / 1000
        return heartbeat

    async def responds(self, within_s: float) -> bool:
        """Ask for a heartbeat; return whether one came in time."""
        if self._ended.is_set():
            return False
        self._heard.clear()
        self.send_heartbeat(clock.steady_s(), wanted=True, answer=True)
        return await clock.wait_for(self._heard, within_s) and not self._ended.is_set()

    def close(self, code: CloseCode, reason: str = "") -> None:
        """Close the connection with a message to the peer."""
        self._goodbye = self._goodbye or (code, reason)
        self._ended.set()

    def abort(self) -> None:
        """Close the connection at once, without a message."""
        self._ended.set()

    async def run(self, on_frame: Callable[[Connection, bytes], None]) -> None:
        """Send and receive until the connection ends; pass each frame to `on_frame`.

        Call `close_socket` afterwards.
        """
        try:
            async with background(self._send(), self._receive(on_frame)):
                await self._ended.wait()
        finally:
            self._ended.set()
            self._heard.set()

    async def close_socket(self) -> None:
        """Close the socket, after `run`."""
        await close_socket(self._websocket, self._goodbye)

    async def _send(self) -> None:
        try:
            while True:
                while self._queue:
                    frame, _ = self._queue.popleft()
                    self._queued_bytes -= len(frame)
                    await self._websocket.send_bytes(frame)
                self.sent_s = clock.steady_s()
                self._filled.clear()
                await self._filled.wait()
        except (ConnectionError, aiohttp.ClientError, RuntimeError):
            self._ended.set()

    async def _receive(self, on_frame: Callable[[Connection, bytes], None]) -> None:
        try:
            while isinstance(frame := await receive(self._websocket), bytes):
                self.heard_s = clock.steady_s()
                self._heard.set()
                on_frame(self, frame)
            self.close_reason = frame
        finally:
            self._ended.set()


async def receive(websocket: WebSocket) -> bytes | CloseReason:
    """Return the next frame, or why there is none."""
    while True:
        try:
            message = await websocket.receive()
        except (ConnectionError, aiohttp.ClientError, RuntimeError):
            return CloseReason()
        match message.type:
            case aiohttp.WSMsgType.BINARY:
                return bytes(message.data)
            case aiohttp.WSMsgType.PING | aiohttp.WSMsgType.PONG:
                continue  # heartbeats replace these
            case aiohttp.WSMsgType.CLOSE:
                return CloseReason(message.data or 0, message.extra or "")
            case _:
                return CloseReason()


async def close_socket(websocket: WebSocket, goodbye: tuple[CloseCode, str] | None) -> None:
    """Send a close message and wait briefly for the peer's; then close the socket in any case."""
    try:
        raw_socket = websocket.get_extra_info("socket")
    except AttributeError:  # asyncio's TLS raises this once it was closed twice
        raw_socket = None
    code, reason = goodbye or (CloseCode.GOING_AWAY, "")
    if goodbye is None:
        _shutdown_socket(raw_socket)
    with suppress(TimeoutError, ConnectionError, aiohttp.ClientError, RuntimeError):
        try:
            async with asyncio.timeout(CLOSE_TIMEOUT_S):
                await websocket.close(code=code, message=_close_message(reason))
        finally:
            _shutdown_socket(raw_socket)


def _shutdown_socket(raw_socket: asyncio.trsock.TransportSocket | None) -> None:
    if raw_socket is not None:
        with suppress(OSError):
            raw_socket.shutdown(socket.SHUT_RDWR)


def _close_message(reason: str) -> bytes:
    """Return the part of a reason that fits into a close frame, without cutting a character."""
    return reason.encode()[:120].decode(errors="ignore").encode()

"""The connections to peers: WebSockets with bounded send queues, and the table of connected nodes.

asyncio sets TCP_NODELAY on its sockets.
"""

from __future__ import annotations

import asyncio
import asyncio.trsock
import socket
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final, NamedTuple, Protocol

import aiohttp
from aiohttp import web
from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.cluster.network.addresses import normalize_ip, url_of
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.cluster.peer_protocol import (
    Address,
    CloseCode,
    Greeting,
    Heartbeat,
    KnownNode,
    StateHash,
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


# --- The connected nodes and their connections.
# Two nodes that dial each other at once have two connections for a moment. Each sends on the one
# that it last heard from. The node with the smaller id closes all but the one that it dialled
# itself, once it receives something there. So only one side decides, and one connection always
# remains.

NEIGHBOURS = 4


class PeerInfo(Struct, frozen=True, kw_only=True):
    """A connected node.

    `url`: of its API, empty if its port is unknown. `rtt_s`: None until measured. `address`,
    `port`: where it is; 0: relayed. `applied`, `disk_full`: its applied index and whether it cannot
    save changes, as it last reported them. `clock_ahead_s`: how far its clock is ahead of this
    machine's; None: unknown. `relayed`: `url` is a port of this machine that leads to it.
    """

    node: NodeId
    name: str
    url: str
    version: str
    feature: int
    rtt_s: float | None
    address: str
    port: int = 0
    applied: int = 0
    disk_full: bool = False
    clock_ahead_s: float | None = None
    relayed: bool = False
    heard_s: float = 0.0


class TransportListener(Protocol):
    """Gets the events of the transport, on the event loop. Its methods must return quickly."""

    def on_raft(self, node: NodeId, data: bytes) -> None:
        """Handle a consensus message."""

    def on_ephemeral_state(self, node: NodeId, data: bytes) -> None:
        """Handle ephemeral state."""

    def on_state_hash(self, node: NodeId, hashed: StateHash) -> None:
        """Handle the hash of a node's rows."""

    def on_peer(self, peer: PeerInfo, *, up: bool) -> None:
        """Handle that a node is connected now, or no longer."""

    def on_duplicate_id(self, node: NodeId) -> None:
        """Handle that an older node has this node's id: this one needs another."""


class MembershipPolicy(Protocol):
    """Decides which nodes may connect, and learns which could not."""

    def greeting(self) -> Greeting:
        """Return this node's greeting; the transport fills in `boot`, `age_ms` and `gossip`."""

    def rejection_reason(self, greeting: Greeting, address: str) -> str | None:
        """Return why a node at an IP address is rejected, or None."""

    def on_foreign_node(self, greeting: Greeting, url: str) -> None:
        """Handle a node that rejects this one or is rejected, as it belongs to another farm."""

    def on_join_refused(self, greeting: Greeting) -> None:
        """Handle that a node that a person named belongs to another farm."""

    def on_incompatible_version(self, greeting: Greeting, url: str) -> None:
        """Handle a node whose version cannot talk to this one."""

    def on_connection_refused(self, node: NodeId) -> None:
        """Handle that a node's machine refused a connection at an address that worked before."""


class PeerConnections:
    """All connections with other nodes."""

    def __init__(self, own: NodeId, listener: TransportListener) -> None:
        self._own = own
        self._listener = listener
        self._peers: dict[NodeId, list[Connection]] = {}

    def __contains__(self, node: NodeId) -> bool:
        return node in self._peers

    def nodes(self) -> frozenset[NodeId]:
        """Return the connected nodes."""
        return frozenset(self._peers)

    def connections_to(self, node: NodeId) -> list[Connection]:
        """Return the connections with a node."""
        return list(self._peers.get(node, ()))

    def all_connections(self) -> list[Connection]:
        """Return all connections."""
        return [connection for connections in self._peers.values() for connection in connections]

    def info(self, node: NodeId) -> PeerInfo | None:
        """Return details of a node; None if it is not connected."""
        return _peer_info(self._best_connection(node)) if node in self._peers else None

    def reachable_nodes(self) -> list[KnownNode]:
        """Return the addresses of the connected nodes whose port is known.

        Of temporary nodes only the newest: hundreds of them need some neighbours each, not all.
        """
        best = [self._best_connection(node) for node in self._peers]
        temporary = [c for c in best if c.peer_greeting.temporary]
        best = [c for c in best if not c.peer_greeting.temporary] + temporary[-NEIGHBOURS:]
        return [KnownNode(c.peer_greeting.node, *c.address) for c in best if c.address.port]

    def add(self, connection: Connection) -> None:
        """Add a new connection."""
        connections = self._peers.setdefault(connection.peer_greeting.node, [])
        connections.append(connection)
        if len(connections) == 1:
            self._listener.on_peer(_peer_info(connection), up=True)

    def remove(self, connection: Connection) -> bool:
        """Remove a connection; return whether it was the last one with its node."""
        node = connection.peer_greeting.node
        if connection not in self._peers.get(node, ()):
            return False
        self._peers[node].remove(connection)
        if self._peers[node]:
            return False
        del self._peers[node]
        self._listener.on_peer(_peer_info(connection), up=False)
        return True

    def close_surplus(self, connection: Connection) -> None:
        """Close the other connections with the same node, if this is the one to keep."""
        node = connection.peer_greeting.node
        connections = self._peers.get(node, ())
        if len(connections) < 2 or self._own > node:
            return
        kept = max(connections, key=lambda each: (bool(each.key), each.dialled, each.since_s))
        for other in connections:
            if kept is connection and other is not kept:
                other.close(CloseCode.DUPLICATE_CONNECTION)

    def send(self, node: NodeId, data: bytes, *, droppable: bool) -> None:
        """Send a frame to a node, if it is connected."""
        if node in self._peers:
            self._best_connection(node).enqueue(data, droppable=droppable)

    def send_to_all(self, data: bytes, but: frozenset[NodeId] = frozenset()) -> None:
        """Send a frame to all other connected nodes; it may be dropped."""
        for node in self._peers.keys() - but:
            self._best_connection(node).enqueue(data, droppable=True)

    def _best_connection(self, node: NodeId) -> Connection:
        first, *others = connections = self._peers[node]
        return max(connections, key=lambda each: each.heard_s) if others else first


def _peer_info(connection: Connection) -> PeerInfo:
    peer_greeting = connection.peer_greeting
    return PeerInfo(
        node=peer_greeting.node,
        name=peer_greeting.name,
        url=connection.url or url_of(connection.address),
        relayed=bool(connection.url),
        port=connection.address.port,
        version=peer_greeting.version,
        feature=peer_greeting.feature,
        rtt_s=connection.rtt_s,
        heard_s=connection.heard_s,
        address=connection.address.host,
        applied=connection.applied,
        disk_full=connection.disk_full,
        clock_ahead_s=connection.clock_ahead_s,
    )

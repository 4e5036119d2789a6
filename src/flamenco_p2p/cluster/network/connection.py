"""The connections to peers: WebSockets with bounded send queues, and the table of connected nodes.

Nothing here sets TCP_NODELAY, because asyncio does that for its sockets.
"""

import asyncio
import asyncio.trsock
import socket
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, NamedTuple, Protocol

import aiohttp
from aiohttp import web

from flamenco_p2p import clock
from flamenco_p2p.cluster.network.addresses import normalize_ip, url_of
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.cluster import peer_protocol as protocol
from flamenco_p2p.wire.cluster.peer_protocol import Address, CloseCode, Greeting, KnownNode

WebSocket = aiohttp.ClientWebSocketResponse | web.WebSocketResponse

MAX_QUEUED_BYTES: Final = 4 * 1024 * 1024
CLOSE_TIMEOUT_S: Final = 1.0

GOSSIPED_TEMPORARY = 4


class CloseReason(NamedTuple):
    """The peer's close message; code 0 if there was none or the peer sent something invalid."""

    code: int = 0
    reason: str = ""


@dataclass(eq=False)
class Connection:
    """A connection after the handshake. Not thread-safe. Its times are on the steady clock."""

    websocket: WebSocket
    peer_greeting: Greeting
    # Where to dial the peer. The port is 0 if the peer is relayed, or has named no port.
    address: Address
    key: bytes  # The public key that the peer has proved; empty without encryption.
    dialled: bool  # True if this node has opened the connection.
    relayed: bool = False  # True if the connection passes through another member.
    # If the peer cannot be dialled, this URL names a local port that leads to it.
    relay_url: str = ""

    def __post_init__(self) -> None:
        self.node, self.name = self.peer_greeting.node, self.peer_greeting.name
        self.is_same_version = True  # If not, the two nodes only see each other.
        # All IP addresses of the peer, from its latest greeting.
        self.told_hosts = self.peer_greeting.addresses
        self.own_host = ""
        with suppress(AttributeError, TypeError):  # A socket that is closed already has no address.
            self.own_host = normalize_ip(self.websocket.get_extra_info("sockname")[0]) or ""
        self.since_s = self.heard_s = self.sent_s = self.heartbeat_s = clock.steady_s()
        self.rtt_s: float | None = None
        self.applied = 0  # The last log index that the peer has reported as applied.
        self.disk_full = False
        self.clock_ahead_s: float | None = None  # How far the peer's clock is ahead of ours.
        # Whether this node can open further connections to the peer, and the peer to this node.
        # None means unknown.
        self.can_dial = False if self.relayed else self.dialled or None
        self.peer_can_dial = False if self.relayed else not self.dialled or None
        self.in_doubt = asyncio.Event()  # This event is set when `can_dial` should be tested again.
        # The peer can relay connections to these nodes.
        self.neighbours: frozenset[NodeId] = frozenset()
        self.close_reason: CloseReason | None = None
        self._queue: deque[tuple[bytes, bool]] = deque()
        self._queued_bytes = 0
        self._filled = asyncio.Event()
        self._heard = asyncio.Event()
        self._ended = asyncio.Event()
        self._goodbye: tuple[CloseCode, str] | None = None
        self._last_heartbeat: tuple[float, float] | None = None

    @property
    def url(self) -> str:
        """The URL of the peer's API; empty if its port is unknown."""
        return self.relay_url or url_of(self.address)

    def enqueue(self, frame: bytes, *, droppable: bool) -> None:
        """Queue a message for sending.

        A full queue first drops droppable messages. If that is not enough, the peer has stopped
        reading, and the connection is aborted.
        """
        if self._queued_bytes + len(frame) > MAX_QUEUED_BYTES:
            if droppable:
                return
            kept: deque[tuple[bytes, bool]] = deque()
            # The newest messages are dropped first, as they are useless without the older ones.
            for queued, may_drop in reversed(self._queue):
                if may_drop and self._queued_bytes + len(frame) > MAX_QUEUED_BYTES:
                    self._queued_bytes -= len(queued)
                else:
                    kept.appendleft((queued, may_drop))
            self._queue = kept
            if self._queued_bytes + len(frame) > MAX_QUEUED_BYTES:
                self.abort()
                return
        self._queue.append((frame, droppable))
        self._queued_bytes += len(frame)
        self._filled.set()

    def send_heartbeat(
        self,
        now_s: float,
        *,
        wanted: bool,
        answer: bool = False,
        applied: int = 0,
        disk_full: bool = False,
    ) -> None:
        echo_s, heard_s = self._last_heartbeat or (-1.0, now_s)
        heartbeat = protocol.Heartbeat(
            now_s, echo_s, now_s - heard_s, wanted, answer, applied, disk_full, clock.now_ms(),
            self.can_dial,
        )  # fmt: skip
        self.heartbeat_s = now_s
        self.enqueue(protocol.encode_heartbeat(heartbeat), droppable=False)

    def on_heartbeat(self, content: bytes) -> protocol.Heartbeat | None:
        if (heartbeat := protocol.decode_heartbeat(content)) is None:
            return None
        self._last_heartbeat = heartbeat.sent_s, self.heard_s
        self.applied = max(self.applied, heartbeat.applied)
        self.disk_full = heartbeat.disk_full
        if self.peer_can_dial and heartbeat.can_dial is False:
            self.in_doubt.set()
        if heartbeat.can_dial is not None:
            self.peer_can_dial = heartbeat.can_dial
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
        self._goodbye = self._goodbye or (code, reason)
        self._ended.set()

    def abort(self) -> None:
        """Close the connection at once, without a message."""
        self._ended.set()

    async def run(self, on_frame: Callable[[Connection, bytes], None]) -> None:
        """Send and receive until the connection ends. Call `close_socket` afterwards."""
        try:
            async with background(self._send(), self._receive(on_frame)):
                await self._ended.wait()
        finally:
            self._ended.set()
            self._heard.set()

    async def close_socket(self) -> None:
        await close_socket(self.websocket, self._goodbye)

    async def _send(self) -> None:
        try:
            while True:
                while self._queue:
                    frame, _ = self._queue.popleft()
                    self._queued_bytes -= len(frame)
                    await self.websocket.send_bytes(frame)
                self.sent_s = clock.steady_s()
                self._filled.clear()
                await self._filled.wait()
        except ConnectionError, aiohttp.ClientError, RuntimeError:
            self._ended.set()

    async def _receive(self, on_frame: Callable[[Connection, bytes], None]) -> None:
        try:
            while isinstance(frame := await receive(self.websocket), bytes):
                self.heard_s = clock.steady_s()
                self._heard.set()
                on_frame(self, frame)
            self.close_reason = frame
        finally:
            self._ended.set()


async def receive(websocket: WebSocket) -> bytes | CloseReason:
    while True:
        try:
            message = await websocket.receive()
        except ConnectionError, aiohttp.ClientError, RuntimeError:
            return CloseReason()
        match message.type:
            case aiohttp.WSMsgType.BINARY:
                return bytes(message.data)
            case aiohttp.WSMsgType.PING | aiohttp.WSMsgType.PONG:
                continue  # The nodes' own heartbeats replace WebSocket pings.
            case aiohttp.WSMsgType.CLOSE:
                return CloseReason(message.data or 0, message.extra or "")
            case _:
                return CloseReason()


async def close_socket(websocket: WebSocket, goodbye: tuple[CloseCode, str] | None) -> None:
    """Send a close message and wait briefly for the peer's; then close the socket in any case."""
    try:
        raw_socket = websocket.get_extra_info("socket")
    except AttributeError:  # asyncio's TLS transport raises this after it was closed twice.
        raw_socket = None
    code, reason = goodbye or (CloseCode.GOING_AWAY, "")
    # A close message has a size limit, and must not end in the middle of a character.
    message = reason.encode()[:120].decode(errors="ignore").encode()
    if goodbye is None:
        _shutdown_socket(raw_socket)
    with suppress(TimeoutError, ConnectionError, aiohttp.ClientError, RuntimeError):
        try:
            async with asyncio.timeout(CLOSE_TIMEOUT_S):
                await websocket.close(code=code, message=message)
        finally:
            _shutdown_socket(raw_socket)


def _shutdown_socket(raw_socket: asyncio.trsock.TransportSocket | None) -> None:
    if raw_socket is not None:
        with suppress(OSError):
            raw_socket.shutdown(socket.SHUT_RDWR)


class TransportListener(Protocol):
    """Gets the events of the transport, on the event loop. Its methods must return quickly."""

    def on_raft(self, node: NodeId, data: bytes) -> None: ...

    def on_ephemeral_state(self, node: NodeId, data: bytes) -> None: ...

    def on_state_hash(self, node: NodeId, hashed: protocol.StateHash) -> None: ...

    def on_peer(self, peer: Connection, *, up: bool) -> None: ...

    def on_way_changed(self) -> None:
        """A peer has a new URL, because it cannot be dialled and must call back."""

    def on_duplicate_id(self, node: NodeId) -> None:
        """An older node has the same id as this node, which therefore needs a new id."""

    def on_greeting(self, greeting: Greeting) -> None:
        """A peer has greeted again, with details that may have changed since the handshake."""

    def on_connection_refused(self, node: NodeId) -> None:
        """A node's machine has refused a connection at an address that worked before."""

    def on_locked_out(self, node: NodeId | None, at: Address) -> None:
        """A node of a locked farm has refused this node's key.

        `node` is None if a person has named the address.
        """


class MembershipPolicy(Protocol):
    """Decides which nodes may connect, and is told about those that were rejected."""

    def greeting(self) -> Greeting:
        """Return this node's greeting; the transport fills in `boot`, `age_ms` and `gossip`."""

    def is_member(self, node: NodeId) -> bool: ...

    def rejection_reason(self, greeting: Greeting, address: str) -> str | None:
        """Return why a node at an IP address is rejected, or None."""

    def on_foreign_node(self, greeting: Greeting, url: str) -> None:
        """A node of another farm has rejected this node, or was rejected by it."""

    def on_named_host(self, host: str) -> None:
        """This node is about to dial an IP address that a person has named."""

    def on_join_refused(self, greeting: Greeting) -> None:
        """A node named by `--join` belongs to another farm."""

    def on_incompatible_version(self, greeting: Greeting, url: str) -> None: ...


class PeerConnections:
    """All connections with other nodes.

    Two nodes that dial each other at once have two connections for a moment. Each node sends on the
    connection on which it last heard the other. The node with the smaller id picks the best
    connection, and closes the rest once it receives something there. So only one side decides, and
    one connection remains. A direct connection is better than one through a VPN or a relay; among
    equals, the deciding node keeps the one that it has dialled.
    """

    def __init__(self, own: NodeId, listener: TransportListener) -> None:
        self._own = own
        self._listener = listener
        self._peers: dict[NodeId, list[Connection]] = {}
        self.tunnels: frozenset[str] = frozenset()  # This machine's own IP addresses in VPNs.

    def is_near(self, connection: Connection) -> bool:
        return not connection.relayed and connection.own_host not in self.tunnels

    def __contains__(self, node: NodeId) -> bool:
        return node in self._peers

    def nodes(self) -> frozenset[NodeId]:
        return frozenset(self._peers)

    def connections_to(self, node: NodeId) -> list[Connection]:
        return list(self._peers.get(node, ()))

    def all_connections(self) -> list[Connection]:
        return [connection for connections in self._peers.values() for connection in connections]

    def get(self, node: NodeId) -> Connection | None:
        """Return the connection on which a node was last heard."""
        return max(self._peers.get(node, ()), key=lambda each: each.heard_s, default=None)

    def best_connections(self) -> list[Connection]:
        return [*filter(None, map(self.get, self._peers))]

    def reachable_nodes(self) -> list[KnownNode]:
        """Return the connected nodes with their addresses, to be passed on to other nodes.

        Only the newest temporary nodes are included: there may be hundreds, and each of them needs
        only a few neighbours.
        """
        best = self.best_connections()
        temporary = [c for c in best if c.peer_greeting.temporary]
        best = [c for c in best if not c.peer_greeting.temporary] + temporary[-GOSSIPED_TEMPORARY:]
        return [KnownNode(c.node, *c.address) for c in best if c.address.port]

    def add(self, connection: Connection) -> None:
        connections = self._peers.setdefault(connection.node, [])
        connections.append(connection)
        if len(connections) == 1:
            self._listener.on_peer(connection, up=True)

    def remove(self, connection: Connection) -> bool:
        """Remove a connection; return whether it was the last one with its node."""
        node = connection.node
        if connection not in self._peers.get(node, ()):
            return False
        self._peers[node].remove(connection)
        if self._peers[node]:
            return False
        del self._peers[node]
        self._listener.on_peer(connection, up=False)
        return True

    def close_surplus(self, connection: Connection) -> None:
        """Close the other connections with the same node, if `connection` is the one to keep."""
        node = connection.node
        connections = self._peers.get(node, ())
        if len(connections) < 2 or self._own > node:
            return
        kept = max(connections, key=self._preference)
        for other in connections:
            if kept is connection and other is not kept:
                other.close(CloseCode.DUPLICATE_CONNECTION)

    def _preference(self, one: Connection) -> tuple[bool, bool, bool, bool, float]:
        return not one.relayed, bool(one.key), self.is_near(one), one.dialled, one.since_s

    def send(self, node: NodeId, data: bytes, *, droppable: bool) -> None:
        if (connection := self.get(node)) is not None:
            connection.enqueue(data, droppable=droppable)

    def send_to_all(self, data: bytes, but: frozenset[NodeId] = frozenset()) -> None:
        for node in self._peers.keys() - but:
            self.send(node, data, droppable=True)

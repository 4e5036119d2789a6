"""The connections to other nodes: dial, accept and watch them, one for each node."""

import asyncio
import logging
import math
import random
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from itertools import batched
from typing import Final

import aiohttp
from yarl import URL

from flamenco_p2p import clock
from flamenco_p2p.client.connection import new_session
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.network.addresses import is_lost, normalize_ip, url_of
from flamenco_p2p.cluster.network.admission import PeerAdmission
from flamenco_p2p.cluster.network.connection import (
    Connection,
    MembershipPolicy,
    PeerConnections,
    TransportListener,
    WebSocket,
    close_socket,
)
from flamenco_p2p.cluster.network.dialler import NORMAL_RETRY_S, Dialler, DialTarget, DialTargets
from flamenco_p2p.cluster.network.reachability import Reachability
from flamenco_p2p.cluster.network.relay import Relay
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.network_interfaces import parse_ip
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.cluster import peer_protocol as protocol
from flamenco_p2p.wire.cluster.peer_protocol import Address, CloseCode, FrameKind, Greeting, frame

log = logging.getLogger(__name__)

CONNECT_S: Final = 1.5
HEARTBEAT_S: Final = 1.5  # After this time without sending, the next check sends a heartbeat.
RTT_INTERVAL_S: Final = 5.0
PEER_TIMEOUT_S: Final = 5.0
CHECK_INTERVAL_S: Final = 1.0
MIN_STABLE_CONNECTION_S: Final = 1.0
MAX_CONCURRENT_DIALS: Final = 16
# After the farm is locked, unencrypted connections stay this long, unless encrypted ones replace
# them sooner.
PLAINTEXT_GRACE_S: Final = 3.0


@dataclass(eq=False)
class Transport:
    """Exchanges messages with other nodes while `run` runs; a message may be lost."""

    node: NodeId
    membership: MembershipPolicy
    listener: TransportListener
    rng: random.Random
    # Heartbeats report this node's last applied log index, and whether its disk is full.
    applied: Callable[[], int] = lambda: 0
    disk_full: Callable[[], bool] = lambda: False

    def __post_init__(self) -> None:
        self._targets = DialTargets(self.node, self.rng)
        self.peers = PeerConnections(self.node, self.listener)
        self.connected, self.peer = self.peers.nodes, self.peers.get
        self.admission = PeerAdmission(
            self.node, self.membership, self.listener, self.peers, self._targets.gossip_sample
        )
        self._wanted: frozenset[NodeId] | None = None
        self._new_addresses: dict[NodeId, protocol.KnownNode] = {}
        self._wake = asyncio.Event()
        self.relay = Relay(self.node, self.peers)
        self.dialler = Dialler(self.admission, self._targets, self.relay)
        self._dials = 0
        self._running = False
        self._connector = lines_of(self.node)
        self._connector.on_unanswered = self._on_request_unanswered
        self._locked_s = math.inf
        self._told_neighbours: frozenset[NodeId] = frozenset()
        self._reachability: Reachability

    def send(self, node: NodeId, data: bytes, *, droppable: bool) -> None:
        """Send a consensus message. Without a connection it is dropped."""
        self.peers.send(node, frame(FrameKind.RAFT, data), droppable=droppable)

    def broadcast(self, data: bytes, but: frozenset[NodeId] = frozenset()) -> None:
        self.peers.send_to_all(frame(FrameKind.RAFT, data), but)

    def broadcast_ephemeral_state(self, data: bytes) -> None:
        self.peers.send_to_all(frame(FrameKind.EPHEMERAL, data))

    def send_hash(self, node: NodeId, hashed: protocol.StateHash) -> None:
        self.peers.send(node, protocol.encode_state_hash(hashed), droppable=True)

    def greet_again(self) -> None:
        greeting = protocol.encode_greeting(self.admission.greeting())
        for connection in self.peers.all_connections():
            connection.enqueue(greeting, droppable=False)

    def set_wanted_peers(self, nodes: frozenset[NodeId] | None) -> None:
        """Choose the nodes to stay connected with; None means all nodes.

        A connection with any other node stays as long as that node wants it.
        """
        self._wanted = nodes
        self._wake.set()

    def add_address(self, node: NodeId, host: str, port: int, *, heard: bool = False) -> None:
        """Add an IP address at which a node may be reached.

        `heard` says that the node has just announced itself there.
        """
        if not 0 < port < 65536 or (ip := normalize_ip(host)) is None:
            return
        if self._targets.add_address(node, Address(ip, port)):
            if node != self.node:
                self._new_addresses[node] = protocol.KnownNode(node, ip, port)
            self._wake.set()
        if heard:
            self._targets.on_heard(node, Address(ip, port), clock.steady_s())
            if self._should_dial(node):
                self._wake.set()

    def connect_to(self, host: str, port: int) -> None:
        """Dial an address whose node is not known yet. `host` may be a host name."""
        self._targets.add_unidentified(Address(normalize_ip(host) or host, port))
        self._wake.set()

    def set_urgent(self, *, urgent: bool) -> None:
        """Dial more often while a leader is missing, beginning with all nodes at once."""
        self._targets.set_urgent(urgent=urgent)
        self._wake.set()

    def retry_rejected(self) -> None:
        self._targets.retry_rejected()
        self._wake.set()

    def on_access_changed(self) -> None:
        """Disconnect nodes that are not admitted, and dial those that are."""
        since_s = min(self._locked_s, clock.steady_s())
        self._locked_s = since_s if self._connector.locked else math.inf
        for connection in self.peers.all_connections():
            self._check_key(connection)
        self.retry_rejected()

    def _check_key(self, connection: Connection) -> None:
        is_in_grace = clock.steady_s() - self._locked_s < PLAINTEXT_GRACE_S
        claimed = connection.peer_greeting.public_key if is_in_grace else b""
        if not self._connector.admits_at(connection.key or claimed, connection.address.host):
            connection.abort()

    def is_peer(self, node: NodeId, address: str) -> bool:
        """Return whether `node` is connected, and a request from this IP address may be from it.

        Relayed requests seem to come from this machine, so its addresses count, too.
        """
        ends = {one.address.host.partition("%")[0] for one in self.peers.connections_to(node)}
        if not ends or (ip := normalize_ip(address.partition("%")[0])) is None:
            return False
        return ip in ends or parse_ip(ip).is_loopback or self.relay.arrives_from(ip)

    def is_called_by(self, node: NodeId, address: str) -> bool:
        """Like `is_peer`, but also accept the node's other addresses, such as those in a VPN."""
        told = (one.told_hosts for one in self.peers.connections_to(node))
        return self.is_peer(node, address) or any(address in hosts for hosts in told)

    def _on_request_unanswered(self, url: URL) -> None:
        for connection in self.peers.all_connections():
            if connection.address == (url.host, url.port):
                connection.in_doubt.set()

    def _on_reachability_changed(self, connection: Connection) -> None:
        self._send_heartbeat(connection, clock.steady_s())
        if not connection.can_dial:
            self.listener.on_way_changed()

    async def run(self) -> None:
        session = new_session(timeout=aiohttp.ClientTimeout(sock_connect=CONNECT_S))
        async with session, asyncio.TaskGroup() as group:
            self._running = True
            self._reachability = Reachability(
                self.node, self.relay, session, self._on_reachability_changed
            )
            group.create_task(self.relay.run(session))
            try:
                await self._maintain_connections(session, group)
            finally:
                self._running = False
                for connection in self.peers.all_connections():
                    connection.close(CloseCode.GOING_AWAY)

    async def accept(
        self, websocket: WebSocket, remote: str, key: bytes = b"", port: int = 0
    ) -> None:
        """Serve a WebSocket that a peer has opened, until it ends.

        `remote` and `port` are the peer's end of the socket, and `key` is the key that it has
        proved.
        """
        if not self._running:
            why = "This node is starting or stopping."
            await close_socket(websocket, (CloseCode.TRY_AGAIN_LATER, why))
            return
        remote = normalize_ip(remote) or remote
        greeting = await self.admission.admit(websocket, key, remote)
        if not isinstance(greeting, Greeting):
            return
        relayed = self.relay.came_by_relay(greeting.node, Address(remote, port))
        address = Address(remote, 0 if relayed else greeting.port)
        self.add_address(greeting.node, *address)
        connection = Connection(websocket, greeting, address, key, dialled=False, relayed=relayed)
        if relayed or greeting.node in self.relay.outside:
            connection.relay_url = url_of(await self.relay.address_of(greeting.node))
        # Forget the key that is cached for this address: another member may have had it.
        self._connector.forget(URL(url_of(address)))
        await self._serve(connection)

    async def _maintain_connections(
        self, session: aiohttp.ClientSession, group: asyncio.TaskGroup
    ) -> None:
        due_s = tick_s = clock.steady_s()
        while True:
            now_s = clock.steady_s()
            late_s = max(now_s - due_s, 0.0)
            for connection in self.peers.all_connections():
                self._check_connection(connection, now_s, late_s)
            if now_s >= tick_s:
                tick_s = clock.aligned_end_s(CHECK_INTERVAL_S)
                self._check_own_addresses()
                self._gossip_new_addresses()
                self._tell_neighbours()
            due = self._targets.due(now_s, self._should_dial)
            for target in due[: MAX_CONCURRENT_DIALS - self._dials]:
                self._dials += 1
                target.dialling = True
                group.create_task(self._dial(session, target))
            due_s = self._next_check_s()
            self._wake.clear()
            await clock.wait_for(self._wake, None if due_s == math.inf else due_s - now_s)

    def _next_check_s(self) -> float:
        can_dial = self._dials < MAX_CONCURRENT_DIALS
        dial_s = self._targets.next_due_s(self._should_dial) if can_dial else math.inf
        return min(dial_s, clock.aligned_end_s(CHECK_INTERVAL_S)) if self.peers.nodes() else dial_s

    def _check_connection(self, connection: Connection, now_s: float, late_s: float) -> None:
        self._check_key(connection)
        # Messages that came while this process stood still are unread, so that time does not count
        # as the peer's silence.
        connection.heard_s += min(late_s, now_s - connection.heard_s)
        if now_s - connection.heard_s > PEER_TIMEOUT_S:
            self._abandon(connection)
        is_stuck = connection.can_dial is False and connection.peer_can_dial is False
        # Neither end can dial the other, so this connection is older than the firewalls that now
        # block them. A relayed connection must replace it.
        if is_stuck and not connection.relayed:
            self._abandon(connection)
        quiet_s = now_s - max(connection.sent_s, connection.heartbeat_s)
        if quiet_s >= HEARTBEAT_S or now_s - connection.heartbeat_s >= RTT_INTERVAL_S:
            self._send_heartbeat(connection, now_s)

    def _check_own_addresses(self) -> None:
        """End connections from an address that this machine has lost; Linux keeps them open."""
        connections, is_lost_now = self.peers.all_connections(), cache(is_lost)
        # HTTP connections are checked on their own, as the peer's WebSocket may have moved to a new
        # address already.
        self._connector.cut_from(is_lost_now)
        for lost in filter(is_lost_now, {connection.own_host for connection in connections}):
            self._targets.on_own_address_lost(Address(lost, self.relay.own_address.port))
            for connection in connections:
                if connection.own_host == lost:
                    self._abandon(connection)

    def _abandon(self, connection: Connection) -> None:
        """End a dead connection with a peer, and the HTTP connections to the same address."""
        connection.abort()
        self._connector.cut(URL(connection.url))

    def _send_heartbeat(self, connection: Connection, now_s: float) -> None:
        connection.send_heartbeat(
            now_s, wanted=self.is_wanted(connection.node),
            applied=self.applied(), disk_full=self.disk_full(),
        )  # fmt: skip

    def _gossip_new_addresses(self) -> None:
        # An address that has proved wrong meanwhile is left out, or nodes would pass it on for
        # ever.
        new = self._new_addresses.values()
        known = tuple(n for n in new if self._targets.has(n.node, Address(n.host, n.port)))
        self._new_addresses.clear()
        for some in batched(known, protocol.MAX_GOSSIP):
            self.peers.send_to_all(protocol.encode_gossip(some))

    def _tell_neighbours(self) -> None:
        if (neighbours := self.relay.neighbours()) != self._told_neighbours:
            self._told_neighbours = neighbours
            told = protocol.encode_neighbours(neighbours)
            for connection in self.peers.all_connections():
                connection.enqueue(told, droppable=False)

    def _on_neighbours(self, connection: Connection, neighbours: frozenset[NodeId]) -> None:
        for node in neighbours - connection.neighbours:
            self._targets.on_relay_found(node)
            if node != self.node and node not in self.peers:
                self._wake.set()
        connection.neighbours = neighbours

    def is_wanted(self, node: NodeId) -> bool:
        return self._wanted is None or node in self._wanted

    def _should_dial(self, node: NodeId) -> bool:
        if node in self.relay.outside and not self.relay.is_outside:
            return False  # A node outside the farm's network cannot be dialled; it dials itself.
        # This node also dials its own id, to find a node that runs with a copy of its data folder.
        if node == self.node or node not in self.peers:
            return node == self.node or self.is_wanted(node)
        return not any(all(self._rank(one)) for one in self.peers.connections_to(node))

    def _rank(self, connection: Connection) -> tuple[bool, bool]:
        """Return a connection's rank: whether it is encrypted if need be, and whether it is near.

        A near connection uses no VPN or relay. A higher rank replaces a lower one.
        """
        return self._is_safe(connection), self.peers.is_near(connection)

    def _is_safe(self, connection: Connection) -> bool:
        return bool(connection.key) or not self._connector.locked

    async def _dial(self, session: aiohttp.ClientSession, target: DialTarget) -> None:
        connected, present = None, self.peers.connections_to(target.node) if target.node else []
        # This dial only seeks a connection without VPN or relay. The peer may close that at once,
        # so the next dial is delayed even after a success.
        if nearer := any(map(self._is_safe, present)):
            target.due_s = clock.steady_s() + NORMAL_RETRY_S
        try:
            connected = await self.dialler.dial(session, target, nearer=nearer)
        except Exception:  # One peer must not end the connections to all others.
            log.exception("dialling %s failed", target.likeliest_first())
            self._targets.on_failed(target, clock.steady_s())
        finally:
            target.dialling = False
            self._dials -= 1
            self._wake.set()
        if connected is not None:
            await self._serve(connected)

    async def _serve(self, connection: Connection) -> None:
        node, peer_greeting, address = connection.node, connection.peer_greeting, connection.address
        if not self._running:  # The transport was stopped during the handshake.
            connection.close(CloseCode.GOING_AWAY)
            await connection.close_socket()
            return
        own_greeting = self.admission.greeting()
        connection.is_same_version = protocol.is_same_version(own_greeting, peer_greeting)
        try:
            self.peers.add(connection)
            self._check_key(connection)  # The peer may have been removed during the handshake.
            for other in self.peers.connections_to(node):
                if self._rank(other) < self._rank(connection):
                    other.close(CloseCode.DUPLICATE_CONNECTION)
            # Greet again: the first greeting may be outdated, or lack what strangers are not told.
            connection.enqueue(protocol.encode_greeting(self.admission.greeting()), droppable=False)
            if self._told_neighbours:
                connection.enqueue(
                    protocol.encode_neighbours(self._told_neighbours), droppable=False
                )
            # A temporary node dials the nodes that it needs, so its address is not passed on.
            if peer_greeting.temporary:
                self._new_addresses.pop(node, None)
            elif address.port:  # Other peers may not know this node's address yet.
                self._new_addresses[node] = protocol.KnownNode(node, *address)
            # Wake the loop that checks connections, as it may sleep without a limit.
            self._wake.set()
            self._on_gossip(peer_greeting, peer_greeting.gossip)
            async with background(self._reachability.watch(connection)):
                await connection.run(self._on_frame)
        except Exception:  # One peer must not end the connections to all others.
            if self._running:
                log.exception("the connection to %s failed", peer_greeting.name)
        finally:
            self._on_disconnected(connection)
            await connection.close_socket()

    def _on_disconnected(self, connection: Connection) -> None:
        now_s = clock.steady_s()
        if (reason := connection.close_reason) and reason.code == CloseCode.DUPLICATE_NODE:
            self.listener.on_duplicate_id(self.node)
        if self.peers.remove(connection):
            lasted = now_s - connection.since_s > MIN_STABLE_CONNECTION_S
            self._targets.on_disconnected(
                connection.node, connection.address, connection.heard_s, now_s, at_once=lasted
            )
            self.relay.on_disconnected(connection.node)
            if connection.peer_greeting.temporary:
                self.relay.forget(connection.node)
                self._targets.forget(connection.node)
        self._wake.set()

    def _on_frame(self, connection: Connection, data: bytes) -> None:
        node = connection.node
        match data[0] if data else -1:
            case FrameKind.RAFT if connection.is_same_version:
                self.listener.on_raft(node, data[1:])
            case FrameKind.EPHEMERAL if connection.is_same_version:
                self.listener.on_ephemeral_state(node, data[1:])
            case FrameKind.STATE_HASH if connection.is_same_version:
                if (hashed := protocol.decode_state_hash(data[1:])) is not None:
                    self.listener.on_state_hash(node, hashed)
            case FrameKind.HEARTBEAT:
                self._on_heartbeat(connection, data[1:])
            case FrameKind.GOSSIP:
                self._on_gossip(connection.peer_greeting, protocol.decode_gossip(data[1:]))
            case FrameKind.CALL_BACK:
                self.relay.on_call(connection, data[1:])
            case FrameKind.NEIGHBOURS:
                self._on_neighbours(connection, protocol.decode_neighbours(data[1:]))
            case FrameKind.GREETING:
                self._on_greeting(connection, protocol.decode_greeting(data))
            case _:
                pass  # For consensus, another version is a split of the network.
        self.peers.close_surplus(connection)

    def _on_greeting(self, connection: Connection, greeting: Greeting | None) -> None:
        if greeting is not None and greeting.node == connection.node:
            connection.told_hosts = greeting.addresses
            self._on_gossip(greeting, greeting.gossip)
            self.listener.on_greeting(greeting)

    def _on_heartbeat(self, connection: Connection, content: bytes) -> None:
        if (heartbeat := connection.on_heartbeat(content)) is None:
            return
        if heartbeat.answer:
            self._send_heartbeat(connection, connection.heard_s)
        if not self.is_wanted(connection.node) and not heartbeat.wanted:
            connection.close(CloseCode.NOT_NEEDED)

    def _on_gossip(self, sender: Greeting, known: tuple[protocol.KnownNode, ...]) -> None:
        if sender.temporary and len(self.peers.nodes()) > 1:
            # A temporary node would spread the addresses of other temporary nodes, which are soon
            # gone.
            return
        for each in known:
            self.add_address(each.node, each.host, each.port)

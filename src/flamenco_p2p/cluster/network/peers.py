"""The connected nodes and their connections.

Two nodes that dial each other at once have two connections for a moment. Each sends on the one that
it last heard from. The node with the smaller id closes all but the one that it dialled itself, once
it receives something there. So only one side decides, and one connection always remains.
"""

from __future__ import annotations

from typing import Protocol

from msgspec import Struct

from flamenco_p2p.cluster.network.connection import Connection
from flamenco_p2p.cluster.network.ip_addresses import url_of
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.cluster.peer_protocol import CloseCode, Greeting, KnownNode, StateHash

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

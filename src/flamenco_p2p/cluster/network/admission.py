"""The handshake on a new connection: same farm, compatible version, one node for each id.

Each node sends a greeting, the dialling one first. Then it admits the peer with a heartbeat, or
rejects it by closing the connection with a code and a reason.
"""

import asyncio
import logging
import secrets
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import aiohttp
from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.cluster.network import connection
from flamenco_p2p.cluster.network.addresses import url_of
from flamenco_p2p.cluster.network.connection import Connection, WebSocket, close_socket
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.cluster import peer_protocol as protocol
from flamenco_p2p.wire.cluster.peer_protocol import Address, CloseCode, Greeting, KnownNode

log = logging.getLogger(__name__)

HANDSHAKE_TIMEOUT_S: Final = 3.0
DUPLICATE_PROBE_S: Final = 1.5


@dataclass(eq=False)
class PeerAdmission:
    own: NodeId
    membership: connection.MembershipPolicy
    listener: connection.TransportListener
    peers: connection.PeerConnections
    gossip_sample: Callable[[list[KnownNode]], tuple[KnownNode, ...]]

    def __post_init__(self) -> None:
        self._run_id = secrets.token_bytes(8)
        self._started_s = clock.steady_s()
        self.member_failed_s = float("-inf")  # When a handshake with a member last failed.

    async def admit(
        self,
        websocket: WebSocket,
        key: bytes,
        host: str,
        port: int | None = None,
        expected: NodeId | None = None,
    ) -> Greeting | HandshakeFailed:
        """Run the handshake; return the peer's greeting, or the failure after closing the socket.

        `key` is the public key that the peer has proved; it is empty without encryption. `port` and
        `expected` are the port and the node that this node has dialled; both are None if the peer
        has dialled.
        """
        try:
            return await self._shake_hands(websocket, host, key, expected, dialled=port is not None)
        except HandshakeFailed as failure:
            self._report_failure(failure, host, port)
            code = CloseCode.GOING_AWAY if failure.by_peer else CloseCode(failure.code)
            await close_socket(websocket, (code, failure.reason))
            return failure
        except BaseException:
            await close_socket(websocket, None)
            raise

    async def _shake_hands(
        self, websocket: WebSocket, host: str, key: bytes, expected: NodeId | None, *, dialled: bool
    ) -> Greeting:
        own_greeting = self.greeting()
        try:
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_S):
                if dialled:
                    is_known = expected is not None and self.membership.is_member(expected)
                    first = own_greeting if is_known else _for_strangers(own_greeting)
                    await _send(websocket, protocol.encode_greeting(first))
                if (peer_greeting := protocol.decode_greeting(await _receive(websocket))) is None:
                    raise HandshakeFailed(CloseCode.PROTOCOL_ERROR, "The peer sent no greeting.")
                if key not in (b"", peer_greeting.public_key):
                    raise HandshakeFailed(CloseCode.PROTOCOL_ERROR, "The greeting has another key.")
                try:
                    self._check_peer(own_greeting, peer_greeting, host)
                except HandshakeFailed:
                    own_greeting = _for_strangers(own_greeting)
                    raise
                finally:
                    if not dialled:
                        await _send(websocket, protocol.encode_greeting(own_greeting))
                await self._confirm(websocket, peer_greeting)
        except TimeoutError:
            raise HandshakeFailed(CloseCode.PROTOCOL_ERROR, "The greeting took too long.") from None
        return peer_greeting

    async def _confirm(self, websocket: WebSocket, peer: Greeting) -> None:
        """Admit the peer, and wait until it admits this node."""
        for other in self.peers.connections_to(peer.node):
            if other.peer_greeting.boot != peer.boot:
                await self._check_duplicate_id(other, peer)
        await _send(websocket, protocol.encode_heartbeat(protocol.Heartbeat(clock.steady_s())))
        if (await _receive(websocket, peer))[:1] != bytes((protocol.FrameKind.HEARTBEAT,)):
            why = "The peer did not answer the greeting."
            raise HandshakeFailed(CloseCode.PROTOCOL_ERROR, why, peer)

    def _report_failure(self, failure: HandshakeFailed, host: str, port: int | None) -> None:
        peer_greeting = failure.peer_greeting
        if peer_greeting is None or peer_greeting.node == self.own:
            return
        if self.membership.is_member(peer_greeting.node):
            self.member_failed_s = clock.steady_s()
        log.debug("not connected with %s at %s: %s", peer_greeting.name, host, failure.reason)
        url = url_of(Address(host, peer_greeting.port if port is None else port))
        if failure.code == CloseCode.OTHER_FARM:
            self.membership.on_foreign_node(peer_greeting, url)
        elif failure.code == CloseCode.INCOMPATIBLE_VERSION:
            self.membership.on_incompatible_version(peer_greeting, url)
        elif failure.code == CloseCode.DUPLICATE_NODE and failure.by_peer:
            self.listener.on_duplicate_id(self.own)

    def greeting(self) -> Greeting:
        return structs.replace(
            self.membership.greeting(),
            boot=self._run_id,
            age_ms=int((clock.steady_s() - self._started_s) * 1000),
            gossip=self.gossip_sample(self.peers.reachable_nodes()),
        )

    def _check_peer(self, own: Greeting, peer: Greeting, remote: str) -> None:
        if peer.node == self.own:
            if peer.boot == self._run_id:
                raise HandshakeFailed(CloseCode.SELF_CONNECTION, "This is the same node.", peer)
            if (own.age_ms, own.boot) < (peer.age_ms, peer.boot):
                self.listener.on_duplicate_id(self.own)
            raise HandshakeFailed(CloseCode.DUPLICATE_NODE, "Two nodes have the same id.", peer)
        if peer.protocol != own.protocol:
            why = "The two programs cannot work together; update the older one."
            raise HandshakeFailed(CloseCode.INCOMPATIBLE_VERSION, why, peer)
        if (rejection := self.membership.rejection_reason(peer, remote)) is not None:
            raise HandshakeFailed(CloseCode.OTHER_FARM, rejection, peer)

    async def _check_duplicate_id(self, other: Connection, peer_greeting: Greeting) -> None:
        """Reject a second node with the same id; a restarted node replaces its old connection."""
        if await other.responds(DUPLICATE_PROBE_S):
            age_ms = other.peer_greeting.age_ms + int((clock.steady_s() - other.since_s) * 1000)
            why = "An older node has the same id."
            if peer_greeting.age_ms < age_ms:
                raise HandshakeFailed(CloseCode.DUPLICATE_NODE, why, peer_greeting)
            other.close(CloseCode.DUPLICATE_NODE, why)
        else:
            other.abort()
        self.peers.remove(other)


def _for_strangers(greeting: Greeting) -> Greeting:
    """Return a greeting without other nodes, network cards and addresses.

    The names of the node and its farm stay, because people need them to accept a farm.
    """
    return structs.replace(greeting, gossip=(), cards=(), addresses=())


@dataclass(eq=False)
class HandshakeFailed(Exception):
    """A handshake has ended without a connection.

    `peer_greeting` is None if no greeting had arrived. `by_peer` is true if the peer has closed the
    connection.
    """

    code: int
    reason: str
    peer_greeting: Greeting | None = None
    by_peer: bool = False


async def _send(websocket: WebSocket, frame: bytes) -> None:
    # If sending fails, the next receive fails too, and reports the error.
    with suppress(ConnectionError, aiohttp.ClientError, RuntimeError):
        await websocket.send_bytes(frame)


async def _receive(websocket: WebSocket, peer: Greeting | None = None) -> bytes:
    if isinstance(frame := await connection.receive(websocket), connection.CloseReason):
        raise HandshakeFailed(frame.code, frame.reason, peer, by_peer=True)
    return frame

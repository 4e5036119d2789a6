"""Connections to nodes that cannot be dialled: behind a firewall or a router, or outside.

For each of them, this node has a port on its loopback interface. A connection to that port makes
the other node call back, or passes through a member that is connected with both. The bytes in
between are TLS from end to end.
"""

import asyncio
import logging
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import Final, NamedTuple

import aiohttp
from yarl import URL

from flamenco_p2p import routes
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.network.addresses import url_of
from flamenco_p2p.cluster.network.connection import (
    Connection,
    PeerConnections,
    WebSocket,
    close_socket,
    receive,
)
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.system.sockets import between_connections
from flamenco_p2p.wire.cluster.peer_protocol import (
    NODE_HEADER,
    Address,
    CloseCode,
    FrameKind,
    frame,
)

log = logging.getLogger(__name__)

CALL_BACK_S: Final = 10.0
# A silent pipe ends after this time, as a broken connection gives no error.
SILENCE_S: Final = 120.0
_PIECE_BYTES: Final = 64 * 1024
_LOOPBACK: Final = "127.0.0.1"
_TLS_HANDSHAKE: Final = b"\x16"


class _End(NamedTuple):
    """One end of a relayed byte stream. `read` returns b"" once the stream has ended."""

    read: Callable[[], Awaitable[bytes]]
    write: Callable[[bytes], Awaitable[None]]


class _Arrival(NamedTuple):
    """A relayed connection to this node's own port; `neighbour` is the node that brought it."""

    neighbour: NodeId
    writer: asyncio.StreamWriter


class Relay:
    def __init__(self, node: NodeId, peers: PeerConnections) -> None:
        # These nodes are outside the farm's network, and are never dialled.
        self.outside: frozenset[NodeId] = frozenset()
        self.is_outside = False  # True if this node is outside the farm's network.
        self.own_address = Address(_LOOPBACK, 0)
        self._node = node
        self._connector = lines_of(node)
        self._peers = peers
        self._ports: dict[NodeId, asyncio.Server] = {}
        self._opening = asyncio.Lock()
        self._has_ended = False
        # These connections to the loopback ports are accepted, but not yet passed on to their node.
        self._waiting: set[asyncio.StreamWriter] = set()
        self._relay_of: dict[NodeId, NodeId] = {}
        # The relayed connections to this node, by the local address from which each seems to come.
        self._arrivals: dict[Address, _Arrival] = {}
        self._calls: dict[str, asyncio.Future[tuple[_End, asyncio.Event]]] = {}
        self._work: asyncio.Queue[Callable[[], Awaitable[None]]] = asyncio.Queue()
        self._session: aiohttp.ClientSession

    async def run(self, session: aiohttp.ClientSession) -> None:
        self._session = session
        try:
            async with asyncio.TaskGroup() as group:
                while True:
                    group.create_task(_without_errors(await self._work.get()))
        finally:
            self._has_ended = True
            async with self._opening:
                await _close(*self._ports.values())
            for writer in self._waiting:
                writer.close()

    async def address_of(self, node: NodeId) -> Address:
        """Return the address on this machine that leads to a node. Raises `OSError`."""
        async with self._opening:
            if self._has_ended:  # A connection that a peer has opened outlives `run` for a moment.
                raise ConnectionAbortedError
            if node not in self._ports:
                accept = partial(self._accept, node)
                self._ports[node] = await asyncio.start_server(accept, _LOOPBACK, 0)
                self._connector.relay_ports.add(_address_of(self._ports[node]))
            return _address_of(self._ports[node])

    def on_disconnected(self, node: NodeId) -> None:
        """Abort the connections that came through a lost peer, so no request arrives late."""
        for arrival in self._arrivals.values():
            if arrival.neighbour == node:
                arrival.writer.transport.abort()

    def forget(self, node: NodeId) -> None:
        """Close the loopback port that leads to a node, because that node does not come back."""
        self._relay_of.pop(node, None)
        if (server := self._ports.pop(node, None)) is not None:
            self._connector.relay_ports.discard(_address_of(server))
            self._work.put_nowait(partial(_close, server))

    def _accept(
        self, node: NodeId, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._waiting.add(writer)
        self._work.put_nowait(partial(self._carry, node, reader, writer))

    def came_by_relay(self, node: NodeId, remote: Address) -> bool:
        """Return whether a connection from `remote` came through another member.

        If so, that member is remembered as the way back to `node`.
        """
        if (arrival := self._arrivals.get(remote)) is not None:
            self._relay_of[node] = arrival.neighbour
        return arrival is not None

    def arrives_from(self, host: str) -> bool:
        """Return whether relayed connections seem to come from this address of this machine."""
        return any(address.host == host for address in self._arrivals)

    def neighbours(self) -> frozenset[NodeId]:
        """Return the nodes to which this node offers to relay connections.

        Temporary nodes are left out, as they dial the nodes that they need themselves.
        """
        direct = filter(None, map(self._direct, self._peers.nodes()))
        return frozenset(one.node for one in direct if not one.peer_greeting.temporary)

    def relay_to(self, node: NodeId) -> Connection | None:
        """Return the connection with a member that can relay to `node`, or None."""
        others = self._peers.nodes() - self.outside - {node}
        direct = {one.node: one for one in filter(None, map(self._direct, others))}
        if node in self._peers and (known := self._relay_of.get(node)) in direct:
            return direct[known]
        offering = [one for one in direct.values() if node in one.neighbours]
        return secrets.choice(offering) if offering else None

    def _direct(self, node: NodeId) -> Connection | None:
        """Return a connection with `node` that passes through no member, and is safe enough."""
        for one in reversed(self._peers.connections_to(node)):
            if (one.key or not self._connector.locked) and not one.relayed:
                return one
        return None

    async def _carry(
        self, node: NodeId, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._waiting.discard(writer)
        with _stream_end(reader, writer) as end:
            if (neighbour := self._direct(node)) is not None:
                await self._pass_to(neighbour, end)
            elif (relay := self.relay_to(node)) is not None:
                self._relay_of[node] = relay.node
                await self._pass_through(relay, node, end)

    async def serve(self, caller: NodeId, node: NodeId, websocket: WebSocket) -> None:
        """Carry a member's connection to this node or to a neighbour, until it ends."""
        end = _websocket_end(websocket)
        if node == self._node:
            await _without_errors(partial(self._pass_to_own_port, caller, end))
        elif (neighbour := self._direct(node)) is not None:
            await _without_errors(partial(self._pass_to, neighbour, end))

    async def _pass_to(self, neighbour: Connection, end: _End) -> None:
        if neighbour.can_dial:
            await self._pass_through(neighbour, neighbour.node, end)
        else:
            await self._call(neighbour.node, end)

    async def _pass_through(self, relay: Connection, node: NodeId, end: _End) -> None:
        async with self._connect(relay.url + routes.RELAY_CONNECTION.url(format_id(node))) as far:
            await _pipe(end, far)

    async def _call(self, node: NodeId, end: _End) -> None:
        call = secrets.token_hex(16)
        answered = self._calls[call] = asyncio.get_running_loop().create_future()
        self._peers.send(node, frame(FrameKind.CALL_BACK, call.encode()), droppable=False)
        try:
            await asyncio.wait([answered], timeout=CALL_BACK_S)
            if answered.done():
                await _pipe(end, answered.result()[0])
        finally:
            del self._calls[call]
            if answered.done():
                answered.result()[1].set()

    async def take_call(self, call: str, websocket: WebSocket) -> None:
        """Use the connection with which a node calls back, until it ends."""
        if (answered := self._calls.get(call)) is not None and not answered.done():
            answered.set_result((_websocket_end(websocket), ended := asyncio.Event()))
            await ended.wait()

    def on_call(self, caller: Connection, call: bytes) -> None:
        """Open the connection that a member has asked for, and pass it to this node's HTTP port."""
        if caller.address.port and call.isalnum():
            self._work.put_nowait(partial(self._call_back, caller, call.decode()))

    async def _call_back(self, caller: Connection, call: str) -> None:
        async with self._connect(url_of(caller.address) + routes.TAKE_CALL.url(call)) as remote:
            await self._pass_to_own_port(caller.node, remote)

    async def _pass_to_own_port(self, neighbour: NodeId, remote: _End) -> None:
        async with asyncio.timeout(CALL_BACK_S):
            first = await remote.read()
        # Plain HTTP from the loopback interface would pass for this machine's own user.
        if not first.startswith(_TLS_HANDSHAKE):
            return
        reader, writer = await asyncio.open_connection(*self.own_address)
        own_end = Address(*writer.get_extra_info("sockname")[:2])
        self._arrivals[own_end] = _Arrival(neighbour, writer)
        try:
            with _stream_end(reader, writer) as own:
                await own.write(first)
                await _pipe(remote, own)
        finally:
            self._arrivals.pop(own_end, None)

    @asynccontextmanager
    async def _connect(self, url: str) -> AsyncIterator[_End]:
        headers = {NODE_HEADER: format_id(self._node)}
        async with asyncio.timeout(CALL_BACK_S):
            websocket, _ = await self._connector.connect(
                self._session, URL(url), headers=headers, compress=0
            )
        try:
            yield _websocket_end(websocket)
        finally:
            await close_socket(websocket, (CloseCode.GOING_AWAY, ""))


def _address_of(server: asyncio.Server) -> Address:
    return Address(*server.sockets[0].getsockname())


async def _close(*servers: asyncio.Server) -> None:
    async with between_connections():
        for server in servers:
            server.close()


async def _without_errors(work: Callable[[], Awaitable[None]]) -> None:
    try:
        await work()
    except (aiohttp.ClientError, OSError) as error:
        log.debug("a relayed connection has ended: %s", error)
    except Exception:  # One connection must not end the others.
        log.exception("a relayed connection has failed")


@contextmanager
def _stream_end(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> Iterator[_End]:
    async def write(data: bytes) -> None:
        writer.write(data)
        await writer.drain()

    try:
        yield _End(partial(reader.read, _PIECE_BYTES), write)
    finally:
        writer.close()


def _websocket_end(websocket: WebSocket) -> _End:
    async def read() -> bytes:
        data = await receive(websocket)
        return data if isinstance(data, bytes) else b""

    return _End(read, websocket.send_bytes)


async def _pipe(one: _End, other: _End) -> None:
    """Copy bytes both ways between two streams, until one ends or both stay silent."""
    loop = asyncio.get_running_loop()

    async def copy(source: _End, target: _End, limit: asyncio.Timeout) -> None:
        with suppress(aiohttp.ClientError, OSError, RuntimeError):
            while data := await source.read():
                limit.reschedule(loop.time() + SILENCE_S)
                await target.write(data)

    with suppress(TimeoutError):
        async with asyncio.timeout(SILENCE_S) as limit, asyncio.TaskGroup() as group:
            both = [group.create_task(copy(*ends, limit)) for ends in ((one, other), (other, one))]
            await asyncio.wait(both, return_when=asyncio.FIRST_COMPLETED)
            for task in both:
                task.cancel()

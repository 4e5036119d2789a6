"""Connections to and from machines outside the network, which nobody can dial.

For such a node, or for one that an outside node cannot reach, this node has a port on its loopback
interface. A connection to that port makes the other node call back: here, or at a member that both
are connected with. The bytes in between are TLS from end to end.
"""

from __future__ import annotations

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
    PeerConnections,
    WebSocket,
    close_socket,
    receive,
)
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.system.sockets import between_connections
from flamenco_p2p.wire.cluster.peer_protocol import Address, CloseCode, FrameKind, frame

log = logging.getLogger(__name__)

CALL_BACK_S: Final = 10.0
SILENCE_S: Final = 120.0  # a broken connection only falls silent
_PIECE_BYTES: Final = 64 * 1024
_LOOPBACK: Final = "127.0.0.1"
_TLS_HANDSHAKE: Final = b"\x16"


class _End(NamedTuple):
    """One end of a pipe. `read` returns b"" at the end."""

    read: Callable[[], Awaitable[bytes]]
    write: Callable[[bytes], Awaitable[None]]


class Relay:
    def __init__(self, node: NodeId, peers: PeerConnections) -> None:
        self.outside: frozenset[NodeId] = frozenset()  # the nodes that only dial
        self.is_needed = False  # this node may be one of them
        self.own_address = Address(_LOOPBACK, 0)
        self._connector = lines_of(node)
        self._peers = peers
        self._ports: dict[NodeId, asyncio.Server] = {}
        self._opening = asyncio.Lock()
        self._waiting: set[asyncio.StreamWriter] = set()  # accepted, and not carried yet
        self._relay_of: dict[NodeId, NodeId] = {}
        self._piped_from: dict[int, NodeId] = {}  # by the port of the connection to this node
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
            async with between_connections():
                for server in self._ports.values():
                    server.close()
            for writer in self._waiting:
                writer.close()

    async def address_of(self, node: NodeId) -> Address:
        """Return the address on this machine that leads to a node. Raises `OSError`."""
        async with self._opening:
            if node not in self._ports:
                accept = partial(self._accept, node)
                self._ports[node] = await asyncio.start_server(accept, _LOOPBACK, 0)
        return Address(_LOOPBACK, self._ports[node].sockets[0].getsockname()[1])

    def _accept(
        self, node: NodeId, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._waiting.add(writer)
        self._work.put_nowait(partial(self._carry, node, reader, writer))

    def came_by_relay(self, node: NodeId, remote: Address) -> bool:
        """Return whether a node's connection came through a member, which then leads back to it."""
        if remote.host not in (_LOOPBACK, self.own_address.host):
            return False
        if (relay := self._piped_from.get(remote.port)) is not None:
            self._relay_of[node] = relay
        return relay is not None

    def relay_to(self, node: NodeId) -> NodeId | None:
        """Return a member that may be connected with a node."""
        direct = [one for one in sorted(self._peers.nodes()) if self._is_direct(one)]
        inside = [one for one in direct if one not in self.outside and one != node]
        known = self._relay_of.get(node)
        return known if known in inside else secrets.choice(inside) if inside else None

    def _is_direct(self, node: NodeId) -> bool:
        return any(one.key and not one.relayed for one in self._peers.connections_to(node))

    async def _carry(
        self, node: NodeId, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._waiting.discard(writer)
        with _stream_end(reader, writer) as end:
            if self._is_direct(node):
                await self._call(node, end)
            elif (relay := self.relay_to(node)) is not None:
                path = routes.RELAY_CONNECTION.url(format_id(node))
                async with self._connect(relay, path) as far:
                    await _pipe(end, far)

    async def serve(self, node: NodeId, websocket: WebSocket) -> None:
        """Carry a member's connection to another node, until it ends."""
        if self._is_direct(node):
            await _without_errors(lambda: self._call(node, _websocket_end(websocket)))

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

    def on_call(self, caller: NodeId, call: bytes) -> None:
        """Call a member back, and connect it with this node's own port."""
        if self._connector.locked and call.isalnum():
            self._work.put_nowait(partial(self._call_back, caller, call.decode()))

    async def _call_back(self, caller: NodeId, call: str) -> None:
        async with self._connect(caller, routes.TAKE_CALL.url(call)) as remote:
            async with asyncio.timeout(CALL_BACK_S):
                first = await remote.read()
            if not first.startswith(_TLS_HANDSHAKE):  # plain HTTP would pass for this node's user
                return
            reader, writer = await asyncio.open_connection(*self.own_address)
            port = writer.get_extra_info("sockname")[1]
            self._piped_from[port] = caller
            try:
                with _stream_end(reader, writer) as own:
                    await own.write(first)
                    await _pipe(remote, own)
            finally:
                self._piped_from.pop(port, None)

    @asynccontextmanager
    async def _connect(self, node: NodeId, path: str) -> AsyncIterator[_End]:
        known = [one.address for one in self._peers.connections_to(node) if one.address.port]
        if not known:
            raise ConnectionError("the member is no longer connected")
        async with asyncio.timeout(CALL_BACK_S):
            url = URL(url_of(known[0]) + path)
            websocket, _ = await self._connector.connect(self._session, url, compress=0)
        try:
            yield _websocket_end(websocket)
        finally:
            await close_socket(websocket, (CloseCode.GOING_AWAY, ""))


async def _without_errors(work: Callable[[], Awaitable[None]]) -> None:
    try:
        await work()
    except (aiohttp.ClientError, OSError) as error:
        log.debug("a relayed connection has ended: %s", error)
    except Exception:  # one connection must not end the others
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
    """Copy in both directions, until one of them ends or both are silent."""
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

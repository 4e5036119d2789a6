"""A node notices a firewall that rises in front of a connected peer."""

import asyncio
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress

import pytest

from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.cluster.network import reachability
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.system.background import background
from flamenco_p2p.system.sockets import between_connections
from flamenco_p2p.transfers import file_locations
from flamenco_p2p.transfers.file_locations import FileLocations, Peer
from tests.unit.cluster.connected_nodes import HOME, Node, up


class CallingBack(Node):
    def on_way_changed(self) -> None:
        self._changed.set()


@asynccontextmanager
async def firewall_before(node: Node) -> AsyncIterator[int]:
    """Yield a port that leads to a node for one connection; later ones get no answer."""
    callers = asyncio.Queue[tuple[asyncio.StreamReader, asyncio.StreamWriter]]()
    writers = list[asyncio.StreamWriter]()

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        callers.put_nowait((reader, writer))

    async def copy(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while data := await source.read(65536):
                target.write(data)

    async def let_first_pass() -> None:
        reader, writer = await callers.get()
        far_reader, far_writer = await asyncio.open_connection(HOME, node.port)
        writers.append(far_writer)
        async with background(copy(reader, far_writer)):
            await copy(far_reader, writer)

    async with await asyncio.start_server(accept, HOME, 0) as server, background(let_first_pass()):
        try:
            yield server.sockets[0].getsockname()[1]
        finally:
            async with between_connections():
                server.close()
            for writer in writers:
                writer.close()


async def test_a_peer_must_call_back_after_a_request_that_its_caller_has_given_up(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(file_locations, "ASK_WITHIN_S", 0.05)
    monkeypatch.setattr(reachability, "ANSWER_S", 0.05)
    worker, artist = CallingBack(1), CallingBack(2)
    with ThreadPoolExecutor() as threads:
        async with (
            firewall_before(artist) as port,
            up(worker, artist),
            PeerBlobs(worker.id, threads) as peers,
        ):
            worker.transport.add_address(artist.id, HOME, port)
            await worker.linked(artist)
            (connection,) = worker.transport.peers.connections_to(artist.id)
            locations = FileLocations(peers, lambda: [Peer(artist.id, artist.name, connection.url)])
            assert not await locations.query([Blob(sha="0" * 64, size=9)])
            await worker.until(lambda: connection.relay_url)

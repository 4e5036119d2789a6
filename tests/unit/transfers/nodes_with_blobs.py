"""Several nodes on loopback that download blobs from each other through their real API.

There is no farm: tests decide which nodes are online.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import cast

from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p import routes
from flamenco_p2p.api.app import add_route
from flamenco_p2p.api.middleware import error_middleware
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.transfers.download import Downloader
from flamenco_p2p.transfers.file_locations import Peer
from flamenco_p2p.transfers.uploads import Uploads
from tests.unit.loopback import served
from tests.unit.manager.small_farm import all_at_once

RequestHook = Callable[[web.Request], None]


class Node:
    """A node and its files. `sent`: how often each blob was requested successfully."""

    def __init__(self, up: list[Node], number: int, folder: Path) -> None:
        self.up = up
        self.name = f"node-{number}"
        self.id = NodeId(bytes(15) + bytes([number]))
        self.url = ""
        self.sent: Counter[str] = Counter()
        self.on_request: RequestHook = lambda _: None
        self.threads = ThreadPoolExecutor(4, "files")
        self.blobs = BlobStore(folder / self.name, self.name, self.threads)
        self.lines = ThreadPoolExecutor(10, "lines")
        self.peers = PeerBlobs(self.id, self.lines)
        self.fetching = Downloader(self.id, self.blobs, self.peers, self.members)
        self.uploads = Uploads(self.blobs, self.fetching, self.lines)
        self.asked = asyncio.Event()
        self.gone = asyncio.Event()

    def members(self) -> Sequence[Peer]:
        """Return all other nodes that are online."""
        return [Peer(each.id, each.name, each.url) for each in self.up if each is not self]

    def is_called_by(self, node: NodeId, address: str) -> bool:
        """Return whether a node is connected, like the transport."""
        return any(member.id == node for member in self.members())

    async def put(self, *contents: bytes) -> list[Blob]:
        """Store blobs here."""
        return await all_at_once(
            *(asyncio.to_thread(self.blobs.put_pieces, [each]) for each in contents)
        )

    async def has(self, *blobs: Blob) -> bool:
        """Return whether all of these blobs are here and intact."""
        return await asyncio.to_thread(lambda: all(self.blobs.touch_intact(blob) for blob in blobs))

    def go_offline(self) -> None:
        """Leave the farm and break open connections."""
        if self in self.up:
            self.up.remove(self)
            self.gone.set()

    def go_online(self) -> None:
        """Join the farm again."""
        self.up.append(self)


@asynccontextmanager
async def nodes(folder: Path, count: int) -> AsyncIterator[list[Node]]:
    """Run `count` nodes."""
    async with AsyncExitStack() as stack:
        up: list[Node] = []
        started = [Node(up, number, folder) for number in range(1, count + 1)]
        for node in started:
            await stack.enter_async_context(_running(node))
        yield started


def app_of(node: Node) -> web.Application:
    """Return the API through which other nodes get a node's blobs."""

    @web.middleware
    async def count_requests(request: web.Request, handler: Handler) -> web.StreamResponse:
        if node not in node.up:
            raise web.HTTPServiceUnavailable
        node.on_request(request)
        response = await handler(request)
        node.asked.set()
        if response.status in (200, 206):
            node.sent[request.match_info.get("sha", "")] += 1
        return response

    app = web.Application(middlewares=[count_requests, error_middleware])
    app[FARM] = cast(
        Farm,
        SimpleNamespace(
            transfers=node,
            transport=node,
            cluster=SimpleNamespace(is_member_address=lambda _: False),
        ),
    )
    add_route(app, routes.LIST_AVAILABLE_BLOBS)
    add_route(app, routes.ACCEPT_OFFERED_BLOBS)
    add_route(app, routes.SERVE_SMALL_BLOBS)
    add_route(app, routes.SERVE_BLOB)
    return app


@asynccontextmanager
async def _running(node: Node) -> AsyncIterator[None]:
    try:
        async with served(app_of(node)) as node.url, node.peers:
            node.go_online()
            yield
            node.go_offline()
    finally:
        await asyncio.to_thread(node.threads.shutdown)
        await asyncio.to_thread(node.lines.shutdown)

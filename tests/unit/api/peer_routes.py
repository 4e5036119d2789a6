"""Nodes with the real operations for other nodes."""

import asyncio
import hashlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import cast

from aiohttp import web
from yarl import URL

from flamenco_p2p import routes
from flamenco_p2p.api.app import add_route
from flamenco_p2p.api.middleware import error_middleware
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.cluster.snapshots import ServedSnapshot, SnapshotServer
from tests.unit.cluster.connected_nodes import Node, up
from tests.unit.loopback import served

GID = b"generation 1 of x"[:16]


class Shelf:
    """Has exactly one snapshot."""

    def __init__(self, folder: Path, content: bytes) -> None:
        path = folder / "snapshot"
        path.write_bytes(content)
        self.snapshot = ServedSnapshot(path, hashlib.sha256(content).hexdigest(), 47)
        self.asked: list[tuple[bytes, int]] = []

    async def find(self, gid: bytes, least: int, **_: bool) -> ServedSnapshot | None:
        """Return the snapshot if it is good enough."""
        self.asked.append((gid, least))
        return self.snapshot if gid == GID and least <= self.snapshot.index else None


@asynccontextmanager
async def serving(shelf: Shelf, node: Node) -> AsyncIterator[tuple[str, SnapshotServer]]:
    """Serve a node's operations for other nodes; yield its URL."""
    snapshots = SnapshotServer(shelf.find)
    app = web.Application(middlewares=[error_middleware])
    app[FARM] = cast(
        Farm, SimpleNamespace(transport=node.transport, snapshots=snapshots, cluster=_NoMembers())
    )
    add_route(app, routes.CONNECT_PEER)
    add_route(app, routes.SERVE_SNAPSHOT)
    async with served(app) as url:
        node.port = URL(url).port or 0
        yield url, snapshots


class _NoMembers:
    """A cluster without members."""

    def is_member_address(self, address: str) -> bool:
        """Return False."""
        return False

    def temporary_nodes(self) -> frozenset[bytes]:
        return frozenset()


@asynccontextmanager
async def connected(shelf: Shelf) -> AsyncIterator[tuple[str, Node, SnapshotServer]]:
    """Yield the URL of a node, another node that is connected to it, and its snapshot server."""
    server, client = Node(1), Node(2)
    async with serving(shelf, server) as (url, snapshots), up(client), _running(server):
        client.knows(server)
        await client.linked(server)
        await server.linked(client)
        yield url, client, snapshots


@asynccontextmanager
async def _running(node: Node) -> AsyncIterator[None]:
    async with asyncio.TaskGroup() as group:
        run = group.create_task(node.transport.run())
        await asyncio.sleep(0)
        try:
            yield
        finally:
            run.cancel()

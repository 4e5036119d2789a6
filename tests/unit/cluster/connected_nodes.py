"""Nodes with only a transport, connected over loopback."""

import asyncio
import random
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from aiohttp import web

from flamenco_p2p import routes
from flamenco_p2p.cluster.network.connection import Connection, MembershipPolicy, TransportListener
from flamenco_p2p.cluster.network.transport import Transport
from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.wire.cluster.peer_protocol import MAX_FRAME_BYTES, Greeting, StateHash

FARM = FarmId(b"farm" * 4)
HOME = "127.0.0.1"


def node_id(number: int) -> NodeId:
    """Return the id of a node; they are ordered as their numbers."""
    return NodeId(bytes(15) + bytes((number,)))


class Node(TransportListener, MembershipPolicy):
    """A transport with a server, which records all calls of its listener."""

    def __init__(self, number: int, *, farm: FarmId = FARM) -> None:
        self.id = node_id(number)
        self.name = f"node-{number}"
        self.farm = farm
        self.port = 0
        self.raft: list[tuple[NodeId, bytes]] = []
        self.ephemeral_states: list[tuple[NodeId, bytes]] = []
        self.peers: list[tuple[NodeId, bool]] = []
        self.foreign_nodes: list[tuple[str, str]] = []
        self.join_refused_by: list[NodeId] = []
        self.duplicate_ids: list[NodeId] = []
        self.refused: list[NodeId] = []
        self.incompatible_nodes: list[tuple[str, str]] = []
        self.state_hashes: list[tuple[NodeId, StateHash]] = []
        self.greeted_nodes: list[tuple[NodeId, str]] = []
        self._changed = asyncio.Event()
        self.transport = Transport(
            self.id,
            membership=self,
            listener=self,
            rng=random.Random(number),
        )

    def greeting(self) -> Greeting:
        """Return this node's greeting."""
        return Greeting(
            node=self.id,
            name=self.name,
            version="0.1.0",
            farm="home",
            farms=(self.farm,),
            port=self.port,
        )

    def rejection_reason(self, greeting: Greeting, remote: str) -> str | None:
        """Admit nodes of the same farm only."""
        self.greeted_nodes.append((greeting.node, remote))
        self._changed.set()
        return None if self.farm in greeting.farms else f"{greeting.name} is of another farm."

    def on_raft(self, node: NodeId, data: bytes) -> None:
        """Record the call."""
        self.raft.append((node, data))
        self._changed.set()

    def on_ephemeral_state(self, node: NodeId, data: bytes) -> None:
        """Record the call."""
        self.ephemeral_states.append((node, data))
        self._changed.set()

    def on_peer(self, peer: Connection, *, up: bool) -> None:
        """Record the call."""
        self.peers.append((peer.node, up))
        self._changed.set()

    def on_foreign_node(self, greeting: Greeting, url: str) -> None:
        """Record the call."""
        self.foreign_nodes.append((greeting.name, url))
        self._changed.set()

    def on_named_host(self, host: str) -> None:
        pass

    def on_join_refused(self, greeting: Greeting) -> None:
        """Record the call."""
        self.join_refused_by.append(greeting.node)
        self._changed.set()

    def on_incompatible_version(self, greeting: Greeting, url: str) -> None:
        """Record the call."""
        self.incompatible_nodes.append((greeting.name, url))
        self._changed.set()

    def on_state_hash(self, node: NodeId, state_hash: StateHash) -> None:
        """Record the call."""
        self.state_hashes.append((node, state_hash))
        self._changed.set()

    def on_duplicate_id(self, node: NodeId) -> None:
        """Record the call."""
        self.duplicate_ids.append(node)
        self._changed.set()

    def on_connection_refused(self, node: NodeId) -> None:
        """Record the call."""
        self.refused.append(node)
        self._changed.set()

    async def until(self, condition: Callable[[], object]) -> None:
        """Wait until a condition holds that depends on the recorded calls."""
        async with asyncio.timeout(60):
            while not condition():
                self._changed.clear()
                await self._changed.wait()

    async def linked(self, *others: Node) -> None:
        """Wait until this node is connected with all of `others`."""
        await self.until(lambda: {other.id for other in others} <= self.transport.connected())

    async def disconnected(self) -> None:
        """Wait until this node has no connection."""
        await self.until(lambda: not self.transport.connected())

    def knows(self, other: Node) -> None:
        """Add the address of another node."""
        self.transport.add_address(other.id, HOME, other.port)

    async def handle_peer(self, request: web.Request) -> web.StreamResponse:
        """Serve the route for peers."""
        websocket = web.WebSocketResponse(
            autoping=False, compress=False, max_msg_size=MAX_FRAME_BYTES, timeout=1.0
        )
        await websocket.prepare(request)
        await self.transport.accept(websocket, request.remote or "")
        return websocket


def free_port() -> int:
    """Return an unused port."""
    with socket.socket() as probe:
        probe.bind((HOME, 0))
        return int(probe.getsockname()[1])


@asynccontextmanager
async def up(*nodes: Node) -> AsyncIterator[None]:
    """Run nodes while the context lasts. A node that has a port keeps it."""
    runners = [await _serve(node) for node in nodes]
    try:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(node.transport.run()) for node in nodes]
            try:
                await asyncio.sleep(0)
                yield
            finally:
                for task in tasks:
                    task.cancel()
    finally:
        for runner in runners:
            await runner.cleanup()


async def _serve(node: Node) -> web.AppRunner:
    app = web.Application()
    app.router.add_get(routes.CONNECT_PEER.path, node.handle_peer)
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=1.0)
    await runner.setup()
    await web.TCPSite(runner, HOME, node.port, reuse_address=True).start()
    node.port = runner.addresses[0][1]
    return runner

"""Several nodes on this machine that agree on a manager, which the test chooses.

They have the real middlewares on real sockets, and handlers that answer with the node's name.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from types import SimpleNamespace
from typing import cast

import aiohttp
from aiohttp import web

from flamenco_p2p.api.forwarding import Forwarding, add_age_header
from flamenco_p2p.api.middleware import error_middleware
from flamenco_p2p.api.request_context import (
    ARTIFACT_ROUTE,
    FARM,
    Farm,
    context_of,
    json_response,
    read_body,
    request_id,
)
from flamenco_p2p.farm.cluster import ClusterView, Manager
from flamenco_p2p.farm.ids import NodeId, RequestId
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.rules.settings.farm_settings import FarmSettings
from tests.unit.loopback import served

RequestHandler = Callable[[web.Request], Awaitable[web.StreamResponse]]


@dataclass(frozen=True)
class ReceivedRequest:
    """A request that a node has received."""

    operation: str
    body: bytes
    request: RequestId
    address: str
    resent: bool
    headers: dict[str, str]


class Node:
    """A node; also the cluster as this node sees it."""

    def __init__(self, election: Election, name: str) -> None:
        self._election = election
        self.name = name
        self.id = NodeId(name.encode().ljust(16, b"."))
        self.url = ""
        self.reset()

    def reset(self) -> None:
        """Forget what a test did."""
        self.requests: list[ReceivedRequest] = []
        self.got_request = asyncio.Event()
        self.handler: RequestHandler = self.answer_with_name
        self.fresh = self.applies_log = True
        self.applied = self.lag = 0
        self.can_catch_up = False
        self.index: int | None = 0
        self.waited_for: list[int] = []

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Record the request and answer it."""
        body = await read_body(request) if request.body_exists else b""
        context = context_of(request)
        name = request.match_info.route.name or ""
        self.requests.append(
            ReceivedRequest(
                name,
                body,
                request_id(request),
                context.client_address,
                context.resent,
                dict(request.headers),
            )
        )
        self.got_request.set()
        return await self.handler(request)

    async def answer_with_name(self, request: web.Request) -> web.StreamResponse:
        """Answer with the node's name."""
        return json_response({"by": self.name})

    # --- the cluster, as this node sees it

    def manager(self) -> Manager | None:
        node = self._election.manager
        return None if node is None else Manager(node.id, node.url, here=node is self)

    async def wait_for_manager(
        self, timeout_s: float | None, but: Manager | None = None
    ) -> Manager | None:
        beats = self._election.beats
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while True:
                    manager = self.manager()
                    if manager is not None and (manager != but or self._election.beats > beats):
                        return manager
                    await self._election.changed.wait()
        return None

    async def wait_for_change(self, manager: Manager | None, timeout_s: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while self.manager() == manager:
                    await self._election.changed.wait()

    def is_member_address(self, address: str) -> bool:
        return self._election.members

    async def wait_applied(self, index: int, timeout_s: float) -> bool:
        self.waited_for.append(index)
        return self.can_catch_up or self.applied >= index

    async def read_index(self, timeout_s: float) -> int | None:
        return self.index

    async def wait_started(self) -> None:
        return

    async def wait_own_tables(self) -> None:
        return

    def is_in_touch(self) -> bool:
        return self.fresh

    @property
    def replica(self):
        return self

    @property
    def applied_index(self) -> int:
        return self.applied

    def view(self) -> ClusterView:
        return cast(ClusterView, SimpleNamespace(age_s=7.4, generation=b"farm"))


class Election:
    """The manager that all nodes agree on. `members`: whether all clients count as members."""

    def __init__(self) -> None:
        self.manager: Node | None = None
        self.members = True
        self.beats = 0
        self.changed = asyncio.Event()

    def elect(self, node: Node | None) -> None:
        """Make a node the manager, or confirm it; all nodes know at once."""
        self.manager = node
        self.beats += 1
        self.changed.set()
        self.changed = asyncio.Event()


@asynccontextmanager
async def nodes(election: Election, *names: str) -> AsyncIterator[list[Node]]:
    """Run nodes with these names on free ports of the loopback interface."""
    async with AsyncExitStack() as stack:
        yield [await stack.enter_async_context(_serving(Node(election, name))) for name in names]


@asynccontextmanager
async def _serving(node: Node) -> AsyncIterator[Node]:
    manager = SimpleNamespace(settings=SimpleNamespace(now=FarmSettings()))
    farm = cast(Farm, SimpleNamespace(cluster=node, node_id=node.id, manager=manager))
    forwarding = Forwarding(farm)
    app = web.Application(middlewares=[error_middleware, forwarding.middleware])
    app[FARM] = farm
    app.cleanup_ctx.append(forwarding.client.session_context)
    app.on_response_prepare.append(add_age_header)
    for operation in ROUTES:
        name = operation.operation_id
        app.router.add_route(operation.method, operation.path, node.handle, name=name)
        if operation.method == "GET":
            app.router.add_route("HEAD", operation.path, node.handle, name=name)
    app.router.add_get("/job-files/{path:.+}", node.handle, name=ARTIFACT_ROUTE)
    async with served(app, handler_cancellation=True) as node.url:
        yield node


@asynccontextmanager
async def client() -> AsyncIterator[aiohttp.ClientSession]:
    """Yield a client that keeps no connections."""
    timeout = aiohttp.ClientTimeout(total=20)
    async with aiohttp.ClientSession(timeout=timeout) as session:
        yield session

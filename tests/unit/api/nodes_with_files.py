"""Several nodes on loopback that store logs and pictures, and replicate them.

Files, replication and handlers are real. The test chooses the manager and the nodes that are up.
"""

import asyncio
import io
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import aiohttp
from aiohttp import web
from aiohttp.typedefs import Handler
from PIL import Image

from flamenco_p2p import routes
from flamenco_p2p.api.app import add_route, load_handler
from flamenco_p2p.api.files import artifacts
from flamenco_p2p.api.middleware import error_middleware
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import LastRendered
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, format_task_id, new_job_id
from flamenco_p2p.files.artifacts.previews import Previews, Thumbnails
from flamenco_p2p.files.artifacts.store import ArtifactFolder, ArtifactStore
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.manager.files.artifact_sync import ArtifactSync, Member
from flamenco_p2p.wire.files.artifacts import (
    PREVIEWS,
    ArtifactPart,
    render_last_rendered,
    render_task_log_info,
)
from tests.unit.loopback import served

JOB = JobId(new_job_id(1_700_000_000_000, bytes(10)))
OTHER = JobId(new_job_id(1_700_000_000_001, bytes(10)))
TASK = TaskKey(JOB, 1)


class FarmState:
    """The state that all nodes agree on."""

    def __init__(self) -> None:
        self.up: list[Node] = []
        self.manager: Node | None = None
        self.removed: set[JobId] = set()
        self.terms = 0

    def elect(self, node: Node) -> None:
        """Replace the manager."""
        if self.manager is not None:
            self.manager.replication.stop_managing()
        self.terms += 1
        self.manager = node
        node.replication.start_managing()


class Node:
    """A node and its files."""

    def __init__(self, farm_state: FarmState, number: int, folder: Path) -> None:
        self.farm_state = farm_state
        self.id = NodeId(bytes(15) + bytes([number]))
        self.url = ""
        self.requests: asyncio.Queue[str] = asyncio.Queue()
        self.bus = EventBus()
        self.files = ArtifactFolder(folder / f"node-{number}")
        self.logs = TaskLogs(self.files, self.bus)
        self.previews = Previews(self.files, self.bus)
        self.thumbnails = Thumbnails(self.files, self.bus)
        self.parts = ArtifactStore(self.files)
        self.replication = ArtifactSync(
            node=self.id, parts=self.parts, logs=self.logs, previews=self.previews,
            thumbnails=self.thumbnails, members=self.members, removed=self.removed,
            renderers=self.renderers, stamp=lambda: farm_state.terms << 16,
        )  # fmt: skip
        self.rendered_by: dict[int, bytes] = {}

    async def renderers(self, _job: JobId) -> dict[int, bytes]:
        return self.rendered_by

    def members(self) -> list[Member]:
        """Return all other nodes that are up; the first four vote."""
        return [
            Member(
                each.id, each.url, votes=each.id[-1] <= 4, manages=each is self.farm_state.manager
            )
            for each in self.farm_state.up
            if each is not self and self in self.farm_state.up
        ]

    async def removed(self, jobs: Sequence[JobId]) -> list[JobId]:
        """Return the jobs that were removed."""
        return [job for job in jobs if job in self.farm_state.removed]

    def is_called_by(self, node: NodeId, address: str) -> bool:
        """Return whether a node is connected, like the transport."""
        return any(member.id == node for member in self.members())

    async def stored_parts(self, job: JobId = JOB) -> dict[ArtifactPart, int]:
        """Return the parts on this node's own disk."""
        return dict(await asyncio.to_thread(lambda: list(self.files.all_parts(job))))

    async def renders(self, job: JobId = JOB) -> None:
        """Create previews of a picture."""
        file = io.BytesIO()
        Image.new("RGB", (40, 20), "teal").save(file, "PNG")
        with self.bus.stream() as stream:
            self.previews.add(job, file.getvalue())
            assert await stream.next() == LastRendered(job=job)

    async def reads(self, task: TaskKey = TASK, **headers: str) -> tuple[int, bytes]:
        """Request a whole log from this node."""
        return await self.gets(render_task_log_info(task, 0).url, **headers)

    async def reads_tail(self, task: TaskKey = TASK) -> tuple[int, bytes]:
        """Request the end of a log from this node."""
        return await self.gets(f"/tail/{format_task_id(task)}")

    async def shows(self, job: JobId = JOB) -> list[int]:
        """Request a job's pictures from this node; return the statuses."""
        base = render_last_rendered(job).base
        return [(await self.gets(f"{base}/{name}"))[0] for name in PREVIEWS]

    async def gets(self, path: str, **headers: str) -> tuple[int, bytes]:
        """Send a GET request to this node."""
        async with (
            aiohttp.ClientSession() as session,
            session.get(self.url + path, headers=headers) as response,
        ):
            return response.status, await response.read()

    async def known_job(self, job: JobId) -> None:
        """Accept every job, in place of the manager's job control."""

    async def known_task(self, task: TaskKey) -> None:
        """Accept every task, in place of the manager's job control."""


@asynccontextmanager
async def nodes(farm_state: FarmState, folder: Path, count: int) -> AsyncIterator[list[Node]]:
    """Run this many nodes; nodes that a test ended stay down."""
    async with AsyncExitStack() as stack:
        started = [Node(farm_state, number, folder) for number in range(1, count + 1)]
        for node in started:
            await stack.enter_async_context(running(node))
        yield started


@asynccontextmanager
async def running(node: Node) -> AsyncIterator[None]:
    """Run a node while the context lasts, or until the test removes it from `farm_state.up`."""

    @web.middleware
    async def record_requests(request: web.Request, handler: Handler) -> web.StreamResponse:
        if node not in node.farm_state.up:
            if request.transport is not None:
                request.transport.abort()
            raise web.HTTPServiceUnavailable
        response = await handler(request)
        node.requests.put_nowait(f"{request.method} {request.path}")
        return response

    app = web.Application(middlewares=[record_requests, error_middleware])
    app[FARM] = cast(
        Farm,
        SimpleNamespace(
            files=node.files,
            logs=node.logs,
            previews=node.previews,
            thumbnails=node.thumbnails,
            artifact_replication=node.replication,
            transport=node,
            manager=SimpleNamespace(
                job_control=SimpleNamespace(job=node.known_job, task=node.known_task)
            ),
            cluster=SimpleNamespace(is_member_address=lambda _: False),
        ),
    )
    add_route(app, routes.LIST_PARTS)
    add_route(app, routes.RECEIVE_PIECES)
    add_route(app, routes.SERVE_PART)
    app.router.add_get("/job-files/{path:.+}", artifacts.serve_artifact)
    app.router.add_get("/tail/{task_id}", load_handler(routes.FETCH_TASK_LOG_TAIL.handler))
    try:
        async with served(app) as node.url:
            node.farm_state.up.append(node)
            async with node.replication._peers:
                yield
    finally:
        for each in (node.logs, node.previews, node.thumbnails, node.parts):
            await each.close()

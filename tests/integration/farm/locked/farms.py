"""Nodes in the test's own process, and callers of each kind."""

import asyncio
import hashlib
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final

import aiohttp

from flamenco_p2p import routes
from flamenco_p2p.client.connection import Connection
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.node import RunningNode
from flamenco_p2p.wire.lock import CodeWanted, JoinedFarm, Joining, LinkWanted, Locking, NewLink
from tests.integration.farm.nodes import node

LIMIT_S: Final = 120.0
ELSEWHERE: Final = {"Via": "1.1 proxy"}
"""Makes a request over loopback count as one from another machine."""


async def until[T](check: Callable[[], Awaitable[T]], is_good: Callable[[T], object] = bool) -> T:
    """Return the first good result."""
    async with asyncio.timeout(LIMIT_S):
        while True:
            with suppress(FarmError):
                if is_good(result := await check()):
                    return result
            await asyncio.sleep(0.05)


async def call(
    method: str, url: str, headers: dict[str, str] | None = None, **more: Any
) -> tuple[int, bytes]:
    """Send a request as if from another machine; return status and body."""
    headers = ELSEWHERE | (headers or {})
    async with (
        aiohttp.ClientSession() as session,
        session.request(method, url, headers=headers, allow_redirects=False, **more) as answer,
    ):
        is_stream = answer.content_type == "text/event-stream"
        return answer.status, b"" if is_stream else await answer.read()


async def notes(farm: FarmClient, text: str) -> str:
    return next((note for note in (await farm.call(routes.GET_CLUSTER)).notes if text in note), "")


async def submit(farm: FarmClient, name: str) -> str:
    job = {"name": name, "type": "echo-sleep-test", "priority": 50, "submitter_platform": "linux"}
    job, key = job | {"settings": {"message": "hello"}}, str(uuid.uuid4())
    return (await until(lambda: farm.send(routes.SUBMIT_JOB, body=job, key=key))).record.id


async def add_link(farm: FarmClient, name: str, role: str) -> NewLink:
    return await farm.call(routes.ADD_LINK, body=LinkWanted(name=name, role=role))


async def join_farm(farm: FarmClient, code: str, address: str) -> JoinedFarm:
    return await farm.call(routes.JOIN_FARM, body=Joining(code=code, address=address))


async def job_names(farm: FarmClient) -> list[str]:
    return sorted(job.name for job in await farm.jobs())


async def upload(url: str, content: bytes) -> Blob:
    """Store a file on a node."""
    blob = Blob(hashlib.sha256(content).hexdigest(), len(content))
    async with Connection(url) as node:
        path = f"/api/p2p/v1/files/{blob.sha}/{blob.size}"
        body = pieces(content)
        (
            await node.call(
                "POST", path, body=body, kind="application/octet-stream", limit_s=LIMIT_S
            )
        ).must_be(204)
    return blob


async def pieces(content: bytes) -> AsyncIterator[bytes]:
    for start in range(0, len(content), 1 << 20):
        yield content[start : start + (1 << 20)]


async def download(url: str, fetcher: NodeId, blob: Blob) -> bytes:
    """Fetch a file as a node does."""
    content, threads = bytearray(), ThreadPoolExecutor(1)
    try:
        await PeerBlobs(fetcher, threads).read(url, blob, 0, blob.size, content.extend)
    finally:
        await asyncio.to_thread(threads.shutdown)
    return bytes(content)


class Studio:
    """Nodes by name, each with a client of its own user."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.nodes: dict[str, RunningNode] = {}
        self.users: dict[str, FarmClient] = {}
        self._running: dict[str, tuple[asyncio.Event, asyncio.Task[None]]] = {}

    async def start(self, name: str, join: str = "", **settings: Any) -> FarmClient:
        started, stop = asyncio.Event(), asyncio.Event()

        async def run() -> None:
            try:
                async with AsyncExitStack() as stack:
                    one = node(self.folder, name, join=self.nodes.get(join), **settings)
                    self.nodes[name] = await stack.enter_async_context(one)
                    client = FarmClient(self.nodes[name].url)
                    self.users[name] = await stack.enter_async_context(client)
                    started.set()
                    await stop.wait()
            finally:
                started.set()

        self._running[name] = stop, asyncio.get_running_loop().create_task(run())
        await started.wait()
        return self.users[name]

    async def stop(self, *names: str) -> None:
        for name in names or reversed([*self._running]):
            stop, task = self._running.pop(name)
            stop.set()
            await task

    def node_id(self, name: str) -> NodeId:
        """Return the id of a running node."""
        return self.nodes[name].cluster._node

    def online(self, name: str) -> set[str]:
        """Return the machines that a node sees."""
        return {one.name for one in self.nodes[name].cluster.view().nodes if one.online}

    def _recorded(self, name: str) -> set[NodeId]:
        """Return the nodes in a node's tables."""
        return set(self.nodes[name].cluster._membership.nodes)

    async def together(self, *names: str) -> None:
        """Wait until these nodes are one farm with a manager, and no others are connected."""

        async def check() -> bool:
            views = [self.nodes[name].cluster.view() for name in names]
            return (
                all(self.online(name) == set(names) for name in names)
                and len({(view.generation, view.manager) for view in views}) == 1
                and views[0].manager is not None
                and all(self._recorded(name) >= {*map(self.node_id, names)} for name in names)
            )

        await until(check)

    async def locked(self, *names: str, locked: bool = True) -> None:
        """Wait until these nodes know that the farm is locked, or that it is not."""

        async def check() -> bool:
            return all(
                [(await self.users[one].call(routes.GET_CLUSTER)).locked is locked for one in names]
            )

        await until(check)

    async def join_with_code(
        self, name: str, inviting: str, port: int, *, outside: bool = False
    ) -> None:
        """Let a machine join at a port; an election would end a code, so try again then."""

        async def join() -> JoinedFarm:
            code = await self.users[inviting].call(
                routes.CREATE_CODE, body=CodeWanted(outside=outside)
            )
            return await join_farm(self.users[name], code.code, f"127.0.0.1:{port}")

        await until(join)

    async def machine(self, asked: str, name: str) -> str:
        """Return the id of an admitted machine."""
        machines = (await self.users[asked].call(routes.FETCH_ACCESS)).machines
        return str(next(one.id for one in machines if one.name == name))


@asynccontextmanager
async def locked_farm(folder: Path, *names: str) -> AsyncIterator[Studio]:
    """Yield a locked farm of these nodes."""
    studio = Studio(folder)
    try:
        for name in names:
            await studio.start(name, names[0])
        await studio.together(*names)
        await studio.users[names[-1]].call(routes.LOCK_FARM, body=Locking())
        await studio.locked(*names)
        await studio.together(*names)
        yield studio
    finally:
        await studio.stop()

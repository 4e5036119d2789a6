"""A farm of nodes on loopback that copy files to each other.

Decisions and tables are real and shared by all nodes; each node has its own store, folders and API.
Nothing runs in the background: tests call each step. Farms of separate processes are in
tests/integration/network.
"""

import asyncio
import shutil
import sqlite3
from collections.abc import AsyncIterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager, closing
from pathlib import Path
from types import SimpleNamespace
from typing import cast

from aiohttp import web

from flamenco_p2p import clock, routes
from flamenco_p2p.api.app import add_route
from flamenco_p2p.api.middleware import error_middleware
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.files import Blob, Checkout, TaskFilesRequest
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId, format_id
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import put_manifest
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.transfers.file_locations import Peer
from flamenco_p2p.transfers.transfer_service import TransferService, TransferSettings
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.loopback import served
from tests.unit.manager.small_farm import SmallFarm, Task

SCENE = {"shot/scene.blend": b"a scene", "textures/wood.png": b"wood"}


async def ignore_progress(_: str) -> None:
    """Ignore progress."""


class Member:
    """A node with an artist and a worker."""

    def __init__(self, farm: SmallFarm, up: list[Member], name: str, folder: Path) -> None:
        self.farm = farm
        self.up = up
        self.name = name
        self.id = NodeId(name.encode().ljust(16, b"."))
        self.url = ""
        self.folder = folder / name
        self.frames = folder / f"{name}'s frames"
        self.folder.mkdir()
        self.mount_point = str(self.folder / "mnt")  # does not exist yet
        self.threads = ThreadPoolExecutor(2, "files")
        self.blobs = BlobStore(self.folder / "file-store", name, self.threads)
        self.homes = OutputFolders(self.folder / "homes.db")
        machine = TransferSettings(
            node=self.id, platform="linux", folder=self.folder / "work",
            jobs=self.folder / "jobs", url=lambda: self.url, percent=lambda: 20,
            shared_folders=lambda: {"nas": self.mount_point},
            job_title=farm.manager.live_state.title,
        )  # fmt: skip
        self.transfers = TransferService(
            machine,
            self.blobs,
            self.homes,
            farm.manager.files,
            self._members,
            lambda: farm.manager.upcoming(self.id),
        )
        self._worker: WorkerId | None = None
        self._copied_from: NodeId | None = None

    # --- membership

    def _members(self) -> Sequence[Peer]:
        return [Peer(each.id, each.name, each.url) for each in self.up if each is not self]

    def is_called_by(self, node: NodeId, address: str) -> bool:
        """Return whether a node is connected, like the transport."""
        return any(member.id == node for member in self._members())

    def go_online(self) -> None:
        """Join the connected nodes."""
        self.up.append(self)
        self._update_nodes()

    def go_offline(self) -> None:
        """Leave the connected nodes."""
        self.up.remove(self)
        self._update_nodes()

    def _update_nodes(self) -> None:
        known = {view.id: view.name for view in self.farm.nodes} | {self.id: self.name}
        up = {member.id for member in self.up}
        self.farm.nodes[:] = [
            NodeView(
                id=node, name=name, online=node in up,
                copied_from=self._copied_from if node == self.id else None,
            )
            for node, name in known.items()
        ]  # fmt: skip
        self.farm.manager.workers.files.check_nodes(clock.steady_s())

    async def become_copy_of(self, other: Member) -> None:
        """Copy another node's data folder, and its artist's folders."""

        def copy() -> None:
            shutil.copytree(other.blobs.root, self.blobs.root, dirs_exist_ok=True)
            paths = (each.folder / "homes.db" for each in (other, self))
            source, target = map(sqlite3.connect, paths)
            with closing(source), closing(target):
                source.backup(target)

        self.go_offline()
        await asyncio.to_thread(copy)
        self._copied_from, self.frames = other.id, other.frames
        self.go_online()

    # --- actions

    async def submit(
        self,
        *tasks: Task,
        files: Mapping[str, bytes] = SCENE,
        home_id: str = "",
        has_output_folder: bool = True,
        **spec,
    ) -> JobId:
        """Submit a job with these files.

        Results are delivered to `frames`, unless `has_output_folder` is False.
        """

        def store() -> tuple[Blob, str]:
            listed = [
                ManifestFile(path, *self.blobs.put_pieces([content]))
                for path, content in files.items()
            ]
            return put_manifest(self.blobs, listed), home_id or self.homes.add(self.frames)

        manifest, home_id = await asyncio.to_thread(store)
        size = sum(map(len, files.values()))
        checkout = Checkout(
            manifest=manifest, files=len(files), size_bytes=size,
            submitting_node=self.id if has_output_folder else None, folder_id=home_id,
        )  # fmt: skip
        return await self.farm.job(*(tasks or (Task(),)), checkout=checkout, **spec)

    async def start_task(self) -> tuple[Assignment, TaskFilesRequest]:
        """Make the worker ask for a task of a job with its own files."""
        if self._worker is None:
            self._worker = await self.farm.worker(self.name, node=self.id)
        assignment = await self.farm.manager.dispatch.long_poll(self._worker)
        assert isinstance(assignment, Assignment)
        task_and_job = await self.farm.reads.task(assignment.task)
        assert task_and_job is not None
        checkout = task_and_job[1].spec.checkout
        assert checkout is not None
        attempt = format_id(assignment.attempt)
        return assignment, TaskFilesRequest(
            task=assignment.task, attempt=attempt, manifest=checkout.manifest
        )

    async def render(self, **files: bytes) -> TaskKey:
        """Make the worker do a task with these results; `x` stands for `x.png`."""
        assignment, request = await self.start_task()
        task_files = self.transfers.task_files
        folders = await task_files.open(request, ignore_progress)
        for name, content in files.items():
            path = Path(folders.outputs, f"{name}.png")
            await asyncio.to_thread(path.parent.mkdir, parents=True, exist_ok=True)
            await asyncio.to_thread(path.write_bytes, content)
        outputs = await task_files.save_outputs(request)
        assert self._worker is not None
        update = self.farm.manager.dispatch.report
        await update(
            self._worker,
            assignment.task,
            TaskUpdate(attempt=format_id(assignment.attempt), files=outputs),
        )
        done = TaskUpdate(attempt=format_id(assignment.attempt), task_status=TaskStatus.COMPLETED)
        await update(self._worker, assignment.task, done)
        await task_files.close(request)
        await self.transfers.location_reporter.send_pending()
        return assignment.task

    async def run_background_tasks(self) -> None:
        """Run once what a node does in the background."""
        await self.transfers.replicator.replicate_inputs()
        await self.transfers.replicator.replicate_results()
        await self.transfers.delivery.deliver()
        await self.transfers.result_recovery.recover()
        await self.transfers.location_reporter.send_pending()

    def output_files(self) -> dict[str, bytes]:
        """Return the files in the artist's output folder."""
        paths = [path for path in self.frames.rglob("*") if path.is_file()]
        return {path.relative_to(self.frames).as_posix(): path.read_bytes() for path in paths}

    async def count_blobs(self) -> int:
        """Return the number of blobs on this node."""
        return await asyncio.to_thread(lambda: len([*self.blobs.root.glob("stored/*/*/*")]))


@asynccontextmanager
async def members(farm: SmallFarm, folder: Path, *names: str) -> AsyncIterator[list[Member]]:
    """Run nodes with these names."""
    up: list[Member] = []
    async with AsyncExitStack() as stack:
        started = []
        for name in names:
            member = await asyncio.to_thread(Member, farm, up, name, folder)
            stack.callback(member.homes.close)
            stack.push_async_callback(asyncio.to_thread, member.threads.shutdown)
            member.url = await stack.enter_async_context(served(_app_of(member)))
            await stack.enter_async_context(member.transfers)
            member.go_online()
            started.append(member)
        yield started


def _app_of(member: Member) -> web.Application:
    app = web.Application(middlewares=[error_middleware])
    app[FARM] = cast(
        Farm,
        SimpleNamespace(
            node_id=member.id,
            config=SimpleNamespace(name=member.name),
            transfers=member.transfers,
            blobs=member.blobs,
            manager=member.farm.manager,
            bus=member.farm.manager.context.bus,
            transport=member,
            cluster=SimpleNamespace(is_member_address=lambda _: False),
        ),
    )
    add_route(app, routes.LIST_AVAILABLE_BLOBS)
    add_route(app, routes.VIEW_SHARED_FOLDER)
    add_route(app, routes.ACCEPT_OFFERED_BLOBS)
    add_route(app, routes.SERVE_SMALL_BLOBS)
    add_route(app, routes.SERVE_BLOB)
    add_route(app, routes.REPORT_FILE_LOCATIONS)
    add_route(app, routes.REPORT_STALLS)
    add_route(app, routes.LIST_MISSING_FILES)
    add_route(app, routes.UPLOAD_FILE)
    add_route(app, routes.FETCH_JOB_OUTPUTS)
    add_route(app, routes.FETCH_OUTPUT)
    return app

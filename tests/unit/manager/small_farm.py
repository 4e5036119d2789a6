"""A manager with a real replica in a temporary folder, without an API.

Decisions, rows and events are real. Jobs are made task by task, without the compiler.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.decisions import SignOnWorker
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment, Job, JobSpec
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import InstalledBlender
from flamenco_p2p.files.artifacts.previews import Thumbnails
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage
from flamenco_p2p.manager.manager import Management, Manager
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.store.payloads import collect_changes
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.cluster.replicas import alone


@dataclass(frozen=True)
class Task:
    """A task to create: its properties, and the tasks (from 1) on which it depends."""

    type: str = "blender"
    priority: int = 50
    after: Sequence[int] = ()
    steps: int = 1
    commands: bytes = b"[]"
    name: str = ""


class SmallFarm:
    """A manager with short methods for common steps."""

    def __init__(
        self,
        replica: Replica,
        reads: FarmReads,
        management: Management,
        logs: TaskLogs,
        bus: EventBus,
        nodes: list[NodeView],
    ) -> None:
        """`nodes`: the farm's members; tests may change the list."""
        self.replica = replica
        self.nodes = nodes
        self.reads = reads
        self.management = management
        self.logs = logs
        self.bus = bus
        self.events: list[Event] = []
        bus.subscribe(self.events.append)

    @property
    def manager(self) -> Manager:
        """The parts of the present term."""
        return self.management.manager

    async def job(self, *tasks: Task, **spec: Any) -> JobId:
        """Submit a job with these tasks; return its id."""
        job = await self.begun_job(*tasks, **spec)
        await self.replica.propose(jd.CompleteJob(job=job, task_count=len(tasks)))
        return job

    async def begun_job(self, *tasks: Task, **spec: Any) -> JobId:
        """Begin to submit a job that never becomes complete."""
        usual: dict[str, Any] = {
            "name": "a job", "type": "made-up", "priority": 50, "settings": b"{}", "metadata": {},
            "submitter_platform": "linux",
        }  # fmt: skip
        job = clock.fresh_job_id()
        await self.replica.propose(jd.BeginJob(job=job, spec=JobSpec(**(usual | spec))))
        for number, first in enumerate(range(0, len(tasks), 500), start=1):
            rows, before = [], []
            for no, task in enumerate(tasks[first : first + 500], start=first + 1):
                rows.append(
                    (
                        no,
                        task.name or f"task {no}",
                        task.type,
                        task.priority,
                        task.steps,
                        task.commands,
                    )
                )
                if task.after:
                    before.append((no, [(other, other) for other in task.after]))
            payload = msgspec.msgpack.encode((rows, before))
            await self.replica.propose(jd.AddTasks(job=job, slice=number, payload=payload))
        return job

    async def worker(
        self,
        name: str = "anna",
        types: tuple[str, ...] = ("blender",),
        blenders: tuple[InstalledBlender, ...] = (),
        node: NodeId | None = None,
        platform: str = "linux",
        software: str = "1",
        is_temporary: bool = False,
    ) -> WorkerId:
        """Return a worker that is awake."""
        attendance = self.manager.worker_sessions
        known = await attendance.register(
            name=name, secret=name, platform=platform, address="127.0.0.1", task_types=types,
            request=clock.fresh_request_id(),
        )  # fmt: skip
        await attendance.sign_on(
            SignOnWorker(
                worker=known.id,
                name=name,
                address="127.0.0.1",
                software=software,
                task_types=types,
                can_restart=False,
                blenders=blenders,
                node=node,
                can_fetch=node is not None,
                is_temporary=is_temporary,
            ),
            clock.fresh_request_id(),
        )
        await attendance.record_status(known.id, WorkerStatus.AWAKE, clock.fresh_request_id())
        return known.id

    async def gets(self, worker: WorkerId) -> TaskKey | None:
        """Let a worker ask for a task; return it."""
        answer = await self.manager.dispatch.long_poll(worker)
        assert answer is None or isinstance(answer, Assignment)
        return None if answer is None else answer.task

    async def completes(self, worker: WorkerId, task: TaskKey) -> None:
        """Let a worker report that a task is completed."""
        await self.manager.dispatch.report(
            worker, task, TaskUpdate(task_status=TaskStatus.COMPLETED)
        )

    async def fails(self, worker: WorkerId, task: TaskKey) -> None:
        """Let a worker report that a task failed."""
        report = TaskUpdate(task_status=TaskStatus.FAILED, activity="it broke")
        await self.manager.dispatch.report(worker, task, report)

    async def does_all(self, worker: WorkerId) -> list[TaskKey]:
        """Let a worker do all tasks; return them in the order in which it got them."""
        done = []
        while (task := await self.gets(worker)) is not None:
            done.append(task)
            await self.completes(worker, task)
        return done

    async def set(self, **values: object) -> None:
        """Change settings of the farm."""
        await self.manager.settings.change(values, clock.fresh_request_id())

    async def merge(self, other: SmallFarm) -> None:
        """Merge all rows of another farm into this one."""
        for payload in await other.reads.ask(lambda db: [*collect_changes(db, 0)]):
            await self.replica.propose(d.MergeRows(payload=payload))

    async def shown(self, job: JobId) -> Job:
        """Return a job."""
        found = await self.reads.job(job)
        assert found is not None
        return found


@asynccontextmanager
async def small_farm(
    folder: Path, *, reads_type: type[FarmReads] = FarmReads, **more: Any
) -> AsyncIterator[SmallFarm]:
    """Open the farm in a folder, new or not, while the context lasts.

    `more`: further arguments of `Management`.
    """
    nodes: list[NodeView] = []
    async with alone(folder) as member:
        bus = member.bus
        reads = reads_type(folder / "farm.db")
        artifacts = ArtifactFolder(folder / "job-files")
        logs, thumbnails = TaskLogs(artifacts, bus), Thumbnails(artifacts, bus)
        compiler = JobCompiler([])
        settings = Settings(
            member.replica, reads, platform="linux", own_storage=str(folder / "storage")
        )
        threads = ThreadPoolExecutor(1, "files")
        blobs = BlobStore(folder / "storage" / "file-store", "anna", threads)
        shaman = ShamanStorage(settings, reads, blobs)
        management = Management(
            proposer=member.replica, reads=reads, bus=bus, logs=logs, thumbnails=thumbnails,
            compiler=compiler,
            settings=settings, shaman=shaman,
            nodes=lambda: nodes, **({"publish": lambda _: None} | more),
        )  # fmt: skip
        try:
            await management.reload()
            await management.start_managing()
            yield SmallFarm(member.replica, reads, management, logs, bus, nodes)
        finally:
            await compiler.close()
            await asyncio.to_thread(threads.shutdown)
            await logs.close()
            await thumbnails.close()
            await reads.close()


async def all_at_once(*work: Any) -> list[Any]:
    """Run coroutines concurrently; return their results."""
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(each) for each in work]
    return [task.result() for task in tasks]

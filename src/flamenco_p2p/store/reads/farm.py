"""Reads the farm's records from its database.

Each query sees one snapshot and takes one hop to a reading thread. Choosing tasks and checking
leases need no read (manager/live_state, manager/jobs/ready_tasks).
"""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from collections.abc import Awaitable, Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from enum import Enum, auto
from pathlib import Path
from typing import TypeVar

from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.events import TaskLeaseChanged
from flamenco_p2p.farm.ids import (
    AttemptId,
    FarmId,
    JobId,
    NodeId,
    RequestId,
    TagId,
    TaskKey,
    WorkerId,
)
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.workers import Tag, Worker
from flamenco_p2p.rules.jobs.job_status import SCHEDULABLE
from flamenco_p2p.store.database import (
    is_damage,
    is_invalid_row,
    last_write_wins,
    level_of,
    newest_level,
    open_reader,
    queries,
)
from flamenco_p2p.store.reader_lock import ReaderLock
from flamenco_p2p.store.rows import JobRow, TaskRow, WorkerRow

FARM = queries("farm")
READS = queries("reads")
JOBS = queries("jobs")
TASKS = queries("tasks")
WORKERS = queries("workers")

READING_THREADS = 2

T = TypeVar("T")


class RejectionReason(Enum):
    """Why a task was not given to a worker."""

    TASK = auto()  # no worker can have it now: it waits, runs or has ended, or its job has
    FAILED = auto()  # the worker has failed it
    BLOCKED = auto()  # the worker gets no more tasks of its type in this job
    WORKER = auto()  # the worker can have no task now: it is busy, or asked to sleep


class FarmReads:
    """Reads from this node's copy of the farm's data.

    `repair` is awaited with SQLite's message if the file is damaged; then the query is repeated.
    `on_invalid_data` is awaited with the error if that does not help, or if a row is invalid; what
    it returns, if anything, is raised instead.
    """

    def __init__(
        self,
        path: Path,
        reader_lock: ReaderLock | None = None,
        *,
        repair: Callable[[str], Awaitable[bool]] | None = None,
        on_invalid_data: Callable[[Exception], Awaitable[FarmError | None]] | None = None,
    ) -> None:
        self._path = path
        self._reader_lock = reader_lock or ReaderLock()
        self._repair = repair
        self._on_invalid_data = on_invalid_data
        self._connections: list[sqlite3.Connection] = []
        self._final_level = 0  # it cannot rise, and is needed for each task
        self._lock = threading.Lock()
        self._threads = ThreadPoolExecutor(READING_THREADS, "farm-reader")

    async def ask(self, question: Callable[[sqlite3.Connection], T]) -> T:
        """Run a query on one snapshot, in a reading thread."""
        repair = self._repair
        while True:
            try:
                return await self._answer(question)
            except Exception as error:
                damage = "" if repair is None else _damage_message(error)
                replacement = None if damage else await self._replacement_for(error)
                if not damage and replacement is None:
                    raise
            # Outside of `except`: the error would keep the file open.
            if replacement is not None:
                raise replacement
            if repair is not None:
                await repair(damage)
                repair = None

    async def _replacement_for(self, error: Exception) -> FarmError | None:
        if self._on_invalid_data is None or not _is_invalid_data(error):
            return None
        return await self._on_invalid_data(error)

    async def _answer(self, question: Callable[[sqlite3.Connection], T]) -> T:
        def answer() -> T:
            with self._reader_lock.reading(), self._connection() as db:
                db.execute("BEGIN")
                try:
                    return question(db)
                finally:
                    db.execute("ROLLBACK")

        return await asyncio.get_running_loop().run_in_executor(self._threads, answer)

    @contextmanager
    def _connection(self) -> Iterator[sqlite3.Connection]:
        with self._lock:
            db = self._connections.pop() if self._connections else open_reader(self._path)
        try:
            yield db
        finally:
            with self._lock:
                self._connections.append(db)

    def close_connections(self) -> None:
        """Close the connections; the next query opens new ones. No query may be running."""
        with self._lock:
            for db in self._connections:
                db.close()
            self._connections.clear()
            self._final_level = 0  # the file may be replaced

    async def close(self) -> None:
        """Stop the threads and close the connections."""
        await asyncio.to_thread(self._threads.shutdown)
        self.close_connections()

    # --- jobs and tasks

    async def job(self, job_id: JobId) -> Job | None:
        """Return a job whose tasks have all arrived, or None."""

        def question(db: sqlite3.Connection) -> Job | None:
            row = JobRow.load(db, job_id)
            return row.record() if row is not None and row.complete else None

        return await self.ask(question)

    async def jobs(self, after: JobId | None = None, limit: int = 100) -> list[Job]:
        """Return a page of jobs, oldest first, after a given one."""

        def question(db: sqlite3.Connection) -> list[Job]:
            rows = db.execute(READS["jobs"], (after or b"", limit))
            return [JobRow(JobId(id_), tuple(columns)).record() for id_, *columns in rows]

        return await self.ask(question)

    async def unfinished_jobs(self) -> list[Job]:
        """Return the jobs that have not ended, are incomplete, or are to be deleted."""

        def question(db: sqlite3.Connection) -> list[Job]:
            rows = db.execute(READS["jobs_alive"])
            return [JobRow(JobId(id_), tuple(columns)).record() for id_, *columns in rows]

        return await self.ask(question)

    async def newest_settings(self) -> dict[JobId, bytes]:
        """Return the settings of the newest thousand jobs, also of incomplete ones."""
        return await self.ask(
            lambda db: {JobId(id_): text for id_, text in db.execute(READS["newest_settings"])}
        )

    async def submitters(self) -> list[str]:
        """Return who has submitted the newest thousand jobs, each once."""
        return await self.ask(lambda db: [*{name for (name,) in db.execute(READS["submitters"])}])

    async def removed_jobs(self, jobs: Sequence[JobId]) -> list[JobId]:
        """Return those of these jobs that were permanently deleted."""

        def question(db: sqlite3.Connection) -> list[JobId]:
            return [job for job in jobs if db.execute(JOBS["is_removed"], (job,)).fetchone()]

        return await self.ask(question)

    async def task(self, key: TaskKey) -> tuple[Task, Job, tuple[WorkerId, ...]] | None:
        """Return a task with its commands, its job, and the workers that failed it; or None."""

        def question(
            db: sqlite3.Connection,
        ) -> tuple[Task, Job, tuple[WorkerId, ...]] | None:
            job = JobRow.load(db, key.job)
            if job is None or not job.complete:
                return None
            row = TaskRow.load(db, job, key.no)
            if row is None:
                return None
            (commands,) = db.execute(TASKS["commands"], key).fetchone()
            failed = db.execute(READS["failed_by"], (*key, row.epoch)).fetchall()
            return task_record(row, commands), job.record(), tuple(WorkerId(w) for (w,) in failed)

        return await self.ask(question)

    async def from_dependency_commands(
        self, key: TaskKey, build: Callable[[Iterator[bytes]], T]
    ) -> T:
        """Return what `build` makes of the commands of all tasks that a task depends on."""

        def question(db: sqlite3.Connection) -> T:
            rows = db.execute(READS["commands_before"], key)
            return build(commands for (commands,) in rows)

        return await self.ask(question)

    async def is_checkout_used(self, place: str) -> bool:
        """Return whether a job uses this checkout, apart from jobs that are being deleted."""
        return await self.ask(lambda db: bool(db.execute(READS["uses_of"], (place,)).fetchone()))

    # --- the farm itself

    async def identity(
        self,
    ) -> tuple[list[tuple[FarmId, str]], list[tuple[NodeId, str, bytes]], list[str]]:
        """Return the farm's ids with names, nodes (id, name, public key) and trusted networks."""

        def question(
            db: sqlite3.Connection,
        ) -> tuple[list[tuple[FarmId, str]], list[tuple[NodeId, str, bytes]], list[str]]:
            farms = db.execute(FARM["farms"]).fetchall()
            nodes = db.execute(FARM["nodes"]).fetchall()
            return farms, nodes, [text for (text,) in db.execute(FARM["trusted_networks"])]

        return await self.ask(question)

    async def settings(self) -> dict[str, str | None]:
        """Return the settings that were set, by key, as JSON text."""
        return await self.ask(lambda db: dict(db.execute(FARM["settings"]).fetchall()))

    async def tags(self) -> list[Tag]:
        """Return all tags, by name."""

        def question(db: sqlite3.Connection) -> list[Tag]:
            rows = db.execute(WORKERS["tags"])
            return [
                Tag(id=TagId(id_), name=name, description=description)
                for id_, name, description in rows
            ]

        return await self.ask(question)

    async def level(self) -> int:
        """Return the level of the farm's tables."""
        if self._final_level:
            return self._final_level
        return await self.ask(self._read_level)

    def _read_level(self, db: sqlite3.Connection) -> int:
        if (level := level_of(db)) == newest_level():
            self._final_level = level
        return level

    async def knows_request(self, request: RequestId) -> bool:
        """Return whether the farm has answered a request."""
        return await self.ask(
            lambda db: db.execute(FARM["get_request"], (request,)).fetchone() is not None
        )

    # --- for the manager

    async def workers(self) -> list[Worker]:
        """Return all workers, deleted ones too."""

        def question(db: sqlite3.Connection) -> list[Worker]:
            newest_wins = last_write_wins(db)
            return [
                WorkerRow(WorkerId(id_), tuple(columns)).record(last_write_wins=newest_wins)
                for id_, *columns in db.execute(WORKERS["all"])
            ]

        return await self.ask(question)

    async def leases(self) -> list[TaskLeaseChanged]:
        """Return all leases, as the events that told of them."""

        def question(db: sqlite3.Connection) -> list[TaskLeaseChanged]:
            return [
                TaskLeaseChanged(
                    worker=WorkerId(worker), task=TaskKey(JobId(job), no),
                    attempt=AttemptId(attempt), name=name, steps_total=steps,
                )
                for worker, job, no, attempt, name, steps in db.execute(READS["held_tasks"])
            ]  # fmt: skip

        return await self.ask(question)

    async def ready_tasks(
        self, job_id: JobId, task_type: str, after: tuple[int, int] | None, limit: int
    ) -> list[tuple[int, int]]:
        """Return (priority, number) of ready tasks, in the order in which they are assigned.

        `after`: the last one of the previous page.
        """

        def question(db: sqlite3.Connection) -> list[tuple[int, int]]:
            tasks: list[tuple[int, int]] = []
            priority, no = after if after is not None else (1 << 62, 0)
            while len(tasks) < limit:
                page = db.execute(
                    READS["ready_tasks"], (job_id, task_type, priority, no, limit - len(tasks))
                ).fetchall()
                tasks += page
                if len(tasks) >= limit:
                    break
                lower = db.execute(
                    READS["next_ready_priority"], (job_id, task_type, priority)
                ).fetchone()
                if lower is None:
                    break
                priority, no = lower[0], 0
            return tasks

        return await self.ask(question)

    async def has_ready_task_without(self, job: JobId, task_type: str, text: str) -> bool:
        """Return whether a job has a ready task of this type without a text in its commands."""
        question = (job, task_type, text.encode())
        return await self.ask(
            lambda db: db.execute(READS["ready_without"], question).fetchone() is not None
        )

    async def rejection_reason(self, key: TaskKey, worker: WorkerId) -> RejectionReason:
        """Return why a task could not be assigned to a worker."""

        def question(db: sqlite3.Connection) -> RejectionReason:
            job = JobRow.load(db, key.job)
            row = None if job is None else TaskRow.load(db, job, key.no)
            if (
                job is None
                or row is None
                or job.status not in SCHEDULABLE
                or job.delete_requested_ms is not None
                or row.tally_key() != "ready"
            ):
                return RejectionReason.TASK
            if db.execute(TASKS["has_failed"], (*key, worker, row.epoch)).fetchone():
                return RejectionReason.FAILED
            blocked = db.execute(JOBS["is_blocked"], (key.job, worker, row.type, job.requeued))
            return RejectionReason.WORKER if blocked.fetchone() is None else RejectionReason.BLOCKED

        return await self.ask(question)

    async def blocked_workers(self, job_id: JobId) -> list[tuple[WorkerId, str]]:
        """Return which workers are blocked from which task types in a job."""

        def question(db: sqlite3.Connection) -> list[tuple[WorkerId, str]]:
            job = JobRow.load(db, job_id)
            rows = db.execute(READS["blocks_of_job"], (job_id, job.requeued)) if job else ()
            return [(WorkerId(worker), type_) for worker, type_ in rows]

        return await self.ask(question)

    async def failed_tasks(
        self, job_id: JobId, worker: WorkerId, task_type: str
    ) -> list[tuple[int, bool]]:
        """Return the tasks that a worker failed: number, and whether the task itself has failed."""

        def question(db: sqlite3.Connection) -> list[tuple[int, bool]]:
            rows = db.execute(READS["failed_tasks_of_worker"], (job_id, worker, task_type))
            return [(no, state == TaskState.FAILED) for no, state in rows]

        return await self.ask(question)

    async def last_task(self, worker: WorkerId) -> tuple[Task, Job] | None:
        """Return the task that a worker had last, or None."""

        def question(db: sqlite3.Connection) -> tuple[Task, Job] | None:
            key = db.execute(READS["last_task_of_worker"], (worker,)).fetchone()
            if key is None or (job := JobRow.load(db, JobId(key[0]))) is None:
                return None
            row = TaskRow.load(db, job, key[1])
            return None if row is None else (task_record(row), job.record())

        return await self.ask(question)


def _damage_message(error: Exception) -> str:
    """Return SQLite's message about damaged pages; "" for other errors."""
    is_page_damage = (
        isinstance(error, sqlite3.Error) and is_damage(error) and not is_invalid_row(error)
    )
    return str(error) if is_page_damage else ""


def _is_invalid_data(error: Exception) -> bool:
    return is_invalid_row(error) or (isinstance(error, sqlite3.Error) and is_damage(error))


def task_record(row: TaskRow, commands: bytes = b"[]") -> Task:
    """Return the farm's record of a task."""
    return Task(
        key=row.key, name=row.name, type=row.type, priority=row.priority, status=row.last_status,
        state=row.state, epoch=row.epoch, steps_total=row.steps,
        steps_done=row.steps if row.state is TaskState.DONE else 0, activity=row.activity,
        created_ms=row.job.created_ms, updated_ms=row.updated_ms, worker=row.worker,
        attempt=row.attempt, touched_ms=row.touched_ms, commands=commands,
    )  # fmt: skip

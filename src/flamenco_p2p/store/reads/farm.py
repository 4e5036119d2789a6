"""Reads the farm's records. Each query runs in a reading thread and sees one consistent state.

Choosing tasks and checking leases need no query, because the manager has that data in memory.
"""

import asyncio
import sqlite3
import threading
from collections.abc import Awaitable, Callable, Collection, Coroutine, Hashable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from copy import copy
from enum import Enum, auto
from functools import wraps
from itertools import count
from pathlib import Path
from typing import Any, Concatenate

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.events import TaskLeaseChanged
from flamenco_p2p.farm.ids import (
    FINAL_VIDEO_TASK,
    AttemptId,
    FarmId,
    JobId,
    NodeId,
    RequestId,
    TaskKey,
    WorkerId,
)
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.workers import Tag, Worker
from flamenco_p2p.rules.jobs import approval
from flamenco_p2p.store.database import is_damage, is_invalid_row, open_reader, queries
from flamenco_p2p.store.payloads import own_jobs_only
from flamenco_p2p.store.rows import JobRow, WorkerRow

FARM, JOBS, READS, TASKS = map(queries, ("farm", "jobs", "reads", "tasks"))

READING_THREADS = 2
MAX_KEPT_ANSWERS = 32


class ReaderLock:
    """Keeps readers out while the farm's file is replaced; otherwise they never wait.

    `version` is a number that changes whenever the tables do. It is None while they are being
    changed.
    """

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._inside = 0
        self._closed = False
        self._versions = count()
        self.version: int | None = next(self._versions)

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Mark the `with` block as a change of the tables, so that cached answers expire."""
        self.version = None
        try:
            yield
        finally:
            self.version = next(self._versions)

    @contextmanager
    def reading(self) -> Iterator[None]:
        with self._changed:
            self._changed.wait_for(lambda: not self._closed)
            self._inside += 1
        try:
            yield
        finally:
            with self._changed:
                self._inside -= 1
                self._changed.notify_all()

    @contextmanager
    def exclusive(self) -> Iterator[None]:
        with self._changed:
            self._closed = True
            self._changed.wait_for(lambda: self._inside == 0)
        try:
            yield
        finally:
            with self._changed:
                self._closed = False
                self._changed.notify_all()


class Reader:
    """Reads from this node's copy of the farm's data.

    If the file is damaged, `repair` is awaited with SQLite's message, and the query is repeated. If
    that does not help, or if a row is invalid, `on_invalid_data` is awaited with the error. An
    error that it returns is raised instead. `reader_lock` is the lock that the tables' writer uses.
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
        self._knows_writer = reader_lock is not None
        self._cache: dict[Hashable, Any] = {}
        self._cache_version: int | None = None
        self._repair = repair
        self._on_invalid_data = on_invalid_data
        self._connections: list[sqlite3.Connection] = []
        self._lock = threading.Lock()
        self._threads = ThreadPoolExecutor(READING_THREADS, "farm-reader")

    async def ask[T](self, question: Callable[[sqlite3.Connection], T]) -> T:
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
            # The repair must run outside of `except`, where the exception would keep the file open.
            if replacement is not None:
                raise replacement
            if repair is not None:
                await repair(damage)
                repair = None

    async def ask_if_changed[T](
        self, key: Hashable, question: Callable[[sqlite3.Connection], T]
    ) -> T:
        """Run a query as `ask` does, but reuse the last answer for `key` while no table changes.

        The caller gets a shallow copy of the answer.
        """
        version = self._reader_lock.version if self._knows_writer else None
        if version is None:
            return await self.ask(question)
        if version != self._cache_version:
            self._cache, self._cache_version = {}, version
        # If the tables change during the query, a new cache replaces this one, so an outdated
        # answer is never reused.
        cache = self._cache
        answer: T
        if key in cache:
            cache[key] = answer = cache.pop(key)
            await asyncio.sleep(0)  # Callers rely on a query to let other asyncio tasks run.
        else:
            cache[key] = answer = await self.ask(question)
        if len(cache) > MAX_KEPT_ANSWERS:
            del cache[next(iter(cache))]  # The first key is the least recently used one.
        return copy(answer)

    async def _replacement_for(self, error: Exception) -> FarmError | None:
        if self._on_invalid_data is None or not (is_invalid_row(error) or is_damage(error)):
            return None
        return await self._on_invalid_data(error)

    async def _answer[T](self, question: Callable[[sqlite3.Connection], T]) -> T:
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

    async def close(self) -> None:
        await asyncio.to_thread(self._threads.shutdown)
        self.close_connections()


class Reads:
    def __init__(self, reader: Reader) -> None:
        self.ask = reader.ask
        self.ask_if_changed = reader.ask_if_changed


def query[ReadsT: Reader | Reads, **P, T](
    method: Callable[Concatenate[ReadsT, sqlite3.Connection, P], T],
) -> Callable[Concatenate[ReadsT, P], Coroutine[Any, Any, T]]:
    """Decorate a method so that it runs in a reading thread, which passes it the connection `db`.

    Callers await the method, and leave out `db`.
    """

    @wraps(method)
    async def ask(self: ReadsT, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self.ask(lambda db: method(self, db, *args, **kwargs))

    return ask


def cached_query[ReadsT: Reader | Reads, **P, T](
    method: Callable[Concatenate[ReadsT, sqlite3.Connection, P], T],
) -> Callable[Concatenate[ReadsT, P], Coroutine[Any, Any, T]]:
    """Decorate a method as `query` does, and cache its answer while the tables stay the same.

    A cached answer needs no thread. It must depend only on the tables and on the method's hashable
    arguments. Callers share the items of an answer, so they must not change them.
    """

    @wraps(method)
    async def ask(self: ReadsT, /, *args: P.args, **kwargs: P.kwargs) -> T:
        key = method, args, tuple(kwargs.items())
        return await self.ask_if_changed(key, lambda db: method(self, db, *args, **kwargs))

    return ask


def _damage_message(error: Exception) -> str:
    """Return SQLite's message about damaged pages; "" for other errors."""
    return str(error) if is_damage(error) and not is_invalid_row(error) else ""


class RejectionReason(Enum):
    TASK = auto()  # No worker can get the task now, because of its own or its job's status.
    FAILED = auto()  # This worker has already failed the task.
    BLOCKED = auto()  # This worker gets no more tasks of this type in this job.
    WORKER = auto()  # This worker can take no task now: it is busy, or was asked to sleep.


class FarmReads(Reader):
    """The queries about jobs, tasks, workers and the farm that most parts of the program need."""

    @cached_query
    def job(self, db: sqlite3.Connection, job_id: JobId) -> Job | None:
        row = JobRow.load_complete(db, job_id)
        return None if row is None else row.record(db)

    @query
    def jobs(
        self, db: sqlite3.Connection, after: JobId | None = None, limit: int = 100
    ) -> list[Job]:
        """Return a page of jobs, oldest first, beginning after the job `after`."""
        rows = JobRow.load_all(db, JOBS["page"], after or b"", limit)
        return [row.record(db) for row in rows]

    @query
    def unfinished_jobs(self, db: sqlite3.Connection) -> list[Job]:
        """Return the jobs that have not ended, still lack some tasks, or are to be deleted."""
        return [row.record(db) for row in JobRow.load_all(db, JOBS["unfinished"])]

    @query
    def newest_settings(self, db: sqlite3.Connection) -> dict[JobId, bytes]:
        """Return the settings of the newest thousand jobs, also of incomplete ones."""
        return {JobId(id_): text for id_, text in db.execute(READS["newest_settings"])}

    @query
    def submitters(self, db: sqlite3.Connection) -> list[str]:
        """Return the distinct submitters of the newest thousand jobs."""
        return [*{name for (name,) in db.execute(READS["submitters"])}]

    @query
    def removed_jobs(self, db: sqlite3.Connection, jobs: Sequence[JobId]) -> list[JobId]:
        return [job for job in jobs if db.execute(JOBS["is_removed"], (job,)).fetchone()]

    @query
    def task(
        self, db: sqlite3.Connection, key: TaskKey
    ) -> tuple[Task, Job, tuple[WorkerId, ...]] | None:
        """Return a task with its commands, its job, and the workers that failed it; or None."""
        job = JobRow.load_complete(db, key.job)
        if job is None or (row := job.task(db, key.no)) is None:
            return None
        (commands,) = db.execute(TASKS["commands"], key).fetchone()
        failed = db.execute(READS["failed_by"], (*key, row.epoch)).fetchall()
        return row.record(commands), job.record(db), tuple(WorkerId(w) for (w,) in failed)

    @query
    def from_dependency_commands[T](
        self, db: sqlite3.Connection, key: TaskKey, build: Callable[[Iterator[bytes]], T]
    ) -> T:
        """Return what `build` makes of the commands of all tasks that a task depends on.

        A final video depends only on the preview video, so it gets the commands of the preview's
        dependencies, which are the frames.
        """
        if key.no == FINAL_VIDEO_TASK and (row := db.execute(READS["task_before"], key).fetchone()):
            key = TaskKey(key.job, row[0])
        rows = db.execute(READS["commands_before"], key)
        return build(commands for (commands,) in rows)

    @query
    def is_checkout_used(self, db: sqlite3.Connection, place: str) -> bool:
        """Return whether a job uses the Shaman checkout `place`, unless it is being deleted."""
        return bool(db.execute(READS["uses_of"], (place,)).fetchone())

    @query
    def commands_of_others(
        self, db: sqlite3.Connection, job: JobId, from_ms: int, until_ms: int
    ) -> list[bytes]:
        """Return the commands of other jobs' tasks that ran between `from_ms` and `until_ms`."""
        return [one for (one,) in db.execute(READS["commands_of_others"], (job, from_ms, until_ms))]

    @query
    def has_changed_priority(self, db: sqlite3.Connection, job: JobId) -> bool:
        """Return whether a job's priority was set again after its submission.

        A submission gives the priority and three other fields the same stamp, and this compares
        them. So the answer is also true if all three other fields were set again.
        """
        return bool(db.execute(READS["has_changed_priority"], (job,)).fetchone())

    @cached_query
    def identity(
        self, db: sqlite3.Connection
    ) -> tuple[list[tuple[FarmId, str]], list[tuple[NodeId, str, bytes]], list[str]]:
        """Return the farm's ids with names, nodes (id, name, public key) and trusted networks."""
        farms = db.execute(FARM["farms"]).fetchall()
        nodes = db.execute(FARM["nodes"]).fetchall()
        return farms, nodes, [text for (text,) in db.execute(FARM["trusted_networks"])]

    @cached_query
    def settings(self, db: sqlite3.Connection) -> dict[str, str | None]:
        """Return the settings that were set, by key, as JSON text."""
        return dict(db.execute(FARM["settings"]).fetchall())

    @query
    def own_jobs_only(self, db: sqlite3.Connection, payload: bytes, node: NodeId) -> bytes:
        return own_jobs_only(db, payload, node)

    @query
    def tags(self, db: sqlite3.Connection) -> list[Tag]:
        return [
            Tag(id=id_, name=name, description=text) for id_, name, text in db.execute(FARM["tags"])
        ]

    @query
    def knows_request(self, db: sqlite3.Connection, request: RequestId) -> bool:
        return db.execute(FARM["get_request"], (request,)).fetchone() is not None

    @query
    def untried_commands(
        self, db: sqlite3.Connection, keys: Sequence[TaskKey]
    ) -> list[tuple[int, int, bytes]]:
        """Return number, epoch and commands of tasks that may be rendered together.

        The list ends before the first task that is not waiting, has been failed by a worker, or
        depends on other tasks.
        """
        tasks = []
        for key in keys:
            if (row := db.execute(TASKS["untried"], key).fetchone()) is None:
                break
            epoch, commands = row
            tasks.append((key.no, epoch, commands))
        return tasks

    @query
    def roles_of(
        self, db: sqlite3.Connection, keys: Collection[TaskKey]
    ) -> dict[TaskKey, tuple[TaskRole, str]]:
        """Return the role and the frames of each of these tasks that exists."""
        rows = ((key, row) for key in keys for row in db.execute(TASKS["role"], key))
        return {key: (TaskRole(role), frames) for key, (role, frames) in rows}

    @query
    def pending_pause(self, db: sqlite3.Connection, job: JobId) -> approval.PendingPause | None:
        """Return the pause task behind which a job's later tasks wait for approval, or None.

        If the job has no such pause, this reads all its tasks.
        """
        rows = db.execute(TASKS["up_to_pause"], (job, approval.PAUSE))
        return approval.pending_pause([approval.EarlyTask(*row) for row in rows])

    @query
    def reviewed_tasks(self, db: sqlite3.Connection, job: JobId) -> list[approval.ReviewedTask]:
        """Return the test frames of the last pause that a job has reached. This reads all tasks."""
        rows = db.execute(TASKS["before_last_pause"], (job, approval.PAUSE))
        return [approval.ReviewedTask(*row) for row in rows]

    @query
    def workers(self, db: sqlite3.Connection) -> list[Worker]:
        """Return all workers, deleted ones too."""
        return [row.record() for row in WorkerRow.load_all(db, FARM["workers"])]

    @query
    def leases(self, db: sqlite3.Connection) -> list[TaskLeaseChanged]:
        """Return which worker runs which task, in the form of the events that announce leases."""
        rows = db.execute(READS["held_tasks"], ())
        return [
            TaskLeaseChanged(
                worker=WorkerId(worker), task=TaskKey(JobId(job), no),
                attempt=AttemptId(attempt), name=name, steps_total=steps, role=TaskRole(role),
                frames=frames,
            )
            for worker, job, no, attempt, name, steps, role, frames in rows
        ]  # fmt: skip

    @query
    def ready_tasks(
        self,
        db: sqlite3.Connection,
        job_id: JobId,
        task_type: str,
        after: tuple[int, int] | None,
        limit: int,
    ) -> list[tuple[int, int]]:
        """Return priority and number of ready tasks, in the order in which they are assigned.

        `after` is the last pair of the previous page.
        """
        tasks: list[tuple[int, int]] = []
        priority, no = after if after is not None else (1 << 62, 0)
        while len(tasks) < limit:
            group = (job_id, task_type, priority)
            tasks += db.execute(READS["ready_tasks"], (*group, no, limit - len(tasks)))
            if len(tasks) >= limit:
                break
            if (lower := db.execute(READS["next_ready_priority"], group).fetchone()) is None:
                break
            priority, no = lower[0], 0
        return tasks

    @query
    def has_ready_task_without(
        self, db: sqlite3.Connection, job: JobId, task_type: str, text: str
    ) -> bool:
        """Return whether a job has a ready task of this type whose commands lack `text`."""
        question = (job, task_type, text.encode())
        return db.execute(READS["ready_without"], question).fetchone() is not None

    @query
    def rejection_reason(
        self, db: sqlite3.Connection, key: TaskKey, worker: WorkerId
    ) -> RejectionReason:
        job = JobRow.load(db, key.job)
        row = None if job is None else job.task(db, key.no)
        if row is None or not row.is_assignable():
            return RejectionReason.TASK
        if row.was_failed_by(db, worker):
            return RejectionReason.FAILED
        is_blocked = row.job.blocks(db, worker, row.type)
        return RejectionReason.BLOCKED if is_blocked else RejectionReason.WORKER

    @cached_query
    def blocked_workers(self, db: sqlite3.Connection, job_id: JobId) -> list[tuple[WorkerId, str]]:
        job = JobRow.load(db, job_id)
        rows = db.execute(READS["blocks_of_job"], (job_id, job.requeued)) if job else ()
        return [(WorkerId(worker), type_) for worker, type_ in rows]

    @query
    def failed_tasks(
        self, db: sqlite3.Connection, job_id: JobId, worker: WorkerId, task_type: str
    ) -> list[tuple[int, bool]]:
        """Return the tasks that a worker has failed, each as its number and a flag.

        The flag is true if the task has failed for good, and is not tried again.
        """
        rows = db.execute(READS["failed_tasks_of_worker"], (job_id, worker, task_type))
        return [(no, state == TaskState.FAILED) for no, state in rows]

    @query
    def last_task(self, db: sqlite3.Connection, worker: WorkerId) -> tuple[Task, Job] | None:
        key = db.execute(READS["last_task_of_worker"], (worker,)).fetchone()
        if key is None or (job := JobRow.load(db, JobId(key[0]))) is None:
            return None
        row = job.task(db, key[1])
        return None if row is None else (row.record(), job.record(db))

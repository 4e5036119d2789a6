"""A farm whose decisions are written by the test, without a manager.

It has a real `FarmState` on a file, a clock that ticks once per decision, and short methods for
common steps.
"""

import sqlite3
from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import (
    AttemptId,
    JobId,
    NodeId,
    RequestId,
    TaskKey,
    WorkerId,
    new_job_id,
    uuid7,
)
from flamenco_p2p.farm.jobs import Assignment, Job, JobSpec
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId, SnapshotMetadata
from flamenco_p2p.store.database import open_reader
from flamenco_p2p.store.farm_state import DecisionResult, FarmState, open_pinned, save_metadata
from flamenco_p2p.store.rows import JobRow, TaskRow, WorkerRow
from flamenco_p2p.store.tables import open_tables, state_hash
from flamenco_p2p.wire.cluster.decisions import encode_batch
from tests.unit.store.new_tables import create_farm_tables

BEGINNING_MS = 1_700_000_000_000
HERE = NodeId(b"node-of-the-test")
GID = GenerationId(b"farm-of-the-test")

Dependencies = Sequence[Sequence[int]]


def spec(**changes: Any) -> JobSpec:
    """Return the submission of a small job."""
    fields: dict[str, Any] = {
        "name": "Sprite Fright",
        "type": "simple-blender-render",
        "priority": 50,
        "settings": b"{}",
        "metadata": {"project": "sprite"},
        "submitter_platform": "linux",
    }
    return JobSpec(**(fields | changes))


def packed(
    numbers: Sequence[int], waits_for: Mapping[int, Sequence[int]], *, task_type: str = "blender",
    name: str = "task {}",
) -> bytes:  # fmt: skip
    """Return a slice as the compiler packs it: tasks and their dependencies."""
    tasks = [
        (no, name.format(no, no % 7), task_type, 50, 10, b'[{"name":"echo"}]') for no in numbers
    ]
    ranges = [(no, [(before, before) for before in some]) for no, some in waits_for.items()]
    return msgspec.msgpack.encode((tasks, ranges))


def write_history(path: Path, base: SnapshotMetadata) -> None:
    """Give a new database the history of a farm."""
    with closing(open_tables(path)) as db:
        save_metadata(db, base, SnapshotMetadata())


def hash_at(path: Path) -> tuple[int, bytes]:
    """Return the log index of a database, and the hash of its rows."""
    index, db = open_pinned(path)
    with closing(db):
        return index, state_hash(db)


class FarmOnPaper:
    """A farm without a manager."""

    def __init__(self, path: Path) -> None:
        self.path = path
        if not path.exists():
            create_farm_tables(path)
        self.state = FarmState(path)
        self._reader: sqlite3.Connection | None = None
        self.log: list[Entry] = []
        self.events: list[Event] = []
        self._ticks = 0
        self._last_id = 0
        self.branches: list[FarmOnPaper] = []

    # --- history

    def wait(self, seconds: int) -> None:
        """Let time pass before the next decision."""
        self._ticks += 1000 * seconds

    def append_entry(
        self,
        *decisions: d.AnyDecision,
        request: RequestId | None = None,
        asker: Requester | None = None,
    ) -> Entry:
        """Append decisions to the log as one entry, without applying them."""
        batch = []
        for decision in decisions:
            self._ticks += 1
            batch.append(d.Envelope((BEGINNING_MS + self._ticks) << 16, decision, request, asker))
        entry = Entry(len(self.log) + 1, GID, 1, EntryKind.WORK, encode_batch(HERE, batch))
        self.log.append(entry)
        return entry

    def try_decision(
        self,
        decision: d.AnyDecision,
        *,
        request: RequestId | None = None,
        asker: Requester | None = None,
    ) -> DecisionResult:
        """Apply a decision, refused or not; `events` has its events then."""
        entry = self.append_entry(decision, request=request, asker=asker)
        outcomes, self.events = self.state.apply([entry])
        (outcome,) = outcomes[entry.index]
        return outcome

    def decide(
        self,
        decision: d.AnyDecision,
        *,
        request: RequestId | None = None,
        asker: Requester | None = None,
    ) -> DecisionResult:
        """Apply a decision; a refusal fails the test."""
        outcome = self.try_decision(decision, request=request, asker=asker)
        assert outcome.refusal is None, outcome.refusal
        return outcome

    def refusal_of(self, decision: d.AnyDecision) -> Refused:
        """Apply a decision that must be refused, and must change no row but the index."""
        before = self.dump(without=("meta",))
        outcome = self.try_decision(decision)
        assert outcome.refusal is not None
        assert self.dump(without=("meta",)) == before
        return outcome.refusal

    def reopen(self) -> None:
        """Close and open the database."""
        self.close()
        self.state = FarmState(self.path)

    def close(self) -> None:
        """Close this farm and its branches."""
        for branch in self.branches:
            branch.close()
        if self._reader is not None:
            self._reader.close()
            self._reader = None
        self.state.close()

    def fresh(self) -> bytes:
        """Return 16 bytes for an id; later ones sort later."""
        self._last_id += 1
        return uuid7(BEGINNING_MS + self._last_id, self._last_id.to_bytes(10, "big"))

    def fresh_job(self) -> JobId:
        """Return a job id; later ones sort later."""
        self._last_id += 1
        return new_job_id(BEGINNING_MS + self._last_id, bytes(10))

    # --- workers

    def registered_worker(self, *task_types: str) -> WorkerId:
        """Register a worker that has not signed on."""
        worker = WorkerId(self.fresh())
        self.decide(
            d.RegisterWorker(
                worker=worker, name=f"worker {self._last_id}", secret_digest=b"secret",
                platform="linux", address="127.0.0.1", task_types=task_types or ("blender",),
            )
        )  # fmt: skip
        return worker

    def sign_on(self, worker: WorkerId, *, can_restart: bool = True) -> None:
        """Sign a registered worker on; its status is `starting` then."""
        self.decide(
            d.SignOnWorker(
                worker=worker, name="anna", address="127.0.0.1", software="3.9",
                task_types=("blender",), can_restart=can_restart,
            )
        )  # fmt: skip

    def worker(self) -> WorkerId:
        """Return a worker that is awake."""
        worker = self.registered_worker()
        self.sign_on(worker)
        self.reports(worker, WorkerStatus.AWAKE)
        return worker

    def reports(self, worker: WorkerId, status: WorkerStatus) -> None:
        """Set the status that a worker reports."""
        self.decide(d.SetWorkerStatus(worker=worker, status=status))

    def request_status(
        self, worker: WorkerId, status: WorkerStatus, *, is_lazy: bool = False
    ) -> None:
        """Request a status of a worker."""
        self.decide(d.RequestWorkerStatus(worker=worker, status=status, is_lazy=is_lazy))

    # --- jobs

    def begun_job(self, **changes: Any) -> JobId:
        """Submit a job without its tasks."""
        job = self.fresh_job()
        self.decide(jd.BeginJob(job=job, spec=spec(**changes)))
        return job

    def job(self, waits_for: Dependencies = ((),), **changes: Any) -> JobId:
        """Submit a job with one task per entry, which lists that task's dependencies."""
        job = self.begun_job(**changes)
        numbers = range(1, len(waits_for) + 1)
        given = {no: some for no, some in zip(numbers, waits_for, strict=True) if some}
        self.decide(jd.AddTasks(job=job, slice=1, payload=packed(numbers, given)))
        self.decide(jd.CompleteJob(job=job, task_count=len(waits_for)))
        return job

    def want(self, job: JobId, desired: DesiredState) -> None:
        """Request that the job runs, pauses or is canceled."""
        self.decide(jd.SetDesiredState(job=job, desired=desired, activity="asked for"))

    def requeue_job(self, job: JobId) -> None:
        """Requeue the job."""
        epoch = self.job_record(job).epoch + 1
        self.decide(jd.RequeueJob(job=job, epoch=epoch, activity="once more"))

    def requeue_tasks(self, job: JobId, *numbers: int) -> None:
        """Requeue these tasks."""
        epoch = self.job_record(job).epoch + 1
        self.decide(jd.RequeueTasks(job=job, tasks=numbers, epoch=epoch, activity="once more"))

    # --- tasks

    def assign(self, job: JobId, no: int, worker: WorkerId) -> Assignment:
        """Assign a task to a worker."""
        assignment = self.decide(self.assignment(job, no, worker)).assignment
        assert assignment is not None
        return assignment

    def assignment(self, job: JobId, no: int, worker: WorkerId) -> jd.AssignTask:
        """Return the decision that assigns a task to a worker, with a new attempt."""
        return jd.AssignTask(job=job, task=no, worker=worker, attempt=AttemptId(self.fresh()))

    def completion(
        self, job: JobId, no: int, worker: WorkerId, attempt: AttemptId | None = None, **more: Any
    ) -> jd.CompleteTask:
        """Return the decision that a worker has finished a task."""
        return jd.CompleteTask(
            job=job, task=no, worker=worker, attempt=attempt, **({"activity": "done"} | more)
        )

    def failure(
        self, job: JobId, no: int, worker: WorkerId, attempt: AttemptId | None = None, **more: Any
    ) -> jd.FailTask:
        """Return the decision that a worker failed a task; softly unless `more` changes that."""
        verdict: dict[str, Any] = {
            "hard": False, "block": False, "epoch": 0, "retry": (), "fail_job": "",
        }  # fmt: skip
        return jd.FailTask(
            job=job, task=no, worker=worker, attempt=attempt, task_type="blender",
            activity="failed", **(verdict | more),
        )  # fmt: skip

    def render(self, job: JobId, *numbers: int, worker: WorkerId) -> None:
        """Assign tasks to a worker, and complete each."""
        for no in numbers:
            given = self.assign(job, no, worker)
            self.decide(self.completion(job, no, worker, given.attempt))

    # --- queries

    @property
    def reader(self) -> sqlite3.Connection:
        """A second connection, which sees only what is in the file; opening one takes long."""
        if self._reader is None:
            self._reader = open_reader(self.path)
        return self._reader

    def query(self, sql: str, *values: object) -> list[tuple[Any, ...]]:
        """Query the file."""
        return self.reader.execute(sql, values).fetchall()

    def job_record(self, job: JobId) -> Job:
        """Return a job from its row."""
        row = JobRow.load(self.reader, job)
        assert row is not None
        return row.record(self.reader)

    def worker_record(self, worker: WorkerId) -> Worker:
        """Return a worker from its row."""
        row = WorkerRow.load(self.reader, worker)
        assert row is not None
        return row.record()

    def task_row(self, job: JobId, no: int) -> TaskRow:
        """Return a task from its row."""
        job_row = JobRow.load(self.reader, job)
        row = job_row.task(self.reader, no) if job_row else None
        assert row is not None
        return row

    def job_status(self, job: JobId) -> JobStatus:
        """Return the job's stored status."""
        return self.job_record(job).status

    def statuses(self, job: JobId) -> list[TaskStatus]:
        """Return the statuses of a job's tasks, in order, as people see them."""
        rows = self.query("SELECT task_no FROM tasks WHERE job_id = ? ORDER BY task_no", job)
        return [self.task_row(job, no).last_status for (no,) in rows]

    def holder(self, job: JobId, no: int) -> WorkerId | None:
        """Return the worker that has a task now."""
        row = self.task_row(job, no)
        return row.worker if row.attempt is not None else None

    def held(self) -> dict[WorkerId, TaskKey]:
        """Return the task of each worker that has one."""
        return {worker: task for task, worker in self.leases().items()}

    def leases(self) -> dict[TaskKey, WorkerId]:
        """Return the worker of each task that one has."""
        rows = self.query(
            "SELECT worker_id, job_id, task_no FROM tasks WHERE attempt_id IS NOT NULL"
        )
        return {TaskKey(job, no): worker for worker, job, no in rows}

    def dump(self, *, without: Sequence[str] = ()) -> dict[str, list[tuple[Any, ...]]]:
        """Return every row of every table."""
        tables = self.query("SELECT name FROM sqlite_schema WHERE type = 'table'")
        return {
            table: sorted(self.query(f"SELECT * FROM {table}"), key=repr)  # noqa: S608 -- names from the schema
            for (table,) in sorted(tables)
            if table not in without
        }

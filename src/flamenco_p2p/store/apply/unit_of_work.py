"""The rows that decisions work on, and the events that result.

After each decision all rows are in the tables; only loaded rows are kept for the next ones. So SQL
sees the same whichever decisions are applied in one batch, and all nodes get the same rows.
"""

from __future__ import annotations

import sqlite3

from flamenco_p2p.farm import stamps
from flamenco_p2p.farm.activity import FAILED
from flamenco_p2p.farm.decisions import Envelope
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.events import (
    Event,
    JobChanged,
    TaskChanged,
    TaskLeaseChanged,
    TasksReady,
    WorkerChanged,
)
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.levels import FAIR_FAILURES, LAST_WRITE_WINS
from flamenco_p2p.farm.statuses import (
    AttemptOutcome,
    JobStatus,
    TaskState,
    TaskStatus,
    WorkerStatus,
)
from flamenco_p2p.rules.jobs.status import task_status
from flamenco_p2p.store.database import level_of, queries
from flamenco_p2p.store.rows import JobRow, TaskRow, WorkerRow, write_job_end

JOBS = queries("jobs")
TASKS = queries("tasks")
MAX_CACHED = 500


class UnitOfWork:
    """Cached rows, and the events to publish."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db
        self.mod = 0
        self.hlc = 0
        self.place_ms = 0  # the decision's place in the farm's order; never goes back
        self.time = self.now_ms = 0  # the time of day: also as the `hlc` of the journal
        self.stamp = b""
        self._jobs: dict[JobId, JobRow | None] = {}
        self._workers: dict[WorkerId, WorkerRow | None] = {}
        self._unsaved: dict[JobId | WorkerId, JobRow | WorkerRow] = {}
        self._tasks: list[TaskRow] = []
        self._touched: dict[JobId, JobRow] = {}
        self._ready: dict[JobId, list[tuple[str, int, int]]] = {}
        self._refresh: set[JobId] = set()
        self._unannounced: dict[JobId, JobRow] = {}  # changed without an event of their own
        self._events: list[Event] = []
        self.has_effect = True  # whether the decision changes something
        self.level = 0  # of the tables
        self._knows_level = False
        self.last_write_wins = False  # see `LAST_WRITE_WINS` in database
        self.fair_failures = False  # see `FAIR_FAILURES` there
        self.hash_requested = False  # the hash of the rows after this entry

    def read_level(self) -> None:
        """Bring the level and its features up to date."""
        if not self._knows_level:
            self.level, self._knows_level = level_of(self.db), True
            self.last_write_wins = self.level >= LAST_WRITE_WINS
            self.fair_failures = self.level >= FAIR_FAILURES

    def begin_decision(self, index: int, node: NodeId, envelope: Envelope) -> None:
        """Start a decision: its log index, the node that proposed it, and its envelope."""
        self.has_effect = True
        self.read_level()
        ahead_ms = envelope.ahead_ms if self.fair_failures else 0  # older members ignore it
        self.mod, self.hlc = index, envelope.hlc
        self.place_ms = envelope.hlc >> 16
        self.time = envelope.hlc - (ahead_ms << 16)
        self.now_ms = self.time >> 16
        self.stamp = stamps.new_stamp(envelope.hlc, node, ahead_ms)

    # --- last write wins; while the farm has older members, rows change as these expect

    def has_changed(self, before: object, after: object) -> bool:
        """Return whether a decision changes a value; older versions assume that each one does."""
        return before != after or not self.last_write_wins

    def time_or_epoch(self, epoch: int) -> int:
        """Return the value of `since` and `given_up` for now; in older versions it is an epoch."""
        return self.place_ms if self.last_write_wins else epoch

    def derived_stamp(self, stamp: bytes) -> bytes:
        """Return the stamp for what follows by itself from the decision with the given stamp.

        It is only just later, so that people's decisions in another branch of history win.
        """
        if not self.last_write_wins or len(stamp) < stamps.LENGTH:
            return self.stamp
        return stamps.just_after(stamp)

    def begin_round(self, job: JobRow) -> None:
        """Start a new round of a job, so that an earlier failure no longer counts."""
        job.since = max(self.time_or_epoch(job.epoch), job.since + 1, job.given_up + 1)

    def stop(self, task: TaskRow, state: TaskState) -> None:
        """Record that a person has canceled or failed the task."""
        if self.last_write_wins:
            task.stop(state, self.place_ms)

    # --- rows

    def job(self, job_id: JobId) -> JobRow:
        """Return the job's row. Raises `Unknown`."""
        if (row := self.find_job(job_id)) is None:
            raise Unknown(
                "There is no such job.",
                remedy="It may have been deleted; look at the list of jobs.",
            )
        return row

    def find_job(self, job_id: JobId) -> JobRow | None:
        """Return the job's row, or None."""
        if (row := self._jobs.get(job_id)) is None:
            row = self._jobs[job_id] = JobRow.load(self.db, job_id)
        return row

    def mark_changed(self, job: JobRow, *, refresh_tasks: bool = False) -> None:
        """Note that this decision changes the job."""
        job.updated_ms = self.now_ms
        self.mark_dirty(job, refresh_tasks=refresh_tasks)

    def mark_dirty(self, job: JobRow, *, refresh_tasks: bool = False) -> None:
        """Save the job and derive its status, without a new time of change."""
        job.mod = self.mod
        self._touched[job.id] = job
        if refresh_tasks:
            self._refresh.add(job.id)

    def record_unchanged(self, row: JobRow | WorkerRow) -> None:
        """Save a decision that changes nothing here, but may do so in another branch of history.

        It has no event and no journal entry.
        """
        self.has_effect = False
        row.mod = self.mod
        self._unsaved[row.id] = row

    def save_job(self, job: JobRow, *, is_change: bool, refresh_tasks: bool) -> None:
        """Save a job after a decision that may only have confirmed its values."""
        if is_change:
            self.mark_changed(job, refresh_tasks=refresh_tasks)
        else:
            self.record_unchanged(job)

    def mark_failed(self, job: JobRow) -> None:
        """Mark the job as failed, until somebody starts it again."""
        job.given_up = max(job.given_up, job.since, self.time_or_epoch(job.epoch))

    def evict_job(self, job_id: JobId) -> None:
        """Forget the cached row of a job that was deleted, or changed by SQL."""
        self._jobs.pop(job_id, None)
        self._unsaved.pop(job_id, None)
        self._touched.pop(job_id, None)
        self._unannounced.pop(job_id, None)
        self._ready.pop(job_id, None)
        self._tasks = [task for task in self._tasks if task.job.id != job_id]

    def task(self, key: TaskKey) -> TaskRow:
        """Return the task's row. Raises `Unknown`."""
        row = TaskRow.load(self.db, self.job(key.job), key.no)
        if row is None:
            raise Unknown("There is no such task.", remedy="Its job may have been deleted.")
        return row

    def save_task(self, task: TaskRow) -> None:
        """Save a changed task; `finish_decision` updates its job and emits events."""
        task.updated_ms = self.now_ms
        self.write_task(task)
        self._tasks.append(task)
        self.mark_changed(task.job)

    def write_task(self, task: TaskRow) -> None:
        """Save a task without events, except that it has become ready."""
        if task.save(self.db, self.mod):
            self.announce_ready(task)
        self.mark_dirty(task.job)

    def announce_ready(self, task: TaskRow) -> None:
        """Tell the scheduler after the decision that a task can be assigned."""
        self._ready.setdefault(task.job.id, []).append((task.type, task.priority, task.no))

    def release_dependents(self, task: TaskRow, now_ms: int | None = None) -> None:
        """Reduce the number of unfinished tasks that the dependents of a finished one wait for.

        This is one statement, since a hundred thousand tasks may wait for the same one. They need
        no events: people see them as queued before and after. `now_ms`: when the task finished, if
        that was not decided now.
        """
        job = task.job
        released = self.db.execute(
            TASKS["release_dependents"],
            (self.mod, self.now_ms if now_ms is None else now_ms, job.id, task.no),
        ).fetchall()
        ready = [(type_, priority, no) for type_, priority, no, is_ready in released if is_ready]
        if ready:
            job.tally["ready"] += len(ready)
            self._ready.setdefault(job.id, []).extend(ready)

    def hold_dependents(self, task: TaskRow, now_ms: int | None = None) -> list[int]:
        """Let the dependents of a task wait for it again; one statement, as above.

        Returns the numbers of those that had begun and must be requeued, too.
        """
        job = task.job
        held = self.db.execute(
            TASKS["hold_dependents"],
            (self.mod, self.now_ms if now_ms is None else now_ms, job.id, task.no),
        ).fetchall()
        begun = []
        for no, state, attempt, unmet in held:
            if state != TaskState.WAITING or attempt is not None:
                begun.append(no)
            elif unmet == 1:
                job.tally["ready"] -= 1
        return sorted(begun)

    def worker(self, worker_id: WorkerId) -> WorkerRow:
        """Return the row of a worker that was not deleted. Raises `Unknown`."""
        row = self._workers.get(worker_id)
        if row is None:
            row = self._workers[worker_id] = WorkerRow.load(self.db, worker_id)
        if row is None or row.deleted_ms is not None:
            raise Unknown("There is no such worker.", remedy="It may have been deleted.")
        return row

    def evict_worker(self, worker_id: WorkerId) -> None:
        """Forget the cached row of a worker that was changed by SQL."""
        self._workers.pop(worker_id, None)

    def save_worker(self, worker: WorkerRow, previous: WorkerStatus | None = None) -> None:
        """Save a changed worker at the end of the decision, and emit an event."""
        worker.updated_ms, worker.mod = self.now_ms, self.mod
        self._unsaved[worker.id] = worker
        if previous is worker.status:
            previous = None
        record = worker.record(last_write_wins=self.last_write_wins)
        self.emit(WorkerChanged(worker=record, previous=previous))

    # --- leases

    def end_lease(self, task: TaskRow, outcome: AttemptOutcome, message: str = "") -> None:
        """Take a task from the worker that has it; the caller saves the task."""
        if task.attempt is None or task.worker is None:
            return
        self.db.execute(
            TASKS["end_attempts"],
            (self.mod, self.now_ms, outcome, task.job.id, task.no, task.attempt, message),
        )
        task.attempt = None
        self.emit(TaskLeaseChanged(worker=task.worker, task=task.key))

    def _end_leases_of(self, job: JobRow) -> None:
        for (no,) in self.db.execute(TASKS["held_of_job"], (job.id,)).fetchall():
            task = self.task(TaskKey(job.id, no))
            self.end_lease(task, AttemptOutcome.CANCELED)
            self.save_task(task)

    # --- events

    def emit(self, event: Event) -> None:
        """Publish an event once the batch is committed."""
        self._events.append(event)

    def finish_decision(self) -> None:
        """Derive what follows from the decision, save its rows, and emit its events."""
        touched, self._touched = self._touched, {}
        for job in touched.values():
            previous, now = job.status, job.derive_status()
            if now is not previous and now in (JobStatus.CANCELED, JobStatus.FAILED):
                self._end_leases_of(job)
                self._touched.clear()
                now = job.derive_status()
            # Not for merged rows: what follows was decided where they come from.
            if now is not previous and self.fair_failures and job.updated_ms == self.now_ms:
                self._end_job(job, now)
            if _waiting_task_status(previous) is not _waiting_task_status(now):
                self._refresh.add(job.id)
            job.status = now
            self._unsaved[job.id] = job
        for row in self._unsaved.values():
            row.save(self.db)
        self._unsaved.clear()
        self._emit_task_events()
        for job in touched.values():
            self._emit_job_event(job)

    def _end_job(self, job: JobRow, status: JobStatus) -> None:
        """Let a failed job say why: as its first failed task, unless it was stopped.

        A completed one ends the need for attention of earlier failures of its file.
        """
        if status is JobStatus.FAILED and job.given_up < job.since:
            first = self.db.execute(TASKS["first_failure"], (job.id,)).fetchone()
            job.activity = FAILED + ("" if first is None else first[0].removeprefix(FAILED))
        elif status is JobStatus.COMPLETED:
            for (id_,) in self.db.execute(JOBS["failed_before"], (job.id,)).fetchall():
                earlier = self.job(JobId(id_))
                earlier.dismissed, earlier.mod = earlier.epoch, self.mod
                self._unsaved[earlier.id] = self._unannounced[earlier.id] = earlier

    def _emit_task_events(self) -> None:
        tasks, self._tasks = self._tasks, []
        for task in tasks:
            now = task.status(task.job.status)
            if now is task.last_status:
                continue
            self.emit(
                TaskChanged(
                    key=task.key,
                    name=task.name,
                    status=now,
                    previous=task.last_status,
                    activity=task.activity,
                    steps_done=task.steps if task.done is not None else 0,
                    steps_total=task.steps,
                    updated_ms=task.updated_ms,
                    worker=task.worker,
                )
            )
            task.last_status = now
        ready, self._ready = self._ready, {}
        for job_id, which in ready.items():
            self.emit(TasksReady(job=job_id, tasks=tuple(which)))

    def _emit_job_event(self, job: JobRow) -> None:
        refresh = job.id in self._refresh
        self._refresh.discard(job.id)
        if not job.complete:
            return  # it is not visible yet
        if job.last_announced is job.status and not refresh:
            self._unannounced[job.id] = job
            return  # only its tally changed: `finish_batch` emits one event
        previous, job.last_announced = job.last_announced, job.status
        if previous not in (None, job.status) and job.updated_ms == self.now_ms:
            # Not for merged rows: the journal entry came with them.
            write_job_end(self.db, self.mod, self.time, job)
        self._unannounced.pop(job.id, None)
        self.emit(JobChanged(job=job.record(self.db), previous=previous, refresh_tasks=refresh))

    def finish_batch(self) -> None:
        """Emit an event for each job that has changed since its last one."""
        for job in self._unannounced.values():
            self.emit(JobChanged(job=job.record(self.db)))
        self._unannounced.clear()
        self._knows_level = False
        if len(self._jobs) + len(self._workers) > MAX_CACHED:
            self.forget_rows()

    def forget_rows(self) -> None:
        """Load all rows and the level again when they are next needed."""
        self._knows_level = False
        self._jobs.clear()
        self._workers.clear()

    def take_events(self) -> list[Event]:
        """Return the events to publish after the commit."""
        events, self._events = self._events, []
        return events


def _waiting_task_status(job: JobStatus) -> TaskStatus:
    """Return the status of waiting tasks in a job with this status."""
    return task_status(state=TaskState.WAITING, leased=False, failed_workers=0, job=job)

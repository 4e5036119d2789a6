"""The unit of work in which decisions change rows, and from which their events follow.

Changed rows are written to the tables after each decision; the cache only saves loading them again.
So queries see the same rows however a node groups decisions into transactions, and all nodes get
the same result.
"""

import sqlite3
from typing import Literal

from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm import events, stamps
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.decisions import Envelope
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Overrides
from flamenco_p2p.farm.statuses import (
    AttemptOutcome,
    JobStatus,
    TaskState,
    TaskStatus,
    WorkerStatus,
)
from flamenco_p2p.rules.activities import failed_activity, quoted_error
from flamenco_p2p.rules.jobs.job_sets import is_same_combination
from flamenco_p2p.rules.jobs.status import task_status
from flamenco_p2p.rules.journal import JOB_END_ACTIONS, job_end_id
from flamenco_p2p.store import schema
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.fields import Table, statement
from flamenco_p2p.store.rows import JobRow, TaskRow, WorkerRow, execute

JOBS, TASKS = queries("jobs"), queries("tasks")

MAX_CACHED = 500


class UnitOfWork:
    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db
        self.mod = 0
        self.hlc = 0
        # This is the decision's time for ordering it. Unlike `now_ms`, it never goes back.
        self.place_ms = 0
        # Both are the decision's time of day. `time` has the format of a hybrid logical clock.
        self.time = self.now_ms = 0
        self.stamp = b""
        self._jobs: dict[JobId, JobRow | None] = {}
        self._workers: dict[WorkerId, WorkerRow | None] = {}
        self._unsaved: dict[JobId | WorkerId, JobRow | WorkerRow] = {}
        self._tasks: list[TaskRow] = []
        self._touched: dict[JobId, JobRow] = {}
        self._ready: dict[JobId, list[tuple[str, int, int]]] = {}
        self._refresh: set[JobId] = set()
        # These jobs have changed without an event. They get one at the end of the transaction.
        self._unannounced: dict[JobId, JobRow] = {}
        self._events: list[events.Event] = []
        self.has_effect = True  # A decision sets this to False if it changes nothing.
        self.hash_requested = False

    def begin_decision(self, index: int, node: NodeId, envelope: Envelope) -> None:
        self.has_effect = True
        ahead_ms = envelope.ahead_ms  # After a wrong clock, stamps are ahead of the time of day.
        self.mod, self.hlc = index, envelope.hlc
        self.place_ms = envelope.hlc >> 16
        self.time = envelope.hlc - (ahead_ms << 16)
        self.now_ms = self.time >> 16
        self.stamp = stamps.new_stamp(envelope.hlc, node, ahead_ms)

    def derived_stamp(self, stamp: bytes) -> bytes:
        """Return the stamp for an automatic change that the decision with `stamp` has caused.

        The new stamp is only just later, so that people's later decisions in another part of a
        split farm win the merge.
        """
        if len(stamp) < stamps.LENGTH:
            return self.stamp
        return stamps.just_after(stamp)

    def begin_round(self, job: JobRow) -> None:
        """Record that a job is to run again from now on, so that an earlier failure is void."""
        job.since = max(self.place_ms, job.since + 1, job.given_up + 1)

    def note_overrides(self, job: JobRow, new: Overrides) -> None:
        """Record the present time in `overridden_ms` if the new overrides differ from the job's."""
        if new != job.overrides:
            job.overridden_ms = max(job.overridden_ms + 1, self.place_ms)

    def stop(self, task: TaskRow, state: TaskState) -> None:
        """Record that a person has canceled or failed the task."""
        task.stopped, task.stopped_as, task.lost = max(self.place_ms, task.since + 1), state, 0

    def insert(
        self,
        table: type[Table],
        on_conflict: Literal["ABORT", "IGNORE", "REPLACE"] = "ABORT",
        /,
        **fields: object,
    ) -> bool:
        """Insert a row whose other fields have their defaults; return whether it was inserted."""
        fields["mod"] = self.mod
        how = statement(table.TABLE, tuple(fields), on_conflict)
        return execute(self.db, how, fields).rowcount > 0

    def update(self, table: type[Table], /, **fields: object) -> None:
        """Update a row. `fields` has both the row's key and the new values."""
        fields["mod"] = self.mod
        execute(self.db, statement(table.TABLE, tuple(fields)), fields)

    def job(self, job_id: JobId) -> JobRow:
        if (row := self.find_job(job_id)) is None:
            raise Unknown(
                "There is no such job.",
                remedy="It may have been deleted; look at the list of jobs.",
            )
        return row

    def find_job(self, job_id: JobId) -> JobRow | None:
        if (row := self._jobs.get(job_id)) is None:
            row = self._jobs[job_id] = JobRow.load(self.db, job_id)
        return row

    def mark_changed(self, job: JobRow, *, refresh_tasks: bool = False) -> None:
        job.updated_ms = self.now_ms
        self.mark_dirty(job, refresh_tasks=refresh_tasks)

    def mark_dirty(self, job: JobRow, *, refresh_tasks: bool = False) -> None:
        """Have the job saved and its status derived after the decision, but keep `updated_ms`."""
        job.mod = self.mod
        self._touched[job.id] = job
        if refresh_tasks:
            self._refresh.add(job.id)

    def record_unchanged(self, row: JobRow | WorkerRow) -> None:
        """Save a row that a decision has set to the values it had, without event or journal entry.

        Its new stamps matter when the parts of a split farm merge: they can overrule an earlier
        change in the other part.
        """
        self.has_effect = False
        row.mod = self.mod
        self._unsaved[row.id] = row

    def save_job(self, job: JobRow, *, is_change: bool, refresh_tasks: bool) -> None:
        """Save a job after a decision; without `is_change`, only its renewed stamps are saved."""
        if is_change:
            self.mark_changed(job, refresh_tasks=refresh_tasks)
        else:
            self.record_unchanged(job)

    def announce_job(self, job_id: JobId) -> None:
        """Emit an event about a job when the transaction ends, without saving it or dating it."""
        if (job := self.find_job(job_id)) is not None and job.complete:
            self._unannounced[job_id] = job

    def mark_failed(self, job: JobRow) -> None:
        """Mark the job as failed, until somebody starts it again."""
        job.given_up = max(job.given_up, job.since, self.place_ms)

    def evict_job(self, job_id: JobId) -> None:
        """Forget the cached row of a job that was deleted, or changed by SQL."""
        for by_id in (self._jobs, self._unsaved, self._touched, self._unannounced, self._ready):
            by_id.pop(job_id, None)
        self._tasks = [task for task in self._tasks if task.job.id != job_id]

    def task(self, key: TaskKey) -> TaskRow:
        row = self.job(key.job).task(self.db, key.no)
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
        """Save a task without an event about its status, but tell the scheduler if it is ready."""
        if task.save(self.db, self.mod):
            self.announce_ready(task)
        self.mark_dirty(task.job)

    def announce_ready(self, task: TaskRow) -> None:
        """Tell the scheduler after the decision that a task can be assigned."""
        self._ready.setdefault(task.job.id, []).append((task.type, task.priority, task.no))

    def release_dependents(self, task: TaskRow, now_ms: int | None = None) -> None:
        """Record in the dependents of a finished task that they wait for one task less.

        This is one SQL statement, since a hundred thousand tasks may wait for the same task. They
        need no events, as people see them as queued before and after. `now_ms` replaces the present
        time if the task was not finished by this decision.
        """
        job, at_ms = task.job, self.now_ms if now_ms is None else now_ms
        rows = self.db.execute(TASKS["release_dependents"], (self.mod, at_ms, *task.key)).fetchall()
        ready = [(type_, priority, no) for type_, priority, no, is_ready in rows if is_ready]
        if ready:
            job.n_ready += len(ready)
            self._ready.setdefault(job.id, []).extend(ready)

    def hold_dependents(self, task: TaskRow, now_ms: int | None = None) -> list[int]:
        """Make the dependents of a requeued task wait for it again, with one SQL statement.

        Returns the numbers of the dependents that had already begun, which must be requeued, too.
        """
        job, at_ms = task.job, self.now_ms if now_ms is None else now_ms
        rows = self.db.execute(TASKS["hold_dependents"], (self.mod, at_ms, *task.key)).fetchall()
        begun = []
        for no, state, attempt, unmet in rows:
            if state != TaskState.WAITING or attempt is not None:
                begun.append(no)
            elif unmet == 1:
                job.n_ready -= 1
        return sorted(begun)

    def worker(self, worker_id: WorkerId) -> WorkerRow:
        row = self.find_worker(worker_id)
        if row is None or row.deleted_ms is not None:
            raise Unknown("There is no such worker.", remedy="It may have been deleted.")
        return row

    def find_worker(self, worker_id: WorkerId) -> WorkerRow | None:
        if (row := self._workers.get(worker_id)) is None:
            row = self._workers[worker_id] = WorkerRow.load(self.db, worker_id)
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
        self.emit(events.WorkerChanged(worker=worker.record(), previous=previous))

    def end_lease(
        self, task: TaskRow, outcome: AttemptOutcome, message: str = "", heard_ms: int = 0,
        cause: Notice | None = None,
    ) -> None:  # fmt: skip
        """Take a task from the worker that has it; the caller saves the task.

        If the worker has fallen silent, `heard_ms` is when it was last heard from. Its attempt then
        ends at that time.
        """
        if task.attempt is None or task.worker is None:
            return
        row = heard_ms and self.db.execute(TASKS["attempt"], (*task.key, task.attempt)).fetchone()
        # The worker may have got the task after it was last heard from, and no attempt may end
        # before its start.
        ended_ms = max(heard_ms, row[2]) if row else self.now_ms
        ending = (self.mod, ended_ms, outcome, *task.key, task.attempt, message)
        self.db.execute(TASKS["end_attempts"], ending)
        if cause:
            key = {"job_id": task.job_id, "task_no": task.no, "attempt_id": task.attempt}
            self.update(schema.Attempts, cause=cause, **key)
        task.attempt = None
        self.emit(events.TaskLeaseChanged(worker=task.worker, task=task.key))

    def end_leases_of(self, job: JobRow, message: str = "") -> None:
        for (no,) in self.db.execute(TASKS["held_of_job"], (job.id,)).fetchall():
            task = self.task(TaskKey(job.id, no))
            self.end_lease(task, AttemptOutcome.CANCELED, message)
            self.save_task(task)

    def emit(self, event: events.Event) -> None:
        """Publish an event once the transaction is committed."""
        self._events.append(event)

    def finish_decision(self) -> None:
        """Derive what follows from the decision, save its rows, and emit its events."""
        touched, self._touched = self._touched, {}
        for job in touched.values():
            previous, now = job.status, job.derive_status()
            if now is not previous and now in (JobStatus.CANCELED, JobStatus.FAILED):
                self.end_leases_of(job)
                self._touched.clear()
                now = job.derive_status()
            # A job that has ended through a merge keeps its `updated_ms`, and is left out here: the
            # other part of the farm has already applied the consequences, and sends them.
            if now is not previous and job.updated_ms == self.now_ms:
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
        """Apply the consequences of a job that has just failed or completed.

        A job that has failed through its tasks gets the error of its first failed task. A completed
        job dismisses the failures of earlier jobs from the same file, except those of another
        variant.
        """
        if status is JobStatus.FAILED and job.given_up < job.since:
            first = self.db.execute(TASKS["first_failure"], (job.id,)).fetchone()
            activity, cause = first or ("", "")
            # A task that a person has failed, or an imported one, has only a text.
            error = schema.NOTICE.read(cause) or quoted_error(activity)
            job.set_activity(failed_activity(activity), Cause.FAILED_TASK, error)
        elif status is JobStatus.COMPLETED:
            for (id_,) in self.db.execute(JOBS["failed_before"], (job.id,)).fetchall():
                earlier = self.job(JobId(id_))
                if not is_same_combination(earlier.spec, job.spec):
                    continue
                earlier.dismissed, earlier.mod = earlier.epoch, self.mod
                self._unsaved[earlier.id] = self._unannounced[earlier.id] = earlier

    def _emit_task_events(self) -> None:
        tasks, self._tasks = self._tasks, []
        for task in tasks:
            now = task.status(task.job.status)
            if now is task.last_status:
                continue
            self.emit(
                events.TaskChanged(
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
            self.emit(events.TasksReady(job=job_id, tasks=tuple(which)))

    def _emit_job_event(self, job: JobRow) -> None:
        refresh = job.id in self._refresh
        self._refresh.discard(job.id)
        if not job.complete:
            return  # A job is not visible until all its tasks are stored.
        if job.last_announced is job.status and not refresh:
            self._unannounced[job.id] = job
            # Only the counts have changed, and `finish_transaction` emits one event for that.
            return
        previous, job.last_announced = job.last_announced, job.status
        # If a merge has brought the job's end, it also brings the journal entry about that end.
        is_decided_here = previous not in (None, job.status) and job.updated_ms == self.now_ms
        if is_decided_here and not job.deleted and (deed := JOB_END_ACTIONS.get(job.status)):
            self.insert(
                schema.JournalEntries, "IGNORE", id=job_end_id(job.id, job.since, deed),
                hlc=self.time, deed=deed, about=job.id, name=job.name,
            )  # fmt: skip
        self._unannounced.pop(job.id, None)
        self.emit(
            events.JobChanged(job=job.record(self.db), previous=previous, refresh_tasks=refresh)
        )

    def finish_transaction(self) -> None:
        """Emit an event for each job that has changed without one during this transaction."""
        for job in self._unannounced.values():
            self.emit(events.JobChanged(job=job.record(self.db)))
        self._unannounced.clear()
        if len(self._jobs) + len(self._workers) > MAX_CACHED:
            self.forget_rows()

    def forget_rows(self) -> None:
        self._jobs.clear()
        self._workers.clear()

    def take_events(self) -> list[events.Event]:
        taken, self._events = self._events, []
        return taken


def _waiting_task_status(job: JobStatus) -> TaskStatus:
    return task_status(state=TaskState.WAITING, leased=False, failed_workers=0, job=job)

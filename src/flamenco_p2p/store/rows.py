"""Jobs, tasks and workers as rows in memory."""

import sqlite3
from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import compress
from operator import is_not, itemgetter
from typing import Any, Final, Self

from msgspec import Struct, structs

from flamenco_p2p.common.notices import Notice, said
from flamenco_p2p.farm import events, stamps
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import (
    FIRST_EPOCH,
    NO_CONDITIONS,
    Conditions,
    FrameCount,
    Job,
    JobSpec,
    Tally,
    Task,
)
from flamenco_p2p.farm.statuses import (
    DesiredState,
    JobStatus,
    TaskState,
    TaskStatus,
    WorkerStatus,
)
from flamenco_p2p.farm.workers import StatusRequest, Worker
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, SCHEDULABLE, job_status, task_status
from flamenco_p2p.rules.journal import JOB_END_ACTIONS, job_end_id
from flamenco_p2p.rules.workers.worker_status import request_after_change
from flamenco_p2p.store import schema
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.fields import Statement, Table, layout, shared_fields, statement
from flamenco_p2p.store.frame_count import count_frames

FARM, JOBS, TASKS = queries("farm"), queries("jobs"), queries("tasks")

_job_values: Final = itemgetter(*schema.Jobs.FIELDS)
_conditions: Final = itemgetter(*Conditions.__struct_fields__)
_IN_SPEC: Final = {*JobSpec.__struct_fields__, "chosen_blender"}
TASK_DEFINITION: Final = (
    "name",
    "type",
    "priority",
    "steps",
    "role",
    "frames",
)
"""The fields that define a task. Only a merge changes them, so `TaskRow.save` skips them."""
_SET_BY_SQL: Final = ("away", "counted")
_TASK_CHANGES: Final = tuple(sorted(schema.Tasks.FIELDS.keys() - {*TASK_DEFINITION, *_SET_BY_SQL}))


class LoadedRow(Table):
    """A row in memory that has all declared fields as attributes."""

    def __init__(self, stored: Sequence[Any]) -> None:
        values = dict(zip(self.FIELDS, stored, strict=True))
        for name, decode in layout(type(self)).decoders:
            values[name] = decode(values[name])
        self.__dict__ = values

    @classmethod
    def load(cls, db: sqlite3.Connection, key: bytes) -> Self | None:
        stored = db.execute(layout(cls).select, (key,)).fetchone()
        return None if stored is None else cls(stored)

    @classmethod
    def load_all(cls, db: sqlite3.Connection, sql: str, *values: object) -> list[Self]:
        """Return the rows of a query that begins with `SELECT *`."""
        sql = sql.replace("*", ", ".join(layout(cls).stored), 1)
        return [cls(stored) for stored in db.execute(sql, values)]

    def stamp_of(self, register: str) -> bytes:
        stamp: bytes = getattr(self, f"{register}_stamp")
        return stamp

    def set(self, stamp: bytes, **registers: object) -> bool:
        """Set fields together with their stamps; return whether any value has changed."""
        is_change = any(getattr(self, name) != value for name, value in registers.items())
        for name, value in registers.items():
            vars(self).update({name: value, self.FIELDS[f"{name}_stamp"].name: stamp})
        return is_change

    def write(self, db: sqlite3.Connection, names: tuple[str, ...]) -> None:
        execute(db, statement(self.TABLE, names), vars(self))

    def _record[RecordT: Struct](self, kind: type[RecordT], **others: object) -> RecordT:
        """Build a `kind` from `others`, and from the row's fields of the same names."""
        values = vars(self)
        for name in shared_fields(self.TABLE, kind.__struct_fields__):
            if name not in others:
                others[name] = values[name]
        return kind(**others)


def execute(db: sqlite3.Connection, how: Statement, values: Mapping[str, Any]) -> sqlite3.Cursor:
    parameters = [*how.pick(values)]
    for at, encode in how.encoders:
        parameters[at] = encode(parameters[at])
    return db.execute(how.sql, parameters)


class JobRow(schema.Jobs, LoadedRow):
    def __init__(self, stored: Sequence[Any]) -> None:
        super().__init__(stored)
        self._saved = _job_values(vars(self))
        self.last_announced = self.status if self.complete else None

    @classmethod
    def load_complete(cls, db: sqlite3.Connection, job_id: JobId) -> JobRow | None:
        row = cls.load(db, job_id)
        return row if row is not None and row.complete else None

    @cached_property
    def spec(self) -> JobSpec:
        """The job's specification, which is cached and does not show unsaved changes."""
        if self.blender is None or self.chosen_blender is None:
            return self._record(JobSpec)
        need = structs.replace(self.blender, chosen=self.chosen_blender)
        return self._record(JobSpec, blender=need)

    @property
    def conditions(self) -> Conditions:
        return self._record(Conditions) if any(_conditions(vars(self))) else NO_CONDITIONS

    @property
    def tally(self) -> Tally:
        return Tally(
            total=self.n_total, ready=self.n_ready, active=self.n_active, done=self.n_done,
            failed=self.n_failed, canceled=self.n_canceled,
        )  # fmt: skip

    def frame_count(self, db: sqlite3.Connection) -> FrameCount:
        if not self.complete:
            return FrameCount()
        may_test = self.approval and self.status in SCHEDULABLE
        pause = self.task(db, self.approval) if may_test else None
        return FrameCount(
            total=self.n_frames, done=self.frames_done, failed=self.frames_failed, noun=self.noun,
            has_test=self.approval > 0,
            in_test=pause is not None and pause.epoch == FIRST_EPOCH and not pause.tally_key(),
        )  # fmt: skip

    def count(self, tally_key: str, steps: int, frames: int, change: int) -> None:
        """Add a task to the job's counts if `change` is 1, or subtract it if `change` is -1."""
        if tally_key:
            vars(self)[f"n_{tally_key}"] += change
        if tally_key == "done":
            self.steps_done += change * steps
            self.frames_done += change * frames
        elif tally_key == "failed":
            self.frames_failed += change * frames

    def set_activity(
        self, activity: str, cause: Cause = Cause.OTHER, error: Notice | None = None
    ) -> None:
        self.activity, self.cause, self.error = activity, cause, error

    def derive_status(self) -> JobStatus:
        return job_status(
            complete=self.complete,
            desired=DesiredState.CANCELED if self.deleted else self.desired,
            failed=self.given_up >= self.since,
            started=self.started >= self.requeued,
            tally=self.tally,
            may_complete=self.desired is not DesiredState.CANCELED,
        )

    def save(self, db: sqlite3.Connection) -> None:
        """Write only the fields that have changed, since most decisions change few of them."""
        if self.counted_tasks != self.n_total and self.complete:
            count_frames(db, self)
        before, self._saved = self._saved, _job_values(vars(self))
        changed = tuple(compress(self.FIELDS, map(is_not, before, self._saved)))
        self.write(db, changed if "mod" in changed else ("mod", *changed))
        if not _IN_SPEC.isdisjoint(changed):
            vars(self).pop("spec", None)

    def ended_ms(self, db: sqlite3.Connection) -> int | None:
        """Return when the job ended, or None if it has not ended.

        If nothing records that time, the time of the job's last change stands in for it.
        """
        if (action := JOB_END_ACTIONS.get(self.status)) is not None:
            id_ = job_end_id(self.id, self.since, action)
            if (entry := db.execute(FARM["place_of"], (id_,)).fetchone()) is not None:
                return int(entry[0]) >> 16
            # The entry's id contains `since`. It is not found if another part of a split farm has
            # completed the job without knowing that it was resumed.
            if self.status is JobStatus.COMPLETED and self.since > 1:
                (completed_ms,) = db.execute(JOBS["completed_ms"], (self.id,)).fetchone()
                return completed_ms or self.updated_ms
        elif self.status is JobStatus.CANCELED and self.desired is DesiredState.CANCELED:
            # The request may have been for the job's whole set, and so be older than the job.
            requested_ms = stamps.time_of(self.stamp_of("desired"))
            return min(max(requested_ms, self.created_ms), self.updated_ms)
        return self.updated_ms if self.status in ENDED_STATUSES else None

    def record(self, db: sqlite3.Connection) -> Job:
        return self._record(
            Job,
            spec=self.spec,
            error=self.error if self.status is JobStatus.FAILED else None,
            warnings=self.notices or tuple(map(said, self.warnings)),
            tally=self.tally,
            frames=self.frame_count(db),
            conditions=self.conditions,
            dismissed=self.dismissed >= self.epoch,
            deleted_ms=stamps.time_of(self.stamp_of("deleted")) if self.deleted else None,
            ended_ms=self.ended_ms(db),
        )

    def blocks(self, db: sqlite3.Connection, worker: WorkerId, task_type: str) -> bool:
        values = (self.id, worker, task_type, self.requeued)
        return db.execute(JOBS["is_blocked"], values).fetchone() is not None

    def task(self, db: sqlite3.Connection, no: int) -> TaskRow | None:
        stored = db.execute(layout(TaskRow).select, (self.id, no)).fetchone()
        return None if stored is None else TaskRow(self, stored)


class TaskRow(schema.Tasks, LoadedRow):
    """The row of a task. Load it with `JobRow.task`, since saving it updates the job's counts."""

    def __init__(self, job: JobRow, stored: Sequence[Any]) -> None:
        super().__init__(stored)
        self.job, self.key = job, TaskKey(job.id, self.no)
        self._tally_key, self.last_status = self.tally_key(), self.status(job.status)

    def set_activity(self, activity: str, cause: Cause = Cause.OTHER) -> None:
        self.activity, self.repeats_test = activity, cause is Cause.TEST_REPEATED

    def begin_round(self, now_ms: int) -> None:
        """Date the task's last requeue to now, so that its earlier result no longer counts."""
        self.since = max(now_ms, self.since + 1, self.stopped)

    def is_untried(self) -> bool:
        return self.state is TaskState.WAITING and self.attempt is None and not self.failed_at

    def is_assignable(self, *, while_paused: bool = False) -> bool:
        is_paused = self.job.status in (JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED)
        is_wanted = self.job.status in SCHEDULABLE or (while_paused and is_paused)
        return is_wanted and self.job.delete_requested_ms is None and self.tally_key() == "ready"

    def was_failed_by(self, db: sqlite3.Connection, worker: WorkerId) -> bool:
        return bool(db.execute(TASKS["has_failed"], (*self.key, worker, self.epoch)).fetchone())

    def tally_key(self) -> str:
        """Return which of the job's task counts includes this task, such as "ready" or "done".

        Returns "" if the task waits for other tasks.
        """
        if self.state is not TaskState.WAITING:
            return self.state.name.lower()
        if self.attempt is not None:
            return "active"
        return "ready" if self.unmet == 0 else ""

    def status(self, job: JobStatus) -> TaskStatus:
        leased = self.attempt is not None
        return task_status(state=self.state, leased=leased, failed_workers=self.failed_at, job=job)

    def save(self, db: sqlite3.Connection, mod: int) -> bool:
        """Save the row and update the job's tally; return whether the task has become ready."""
        before, now = self._tally_key, self.tally_key()
        if before != now:
            self.job.count(before, self.steps, self.counted, -1)
            self.job.count(now, self.steps, self.counted, 1)
        self._tally_key, self.mod, self.ready = now, mod, int(now == "ready")
        if before == "done" != now:
            self.away = 0
            self.write(db, ("away",))
        self.write(db, _TASK_CHANGES)
        return now == "ready" != before

    def lease_event(
        self, worker: WorkerId, attempt: AttemptId, started_ms: int
    ) -> events.TaskLeaseChanged:
        return events.TaskLeaseChanged(
            worker=worker, task=self.key, attempt=attempt, name=self.name, steps_total=self.steps,
            role=self.role, frames=self.frames, started_ms=started_ms,
        )  # fmt: skip

    def record(self, commands: bytes = b"[]") -> Task:
        return self._record(
            Task, key=self.key, status=self.last_status, commands=commands, steps_total=self.steps,
            steps_done=self.steps if self.state is TaskState.DONE else 0,
            created_ms=self.job.created_ms,
        )  # fmt: skip


class WorkerRow(schema.Workers, LoadedRow):
    @property
    def request(self) -> StatusRequest | None:
        """The status that people last requested, even if the worker has reached it by now."""
        status = self.requested_status
        return StatusRequest(status=status, is_lazy=self.lazy) if status else None

    def set_request(self, request: StatusRequest | None, stamp: bytes) -> None:
        request = request or StatusRequest(status=WorkerStatus.NEW)
        self.requested_status, self.lazy = request.status, request.is_lazy
        self.requested_stamp = stamp

    def open_request(self) -> StatusRequest | None:
        """Return the requested status, or None if the worker has already reached it.

        A fulfilled request stays stored, since the worker may have another status in another part
        of a split farm.
        """
        request = self.request
        return None if request is None else request_after_change(self.status, request)

    def save(self, db: sqlite3.Connection) -> None:
        self.write(db, tuple(self.FIELDS))

    def record(self) -> Worker:
        return self._record(
            Worker,
            requested=self.open_request(),
            requested_ms=stamps.time_of(self.requested_stamp),
            status_set_ms=stamps.time_of(self.stamp_of("status")),
            sleep_set_ms=stamps.time_of(self.stamp_of("sleep")),
        )

"""Rows of jobs, tasks and workers: loads them, saves changes, and converts them to records.

Only `TaskRow.save` updates a job's tally: it moves the task from its previous state to its new one.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from typing import Any, Final

import msgspec

from flamenco_p2p.farm import stamps
from flamenco_p2p.farm.decisions import Envelope
from flamenco_p2p.farm.files import Checkout
from flamenco_p2p.farm.ids import AttemptId, JobId, NodeId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import NO_CONDITIONS, Conditions, Job, JobSpec, Link, Overrides, Tally
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskState, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import InstalledBlender, SleepSchedule, StatusRequest, Worker
from flamenco_p2p.rules.jobs.blender_needs import parse_needs
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, job_status, task_status
from flamenco_p2p.rules.journal import (
    JOB_END_ACTIONS,
    MAX_ENTRIES,
    job_end_id,
    journal_action,
)
from flamenco_p2p.rules.workers.worker_status import request_after_change
from flamenco_p2p.store.database import queries

JOBS = queries("jobs")
JOURNAL = queries("journal")
TASKS = queries("tasks")
WORKERS = queries("workers")

_blenders = msgspec.json.Decoder(tuple[InstalledBlender, ...])
_schedule = msgspec.json.Decoder(SleepSchedule)
_checkout = msgspec.json.Decoder(Checkout)
_overrides = msgspec.json.Decoder(Overrides)
_warnings = msgspec.json.Decoder(tuple[str, ...])


def format_json(value: Checkout | Overrides | tuple[str, ...] | None) -> str:
    """Return the stored form of a job's transferred files, overrides or warnings; "" for none."""
    return msgspec.json.encode(value).decode() if value else ""


class JobRow:
    """A job's row, for the only writing thread."""

    def __init__(self, job_id: JobId, columns: tuple[Any, ...]) -> None:
        self.id = job_id
        self.mod = 0  # log index of its last change; 0: it was only read
        (
            name, type_, settings, metadata, platform, submitter, owner, comment, zone, shaman_id,
            blender, checkout, created, tag, tag_stamp,
            desired, desired_stamp, priority, priority_stamp, deleted, deleted_stamp,
            overrides, overrides_stamp, warnings, complete, deletion,
            epoch, requeued, started, given_up, since, dismissed,
            after_jobs, not_before, max_machines, limits,
            activity, updated, slices, arrived, status,
            *tally, steps_total, steps_done,
        ) = columns  # fmt: skip
        self.created_ms: int = created
        self.desired = DesiredState(desired)
        self.desired_stamp: bytes = desired_stamp
        self.priority: int = priority
        self.priority_stamp: bytes = priority_stamp
        self.tag = TagId(tag) if tag is not None else None
        self.tag_stamp: bytes = tag_stamp
        self.deleted = bool(deleted)
        self.deleted_stamp: bytes = deleted_stamp
        self.overrides = _overrides.decode(overrides) if overrides else {}
        self.overrides_stamp: bytes = overrides_stamp
        self.complete = bool(complete)
        self.delete_requested_ms: int | None = deletion
        self.epoch: int = epoch
        self.requeued: int = requeued
        self.started: int = started
        self.given_up: int = given_up
        self.since: int = since
        self.dismissed: int = dismissed
        self.conditions = parse_conditions((after_jobs, not_before, max_machines, limits))
        self.activity: str = activity
        self.updated_ms: int = updated
        self.slices: int = slices
        self.arrived: int = arrived
        self.status = JobStatus(status)
        self.last_announced: JobStatus | None = self.status if self.complete else None
        names = ("total", "ready", "active", "done", "failed", "canceled")
        self.tally: dict[str, int] = dict(zip(names, tally, strict=True))
        self.steps_total: int = steps_total
        self.steps_done: int = steps_done
        blender_need, device_need = parse_needs(blender)
        self.spec = JobSpec(
            name=name, type=type_, priority=self.priority, settings=settings,
            metadata=msgspec.json.decode(metadata, type=dict[str, str]),
            submitter_platform=platform, submitter=submitter, owner=owner, comment=comment,
            time_zone=zone, shaman_checkout_id=shaman_id,
            worker_tag=self.tag,
            blender=blender_need, device=device_need,
            checkout=_checkout.decode(checkout) if checkout else None,
            desired=self.desired, overrides=self.overrides,
            warnings=_warnings.decode(warnings) if warnings else (),
        )  # fmt: skip

    @classmethod
    def load(cls, db: sqlite3.Connection, job_id: JobId) -> JobRow | None:
        """Return the job's row, or None."""
        columns = db.execute(JOBS["for_apply"], (job_id,)).fetchone()
        return None if columns is None else cls(job_id, columns)

    def derive_status(self) -> JobStatus:
        """Return the status that follows from the other columns."""
        return job_status(
            complete=self.complete,
            desired=DesiredState.CANCELED if self.deleted else self.desired,
            failed=self.given_up >= self.since,
            started=self.started >= self.requeued,
            tally=Tally(**self.tally),
        )

    def save(self, db: sqlite3.Connection) -> None:
        """Save the row."""
        t = self.tally
        db.execute(
            JOBS["save"],
            (
                self.mod, self.desired, self.desired_stamp, self.priority, self.priority_stamp,
                self.tag, self.tag_stamp, self.deleted, self.deleted_stamp,
                format_json(self.overrides), self.overrides_stamp, self.complete,
                self.delete_requested_ms, self.epoch, self.requeued, self.started, self.given_up,
                self.since, self.dismissed, self.activity, self.updated_ms, self.slices,
                self.arrived, self.status,
                t["total"], t["ready"], t["active"], t["done"], t["failed"], t["canceled"],
                self.steps_total, self.steps_done, self.id,
            ),
        )  # fmt: skip

    def ended_ms(self, db: sqlite3.Connection) -> int | None:
        """Return when the job ended, if it has; its last change if nothing else tells the time."""
        if (action := JOB_END_ACTIONS.get(self.status)) is not None:
            id_ = job_end_id(self.id, self.since, action)
            if (entry := db.execute(JOURNAL["place_of"], (id_,)).fetchone()) is not None:
                return int(entry[0]) >> 16
        elif self.status is JobStatus.CANCELED and self.desired is DesiredState.CANCELED:
            return min(stamps.time_of(self.desired_stamp), self.updated_ms)
        return self.updated_ms if self.status in ENDED_STATUSES else None

    def record(self, db: sqlite3.Connection) -> Job:
        """Return the farm's record of the job."""
        # These values may have changed since the spec was loaded.
        spec = msgspec.structs.replace(
            self.spec, priority=self.priority, desired=self.desired, worker_tag=self.tag,
            overrides=self.overrides,
        )  # fmt: skip
        return Job(
            id=self.id, spec=spec, status=self.status, priority=self.priority,
            desired=self.desired, tally=Tally(**self.tally), created_ms=self.created_ms,
            updated_ms=self.updated_ms, activity=self.activity, steps_total=self.steps_total,
            steps_done=self.steps_done, epoch=self.epoch, requeued=self.requeued,
            complete=self.complete, delete_requested_ms=self.delete_requested_ms,
            deleted_ms=stamps.time_of(self.deleted_stamp) if self.deleted else None,
            dismissed=self.dismissed >= self.epoch, conditions=self.conditions,
            ended_ms=self.ended_ms(db),
        )  # fmt: skip


class TaskRow(msgspec.Struct, eq=False):
    """A task's row, for the only writing thread; from `name` to `failed_at` as in `for_apply`."""

    job: JobRow
    no: int
    name: str
    type: str
    priority: int
    steps: int
    since: int
    epoch: int
    state: TaskState
    done: bytes | None
    lost: int
    stopped: int
    stopped_as: TaskState
    worker: WorkerId | None
    attempt: AttemptId | None
    activity: str
    updated_ms: int
    touched_ms: int | None
    before: int
    unmet: int
    failed_at: int
    last_status: TaskStatus = TaskStatus.QUEUED
    _tally_key: str = ""

    def __post_init__(self) -> None:
        self.state, self.stopped_as = TaskState(self.state), TaskState(self.stopped_as)
        self._tally_key, self.last_status = self.tally_key(), self.status(self.job.status)

    @classmethod
    def load(cls, db: sqlite3.Connection, job: JobRow, no: int) -> TaskRow | None:
        """Return the task's row, or None."""
        columns = db.execute(TASKS["for_apply"], (job.id, no)).fetchone()
        return None if columns is None else cls(job, no, *columns)

    @property
    def key(self) -> TaskKey:
        """The task's key in the farm."""
        return TaskKey(self.job.id, self.no)

    def begin_round(self, now_ms: int) -> None:
        """Start a new round of the task, so that its earlier result no longer counts."""
        self.since = max(now_ms, self.since + 1, self.stopped)

    def stop(self, state: TaskState, now_ms: int) -> None:
        """Record that a person has canceled or failed the task."""
        self.stopped, self.stopped_as, self.lost = max(now_ms, self.since + 1), state, 0

    def is_untried(self) -> bool:
        """Return whether no worker has tried the task in its present round."""
        return self.state is TaskState.WAITING and self.attempt is None and not self.failed_at

    def tally_key(self) -> str:
        """Return the tally in which the task counts; "" if it waits for others."""
        if self.state is not TaskState.WAITING:
            return self.state.name.lower()
        if self.attempt is not None:
            return "active"
        return "ready" if self.unmet == 0 else ""

    def status(self, job: JobStatus) -> TaskStatus:
        """Return the task's status in a job with this status."""
        return task_status(
            state=self.state,
            leased=self.attempt is not None,
            failed_workers=self.failed_at,
            job=job,
        )

    def save(self, db: sqlite3.Connection, mod: int) -> bool:
        """Save the row and update the job's tally; return whether the task has become ready."""
        before, now = self._tally_key, self.tally_key()
        if before != now:
            tally = self.job.tally
            if before:
                tally[before] -= 1
            if now:
                tally[now] += 1
            if before == "done":
                self.job.steps_done -= self.steps
            if now == "done":
                self.job.steps_done += self.steps
            self._tally_key = now
        db.execute(
            TASKS["save"],
            (
                mod, self.since, self.epoch, self.state, self.done, self.lost, self.stopped,
                self.stopped_as, self.worker, self.attempt, self.activity, self.updated_ms,
                self.touched_ms, self.before, self.unmet, self.failed_at, now == "ready",
                self.state is TaskState.DONE, self.job.id, self.no,
            ),
        )  # fmt: skip
        return now == "ready" and before != "ready"


class WorkerRow:
    """A worker's row, for the only writing thread."""

    def __init__(self, worker_id: WorkerId, columns: tuple[Any, ...]) -> None:
        self.id = worker_id
        self.mod = 0  # log index of its last change; 0: it was only read
        self.secret_digest: bytes
        self.platform: str
        self.name: str
        self.address: str
        self.software: str
        self.node: NodeId | None
        self.stamp: bytes
        self.status_stamp: bytes
        self.requested_stamp: bytes
        self.tags_stamp: bytes
        self.sleep_stamp: bytes
        self.deleted_ms: int | None
        self.updated_ms: int
        (
            self.secret_digest, self.platform, self.name, self.address, self.software, types,
            can_restart, blenders, can_fetch, self.node, self.stamp, status, self.status_stamp,
            requested, lazy, self.requested_stamp, tags, self.tags_stamp, sleep, self.sleep_stamp,
            self.deleted_ms, self.updated_ms,
        ) = columns  # fmt: skip
        self.task_types = tuple(t for t in str(types).split(",") if t)
        self.can_restart = bool(can_restart)
        self.can_fetch = bool(can_fetch)
        self.blenders = _blenders.decode(blenders)
        self.status = WorkerStatus(status)
        self.requested = (
            StatusRequest(status=WorkerStatus(requested), is_lazy=bool(lazy)) if requested else None
        )
        self.tags = frozenset(TagId(tags[at : at + 16]) for at in range(0, len(tags), 16))
        self.sleep = _schedule.decode(sleep) if sleep else None

    @classmethod
    def load(cls, db: sqlite3.Connection, worker_id: WorkerId) -> WorkerRow | None:
        """Return the worker's row, or None."""
        columns = db.execute(WORKERS["for_apply"], (worker_id,)).fetchone()
        return None if columns is None else cls(worker_id, columns)

    def save(self, db: sqlite3.Connection) -> None:
        """Save the row."""
        requested = self.requested
        db.execute(
            WORKERS["save"],
            (
                self.mod, self.name, self.address, self.software, ",".join(self.task_types),
                self.can_restart, msgspec.json.encode(self.blenders), self.can_fetch, self.node,
                self.stamp,
                self.status, self.status_stamp, requested.status if requested else "",
                requested.is_lazy if requested else False, self.requested_stamp,
                b"".join(sorted(self.tags)), self.tags_stamp,
                "" if self.sleep is None else msgspec.json.encode(self.sleep).decode(),
                self.sleep_stamp, self.deleted_ms, self.updated_ms, self.id,
            ),
        )  # fmt: skip

    def open_request(self, *, last_write_wins: bool) -> StatusRequest | None:
        """Return the requested status; None if the worker has it.

        The request stays stored, since the worker may have another status in another branch of
        history. Without `last_write_wins` (see `UnitOfWork`) a stored request is always open.
        """
        if self.requested is None or not last_write_wins:
            return self.requested
        return request_after_change(self.status, self.requested)

    def record(self, *, last_write_wins: bool) -> Worker:
        """Return the farm's record of the worker; see `open_request`."""
        requested = self.open_request(last_write_wins=last_write_wins)
        return Worker(
            id=self.id, name=self.name, secret_digest=self.secret_digest, platform=self.platform,
            address=self.address, software=self.software, task_types=self.task_types,
            status=self.status, requested=requested, can_restart=self.can_restart,
            updated_ms=self.updated_ms, blenders=self.blenders, can_fetch=self.can_fetch,
            node=self.node, tags=self.tags, status_set_ms=stamps.time_of(self.status_stamp),
            sleep=self.sleep, sleep_set_ms=stamps.time_of(self.sleep_stamp),
            requested_ms=stamps.time_of(self.requested_stamp), deleted_ms=self.deleted_ms,
        )  # fmt: skip


# --- The columns of a job's conditions: a register for each one.

_LINK_BYTES: Final = 17  # a job's id, and whether it is frame by frame


def parse_conditions(columns: Sequence[Any]) -> Conditions:
    """Return the conditions in `after_jobs`, `not_before`, `max_machines` and `limits`."""
    if not any(columns):
        return NO_CONDITIONS
    after, not_before_ms, max_machines, limits = columns
    links = (after[at : at + _LINK_BYTES] for at in range(0, len(after), _LINK_BYTES))
    return Conditions(
        after=tuple(Link(JobId(link[:-1]), bool(link[-1])) for link in links),
        not_before_ms=not_before_ms,
        max_machines=max_machines,
        limits=tuple(filter(None, limits.split(","))),
    )


def format_conditions(conditions: Conditions) -> tuple[bytes, int, int, str]:
    """Return what `parse_conditions` reads."""
    after = b"".join(link.job + bytes([link.by_frame]) for link in conditions.after)
    return after, conditions.not_before_ms, conditions.max_machines, ",".join(conditions.limits)


def write_line(
    db: sqlite3.Connection, mod: int, stamp: bytes, hlc: int, envelope: Envelope, level: int
) -> None:
    """Write the journal entry of an applied decision, if it has one. `hlc`: its time of day."""
    action = journal_action(envelope.decision, level, by_person=envelope.asker is not None)
    if action is None:
        return
    requester = envelope.asker or Requester("", "")
    name, submitter = db.execute(JOURNAL["name_of"], (action.about,)).fetchone() or ("", "")
    claimed = requester.name or (submitter if action.deed == "submitted" else "")
    texts = (
        claimed,
        requester.place,
        action.deed,
        action.about,
        action.name or name,
        action.detail,
    )
    db.execute(JOURNAL["insert"], (stamp, mod, hlc, *texts))


def write_job_end(db: sqlite3.Connection, mod: int, hlc: int, job: JobRow) -> None:
    """Write that a job has ended, if it has done so by itself; once per round."""
    if (action := JOB_END_ACTIONS.get(job.status)) is not None and not job.deleted:
        id_ = job_end_id(job.id, job.since, action)
        texts = ("", "", action, job.id, job.spec.name, "")
        db.execute(JOURNAL["insert"], (id_, mod, hlc, *texts))


def forget_oldest(db: sqlite3.Connection) -> None:
    """Delete the entries beyond `MAX_ENTRIES`."""
    db.execute(JOURNAL["forget_oldest"], (MAX_ENTRIES,))

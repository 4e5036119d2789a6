"""The table of held work: which worker has which tasks, for what purpose, and how firmly.

    CHOSEN ────▶ CONFIRMED ────▶ LOST ────▶ ENDED
      ▲ ▼
    RESERVED

Its tasks are taken out of the *index* of `ready_tasks`. There are three ways to give it up:

- `withdraw`, before it is confirmed, puts its first task back there.
- `end_lease`, however the attempt has ended; an event tells the index if the task is ready again.
- `end` is for extra work, which has taken nothing out.

It stays `LOST` while its worker may still report a batch. Then the rest of that is put back, too.

The farm's data knows only the first task of a confirmed hold: its *lease*. Every node follows the
leases by events, in `live_state`. All the rest exists only in the manager's memory.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum, auto
from typing import Any, Final, NamedTuple

from msgspec import UNSET, Struct, field

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobRemoved, TaskChanged, WorkerChanged
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment, FrameProgress, Job
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.rules.frames.batches import LONG_FRAME_S
from flamenco_p2p.wire.tasks import TaskUpdate

RESERVED_S: Final = 12.0
"""A reservation expires after this time. Workers renew it much sooner."""
REPORT_S: Final = 10.0
"""How long a lost batch waits for its worker to report the finished frames."""

QueuePosition = tuple[int, int]  # (-priority, number): the smallest is given out first


class Candidate(NamedTuple):
    """A task that was taken out of the index. `again`: the worker has failed it before."""

    job: JobId
    type: str
    position: QueuePosition
    again: bool = False

    @property
    def task(self) -> TaskKey:
        return TaskKey(self.job, self.position[1])


class Stage(Enum):
    CHOSEN = auto()  # the manager is about to assign or reserve it
    RESERVED = auto()  # it follows the worker's present task; the worker may have begun it
    CONFIRMED = auto()  # the worker may run it and report
    LOST = auto()  # nobody else gets its batch until the worker has reported the finished frames
    ENDED = auto()  # no longer in the table


class Hold(Struct, eq=False):
    """A worker's attempt at a task. Subclasses are holds for other purposes."""

    worker: WorkerId
    task: TaskKey
    attempt: AttemptId
    stage: Stage = Stage.CHOSEN
    chosen: Candidate | None = None  # None: not from this node's index
    batch: dict[TaskKey, Candidate] = field(default_factory=dict)  # its other unfinished tasks
    offer: Assignment | None = None  # the assignment, if it was made before the decision
    after: TaskKey | None = None  # the task that it is reserved to follow
    expiry: asyncio.TimerHandle | None = None  # of this stage

    # From its confirmation on, as far as this node knows:
    name: str = ""
    confirmed_s: float = math.inf  # by the steady clock
    started_ms: int = 0  # moved forward by suspensions
    suspended_ms: int | None = None  # since when a person needs the machine
    last_report_ms: int = 0
    last_progress_ms: int = 0
    steps_total: int = 0
    steps_done: int = 0
    steps_ms: int = 0  # how long these took
    activity: str = ""
    frame: FrameProgress | None = None

    def awaited_tasks(self) -> dict[TaskKey, Candidate] | None:
        """Return the batch for the stage `LOST`; None if there is no report to wait for."""
        if not self.batch or self.chosen is None:
            return self.batch or None
        return self.batch | {self.task: self.chosen}  # the first frame is probably finished

    def note_only_first_task(self) -> None:
        """Note that the worker gets an assignment without the batch."""

    def note_report(self, update: TaskUpdate) -> None:
        """Restart the timeouts. Workers also report while their programs do nothing."""
        self.last_report_ms = clock.now_ms()
        if update.log or update.frame or update.steps_completed not in (UNSET, self.steps_done):
            self.last_progress_ms = self.last_report_ms


class Range(Hold, eq=False):
    """Neighbouring slices of an image, which have one result; see `images`."""

    slices: int = 0  # 0: not timed

    def note_only_first_task(self) -> None:
        self.slices = 0  # else its machine would seem many times as fast

    def awaited_tasks(self) -> dict[TaskKey, Candidate] | None:
        return self.batch if self.stage is Stage.CONFIRMED else None  # never begun in advance


class Extra(Hold, eq=False):
    """Work that only borrows a task's commands: it has no lease, and keeps the task from nobody."""


class Holds:
    """All holds. Only this class changes their stages and batches."""

    def __init__(self) -> None:
        self._by_worker: dict[WorkerId, list[Hold]] = {}
        self._by_task: dict[TaskKey, list[Hold]] = {}
        self._in_batch: dict[TaskKey, Hold] = {}
        self.leases: dict[TaskKey, Hold] = {}
        self.extras: dict[WorkerId, Extra] = {}
        self.unbatched: set[TaskKey] = set()  # left behind a long frame, so they may be long, too
        self.put_back: Callable[[Candidate], None] = lambda _: None  # into the index
        self.extra_changed: Callable[[WorkerId], None] = lambda _: None

    def __iter__(self) -> Iterator[Hold]:
        return iter([hold for holds in self._by_worker.values() for hold in holds])

    def at(self, task: TaskKey) -> Sequence[Hold]:
        """Return the holds that begin with a task, the oldest first."""
        return tuple(self._by_task.get(task, ()))

    def _of(self, worker: WorkerId, stage: Stage) -> list[Hold]:
        return [hold for hold in self._by_worker.get(worker, ()) if hold.stage is stage]

    def find(self, worker: WorkerId, task: TaskKey, attempt: AttemptId | None) -> Hold | None:
        """Return the confirmed hold that a worker's request is about."""
        for hold in self._of(worker, Stage.CONFIRMED):
            if hold.task == task and attempt in (None, hold.attempt):
                return hold
        return None

    def lease_of(self, worker: WorkerId | None, task: TaskKey) -> Hold | None:
        lease = self.leases.get(task)
        return lease if lease is not None and lease.worker == worker else None

    def leases_of(self, worker: WorkerId) -> list[Hold]:
        """Return a worker's leases, the oldest first."""
        return [hold for hold in self._of(worker, Stage.CONFIRMED) if not isinstance(hold, Extra)]

    def reserved_for(self, worker: WorkerId) -> Hold | None:
        return next(iter(self._of(worker, Stage.RESERVED)), None)

    def workers_on(self, job: JobId) -> set[WorkerId]:
        return {lease.worker for lease in self.leases.values() if lease.task.job == job}

    def is_taken(self, task: TaskKey) -> bool:
        """Return whether a task is held. An index that was read anew has such tasks, too."""
        return task in self._in_batch or any(
            hold.stage is not Stage.LOST and not isinstance(hold, Extra) for hold in self.at(task)
        )

    def count_waiting(self, job: Job) -> int:
        """Return how many of a job's ready tasks are in no batch."""
        return job.tally.ready - sum(len(hold.batch) for hold in self if hold.task.job == job.id)

    # --- getting work

    def add(self, hold: Hold) -> None:
        self._by_worker.setdefault(hold.worker, []).append(hold)
        self._by_task.setdefault(hold.task, []).append(hold)

    def add_extra(self, extra: Extra) -> None:
        """Add and confirm extra work. A worker has at most one."""
        self.end(self.extras.get(extra.worker))
        self.add(extra)
        self._confirm(extra)
        self.extras[extra.worker] = extra
        self.extra_changed(extra.worker)

    def add_batch(self, hold: Hold, tasks: Iterable[Candidate]) -> None:
        """Add tasks to a hold. They replace a lost batch that began with the same task."""
        for earlier in self.at(hold.task):
            self.release_batch(earlier)
        hold.batch = {one.task: one for one in tasks}
        self._in_batch |= dict.fromkeys(hold.batch, hold)

    def reserve(self, hold: Hold, after: TaskKey) -> None:
        """Reserve a worker's next task, or renew the reservation."""
        _set_stage(hold, Stage.RESERVED)
        hold.after = after
        hold.expiry = asyncio.get_running_loop().call_later(RESERVED_S, self.withdraw, hold)

    def claim_reserved(self, worker: WorkerId) -> Hold | None:
        """Return a worker's reserved hold, which the caller must assign or withdraw."""
        if (hold := self.reserved_for(worker)) is not None:
            _set_stage(hold, Stage.CHOSEN)
        return hold

    def begin_lease(self, worker: WorkerId, task: TaskKey, attempt: AttemptId) -> Hold:
        """Confirm an attempt that the farm has assigned; another manager may have chosen it."""
        hold = next((one for one in self.at(task) if one.attempt == attempt), None)
        if hold is None:
            self.add(hold := Hold(worker, task, attempt))
        self._remove_from_batch(task)
        self._confirm(hold)
        self.leases[task] = hold
        return hold

    def _confirm(self, hold: Hold) -> None:
        _set_stage(hold, Stage.CONFIRMED)
        hold.confirmed_s = clock.steady_s()
        hold.started_ms = hold.last_progress_ms = clock.now_ms()
        self._by_worker[hold.worker].sort(key=lambda one: one.confirmed_s)

    # --- losing work

    def withdraw(self, hold: Hold | None, *, put_back: bool = True) -> None:
        """Take back a hold, unless it has been confirmed."""
        if hold is not None and hold.stage in (Stage.CHOSEN, Stage.RESERVED):
            self._lose(hold)
            if put_back and hold.chosen is not None:
                self.put_back(hold.chosen)

    def withdraw_reserved(self, worker: WorkerId) -> None:
        self.withdraw(self.reserved_for(worker))

    def end_lease(self, task: TaskKey) -> Hold | None:
        if (lease := self.leases.pop(task, None)) is not None:
            self._lose(lease)
        return lease

    def _lose(self, hold: Hold) -> None:
        if (awaited := hold.awaited_tasks()) is not None:
            hold.batch = awaited
            _set_stage(hold, Stage.LOST)
            self._in_batch |= dict.fromkeys(hold.batch, hold)
            hold.expiry = asyncio.get_running_loop().call_later(REPORT_S, self.end, hold)
        else:
            self.end(hold)

    def end_lost(self, worker: WorkerId) -> None:
        """Stop waiting for a worker's reports."""
        for hold in self._of(worker, Stage.LOST):
            self.end(hold)

    def end(self, hold: Hold | None) -> None:
        """Remove a hold that has no lease."""
        if hold is None or hold.stage is Stage.ENDED:
            return
        _set_stage(hold, Stage.ENDED)
        self.release_batch(hold)
        _remove(self._by_worker, hold.worker, hold)
        _remove(self._by_task, hold.task, hold)
        if isinstance(hold, Extra):
            del self.extras[hold.worker]
            self.extra_changed(hold.worker)

    def release_batch(self, hold: Hold) -> None:
        """Give the unfinished tasks of a batch to other workers."""
        if clock.steady_s() - hold.confirmed_s >= LONG_FRAME_S:
            self.unbatched.update(hold.batch)
        left, hold.batch = hold.batch, {}
        for task, candidate in left.items():
            self._in_batch.pop(task, None)
            self.put_back(candidate)

    def _remove_from_batch(self, task: TaskKey) -> None:
        if (hold := self._in_batch.pop(task, None)) is not None:
            del hold.batch[task]

    def reset(self) -> None:
        """Forget all leases and batches, as the events that end them may have been missed."""
        for hold in self:
            self.release_batch(hold)
        while self.leases:
            self.end(self.leases.popitem()[1])

    def on_event(self, event: TaskChanged | WorkerChanged | JobRemoved) -> None:
        """Stop waiting for reports, but only after the other events of the same decision."""
        match event:
            case TaskChanged(key=key, status=TaskStatus.COMPLETED):
                self._remove_from_batch(key)
                self.unbatched.discard(key)
                for hold in self.at(key):
                    asyncio.get_running_loop().call_soon(self._after_completion, hold)
            case WorkerChanged(worker=worker) if worker.status is not WorkerStatus.AWAKE:
                asyncio.get_running_loop().call_soon(self._after_leaving, worker.id)
            case JobRemoved(job=job):
                for hold in (one for one in self if one.task.job == job):
                    self.release_batch(hold)
                self.unbatched = {key for key in self.unbatched if key.job != job}
            case _:
                pass

    def _after_completion(self, hold: Hold) -> None:
        self._remove_from_batch(hold.task)  # the hold may have been lost meanwhile
        self.release_batch(hold)
        if hold.stage is Stage.LOST:
            self.end(hold)

    def _after_leaving(self, worker: WorkerId) -> None:
        self.withdraw_reserved(worker)
        self.end_lost(worker)


def _set_stage(hold: Hold, stage: Stage) -> None:
    if hold.expiry is not None:
        hold.expiry.cancel()
    hold.stage, hold.expiry = stage, None


def _remove(index: dict[Any, list[Hold]], key: object, hold: Hold) -> None:
    index[key].remove(hold)
    if not index[key]:
        del index[key]

"""The table of claims: which worker has which tasks, for what purpose, and how firmly.

    CHOSEN ────▶ CONFIRMED ────▶ LOST ────▶ ENDED
      ▲ ▼
    RESERVED

A *claim* records that a worker has some tasks. These tasks are taken out of the *index* of ready
tasks (`ready_tasks`). A claim can be given up in three ways:

- `withdraw` takes back a claim that is not confirmed yet, and returns its first task to the index.
- `end_lease` ends a confirmed claim, however its attempt has ended. If the task is ready again, an
  event tells the index.
- `end` is for extra work, which has taken nothing out of the index.

A claim stays `LOST` while its worker may still report a batch. Afterwards the unfinished tasks of
that batch return to the index, too.

The farm's data knows only the first task of a confirmed claim: its *lease*. Every node follows the
leases by events, in `live_state`. All the rest exists only in the manager's memory.
"""

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum, auto
from typing import Any, Final, NamedTuple

from msgspec import UNSET, Struct, UnsetType, field

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobRemoved, TaskChanged, WorkerChanged
from flamenco_p2p.farm.holds import HoldOrder
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment, FrameProgress, Job, PassOrder
from flamenco_p2p.farm.kept_scenes import SceneOrder
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames.batches import LONG_FRAME_S
from flamenco_p2p.rules.jobs.estimates import MAX_COMPILING_MS
from flamenco_p2p.rules.plan.runs import BlenderId, Position
from flamenco_p2p.wire.tasks import TaskUpdate

RESERVED_S: Final = 12.0
"""A worker's next task stays reserved for this long, unless the worker renews that in time."""
REPORT_S: Final = 10.0
"""After a worker has lost a batch of frames, it has this long to report those that it finished."""


class Candidate(NamedTuple):
    """A ready task that was chosen for a worker, and taken out of the index of `ready_tasks`.

    `again` is True if the worker has failed this task before.
    """

    job: JobId
    type: str
    position: Position
    again: bool = False

    @property
    def task(self) -> TaskKey:
        return TaskKey(self.job, self.position[1])


class Stage(Enum):
    CHOSEN = auto()  # The manager is about to assign or reserve the task.
    # The task follows the worker's present task, and the worker may have begun it.
    RESERVED = auto()
    CONFIRMED = auto()  # The worker may run the task and report on it.
    # The worker has lost the task, but keeps the batch until it has reported the finished frames.
    LOST = auto()
    ENDED = auto()  # The claim is no longer in the table.


class Claim(Struct, eq=False):
    """A worker's attempt at a task. Subclasses are claims for other purposes."""

    worker: WorkerId
    task: TaskKey
    attempt: AttemptId
    stage: Stage = Stage.CHOSEN
    chosen: Candidate | None = None  # None unless this node has chosen the task.
    # These are the other unfinished tasks that the worker renders together with the first.
    batch: dict[TaskKey, Candidate] = field(default_factory=dict)
    # This is the assignment if it was prepared before the decision, as for a reserved task.
    offer: Assignment | None = None
    after: TaskKey | None = None  # A reserved claim is to follow this task of the same worker.
    expiry: asyncio.TimerHandle | None = None  # This timer ends a reserved or lost claim.
    slot: int = 0  # Above 0, the task is for a further Blender, beside the worker's first.
    is_cold: bool = False  # True if that further Blender has not shown a frame yet.
    # These fields tell the worker which frames it may copy, which raw passes to save or use, and
    # whether Cycles may keep its scene. They are UNSET until they are first sent, and never change
    # afterwards.
    hold_order: HoldOrder | UnsetType | None = UNSET
    pass_order: PassOrder | UnsetType | None = UNSET
    scene_order: SceneOrder | UnsetType | None = UNSET

    # The following fields are filled once the task is assigned, as far as this node knows them.

    name: str = ""
    role: TaskRole = TaskRole.OTHER
    frames: str = ""
    # True if the worker has signed on since it got the task, so it may have restarted.
    has_seen_sign_on: bool = False
    confirmed_s: float = math.inf  # This instant is read from the steady clock.
    # The start is moved forward by each suspension, so that suspended time is no run time.
    started_ms: int = 0
    # This much of the run time passed before this node knew the claim; the machine may have slept
    # then.
    unseen_ms: int = 0
    # While a person needs the machine, this is when the task was suspended.
    suspended_ms: int | None = None
    last_report_ms: int = 0
    # This is when the worker really last reported. `last_report_ms` may be later, as a new manager
    # resets it to restart the timeouts.
    heard_ms: int = 0
    last_progress_ms: int = 0
    steps_total: int = 0
    steps_done: int = 0
    steps_ms: int = 0  # The finished steps took this long in total.
    # True if a second attempt has written the latest lines of the task's log.
    is_interrupted_in_log: bool = False
    activity: str = ""
    frame: FrameProgress | None = None
    frame_ms: int = 0  # This is when this node received the progress in `frame`.

    @property
    def blender(self) -> BlenderId:
        return BlenderId(self.worker, self.slot)

    def seen_run_ms(self, now_ms: int) -> int:
        """Return the run time that this node has witnessed, by which a task is judged as slow."""
        return now_ms - self.started_ms - self.unseen_ms

    def awaited_tasks(self) -> dict[TaskKey, Candidate] | None:
        """Return the tasks that stay with the worker after it loses this claim, until it reports.

        Returns None if there is no report to wait for.
        """
        if not self.batch or self.chosen is None:
            return self.batch or None
        # The first task is included, as its frame is probably finished.
        return self.batch | {self.task: self.chosen}

    def note_only_first_task(self) -> None:
        """Note that the worker is told only of the claim's first task, and not of the others."""

    def begin_again(self) -> None:
        """Restart the claim's timers, as the worker gets the same assignment again.

        The attempt keeps the frames that it has saved.
        """
        self.note_only_first_task()
        self.last_report_ms = clock.now_ms()
        self.started_ms = self.last_report_ms - self.steps_ms
        self.frame, self.suspended_ms, self.unseen_ms = None, None, 0

    @property
    def compiles(self) -> str:
        """What Blender is compiling for the frame, or ""; see `FrameProgress`."""
        is_recent = clock.now_ms() - self.frame_ms < MAX_COMPILING_MS
        return (self.frame.compiles or "") if self.frame and is_recent else ""

    def note_report(self, update: TaskUpdate) -> None:
        """Restart the timeouts after a worker's report.

        Workers also report while their programs do nothing, so only new output counts as progress.
        """
        self.last_report_ms = self.heard_ms = clock.now_ms()
        if update.log or update.frame or update.steps_completed not in (UNSET, self.steps_done):
            self.last_progress_ms = self.last_report_ms


class Range(Claim, eq=False):
    """A claim on neighbouring slices of an image, which are rendered as one piece; see `images`."""

    slices: int = 0  # 0 means that this range's time is not used to measure the machine's speed.

    def note_only_first_task(self) -> None:
        # The worker renders only one of the image's slices. If that were timed as all of them, the
        # machine would seem many times as fast.
        self.slices = 0

    def awaited_tasks(self) -> dict[TaskKey, Candidate] | None:
        # A worker begins slices of an image only once they are assigned, so until then it has
        # nothing to report.
        return self.batch if self.stage is Stage.CONFIRMED else None


class Extra(Claim, eq=False):
    """A claim for extra work that only borrows a task's commands, such as a second attempt.

    It is not stored in the farm's data, and does not keep other workers from the task.
    """


class Claims:
    """The table of all work that workers have. Only this class changes a claim's stage or batch."""

    def __init__(self) -> None:
        self._by_worker: dict[WorkerId, list[Claim]] = {}
        self._by_task: dict[TaskKey, list[Claim]] = {}
        self._in_batch: dict[TaskKey, Claim] = {}
        self.leases: dict[TaskKey, Claim] = {}
        self.extras: dict[WorkerId, Extra] = {}
        # These tasks are given out singly. They were left over when a batch ended because a frame
        # took long, so they may take long, too.
        self.unbatched: set[TaskKey] = set()
        # This callback returns a task to the index of ready tasks.
        self.put_back: Callable[[Candidate], None] = lambda _: None
        self.extra_changed: Callable[[WorkerId], None] = lambda _: None

    def __iter__(self) -> Iterator[Claim]:
        return iter([claim for claims in self._by_worker.values() for claim in claims])

    def at(self, task: TaskKey) -> Sequence[Claim]:
        """Return the claims whose first task is `task`, the oldest claim first."""
        return tuple(self._by_task.get(task, ()))

    def of(self, worker: WorkerId, stage: Stage | None = None) -> list[Claim]:
        return [one for one in self._by_worker.get(worker, ()) if stage in (None, one.stage)]

    def find(self, worker: WorkerId, task: TaskKey, attempt: AttemptId | None) -> Claim | None:
        """Return the confirmed claim that a worker's request is about."""
        for claim in self.of(worker, Stage.CONFIRMED):
            if claim.task == task and attempt in (None, claim.attempt):
                return claim
        return None

    def last_of(self, worker: WorkerId, task: TaskKey) -> Claim | None:
        return next((one for one in reversed(self.at(task)) if one.worker == worker), None)

    def lease_of(self, worker: WorkerId | None, task: TaskKey) -> Claim | None:
        lease = self.leases.get(task)
        return lease if lease is not None and lease.worker == worker else None

    def leases_of(self, worker: WorkerId) -> list[Claim]:
        """Return a worker's claims on assigned tasks, the oldest first."""
        return [claim for claim in self.of(worker, Stage.CONFIRMED) if not isinstance(claim, Extra)]

    def reserved_for(self, worker: WorkerId) -> Claim | None:
        return next(iter(self.of(worker, Stage.RESERVED)), None)

    def workers_on(self, job: JobId) -> set[WorkerId]:
        return {lease.worker for lease in self.leases.values() if lease.task.job == job}

    def is_taken(self, task: TaskKey) -> bool:
        """Return whether some worker has a claim on a task.

        The index of ready tasks may still list such a task after it was read anew.
        """
        return task in self._in_batch or any(
            claim.stage is not Stage.LOST and not isinstance(claim, Extra)
            for claim in self.at(task)
        )

    def count_waiting(self, job: Job) -> int:
        """Return how many of a job's ready tasks are not part of any worker's batch."""
        return job.tally.ready - sum(len(claim.batch) for claim in self if claim.task.job == job.id)

    def count_unreserved(self, job: Job) -> int:
        """Return how many of the waiting tasks are not reserved to follow a worker's task."""
        reserved = sum(one.stage is Stage.RESERVED and one.task.job == job.id for one in self)
        return self.count_waiting(job) - reserved

    # --- getting work

    def add(self, claim: Claim) -> None:
        self._by_worker.setdefault(claim.worker, []).append(claim)
        self._by_task.setdefault(claim.task, []).append(claim)

    def add_extra(self, extra: Extra) -> None:
        """Add and confirm a worker's extra work, and end any extra work that it had before."""
        self.end(self.extras.get(extra.worker))
        self.add(extra)
        self._confirm(extra)
        self.extras[extra.worker] = extra
        self.extra_changed(extra.worker)

    def add_batch(self, claim: Claim, tasks: Iterable[Candidate]) -> None:
        """Add further tasks to a claim, and release any earlier batch with the same first task."""
        for earlier in self.at(claim.task):
            self.release_batch(earlier)
        claim.batch = {one.task: one for one in tasks}
        self._in_batch |= dict.fromkeys(claim.batch, claim)

    def reserve(self, claim: Claim, after: TaskKey) -> None:
        """Reserve a worker's next task, or renew the reservation."""
        _set_stage(claim, Stage.RESERVED)
        claim.after = after
        claim.expiry = asyncio.get_running_loop().call_later(RESERVED_S, self.withdraw, claim)

    def take_reserved(self, worker: WorkerId) -> Claim | None:
        """Return a worker's reserved claim, which the caller must assign or withdraw."""
        if (claim := self.reserved_for(worker)) is not None:
            _set_stage(claim, Stage.CHOSEN)
        return claim

    def begin_lease(self, worker: WorkerId, task: TaskKey, attempt: AttemptId) -> Claim:
        """Confirm an attempt that the farm has assigned, even if another manager has chosen it."""
        claim = next((one for one in self.at(task) if one.attempt == attempt), None)
        # A second attempt can take the task over from the first worker.
        extra = claim if isinstance(claim, Extra) else None
        self.end(extra)
        if claim is None or extra:
            self.add(claim := Claim(worker, task, attempt))
        self._remove_from_batch(task)
        self._confirm(claim)
        if extra:
            claim.started_ms, claim.frame = extra.started_ms, extra.frame
        self.leases[task] = claim
        return claim

    def _confirm(self, claim: Claim) -> None:
        _set_stage(claim, Stage.CONFIRMED)
        claim.confirmed_s = clock.steady_s()
        claim.started_ms = claim.last_progress_ms = clock.now_ms()
        self._by_worker[claim.worker].sort(key=lambda one: one.confirmed_s)

    # --- losing work

    def withdraw(self, claim: Claim | None, *, put_back: bool = True) -> None:
        """Take back a claim that is only chosen or reserved; a confirmed claim stays."""
        if claim is not None and claim.stage in (Stage.CHOSEN, Stage.RESERVED):
            self._lose(claim)
            if put_back and claim.chosen is not None:
                self.put_back(claim.chosen)

    def withdraw_reserved(self, worker: WorkerId) -> None:
        self.withdraw(self.reserved_for(worker))

    def end_lease(self, task: TaskKey) -> Claim | None:
        if (lease := self.leases.pop(task, None)) is not None:
            self._lose(lease)
        return lease

    def _lose(self, claim: Claim) -> None:
        if (awaited := claim.awaited_tasks()) is not None:
            claim.batch = awaited
            _set_stage(claim, Stage.LOST)
            self._in_batch |= dict.fromkeys(claim.batch, claim)
            claim.expiry = asyncio.get_running_loop().call_later(REPORT_S, self.end, claim)
        else:
            self.end(claim)

    def end_lost(self, worker: WorkerId) -> None:
        """Stop waiting for a worker to report finished frames of tasks that were taken from it."""
        for claim in self.of(worker, Stage.LOST):
            self.end(claim)

    def end(self, claim: Claim | None) -> None:
        """Remove a claim from the table. For a claim with a lease, use `end_lease` instead."""
        if claim is None or claim.stage is Stage.ENDED:
            return
        _set_stage(claim, Stage.ENDED)
        self.release_batch(claim)
        _remove(self._by_worker, claim.worker, claim)
        _remove(self._by_task, claim.task, claim)
        if isinstance(claim, Extra):
            del self.extras[claim.worker]
            self.extra_changed(claim.worker)

    def release_batch(self, claim: Claim) -> None:
        """Give the unfinished tasks of a batch to other workers."""
        if clock.steady_s() - claim.confirmed_s >= LONG_FRAME_S:
            self.unbatched.update(claim.batch)
        left, claim.batch = claim.batch, {}
        for task, candidate in left.items():
            self._in_batch.pop(task, None)
            self.put_back(candidate)

    def _remove_from_batch(self, task: TaskKey) -> None:
        if (claim := self._in_batch.pop(task, None)) is not None:
            del claim.batch[task]

    def reset(self) -> None:
        """Forget all assigned tasks and batches, as events that end them may have been missed."""
        for claim in self:
            self.release_batch(claim)
        while self.leases:
            self.end(self.leases.popitem()[1])

    def on_event(self, event: TaskChanged | WorkerChanged | JobRemoved) -> None:
        """End the claims that an event makes obsolete, such as those on a completed task.

        Claims end only after the other events of the same decision, which may complete their
        batches.
        """
        match event:
            case TaskChanged(key=key, status=TaskStatus.COMPLETED):
                self._remove_from_batch(key)
                self.unbatched.discard(key)
                for claim in self.at(key):
                    asyncio.get_running_loop().call_soon(self._after_completion, claim)
            case WorkerChanged(worker=worker) if worker.status is not WorkerStatus.AWAKE:
                asyncio.get_running_loop().call_soon(self._after_leaving, worker.id)
            case JobRemoved(job=job):
                for claim in (one for one in self if one.task.job == job):
                    self.release_batch(claim)
                self.unbatched = {key for key in self.unbatched if key.job != job}
            case _:
                pass

    def _after_completion(self, claim: Claim) -> None:
        # If the worker has lost the claim meanwhile, the completed first task has become part of
        # the batch, and must not be given out again with it.
        self._remove_from_batch(claim.task)
        self.release_batch(claim)
        if claim.stage is Stage.LOST:
            self.end(claim)

    def _after_leaving(self, worker: WorkerId) -> None:
        self.withdraw_reserved(worker)
        self.end_lost(worker)


def _set_stage(claim: Claim, stage: Stage) -> None:
    if claim.expiry is not None:
        claim.expiry.cancel()
    claim.stage, claim.expiry = stage, None


def _remove(index: dict[Any, list[Claim]], key: object, claim: Claim) -> None:
    index[key].remove(claim)
    if not index[key]:
        del index[key]

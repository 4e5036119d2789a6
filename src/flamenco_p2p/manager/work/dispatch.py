"""Answers the requests of workers about tasks: for work, with reports, and whether to go on."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.farm.devices import CPU_ALLOWED
from flamenco_p2p.farm.errors import Conflict, Unknown
from flamenco_p2p.farm.ids import JobId, RequestId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.farm.jobs import Assignment, BatchTask, Tally
from flamenco_p2p.farm.levels import BATCHES, DEVICE_NEEDS, SEVERAL_TASKS
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import StatusRequest, Worker
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Claim, Range, Stage
from flamenco_p2p.manager.work.comparisons import Comparison, Comparisons
from flamenco_p2p.manager.work.frame_plans import FramePlans
from flamenco_p2p.manager.work.held_frames import HeldFrames
from flamenco_p2p.manager.work.images import Images
from flamenco_p2p.manager.work.lost_attempts import LostAttempts
from flamenco_p2p.manager.work.one_blender import OneBlender
from flamenco_p2p.manager.work.ready_tasks import ReadyTasks
from flamenco_p2p.manager.work.second_attempts import SecondAttempt, SecondAttempts
from flamenco_p2p.manager.work.updates import TaskUpdates, log_note
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames.batches import MOST_FRAMES, following_frames, granted_size
from flamenco_p2p.rules.frames.image_slices import following_slices
from flamenco_p2p.rules.jobs import scheduling
from flamenco_p2p.rules.jobs.lost_attempts import Missed, Running
from flamenco_p2p.rules.jobs.worker_commands import (
    add_rendered_frames,
    commands_for_worker,
    has_braces_in_path,
    makes_video,
)
from flamenco_p2p.store.reads.farm import RejectionReason
from flamenco_p2p.wire.tasks import KEEP_RUNNING, MayKeepRunning, TaskUpdate

_ASSIGNED_AGAIN = "assigned again: its machine has restarted, or has missed the assignment"
_NOT_CLAIMED = MayKeepRunning(
    may_keep_running=False,
    status_change_requested=False,
    reason="the task no longer belongs to this worker: it was canceled, "
    "requeued, deleted or given to another worker",
)


class _WorkerRefused(Exception):
    """The farm assigns this worker nothing now: it is busy, or asked to sleep."""


@dataclass(eq=False)
class Dispatch(ManagerPart):
    _workers: CapableWorkers
    _ready_tasks: ReadyTasks
    _one_blender: OneBlender
    _images: Images
    _updates: TaskUpdates
    _second_attempts: SecondAttempts
    _comparisons: Comparisons
    _held_frames: HeldFrames
    _frame_plans: FramePlans
    _lost: LostAttempts
    _choosing: asyncio.Lock
    # The batch sizes that workers have asked for tell how quick each one is.
    _wishes: dict[WorkerId, tuple[JobId, int]] = field(default_factory=dict)

    async def next_task(
        self, worker: Worker, running: Collection[TaskKey]
    ) -> Assignment | StatusRequest | None:
        """Give a worker the first of these that applies now. Raises `_WorkerRefused`."""
        leases = self._claims.leases_of(worker.id)
        if worker.requested is not None:
            self._claims.withdraw_reserved(worker.id)
            return worker.requested
        if missed := [one for one in leases if one.task not in running]:
            return await self._assign_missed(missed)
        if self._settings.now.is_paused or self._is_absent(worker):
            self._claims.withdraw_reserved(worker.id)
            return None
        if reserved := await self._assign_reserved(worker):
            return reserved
        if leases:  # a comparison waits for their end, as they would distort its times
            return None if self._comparisons.is_due(worker) else await self._assign_ready(worker)
        return (
            await self._comparisons.begin(worker, is_idle=False)  # one that is worth a delay
            or await self._second_attempts.begin(worker, is_idle=False)  # a doubtful frame
            or await self._assign_ready(worker)  # the usual case; without it, the worker is idle
            or await self._second_attempts.begin(worker, is_idle=True)  # also a slow frame
            or await self._comparisons.begin(worker, is_idle=True)
        )

    async def long_poll(
        self,
        worker_id: WorkerId,
        wait_s: float = 0,
        is_connected: Callable[[], bool] = lambda: True,
        running: Collection[TaskKey] = (),
    ) -> Assignment | StatusRequest | None:
        """Answer a request for work: try `next_task` after each change, for up to `wait_s`.

        `running`: tasks that the worker runs already, and beside which it wants another one.
        A worker that has disconnected gets nothing: its task would wait for a timeout.
        Raises `Conflict` if the worker is not awake.
        """
        claims, deadline = self._claims, clock.steady_s() + wait_s
        self._live_state.mark_seen(worker_id, clock.now_ms())
        claims.end(claims.extras.get(worker_id))  # the worker has forgotten it
        if not running:
            claims.end_lost(worker_id)  # it reports before it asks
        with self._wake_ups.subscribe((WORK_AVAILABLE, worker_id)) as waiter:
            while is_connected():
                worker = await self._require_awake(worker_id)
                reserved = claims.reserved_for(worker_id)
                with suppress(_WorkerRefused):
                    if (work := await self.next_task(worker, running)) is not None:
                        return work
                if reserved is not None and claims.reserved_for(worker_id) is None:
                    break  # the worker must end that task now
                if not await waiter.wait_until(deadline):
                    break
                if worker_id not in self._live_state.absent:
                    self._live_state.mark_seen(worker_id, clock.now_ms())
        return None

    async def task_beside(
        self, worker_id: WorkerId, present: TaskKey, batch: int = 1
    ) -> Assignment | None:
        """Assign another task of the same job, which the worker runs at the same time.

        Returns None if there is none, or if the worker would get a task of another job next.
        `batch`: how many frames it wants to render in one go.
        """
        worker, assignment = self._live_state.worker(worker_id), None
        # Older members allow only one task.
        if self._may_have_more(worker, present) and await self._reads.level() >= SEVERAL_TASKS:
            with suppress(_WorkerRefused):
                assignment = await self._assign_ready(worker, present.job)
        if assignment is None:
            return None
        async with self._choosing:
            claim = self._claims.find(worker_id, assignment.task, assignment.attempt)
            return assignment if claim is None else await self._add_frames(claim, assignment, batch)

    async def reserve_next(
        self, worker_id: WorkerId, present: TaskKey, batch: int = 1, *, is_early: bool = False
    ) -> Assignment | None:
        """Return the task that a worker will get after its present one; None if that is unknown.

        The worker may begin it, but the task is its own only once `next_task` has returned the
        same assignment. `batch`: as in `task_beside`. `is_early`: it still renders the present one.
        """
        worker = self._live_state.worker(worker_id)
        async with self._choosing:
            claim = self._claims.reserved_for(worker_id)
            if claim is None or claim.after != present:  # else it is renewed
                self._claims.withdraw(claim)
                if not await self._may_reserve(worker, present, is_early=is_early):
                    return None
                if (claim := await self._choose_following(worker, present, batch)) is None:
                    return None
            self._claims.reserve(claim, present)
            return claim.offer

    async def report(
        self, worker: WorkerId, task: TaskKey, update: TaskUpdate, request: RequestId | None = None
    ) -> None:
        """Handle a worker's report; when this returns, its outcome is durable.

        Raises `Unknown` if there is no such task, `Conflict` if it is not this worker's.
        """
        self._live_state.mark_seen(worker, clock.now_ms())
        if update.kept_scene or any(one.kept_scene for one in update.batch):
            self._comparisons.note_kept_scene(task.job)
        if update.preparation is not UNSET:
            self._comparisons.add_sample(worker, task.job, update.preparation, update.times or None)
        find = partial(self._claims.find, worker, task, update.attempt_id)
        while isinstance(claim := find(), SecondAttempt):  # it may become a lease meanwhile
            if await self._second_attempts.report(claim, update):
                return
        if claim is None and update.task_status in (UNSET, TaskStatus.ACTIVE):
            await self._lost.repair(worker, task, update.attempt_id, Running())
        match find():
            case Comparison() as comparison:
                self._comparisons.report(comparison, update)
            case Claim() as lease:
                has_left_frames = self._frame_plans.report(lease, update)
                await self._held_frames.report(lease, update)
                await self._updates.report(lease, update, request)
                if has_left_frames and not lease.is_beside:  # they come before the next batch
                    self._claims.withdraw_reserved(worker)
            case None:
                await self._updates.report_without_lease(worker, task, update, request)

    async def renew(
        self, worker: WorkerId, task: TaskKey, wait_s: float = 0, *, since_ms: int | None = None
    ) -> MayKeepRunning:
        """Renew or regain a worker's claim. Answers "no" at once, "yes" within `wait_s`.

        `since_ms`: since when it has been at the task without a break, if it has.
        """
        # Only now: a request stays open when its machine has gone.
        self._live_state.mark_seen(worker, clock.now_ms())
        deadline = clock.steady_s() + wait_s
        with self._wake_ups.subscribe((worker,)) as waiter:
            while True:
                requested = self._live_state.worker(worker).requested
                if requested is not None and not requested.is_lazy:
                    reason = f"worker is asked to be {requested.status}"
                    return structs.replace(
                        _NOT_CLAIMED, reason=reason, status_change_requested=True
                    )
                if self._claims.find(worker, task, None) is None:
                    await self._lost.repair(worker, task, None, Running(since_ms))
                if (claim := self._claims.find(worker, task, None)) is None:
                    return _NOT_CLAIMED
                claim.last_report_ms = clock.now_ms()
                if not await waiter.wait_until(deadline):
                    return KEEP_RUNNING
                if worker in self._live_state.absent:
                    since_ms = None

    async def commands_of(self, assignment: Assignment, worker: WorkerId) -> bytes:
        """Return a task's commands for a worker; for a video, with the frames that it shows."""
        commands, platform = assignment.commands, self._live_state.worker(worker).platform
        if makes_video(commands) and (job := await self._reads.job(assignment.task.job)):
            settings = job.spec.settings
            add_frames = partial(add_rendered_frames, assignment.role, commands, settings=settings)
            commands = await self._reads.from_dependency_commands(assignment.task, add_frames)
        variables = self._settings.variables
        job = await self._reads.job(assignment.task.job) if has_braces_in_path(commands) else None
        name = "" if job is None else job.spec.name
        return commands_for_worker(commands, assignment.overrides, variables, platform, name)

    def _is_absent(self, worker: Worker) -> bool:
        """A request stays open when its machine's cable is pulled, or when it turns off.

        For its first second, a manager has `absent` from the one before, which may be that machine.
        """
        state, node = self._live_state, worker.node
        return node is not None and (worker.id in state.absent or node in state.turned_off)

    async def _require_awake(self, worker_id: WorkerId) -> Worker:
        worker = self._live_state.worker(worker_id)
        if worker.requested is None:
            await self._lost.mark_present(worker_id)
            worker = self._live_state.worker(worker_id)
        if worker.requested is None and worker.status is not WorkerStatus.AWAKE:
            raise Conflict(
                f"This worker is “{worker.status or 'not signed on'}”, so it gets no tasks.",
                remedy="Sign on, then report the status “awake”.",
            )
        return worker

    # --- assigning

    async def _assign_missed(self, leases: list[Claim]) -> Assignment | None:
        """Return the oldest of the leases that a worker does not run, unless it begins anew."""
        for lease in reversed(leases):
            is_next, steps = lease is leases[0], (lease.steps_done, lease.steps_total)
            sign = Missed(lease.has_seen_sign_on, is_next, *steps, lease.heard_ms)
            applied = await self._lost.repair(lease.worker, lease.task, lease.attempt, sign)
            if applied and applied.assignment:
                lease.begin_again()
                self._logs.append_buffered(lease.task, log_note(_ASSIGNED_AGAIN))
                return applied.assignment
        return None

    async def _assign_reserved(self, worker: Worker) -> Assignment | None:
        if self._claims.reserved_for(worker.id) is None:
            return None
        async with self._choosing:  # a renewal may be waiting
            claim = self._claims.take_reserved(worker.id)
        return None if claim is None else await self._assign_chosen(worker, claim)

    async def _assign_ready(self, worker: Worker, job: JobId | None = None) -> Assignment | None:
        """Assign the next task of the queue. `job`: only if it is of this job."""
        while (claim := await self._choose(worker, job)) is not None:
            if assignment := await self._assign_chosen(worker, claim):
                return assignment
        return None

    async def _choose(self, worker: Worker, job: JobId | None) -> Claim | None:
        async with self._choosing:  # also for the slices of a range, which must be neighbours
            claim = await self._ready_tasks.take(worker, job)
            try:
                if isinstance(claim, Range) and (offer := await self._offer(worker, claim)):
                    size = self._images.size_of(claim)
                    claim.offer = await self._extend(claim, offer, size, following_slices)
                    claim.slices = 1 + len(claim.batch)
            except BaseException:
                self._claims.withdraw(claim)
                raise
        return claim

    async def _assign_chosen(self, worker: Worker, claim: Claim) -> Assignment | None:
        """Withdraws the claim if it cannot be assigned. Raises `_WorkerRefused`."""
        chosen, offer = claim.chosen, claim.offer
        assert chosen is not None  # noqa: S101 -- it is from the index
        try:
            if not await self._ready_tasks.has_variables(worker, chosen):
                return None
            if not await self._one_blender.may_get(worker, chosen):
                return None
            job = self._live_state.jobs.get(chosen.job)
            if offer and not (job and scheduling.is_outdated(offer, worker.id, job)):
                claim.attempt = offer.attempt  # with another id, the worker discards its frames
            decision = AssignTask(
                job=claim.task.job, task=claim.task.no, worker=worker.id, attempt=claim.attempt,
                at_once=len(self._claims.leases_of(worker.id)) + 1, again=chosen.again,
            )  # fmt: skip
            assignment = (await self._proposer.propose(decision)).assignment
        except (Conflict, Unknown):
            self._claims.withdraw(claim, put_back=False)
            if await self._ready_tasks.reject(chosen, worker.id) is RejectionReason.WORKER:
                raise _WorkerRefused from None
            return None
        finally:
            self._claims.withdraw(claim)  # unless the decision's event has confirmed it
        assert assignment is not None  # noqa: S101 -- an applied decision has one
        claim.last_report_ms = clock.now_ms()
        if offer is None or offer.attempt != claim.attempt:
            self._claims.release_batch(claim)
            claim.note_only_first_task()
        elif isinstance(claim, Range):  # the worker knows a reserved batch already
            return structs.replace(assignment, batch=offer.batch)
        return assignment

    # --- reserving

    def _may_have_more(self, worker: Worker, present: TaskKey) -> bool:
        return (
            worker.requested is None
            and not self._settings.now.is_paused
            and not self._workers.probation.streak_of(worker.id).is_long
            and self._claims.lease_of(worker.id, present) is not None
        )

    async def _may_reserve(self, worker: Worker, present: TaskKey, *, is_early: bool) -> bool:
        """Return whether a task of the queue will be a worker's first priority."""
        return self._may_have_more(worker, present) and not (
            (is_early and self._is_near_end(present.job, worker.id))
            or await self._second_attempts.find(worker, is_idle=False) is not None
            or self._comparisons.is_due(worker)
        )

    def _is_near_end(self, job_id: JobId, worker: WorkerId) -> bool:
        """Return whether other workers may be free for a job's last tasks before this one."""
        if (job := self._live_state.jobs.get(job_id)) is None:
            return False
        claims = self._claims
        reserved = sum(one.stage is Stage.RESERVED and one.task.job == job_id for one in claims)
        others = len(claims.workers_on(job_id) - {worker})
        return scheduling.are_last_tasks(left=claims.count_waiting(job) - reserved, others=others)

    async def _choose_following(self, worker: Worker, present: TaskKey, batch: int) -> Claim | None:
        if (claim := await self._ready_tasks.take(worker)) is None:
            return None
        try:
            is_same_job = claim.task.job == present.job
            # Others may be ready for an image sooner. And the present task may be all that its
            # job's video waits for.
            if isinstance(claim, Range) or (not is_same_job and self._is_blocked(present.job)):
                return None
            offer = await self._offer(worker, claim)
            if offer is not None and is_same_job:
                offer = await self._add_frames(claim, offer, batch)
            if self._claims.lease_of(worker.id, present) is not None:  # it may have ended meanwhile
                claim.offer = offer
            return None if claim.offer is None else claim
        finally:
            if claim.offer is None:
                self._claims.release_batch(claim)  # the worker has never heard of it
                self._claims.withdraw(claim)

    def _is_blocked(self, job_id: JobId) -> bool:
        """Return whether a job has no ready tasks, but some that wait for the running ones."""
        tally = job.tally if (job := self._live_state.jobs.get(job_id)) else Tally()
        ended = tally.done + tally.failed + tally.canceled
        return not tally.ready and tally.total > ended + tally.active

    async def _offer(self, worker: Worker, claim: Claim) -> Assignment | None:
        """Return the assignment that the decision will make.

        Only for frames of jobs with copied files, which change nothing outside their own folders.
        """
        is_frame = claim.chosen is not None and claim.chosen.type == scheduling.BLENDER_TASK_TYPE
        found = await self._reads.task(claim.task) if is_frame else None
        if found is None or found[1].spec.checkout is None:
            return None
        task, present, _ = found
        if (job := await self._one_blender.expected(worker, task, present)) is None:
            return None
        knows_devices = await self._reads.level() >= DEVICE_NEEDS
        device = job.spec.device_of_frames if knows_devices else CPU_ALLOWED
        attempt = scheduling.reserved_attempt(claim.attempt, worker.id, task.key, task.epoch, job)
        return Assignment.with_copied_files(job, task, attempt, device)

    # --- batches; see `rules/frames/batches`

    async def _add_frames(self, claim: Claim, first: Assignment, wanted: int) -> Assignment:
        """Return an assignment with the frames that follow it, `wanted` at most with its own."""
        job, wanted = self._live_state.jobs.get(claim.task.job), min(wanted, MOST_FRAMES)
        if wanted < 2 or job is None or claim.batch or claim.task in self._claims.unbatched:
            return first
        if any(one.by_frame for one in job.conditions.after):
            return first  # each task has other files
        awake = self._live_state.awake_workers()
        self._wishes = {one: wish for one, wish in self._wishes.items() if one in awake}
        self._wishes[claim.worker] = job.id, wanted
        known = {one: size for one, (of, size) in self._wishes.items() if of == job.id}
        others = sum(known.get(one, wanted) for one in awake - {claim.worker})
        size = granted_size(wanted, waiting=self._claims.count_waiting(job), others=others)
        return await self._extend(claim, first, size, following_frames)

    async def _extend(
        self,
        claim: Claim,
        first: Assignment,
        size: int,
        following: Callable[[bytes, Iterable[bytes]], list[int]],
    ) -> Assignment:
        """Add those of the next tasks to a claim and its assignment that `following` accepts."""
        if size < 2 or first.checkout is None or await self._reads.level() < BATCHES:
            return first
        if (queue := self._ready_tasks.queue_of(claim.task.job)) is None:
            return first
        taken = await queue.take_following(claim.blender, first.task.no, first.type, size - 1)
        frames: list[int] = []
        try:
            keys = [claim.task, *(one.task for one in taken)]
            tasks = (await self._reads.untried_commands(keys))[1:]
            if claim.stage is not Stage.ENDED:
                frames = following(first.commands, (commands for _, _, commands in tasks))
                self._claims.add_batch(claim, taken[: len(frames)])
        finally:
            for one in taken[len(frames) :]:
                self._ready_tasks.put_back(one)
        batch = (
            BatchTask(task=no, attempt=clock.fresh_attempt_id(), epoch=epoch, frame=frame)
            for (no, epoch, _), frame in zip(tasks, frames, strict=False)
        )
        return structs.replace(first, batch=tuple(batch))

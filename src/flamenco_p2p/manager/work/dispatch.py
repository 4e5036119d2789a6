"""Answers workers that ask for a task, report on a task, or ask whether to go on with it."""

import asyncio
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, Unknown
from flamenco_p2p.farm.ids import JobId, RequestId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.farm.jobs import Assignment, BatchTask, Tally
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import StatusRequest, Worker
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Claim, Range, Stage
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
    with_surroundings,
)
from flamenco_p2p.rules.plan.runs import BlenderId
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
    """The farm assigns this worker nothing now, because it is busy or was asked to sleep."""


@dataclass(eq=False)
class Dispatch(ManagerPart):
    _workers: CapableWorkers
    _ready_tasks: ReadyTasks
    _one_blender: OneBlender
    _images: Images
    _updates: TaskUpdates
    _second_attempts: SecondAttempts
    _held_frames: HeldFrames
    _frame_plans: FramePlans
    _lost: LostAttempts
    _choosing: asyncio.Lock
    # This holds for which job and for how many frames in one go each Blender last asked. Quicker
    # Blenders ask for more frames.
    _wishes: dict[BlenderId, tuple[JobId, int]] = field(default_factory=dict)

    async def next_task(
        self, worker: Worker, running: Collection[TaskKey]
    ) -> Assignment | StatusRequest | None:
        """Return what a worker should do next, trying the sources of work by their priority.

        `running` are the tasks that the worker says it runs. Raises `_WorkerRefused`.
        """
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
        if taken_over := self._frame_plans.take_over(worker.id):
            return taken_over
        if leases:
            return await self._assign_ready(worker)
        return (
            # A frame that looks wrong is rendered again before new frames.
            await self._second_attempts.begin(worker, is_idle=False)
            # This is the usual case. If no task is ready, the worker is idle.
            or await self._assign_ready(worker)
            # An idle worker also repeats frames that are slow elsewhere.
            or await self._second_attempts.begin(worker, is_idle=True)
        )

    async def long_poll(
        self,
        worker_id: WorkerId,
        wait_s: float = 0,
        is_connected: Callable[[], bool] = lambda: True,
        running: Collection[TaskKey] = (),
    ) -> Assignment | StatusRequest | None:
        """Answer a request for work: try `next_task` after each change, for up to `wait_s` seconds.

        `running` are the tasks that the worker already runs, and beside which it wants another
        task. A worker that has disconnected gets nothing, because its task would be stuck until a
        timeout. Raises `Conflict` if the worker is not awake.
        """
        claims, deadline = self._claims, clock.steady_s() + wait_s
        self._live_state.mark_seen(worker_id, clock.now_ms())
        # A worker that asks for work has ended any second attempt.
        claims.end(claims.extras.get(worker_id))
        if not running:
            # A worker reports its finished frames before it asks for work, so no report is
            # outstanding.
            claims.end_lost(worker_id)
        earlier = claims.leases_of(worker_id)
        with self._wake_ups.subscribe((WORK_AVAILABLE, worker_id)) as waiter:
            while is_connected():
                worker = await self._require_awake(worker_id)
                reserved = claims.reserved_for(worker_id)
                # Further Blenders go on fetching tasks while this request waits.
                later = (one for one in claims.leases_of(worker_id) if one not in earlier)
                running = {*running, *(one.task for one in later if one.slot)}
                with suppress(_WorkerRefused):
                    if (work := await self.next_task(worker, running)) is not None:
                        return work
                if reserved is not None and claims.reserved_for(worker_id) is None:
                    # The task that was reserved for this worker was taken back. The worker may have
                    # begun it, so it must learn that at once.
                    break
                if not await waiter.wait_until(deadline):
                    break
                if worker_id not in self._live_state.absent:
                    self._live_state.mark_seen(worker_id, clock.now_ms())
        return None

    async def task_beside(
        self,
        worker_id: WorkerId,
        present: TaskKey,
        batch: int = 1,
        *,
        slot: int = 1,
        is_cold: bool = False,
    ) -> Assignment | None:
        """Assign a task of the same job as `present` to the further Blender in a worker's slot.

        Returns None if there is no such task, or if the worker would get a task of another job
        next. `batch` is the number of frames that the worker wants to render in one go. `is_cold`
        says that the Blender has yet to show a frame of this job.
        """
        worker, assignment = self._live_state.worker(worker_id), None
        if not self._may_have_more(worker):
            return None
        # Further Blenders would distort the times of a second attempt.
        if worker_id in self._claims.extras:
            return None
        if is_cold and not self._frame_plans.start_further(BlenderId(worker_id, slot), present.job):
            return None
        with suppress(_WorkerRefused):
            assignment = await self._assign_ready(worker, present.job, slot)
        if assignment is None:
            return None
        async with self._choosing:
            claim = self._claims.find(worker_id, assignment.task, assignment.attempt)
            if claim is not None and not is_cold:
                return await self._add_frames(claim, assignment, batch)
            if claim is not None:
                claim.is_cold, claim.offer = True, assignment
            return assignment

    async def reserve_next(
        self, worker_id: WorkerId, present: TaskKey, batch: int = 1, *, is_early: bool = False
    ) -> Assignment | None:
        """Reserve and return the task that follows a worker's `present` task, if possible.

        The worker may begin the task, but owns it only once `next_task` has returned the same
        assignment. `batch` is the number of frames that it wants to render in one go. `is_early`
        says that it still renders the present task.
        """
        worker = self._live_state.worker(worker_id)
        async with self._choosing:
            claim = self._claims.reserved_for(worker_id)
            # If a task is already reserved to follow `present`, its reservation is only renewed.
            if claim is None or claim.after != present:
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
        find = partial(self._claims.find, worker, task, update.attempt_id)
        # A second attempt may take over the task while its report waits, so the claim is looked up
        # again.
        while isinstance(claim := find(), SecondAttempt):
            if await self._second_attempts.report(claim, update):
                return
        if claim is None and update.task_status in (UNSET, TaskStatus.ACTIVE):
            await self._lost.repair(worker, task, update.attempt_id, Running())
        match find():
            case Claim() as lease:
                has_left_frames = self._frame_plans.report(lease, update)
                await self._held_frames.report(lease, update)
                await self._updates.report(lease, update, request)
                # The worker's batch has ended early. Its unrendered frames go first, so the tasks
                # that were reserved to follow it are taken back.
                if has_left_frames and not lease.slot:
                    self._claims.withdraw_reserved(worker)
            case None:
                await self._updates.report_without_lease(worker, task, update, request)

    async def renew(
        self, worker: WorkerId, task: TaskKey, wait_s: float = 0, *, since_ms: int | None = None
    ) -> MayKeepRunning:
        """Tell a worker whether it may go on with a task, and keep that task from timing out.

        A worker that has lost the task may get it back. "No" is answered at once, and "yes" after
        at most `wait_s` seconds. `since_ms` is when the worker began the task, or None unless it
        has been at it without a break.
        """
        # The worker counts as seen only when its request arrives, since a request stays open after
        # its machine has gone.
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
        """Return a task's commands as a worker must run them; a video's commands get its frames."""
        commands, platform = assignment.commands, self._live_state.worker(worker).platform
        if makes_video(commands) and (job := await self._reads.job(assignment.task.job)):
            settings = job.spec.settings
            add_frames = partial(add_rendered_frames, assignment.role, commands, settings=settings)
            commands = await self._reads.from_dependency_commands(assignment.task, add_frames)
        if assignment.checkout is None and (job := self._live_state.jobs.get(assignment.task.job)):
            commands = with_surroundings(commands, job.spec.settings)
        variables = self._settings.variables
        job = await self._reads.job(assignment.task.job) if has_braces_in_path(commands) else None
        name = "" if job is None else job.spec.name
        return commands_for_worker(commands, assignment.overrides, variables, platform, name)

    def _is_absent(self, worker: Worker) -> bool:
        """Return whether a worker's machine is gone, although its request is still open.

        A request stays open when the machine's cable is pulled, or when the machine turns off.
        `turned_off` is checked, too: for its first second a manager has `absent` from the former
        manager, which may be that very machine.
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
        """Hand back or assign again the tasks that a worker should be running, but is not.

        Returns the assignment that the worker gets again, or None if all were handed back.
        """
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
        # The worker's request to renew this reservation may be waiting for the lock, and must be
        # handled before the task is assigned.
        async with self._choosing:
            claim = self._claims.take_reserved(worker.id)
        return None if claim is None else await self._assign_chosen(worker, claim)

    async def _assign_ready(
        self, worker: Worker, job: JobId | None = None, slot: int = 0
    ) -> Assignment | None:
        """Assign the next task of the queue.

        With `job`, assign it only if it belongs to that job.
        """
        while (claim := await self._choose(worker, job, slot)) is not None:
            if assignment := await self._assign_chosen(worker, claim):
                return assignment
        return None

    async def _choose(self, worker: Worker, job: JobId | None, slot: int) -> Claim | None:
        # The lock is also held while further slices of an image are added to the task, as they must
        # be neighbours.
        async with self._choosing:
            claim = await self._ready_tasks.take(worker, job, slot)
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
        """Propose a chosen task's assignment; withdraw the claim if the task cannot be assigned.

        Raises `_WorkerRefused`.
        """
        chosen, offer = claim.chosen, claim.offer
        assert chosen is not None  # noqa: S101 -- it is from the index
        try:
            if not await self._ready_tasks.has_variables(worker, chosen):
                return None
            if not await self._one_blender.may_get(worker, chosen):
                return None
            job = self._live_state.jobs.get(chosen.job)
            if offer and not (job and scheduling.is_outdated(offer, worker.id, job)):
                # With another attempt id, the worker would discard the frames that it has begun.
                claim.attempt = offer.attempt
            # The decisions for the worker's other Blenders may be applied before this one.
            ahead = [
                one for one in self._claims.of(worker.id, Stage.CHOSEN) if one.slot != claim.slot
            ]
            decision = AssignTask(
                job=claim.task.job, task=claim.task.no, worker=worker.id, attempt=claim.attempt,
                at_once=len(self._claims.leases_of(worker.id)) + len(ahead) + 1, again=chosen.again,
            )  # fmt: skip
            assignment = (await self._proposer.propose(decision)).assignment
        except Conflict, Unknown:
            self._claims.withdraw(claim, put_back=False)
            if await self._ready_tasks.reject(chosen, worker.id) is RejectionReason.WORKER:
                raise _WorkerRefused from None
            return None
        finally:
            # This does nothing if the decision's event has confirmed the claim.
            self._claims.withdraw(claim)
        assert assignment is not None  # noqa: S101 -- an applied decision has one
        claim.last_report_ms = clock.now_ms()
        if offer is None or offer.attempt != claim.attempt:
            self._claims.release_batch(claim)
            claim.note_only_first_task()
        # Only slices of an image are sent with their further tasks here. The worker already knows a
        # batch of frames from its reservation.
        elif isinstance(claim, Range):
            return structs.replace(assignment, batch=offer.batch)
        return assignment

    # --- reserving

    def _may_have_more(self, worker: Worker) -> bool:
        return (
            worker.requested is None
            and not self._settings.now.is_paused
            and not self._workers.probation.streak_of(worker.id).is_long
        )

    async def _may_reserve(self, worker: Worker, present: TaskKey, *, is_early: bool) -> bool:
        """Return whether a worker's next task can be reserved, as nothing more urgent awaits it."""
        if self._claims.lease_of(worker.id, present) is None:
            return False
        return self._may_have_more(worker) and not (
            (is_early and self._is_near_end(present.job, worker.id))
            or await self._second_attempts.find(worker, is_idle=False) is not None
        )

    def _is_near_end(self, job_id: JobId, worker: WorkerId) -> bool:
        """Return whether other workers may be free for a job's last tasks sooner than `worker`."""
        if (job := self._live_state.jobs.get(job_id)) is None:
            return False
        claims = self._claims
        others = len(claims.workers_on(job_id) - {worker})
        return scheduling.are_last_tasks(left=claims.count_unreserved(job), others=others)

    async def _choose_following(self, worker: Worker, present: TaskKey, batch: int) -> Claim | None:
        if (claim := await self._ready_tasks.take(worker)) is None:
            return None
        try:
            is_same_job = claim.task.job == present.job
            # Slices of an image are not reserved, as other workers may be free for them sooner. Nor
            # is a task of another job while the present job has no ready tasks: its video may
            # become ready when the present task ends.
            if isinstance(claim, Range) or (not is_same_job and self._is_blocked(present.job)):
                return None
            offer = await self._offer(worker, claim)
            if offer is not None and is_same_job:
                offer = await self._add_frames(claim, offer, batch)
            # The worker's present task may have ended meanwhile.
            if self._claims.lease_of(worker.id, present) is not None:
                claim.offer = offer
            return None if claim.offer is None else claim
        finally:
            if claim.offer is None:
                # The worker never heard of this batch, so no report is awaited.
                self._claims.release_batch(claim)
                self._claims.withdraw(claim)

    def _is_blocked(self, job_id: JobId) -> bool:
        """Return whether a job has no ready tasks, but has tasks that wait for running ones."""
        tally = job.tally if (job := self._live_state.jobs.get(job_id)) else Tally()
        ended = tally.done + tally.failed + tally.canceled
        return not tally.ready and tally.total > ended + tally.active

    async def _offer(self, worker: Worker, claim: Claim) -> Assignment | None:
        """Prepare a chosen task's assignment before the decision that confirms it.

        Returns None unless the task renders frames of a job with copied files. Only such tasks
        change nothing outside their own folders.
        """
        is_frame = claim.chosen is not None and claim.chosen.type == scheduling.BLENDER_TASK_TYPE
        found = await self._reads.task(claim.task) if is_frame else None
        if found is None or found[1].spec.checkout is None:
            return None
        task, present, _ = found
        if (job := await self._one_blender.expected(worker, task, present)) is None:
            return None
        attempt = scheduling.reserved_attempt(claim.attempt, worker.id, task.key, task.epoch, job)
        return Assignment.with_copied_files(job, task, attempt, job.spec.device_of_frames)

    # --- batches; see `rules/frames/batches`

    async def _add_frames(self, claim: Claim, first: Assignment, wanted: int) -> Assignment:
        """Extend an assignment to a batch of at most `wanted` frames, including its own frame."""
        job, wanted = self._live_state.jobs.get(claim.task.job), min(wanted, MOST_FRAMES)
        if wanted < 2 or job is None or claim.batch or claim.task in self._claims.unbatched:
            return first
        if any(one.by_frame for one in job.conditions.after):
            # Tasks that follow another job frame by frame each need different files, so they cannot
            # share a batch.
            return first
        blenders = {*map(BlenderId, self._live_state.awake_workers())}
        blenders |= self._frame_plans.further_blenders(job.id)
        self._wishes = {
            one: wish for one, wish in self._wishes.items() if BlenderId(one.worker) in blenders
        }
        self._wishes[claim.blender] = job.id, wanted
        known = {one: size for one, (of, size) in self._wishes.items() if of == job.id}
        others = sum(known.get(one, wanted) for one in blenders - {claim.blender})
        size = granted_size(wanted, waiting=self._claims.count_waiting(job), others=others)
        return await self._extend(claim, first, size, following_frames)

    async def _extend(
        self,
        claim: Claim,
        first: Assignment,
        size: int,
        following: Callable[[bytes, Iterable[bytes]], list[int]],
    ) -> Assignment:
        """Extend a claim and its assignment by the next tasks, up to `size` tasks in all.

        `following` gets the commands of the first task and of the candidates, and returns the
        frames of those that can join.
        """
        if size < 2 or first.checkout is None:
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

"""Gives tasks to workers, which can wait for one (long polling), once that is durable."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable
from functools import partial

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.farm.decisions import SetWorkerStatus
from flamenco_p2p.farm.devices import CPU_ALLOWED
from flamenco_p2p.farm.errors import Conflict, Refused, Unknown
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.farm.jobs import Assignment, BatchTask, Tally
from flamenco_p2p.farm.levels import BATCHES, DEVICE_NEEDS, SEVERAL_TASKS
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import StatusRequest, Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE, Lease
from flamenco_p2p.manager.work.comparisons import Comparisons
from flamenco_p2p.manager.work.holds import Reservations
from flamenco_p2p.manager.work.images import ImageRanges
from flamenco_p2p.manager.work.one_blender import OneBlender
from flamenco_p2p.manager.work.ready_tasks import Candidate, ReadyTasks
from flamenco_p2p.manager.work.second_attempts import SecondAttempts
from flamenco_p2p.manager.workers.availability import Trials
from flamenco_p2p.rules.frames.batches import MOST_FRAMES, following_frames, granted_size
from flamenco_p2p.rules.frames.image_slices import following_slices
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, is_outdated, reserved_attempt
from flamenco_p2p.rules.jobs.worker_commands import (
    add_rendered_frames,
    commands_for_worker,
    has_braces_in_path,
    makes_video,
)
from flamenco_p2p.store.reads.farm import RejectionReason
from flamenco_p2p.wire.jobs.tasks import KEEP_RUNNING, MayKeepRunning


class Dispatch(ManagerPart):
    """Assigns tasks to workers."""

    def __init__(
        self,
        context: ManagerContext,
        ready_tasks: ReadyTasks,
        second_attempts: SecondAttempts,
        trials: Trials,
        one_blender: OneBlender,
        batches: Batches,
        reservations: Reservations,
        comparisons: Comparisons,
    ) -> None:
        super().__init__(context)
        self._comparisons = comparisons
        self._batches = batches
        self._reservations = reservations
        self._one_blender = one_blender
        self._trials = trials
        self._ready_tasks = ready_tasks
        self._second_attempts = second_attempts
        self._choice_lock = asyncio.Lock()
        self._being_assigned: set[TaskKey] = set()

    async def next_task(
        self,
        worker_id: WorkerId,
        wait_s: float = 0,
        is_connected: Callable[[], bool] = lambda: True,
        running: Collection[TaskKey] = (),
    ) -> Assignment | StatusRequest | None:
        """Return the worker's task or requested status; None if there is none after `wait_s`.

        `running`: tasks that the worker runs already, and beside which it wants another one.
        Also None if the worker has disconnected: a task given to nobody would wait for its timeout.
        Raises `Conflict` if the worker is not awake.
        """
        deadline = clock.steady_s() + wait_s
        self._comparisons.end(worker_id)  # it has forgotten its last one
        if not running:
            self._reservations.expect_no_report(worker_id)
        with self._wake_ups.subscribe((WORK_AVAILABLE, worker_id)) as waiter:
            while is_connected():
                worker = await self._require_awake(worker_id)
                if worker.requested is not None:
                    self._reservations.release_next(worker_id)
                    return worker.requested
                leases = self._live_state.leases_of(worker_id)
                has_begun_one = self._reservations.next_of(worker_id) is not None
                missed = next((one for one in leases if one.task not in running), None)
                # A request stays open when its machine's cable is pulled.
                is_absent = worker.node is not None and worker_id in self._live_state.absent
                if missed is not None:
                    task = await self._assign_again(worker, missed)
                elif self._settings.now.is_paused or is_absent:
                    self._reservations.release_next(worker_id)
                    task = None
                elif not has_begun_one and self._comparisons.is_next(worker):
                    # Other frames on the machine would distort its times.
                    task = None if leases else await self._begin_comparison(worker)
                elif running and leases:  # they may have ended while it waited
                    task = await self._assign_next(worker)
                else:
                    task = (
                        await self._assign_doubtful(worker)
                        or await self._assign_next(worker)
                        or await self._second_attempts.next_task(worker, is_idle=True)
                        or await self._comparisons.begin(worker, is_idle=True)
                    )
                # A worker that does not get its reserved task must end it now.
                if task is not None or (
                    has_begun_one and not self._reservations.next_of(worker_id)
                ):
                    return task
                remaining_s = deadline - clock.steady_s()
                if remaining_s <= 0 or not await waiter.wait(remaining_s):
                    return None
                self._mark_waiting(worker_id)
        return None

    def _mark_waiting(self, worker: WorkerId) -> None:
        if worker not in self._live_state.absent:
            self._live_state.mark_seen(worker, clock.now_ms())

    async def task_beside(
        self, worker_id: WorkerId, present: TaskKey, batch: int = 1
    ) -> Assignment | None:
        """Assign another task of the same job, which the worker runs at the same time.

        Returns None if there is none, or if the worker would get a task of another job next.
        `batch`: how many frames it wants to render in one go.
        """
        worker = self._live_state.worker(worker_id)
        may_have_more = (
            worker.requested is None
            and not self._settings.now.is_paused
            and not self._trials.streak_of(worker_id).is_long
            and self._live_state.lease_of(worker_id, present) is not None
            and await self._reads.level() >= SEVERAL_TASKS  # older members allow only one task
        )
        assignment = await self._assign_next(worker, present.job) if may_have_more else None
        if assignment is None:
            return None
        async with self._choice_lock:
            assignment = await self._batches.extend(assignment, worker_id, batch)
        self._reservations.release_unassigned_batch(worker_id, assignment)
        return assignment

    async def _require_awake(self, worker_id: WorkerId) -> Worker:
        worker = self._live_state.worker(worker_id)
        if worker.requested is None and worker.status is WorkerStatus.ERROR:
            # It was marked as silent, but it is here, so nobody has to wake it.
            await self._proposer.propose(
                SetWorkerStatus(worker=worker_id, status=WorkerStatus.AWAKE)
            )
            worker = self._live_state.worker(worker_id)
        if worker.requested is None and worker.status is not WorkerStatus.AWAKE:
            raise Conflict(
                f"This worker is “{worker.status or 'not signed on'}”, so it gets no tasks.",
                remedy="Sign on, then report the status “awake”.",
            )
        return worker

    async def _assign_again(self, worker: Worker, lease: Lease) -> Assignment | None:
        """Assign the worker's present task again: it may have restarted, or missed the answer."""
        try:
            return await self._assign(worker.id, lease.task, lease.attempt)
        except Refused:
            return None

    async def _assign_doubtful(self, worker: Worker) -> Assignment | None:
        """Assign a second attempt, unless the worker may have begun its reserved task already."""
        if self._reservations.next_of(worker.id) is not None:
            return None
        return await self._second_attempts.next_task(worker, is_idle=False)

    async def _begin_comparison(self, worker: Worker) -> Assignment | None:
        comparison = await self._comparisons.begin(worker, is_idle=False)
        return comparison or await self._assign_next(worker)

    async def _assign_next(self, worker: Worker, job: JobId | None = None) -> Assignment | None:
        while True:
            chosen, reserved = await self._choose(worker, job)
            if chosen is None:
                return None
            self._being_assigned.add(chosen.task)
            try:
                is_frame = chosen.type == BLENDER_TASK_TYPE
                if not await self._has_variables(worker, chosen) or (
                    is_frame and not await self._one_blender.may_get(worker, chosen.task)
                ):
                    self._reservations.put_back(chosen)
                    continue
                attempt = self._attempt(worker.id, reserved)
                try:
                    task = await self._assign(worker.id, chosen.task, attempt, again=chosen.again)
                    if reserved is None or not self._batches.is_image(chosen.job):
                        return task
                    return structs.replace(task, batch=reserved.batch)
                except (Conflict, Unknown):
                    reason = await self._reads.rejection_reason(chosen.task, worker.id)
            except BaseException:
                self._reservations.put_back(chosen)
                raise
            finally:
                self._being_assigned.discard(chosen.task)
                self._reservations.release_unassigned_batch(worker.id, reserved)
            if reason is RejectionReason.TASK:
                self._ready_tasks.drop(chosen)  # an event follows when it is ready again
                continue
            self._reservations.put_back(chosen)
            if reason is RejectionReason.WORKER:
                return None  # it is busy, or asked to sleep
            if queue := self._ready_tasks.queue_of(chosen.job):
                queue.exclude(chosen, worker.id, reason)

    async def _has_variables(self, worker: Worker, chosen: Candidate) -> bool:
        """Return whether the variables of a task have values on a worker's system.

        If not, the worker gets no such tasks any more. Where all variables have values, only the
        first task of a type is read, as it may name a variable that does not exist.
        """
        queue, this = self._ready_tasks.queue_of(chosen.job), (chosen.type, worker.platform)
        fitting = queue.fitting_types if queue else set()
        if this in fitting and not self._settings.variables.has_gaps(worker.platform):
            return True
        found = await self._reads.task(chosen.task)
        missing = found and self._settings.missing_variables(found[0].commands, worker.platform)
        if not missing:
            fitting.add(this)
            return True
        has_others = await self._reads.has_ready_task_without(
            chosen.job, chosen.type, f"{{{missing[0]}}}"
        )
        if queue := self._ready_tasks.queue_of(chosen.job):
            queue.pass_over(chosen, worker.id, whole_type=not has_others)
        return False

    async def _choose(
        self, worker: Worker, job: JobId | None
    ) -> tuple[Candidate | None, Assignment | None]:
        """Take out the next task for a worker: the reserved one, if there is one.

        That comes with the assignment that the worker expects. `job`: only a task of this job, and
        not the reserved one.
        """
        async with self._choice_lock:
            reservation = None if job else self._reservations.take_next(worker.id)
            if reservation is not None:
                return reservation.candidate, reservation.assignment
            chosen = await self._take(worker)
            if chosen is not None and job not in (None, chosen.job):
                self._ready_tasks.put_back(chosen)
                chosen = None
            if chosen is None or not self._batches.is_image(chosen.job):
                return chosen, None
            try:  # inside the lock, as the slices of a range must be neighbours
                first = await self._expected_assignment(worker, chosen)
                return chosen, first and await self._batches.extend_range(first, worker.id)
            except BaseException:
                self._reservations.put_back(chosen)
                raise

    async def _take(self, worker: Worker) -> Candidate | None:
        """Take out a ready task. An index that was just read anew also has those being assigned."""
        chosen, leases = await self._ready_tasks.take(worker), self._live_state.leases
        if chosen is None or not (chosen.task in self._being_assigned or chosen.task in leases):
            return chosen
        try:
            return await self._take(worker)
        finally:
            self._ready_tasks.drop(chosen)
            if chosen.task not in leases:  # its assignment may still fail
                self._ready_tasks.put_back(chosen)

    def _attempt(self, worker: WorkerId, reserved: Assignment | None) -> AttemptId:
        """Return the reserved attempt; a new one if the worker has not prepared what it gets."""
        job = None if reserved is None else self._live_state.jobs.get(reserved.task.job)
        if reserved is None or (job is not None and is_outdated(reserved, worker, job)):
            return clock.fresh_attempt_id()
        return reserved.attempt

    async def reserve_next(
        self, worker_id: WorkerId, present: TaskKey, batch: int = 1, *, is_early: bool = False
    ) -> Assignment | None:
        """Return the task that a worker will get after its present one; None if that is unknown.

        The worker may prepare the task and begin to render. The task is its own only once
        `next_task` has returned the same assignment. Only tasks whose files are copied are
        reserved, as they change nothing before that. `batch`: how many frames of the same job the
        worker wants to render in one go. `is_early`: it still renders the present task.
        """
        worker = self._live_state.worker(worker_id)
        async with self._choice_lock:
            reserved = self._reservations.next_of(worker_id)
            if reserved is not None and reserved.present == present:
                self._reservations.reserve_next(
                    worker_id, reserved.candidate, reserved.assignment, present
                )
                return reserved.assignment  # the worker may have begun it
            self._reservations.release_next(worker_id)
            if not await self._may_reserve(worker, present, is_early=is_early):
                return None
            if (chosen := await self._take(worker)) is None:
                return None
            assignment = None
            try:
                # Others may be ready for an image sooner. And the present task may be all that
                # its job's video waits for.
                if not self._batches.is_image(chosen.job) and (
                    chosen.job == present.job or not self._has_waiting_tasks(present.job)
                ):
                    assignment = await self._expected_assignment(worker, chosen)
                if assignment is not None and chosen.job == present.job:
                    assignment = await self._batches.extend(assignment, worker_id, batch)
            finally:
                is_present = self._live_state.lease_of(worker_id, present) is not None
                if assignment is None or not is_present or worker.requested is not None:
                    assignment = None
                    self._reservations.release_batch(chosen.task)
                    self._reservations.put_back(chosen)
            if assignment is not None:
                self._reservations.reserve_next(worker_id, chosen, assignment, present)
        return assignment

    async def _may_reserve(self, worker: Worker, present: TaskKey, *, is_early: bool) -> bool:
        """Return whether an ordinary task will be a worker's next one."""
        return not (
            self._settings.now.is_paused
            or self._trials.streak_of(worker.id).is_long
            or (is_early and self._reservations.is_near_end(present.job, worker.id))
            or await self._second_attempts.find(worker, is_idle=False) is not None
            or self._comparisons.is_next(worker)
            or self._comparisons.is_wanted(worker.id, present)
        )

    def _has_waiting_tasks(self, job_id: JobId) -> bool:
        """Return whether a job has no ready tasks, but some that wait for the running ones."""
        tally = job.tally if (job := self._live_state.jobs.get(job_id)) else Tally()
        ended = tally.done + tally.failed + tally.canceled
        return not tally.ready and tally.total > ended + tally.active

    async def _expected_assignment(self, worker: Worker, chosen: Candidate) -> Assignment | None:
        """Return the assignment that `next_task` would return, if the job's files are copied."""
        found = None if chosen.type != BLENDER_TASK_TYPE else await self._reads.task(chosen.task)
        if found is None or found[1].spec.checkout is None:
            return None
        task, present, _ = found
        if (job := await self._one_blender.expected(worker, task, present)) is None:
            return None
        knows_devices = await self._reads.level() >= DEVICE_NEEDS
        device = job.spec.device_of_frames if knows_devices else CPU_ALLOWED
        fresh = clock.fresh_attempt_id()
        attempt = reserved_attempt(fresh, worker.id, task.key, task.epoch, job)
        return Assignment.with_copied_files(job, task, attempt, device)

    async def _assign(
        self, worker: WorkerId, task: TaskKey, attempt: AttemptId, *, again: bool = False
    ) -> Assignment:
        others = [one for one in self._live_state.leases_of(worker) if one.task != task]
        decision = AssignTask(
            job=task.job, task=task.no, worker=worker, attempt=attempt, at_once=len(others) + 1,
            again=again,
        )  # fmt: skip
        assignment = (await self._proposer.propose(decision)).assignment
        assert assignment is not None  # noqa: S101 -- an applied decision has one
        if (lease := self._live_state.lease_of(worker, task)) is not None:
            lease.last_report_ms = clock.now_ms()
        return assignment

    async def commands_of(self, assignment: Assignment, worker: WorkerId) -> bytes:
        """Return a task's commands for a worker; for a video, with the frames that it shows."""
        commands, platform = assignment.commands, self._live_state.worker(worker).platform
        if makes_video(commands):
            add_frames = partial(add_rendered_frames, assignment.name, commands)
            commands = await self._reads.from_dependency_commands(assignment.task, add_frames)
        variables = self._settings.variables
        job = await self._reads.job(assignment.task.job) if has_braces_in_path(commands) else None
        name = "" if job is None else job.spec.name
        return commands_for_worker(commands, assignment.overrides, variables, platform, name)


# --- Chooses the tasks that a worker renders together with an assigned one, as a batch or a range.

_Following = Callable[[bytes, Iterable[bytes]], list[int]]


class Batches(ManagerPart):
    """Extends assignments, and reserves the added tasks; see `rules/frames/batches`."""

    def __init__(
        self,
        context: ManagerContext,
        ready_tasks: ReadyTasks,
        image_ranges: ImageRanges,
        reservations: Reservations,
    ) -> None:
        super().__init__(context)
        self.is_image = image_ranges.is_image
        self._image_ranges = image_ranges
        self._ready_tasks = ready_tasks
        self._reservations = reservations
        self._wishes: dict[WorkerId, tuple[JobId, int]] = {}  # they tell how quick each one is

    async def extend(self, first: Assignment, worker: WorkerId, wanted: int) -> Assignment:
        """Return an assignment with the tasks that follow it, `wanted` at most with itself."""
        if first.task in self._reservations.single:
            return first
        size = self._size(first.task.job, worker, min(wanted, MOST_FRAMES))
        return await self._extend(first, size, following_frames)

    async def extend_range(self, first: Assignment, worker: WorkerId) -> Assignment:
        """Return an assignment with the slices of its image that a worker renders with it."""
        size = self._image_ranges.size(worker, first.task.job, self._waiting(first.task.job))
        extended = await self._extend(first, size, following_slices)
        self._image_ranges.begin(worker, first.task, 1 + len(extended.batch))
        return extended

    async def _extend(self, first: Assignment, size: int, following: _Following) -> Assignment:
        if size < 2 or first.checkout is None or await self._reads.level() < BATCHES:
            return first
        queue = self._ready_tasks.queue_of(first.task.job)
        taken = await queue.take_following(self._reads, first.type, size - 1) if queue else []
        batch: tuple[BatchTask, ...] = ()
        try:
            batch = await self._fitting(first, taken, following)
        finally:
            self._reservations.put_back(*taken[len(batch) :])
        own = Candidate(first.task.job, first.type, (-first.priority, first.task.no))
        self._reservations.reserve_batch(own, taken[: len(batch)])
        return structs.replace(first, batch=batch)

    def _size(self, job_id: JobId, worker: WorkerId, wanted: int) -> int:
        job = self._live_state.jobs.get(job_id)
        if wanted < 2 or job is None or any(link.by_frame for link in job.conditions.after):
            return 1  # frame by frame, each task has other files
        awake = [*filter(self._live_state.is_awake, self._live_state.workers)]
        self._wishes = {one: self._wishes[one] for one in awake if one in self._wishes}
        self._wishes[worker] = job_id, wanted
        known = {one: size for one, (of, size) in self._wishes.items() if of == job_id}
        others = sum(known.get(one, wanted) for one in awake if one != worker)
        return granted_size(wanted, waiting=self._waiting(job_id), others=others)

    def _waiting(self, job_id: JobId) -> int:
        job = self._live_state.jobs.get(job_id)
        return 0 if job is None else job.tally.ready - self._reservations.count_in_batches(job_id)

    async def _fitting(
        self, first: Assignment, taken: list[Candidate], following: _Following
    ) -> tuple[BatchTask, ...]:
        keys = [first.task, *(one.task for one in taken)]
        tasks = (await self._reads.untried_commands(keys))[1:]
        frames = following(first.commands, (commands for _, _, commands in tasks))
        return tuple(
            BatchTask(task=no, attempt=clock.fresh_attempt_id(), epoch=epoch, frame=frame)
            for (no, epoch, _), frame in zip(tasks, frames, strict=False)
        )


# --- Tells workers whether they may go on with their tasks; they can wait for a "no".


class RunPermissions(ManagerPart):
    """Answers for assigned tasks, second attempts and comparisons."""

    def __init__(
        self, context: ManagerContext, second_attempts: SecondAttempts, comparisons: Comparisons
    ) -> None:
        super().__init__(context)
        self._second_attempts = second_attempts
        self._comparisons = comparisons

    async def may_run(
        self, worker_id: WorkerId, task: TaskKey, wait_s: float = 0
    ) -> MayKeepRunning:
        """Return whether the worker may go on: "no" at once, "yes" after `wait_s` at the latest."""
        # Only now: a request stays open when its machine has gone.
        self._live_state.mark_seen(worker_id, clock.now_ms())
        deadline = clock.steady_s() + wait_s
        with self._wake_ups.subscribe((worker_id,)) as waiter:
            while True:
                now_ms = clock.now_ms()
                permission = self._check_permission(worker_id, task)
                if not permission.may_keep_running:
                    return permission
                if (lease := self._live_state.lease_of(worker_id, task)) is not None:
                    lease.last_report_ms = now_ms
                remaining_s = deadline - clock.steady_s()
                if remaining_s <= 0 or not await waiter.wait(remaining_s):
                    return permission

    def _check_permission(self, worker_id: WorkerId, task: TaskKey) -> MayKeepRunning:
        worker = self._live_state.worker(worker_id)
        if (requested := worker.requested) is not None and not requested.is_lazy:
            reason = f"worker is asked to be {requested.status}"
            return MayKeepRunning(
                may_keep_running=False, reason=reason, status_change_requested=True
            )
        is_theirs = self._live_state.lease_of(worker_id, task) is not None
        is_theirs = is_theirs or self._comparisons.is_wanted(worker_id, task)
        if not is_theirs and not self._second_attempts.is_wanted(worker_id, task):
            return MayKeepRunning(
                may_keep_running=False, status_change_requested=False,
                reason="the task no longer belongs to this worker: it was canceled, "
                "requeued, deleted or given to another worker",
            )  # fmt: skip
        return KEEP_RUNNING

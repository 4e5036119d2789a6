"""Lets a second worker render a frame that is doubtful, or that takes far too long elsewhere.

A second attempt is stored only when its result is used, or when it takes the task over because the
first worker has lost it. Until then it can end at any time without a trace. Only jobs with copied
files get second attempts, since each worker has its own folders for them. A new manager begins
second attempts anew, but keeps their verdicts (`frame_checks`).
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

import msgspec
from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.notices import Notice, causes, remarks, said
from flamenco_p2p.farm.events import JobChanged, JobRemoved, TaskChanged
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import UseSecondAttempt
from flamenco_p2p.farm.jobs import Assignment, Job, Overrides, Task
from flamenco_p2p.farm.statuses import JobStatus, TaskState, TaskStatus
from flamenco_p2p.farm.verdicts import Choice
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.files.artifacts.previews import Thumbnails, read_look
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Claim, Extra, Range, Stage
from flamenco_p2p.manager.work.frame_checks import FrameChecks, Picture
from flamenco_p2p.manager.work.lost_attempts import LostAttempts
from flamenco_p2p.manager.work.updates import (
    assignment_note,
    completion_of,
    continuation_note,
    files_of,
)
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames.batches import LONGEST_BATCH_S
from flamenco_p2p.rules.frames.image_slices import has_usual_time
from flamenco_p2p.rules.jobs.estimates import (
    MIN_SUSPICIOUS_MS,
    is_slow,
    suspicious_reason,
    usual_step_ms,
)
from flamenco_p2p.rules.jobs.lost_attempts import Second
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, can_render, is_schedulable
from flamenco_p2p.wire.tasks import TaskUpdate

log = logging.getLogger(__name__)

PICTURE_TIMEOUT_MS: Final = 20_000
"""Thumbnails are awaited this long after their task's end, as they upload during the next frame."""

DECISION_TIMEOUT_MS: Final = 30_000
"""The choice between two renderings of a frame waits this long for more frames to compare with."""

# A slow task needs only one second attempt, but the answer that offers it to a worker may be lost.
_OFFERS: Final = 3
_ENDED: Final = (TaskStatus.COMPLETED, TaskStatus.FAILED, TaskStatus.CANCELED)

Frames = tuple[int, ...]


class SecondAttempt(Extra, eq=False, kw_only=True):
    first: WorkerId | None  # This worker has made the first attempt.
    epoch: int
    overrides: Overrides
    doubtful: Frames  # Empty if the second attempt was begun because the first is slow.
    files: tuple[OutputFile, ...] = ()
    # The keys are frame numbers, and the values are thumbnails.
    pictures: dict[int, bytes] = msgspec.field(default_factory=dict)
    result: TaskUpdate = TaskUpdate()  # This is the worker's report of the completion.


@dataclass(eq=False)
class SecondAttempts(ManagerPart):
    _workers: CapableWorkers
    _frame_checks: FrameChecks
    _thumbnails: Thumbnails
    _lost: LostAttempts
    # These second attempts are finished, but not judged yet.
    _rendered: list[SecondAttempt] = field(default_factory=list)
    _judging: asyncio.Lock = field(default_factory=asyncio.Lock)
    # Reports wait for this lock while a second attempt takes over its task.
    _taking_over: asyncio.Lock = field(default_factory=asyncio.Lock)
    _last_begun: dict[WorkerId, TaskKey] = field(default_factory=dict)
    _slow: list[Claim] = field(default_factory=list)
    # This counts how often a second attempt was offered for each slow attempt.
    _offers: Counter[AttemptId] = field(default_factory=Counter)
    _had_errors: set[tuple[JobId, WorkerId | None]] = field(default_factory=set)

    def _running(self) -> list[SecondAttempt]:
        return [one for one in self._claims.extras.values() if isinstance(one, SecondAttempt)]

    # --- for workers

    async def begin(self, worker: Worker, *, is_idle: bool) -> Assignment | None:
        if (found := await self.find(worker, is_idle=is_idle)) is None:
            return None
        task, job, frames = found
        if not frames and task.attempt is not None:
            self._offers[task.attempt] += 1
        attempt = clock.fresh_attempt_id()
        second = SecondAttempt(
            worker.id, task.key, attempt, name=f"{task.name} (second attempt)", first=task.worker,
            epoch=task.epoch, overrides=job.spec.overrides, doubtful=frames,
        )  # fmt: skip
        self._claims.add_extra(second)
        self._last_begun[worker.id] = task.key
        note = assignment_note(f"{worker.name} as a second attempt, listed only if used", attempt)
        self._logs.append_buffered(task.key, note)
        if lease := self._claims.leases.get(task.key):
            lease.is_interrupted_in_log = True
        return Assignment.with_copied_files(job, task, attempt, job.spec.device_of_frames)

    async def find(self, worker: Worker, *, is_idle: bool) -> tuple[Task, Job, Frames] | None:
        """Return a task that a worker should render again, with its job and its doubtful frames.

        Doubtful frames come before new frames, as the machine that made them may go on making bad
        ones.
        """
        wanted = self._wanted(worker.id, is_idle=is_idle)
        # A job that this worker cannot render is remembered, as it may have thousands of frames to
        # render again.
        unsuitable: set[JobId] = set()
        for key, frames in wanted:
            details = None if key.job in unsuitable else await self._reads.task(key)
            if details is None:
                continue
            task, job, _ = details
            if not await self._can_render(worker, task, job):
                unsuitable.add(job.id)
                continue
            if frames and (state := await self._history.frame_state(key)):
                # The job's overrides have changed since, so a second picture could not be compared.
                if state.is_earlier:
                    await self._leave_doubtful(key.job, frames)
                    continue
                task = structs.replace(task, worker=state.worker)
            is_open = task.state is TaskState.DONE if frames else task.attempt is not None
            if is_open and task.worker != worker.id and key not in self._tasks():
                return task, job, frames
        return None

    def _wanted(self, worker: WorkerId | None, *, is_idle: bool) -> list[tuple[TaskKey, Frames]]:
        """Return other workers' tasks that need a second attempt, each with its doubtful frames."""
        wanted: dict[TaskKey, Frames] = {}
        for key, frame, seen in self._frame_checks.to_render_again(is_idle=is_idle):
            if worker != seen.worker:
                wanted[key] = (*wanted.get(key, ()), frame)
        if is_idle:
            wanted |= {one.task: () for one in self._slow if self._offers[one.attempt] < _OFFERS}
        taken = self._tasks()
        return [(key, frames) for key, frames in wanted.items() if key not in taken]

    def _tasks(self) -> set[TaskKey]:
        return {second.task for second in (*self._running(), *self._rendered)}

    async def _can_render(self, worker: Worker, task: Task, job: Job) -> bool:
        return (
            job.spec.checkout is not None
            # A second attempt does not count towards a job's limits of machines, so it could exceed
            # them.
            and not job.conditions.is_limited
            and (is_schedulable(job) or job.status is JobStatus.COMPLETED)
            and task.type == BLENDER_TASK_TYPE
            and can_render(job, worker)
            and self._workers.takes(worker, job)
            and (worker.id, task.type) not in await self._reads.blocked_workers(job.id)
        )

    async def report(self, second: SecondAttempt, update: TaskUpdate) -> bool:
        """Handle a worker's report on a second attempt.

        Returns False, and ignores the report, if the attempt has ended or has taken over its task.
        """
        async with self._taking_over:
            if second.stage is Stage.ENDED:
                return False
            await self._take_report(second, update)
            return True

    async def _take_report(self, second: SecondAttempt, update: TaskUpdate) -> None:
        second.note_report(update)
        second.steps_done = update.steps_completed or second.steps_done
        if update.log:
            if (lease := self._claims.leases.get(second.task)) and not lease.is_interrupted_in_log:
                lease.is_interrupted_in_log = True
                name = self._live_state.worker(second.worker).name
                self._logs.append_buffered(second.task, continuation_note(name, second.attempt))
            await self._logs.append(second.task, update.log, skip_duplicate=update.redelivered)
        second.files += files_of(update)
        if update.task_status is TaskStatus.COMPLETED:
            self._claims.end(second)
            second.result = update
            if second.doubtful:
                self._rendered.append(second)
                await self._judge_rendered(clock.now_ms())
            else:
                lease = self._claims.leases.get(second.task)
                if lease and (since_ms := self._live_state.absent_since_ms.get(lease.worker)):
                    await self._use(second, Notice(causes.STOPPED_REPORTING), since_ms)
                else:
                    await self._use(second, said("Another machine was faster"))
        elif update.task_status not in (UNSET, TaskStatus.ACTIVE):
            await self._give_up(second)

    async def _give_up(self, second: SecondAttempt) -> None:
        """End a second attempt that has no result.

        Its frames stay doubtful, but are not retried.
        """
        self._claims.end(second)
        if lease := self._claims.leases.get(second.task):
            self._offers[lease.attempt] = _OFFERS
        await self._leave_doubtful(second.task.job, second.doubtful)

    async def _leave_doubtful(self, job: JobId, frames: Frames) -> None:
        if frames:
            (await self._frame_checks.of_job(job)).given_up.update(frames)

    async def add_thumbnails(self, worker: WorkerId, pictures: Iterable[Picture]) -> None:
        """Store thumbnails, and check whether their frames look wrong.

        Those of a second attempt are stored only if its result is used.
        """
        ordinary = []
        for task, frame, picture in pictures:
            seconds = (one for one in (*self._running(), *self._rendered) if one.task == task)
            if second := next((one for one in seconds if one.worker == worker), None):
                second.pictures[frame] = picture
                await self._judge_rendered(clock.now_ms())
            elif not (
                await self._is_unused(worker, task)
                or await self._frame_checks.is_late_test(task, frame)
            ):
                ordinary.append((task, frame, picture))
        await self._store(worker, ordinary)

    async def _is_unused(self, worker: WorkerId, task: TaskKey) -> bool:
        """Return whether a worker's second attempt at a task has ended without being used."""
        if self._last_begun.get(worker) != task:
            return False
        # The second attempt may be taking over the task at this moment.
        async with self._taking_over:
            found = await self._reads.task(task)
        return found is not None and found[0].worker != worker

    async def _store(self, worker: WorkerId, pictures: Sequence[Picture]) -> None:
        await self._thumbnails.add_each(pictures, worker)
        await self._frame_checks.add(pictures, worker)

    # --- judgement

    async def _judge_rendered(self, now_ms: int) -> None:
        async with self._judging:
            for second in list(self._rendered):
                is_late = now_ms - second.last_report_ms > PICTURE_TIMEOUT_MS
                is_complete = second.pictures.keys() >= set(second.doubtful)
                if (is_late or is_complete) and await self._judge(second, now_ms):
                    self._rendered = [one for one in self._rendered if one is not second]

    async def _judge(self, second: SecondAttempt, now_ms: int) -> bool:
        """Compare the pictures of both attempts, and use the second result if the first is wrong.

        Returns False if more frames are needed to decide.
        """
        job, first = await self._frame_checks.of_job(second.task.job), second.first or WorkerId(b"")
        erring = await self._only_one_with_errors(second)
        had = {by for of, by in self._had_errors if of == second.task.job}
        looks = {one: read_look(second.pictures.get(one, b"")) for one in second.doubtful}
        verdicts = job.compare(
            {frame: look for frame, look in looks.items() if look}, first, second.worker, erring,
            is_second_safer=first in had and second.worker not in had,
        )  # fmt: skip
        wrong = [one for one in verdicts if one.choice is Choice.SECOND]
        is_open = any(one.choice is Choice.UNKNOWN for one in verdicts)
        if is_open and not wrong and now_ms - second.last_report_ms < DECISION_TIMEOUT_MS:
            return False
        why = ". ".join(f"Frame {v.frame} was {job.faults.get(v.frame, 'wrong')}" for v in wrong)
        try:
            job = await self._frame_checks.record(second.task, tuple(wrong or verdicts))
        except FarmError as error:
            log.info("the second attempt at task %s is not used: %s", second.task.no, error)
            return True
        if wrong:
            await self._use(second, said(why), blocked=first if first in job.bad_workers else None)
        else:
            # None of these frames is rendered a third time, not even a frame whose second thumbnail
            # has not arrived.
            job.given_up.update(second.doubtful)
        return True

    async def _only_one_with_errors(self, second: SecondAttempt) -> WorkerId | None:
        """Return which worker of a frame's two attempts had errors, if the other never had any.

        The other worker's errors in the whole job count, because an open Blender may report a
        missing file only with its first frame.
        """
        job, attempts = second.task.job, await self._history.attempts(second.task)
        both = [(one.worker, one.completion) for one in attempts if one.epoch == second.epoch]
        both.append((second.worker, completion_of(second.result)))
        here = {by for by, done in both for one in done.notices if one.code in remarks.AFTER_ERRORS}
        # The errors are remembered here, as a replaced or unused attempt is listed nowhere else.
        self._had_errors |= {(job, by) for by in here}
        if len(here) != 1:
            return None
        in_job = await self._history.completion_remarks(job)
        ever = {by for by, remark in in_job if remark.code in remarks.AFTER_ERRORS}
        other = second.first if second.worker in here else second.worker
        return None if other in ever or (job, other) in self._had_errors else here.pop()

    async def _use(
        self, second: SecondAttempt, why: Notice, heard_ms: int = 0, blocked: WorkerId | None = None
    ) -> None:
        """Make a second attempt's result the result of its task.

        The farm refuses this if the result is no longer needed, as when the slow first attempt has
        finished.
        """
        job = await self._reads.job(second.task.job)
        if job is None:
            return
        completion = completion_of(second.result)
        if (
            second.doubtful
            and second.first
            and (first := self._live_state.workers.get(second.first))
        ):
            remark = Notice(remarks.REPLACED, {"machine": first.name})
            completion = structs.replace(completion, notices=(*completion.notices, remark.worded()))
        try:
            await self._proposer.propose(
                UseSecondAttempt(
                    job=second.task.job, task=second.task.no, worker=second.worker,
                    attempt=second.attempt, started_ms=second.started_ms,
                    epoch=job.epoch + 1 if second.doubtful else second.epoch,
                    files=second.files, why="", notice=why, activity=second.result.activity or "",
                    completion=completion, heard_ms=heard_ms, blocked=blocked,
                )
            )  # fmt: skip
        except FarmError as error:
            log.info("the second attempt at task %s is not used: %s", second.task.no, error)
            return
        await self._store_pictures(second)

    async def _store_pictures(self, second: SecondAttempt) -> None:
        await self._store(second.worker, [(second.task, *one) for one in second.pictures.items()])

    # --- housekeeping

    async def check(self, now_ms: int) -> None:
        """Look for slow tasks while workers are idle, and forget attempts of workers that left."""
        await self._judge_rendered(now_ms)
        for second in self._running():
            if not self._live_state.is_awake(second.worker) or await self._hangs(second, now_ms):
                await self._give_up(second)
            elif not second.doubtful and await self._becomes_lease(second):
                await self._store_pictures(second)
        is_anybody_idle = bool(self._live_state.free_workers() - self._claims.extras.keys())
        self._slow = await self._slow_tasks(now_ms) if is_anybody_idle else []
        self._offers &= Counter({lease.attempt: _OFFERS for lease in self._claims.leases.values()})
        if is_anybody_idle and self._wanted(None, is_idle=True):
            self._wake_ups.wake(WORK_AVAILABLE)

    async def _becomes_lease(self, second: SecondAttempt) -> bool:
        async with self._taking_over:
            sign = Second(second.epoch, second.started_ms, has_files=bool(second.files))
            return second.stage is not Stage.ENDED and bool(
                await self._lost.repair(second.worker, second.task, second.attempt, sign)
            )

    async def _hangs(self, second: SecondAttempt, now_ms: int) -> bool:
        """Return whether a second attempt looks stuck.

        A suspicion is enough to end it, since its worker's time is worth more than its result.
        """
        silent_ms, ran_ms = now_ms - second.last_progress_ms, now_ms - second.started_ms
        job = await self._reads.job(second.task.job) if silent_ms >= MIN_SUSPICIOUS_MS else None
        if job is None:
            return False
        usual_ms = usual_step_ms(await self._history.task_durations(job, BLENDER_TASK_TYPE))
        why = suspicious_reason(
            silent_ms=silent_ms, ran_ms=ran_ms, steps_done=second.steps_done, usual_ms=usual_ms
        )
        return bool(why)

    async def _slow_tasks(self, now_ms: int) -> list[Claim]:
        usual: dict[JobId, int] = {}
        slow = []
        for lease in list(self._claims.leases.values()):
            job = self._live_state.jobs.get(lease.task.job)
            if job is None or job.spec.checkout is None or lease.suspended_ms is not None:
                continue
            if job.id not in usual:
                durations = await self._history.task_durations(job, BLENDER_TASK_TYPE)
                usual[job.id] = usual_step_ms(durations, has_holds=bool(job.held_frames))
            # A batch reports its frames at its end, so it looks slow until then.
            is_batch = bool(lease.batch) and not isinstance(lease, Range)
            if not is_slow(
                ran_ms=lease.seen_run_ms(now_ms) - is_batch * round(1000 * LONGEST_BATCH_S),
                steps_done=lease.steps_done,
                steps_total=lease.steps_total,
                usual_ms=usual[job.id] if has_usual_time(job, lease.role) else 0,
            ):
                continue
            # Giving the batch's other frames to idle workers helps more than a second attempt.
            if is_batch:
                self._claims.release_batch(lease)
            else:
                slow.append(lease)
        return slow

    def on_event(self, event: TaskChanged | JobChanged | JobRemoved) -> None:
        for second in self._running():
            match event:
                case TaskChanged(key=key, status=status):
                    is_over = key == second.task and not second.doubtful and status in _ENDED
                case JobChanged(job=job):
                    is_outdated = _is_given_up(job) or job.spec.overrides != second.overrides
                    is_over = job.id == second.task.job and is_outdated
                case _:
                    is_over = event.job == second.task.job
            if is_over:
                self._claims.end(second)


def _is_given_up(job: Job) -> bool:
    return job.is_deleted or job.status in (JobStatus.CANCELED, JobStatus.FAILED)

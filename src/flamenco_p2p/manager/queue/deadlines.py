"""Watches jobs with a deadline, and offers fewer samples if they would be late.

It measures this with *probes*: test frames with fewer samples that it adds to the job. A job never
waits for an answer to the offer. It renders as submitted, and begins anew if people accept.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from math import inf
from pathlib import Path
from statistics import median_low
from typing import Final

from msgspec import msgpack, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, Unknown
from flamenco_p2p.common.machine.own_folders import Contents, delete_paths, is_link
from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.config import os_name
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.deadlines import ComparedFrame, DeadlineOutlook, DeadlineState
from flamenco_p2p.farm.ids import JobId, RequestId, TaskKey, format_task_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import AttemptOutcome, TaskState
from flamenco_p2p.farm.tasks import PackedTask, TaskRole
from flamenco_p2p.farm.workers import Takes
from flamenco_p2p.manager.context import ManagerPart, find_job, find_task
from flamenco_p2p.manager.queue.forecast import Forecast
from flamenco_p2p.manager.queue.waiting_jobs import local_time
from flamenco_p2p.manager.work.claims import Stage
from flamenco_p2p.rules.frames.blender_arguments import (
    expected_image_paths,
    render_commands_of_task,
)
from flamenco_p2p.rules.frames.holds import rendered_share
from flamenco_p2p.rules.frames.overrides import with_samples
from flamenco_p2p.rules.jobs.approval import is_in_review
from flamenco_p2p.rules.jobs.final_video import is_last_task
from flamenco_p2p.rules.jobs.rerendering import TaskPage, number_ranges
from flamenco_p2p.rules.jobs.scheduling import is_schedulable
from flamenco_p2p.rules.queue import deadlines as rules
from flamenco_p2p.rules.queue.forecast import Queue, Remaining, end_with
from flamenco_p2p.rules.queue.sample_search import Finding, Shot, Timing, middle_frame, search
from flamenco_p2p.store.reads.deadlines import DeadlineReads
from flamenco_p2p.system import drives

_LONGEST_PAUSE_MS: Final = 60_000
# An offer stays unchanged for up to this long, so that people can consider it.
_OFFER_STANDS_MS: Final = 600_000
# A job may lack machines for this long only because they are restarting.
_RESTART_MS: Final = 10_000
# After a change of the farm, deadlines are checked again with a delay of this much for each further
# job with a deadline, as each check simulates the whole queue.
_PAUSE_PER_JOB_MS: Final = 200
# Only this many of a job's last tasks are used for timing, as machines may have become slower.
_RECENT_TASKS: Final = 300
_JUST_BEGUN_MS: Final = 5000
_PROBE_PRIORITY: Final = 1000
_UNSUCCESSFUL: Final = (TaskState.FAILED, TaskState.CANCELED)
_YEAR_MS: Final = 365 * 24 * 3_600_000
_FAR_S: Final = 100 * 365 * 24 * 3600


@dataclass(eq=False)
class Deadlines(ManagerPart):
    _forecast: Forecast
    # For each job, this holds the time of its last check, and its state and finished tasks then.
    _checked: dict[JobId, tuple[int, object, int]] = field(default_factory=dict)
    # This holds when the result of `_farm_state` last changed, and that result.
    _farm: tuple[int, object] = (0, None)
    # This holds since when each job has had no foreseeable end, as for lack of machines.
    _endless: dict[JobId, int] = field(default_factory=dict)

    async def check(self, now_ms: int) -> None:
        jobs = self._live_state.jobs
        for job_id in self._checked.keys() - jobs.keys():
            del self._checked[job_id]
            await self._delete_shared_probes(job_id)
        self._endless = {job: at for job, at in self._endless.items() if job in self._checked}
        watched = [one for one in jobs.values() if rules.outlook_of(one)]
        if watched and (farm := self._farm_state()) != self._farm[1]:
            self._farm = now_ms, farm
        for job in watched:
            if (known := rules.outlook_of(job)) and self._is_due(job, known, len(watched), now_ms):
                with suppress(Conflict, Unknown):  # The job has changed meanwhile.
                    await self._update(job, known, now_ms)
        probed = {one.task.job for one in self._claims if one.role is TaskRole.PROBE}
        for job_id in probed | self._checked.keys():
            # Somebody has removed the job's deadline.
            if job_id in jobs and not jobs[job_id].conditions.done_by_ms:
                with suppress(Conflict, Unknown):
                    tasks = await DeadlineReads(self._reads).frame_tasks(job_id)
                    await self._drop_probes(job_id, tasks, TaskState.WAITING, *_UNSUCCESSFUL)
                    await self._delete_shared_probes(job_id)
                    # A running test frame for the deadline may still save a picture that must be
                    # deleted, so its job is checked again.
                    if job_id not in probed:
                        self._checked.pop(job_id, None)

    async def _delete_shared_probes(self, job_id: JobId) -> None:
        """Delete a job's test pictures from the shared folder.

        Jobs with copied files need no cleaning, as their test pictures are never delivered.
        """
        with suppress(Unknown, OSError, drives.NotAnswering):
            if (await find_job(self._reads, job_id)).spec.checkout is not None:
                return
            tasks = await DeadlineReads(self._reads).frame_tasks(job_id)
            for no in {one.samples: one.no for one in tasks if one.is_probe}.values():
                task, *_ = await find_task(self._reads, TaskKey(job_id, no))
                path = self._settings.variables.expand(
                    _output_of(task.commands), platform=os_name()
                )
                await drives.run(Path(path).parent, _delete_probes, Path(path).parent)

    def _farm_state(self) -> object:
        """Return the facts about the farm whose change affects the deadlines of all jobs."""
        state = self._live_state
        there = (one for one in state.awake_workers() if one not in state.absent)
        return (
            self._settings.now.is_paused,
            {one: state.availability_of(one).takes for one in there},
            {job.id: job.priority for job in state.jobs.values() if is_schedulable(job)},
        )

    def _is_due(self, job: Job, known: DeadlineOutlook, watched: int, now_ms: int) -> bool:
        state = job.conditions, job.priority, job.status, known.samples
        last_ms, last_state, last_done = self._checked.get(job.id, (0, None, 0))
        is_measuring = known.state is DeadlineState.MEASURING
        has_changed = state != last_state or (is_measuring and job.tally.done != last_done)
        is_unsure = job.id in self._endless and known.state is not DeadlineState.LATE
        pause_ms = _pause_ms(known, now_ms, _RESTART_MS if is_unsure else _LONGEST_PAUSE_MS)
        # An offer of fewer samples leaves a tenth of the remaining time to spare, so it needs no
        # new check for that long.
        if known.state is DeadlineState.OFFER:
            pause_ms = min(_OFFER_STANDS_MS, (known.done_by_ms - last_ms) // 10)
        if last_ms < self._farm[0]:
            pause_ms = min(pause_ms, (watched - 1) * _PAUSE_PER_JOB_MS)
        # Large jobs are checked less often, as each check reads all their tasks.
        least_ms = job.tally.total // 1000 * 1000
        if abs(now_ms - last_ms) < max(least_ms, 0 if has_changed else pause_ms):
            return False
        self._checked[job.id] = now_ms, state, job.tally.done
        return True

    async def _update(self, job: Job, known: DeadlineOutlook, now_ms: int) -> None:
        # Only the final video is left, and the deadline applied to the frames.
        if is_last_task(job, await self._videos.of_job(job)):
            return
        if (found := await self._find(job, known, now_ms)) is None:
            return
        is_trying = found.state is DeadlineState.MEASURING and found.end_ms > found.done_by_ms
        # The test frames that would measure fewer samples must wait behind other jobs. So people
        # are warned at once that the job is late.
        if is_trying and self._is_outranked(job):
            why = "Jobs with a higher priority go first."
            found = structs.replace(found, state=DeadlineState.LATE, why=why)
        due = await asyncio.to_thread(local_time, job, min(known.done_by_ms, now_ms + _YEAR_MS))
        offset = due.utcoffset() or timedelta()
        found = structs.replace(found, utc_offset_s=int(offset.total_seconds()))
        if (outlook := rules.next_outlook(known, found, now_ms)) != known:
            is_news, jobs = len(outlook.told) > len(known.told), self._live_state.jobs.values()
            news = rules.warning(job, outlook, jobs, now_ms) if is_news else ""
            await self._proposer.propose(jd.SetOutlook(job=job.id, outlook=outlook, news=news))

    def _is_early(self, job: Job, own: Remaining) -> bool:
        """Return whether it is too early to warn that a job that has not begun will be late.

        That is so if the job's frame time is about to be measured, and no job that was submitted
        together with it has been measured yet.
        """
        others = rules.outlooks_in_set(job, self._live_state.jobs.values())
        is_new = all(one.state is DeadlineState.MEASURING for one in others)
        state = self._live_state
        has_machine = any(
            state.availability_of(one).takes is not Takes.NOTHING for one in state.awake_workers()
        )
        is_held = own.start_s or own.after or self._is_outranked(job) or not has_machine
        return is_new and rules.is_measured_now(job) and not is_held

    def _is_outranked(self, job: Job) -> bool:
        state = self._live_state
        return not job.tally.active and any(
            one.priority > job.priority
            and is_schedulable(one)
            and one.id not in state.waiting_jobs.held
            for one in state.jobs.values()
        )

    async def _find(self, job: Job, known: DeadlineOutlook, now_ms: int) -> DeadlineOutlook | None:
        """Work out whether a job meets its deadline, and add the test frames needed to tell.

        Returns None if there is nothing new to say.
        """
        outlook = partial(DeadlineOutlook, done_by_ms=known.done_by_ms, samples=known.samples)
        left_s = (known.done_by_ms - now_ms) / 1000
        queue, own, estimate = await self._forecast.place_of(job)
        start_s = await asyncio.to_thread(end_with, queue, own, 0.0) if own else inf
        if own is None or start_s == inf:
            was_endless = job.id in self._endless
            lasts_ms = now_ms - self._endless.setdefault(job.id, now_ms)
            is_sure = was_endless and lasts_ms >= _pause_ms(known, now_ms, _RESTART_MS)
            is_sure |= self._settings.now.is_paused
            is_sure &= not (is_in_review(job) and left_s > 0)
            return outlook(state=DeadlineState.LATE, why=estimate.why) if is_sure else None
        self._endless.pop(job.id, None)
        if start_s > left_s > 0 and not job.tally.active and not self._is_early(job, own):
            end_s = (
                await asyncio.to_thread(end_with, queue, own, own.step_time.usual)
                if own.step_time
                else inf
            )
            end_ms = _instant_ms(now_ms, end_s)
            return outlook(state=DeadlineState.LATE, end_ms=end_ms, why="Its turn comes too late.")
        tasks = await DeadlineReads(self._reads).frame_tasks(job.id) if known.samples else []
        # Failed or canceled test frames for the deadline are dropped, as they would make the whole
        # job fail.
        await self._drop_probes(job.id, tasks, *_UNSUCCESSFUL)
        if left_s <= 0:  # The deadline has passed, so fewer samples cannot help any more.
            await self._drop_probes(job.id, tasks, TaskState.WAITING)
        if left_s > 0 and any(one.is_probe and one.state is TaskState.WAITING for one in tasks):
            return outlook(end_ms=known.end_ms)
        if tasks and left_s > 0:
            # Frames that measure fewer samples cannot run before people have approved the job's own
            # test frames.
            if await self._reads.pending_pause(job.id):
                return outlook(why="Its time is measured once its test frames are approved.")
            found = await self._search(job, known, tasks, queue, own, left_s)
        elif estimate.likely_s is not None:
            state = DeadlineState.LATE if estimate.likely_s > left_s else DeadlineState.ON_TIME
            found = Finding(state, estimate.likely_s)
        else:
            # Until a frame's time has been measured, the estimate is only a guess and must not mark
            # the job as late.
            least_s = (estimate.earliest_s or 0) if own.step_time else 0
            found = Finding(DeadlineState.MEASURING if left_s > least_s else DeadlineState.LATE)
        if found.probes:
            await self._add_probes(job, tasks, found)
        end_ms = 0 if found.state is DeadlineState.ON_TIME else _instant_ms(now_ms, found.end_s)
        new = partial(outlook, state=found.state, why=found.why, end_ms=end_ms)
        if found.state is not DeadlineState.OFFER:
            return new()
        is_known = known.offered == found.samples
        compared = known.compared if is_known else await self._compared(job, tasks, found.samples)
        offered_end_ms = _instant_ms(now_ms, found.offered_end_s)
        return new(offered=found.samples, offered_end_ms=offered_end_ms, compared=compared)

    async def _search(
        self, job: Job, known: DeadlineOutlook, tasks: Sequence[rules.FrameTask], queue: Queue,
        own: Remaining, left_s: float,
    ) -> Finding:  # fmt: skip
        probes = [one for one in tasks if one.is_probe]
        frames = [one for one in tasks if not one.is_probe]
        waiting = [one for one in frames if one.state is TaskState.WAITING]
        held = await self._forecast.finished_holds(job) if job.held_frames else 0
        shot = Shot(
            frames=sorted(frame for one in frames for frame in one.frames),
            remaining=[frame for one in waiting for frame in one.frames],
            finished={f for one in frames if one.state is TaskState.DONE for f in one.frames},
            samples=known.samples,
            timings=[
                Timing(
                    one.frames[0], one.samples or known.samples, one.worker,
                    one.seconds, one.is_probe,
                )
                for one in (*probes, *frames[-_RECENT_TASKS:])
                if one.worker is not None
            ],
            machines=await self._forecast.workers_for(job),
            tried={one.samples for one in probes},
            chunk=max(len(one.frames) for one in frames),
            start_s=median_low([one.start_s for one in probes if one.start_s] or [0.0]),
            rendered=rendered_share(structs.replace(job, steps_done=0), held),
        )  # fmt: skip
        # The measured frame times already include the effect of several tasks on one machine, so it
        # must not count twice.
        own = own._replace(at_once=1.0)
        rest = own._replace(steps=min(own.steps, len(shot.remaining)), tasks=len(waiting))
        whole = own._replace(steps=len(shot.frames), tasks=len(frames), running_s=())
        share_anew = rendered_share(structs.replace(job, steps_done=0), 0)

        def play(frame_s: float, anew: bool) -> float:  # noqa: FBT001 -- a callback
            if anew:
                return end_with(queue, whole, frame_s * share_anew)
            return end_with(queue, rest, frame_s * rendered_share(job, held))

        was_on_time = known.state is DeadlineState.ON_TIME
        return await asyncio.to_thread(search, shot, play, left_s, was_on_time=was_on_time)

    async def _add_probes(self, job: Job, tasks: Sequence[rules.FrameTask], found: Finding) -> None:
        model, *_ = await find_task(self._reads, TaskKey(job.id, min(tasks).no))
        # The test frames for the deadline depend on the same tasks as the job's first frame, such
        # as a bake.
        before = number_ranges(await DeadlineReads(self._reads).predecessors(model.key))
        page, used = TaskPage([], []), {one.no for one in tasks}
        for no, frame in rules.probe_numbers(found.samples, found.probes, used):
            name = f"test-{found.samples}-samples-{frame}"
            commands = rules.probe_commands(model.commands, frame, found.samples)
            facts = model.type, _PROBE_PRIORITY, 0, commands, TaskRole.PROBE, str(frame)
            page.tasks.append(PackedTask(no, name, *facts))
            page.dependencies.append((no, before))
        job = await find_job(self._reads, job.id)
        extension = jd.ExtendJob(
            job=job.id, payload=msgpack.encode(page), again=(), epoch=job.epoch + 1,
            activity=job.activity, cause=job.cause, by_itself=True,
        )  # fmt: skip
        if rules.outlook_of(job):  # Adding test frames must not revive a job that has just ended.
            await self._proposer.propose(extension)
        if found.end_s < inf:
            probes = {one.no for one in page.tasks} | {one.no for one in tasks if one.is_probe}
            await self._make_way(job, probes)

    async def _make_way(self, job: Job, probes: set[int]) -> None:
        """Take back a job's reserved or just begun frames, so that its `probes` go first.

        These are the test frames with fewer samples, for whose result people are waiting.
        """
        since_ms = clock.now_ms() - _JUST_BEGUN_MS
        frames = [c for c in self._claims if c.task.job == job.id and c.task.no not in probes]
        for one in frames:
            if one.stage is Stage.RESERVED:
                self._claims.withdraw(one)
        for one in frames:
            if self._claims.leases.get(one.task) is one and one.started_ms > since_ms:
                why = "Test frames for the deadline go first"
                await self._proposer.propose(
                    jd.HandBackTasks(worker=one.worker, attempt=one.attempt, activity=why)
                )

    async def _drop_probes(
        self, job: JobId, tasks: Sequence[rules.FrameTask], *states: TaskState
    ) -> None:
        for one in tasks:
            if one.is_probe and one.state in states:
                task, *_ = await find_task(self._reads, TaskKey(job, one.no))
                dropped = jd.SetTaskOutcome(
                    job=job, task=one.no, epoch=task.epoch, outcome=AttemptOutcome.COMPLETED,
                    activity="This test frame is left out",
                )  # fmt: skip
                await self._proposer.propose(dropped)

    async def _compared(
        self, job: Job, tasks: Sequence[rules.FrameTask], offered: int
    ) -> tuple[ComparedFrame, ...]:
        own = {
            f: t.no for t in tasks if t.state is TaskState.DONE and not t.samples for f in t.frames
        }
        tried = {one.frames[0]: one.no for one in tasks if one.worker and one.samples == offered}
        frame = middle_frame(sorted(one.frames[0] for one in tasks), own.keys() & tried.keys())
        compared = []
        for samples, no in ((rules.samples_of(job), own[frame]), (offered, tried[frame])):
            task, *_ = await find_task(self._reads, TaskKey(job.id, no))
            path = expected_image_paths(_output_of(task.commands), [frame])[frame]
            id_ = format_task_id(task.key)
            compared.append(ComparedFrame(samples=samples, frame=frame, task_id=id_, path=path))
        return tuple(compared)

    async def accept(self, job_id: JobId, samples: int, request: RequestId) -> None:
        """Render all frames of a job again with the fewer samples that people have accepted.

        The samples of an earlier offer are accepted, too, so that people get the picture that they
        have seen. Raises `Unknown` and `Conflict`.
        """
        if await self._reads.knows_request(request):
            return
        job = await find_job(self._reads, job_id)
        if (outlook := rules.outlook_of(job)) is None:
            raise Conflict("The job has no deadline, or has ended.", remedy="Look at it again.")
        tasks = await DeadlineReads(self._reads).frame_tasks(job_id)
        if samples not in {one.samples for one in tasks if 0 < one.samples < outlook.samples}:
            now = rules.describe(outlook, clock.now_ms())
            wanted = count_noun(samples, "sample")
            raise Conflict(f"The farm does not offer {wanted} now.", remedy=now)
        state = DeadlineState.MEASURING if samples > outlook.offered else DeadlineState.ON_TIME
        decision = jd.RestartFrames(
            job=job_id, overrides=with_samples(job.spec.overrides, samples),
            outlook=DeadlineOutlook(
                done_by_ms=outlook.done_by_ms, state=state, samples=samples,
                utc_offset_s=outlook.utc_offset_s,
            ),
            activity=f"All frames are rendered with {count_noun(samples, 'sample')}",
        )  # fmt: skip
        await self._proposer.propose(decision, request=request)


def _output_of(commands: bytes) -> str:
    return next(render_commands_of_task(commands)).command.options["output"]


def _delete_probes(folder: Path) -> None:
    """Delete the test pictures in a folder such as `test/180-samples`, unless people changed them.

    The folder and its parent are deleted if they are empty then. This blocks.
    """
    pictures = [*filter(Writer.for_shared(folder, drives.progress).is_farms, folder.glob("*"))]
    if not is_link(folder):
        delete_paths(Contents(pictures, [folder, folder.parent]))


def _pause_ms(outlook: DeadlineOutlook, now_ms: int, longest_ms: int) -> int:
    return min(longest_ms, abs(outlook.done_by_ms - now_ms) // 100)


def _instant_ms(now_ms: int, after_s: float) -> int:
    """Return the instant `after_s` seconds from now; 0, meaning unknown, if it is too far away."""
    return now_ms + round(after_s * 1000) if after_s < _FAR_S else 0

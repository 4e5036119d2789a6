"""Answer questions about jobs on any node, and carry out the repairs that are offered."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Set
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, NamedTuple

from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.notices import Notice, said
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm import job_reports as reports
from flamenco_p2p.farm.cluster import Contact
from flamenco_p2p.farm.completion import Read
from flamenco_p2p.farm.devices import OPTIX_DENOISER
from flamenco_p2p.farm.ids import JobId, RequestId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import DismissFailure
from flamenco_p2p.farm.jobs import Attempt, FrameProgress, Job, Task
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.features.provider.manager import ProviderRequests
from flamenco_p2p.manager.context import ManagerPart, find_job, find_task
from flamenco_p2p.manager.jobs.control import JobControl
from flamenco_p2p.manager.jobs.kept_frames import Keeping
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.queue.forecast import Forecast
from flamenco_p2p.manager.queue.waiting_jobs import local_time
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.manager.work.one_blender import with_processors
from flamenco_p2p.manager.work.ready_tasks import ReadyTasks
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.manager.workers.sleep_scheduler import SleepScheduler
from flamenco_p2p.rules.errors import (
    describe_failure,
    group_errors,
    group_remarks,
    tasks_to_describe,
)
from flamenco_p2p.rules.frames import saved_again
from flamenco_p2p.rules.frames.checks import with_edits
from flamenco_p2p.rules.frames.holds import hold_summary
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.rules.jobs import waiting_reasons
from flamenco_p2p.rules.jobs.approval import NOT_APPROVED, PAUSE, PendingPause
from flamenco_p2p.rules.jobs.estimates import rendering_report
from flamenco_p2p.rules.jobs.final_video import JobVideos
from flamenco_p2p.rules.jobs.job_summary import RUNS_SCRIPT, was_stopped
from flamenco_p2p.rules.jobs.job_views import JobFacts, job_view
from flamenco_p2p.rules.jobs.one_blender import other_choice, other_series, version_remark
from flamenco_p2p.rules.jobs.repairs import is_copy_settled, overrides_of, repair_of_failure
from flamenco_p2p.rules.jobs.scheduling import can_render, is_schedulable
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.jobs.waiting_facts import FarmContext, JobWork, WakeTime
from flamenco_p2p.rules.queue.deadlines import late_remark
from flamenco_p2p.rules.queue.waiting import time_text
from flamenco_p2p.rules.workers.presence import use_text
from flamenco_p2p.store.reads.history import MAX_TASKS_TO_NAME, Timeline
from flamenco_p2p.wire.job_reports import JobDetails
from flamenco_p2p.wire.jobs import render_blocklist, render_job
from flamenco_p2p.wire.tasks import render_task_worker

Explain = Callable[[JobFacts], Awaitable[JobFacts]]

# A worker is blocked from a job long before it has failed this many tasks.
_MOST_FAILED_TASKS: Final = 50


@dataclass(eq=False)
class JobReports(ManagerPart):
    """Answers questions about jobs and tasks. All methods raise `Unknown`."""

    _ready_tasks: ReadyTasks
    _workers: CapableWorkers
    _sleep_scheduler: SleepScheduler
    _fair_queue: FairQueue
    _forecast: Forecast
    _provider: ProviderRequests
    _keeping: Keeping

    def __post_init__(self) -> None:
        super().__post_init__()
        self.lists, self.timeline = self._lists, Timeline(self._reads)

    async def _job(self, job_id: JobId) -> Job:
        return self._live_state.with_current_steps(await find_job(self._reads, job_id))

    async def details(self, job_id: JobId, explain: Explain | None = None) -> JobDetails:
        """Return all details of one job, as the API shows them.

        `explain` adds further facts, which only the full view of a job needs.
        """
        job = await find_job(self._reads, job_id)
        # Both are read without an `await` in between. Otherwise a task that ends meanwhile would
        # count neither as running nor as done.
        [listed], at_work = self._live_state.facts([job]), self._active_workers(job_id)
        tasks = await self.lists.task_counts(job)
        blocked = await self._reads.blocked_workers(job_id)
        estimate = None if job.status in ENDED_STATUSES else await self._forecast.of_job(job)
        facts = await self.with_results(listed)
        facts = structs.replace(facts, is_failing=bool(estimate and estimate.is_failing))
        view = job_view(await explain(facts) if explain else facts)
        names = {worker.id: worker.name for worker in self._live_state.workers.values()}
        return JobDetails(
            **structs.asdict(render_job(facts.job, facts.summary, view)),
            tasks=dict(tasks),
            at_work=[render_task_worker(worker.id, worker) for worker in at_work],
            blocklist=render_blocklist(blocked, names),
            eta=estimate or UNSET,
            time_zone=job.spec.time_zone,
            remarks=tuple(map(str, facts.remarks)),
            warnings=job.spec.warnings,
            holds=facts.holds or UNSET,
            kept=facts.kept or UNSET,
            finished_again=facts.finished_again or UNSET,
            earlier_results=facts.earlier_results or UNSET,
            frame=self._only_frame(job) or UNSET,
            other_blender=other_series(job, self._live_state.workers.values()),
        )

    async def with_results(self, facts: JobFacts) -> JobFacts:
        """Add to a job's facts those about its results, such as copied frames and videos."""
        job, summary = facts.job, facts.summary
        copies = await self._history.copies(job) if job.held_frames else (0, 0.0)
        videos = await self._videos.of_job(job)
        kept_scene = await self._history.kept_scene(job) if _is_quick_to_read(job) else None
        frames = (one.frame for one in self._running(job.id))
        return structs.replace(
            facts,
            evaluating=sum(bool(one and one.is_evaluating) for one in frames),
            compiling=self._compiling(job.id),
            warnings=job.warnings,
            remarks=await self._remarks(job, videos),
            holds=hold_summary(job, *copies, summary.total if summary.noun == "frame" else 0),
            kept_scene=kept_scene,
            kept=await self._keeping.summary(job),
            finished_again=await self._keeping.count_finished_again(job),
            videos=videos,
            earlier_results=await self._history.earlier_results(job),
            follows_failure=self._live_state.waiting_jobs.follows_failure(job.id),
            held_up=self._live_state.waiting_jobs.held_up_by(job.id),
        )

    def _running(self, job: JobId) -> list[Claim]:
        """Return a job's running attempts, except suspended ones and those of absent workers."""
        leases = (one for one in self._claims.leases.values() if one.task.job == job)
        absent = self._live_state.absent
        return [one for one in leases if one.suspended_ms is None and one.worker not in absent]

    def _compiling(self, job: JobId) -> dict[str, str]:
        workers = self._live_state.workers
        waiting = (one for one in self._running(job) if one.compiles and one.worker in workers)
        return {workers[one.worker].name: one.compiles for one in waiting}

    def _only_frame(self, job: Job) -> FrameProgress | None:
        """Return the progress of a job's frame if exactly one task is running; otherwise None.

        A divided image has no such progress, as its Blender reports only on some samples or rows.
        """
        leases = [one for one in self._claims.leases.values() if one.task.job == job.id]
        if len(leases) != 1 or (job.spec.type == IMAGE_JOB_TYPE and not job.undivided):
            return None
        frame = leases[0].frame if self._running(job.id) else None
        return frame if frame and frame.is_evaluating is UNSET and not frame.compiles else None

    async def _remarks(self, job: Job, videos: JobVideos) -> list[Notice]:
        # Nothing is said about a missed deadline once a final video was requested, since that video
        # has moved the job's end.
        late = "" if videos.final else late_remark(job)
        remarks = [version_remark(job, self._live_state.workers.values()), late]
        if job.status is JobStatus.COMPLETED and job.desired is DesiredState.CANCELED:
            remarks.append("It was canceled, but finished anyway, perhaps by a separated machine.")
        # A job that runs a script shows its remarks while it still runs, so that people can stop it
        # before more work is lost.
        is_script = job.spec.type == RUNS_SCRIPT
        if is_script and job.spec.checkout is not None:
            remarks.append(await self._remark_on_files(job))
        notices = [said(one) for one in remarks if one]
        if is_script or _is_quick_to_read(job):
            noted = await self._history.completion_remarks(job.id)
            named = ((self._worker_name(by) if by else "", one) for by, one in noted)
            notices += (
                with_edits(one, job.spec.check_plan or None) for one in group_remarks(named)
            )
            notices += await self._remarks_on_shared_files(job)
        return list({str(one): one for one in notices}.values())

    async def _remarks_on_shared_files(self, job: Job) -> list[Notice]:
        if not job.spec.shared_files or job.spec.type not in saved_again.JOB_TYPES:
            return []
        results = await self._history.opened_files(job.id)
        notice = saved_again.saved_again_notice(job.spec.shared_files, results)
        return [notice] if notice else []

    async def _remark_on_files(self, job: Job) -> str:
        remedy = "Begin each path with sys.argv[-1], which differs for each item."
        if paths := await self._files.contested_paths(job.id):
            names = join_names([path.rpartition("/")[2] for path in paths])
            return (
                "Items have saved different files under one name, so only one of them is in the "
                f"output folder: {names}. {remedy}"
            )
        if job.status is JobStatus.COMPLETED and not await self._files.first_paths(job.id):
            return f"The script has saved no file that the farm delivers. {remedy}"
        return ""

    def _active_workers(self, job: JobId) -> list[Worker]:
        state = self._live_state
        seconds = {id_: one.second_attempt for id_, one in state.availability.items()}
        repeat = (id_ for id_, task in seconds.items() if task is not None and task.job == job)
        running = (one.worker for one in self._running(job))
        ids = {*running, *repeat} - state.absent.keys() - state.stalled_workers(job)
        workers = filter(None, map(self._live_state.workers.get, ids))
        return sorted(workers, key=lambda worker: (worker.name, worker.id))

    async def why_job(self, job_id: JobId) -> tuple[Job, tuple[reports.Reason, ...]]:
        job = await self._job(job_id)
        types = await self._history.ready_types(job_id) if job.tally.ready else ()
        if pause := await self._pending_pause(job):
            types = tuple(sorted({one.type for one in pause.tasks if one.is_ready} - {PAUSE}))
        first = [
            task
            for one in types
            for _, no in await self._reads.ready_tasks(job_id, one, None, 1)
            if (task := await self._reads.task(TaskKey(job_id, no))) is not None
        ]
        context = await self._scheduling_context(job, *[task for task, *_ in first])
        failed_by = await self._failed_all(job, types) if first and first[0][2] else frozenset()
        reasons = waiting_reasons.job_waiting_reasons(
            with_processors(job, self._live_state), types, context, failed_by
        )
        return job, (*reasons, NOT_APPROVED) if pause and job.tally.active else reasons

    async def _failed_all(self, job: Job, types: Iterable[str]) -> frozenset[WorkerId]:
        """Return the workers that have failed every ready task of a job.

        The result is empty for a job with many ready tasks, as reading them all would be slow.
        """
        if job.tally.ready > _MOST_FAILED_TASKS:
            return frozenset()
        failed = [
            frozenset(task[2])
            for one in types
            for _, no in await self._reads.ready_tasks(job.id, one, None, _MOST_FAILED_TASKS)
            if (task := await self._reads.task(TaskKey(job.id, no))) is not None
        ]
        return frozenset.intersection(*failed) if failed else frozenset()

    async def _pending_pause(self, job: Job) -> PendingPause | None:
        queue = self._ready_tasks.queue_of(job.id)
        return await queue.pending_pause() if queue else None

    async def why_task(self, key: TaskKey) -> tuple[Task, Job, tuple[reports.Reason, ...]]:
        task, job, failed_by = await find_task(self._reads, key)
        facts = await self._history.waiting_facts(task, job, failed_by)
        context = await self._scheduling_context(job, task)
        if (pause := await self._pending_pause(job)) and key.no > pause.no:
            context = structs.replace(context, condition=NOT_APPROVED, is_held=True)
        expected = with_processors(job, self._live_state)
        return task, job, waiting_reasons.task_waiting_reasons(expected, facts, context)

    async def _scheduling_context(self, job: Job, *tasks: Task) -> FarmContext:
        """Collect the facts about the farm that explain why a job's tasks wait.

        Each of `tasks` must have a different type.
        """
        provider_trouble = await self._provider.trouble_for(job.id)
        competes = self._workers.rivals_of(job)
        ahead, place = self._fair_queue.place_of(job, competes)
        state = self._live_state
        waiting_jobs = state.waiting_jobs
        workers = sorted(state.workers.values(), key=lambda worker: (worker.name, worker.id))
        # Temporary machines that have ended are left out of the explanation, as nobody can wake
        # them.
        ended = self._provider.demand.ended_workers()
        return FarmContext(
            workers=tuple(one for one in workers if one.id not in ended),
            work={one.id: work for one in workers if (work := self._work_of(one.id, job.id))},
            tags={tag.id: tag.name for tag in state.tags.values()},
            blocked=frozenset(await self._reads.blocked_workers(job.id)),
            jobs_ahead=len(ahead),
            tasks_ahead=sum(other.tally.ready for other in ahead),
            place=place,
            has_provider=self._settings.has_provider,
            provider_trouble=provider_trouble,
            sharers=self._fair_queue.sharers(job, ahead, competes),
            condition=waiting_jobs.full_reason(job) or self._fair_queue.limit_reason(job),
            is_held=job.id in waiting_jobs.held and not job.tally.active,
            farm_is_paused=self._settings.now.is_paused,
            held_back=job.id in self._ready_tasks.held_back,
            missing_files_reason=self._workers.files.unavailable_reason(job),
            stalled=state.transfers_of(job.id).machines,
            declined=self._workers.files.declined_by(job),
            presence={one.id: state.presence(one) for one in workers},
            in_use={
                id_: use_text(availability)
                for id_, availability in state.availability.items()
                if not self._live_state.renders(id_, job)
            },
            trouble={id_: one.trouble for id_, one in state.availability.items() if one.trouble},
            is_disconnected=state.is_disconnected,
            is_locked_out=any(one.contact is Contact.LOCKED_OUT for one in state.absent.values()),
            wakeable=frozenset(id_ for id_, one in state.availability.items() if one.is_asleep),
            wakes=await self._wake_times(job, workers),
            missing_variables={
                (task.type, platform): self._settings.missing_variables(task.commands, platform)
                for task in tasks
                for platform in {worker.platform for worker in workers}
            },
        )

    def _work_of(self, worker: WorkerId, preferred: JobId) -> JobWork | None:
        """Return a worker's tasks in the job `preferred`, or else in another of its jobs."""
        if not (leases := sorted(self._claims.leases_of(worker), key=lambda one: one.task)):
            second = self._live_state.availability_of(worker).second_attempt
            return second and JobWork(second.job, ())
        jobs = [one.task.job for one in leases]
        job = preferred if preferred in jobs else jobs[0]
        return JobWork(job, tuple(one.name for one in leases if one.task.job == job))

    async def _wake_times(self, job: Job, workers: list[Worker]) -> dict[WorkerId, WakeTime]:
        if not (times := await self._sleep_scheduler.wake_times(workers, clock.now_ms())):
            return {}
        # This runs in a thread, as it may read the job's time zone from disk.
        now = await asyncio.to_thread(local_time, job, clock.now_ms())
        return {
            id_: WakeTime(at_ms, time_text(local_time(job, at_ms), now))
            for id_, at_ms in times.items()
        }

    async def attempts(self, key: TaskKey) -> list[Attempt]:
        """Return all attempts at a task, oldest first."""
        await find_task(self._reads, key)
        return await self._history.attempts(key)

    async def script_reads(self, job_id: JobId) -> list[Read]:
        await self._job(job_id)
        return sorted(await self._history.script_reads(job_id), key=structs.astuple)

    async def task_groups(self, job_id: JobId) -> list[reports.JobGroup]:
        await self._job(job_id)
        return await self._history.groups(job_id)

    async def machine_time(
        self, job_id: JobId
    ) -> tuple[reports.MachineTime, reports.MachineTime | None, reports.RenderingReport | None]:
        """Return a job's machine time, that of its file's previous job, and a report.

        The report says which share of the job's time was spent on rendering.
        """
        job = await self._job(job_id)
        absent = self._live_state.absent_since_ms
        this, before = await self._history.machine_time(job, clock.now_ms(), absent)
        report = rendering_report(this, self._worker_name, is_running=job.tally.active > 0)
        return this, before, None if job.spec.type == RUNS_SCRIPT else report

    def _worker_name(self, worker: WorkerId) -> str:
        known = self._live_state.named_worker(worker)
        return "" if known is None else known.name

    async def error_groups(self, job_id: JobId) -> tuple[Job, list[reports.ErrorGroup]]:
        job = await self._job(job_id)
        return job, group_errors(await self._history.failures(job_id), self._worker_name)


class JobError(NamedTuple):
    """A group of equal failures, its repair, and a sentence on the frames that failed for good."""

    group: reports.ErrorGroup
    failure: str
    repair: reports.Repair | None


@dataclass(eq=False)
class Repairs(ManagerPart):
    """Fixes the cause of a failure, and requeues what is missing."""

    _control: JobControl
    _reports: JobReports

    async def errors(self, job_id: JobId) -> tuple[Job, list[JobError]]:
        job, groups = await self._reports.error_groups(job_id)
        wanted = sorted({no for group in groups for no in tasks_to_describe(group)})
        cells = await self._task_summaries.by_number(job_id, wanted)
        failed = {cell.no: cell for cell in cells if cell.status is TaskStatus.FAILED}
        completed = {cell.no for cell in cells if cell.status is TaskStatus.COMPLETED}
        errors = []
        for group in groups:
            concerned = [failed[no] for no in tasks_to_describe(group) if no in failed]
            # The group's tasks were requeued since, so if they have failed again, that has another
            # cause.
            if is_past := group.example.is_requeued:
                concerned = []
            names, frames = [one.name for one in concerned], [one.frames for one in concerned]
            # A repair is offered only for a final failure, and not for tasks that the farm will
            # retry by itself.
            is_final = (bool(concerned) or was_stopped(job)) and not (
                group.is_consequence or is_past
            )
            repair = repair_of_failure(group.example.error, job) if is_final else None
            is_settled = is_copy_settled(group.example.error, job)
            if job.status is JobStatus.COMPLETED or is_settled or _has_only(group, completed):
                group = structs.replace(group, remedy="")
            errors.append(JobError(group, describe_failure(group, names, frames), repair))
        return job, errors

    async def dismiss(self, job_id: JobId, request: RequestId) -> None:
        """Mark a failed job as needing no more attention. Raises `Unknown`, `Conflict`."""
        job = await self._control.job(job_id)
        if job.status is not JobStatus.FAILED:
            raise Conflict("The job has not failed.", remedy="Look at the job again.")
        await self._proposer.propose(DismissFailure(job=job_id), request=request)

    async def replace_missing_denoisers(self) -> None:
        """Give single images OpenImageDenoise instead of OptiX, if no machine has OptiX.

        Blender alone does the same. An animation waits for a person instead, as its frames must
        match those of other jobs. If a machine has OptiX, even one that is off, an image waits too.
        """
        kind, workers = reports.RepairKind.OTHER_DENOISER, self._live_state.workers.values()
        images = [
            job
            for job in self._live_state.jobs.values()
            if job.spec.type == IMAGE_JOB_TYPE
            and OPTIX_DENOISER in job.spec.overridden_device.features
            and is_schedulable(job)
            and not any(can_render(job, one) for one in workers)
        ]
        for job, summary in self._live_state.with_summaries(images):
            if summary.repair is not None and summary.repair.kind is kind:
                # If the job cannot get the override now, it keeps offering the repair to people.
                with suppress(Refused):
                    await self.carry_out(job.id, kind, clock.fresh_request_id())

    async def carry_out(self, job_id: JobId, kind: reports.RepairKind, request: RequestId) -> None:
        """Carry out a repair. Raises `Unknown`, and `Conflict` if the job does not offer it."""
        if kind is reports.RepairKind.COPY:
            raise Conflict(
                "Only the machine that submitted the job can copy its files.",
                remedy="There, render the job again with `copy_files`.",
            )
        job, errors = await self.errors(job_id)
        [(_, summary)] = self._live_state.with_summaries([job])
        offered = [summary.repair, *(error.repair for error in errors)]
        is_offered = kind in {one.kind for one in offered if one is not None}
        # A repeated request is accepted even if the repair is no longer offered, so that it can
        # finish its remaining steps.
        if not is_offered and not await self._reads.knows_request(request):
            raise Conflict(
                "This repair does not apply to the job any more.", remedy="Look at the job again."
            )
        if kind is reports.RepairKind.CPU:
            await self._control.allow_cpu(job_id, request)
            request = derive_request_id(request)
        if kind is reports.RepairKind.BLENDER:
            if choice := other_choice(job, self._live_state.workers.values()):
                await self._proposer.propose(choice, request=request)
            request = derive_request_id(request)
        if overrides := overrides_of(kind, job):
            changed = job.spec.overrides | overrides
            await self._control.set_overrides(job_id, changed, request)
            request = derive_request_id(request)
        if job.status is JobStatus.FAILED or job.tally.failed or kind is reports.RepairKind.BLENDER:
            await self._control.requeue(job_id, "Repaired, to render what is missing", request)


def _has_only(group: reports.ErrorGroup, tasks: Set[int]) -> bool:
    described = tasks_to_describe(group)
    return len(described) == group.tasks and tasks >= {*described}


def _is_quick_to_read(job: Job) -> bool:
    """Return whether a job's attempts may all be read for its details.

    Large running jobs are spared, because the add-on asks for the details every second.
    """
    return job.status is JobStatus.COMPLETED or job.tally.total <= MAX_TASKS_TO_NAME

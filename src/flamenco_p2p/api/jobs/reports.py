"""Handlers for reports on jobs: details, waiting reasons, attempts, errors and the timeline."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Final

from aiohttp import web
from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId, format_id
from flamenco_p2p.farm.job_reports import Code, Reason, WorkerCode, WorkerEligibility
from flamenco_p2p.farm.kept import FinishedFrames
from flamenco_p2p.farm.software import MachineSoftware
from flamenco_p2p.manager.manager import Manager
from flamenco_p2p.rules.workers.timeline import TIMELINE_SLOTS
from flamenco_p2p.wire import job_reports as wire
from flamenco_p2p.wire import machines
from flamenco_p2p.wire.json import rfc3339

MAX_HOURS: Final = 24 * 31
FUTURE_FRACTION: Final = 1 / 6
"""How far a timeline looks ahead, as a fraction of the time that it looks back."""

MAX_TIMELINE_TTL_S: Final = 120.0
TIMELINE_TTL_PER_MACHINE_S: Final = 0.5
FORECAST_TTL_S: Final = 5.0

# At most this many machines are asked why they lack a program that a job needs, as open pages poll
# every few seconds.
MAX_ASKED: Final = 16
_LACKS_PROGRAM: Final = (WorkerCode.TYPE, WorkerCode.BLENDER, WorkerCode.DEVICE)
_ALL_LACK_IT: Final = (Code.NO_TYPE, Code.NO_BLENDER, Code.NO_DEVICE)


async def fetch_job_counts(farm: Farm) -> wire.JobCounts:
    return wire.render_counts(await farm.manager.job_reports.lists.job_counts())


async def fetch_timeline(request: web.Request, farm: Farm) -> web.Response:
    hours = parse_number(request.query.get("hours", "12"))
    if not hours or hours > MAX_HOURS:
        raise Refused(f"The `hours` must be a number from 1 to {MAX_HOURS}.")
    span_s = hours * 3600
    # The answer is cached for the time that one pixel of the timeline stands for. In a small farm
    # it is cached for less, because computing the timeline costs little there.
    machines_s = TIMELINE_TTL_PER_MACHINE_S * len(farm.manager.live_state.workers)
    ttl_s = min(MAX_TIMELINE_TTL_S, span_s / TIMELINE_SLOTS, machines_s)
    render = partial(_timeline, farm.manager, span_s * 1000)
    return await cached_json_response(request, ("timeline", span_s), render, ttl_s)


async def _timeline(manager: Manager, span_ms: int) -> machines.Timeline:
    now_ms = clock.now_ms()
    since_ms, until_ms = now_ms - span_ms, now_ms + round(span_ms * FUTURE_FRACTION)
    absent = dict(manager.live_state.absent_since_ms)
    spans, efforts, speeds = await manager.job_reports.timeline.since(since_ms, now_ms, absent)
    jobs = await manager.job_reports.timeline.job_names({effort.job for effort in efforts})
    workers = list(manager.live_state.workers.values())
    planned_sleep = await manager.sleep_scheduler.planned_sleep(workers, now_ms, until_ms)
    absences = [*manager.worker_history.absences(since_ms, now_ms), *planned_sleep]
    places = {job: place for place, (job, *_) in enumerate(jobs)}
    return machines.Timeline(
        since=rfc3339(since_ms),
        now=rfc3339(now_ms),
        until=rfc3339(until_ms),
        jobs=[
            machines.TimelineJob(id=format_id(id_), name=name, submitter=by, project=project)
            for id_, name, by, project in jobs
        ],
        spans=[
            machines.TimelineSpan(
                format_id(one.worker), places[one.job], (one.start_ms - since_ms) / 1000,
                (one.end_ms - since_ms) / 1000, one.failed, one.task,
            )
            for one in spans if one.job in places
        ],
        efforts=[
            machines.TimelineEffort(format_id(worker), places[job], round(seconds, 1), *counts)
            for worker, job, seconds, *counts in efforts if job in places
        ],
        rests=[
            machines.TimelineRest(
                format_id(one.worker), (one.start_ms - since_ms) / 1000,
                (one.end_ms - since_ms) / 1000, one.asleep,
            )
            for one in absences
        ],
        speeds={format_id(worker): round(speed, 2) for worker, speed in speeds.items()},
    )  # fmt: skip


async def fetch_forecast(request: web.Request, farm: Farm) -> web.Response:
    async def render() -> wire.FarmOutlook | None:
        if (forecast := await farm.manager.forecast.forecast()) is None:
            return None
        jobs = {format_id(job): one for job, one in forecast.jobs.items()}
        return wire.FarmOutlook(eta=forecast.estimate, unknown=forecast.unknown, jobs=jobs)

    return await cached_json_response(request, "outlook", render, FORECAST_TTL_S)


async def fetch_running(farm: Farm) -> machines.RunningTasks:
    return machines.RunningTasks(
        tasks=await farm.manager.task_timeouts.running_tasks(clock.now_ms())
    )


async def explain_waiting_job(farm: Farm, job_id: JobId) -> wire.WhyWaiting:
    job, reasons = await farm.manager.job_reports.why_job(job_id)
    reasons = await _with_causes(reasons, farm.software.coordinator.software_of)
    return wire.render_waiting_reasons(job, reasons)


async def explain_waiting_task(farm: Farm, task_id: TaskKey) -> wire.WhyWaiting:
    task, job, reasons = await farm.manager.job_reports.why_task(task_id)
    reasons = await _with_causes(reasons, farm.software.coordinator.software_of)
    return wire.render_waiting_reasons(job, reasons, task)


async def fetch_job_errors(farm: Farm, job_id: JobId) -> wire.JobErrors:
    job, errors = await farm.manager.repairs.errors(job_id)
    return wire.render_errors(job, errors, farm.manager.live_state.named_worker)


async def fetch_job_groups(farm: Farm, job_id: JobId) -> wire.JobGroups:
    groups = await farm.manager.job_reports.task_groups(job_id)
    return wire.JobGroups(job_id=format_id(job_id), groups=groups)


async def fetch_machine_time(farm: Farm, job_id: JobId) -> wire.JobMachineTime:
    return wire.render_machine_time(*await farm.manager.job_reports.machine_time(job_id))


async def fetch_job_reads(farm: Farm, job_id: JobId) -> wire.JobReads:
    return wire.JobReads(reads=await farm.manager.job_reports.script_reads(job_id))


async def fetch_finished_frames(farm: Farm, job_id: JobId) -> FinishedFrames:
    return await farm.manager.keeping.finished_frames(job_id)


async def fetch_task_attempts(farm: Farm, task_id: TaskKey) -> wire.TaskAttempts:
    attempts = await farm.manager.job_reports.attempts(task_id)
    return wire.render_attempts(
        task_id, attempts, farm.manager.live_state.named_worker, clock.now_ms()
    )


async def _with_causes(
    reasons: Sequence[Reason], ask: Callable[[WorkerId], Awaitable[MachineSoftware | None]]
) -> tuple[Reason, ...]:
    """Add to the reasons of a waiting job what only the machines know: why they lack a program."""
    codes = (*_LACKS_PROGRAM, WorkerCode.OFFLINE)
    workers = {one.id: one for reason in reasons for one in reason.workers if one.code in codes}
    asked = sorted(workers, key=lambda one: codes.index(workers[one].code))[:MAX_ASKED]
    software = dict(zip(asked, await asyncio.gather(*map(ask, asked)), strict=True))
    return tuple(_explained(reason, software) for reason in reasons)


def _explained(reason: Reason, software: Mapping[WorkerId, MachineSoftware | None]) -> Reason:
    sentence, workers = reason.sentence, []
    for one in reason.workers:
        cause = _cause(one, software.get(one.id))
        workers.append(replace(one, sentence=f"{one.sentence} {cause}".rstrip()))
        if cause and reason.code in _ALL_LACK_IT and sentence == reason.sentence:
            sentence += f" {cause}"  # The add-on and scripts show only the main sentence.
    return replace(reason, sentence=sentence, workers=tuple(workers))


def _cause(worker: WorkerEligibility, machine: MachineSoftware | None) -> str:
    if machine is None:
        return ""
    if worker.code not in _LACKS_PROGRAM:
        return machine.why_no_worker if worker.code is WorkerCode.OFFLINE else ""
    own = machine.why_no_tasks if worker.code is WorkerCode.TYPE else ""
    if machine.blender_offer:
        own += f" To get {machine.blender_offer} there, press “Fetch Blender” on the farm's page."
    return machine.why_no_worker or " ".join(machine.notes) or own.strip()

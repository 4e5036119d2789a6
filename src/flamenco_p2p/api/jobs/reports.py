"""Handlers for reports on jobs: details, waiting reasons, attempts, errors, logs and timeline."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final

from aiohttp import web

from flamenco_p2p import clock
from flamenco_p2p.api.files.artifacts import send_attempt_log
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import Farm, empty_response, read_id
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.farm.errors import Refused, Unknown
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, format_id
from flamenco_p2p.features.software.service import with_causes
from flamenco_p2p.files.artifacts.task_logs import search_logs
from flamenco_p2p.manager.manager import Manager
from flamenco_p2p.rules.workers.timeline import TIMELINE_SLOTS
from flamenco_p2p.wire.files.artifacts import SaidInLogs
from flamenco_p2p.wire.jobs import job_reports as wire
from flamenco_p2p.wire.jobs.job_reports import (
    JobErrors,
    TaskAttempts,
    render_attempts,
    render_errors,
)
from flamenco_p2p.wire.json import encode
from flamenco_p2p.wire.workers.machines import RunningTasks, render_timeline

MAX_HOURS: Final = 24 * 31
FUTURE_FRACTION: Final = 1 / 6
"""How far a timeline looks ahead, as a fraction of the time that it looks back."""

MAX_TIMELINE_TTL_S: Final = 120.0
FORECAST_TTL_S: Final = 5.0


async def fetch_job_counts(farm: Farm) -> wire.JobCounts:
    return wire.render_counts(await farm.manager.job_reports.lists.job_counts())


async def fetch_job_details(farm: Farm, job_id: JobId) -> wire.JobDetails:
    return await farm.manager.job_reports.details(job_id)


async def fetch_timeline(request: web.Request, farm: Farm) -> web.Response:
    hours = parse_number(request.query.get("hours", "12"))
    if not hours or hours > MAX_HOURS:
        raise Refused(f"The `hours` must be a number from 1 to {MAX_HOURS}.")
    span_s = hours * 3600
    # Cached for about one pixel of the timeline.
    ttl_s = min(MAX_TIMELINE_TTL_S, span_s / TIMELINE_SLOTS)
    render = partial(_timeline, farm.manager, span_s * 1000)
    return await cached_json_response(request, ("timeline", span_s), render, ttl_s)


async def _timeline(manager: Manager, span_ms: int) -> bytes:
    now_ms = clock.now_ms()
    since_ms, until_ms = now_ms - span_ms, now_ms + round(span_ms * FUTURE_FRACTION)
    spans, efforts, speeds = await manager.job_reports.timeline.since(since_ms, now_ms)
    jobs = await manager.job_reports.timeline.job_names({effort.job for effort in efforts})
    workers = list(manager.live_state.workers.values())
    planned_sleep = await manager.sleep_scheduler.planned_sleep(workers, now_ms, until_ms)
    absences = [*manager.worker_history.absences(since_ms, now_ms), *planned_sleep]
    return encode(
        render_timeline(since_ms, now_ms, until_ms, jobs, spans, efforts, absences, speeds)
    )


async def fetch_forecast(request: web.Request, farm: Farm) -> web.Response:

    async def render() -> bytes:
        estimate = await farm.manager.forecast.forecast()
        return b"" if estimate is None else encode(wire.render_forecast(estimate))

    return await cached_json_response(request, "outlook", render, FORECAST_TTL_S)


async def fetch_running(farm: Farm) -> RunningTasks:
    return RunningTasks(tasks=await farm.manager.task_timeouts.running_tasks(clock.now_ms()))


async def explain_waiting_job(farm: Farm, job_id: JobId) -> wire.WhyWaiting:
    job, reasons = await farm.manager.job_reports.why_job(job_id)
    reasons = await with_causes(reasons, farm.software.coordinator.software_of)
    return wire.render_waiting_reasons(job, reasons)


async def explain_waiting_task(farm: Farm, task_id: TaskKey) -> wire.WhyWaiting:
    task, job, reasons = await farm.manager.job_reports.why_task(task_id)
    reasons = await with_causes(reasons, farm.software.coordinator.software_of)
    return wire.render_waiting_reasons(job, reasons, task)


async def fetch_job_errors(farm: Farm, job_id: JobId) -> JobErrors:
    manager = farm.manager
    job, errors = await manager.repairs.errors(job_id)
    return render_errors(job, errors, manager.live_state.named_worker)


async def fetch_job_groups(farm: Farm, job_id: JobId) -> wire.JobGroups:
    groups = await farm.manager.job_reports.task_groups(job_id)
    return wire.JobGroups(job_id=format_id(job_id), groups=groups)


async def fetch_machine_time(farm: Farm, job_id: JobId) -> wire.JobMachineTime:
    return wire.render_machine_time(*await farm.manager.job_reports.machine_time(job_id))


async def fetch_task_attempts(farm: Farm, task_id: TaskKey) -> TaskAttempts:
    attempts = await farm.manager.job_reports.attempts(task_id)
    return render_attempts(task_id, attempts, farm.manager.live_state.named_worker, clock.now_ms())


async def fetch_attempt_log(
    request: web.Request, farm: Farm, task_id: TaskKey
) -> web.StreamResponse:
    attempt_id = AttemptId(
        read_id(request.match_info["attempt_id"], "attempt", "the task's attempts")
    )
    attempts = await farm.manager.job_reports.attempts(task_id)
    if attempt_id not in {attempt.id for attempt in attempts}:
        raise Unknown("There is no such attempt.", remedy="See the task's attempts.")
    return await send_attempt_log(request, task_id, attempt_id) or empty_response()


async def search_job_logs(request: web.Request, farm: Farm, job_id: JobId) -> SaidInLogs:
    text, after = request.query.get("text", ""), parse_number(request.query.get("after", "0"))
    if not text or "\n" in text:
        raise Refused("The `text` to find must be a part of one line.")
    if after is None:
        raise Refused("`after` must be the `next` of the previous response.")
    await farm.manager.job_control.job(job_id)
    return await asyncio.to_thread(search_logs, farm.files, job_id, text, after)

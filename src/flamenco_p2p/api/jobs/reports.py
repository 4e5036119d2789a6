"""Handlers for reports on jobs: details, waiting reasons, attempts, errors, logs and timeline."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final

from aiohttp import web

from flamenco_p2p import clock
from flamenco_p2p.api.files.artifacts import send_attempt_log
from flamenco_p2p.api.operations.query_parameters import parse_number
from flamenco_p2p.api.request_context import (
    FARM,
    empty_response,
    job_in_path,
    read_id,
    task_in_path,
)
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.farm.errors import Refused, Unknown
from flamenco_p2p.farm.ids import AttemptId, format_id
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


async def fetch_job_counts(request: web.Request) -> wire.JobCounts:
    """GET /api/p2p/v1/jobs/counts"""
    return wire.render_counts(await request.app[FARM].manager.job_reports.lists.job_counts())


async def fetch_job_details(request: web.Request) -> wire.JobDetails:
    """GET /api/p2p/v1/jobs/{job_id}"""
    return await request.app[FARM].manager.job_reports.details(job_in_path(request))


async def fetch_timeline(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/timeline?hours=…"""
    hours = parse_number(request.query.get("hours", "12"))
    if not hours or hours > MAX_HOURS:
        raise Refused(f"The `hours` must be a number from 1 to {MAX_HOURS}.")
    span_s = hours * 3600
    # Cached for about one pixel of the timeline.
    ttl_s = min(MAX_TIMELINE_TTL_S, span_s / TIMELINE_SLOTS)
    render = partial(_timeline, request.app[FARM].manager, span_s * 1000)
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


async def fetch_forecast(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/outlook"""
    forecast = request.app[FARM].manager.forecast

    async def render() -> bytes:
        estimate = await forecast.forecast()
        return b"" if estimate is None else encode(wire.render_forecast(estimate))

    return await cached_json_response(request, "outlook", render, FORECAST_TTL_S)


async def fetch_running(request: web.Request) -> RunningTasks:
    """GET /api/p2p/v1/running"""
    task_timeouts = request.app[FARM].manager.task_timeouts
    return RunningTasks(tasks=await task_timeouts.running_tasks(clock.now_ms()))


async def explain_waiting_job(request: web.Request) -> wire.WhyWaiting:
    """GET /api/p2p/v1/jobs/{job_id}/why"""
    job, reasons = await request.app[FARM].manager.job_reports.why_job(job_in_path(request))
    reasons = await with_causes(reasons, request.app[FARM].software.coordinator.software_of)
    return wire.render_waiting_reasons(job, reasons)


async def explain_waiting_task(request: web.Request) -> wire.WhyWaiting:
    """GET /api/p2p/v1/tasks/{task_id}/why"""
    task, job, reasons = await request.app[FARM].manager.job_reports.why_task(task_in_path(request))
    reasons = await with_causes(reasons, request.app[FARM].software.coordinator.software_of)
    return wire.render_waiting_reasons(job, reasons, task)


async def fetch_job_errors(request: web.Request) -> JobErrors:
    """GET /api/p2p/v1/jobs/{job_id}/errors"""
    manager = request.app[FARM].manager
    job, errors = await manager.repairs.errors(job_in_path(request))
    return render_errors(job, errors, manager.live_state.named_worker)


async def fetch_job_groups(request: web.Request) -> wire.JobGroups:
    """GET /api/p2p/v1/jobs/{job_id}/groups"""
    job = job_in_path(request)
    groups = await request.app[FARM].manager.job_reports.task_groups(job)
    return wire.JobGroups(job_id=format_id(job), groups=groups)


async def fetch_machine_time(request: web.Request) -> wire.JobMachineTime:
    """GET /api/p2p/v1/jobs/{job_id}/machine-time"""
    reports = request.app[FARM].manager.job_reports
    return wire.render_machine_time(*await reports.machine_time(job_in_path(request)))


async def fetch_task_attempts(request: web.Request) -> TaskAttempts:
    """GET /api/p2p/v1/tasks/{task_id}/attempts"""
    farm = request.app[FARM]
    task = task_in_path(request)
    attempts = await farm.manager.job_reports.attempts(task)
    workers = farm.manager.live_state.named_worker
    return render_attempts(task, attempts, workers, clock.now_ms())


async def fetch_attempt_log(request: web.Request) -> web.StreamResponse:
    """GET /api/p2p/v1/tasks/{task_id}/attempts/{attempt_id}/log"""
    task = task_in_path(request)
    attempt_id = AttemptId(
        read_id(request.match_info["attempt_id"], "attempt", "the task's attempts")
    )
    attempts = await request.app[FARM].manager.job_reports.attempts(task)
    if attempt_id not in {attempt.id for attempt in attempts}:
        raise Unknown("There is no such attempt.", remedy="See the task's attempts.")
    return await send_attempt_log(request, task, attempt_id) or empty_response()


async def search_job_logs(request: web.Request) -> SaidInLogs:
    """GET /api/p2p/v1/jobs/{job_id}/logs?text=…"""
    farm, job = request.app[FARM], job_in_path(request)
    text, after = request.query.get("text", ""), parse_number(request.query.get("after", "0"))
    if not text or "\n" in text:
        raise Refused("The `text` to find must be a part of one line.")
    if after is None:
        raise Refused("`after` must be the `next` of the previous response.")
    await farm.manager.job_control.job(job)
    return await asyncio.to_thread(search_logs, farm.files, job, text, after)

"""Handlers for a job's place in the queue: its conditions, and what another priority would do."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from flamenco_p2p.api.operations.query_parameters import parse_number
from flamenco_p2p.api.request_context import FARM, job_in_path, read_json, request_id
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.wire.jobs.conditions import parse_conditions_change
from flamenco_p2p.wire.jobs.priority_outlook import JobOutlook, render_outlook

MAX_PRIORITY: Final = 100


async def set_conditions(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/conditions"""
    change = parse_conditions_change(await read_json(request))
    changes = request.app[FARM].manager.condition_changes
    await changes.change(job_in_path(request), change, request_id(request))


async def continue_anyway(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/continue"""
    changes = request.app[FARM].manager.condition_changes
    await changes.continue_anyway(job_in_path(request), request_id(request))


async def fetch_priority_outlook(request: web.Request) -> JobOutlook:
    """GET /api/p2p/v1/jobs/{job_id}/outlook?priority=…"""
    manager = request.app[FARM].manager
    job = await manager.job_control.job(job_in_path(request))
    priority = job.priority
    if "priority" in request.query:
        if (wanted := parse_number(request.query["priority"])) is None or wanted > MAX_PRIORITY:
            raise Refused(f"The `priority` must be a number from 0 to {MAX_PRIORITY}.")
        priority = wanted
    return render_outlook(await manager.forecast.with_priority(job, priority))

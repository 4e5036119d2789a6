"""Handlers for authors of job types: show the errors of scripts, and preview a job's tasks."""

from __future__ import annotations

import asyncio
from typing import Final

from aiohttp import web
from msgspec import Raw

from flamenco_p2p import clock
from flamenco_p2p.api.request_context import FARM, read_json
from flamenco_p2p.compiler.messages import CompileRequest, JobType
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.manager.jobs.rerendering import decode_tasks
from flamenco_p2p.wire.jobs import job_types as wire

MAX_SHOWN_TASKS: Final = 100


async def fetch_job_type_states(request: web.Request) -> wire.JobTypeStates:
    """GET /api/p2p/v1/job-types"""
    types = await request.app[FARM].compiler.all_job_types()
    return wire.JobTypeStates(
        job_types=[
            wire.JobTypeState(name=name, label=job_type.label, description=job_type.description)
            if isinstance(job_type, JobType)
            else wire.JobTypeState(name=name, problem=job_type.problem)
            for name, job_type in types.items()
        ]
    )


async def try_job_type(request: web.Request) -> wire.Trial:
    """POST /api/p2p/v1/job-types/{typeName}/try"""
    settings = wire.parse_trial(await read_json(request))
    now_ms = clock.now_ms()
    compile_request = CompileRequest(
        job_id=format_id(clock.fresh_job_id()), name="a trial", type=request.match_info["typeName"],
        priority=50, type_etag="", settings=settings, metadata={},
        created=clock.utc_datetime(now_ms),
        time_zone="", shaman_checkout_id="", worker_tag="",
    )  # fmt: skip
    async with request.app[FARM].compiler.compile(compile_request) as job:
        first = [part async for part in job.slices][:1]
        tasks = (await asyncio.to_thread(decode_tasks, first))[:MAX_SHOWN_TASKS]
        return wire.Trial(
            total=job.task_count,
            warnings=job.warnings,
            tasks=[
                wire.TriedTask(
                    no=task.no, name=task.name, type=task.type, commands=Raw(task.commands),
                    after=list(task.depends_on)[:MAX_SHOWN_TASKS],
                )
                for task in tasks
            ],
        )  # fmt: skip

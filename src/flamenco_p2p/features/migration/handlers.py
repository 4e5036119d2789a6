"""Handlers for `import` and `export`."""

from __future__ import annotations

from aiohttp import web

from flamenco_p2p.api.operations.query_parameters import parse_number
from flamenco_p2p.api.request_context import FARM, job_in_path, read_id, read_record
from flamenco_p2p.farm.decisions import RegisterWorker
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.ids import TagId, WorkerId, format_id, parse_id
from flamenco_p2p.farm.text import normalize_name
from flamenco_p2p.features.migration import wire
from flamenco_p2p.features.migration.manager import NO_SECRET
from flamenco_p2p.store.reads.lists import known_ids, whole_tasks
from flamenco_p2p.wire.json import encode
from flamenco_p2p.wire.workers.workers import DEFAULT_NAME, parse_sleep_schedule


async def find_known_ids(request: web.Request) -> wire.IdList:
    """POST /api/p2p/v1/imports/known"""
    texts = (await read_record(request, wire.IdList, "list of ids")).ids
    ids = [raw for text in texts if (raw := parse_id(text)) is not None]
    known = await request.app[FARM].reads.ask(lambda db: known_ids(db, ids))
    return wire.IdList(ids=[format_id(one) for one in known])


async def import_job(request: web.Request) -> None:
    """POST /api/p2p/v1/imports/jobs/{job_id}"""
    step = await read_record(request, wire.JobImportStep, "imported job")
    await request.app[FARM].manager.job_imports.step(job_in_path(request), step)


async def import_worker(request: web.Request) -> None:
    """POST /api/p2p/v1/imports/workers"""
    manager = request.app[FARM].manager
    worker = await read_record(request, wire.MovedWorker, "imported worker")
    given = worker.sleep_schedule
    schedule = None if given is None else parse_sleep_schedule(encode(given))
    if schedule is not None and schedule.time_zone:
        await manager.sleep_scheduler.find_zone(schedule.time_zone)
    await manager.worker_sessions.imported.add(
        RegisterWorker(
            worker=WorkerId(read_id(worker.id, "worker", "Flamenco's list of workers")),
            name=normalize_name(worker.name) or DEFAULT_NAME, secret_digest=NO_SECRET,
            platform=worker.platform, address=worker.address, task_types=worker.task_types,
        ),
        tuple(TagId(read_id(tag, "tag", "the list of tags")) for tag in worker.tags),
        schedule,
    )  # fmt: skip


async def export_tasks(request: web.Request) -> wire.MovedTasks:
    """GET /api/p2p/v1/exports/jobs/{job_id}/tasks"""
    farm = request.app[FARM]
    job = await farm.manager.job_control.job(job_in_path(request))
    if (after := parse_number(request.query.get("after") or "0")) is None:
        raise Refused("`after` must be the number of a task.")
    tasks = await farm.reads.ask(lambda db: whole_tasks(db, job, after, wire.MAX_TASKS_AT_ONCE))
    return wire.MovedTasks(tasks=tasks)

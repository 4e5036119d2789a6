"""Handlers for `import` and `export`."""

from aiohttp import web

from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import Farm, read_id
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm.decisions import RegisterWorker
from flamenco_p2p.farm.ids import JobId, TagId, WorkerId, format_id, parse_id
from flamenco_p2p.manager.workers.imported import NO_SECRET
from flamenco_p2p.store.reads.lists import known_ids, whole_tasks
from flamenco_p2p.wire import migration as wire
from flamenco_p2p.wire.json import encode
from flamenco_p2p.wire.workers import DEFAULT_NAME, parse_sleep_schedule


async def find_known_ids(farm: Farm, body: wire.IdList) -> wire.IdList:
    ids = [raw for text in body.ids if (raw := parse_id(text)) is not None]
    known = await farm.reads.ask(lambda db: known_ids(db, ids))
    return wire.IdList(ids=[format_id(one) for one in known])


async def import_job(farm: Farm, job_id: JobId, body: wire.JobImportStep) -> None:
    await farm.manager.job_imports.step(job_id, body)


async def import_worker(farm: Farm, body: wire.MovedWorker) -> None:
    manager = farm.manager
    given = body.sleep_schedule
    schedule = None if given is None else parse_sleep_schedule(encode(given))
    if schedule is not None and schedule.time_zone:
        await manager.sleep_scheduler.find_zone(schedule.time_zone)
    await manager.worker_sessions.imported.add(
        RegisterWorker(
            worker=WorkerId(read_id(body.id, "worker", "Flamenco's list of workers")),
            name=normalize_name(body.name) or DEFAULT_NAME, secret_digest=NO_SECRET,
            platform=body.platform, address=body.address, task_types=body.task_types,
        ),
        tuple(TagId(read_id(tag, "tag", "the list of tags")) for tag in body.tags),
        schedule,
    )  # fmt: skip


async def export_tasks(request: web.Request, farm: Farm, job_id: JobId) -> wire.MovedTasks:
    job = await farm.manager.job_control.job(job_id)
    if (after := parse_number(request.query.get("after") or "0")) is None:
        raise Refused("`after` must be the number of a task.")
    tasks = await farm.reads.ask(lambda db: whole_tasks(db, job, after, wire.MAX_TASKS_AT_ONCE))
    return wire.MovedTasks(tasks=tasks)

"""Handlers for managing workers: lists, requested status, tags and sleep schedules."""

from __future__ import annotations

from aiohttp import web
from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.api.queries import WorkerQuery, read_worker_query
from flamenco_p2p.api.request_context import (
    Farm,
    read_id,
    read_json,
    request_id,
    suppress_if_resent,
)
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.ids import TagId, WorkerId, format_id
from flamenco_p2p.farm.workers import StatusRequest, Tag, Worker
from flamenco_p2p.wire import workers as wire


async def fetch_workers(request: web.Request, farm: Farm) -> wire.WorkerList:
    """Without parameters, the response is exactly Flamenco's."""
    live_state = farm.manager.live_state
    workers = sorted(live_state.workers.values(), key=lambda worker: worker.id)
    if (query := read_worker_query(request.query)) is None:
        return wire.render_workers(workers, live_state.seen_ms)
    matching = [worker for worker in workers if _matches(worker, query)]
    page = [worker for worker in matching if worker.id > query.after][: query.limit]
    listed = wire.render_workers(
        page, live_state.seen_ms, len(matching), live_state.availability, live_state.presence
    )
    if not (submitter := request.query.get("submitter")):
        return listed
    availability = farm.manager.workers.use
    own = [format_id(one.id) for one in page if availability.would_be_own(one.id, submitter)]
    return structs.replace(listed, own=own)


def _matches(worker: Worker, query: WorkerQuery) -> bool:
    text = query.search.strip().casefold()
    return (
        (not query.statuses or wire.visible_status(worker.status) in query.statuses)
        and (query.tag is None or query.tag in worker.tags)
        and (text in worker.name.casefold() or text in worker.address.casefold())
    )


async def fetch_worker(request: web.Request, farm: Farm) -> wire.Worker:
    live_state = farm.manager.live_state
    worker = farm.manager.worker_administration.worker(_worker_in_path(request))
    task, _ = await farm.reads.last_task(worker.id) or (None, None)
    if task is not None and (lease := live_state.holds.lease_of(worker.id, task.key)) is not None:
        task = structs.replace(task, steps_done=lease.steps_done)
    return wire.render_worker(
        worker,
        live_state.seen_ms.get(worker.id),
        task,
        live_state.tags.values(),
        live_state.availability.get(worker.id),
        live_state.presence(worker),
    )


async def delete_worker(request: web.Request, farm: Farm) -> None:
    with suppress_if_resent(request, Unknown):
        await farm.manager.machines.remove_worker(_worker_in_path(request), request_id(request))


async def request_worker_status_change(request: web.Request, farm: Farm) -> None:
    change = wire.parse_status_change_request(await read_json(request))
    await farm.manager.worker_administration.request_status(
        _worker_in_path(request),
        StatusRequest(status=change.status, is_lazy=change.is_lazy),
        request_id(request),
    )


async def set_worker_tags(request: web.Request, farm: Farm) -> None:
    tags = wire.parse_tag_change(await read_json(request))
    await farm.manager.worker_administration.set_tags(
        _worker_in_path(request), tags, request_id(request)
    )


async def fetch_sleep_schedule(request: web.Request, farm: Farm) -> wire.WorkerSleepSchedule | None:
    worker = farm.manager.live_state.workers.get(_worker_in_path(request))
    if worker is None or worker.sleep is None:
        return None
    return wire.render_sleep_schedule(worker.sleep)


async def set_sleep_schedule(request: web.Request, farm: Farm) -> None:
    schedule = wire.parse_sleep_schedule(await read_json(request))
    await farm.manager.worker_administration.set_schedule(
        _worker_in_path(request), schedule, request_id(request)
    )


async def preview_sleep_schedule(request: web.Request, farm: Farm) -> wire.SleepPreview:
    schedule = wire.parse_sleep_schedule(await read_json(request))
    description, now = await farm.manager.sleep_scheduler.preview(schedule, clock.now_ms())
    return wire.SleepPreview(words=description, now=now)


def _worker_in_path(request: web.Request) -> WorkerId:
    return WorkerId(read_id(request.match_info["worker_id"], "worker", "the list"))


async def fetch_tags(farm: Farm) -> wire.WorkerTagList:
    """Ids begin with their time, so the oldest tag comes first."""
    tags = farm.manager.live_state.tags
    return wire.WorkerTagList(tags=[wire.render_tag(tags[id_]) for id_ in sorted(tags)])


async def create_tag(request: web.Request, farm: Farm) -> wire.WorkerTag:
    """A retried request does not create a second tag."""
    body = wire.parse_tag(await read_json(request))
    tag = Tag(
        id=body.chosen_id or TagId(request_id(request)),
        name=body.name,
        description=body.description or "",
    )
    await farm.manager.worker_administration.create_tag(tag, request_id(request))
    return wire.render_tag(tag)


async def fetch_tag(request: web.Request, farm: Farm) -> wire.WorkerTag:
    return wire.render_tag(farm.manager.worker_administration.tag(_tag_in_path(request)))


async def update_tag(request: web.Request, farm: Farm) -> None:
    body = wire.parse_tag(await read_json(request))
    await farm.manager.worker_administration.update_tag(
        _tag_in_path(request),
        body.name,
        None if body.description is UNSET else body.description,
        request_id(request),
    )


async def delete_tag(request: web.Request, farm: Farm) -> None:
    await farm.manager.worker_administration.remove_tag(_tag_in_path(request), request_id(request))


def _tag_in_path(request: web.Request) -> TagId:
    return TagId(read_id(request.match_info["tag_id"], "tag", "the list of tags"))

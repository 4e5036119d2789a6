"""Handlers for workers, and for people who manage them: status, tags and sleep schedules."""

import asyncio
from contextlib import suppress
from itertools import chain
from pathlib import Path

from aiohttp import web
from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.api.lock import wait_until_admitted
from flamenco_p2p.api.queries import WorkerQuery, parse_number, read_worker_query
from flamenco_p2p.api.request_context import (
    Farm,
    caller_of,
    client_disconnected,
    context_of,
    empty_response,
    json_response,
    read_body,
    read_id,
    read_json,
    request_id,
    requested_wait_s,
    suppress_if_resent,
    task_in_path,
    task_in_path_or_404,
)
from flamenco_p2p.common.errors import NotManager, Refused, TemporarilyUnavailable, Unknown
from flamenco_p2p.farm.decisions import SignOnWorker
from flamenco_p2p.farm.ids import TagId, TaskKey, WorkerId, format_id, parse_task_id
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.workers import StatusRequest, Tag, Worker
from flamenco_p2p.files.artifacts.previews import make_thumbnail
from flamenco_p2p.rules.files.file_names import validate_file_path
from flamenco_p2p.wire import tasks as wire_tasks
from flamenco_p2p.wire import workers as wire

# Workers with this user agent upload a thumbnail of each frame themselves.
OWN_USER_AGENT = "flamenco-p2p/"
IMAGE_TYPES = frozenset({"image/jpeg", "image/png"})
SIGN_ON_RETRY_S = 0.5
MAX_SECRET_BYTES = 72  # Flamenco's manager has the same limit.


async def register_worker(request: web.Request, farm: Farm) -> wire.RegisteredWorker:
    registration = wire.parse_registration(await read_json(request))
    if len(registration.secret.encode()) > MAX_SECRET_BYTES:
        raise Refused(
            f"The worker's secret is longer than {MAX_SECRET_BYTES} bytes.",
            remedy="Use 64 random hexadecimal digits.",
        )
    if caller_of(request).checked and caller_of(request).role < Role.SUBMIT:
        await wait_until_admitted(request, registration.name or wire.DEFAULT_NAME)
    worker = await farm.manager.worker_sessions.register(
        name=registration.name or wire.DEFAULT_NAME,
        secret=registration.secret,
        platform=registration.platform,
        address=context_of(request).client_address,
        task_types=registration.supported_task_types,
        request=request_id(request),
    )
    return wire.render_registered(worker)


async def sign_on(request: web.Request, farm: Farm, worker: WorkerId) -> wire.WorkerStateChange:
    """Sign a worker on. The request waits until that succeeds, because workers do not retry it."""
    details = wire.parse_sign_on(await read_json(request))
    decision = SignOnWorker(
        worker=worker,
        name=details.name or wire.DEFAULT_NAME,
        address=context_of(request).client_address,
        software=details.software_version,
        task_types=details.supported_task_types,
        can_restart=details.can_restart,
        blenders=details.installed,
        node=details.node_id,
        can_fetch=details.can_fetch,
        is_temporary=bool(details.is_temporary),
    )
    while True:
        try:
            status = await farm.manager.worker_sessions.sign_on(decision, request_id(request))
        except NotManager:
            raise
        except TemporarilyUnavailable:
            if client_disconnected(request):
                raise  # The worker has given up on this request, and will send a new one.
            await asyncio.sleep(SIGN_ON_RETRY_S)
            continue
        return wire.WorkerStateChange(status_requested=status)


async def sign_off(request: web.Request, farm: Farm, worker: WorkerId) -> None:
    await farm.manager.worker_sessions.sign_off(worker, request_id(request))


async def worker_state(request: web.Request, farm: Farm, worker: WorkerId) -> web.Response:
    wait_s = requested_wait_s(request)
    requested = await farm.manager.worker_sessions.wait_for_requested_status(worker, wait_s)
    return _with_preference_applied(
        empty_response() if requested is None else _status_change_response(requested), wait_s
    )


def _status_change_response(requested: StatusRequest, status: int = 200) -> web.Response:
    return json_response(wire.WorkerStateChange(status_requested=requested.status), status=status)


def _with_preference_applied(response: web.Response, wait_s: float) -> web.Response:
    if wait_s:
        response.headers["Preference-Applied"] = "wait"
    return response


async def worker_state_changed(request: web.Request, farm: Farm, worker: WorkerId) -> None:
    change = wire.parse_state_changed(await read_json(request))
    await farm.manager.worker_sessions.record_status(worker, change.status, request_id(request))


async def report_availability(farm: Farm, worker: WorkerId, body: wire.AvailabilityReport) -> None:
    farm.manager.workers.use.report(worker, body.availability)


async def schedule_task(request: web.Request, farm: Farm, worker: WorkerId) -> web.Response:
    wait_s = requested_wait_s(request)
    running = {*filter(None, map(parse_task_id, request.query.get("running", "").split(",")))}
    answer = await farm.manager.dispatch.long_poll(
        worker, wait_s, lambda: not client_disconnected(request), running
    )
    match answer:
        case Assignment() as assignment:
            return await _assignment_response(farm, worker, assignment)
        case StatusRequest() as requested:
            return _status_change_response(requested, 423)
        case None:
            return _with_preference_applied(empty_response(), wait_s)


async def reserve_next_task(request: web.Request, farm: Farm, worker: WorkerId) -> web.Response:
    task, is_early = task_in_path(request), request.query.get("early") == "true"
    assignment = await farm.manager.dispatch.reserve_next(
        worker, task, _count(request, "batch"), is_early=is_early
    )
    return await _assignment_response(farm, worker, assignment)


async def get_task_beside(request: web.Request, farm: Farm, worker: WorkerId) -> web.Response:
    task, is_cold = task_in_path(request), request.query.get("cold") == "true"
    assignment = await farm.manager.dispatch.task_beside(
        worker, task, _count(request, "batch"), slot=_count(request, "slot"), is_cold=is_cold
    )
    return await _assignment_response(farm, worker, assignment)


def _count(request: web.Request, name: str) -> int:
    return parse_number(request.query.get(name, "")) or 1


async def _assignment_response(
    farm: Farm, worker: WorkerId, assignment: Assignment | None
) -> web.Response:
    if assignment is None or not await farm.manager.file_protection.prepare(worker, assignment):
        return empty_response()
    commands = await farm.manager.dispatch.commands_of(assignment, worker)
    lease = farm.manager.live_state.claims.lease_of(worker, assignment.task)
    steps = 0 if lease is None else lease.steps_done
    # A second attempt at a task may begin after its job has ended. The job is then no longer in
    # memory, and is read from the database.
    job_id = assignment.task.job
    job = farm.manager.live_state.jobs.get(job_id) or await farm.reads.job(job_id)
    is_own = job is not None and farm.manager.live_state.is_own(worker, job)
    holds = farm.manager.held_frames.order_for(worker, assignment)
    queue = farm.manager.ready_tasks.queue_of(job_id)
    passes = await farm.manager.raw_passes.order_for(worker, assignment, queue)
    scene = await farm.manager.frame_plans.scene_order(worker, assignment)
    task = wire_tasks.render_assigned_task(
        assignment, commands, steps, is_own=is_own, holds=holds, raw_passes=passes, kept_scene=scene
    )
    return json_response(task)


async def task_update(request: web.Request, farm: Farm, worker: WorkerId) -> None:
    task = task_in_path(request)
    update = wire_tasks.parse_task_update(await read_json(request))
    for file in chain(update.files, *(one.files for one in update.batch)):
        validate_file_path(file.path)
    if context_of(request).resent:
        update = structs.replace(update, redelivered=True)
    # Record the files as the farm's own before the report lets anybody learn of them.
    if update.task_status is TaskStatus.COMPLETED:
        await farm.manager.file_protection.claim_results(worker, task)
    await farm.manager.dispatch.report(worker, task, update, request_id(request))


async def may_worker_run(request: web.Request, farm: Farm, worker: WorkerId) -> web.Response:
    wait_s = requested_wait_s(request)
    nonstop_s = parse_number(request.query.get("nonstop_s", ""))
    since_ms = None if nonstop_s is None else clock.now_ms() - 1000 * nonstop_s
    permission = await farm.manager.dispatch.renew(
        worker, task_in_path(request), wait_s, since_ms=since_ms
    )
    return _with_preference_applied(json_response(permission), wait_s)


async def task_output_produced(request: web.Request, farm: Farm, worker: WorkerId) -> web.Response:
    farm.manager.live_state.mark_seen(worker, clock.now_ms())
    if request.content_type not in IMAGE_TYPES:
        raise Refused("Only JPEG and PNG pictures are accepted.", remedy="Convert it first.")
    task, _ = await farm.manager.job_control.task(task_in_path_or_404(request))
    farm.previews.require_capacity()  # Check this before the picture is read into memory.
    if not (picture := await read_body(request)):
        raise Refused("The picture is empty.")
    making = farm.previews.add(task.key.job, picture)
    if task.role is TaskRole.SLICE and task.frames.isdecimal():
        # The first preview is the largest. It shows all finished parts of the divided image.
        for part in (await asyncio.shield(making))[:1]:
            await _store_as_thumbnail(farm, task.key, int(task.frames), farm.files.part(part))
    frame = task.frames if task.role.shows_frames else ""
    if frame.isdecimal() and not request.headers.get("User-Agent", "").startswith(OWN_USER_AGENT):
        thumbnail = await asyncio.to_thread(make_thumbnail, picture)
        if thumbnail is not None:
            await farm.thumbnails.add(task.key, int(frame), thumbnail)
    return empty_response(202)


async def _store_as_thumbnail(farm: Farm, task: TaskKey, frame: int, picture: Path) -> None:
    with suppress(OSError):  # A newer preview may have replaced the file.
        if thumbnail := await asyncio.to_thread(lambda: make_thumbnail(picture.read_bytes())):
            await farm.thumbnails.add(task, frame, thumbnail)


async def fetch_workers(request: web.Request, farm: Farm) -> wire.WorkerList:
    """List the workers. Without query parameters, the response is exactly Flamenco's."""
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
    if task is not None and (lease := live_state.claims.lease_of(worker.id, task.key)) is not None:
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
    """List the worker tags in the order of their ids, which begin with their creation time."""
    tags = farm.manager.live_state.tags
    return wire.WorkerTagList(tags=[wire.render_tag(tags[id_]) for id_ in sorted(tags)])


async def create_tag(request: web.Request, farm: Farm) -> wire.WorkerTag:
    """Create a worker tag. Its id derives from the request, so a retry creates no second tag."""
    body = wire.parse_tag(await read_json(request))
    tag_id = body.chosen_id or TagId(request_id(request))
    tag = Tag(id=tag_id, name=body.name, description=body.description or "")
    await farm.manager.worker_administration.create_tag(tag, request_id(request))
    return wire.render_tag(tag)


async def fetch_tag(request: web.Request, farm: Farm) -> wire.WorkerTag:
    return wire.render_tag(farm.manager.worker_administration.tag(_tag_in_path(request)))


async def update_tag(request: web.Request, farm: Farm) -> None:
    body = wire.parse_tag(await read_json(request))
    description = None if body.description is UNSET else body.description
    await farm.manager.worker_administration.update_tag(
        _tag_in_path(request), body.name, description, request_id(request)
    )


async def delete_tag(request: web.Request, farm: Farm) -> None:
    await farm.manager.worker_administration.remove_tag(_tag_in_path(request), request_id(request))


def _tag_in_path(request: web.Request) -> TagId:
    return TagId(read_id(request.match_info["tag_id"], "tag", "the list of tags"))

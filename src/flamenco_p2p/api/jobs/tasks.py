"""Handlers for tasks: lists, details and control."""

from collections.abc import AsyncIterator, Iterator, Sequence

from aiohttp import web
from msgspec import structs

from flamenco_p2p.api import request_context
from flamenco_p2p.api.queries import read_task_query
from flamenco_p2p.api.request_context import Farm, request_id, task_in_path_or_404
from flamenco_p2p.api.streaming import stream_json_list
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import ids
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER, JobId, RequestId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.context import find_task
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.store.reads.history import TaskHistory
from flamenco_p2p.store.reads.lists import ListedTask, TaskQuery
from flamenco_p2p.wire import tasks as wire
from flamenco_p2p.wire.json import encode, rfc3339

PAGE_SIZE = 1000


async def fetch_job_tasks(request: web.Request, farm: Farm, job_id: JobId) -> web.StreamResponse:
    query = read_task_query(request.query)
    lists = farm.manager.job_reports.lists
    total = None if query is None else await lists.count_tasks(job_id, query)
    tasks = _tasks(farm, job_id, query or TaskQuery())
    return await stream_json_list(request, "tasks", tasks, total)


async def _tasks(farm: Farm, job: JobId, query: TaskQuery) -> AsyncIterator[bytes]:
    left = min(query.limit or MAX_TASK_NUMBER, query.newest or MAX_TASK_NUMBER)
    while left:
        size = left if query.newest else min(left, PAGE_SIZE)
        page = await farm.manager.job_reports.lists.tasks(job, query, size)
        for summary in _render_page(farm.manager.live_state, job, page):
            yield encode(summary)
        if len(page) < size:
            return
        left -= size
        query = structs.replace(query, after=page[-1].no)


def _render_page(
    live_state: LiveState, job: JobId, page: Sequence[ListedTask]
) -> Iterator[wire.TaskSummary]:
    """Yield the summaries of a page of tasks.

    What the tasks have in common is formatted only once, as a job may have a hundred thousand.
    """
    id_start = ids.format_task_id(TaskKey(job, 0))[:-6]
    instants = {ms: rfc3339(ms) for ms in {task.updated_ms for task in page}}
    workers = {
        id_: wire.render_task_worker(id_, None if id_ is None else live_state.named_worker(id_))
        for id_ in {task.worker for task in page}
    }
    steps_done: dict[tuple[int, WorkerId | None], int] = {
        (key.no, lease.worker): lease.steps_done
        for key, lease in live_state.claims.leases.items()
        if key.job == job
    }
    for task in page:
        stored_steps = task.steps if task.status is TaskStatus.COMPLETED else 0
        yield wire.TaskSummary(
            id=f"{id_start}{task.no:06x}", name=task.name, status=task.status,
            index_in_job=task.no, priority=task.priority, task_type=task.type,
            updated=instants[task.updated_ms], steps_total=task.steps, worker=workers[task.worker],
            steps_completed=steps_done.get((task.no, task.worker), stored_steps),
            role=task.role, frames=task.frames,
        )  # fmt: skip


async def fetch_task(farm: Farm, task_id: TaskKey) -> wire.Task:
    task, _, failed = await find_task(farm.reads, task_id)
    live_state = farm.manager.live_state
    if (lease := live_state.claims.lease_of(task.worker, task.key)) is not None:
        task = structs.replace(task, activity=lease.activity, touched_ms=lease.last_report_ms)
    elif state := await TaskHistory(farm.reads).frame_state(task.key):
        task = structs.replace(task, worker=state.worker)
    worker = None if task.worker is None else live_state.named_worker(task.worker)
    failed_by = [live_state.workers[id_] for id_ in failed if id_ in live_state.workers]
    return wire.render_task(task, worker, failed_by, None if lease is None else lease.steps_done)


async def set_task_status(request: web.Request, farm: Farm, body: wire.TaskStatusChange) -> None:
    await farm.manager.job_control.set_task_status(
        task_in_path_or_404(request), body.status, body.reason, request_id(request)
    )


async def set_status_of_tasks(
    farm: Farm, job_id: JobId, body: wire.TasksStatusChange, key: RequestId
) -> None:
    await farm.manager.job_control.set_status_of_tasks(
        job_id, body.tasks, TaskStatus(body.status), body.reason, key
    )


async def try_task_elsewhere(request: web.Request, farm: Farm) -> None:
    with request_context.suppress_if_resent(request, Conflict):
        await farm.manager.failures.move_to_other_worker(
            task_in_path_or_404(request), request_id(request)
        )


async def fetch_task_summaries(
    request: web.Request, farm: Farm, job_id: JobId
) -> web.StreamResponse:
    job = await farm.manager.job_control.job(job_id)
    cells = _cells(farm, job.id, read_task_query(request.query) or TaskQuery())
    return await stream_json_list(request, "cells", cells, job.tally.total)


async def _cells(farm: Farm, job: JobId, query: TaskQuery) -> AsyncIterator[bytes]:
    after, left = query.after, query.limit
    while left != 0:
        size = min(left or PAGE_SIZE, PAGE_SIZE)
        if not (page := await farm.manager.state_sync.task_summaries(job, after, size)):
            return
        for cell in page:
            yield encode(cell)[:-1]
        after = page[-1].no
        left = None if left is None else left - len(page)

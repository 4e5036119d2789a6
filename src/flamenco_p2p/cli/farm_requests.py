"""Blocking requests for commands, and finding the tasks and machines that people name."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from typing import Concatenate, Final, Unpack

from flamenco_p2p import routes
from flamenco_p2p.cli.output import exit_if_json, print_note
from flamenco_p2p.cli.target import TargetNode, target_node
from flamenco_p2p.client.base_client import CallOptions
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER, parse_task_id
from flamenco_p2p.library.lookup import NoMatch, connected_node, find_job, match_one
from flamenco_p2p.wire.farm_info import ClusterNode
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.route import Query, Route
from flamenco_p2p.wire.tasks import TaskSummary
from flamenco_p2p.wire.workers import Worker

type Request[**P, T] = Callable[Concatenate[FarmClient, P], Awaitable[T]]

_JOB_PART_LENGTH: Final = 30  # characters that a task's id has in common with its job's
_ID_LENGTH: Final = 36
_NAMES_AT_ONCE: Final = 500


def call_farm[**P, T](request: Request[P, T], /, *args: P.args, **more: P.kwargs) -> T:
    return call_node(target_node(), request, *args, **more)


def call_node[**P, T](
    node: TargetNode, request: Request[P, T], /, *args: P.args, **more: P.kwargs
) -> T:
    """Call a method of `FarmClient`, or a function that takes a client first."""

    async def connect_and_request() -> T:
        async with connected_node(node) as farm:
            return await request(farm, *args, **more)

    return asyncio.run(connect_and_request())


def call[B, T](
    route: Route[B, T], *ids: str, body: B | None = None, **more: Unpack[CallOptions]
) -> T:
    return call_farm(lambda farm: farm.call(route, *ids, body=body, **more))


def call_for_result[B, T](
    route: Route[B, T], *ids: str, body: B | None = None, **more: Unpack[CallOptions]
) -> T:
    """As `call`; with `--json`, print the answer and end the command."""
    reply = call_farm(lambda farm: farm.send(route, *ids, body=body, **more))
    exit_if_json(reply.json)
    return reply.record


def warn_if_disconnected(consequence: str) -> None:
    """Warn that an answer holds only for this machine, if that has no network."""
    with suppress(FarmError):  # the command itself has succeeded
        if sentence := call(routes.GET_CLUSTER).disconnected:
            print_note(f"{sentence} {consequence}")


def given[T](options: Mapping[str, T | None]) -> dict[str, T]:
    return {name: value for name, value in options.items() if value is not None}


async def find_task(farm: FarmClient, text: str) -> tuple[TaskSummary, Job]:
    """Return the task that `text` names, and its job. Raises `Refused`.

    `text` is an id or its beginning, JOB/NUMBER, JOB/NAME, or the name of a task of the newest job.
    """
    job_text, slash, task_text = text.rpartition("/")
    if not slash and len(text) > _JOB_PART_LENGTH:
        job_text, task_text = text[:_JOB_PART_LENGTH], text
    job = await find_job(farm, job_text or "last")
    if slash and task_text.isdecimal():
        number = int(task_text) if len(task_text) < _ID_LENGTH else 0
        if not (tasks := await _task_with_number(farm, job.id, number)):
            raise NoMatch("task", task_text)
        return tasks[0], job
    return match_one(task_text, "task", await _task_candidates(farm, job.id, task_text)), job


async def _task_candidates(farm: FarmClient, job: str, text: str) -> list[TaskSummary]:
    """Return the tasks that a name, an id or its beginning may mean."""
    if (key := parse_task_id(text)) is not None:
        return await _task_with_number(farm, job, key.no)
    found = []
    for spelling in filter(None, {text, normalize_name(text)}):
        tasks = await job_tasks(farm, job, search=spelling)
        found += [task for task in tasks if task.name == spelling]
    if text and not found and job.startswith(text.lower()[:_JOB_PART_LENGTH]):
        return await job_tasks(farm, job)
    return found


async def _task_with_number(farm: FarmClient, job: str, number: int) -> list[TaskSummary]:
    if not 0 < number <= MAX_TASK_NUMBER:
        return []
    tasks = await job_tasks(farm, job, after=task_id(job, number - 1), limit=1)
    return [task for task in tasks if task.index_in_job == number]


async def job_tasks(farm: FarmClient, job: str, **query: str | int) -> list[TaskSummary]:
    return (await farm.call(routes.FETCH_JOB_TASKS, job, query=query)).tasks


def task_id(job: str, number: int) -> str:
    """Return the id of a job's task; with 0, what comes before the first one."""
    return f"{job[:_JOB_PART_LENGTH]}{number:06x}"


async def tasks_by_id(farm: FarmClient, job: str, ids: Iterable[str]) -> dict[str, TaskSummary]:
    """Return these tasks of a job, and some of their neighbours, by id."""
    tasks: dict[str, TaskSummary] = {}
    for id_ in sorted(ids):
        if id_ not in tasks:
            before = task_id(job, int(id_[_JOB_PART_LENGTH:], 16) - 1)
            page = await job_tasks(farm, job, after=before, limit=_NAMES_AT_ONCE)
            tasks |= {task.id: task for task in page}
    return tasks


async def find_worker(farm: FarmClient, text: str) -> Worker:
    summary = match_one(text, "machine", (await farm.call(routes.FETCH_WORKERS)).workers)
    return await farm.call(routes.FETCH_WORKER, summary.id)


async def worker_details(farm: FarmClient, query: Query | None = None) -> list[Worker]:
    listed = await farm.call(routes.FETCH_WORKERS, query=query)
    return [await farm.call(routes.FETCH_WORKER, worker.id) for worker in listed.workers]


async def find_node(farm: FarmClient, text: str) -> ClusterNode:
    return match_one(text, "node", (await farm.call(routes.GET_CLUSTER)).nodes)

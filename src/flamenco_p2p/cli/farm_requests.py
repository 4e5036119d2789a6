"""What commands share: options, blocking requests, and finding and completing what people name.

`--json` prints what the node has sent, never a record encoded again: the node may be newer.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import wraps
from typing import Any, Concatenate, Final, ParamSpec, TypeVar, Unpack

import click

from flamenco_p2p import routes
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.cli.output import exit_if_json
from flamenco_p2p.cli.target import (
    Command,
    TargetNode,
    json_option,
    node_options,
    target_node,
    target_node_in,
)
from flamenco_p2p.client.base_client import AnyJson, CallOptions, as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER, parse_task_id
from flamenco_p2p.farm.text import normalize_name
from flamenco_p2p.library.lookup import NoMatch, connected_node, find_job, find_tag_id, match_one
from flamenco_p2p.wire.configuration import ShownSetting, ShownVariable
from flamenco_p2p.wire.farm_info import ClusterNode
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.route import Query, Route
from flamenco_p2p.wire.tasks import TaskSummary
from flamenco_p2p.wire.workers import Worker, WorkerSummary

__all__ = ["AnyJson", "connected_node", "find_job", "find_tag_id"]

P = ParamSpec("P")
T = TypeVar("T")
B = TypeVar("B")
Request = Callable[Concatenate[FarmClient, P], Awaitable[T]]

yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")

_JOB_PART_LENGTH: Final = 30  # characters that a task's id has in common with its job's
_ID_LENGTH: Final = 36
_NAMES_AT_ONCE: Final = 500


def farm_options(command: Command) -> Command:
    """Add the options `--json`, `--manager` and `--data-dir` to a command."""
    return json_option(node_options(command))


def call_farm(request: Request[P, T], /, *args: P.args, **more: P.kwargs) -> T:
    """Send a request to the node that the command's options name."""
    return call_node(target_node(), request, *args, **more)


def call_node(node: TargetNode, request: Request[P, T], /, *args: P.args, **more: P.kwargs) -> T:
    """Call a method of `FarmClient`, or a function that takes a client first."""

    async def connect_and_request() -> T:
        async with connected_node(node) as farm:
            return await request(farm, *args, **more)

    return asyncio.run(connect_and_request())


def call(route: Route[B, T], *ids: str, body: B | None = None, **more: Unpack[CallOptions]) -> T:
    return call_farm(lambda farm: farm.call(route, *ids, body=body, **more))


def call_for_result(
    route: Route[B, T], *ids: str, body: B | None = None, **more: Unpack[CallOptions]
) -> T:
    """As `call`; with `--json`, print the answer and end the command."""
    reply = call_farm(lambda farm: farm.send(route, *ids, body=body, **more))
    exit_if_json(reply.json)
    return reply.record


def as_result(answer: object, record: type[T]) -> T:
    """Return plain JSON as a record; with `--json`, print it and end the command."""
    exit_if_json(answer)
    return as_record(answer, record)


def select(items: Iterable[AnyJson], record: type[T], fits: Callable[[T], object]) -> list[AnyJson]:
    """Filter plain JSON by a condition on its records."""
    return [one for one in items if fits(as_record(one, record))]


def given(options: Mapping[str, T | None]) -> dict[str, T]:
    return {name: value for name, value in options.items() if value is not None}


def job_argument(command: Callable[..., None]) -> Callable[..., None]:
    """Add the argument JOB to a command, which gets the job's record."""

    @wraps(command)
    def with_job(*, job: str, **others: Any) -> None:
        command(job=call_farm(find_job, job), **others)

    return click.argument("job", shell_complete=complete_job)(with_job)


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
    return as_record(await farm.job_tasks(job, query), list[TaskSummary])


def task_id(job: str, number: int) -> str:
    """Return the id of a job's task; with 0, what comes before the first one."""
    return f"{job[:_JOB_PART_LENGTH]}{number:06x}"


async def task_names(farm: FarmClient, job: str, ids: Iterable[str]) -> dict[str, str]:
    """Return the names of these tasks of a job, and of some of their neighbours, by id."""
    names: dict[str, str] = {}
    for id_ in sorted(ids):
        if id_ not in names:
            before = task_id(job, int(id_[_JOB_PART_LENGTH:], 16) - 1)
            page = await job_tasks(farm, job, after=before, limit=_NAMES_AT_ONCE)
            names |= {task.id: task.name for task in page}
    return names


async def find_worker(farm: FarmClient, text: str) -> Worker:
    summary = match_one(text, "machine", (await farm.call(routes.FETCH_WORKERS)).workers)
    return await farm.call(routes.FETCH_WORKER, summary.id)


async def worker_details(farm: FarmClient, query: Query | None = None) -> list[AnyJson]:
    listed = await farm.call(routes.FETCH_WORKERS, query=query)
    return [await farm.worker(worker.id) for worker in listed.workers]


async def find_node(farm: FarmClient, text: str) -> ClusterNode:
    return match_one(text, "node", (await farm.call(routes.GET_CLUSTER)).nodes)


def complete_job(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    if (jobs := _request(context, FarmClient.jobs, list[Job])) is None:
        return []
    unique = [name for name, count in Counter(job.name for job in jobs).items() if count == 1]
    return _matches(["last", *unique, *(job.id for job in jobs if start)], start)


def complete_job_type(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    """Complete the name of a job type: one of the farm's, or without a farm a bundled one."""
    if (known := _request(context, FarmClient.job_types, list[AvailableJobType])) is None:
        names = [one.stem.replace("_", "-") for one in bundled_folder("jobtypes").glob("*.js")]
    else:
        names = [one.name for one in known]
    return sorted(_matches(names, start))


def complete_worker(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    workers = _request(context, FarmClient.workers, list[WorkerSummary]) or ()
    return sorted(_matches({one.name for one in workers}, start))


def complete_setting(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    settings = _request(context, FarmClient.settings, list[ShownSetting]) or ()
    return _matches((one.key for one in settings), start)


def complete_variable(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    variables = _request(context, FarmClient.variables, list[ShownVariable]) or ()
    return _matches((one.name for one in variables), start)


def _request(context: click.Context, request: Request[[], object], record: type[T]) -> T | None:
    """Return the node's answer; None after an error, because completion must not print any."""
    try:
        return as_record(call_node(target_node_in(context), request), record)
    except Exception:
        return None


def _matches(candidates: Iterable[str], start: str) -> list[str]:
    return [one for one in candidates if one.startswith(start)]

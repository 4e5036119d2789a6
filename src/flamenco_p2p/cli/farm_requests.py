"""Requests to the farm, common options, and finding tasks, workers and nodes by name."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, Concatenate, Final, ParamSpec, TypeVar

import click

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.cli.output import short_id
from flamenco_p2p.cli.target import Command, TargetNode, node_options, target_node, target_node_in
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER, parse_task_id
from flamenco_p2p.farm.text import normalize_name
from flamenco_p2p.library.lookup import (
    NoMatch,
    connected_node,
    find_job,
    find_job_or_deleted,
    find_tag,
    match_one,
    title,
)

P = ParamSpec("P")
T = TypeVar("T")
Request = Callable[Concatenate[FarmClient, P], Awaitable[T]]

as_json_option = click.option(
    "--json", "as_json", is_flag=True, help="Print JSON, as the API returns it."
)
yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")


def farm_options(command: Command) -> Command:
    """Add the options `--json`, `--manager` and `--data-dir` to a command."""
    return as_json_option(node_options(command))


def call_farm(request: Request[P, T], /, *args: P.args, **more: P.kwargs) -> T:
    """Send a request to the node that the command's options name."""
    return call_node(target_node(), request, *args, **more)


def call_node(node: TargetNode, request: Request[P, T], /, *args: P.args, **more: P.kwargs) -> T:
    """Call a method of `FarmClient`, or a function that takes a client first."""

    async def connect_and_request() -> T:
        async with connected_node(node) as farm:
            return await request(farm, *args, **more)

    return asyncio.run(connect_and_request())


# --- Finds the task, worker or node that a person names; the library finds jobs and tags.

__all__ = ["NoMatch", "connected_node", "find_job", "find_job_or_deleted", "find_tag", "title"]

_JOB_PART_LENGTH: Final = 30  # characters that a task's id has in common with its job's
_ID_LENGTH: Final = 36
_NAMES_AT_ONCE: Final = 500

AnyJson = dict[str, Any]


async def find_task(farm: FarmClient, text: str) -> tuple[AnyJson, AnyJson]:
    """Return the task that `text` names, and its job. Raises `Refused`.

    `text` is an id or its beginning, JOB/NUMBER, JOB/NAME, or the name of a task of the newest job.
    """
    job_text, slash, task_text = text.rpartition("/")
    if not slash and len(text) > _JOB_PART_LENGTH:
        job_text, task_text = text[:_JOB_PART_LENGTH], text
    job = await find_job(farm, job_text or "last")
    if slash and task_text.isdecimal():
        number = int(task_text) if len(task_text) < _ID_LENGTH else 0
        if not (tasks := await _task_with_number(farm, job["id"], number)):
            raise NoMatch("task", task_text)
        return tasks[0], job
    return match_one(task_text, "task", await _task_candidates(farm, job["id"], task_text)), job


async def _task_candidates(farm: FarmClient, job: str, text: str) -> list[AnyJson]:
    """Return the tasks that a name, an id or its beginning may mean."""
    if (key := parse_task_id(text)) is not None:
        return await _task_with_number(farm, job, key.no)
    found: dict[str, AnyJson] = {}
    for spelling in filter(None, {text, normalize_name(text)}):
        tasks = await farm.job_tasks(job, {"search": spelling})
        found |= {task["id"]: task for task in tasks if task["name"] == spelling}
    if text and not found and job.startswith(text.lower()[:_JOB_PART_LENGTH]):
        return await farm.job_tasks(job)
    return [*found.values()]


async def _task_with_number(farm: FarmClient, job: str, number: int) -> list[AnyJson]:
    if not 0 < number <= MAX_TASK_NUMBER:
        return []
    tasks = await farm.job_tasks(job, {"after": task_id(job, number - 1), "limit": 1})
    return [task for task in tasks if task["index_in_job"] == number]


def task_id(job: str, number: int) -> str:
    """Return the id of a job's task; with 0, what comes before the first one."""
    return f"{job[:_JOB_PART_LENGTH]}{number:06x}"


async def task_names(farm: FarmClient, job: str, ids: Iterable[str]) -> dict[str, str]:
    """Return the names of these tasks of a job, and of some of their neighbours, by id."""
    names: dict[str, str] = {}
    for id_ in sorted(ids):
        if id_ not in names:
            before = task_id(job, int(id_[_JOB_PART_LENGTH:], 16) - 1)
            page = await farm.job_tasks(job, {"after": before, "limit": _NAMES_AT_ONCE})
            names |= {task["id"]: task["name"] for task in page}
    return names


async def find_worker(farm: FarmClient, text: str) -> AnyJson:
    """Return the details of the worker with this name, id or beginning of an id."""
    summary = match_one(text, "machine", await farm.workers())
    return await farm.worker(summary["id"])


async def worker_details(
    farm: FarmClient, query: Mapping[str, str | int] | None = None
) -> list[AnyJson]:
    """Return the details of all workers, or of those that match a query."""
    return [await farm.worker(worker["id"]) for worker in await farm.workers(query)]


async def find_node(farm: FarmClient, text: str) -> AnyJson:
    """Return the node with this name, id or beginning of an id. Raises `Refused`."""
    return match_one(text, "node", (await farm.cluster())["nodes"])


def label(job: AnyJson) -> str:
    """Return the name and short id of a job or worker."""
    return f"{title(job)} ({short_id(job['id'])})"


# --- Shell completion: completes the names of jobs, job types, workers, settings and variables.


def complete_job(context: click.Context, _parameter: click.Parameter, incomplete: str) -> list[str]:
    """Complete the name or id of a job."""
    jobs = _request(context, FarmClient.jobs)
    if jobs is None:
        return []
    names = Counter(job["name"] for job in jobs)
    candidates = ["last", *(name for name, count in names.items() if count == 1)]
    candidates += [job["id"] for job in jobs] if incomplete else []
    return _matches(candidates, incomplete)


def complete_job_type(
    context: click.Context, _parameter: click.Parameter, incomplete: str
) -> list[str]:
    """Complete the name of a job type: one of the farm's, or without a farm a bundled one."""
    job_types = _request(context, FarmClient.job_types)
    if job_types is None:
        scripts = bundled_folder("jobtypes").glob("*.js")
        names = [script.stem.replace("_", "-") for script in scripts]
    else:
        names = [job_type["name"] for job_type in job_types]
    return sorted(_matches(names, incomplete))


def complete_worker(
    context: click.Context, _parameter: click.Parameter, incomplete: str
) -> list[str]:
    """Complete the name of a worker."""
    workers = _request(context, FarmClient.workers) or ()
    return sorted(_matches({worker["name"] for worker in workers}, incomplete))


def complete_setting(
    context: click.Context, _parameter: click.Parameter, incomplete: str
) -> list[str]:
    """Complete the key of a setting."""
    settings = _request(context, FarmClient.settings) or ()
    return _matches((setting["key"] for setting in settings), incomplete)


def complete_variable(
    context: click.Context, _parameter: click.Parameter, incomplete: str
) -> list[str]:
    """Complete the name of a variable."""
    variables = _request(context, FarmClient.variables) or ()
    return _matches((variable["name"] for variable in variables), incomplete)


def _request(
    context: click.Context, request: Callable[[FarmClient], Awaitable[list[AnyJson]]]
) -> list[AnyJson] | None:
    """Return the node's answer; None after an error, because completion must not print any."""
    try:
        return call_node(target_node_in(context), request)
    except Exception:
        return None


def _matches(candidates: Iterable[str], incomplete: str) -> list[str]:
    return [candidate for candidate in candidates if candidate.startswith(incomplete)]

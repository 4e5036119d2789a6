"""Shell completion: completes the names of jobs, job types, workers, settings and variables."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable

import click

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.cli.farm_requests import AnyJson, call_node
from flamenco_p2p.cli.target import target_node_in
from flamenco_p2p.client.farm_client import FarmClient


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

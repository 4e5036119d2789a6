"""`conditions` and `continue-anyway`: what a job waits for, and how many machines it may use."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Final

import click

from flamenco_p2p import clock
from flamenco_p2p.cli.farm_requests import (
    AnyJson,
    call_farm,
    complete_job,
    farm_options,
    find_job,
    label,
)
from flamenco_p2p.cli.jobs.condition_options import condition_options
from flamenco_p2p.cli.output import print_json, print_line, short_id
from flamenco_p2p.cli.summary import state_phrase
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.text import is_or_has, list_some
from flamenco_p2p.library.conditions import TypedConditions
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.queue.waiting import time_text

_NONE: Final = {"after": [], "not_before": "", "max_machines": 0, "limits": []}


@click.command()
@click.argument("job", shell_complete=complete_job)
@condition_options
@click.option(
    "--none", "remove_all", is_flag=True, help="Remove all conditions that are not given."
)
@farm_options
def conditions(*, job: str, conditions: TypedConditions, remove_all: bool, as_json: bool) -> None:
    """Show or change what JOB waits for, and how many machines it may use.

    An option replaces the earlier values of that option. Frames that are being rendered finish.
    """
    job_id = call_farm(find_job, job)["id"]
    if change := (_NONE if remove_all else {}) | call_farm(conditions.for_api):
        call_farm(FarmClient.set_job_conditions, job_id, change)
    _print(job_id, as_json=as_json)


@click.command()
@click.argument("job", shell_complete=complete_job)
@farm_options
def continue_anyway(*, job: str, as_json: bool) -> None:
    """Let JOB start without what it waits for.

    If it waits for jobs that have failed, were canceled or deleted, it goes on without these, and
    still waits for the others.
    """
    job_id = call_farm(find_job, job)["id"]
    call_farm(FarmClient.continue_job, job_id)
    _print(job_id, as_json=as_json)


def _print(job_id: str, *, as_json: bool) -> None:
    job = call_farm(FarmClient.job_details, job_id)
    if as_json:
        print_json(job.get("conditions", {}))
        return
    print_line(f"{label(job)} {is_or_has(state_phrase(job))}.")
    for line in [*condition_lines(job)] or ["It has no conditions."]:
        print_line(line)


def condition_lines(job: AnyJson) -> Iterator[str]:
    """Yield a job's conditions, what it still waits for, and what it holds up."""
    conditions = job.get("conditions", {})
    awaited = conditions.get("after", ())
    listed = call_farm(FarmClient.jobs) if awaited else []
    names = {one["id"]: f"“{one['name']}”" for one in listed}  # deleted jobs have only their ids
    parts = [
        f"after {names.get(link['job_id']) or short_id(link['job_id'])}"
        + (" frame by frame" if link["by_frame"] else "")
        for link in awaited
    ]
    if start := conditions.get("not_before"):
        times = datetime.fromisoformat(start), clock.utc_datetime(clock.now_ms())
        parts.append(f"not before {time_text(*(at.astimezone(clock.LOCAL_ZONE) for at in times))}")
    if most := conditions.get("max_machines"):
        parts.append(f"at most {most} machine{'' if most == 1 else 's'}")
    parts += [f"within the limit “{name}”" for name in conditions.get("limits", ())]
    if parts:
        yield f"Conditions: {', '.join(parts)}."
    yield from waiting_lines(job)


def waiting_lines(job: AnyJson) -> Iterator[str]:
    """Yield what a job still waits for, and what it holds up."""
    summary = job.get("summary", {})
    yield from filter(None, (summary.get("waits_for"), summary.get("holds_up")))
    if summary.get("is_held_up"):
        yield f"To start it without that job: flamenco-p2p continue-anyway {short_id(job['id'])}"


def waiting_note(deleted: Sequence[AnyJson], jobs: Sequence[AnyJson]) -> str:
    """Return which other jobs could not start without those to be deleted; "" if none."""
    ids = {job["id"] for job in deleted}
    unfinished = {job["id"] for job in deleted if job["status"] != "completed"}
    waiting = [
        label(job)
        for job in jobs
        if job["id"] not in ids
        and job["status"] not in ENDED_STATUSES
        and any(one["job_id"] in unfinished for one in job.get("conditions", {}).get("after", ()))
    ]
    verb = "waits" if len(waiting) == 1 else "wait"
    return f"{list_some(waiting)} {verb} for it, and will not start. " if waiting else ""

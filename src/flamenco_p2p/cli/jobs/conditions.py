"""`conditions` and `continue-anyway`: what a job waits for, and how many machines it may use."""

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Final

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call, call_farm
from flamenco_p2p.cli.options import condition_options, farm_options, job_argument
from flamenco_p2p.cli.output import exit_if_json, print_line, print_lines
from flamenco_p2p.cli.summary import label, notice_lines, state_phrase
from flamenco_p2p.common.text import count_noun, is_or_has, list_some
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.library.lookup import TypedConditions
from flamenco_p2p.library.views import view_of
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.queue.waiting import time_text
from flamenco_p2p.wire.jobs import Job, JobConditions

_NONE: Final = {"after": [], "not_before": "", "done_by": "", "max_machines": 0, "limits": []}


@click.command()
@job_argument
@condition_options
@click.option("--none", "remove_all", is_flag=True, help="Remove all other conditions.")
@farm_options
def conditions(*, job: Job, conditions: TypedConditions, remove_all: bool) -> None:
    """Show or change what JOB waits for, and how many machines it may use.

    An option replaces the earlier values of that option. Frames that are being rendered finish.
    """
    if change := (_NONE if remove_all else {}) | call_farm(conditions.for_api):
        call_farm(lambda farm: farm.send(routes.SET_CONDITIONS, job.id, body=change))
    _print(job.id)


@click.command()
@job_argument
@farm_options
def continue_anyway(*, job: Job) -> None:
    """Start JOB without waiting any longer.

    If some of the jobs that it depends on have failed, or were canceled or deleted, it skips only
    those, and still waits for the others.
    """
    call(routes.CONTINUE_ANYWAY, job.id)
    _print(job.id)


def _print(job_id: str) -> None:
    job = call(routes.FETCH_JOB_DETAILS, job_id)
    exit_if_json(job.conditions or {})
    print_line(f"{label(job)} {is_or_has(state_phrase(job))}.")
    notices = notice_lines(job.id, view_of(job), Topic.WAITING, Topic.DEADLINE)
    print_lines(
        *([*condition_lines(job)] or ["It has no conditions."]), *notices, job.summary.holds_up
    )


def condition_lines(job: Job) -> Iterator[str]:
    conditions = job.conditions or JobConditions()
    awaited = conditions.after or ()
    listed = call(routes.FETCH_JOBS).jobs if awaited else []
    names = {one.id: f"“{one.name}”" for one in listed}  # deleted jobs have only their ids
    parts = [
        f"after {names.get(one.job_id) or short_id(one.job_id)}"
        + (" frame by frame" if one.by_frame else "")
        for one in awaited
    ]
    for words, instant in (("not before", conditions.not_before), ("done by", conditions.done_by)):
        if instant:
            parts.append(f"{words} {local_text(instant)}")
    if most := conditions.max_machines:
        parts.append(f"at most {count_noun(most, 'machine')}")
    parts += [f"within the limit “{name}”" for name in conditions.limits or ()]
    if parts:
        yield f"Conditions: {', '.join(parts)}."


def local_text(instant: str) -> str:
    times = datetime.fromisoformat(instant), clock.utc_datetime(clock.now_ms())
    return time_text(*(at.astimezone(clock.LOCAL_ZONE) for at in times))


def waiting_note(deleted: Sequence[Job]) -> str:
    """Return which other jobs could not start without those to be deleted; "" if none."""
    ids = {job.id for job in deleted}
    unfinished = {job.id for job in deleted if job.status != "completed"}
    waiting = [
        label(job)
        for job in call(routes.FETCH_JOBS).jobs
        if job.id not in ids
        and job.status not in ENDED_STATUSES
        and job.conditions
        and any(one.job_id in unfinished for one in job.conditions.after or ())
    ]
    verb = "waits" if len(waiting) == 1 else "wait"
    return f"{list_some(waiting)} {verb} for it, and will not start. " if waiting else ""

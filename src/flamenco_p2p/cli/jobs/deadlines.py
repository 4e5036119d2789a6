"""`done-by`: whether a job meets its deadline, and the choice of fewer samples."""

import asyncio
import select
import sys
from collections.abc import Iterator
from http import HTTPStatus
from typing import Final

import click

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import call, call_farm
from flamenco_p2p.cli.jobs.conditions import local_text
from flamenco_p2p.cli.options import complete_job, farm_options
from flamenco_p2p.cli.output import exit_if_json, print_line, print_lines, print_note
from flamenco_p2p.cli.summary import label, notice_lines
from flamenco_p2p.client.errors import suppress_status
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm.deadlines import Deadline, DeadlineState
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.library.lookup import ListedSet, deadline_for_api, find_job_or_set, jobs_in
from flamenco_p2p.library.views import view_of
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.wire.jobs import AcceptedSamples, Job, JobConditions

_POLL_S: Final = 0.5


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("time", nargs=-1)
@click.option(
    "--samples",
    type=click.IntRange(1, 2**24 - 1),
    metavar="N",
    help="Accept the offer: render all frames with N samples, also the finished ones.",
)
@farm_options
def done_by(*, job: str, time: tuple[str, ...], samples: int | None) -> None:
    """Show or set JOB's deadline, or accept fewer samples.

    TIME is written like 8:00 or 2h30m. "none" removes the deadline, and JOB keeps its samples.
    JOB may be a set.
    """
    if time and samples:
        raise Refused("TIME and --samples exclude each other.", remedy="Give one of them.")
    found = call_farm(find_job_or_set, job)
    is_set, jobs = isinstance(found, ListedSet), jobs_in(found)
    if samples and is_set:
        remedy = f"List them with: flamenco-p2p done-by {short_id(found.id)}"
        raise Refused("Each job of a set has its own offer.", remedy=remedy)
    if samples:
        call(routes.ACCEPT_SAMPLES, found.id, body=AcceptedSamples(samples=samples))
    if time:
        change = JobConditions(done_by=deadline_for_api(" ".join(time)))
        unfinished = [one for one in jobs if one.status not in ENDED_STATUSES]
        if change.done_by and not unfinished:
            problem = f"{label(found)} has ended, so it gets no deadline."
            raise Refused(problem, remedy="Requeue it first.")
        for one in unfinished or jobs:
            call(routes.SET_CONDITIONS, one.id, body=change)
    jobs = [call(routes.FETCH_JOB, one.id) for one in jobs]
    answers: dict[str, object] = {one.id: one.summary.deadline or {} for one in jobs}
    exit_if_json(answers if is_set else answers[found.id])
    for one in jobs:
        if deadline := one.summary.deadline:
            print_lines(_due(one), *notice_lines(one.id, view_of(one), Topic.DEADLINE))
            print_lines(*_compared_lines(deadline))
        elif one.status in ENDED_STATUSES:
            remarks = call(routes.FETCH_JOB_DETAILS, one.id).remarks  # they say if it was late
            print_lines(f"{label(one)} has ended.", *remarks)
        else:
            print_line(f"{label(one)} has no deadline.")


def _due(job: Job) -> str:
    """Say how the time was understood: "8h" is a duration, and "8:00" may be tomorrow."""
    due = job.conditions and job.conditions.done_by
    return f"{label(job)} is due at {local_text(due)}." if due else ""


def _compared_lines(deadline: Deadline) -> Iterator[str]:
    if deadline.compared:
        yield f"Compare frame {deadline.compared[0].frame} with both values on the job's page."


async def _answer(farm: FarmClient, job: str) -> Deadline | None:
    while True:
        deadline = (await farm.call(routes.FETCH_JOB, job)).summary.deadline
        if deadline is None or deadline.state is not DeadlineState.MEASURING:
            return deadline
        await asyncio.sleep(_POLL_S)


def _has_typed() -> bool:
    if sys.platform == "win32":
        import msvcrt

        waiting = msvcrt.kbhit()
    else:
        waiting = select.select([sys.stdin], [], [], 0)[0]
    return bool(waiting)


async def _is_answered_here(farm: FarmClient, job: str, offer: Deadline) -> bool:
    """Wait for a key while the offer stands: a question must not hold up `--wait` all night."""
    while sys.stdin.isatty() and not _has_typed():
        now = (await farm.call(routes.FETCH_JOB, job)).summary.deadline
        if now is None or now.offered != offer.offered:
            return False
        await asyncio.sleep(_POLL_S)
    return True


def follow_up(job: Job, *, can_ask: bool) -> None:
    """After a submission, wait for the farm's answer and let the person choose, or say how."""
    command = f"flamenco-p2p done-by {short_id(job.id)}"
    print_note(f"{_due(job)} To see whether it is on time: {command}")
    waits = job.summary.waits_for or job.status == "paused" or job.summary.is_test
    if can_ask and not waits:
        print_note("The farm measures it. The job renders meanwhile, also after Ctrl+C.")
        try:
            _ask(job.id, command)
        except FarmError as error:  # the job is submitted all the same
            print_note(str(error))


def _ask(job: str, command: str) -> None:
    while deadline := call_farm(_answer, job):
        print_lines(deadline.sentence, *_compared_lines(deadline))
        if not deadline.offered:
            return
        samples = count_noun(deadline.offered, "sample")
        click.echo(f"Render all frames with {samples}? [y/N]: ", nl=False, err=True)
        if call_farm(_is_answered_here, job, deadline):
            if not click.confirm("", show_default=False, prompt_suffix="", err=True):
                print_line(f"It keeps its samples. To drop the deadline: {command} none")
                return
            with suppress_status(HTTPStatus.CONFLICT):
                call(routes.ACCEPT_SAMPLES, job, body=AcceptedSamples(samples=deadline.offered))
                continue
        print_note("That offer is no longer open.")

"""What `submit` prints and waits for once the farm has its job."""

import asyncio
import math
from contextlib import suppress

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED
from flamenco_p2p.cli.jobs.progress import JobProgress, display
from flamenco_p2p.cli.output import (
    duration,
    print_json,
    print_line,
    print_note,
)
from flamenco_p2p.cli.submitter import Terminal
from flamenco_p2p.cli.summary import folder_lines, folder_of, notice_lines, why_waiting
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.base_client import AnyJson, as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.library.lookup import title
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.submission import Submitted, with_local_paths
from flamenco_p2p.library.views import view_of, whole_view
from flamenco_p2p.rules.jobs.status import SCHEDULABLE
from flamenco_p2p.wire.jobs import Job


def report_job(terminal: Terminal, submitted: Submitted, *, wait: bool) -> None:
    """Print a new job, or wait for it."""
    if wait:
        _wait_until_finished(terminal, submitted)
    elif terminal.quiet:
        print_json(with_local_paths(submitted.job, submitted.output))
    else:
        asyncio.run(_print_confirmation(terminal.target, submitted, wait=False))
        _follow_deadline(terminal, submitted.job)


def _follow_deadline(terminal: Terminal, job: Job) -> None:
    if job.summary.deadline:
        from flamenco_p2p.cli.jobs.deadlines import follow_up

        follow_up(job, can_ask=terminal.can_ask)


async def _print_confirmation(target: TargetNode, submitted: Submitted, *, wait: bool) -> None:
    job = submitted.job
    print_note(f"{title(job)} is submitted: job {job.id}. {submitted.transfer_reason}".rstrip())
    results = "files" if job.type == SCRIPT_JOB_TYPE else "frames"
    if job.storage and job.storage.files and not job.storage.files.home and not wait:
        print_note(f"Download its {results} with `flamenco-p2p fetch {short_id(job.id)} FOLDER`.")
    elif submitted.folder:
        is_video = as_record(job.settings, AnyJson).get("video_folder")
        print_note(f"{'Results' if is_video else results.title()} go to {submitted.folder}")
    with suppress(FarmError):  # this is only a note
        async with target.connect() as farm:
            if before := (await farm.call(routes.FETCH_MACHINE_TIME, job.id)).before:
                took = duration(before.seconds)
                name = title(await farm.call(routes.FETCH_JOB, before.job_id))
                last = f"The last completed job of this kind from this path, “{name}”,"
                print_note(f"{last} took {took} of machine time, with its own settings.")
    if not wait:  # else the progress shows it
        for line in notice_lines(job.id, view_of(job), Topic.SPEED_UP):
            print_note(line)
        async with target.connect() as farm:
            if job.status == "queued" and (why := await why_waiting(farm, job.id)):
                print_note(why)


def _wait_until_finished(terminal: Terminal, submitted: Submitted) -> None:
    """Show the job's progress until its results are delivered; exit with 1 unless it completes."""
    from flamenco_p2p.cli.jobs.watch import follow_until_delivered  # while the job starts

    job = JobProgress(submitted.job.id, submitted.job.name)
    members = Members([terminal.target], math.inf)
    started_s = clock.steady_s()
    try:
        if not terminal.quiet:
            asyncio.run(_print_confirmation(terminal.target, submitted, wait=True))
            _follow_deadline(terminal, submitted.job)
        with display(quiet=terminal.quiet) as screen:
            asyncio.run(follow_until_delivered(members, job, submitted.output, screen))
    except KeyboardInterrupt:
        if not job.is_finished:
            does = "continues" if job.status in SCHEDULABLE else "stays as it is"
            print_note(f"The job {does}. Cancel it with `flamenco-p2p cancel {short_id(job.id)}`.")
        click.get_current_context().exit(EXIT_INTERRUPTED)
    node = members.current  # the first one may be gone by now
    if terminal.quiet:  # a deleted job is printed as it was submitted
        listed = (one for one in call_node(node, FarmClient.jobs) if one.id == job.id)
        print_json(with_local_paths(next(listed, submitted.job), submitted.output))
    else:
        _print_outcome(node, submitted, job, duration(clock.steady_s() - started_s))
    if job.status != "completed":
        click.get_current_context().exit(1)


def _print_outcome(node: TargetNode, submitted: Submitted, job: JobProgress, took: str) -> None:
    from flamenco_p2p.library.results import result_folder  # as `follow_until_delivered`

    text = f"{job.title} is {job.status} after {took}."
    if job.status == "failed":
        text = f"{job.title} has failed after {took}: {job.progress}."
        text += f" Its log: flamenco-p2p log {short_id(job.id)}"
    elif job.status == "completed" and (folder := submitted.folder):
        if submitted.output:
            with suppress(FarmError):
                folder = call_node(node, result_folder, job.id, submitted.output, folder)
        text += f" The result is in {folder}"
    print_line(text)
    if job.status in ("completed", "failed"):
        with suppress(FarmError):  # these are only remarks
            for line in notice_lines(job.id, call_node(node, whole_view, submitted.job)):
                print_note(line)
            contents = call_node(node, folder_of, job.id)
            for line in folder_lines(contents) if contents.retouched or contents.set_aside else ():
                print_note(line)

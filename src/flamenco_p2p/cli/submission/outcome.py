"""Follows a submitted job, and reports how it ended."""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED
from flamenco_p2p.cli.jobs.progress import Display, JobProgress, display
from flamenco_p2p.cli.jobs.watch import follow
from flamenco_p2p.cli.output import duration, print_line, print_note, short_id
from flamenco_p2p.cli.submission.terminal import Terminal, print_job
from flamenco_p2p.cli.summary import failure_lines, speed_up_lines
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client import answers
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.results import result_folder, wait_for_results
from flamenco_p2p.library.submission import Submitted
from flamenco_p2p.wire.jobs import Job


def wait_until_finished(terminal: Terminal, submitted: Submitted) -> None:
    """Show the job's progress until its results are delivered; exit with 1 unless it completes."""
    job = JobProgress(submitted.job.id, submitted.job.name)
    members = Members([terminal.target], math.inf)

    async def wait(screen: Display) -> None:
        await follow(members, job, screen)
        members.current = terminal.target  # only that node knows why it cannot deliver
        await wait_for_results(members, job.id, submitted.output, screen.notice, print_note)

    started_s = clock.steady_s()
    try:
        terminal.confirm(submitted, wait=True)
        with display(quiet=terminal.quiet) as screen:
            asyncio.run(wait(screen))
    except KeyboardInterrupt:
        print_note(f"The job continues. Cancel it with `flamenco-p2p cancel {short_id(job.id)}`.")
        click.get_current_context().exit(EXIT_INTERRUPTED)
    node = members.current  # the first one may be gone by now
    if terminal.quiet:  # a deleted job is printed as it was submitted
        listed = (
            one for one in call_node(node, FarmClient.jobs) if as_record(one, Job).id == job.id
        )
        print_job(next(listed, as_record(submitted.data, answers.Job)), submitted.output)
    else:
        _print_outcome(node, submitted, job, duration(clock.steady_s() - started_s))
    if job.status != "completed":
        click.get_current_context().exit(1)


def _print_outcome(node: TargetNode, submitted: Submitted, job: JobProgress, took: str) -> None:
    text = f"{job.title} is {job.status} after {took}."
    if job.status == "failed":
        text = f"{job.title} has failed after {took}: {job.progress_text()}."
        text += f" Its log: flamenco-p2p log {short_id(job.id)}"
    elif job.status == "completed" and (folder := submitted.folder):
        if submitted.output:
            with suppress(FarmError):
                folder = call_node(node, result_folder, job.id, submitted.output, folder)
        text += f" The result is in {folder}"
    print_line(text)
    if job.status in ("completed", "failed"):
        with suppress(FarmError):  # these are only remarks
            for sentence in call_node(node, _remarks, job):
                print_note(sentence)


async def _remarks(farm: FarmClient, final: JobProgress) -> list[str]:
    """Return remarks on a completed job, such as a missing preview video; or what has failed."""
    job = await farm.call(routes.FETCH_JOB_DETAILS, final.id)
    if final.status == "completed":
        return [*job.remarks, *speed_up_lines(job)]
    return list(failure_lines(job, (await farm.call(routes.FETCH_JOB_ERRORS, final.id)).errors))

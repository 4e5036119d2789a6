"""Follows a submitted job, and reports how it ended."""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress

import click
import msgspec

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call_node, connected_node
from flamenco_p2p.cli.hints import typed_command
from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED
from flamenco_p2p.cli.jobs.progress import Display, JobProgress, display
from flamenco_p2p.cli.jobs.watch import follow
from flamenco_p2p.cli.output import duration, print_line, print_note, short_id
from flamenco_p2p.cli.summary import failure_lines, speed_up_lines
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.answers import Job
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.results import result_folder, wait_for_results
from flamenco_p2p.library.submitted_job import SubmittedJob


def wait_until_finished(
    target: TargetNode, submitted: SubmittedJob, *, quiet: bool
) -> tuple[str, TargetNode]:
    """Show the job's progress until its results are delivered.

    Return its final status, and the node that answered last: `target` may be gone by then.
    """
    job = submitted.job
    started_s = clock.steady_s()
    typed_command()  # notices need it within the event loop
    try:
        with display(quiet=quiet) as screen:
            final, target = asyncio.run(_follow(target, submitted, screen))
    except KeyboardInterrupt:
        print_note(f"The job continues. Cancel it with `flamenco-p2p cancel {short_id(job.id)}`.")
        click.get_current_context().exit(EXIT_INTERRUPTED)
    if not quiet:
        took_s = clock.steady_s() - started_s
        folder = asyncio.run(_folder(target, submitted))
        print_line(_outcome_text(final, job, folder, took_s))
        for sentence in asyncio.run(_remarks(target, final)):
            print_note(sentence)
    return final.status, target


async def _follow(
    target: TargetNode, submitted: SubmittedJob, screen: Display
) -> tuple[JobProgress, TargetNode]:
    job = JobProgress(submitted.job.id, submitted.job.name)
    members = Members([target], math.inf)
    await follow(members, job, screen)
    members.current = target  # only that node knows why it cannot deliver
    await wait_for_results(members, job.id, submitted.output, screen.notice, print_note)
    return job, members.current


async def _remarks(target: TargetNode, final: JobProgress) -> list[str]:
    """Return remarks on a completed job, such as a missing preview video; or what has failed."""
    if final.status not in ("completed", "failed"):
        return []
    try:
        async with connected_node(target) as farm:
            job = await farm.call(routes.FETCH_JOB_DETAILS, final.id)
            if final.status == "completed":
                return [*job.remarks, *speed_up_lines(job)]
            failures = await farm.call(routes.FETCH_JOB_ERRORS, final.id)
            return list(failure_lines(job, failures.errors))
    except FarmError:  # these are only remarks
        return []


async def _folder(target: TargetNode, submitted: SubmittedJob) -> str | None:
    if submitted.folder and submitted.output:
        with suppress(FarmError):
            async with connected_node(target) as farm:
                return await result_folder(
                    farm, submitted.job.id, submitted.output, submitted.folder
                )
    return submitted.folder


def _outcome_text(final: JobProgress, job: Job, folder: str | None, took_s: float) -> str:
    if final.status == "completed":
        result = f" The result is in {folder}" if folder else ""
        return f"{final.title} is completed after {duration(took_s)}.{result}"
    if final.status == "failed":
        outcome = f"{final.title} has failed after {duration(took_s)}: {final.progress_text()}."
        return f"{outcome} Its log: flamenco-p2p log {short_id(job.id)}"
    return f"{final.title} is {final.status} after {duration(took_s)}."


def current_job(target: TargetNode, job: Job) -> object:
    """Return the job as the API lists it now, or as it was submitted if it is deleted."""
    jobs = [one for one in call_node(target, FarmClient.jobs) if one["id"] == job.id]
    return jobs[0] if jobs else msgspec.to_builtins(job)

"""What `submit` reads, prints and waits for when it submits several jobs."""

from __future__ import annotations

import asyncio
import math
import os
import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import click

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED
from flamenco_p2p.cli.jobs.progress import JobProgress, display
from flamenco_p2p.cli.jobs.watch import follow
from flamenco_p2p.cli.output import duration, print_json, print_line, print_note
from flamenco_p2p.cli.summary import why_waiting
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError, Refused
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.text import count_noun
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.results import wait_for_results
from flamenco_p2p.library.set_submission import SubmittedSet
from flamenco_p2p.library.submission import Submitted, with_local_paths
from flamenco_p2p.rules.frames.overrides import parse_overrides, split_assignment
from flamenco_p2p.submit.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.submit.variants import ALL, AXES, Each
from flamenco_p2p.wire.jobs import Job

_VALUE: Final = re.compile(r'(?:\\,|"[^"]*"|\([^()]*\)|\[[^\[\]]*\]|[^,])+')


def parse_each(texts: Sequence[str]) -> Each:
    """Return the values of `--each`. Commas in quotes and brackets separate nothing."""
    each: dict[str, Sequence[Any]] = {}
    for text in texts:
        name, _, listed = split_assignment(text)
        words = [one.strip().replace("\\,", ",") for one in _VALUE.findall(listed)]
        if not name or not words:
            raise Refused(
                f"“{text}” is not a name with values.",
                remedy="Write --each camera=all, or --each variant=red,blue.",
            )
        if name.removesuffix("s") in AXES:
            name = name.removesuffix("s")
            values: list[Any] = [re.sub(r'^"(.*)"$', r"\1", one) for one in words]
        else:
            values = [_override_value(name, one) for one in words]
        is_all = name in AXES and ALL in (listed, each.get(name))
        each[name] = ALL if is_all else [*each.get(name, ()), *values]
    return each


def _override_value(name: str, text: str) -> object:
    try:
        return parse_overrides([f"{name}={text}"])[name]
    except Refused as error:
        remedy = f"{error.remedy} Besides overrides, --each takes {', '.join(AXES)}."
        raise Refused(error.problem, remedy=remedy) from None


def report_set(target: TargetNode, done: SubmittedSet, *, wait: bool, as_json: bool) -> None:
    """Print a set's jobs, or wait for them. Exit with 1 if one is missing or does not complete."""
    for name, error in done.failed:
        print_note(f"{name} is not submitted. {error}")
    if done.jobs and not as_json:
        _print_confirmation(target, done, wait=wait)
    is_complete, latest = True, {}
    if done.jobs and wait:
        members = Members([target], math.inf)
        try:
            is_complete = asyncio.run(_wait(members, done, quiet=as_json))
        except KeyboardInterrupt:
            print_note("The jobs continue; `flamenco-p2p jobs` lists them.")
            click.get_current_context().exit(EXIT_INTERRUPTED)
        listed = call_node(members.current, FarmClient.jobs) if as_json else ()
        latest = {as_record(one, Job).id: one for one in listed}
    if as_json:
        print_json(
            [with_local_paths(latest.get(one.job.id, one.data), one.output) for one in done.jobs]
        )
    if done.failed or not is_complete:
        click.get_current_context().exit(1)


def _print_confirmation(target: TargetNode, done: SubmittedSet, *, wait: bool) -> None:
    print_note(f"{done.name} is submitted: {count_noun(len(done.jobs), 'job')}.")
    for one in done.jobs:
        print_note(f"  {short_id(one.job.id)}  {one.job.name}")
    first = done.jobs[0].job
    results = "files" if first.type == SCRIPT_JOB_TYPE else "frames"
    if first.storage and first.storage.files and not first.storage.files.home and not wait:
        print_note(f"Download their {results} with `flamenco-p2p fetch`.")
    elif folder := _common_folder(done.jobs):
        print_note(f"{results.title()} go to {folder}")
    with suppress(FarmError):  # this is only a note
        if not wait and (why := call_node(target, why_waiting, first.id)):
            print_note(why)


def _common_folder(jobs: Sequence[Submitted]) -> str:
    try:
        return os.path.commonpath([one.folder for one in jobs])
    except ValueError:  # on several drives
        return ""


async def _holds_sentence(members: Members, job: str) -> str:
    with suppress(FarmError):  # this is only a remark
        async with members.connect() as farm:
            if holds := (await farm.call(routes.FETCH_JOB_DETAILS, job)).holds:
                return holds.sentence
    return ""


async def _wait(members: Members, done: SubmittedSet, *, quiet: bool) -> bool:
    """Follow one job after the other, as the farm renders them; return whether all completed."""
    started_s, statuses = clock.steady_s(), Counter[str]()
    with display(quiet=quiet) as screen:
        for number, one in enumerate(done.jobs, 1):
            job = JobProgress(one.job.id, f"[{number}/{len(done.jobs)}] {one.job.name}")
            await follow(members, job, screen)
            await wait_for_results(members, job.id, one.output, screen.notice, print_note)
            statuses[job.status] += 1
            if job.status == "failed":
                log = f"flamenco-p2p log {short_id(job.id)}"
                screen.message(f"{one.job.name} has failed. Its log: {log}")
            elif not quiet and (gain := await _holds_sentence(members, job.id)):
                screen.message(f"{one.job.name}: {gain}")
    if not quiet:
        counts = ", ".join(f"{count_noun(n, 'job')} {status}" for status, n in statuses.items())
        text = f"{done.name}: {counts} after {duration(clock.steady_s() - started_s)}."
        folder = statuses["completed"] and _common_folder(done.jobs)
        print_line(f"{text} The results are in {folder}" if folder else text)
    return statuses["completed"] == len(done.jobs)

"""What `submit` reads, prints and waits for with several jobs, or with `--changed`."""

import asyncio
import math
import os
import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import click

from flamenco_p2p import clock
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED
from flamenco_p2p.cli.jobs.progress import JobProgress, display
from flamenco_p2p.cli.output import duration, print_json, print_line, print_note
from flamenco_p2p.cli.summary import notice_lines, why_waiting
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.common.jobs.variants import ALL, AXES, Each
from flamenco_p2p.common.text import count_noun, join_names
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.set_submission import SubmittedSet
from flamenco_p2p.library.shot_files import common_folder
from flamenco_p2p.library.submission import Submitted, with_local_paths
from flamenco_p2p.library.views import whole_view
from flamenco_p2p.rules.frames.overrides import parse_overrides, split_assignment
from flamenco_p2p.wire.jobs import Job

if TYPE_CHECKING:
    from flamenco_p2p.library.shots import Shot, Shots
    from flamenco_p2p.library.versions import NewVersions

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


def print_findings(shots: Sequence[Shot]) -> None:
    """Print why files are out of date, and one table with each problem once, the worst first."""
    for shot in shots if len({tuple(one.causes) for one in shots if one.causes}) > 1 else ():
        if shot.causes:
            print_note(f"  {shot.name}: {join_names(shot.causes, 3)}")
    files: dict[tuple[str, str], list[str]] = {}
    for shot in shots:
        if shot.error:
            files.setdefault(("error", str(shot.error)), []).append(shot.name)
        # Most shots of a film use files outside of their folder; that would hide the problems.
        for one in (one for one in shot.problems if one.kind != "outside"):
            key = "error" if one.blocks else "note", f"{one.sentence} {one.remedy}".rstrip()
            files.setdefault(key, []).append(shot.name)
    if files:
        folder = common_folder([shot.path for shot in shots])
        start = re.compile(rf"“({re.escape(str(folder))}|{re.escape(folder.as_posix())})[/\\]")
        rows = [
            (join_names(names, 3), kind, start.sub("“", text))
            for (kind, text), names in sorted(files.items())
        ]
        print_table(("File", "Kind", "Problem"), rows, "")


def without_repetition(done: SubmittedSet, shots: Shots) -> SubmittedSet:
    """Refer to the table for the errors that it has shown."""
    shown, short = [shot.error for shot in shots.shots], Refused("See the table.")
    return done._replace(
        failed=[(name, short if one in shown else one) for name, one in done.failed]
    )


def finish_check(shots: Shots, versions: NewVersions, *, as_json: bool) -> None:
    """End `--check`: with status 1 if a file could not be rendered."""
    blocked = {one.job["name"] for shot in shots.due if shot.blocking for one in shot.planned}
    ready = [one.job["name"] for one in versions.due if one.job["name"] not in blocked]
    for name, error in versions.failed:
        print_note(f"{name}: {error}")
    if as_json:
        print_json([_described(shot, versions) for shot in shots.shots])
    elif ready:
        print_note(f"{count_noun(len(ready), 'job')} can be submitted: {join_names(ready, 10)}.")
    is_refused = versions.failed or any(one.error or one.blocking for one in shots.shots)
    click.get_current_context().exit(1 if is_refused else 0)


def _described(shot: Shot, versions: NewVersions) -> dict[str, object]:
    names = {one.job["name"] for one in shot.planned}
    changes = {name: one for name, one in versions.changes.items() if name in names}
    return {
        "file": click.format_filename(shot.path), "causes": shot.causes,
        "problems": shot.problems, "error": str(shot.error or ""),
        **({"changes": changes} if changes else {}),
    }  # fmt: skip


def report_set(
    target: TargetNode, done: SubmittedSet, *, wait: bool, as_json: bool,
    earlier: Sequence[Submitted] = (),
) -> None:  # fmt: skip
    """Print a set's jobs, or wait for them. Exit with 1 if one is missing or does not complete.

    `earlier`: more jobs to wait for.
    """
    for name, error in done.failed:
        print_note(f"{name} is not submitted. {error}")
    if done.jobs and not as_json:
        _print_confirmation(target, done, wait=wait)
    is_complete, latest = True, {}
    awaited = done._replace(jobs=[*earlier, *done.jobs])
    if awaited.jobs and wait:
        members = Members([target], math.inf)
        try:
            is_complete = asyncio.run(_wait(members, awaited, quiet=as_json))
        except KeyboardInterrupt:
            print_note("The jobs stay on the farm; `flamenco-p2p jobs` lists them.")
            click.get_current_context().exit(EXIT_INTERRUPTED)
        listed = call_node(members.current, FarmClient.jobs) if as_json else ()
        latest = {one.id: one for one in listed}
    if as_json:
        print_json(
            [with_local_paths(latest.get(one.job.id, one.job), one.output) for one in done.jobs]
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


async def _remarks(members: Members, job: Job) -> list[str]:
    with suppress(FarmError):  # the job itself has ended
        async with members.connect() as farm:
            return notice_lines(job.id, await whole_view(farm, job), Topic.REMARK, Topic.OTHER)
    return []


async def _wait(members: Members, done: SubmittedSet, *, quiet: bool) -> bool:
    """Follow one job after the other, as the farm renders them; return whether all completed."""
    # Only now, as that takes a while, and the jobs can start meanwhile.
    from flamenco_p2p.cli.jobs.watch import follow_until_delivered, has_other_status

    started_s, ended = clock.steady_s(), dict[int, JobProgress]()
    due = list(range(len(done.jobs)))
    with display(quiet=quiet) as screen:
        while due:
            for at in due:
                one, place = done.jobs[at], f"[{at + 1}/{len(done.jobs)}]"
                job = ended[at] = JobProgress(one.job.id, f"{place} {one.job.name}")
                await follow_until_delivered(members, job, one.output, screen)
                if job.status == "failed":
                    log = f"flamenco-p2p log {short_id(job.id)}"
                    screen.message(f"{one.job.name} has failed. Its log: {log}")
                elif not quiet:
                    for remark in await _remarks(members, one.job):
                        screen.message(f"{one.job.name}: {remark}")
            # People may have requeued some while the later ones rendered.
            due = [at for at, job in ended.items() if await has_other_status(members, job)]
    statuses = Counter(job.status for job in ended.values())
    if not quiet:
        counts = ", ".join(f"{count_noun(n, 'job')} {status}" for status, n in statuses.items())
        text = f"{done.name}: {counts} after {duration(clock.steady_s() - started_s)}."
        folder = statuses["completed"] and _common_folder(done.jobs)
        print_line(f"{text} The results are in {folder}" if folder else text)
    return statuses["completed"] == len(done.jobs)

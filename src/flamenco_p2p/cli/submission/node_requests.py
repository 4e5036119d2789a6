"""The parts of `submit` that need a node. They are slow to import, so Blender starts before."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import cached_property
from typing import Any, Final

import click
from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.cli.farm_requests import connected_node
from flamenco_p2p.cli.output import (
    can_ask,
    confirm,
    count_text,
    duration,
    print_json,
    print_line,
    print_note,
)
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.farm.errors import Refused, single_error
from flamenco_p2p.library import job_builder
from flamenco_p2p.library import submission as steps
from flamenco_p2p.library.node_submission import run_preflight, submit_scene
from flamenco_p2p.library.submission import (
    lacks_only_files,
    load_submitted,
    prepare_job,
    submitted_id,
)
from flamenco_p2p.library.submitted_job import SubmittedJob
from flamenco_p2p.rules.units import size_text
from flamenco_p2p.submit.job_settings import OpenScene
from flamenco_p2p.submit.job_submission import submit_job
from flamenco_p2p.submit.new_job import default_output_root
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.jobs.submissions import (
    BlenderProfile,
    Preflight,
    PreflightWanted,
    Problem,
    Submission,
    SubmissionWanted,
    WantedWay,
)

_SHOW_AFTER_S = 3.0


def print_preflight(
    target: TargetNode,
    scene: job_builder.Scene | None,
    way: WantedWay,
    settings: Mapping[str, str],
    profile: BlenderProfile,
    whole_folders: tuple[str, ...],
    after: tuple[str, ...],
    *,
    as_json: bool,
) -> None:
    """Check a .blend, and print the files that it needs and possible problems."""
    if scene is None:
        raise Refused("There is nothing to check.", remedy="Give a .blend file.")
    output = settings.get("render_output_root") or default_output_root(scene.path)
    request = PreflightWanted(
        blendfile=str(scene.path),
        way=way,
        scene=settings.get("scene", ""),
        output=os.path.abspath(output),  # noqa: PTH100 -- as for the job
        profile=profile,
        whole_folders=whole_folders,
        after=after,
    )
    with submission_display(quiet=as_json) as screen:
        result = asyncio.run(_run_preflight(target, request, screen))
    if as_json:
        print_json(result)
    else:
        print_problems(result.problems, show_all=True)
        print_line(preflight_summary(result))
    if any(problem.blocks for problem in result.problems):
        click.get_current_context().exit(1)


async def _run_preflight(
    target: TargetNode, request: PreflightWanted, screen: SubmissionDisplay
) -> Preflight:
    async def show_progress() -> None:
        began_s = clock.steady_s()
        while True:
            await asyncio.sleep(1)
            screen.show_text(
                f"Searching for the scene's files: {duration(clock.steady_s() - began_s)}"
            )

    with single_error():
        async with background(show_progress()):
            return await run_preflight(target, request)


async def build_job(
    target: TargetNode,
    request: job_builder.JobRequest,
    scene: job_builder.Scene | None,
    open_scene: OpenScene | None,
    *,
    quiet: bool,
) -> dict[str, Any]:
    """Return the job as the API takes it. `open_scene`: the Blender that opens `scene`."""

    skipped: list[str] = []  # printed after the display has ended

    def on_reading(seconds: float) -> None:
        if seconds >= _SHOW_AFTER_S:
            screen.show_text(f"Blender is reading the file: {duration(seconds)}")

    with submission_display(quiet=quiet) as screen:
        async with connected_node(target) as farm:
            job = await prepare_job(farm, request, scene, open_scene, on_reading, skipped.append)
    if skipped and not quiet:
        print_note(skipped[0])
    return job


def replacing_files(
    target: TargetNode, submission: SubmissionWanted, settings: dict[str, Any], *, quiet: bool
) -> AbstractContextManager[None]:
    """Let a job replace the files where its scene saves; in a terminal, after a question."""
    return steps.replacing_files(
        target, submission, settings, confirm=confirm if can_ask(quiet=quiet) else None,
        say=None if quiet else print_note,
    )  # fmt: skip


async def submit_without_scene(target: TargetNode, job: Mapping[str, Any]) -> SubmittedJob:
    """Submit a job without a .blend."""
    async with connected_node(target) as farm:
        return SubmittedJob(await submit_job(farm, job, print_note))


def submit_with_scene(
    target: TargetNode, request: SubmissionWanted, *, may_lack_files: bool = False, quiet: bool
) -> SubmittedJob:
    """Submit a .blend with its files. Raises `Refused`.

    If something is missing, a person in a terminal can submit the job without it. Where nobody can
    answer, `may_lack_files` decides about files: Blender renders without them, too.
    """
    with submission_display(quiet=quiet) as screen:
        submission = asyncio.run(submit_scene(target, request, screen.show))
    if not quiet:
        print_problems(submission.problems)
    lacks = not request.missing_ok and any(problem.blocks for problem in submission.problems)
    goes_on = may_lack_files and lacks_only_files(submission)
    if lacks and can_ask(quiet=quiet):
        goes_on = click.confirm("Submit the job anyway?", err=True)
    elif lacks and goes_on:
        print_note("Files are missing. Blender renders without them, so the job is submitted.")
    if lacks and goes_on:
        anyway = structs.replace(request, missing_ok=True)
        with submission_display(quiet=quiet) as screen:
            submission = asyncio.run(submit_scene(target, anyway, screen.show))
        lacks = False
    job = submitted_id(submission, "add --missing-ok" if lacks else "")
    return asyncio.run(load_submitted(target, job, submission))


# --- Displays the progress of a submission, and the problems of its files.

MAX_PROBLEMS_SHOWN: Final = 10
_SHOW_PROGRESS_AFTER_S: Final = 0.2
_FIRST_PAUSE_S: Final = 5.0
_MAX_PAUSE_S: Final = 60.0


@contextmanager
def submission_display(*, quiet: bool) -> Iterator[SubmissionDisplay]:
    """Yield a display that shows nothing if `quiet`; on a terminal it disappears at the end."""
    with ExitStack() as stack:
        yield SubmissionDisplay(stack, quiet=quiet)


class SubmissionDisplay:
    """Shows the progress of a submission: in place on a terminal, in lines elsewhere."""

    def __init__(self, stack: ExitStack, *, quiet: bool) -> None:
        """`stack`: ends the display on a terminal."""
        self._stack = stack
        self._quiet = quiet
        self._printed_at_s = clock.steady_s()  # short submissions print nothing
        self._pause_s = _FIRST_PAUSE_S

    def show(self, submission: Submission) -> None:
        """Show the progress of a submission."""
        self.show_text(progress_line(submission))

    def show_text(self, text: str) -> None:
        """Show the present activity; without a terminal, print it less and less often."""
        since_s = clock.steady_s() - self._printed_at_s
        if self._quiet or since_s < _SHOW_PROGRESS_AFTER_S:
            return
        if self._show_in_place is not None:
            self._show_in_place(text)
        elif since_s > self._pause_s:
            self._printed_at_s = clock.steady_s()
            self._pause_s = min(2 * self._pause_s, _MAX_PAUSE_S)
            print_note(text)

    @cached_property
    def _show_in_place(self) -> Callable[[str], None] | None:
        """Shows a line on the terminal; None if there is none. `rich` is slow to import."""
        from rich.live import Live
        from rich.text import Text

        from flamenco_p2p.cli.tables import console

        target = console()
        if not target.is_terminal or target.is_dumb_terminal:
            return None
        live = self._stack.enter_context(Live(console=target, auto_refresh=False, transient=True))
        return lambda text: live.update(Text(text), refresh=True)


def progress_line(submission: Submission) -> str:
    """Return the state of a submission as one line."""
    match submission.state:
        case "looking":
            return "Searching for the scene's files …"
        case "storing":
            remaining = (
                "" if submission.eta_s is UNSET else f", about {duration(submission.eta_s)} left"
            )
            speed = f" · {size_text(submission.bytes_per_s)}/s" if submission.bytes_per_s else ""
            return (
                f"Copying {submission.files_done} of {submission.files_total} files · "
                f"{size_text(submission.bytes_done)} of {size_text(submission.bytes_total)}"
                f"{speed}{remaining}"
            )
        case "submitting":
            return "Submitting the job …" if submission.notice is UNSET else submission.notice
        case "done":
            return "Submitted."
        case "failed" | "aborted":
            return "Not submitted."


def print_problems(problems: Iterable[Problem], *, show_all: bool = False) -> None:
    """Print problems with their remedies, blocking ones first."""
    listed = sorted(problems, key=lambda problem: not problem.blocks)
    shown = listed if show_all else listed[:MAX_PROBLEMS_SHOWN]
    for problem in shown:
        print_note(f"{'!' if problem.blocks else '·'} {problem.sentence} {problem.remedy}".rstrip())
    if len(listed) > len(shown):
        print_note(f"· {len(listed) - len(shown)} more; `--check` shows all.")


def preflight_summary(result: Preflight) -> str:
    """Return the result of a check as one line."""
    files = count_text(result.files, "file")
    return (
        f"{files}, {size_text(result.size_bytes)}, saved by Blender {result.saved_by}. {result.why}"
    )

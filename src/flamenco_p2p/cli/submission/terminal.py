"""The questions and messages of `submit`, until the farm has the job."""

from __future__ import annotations

import asyncio
import itertools
import os
import signal
from collections.abc import Sequence
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Final

import click
import msgspec
from msgspec import UNSET

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.hints import typed_command
from flamenco_p2p.cli.output import (
    can_ask,
    count_text,
    duration,
    escape_controls,
    print_json,
    print_line,
    print_note,
    short_id,
)
from flamenco_p2p.cli.summary import speed_up_lines, why_waiting
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client import answers
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.farm.errors import FarmError, Refused, single_error
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.lookup import title
from flamenco_p2p.library.node_submission import run_preflight
from flamenco_p2p.library.submission import Submitted, Submitter
from flamenco_p2p.rules.files.transfer_mode import USUAL_REASON, local_path
from flamenco_p2p.rules.units import size_text
from flamenco_p2p.submit.artist_blender import find_profile
from flamenco_p2p.submit.job_settings import OpenScene
from flamenco_p2p.submit.new_job import default_output_root
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.submissions import PreflightWanted, Problem, Submission

if TYPE_CHECKING:
    from rich.live import Live

_SHOW_READING_AFTER_S: Final = 3.0

MAX_PROBLEMS_SHOWN: Final = 10
_SHOW_PROGRESS_AFTER_S: Final = 0.2
_FIRST_PAUSE_S: Final = 5.0
_MAX_PAUSE_S: Final = 60.0


class Terminal(Submitter):
    """Submits a job for a person. `quiet`: for `--json`; it asks nothing, and only warns."""

    missing_ok_hint = "add --missing-ok"

    def __init__(self, target: TargetNode, *, quiet: bool) -> None:
        super().__init__(target)
        self.quiet = quiet
        self._can_ask = can_ask(quiet=quiet)
        self._status = _StatusLine(quiet=quiet)
        typed_command()  # notes need it in the event loop, where its first call would block

    async def submit(self, request: job_builder.JobRequest, scene: OpenScene | None) -> Submitted:
        with closing(self._status):
            return await super().submit(request, scene)

    async def check(self, request: job_builder.JobRequest) -> bool:
        """Print what a .blend needs, and its problems; return whether it could be rendered."""
        if (scene := await asyncio.to_thread(job_builder.check_request, request)) is None:
            raise Refused("There is nothing to check.", remedy="Give a .blend file.")
        typed, self._can_ask = request.typed_conditions, False
        conditions = await self.call(typed.for_api) if typed else {}
        programs = await job_builder.own_blenders(self.target)
        try:
            blender = job_builder.require_blender(request, scene, programs).argv
        except Refused as refusal:  # its files can be checked without Blender
            self.warn(str(refusal))
            blender = ()
        profile = await find_profile(blender, scene.path)
        output = request.settings.get("render_output_root") or default_output_root(scene.path)
        wanted = PreflightWanted(
            blendfile=str(scene.path),
            way=request.way,
            scene=request.settings.get("scene", ""),
            output=await asyncio.to_thread(os.path.abspath, output),
            profile=await self.with_consent(profile, wanted=request.with_addons),
            whole_folders=request.whole_folders,
            after=tuple(one["job_id"] for one in conditions.get("after", ())),
        )
        with closing(self._status), single_error():
            async with background(self._show_search()):
                result = await run_preflight(self.target, wanted)
        if self.quiet:
            print_json(result)
        else:
            self.show_problems(result.problems, len(result.problems))
            files = f"{count_text(result.files, 'file')}, {size_text(result.size_bytes)}"
            print_line(f"{files}, saved by Blender {result.saved_by}. {result.why}")
        return not any(problem.blocks for problem in result.problems)

    async def _show_search(self) -> None:
        for seconds in itertools.count(1):
            await asyncio.sleep(1)
            self._status.show(f"Searching for the scene's files: {duration(seconds)}")

    def confirm(self, submitted: Submitted, *, wait: bool) -> None:
        """Print where the job's results go and, unless it is followed with `wait`, why it waits."""
        if not self.quiet:
            asyncio.run(_print_confirmation(self.target, submitted, wait=wait))
        elif not wait:
            print_job(as_record(submitted.data, answers.Job), submitted.output)

    def ask(self, question: str, *, default: bool = False, abort: bool = False) -> bool | None:
        if not self._can_ask:
            return None
        self._status.close()
        # The event loop's handler of Ctrl+C would not interrupt the question.
        before = signal.signal(signal.SIGINT, signal.default_int_handler)
        try:
            return click.confirm(escape_controls(question), default, abort, err=True)
        finally:
            signal.signal(signal.SIGINT, before)

    def warn(self, text: str) -> None:
        self._status.close()
        print_note(text)

    def inform(self, text: str) -> None:
        if not self.quiet:
            self.warn(text)

    def show_problems(self, problems: Sequence[Problem], most: int = MAX_PROBLEMS_SHOWN) -> None:
        for one in sorted(problems, key=lambda problem: not problem.blocks)[:most]:
            self.inform(f"{'!' if one.blocks else '·'} {one.sentence} {one.remedy}".rstrip())
        if len(problems) > most:
            self.inform(f"· {len(problems) - most} more; `--check` shows all.")

    def show_missing_accepted(self) -> None:
        self.warn("Files are missing. Blender renders without them, so the job is submitted.")

    def show_reading(self, seconds: float) -> None:
        if seconds >= _SHOW_READING_AFTER_S:
            self._status.show(f"Blender is reading the file: {duration(seconds)}")

    def show_progress(self, submission: Submission) -> None:
        self._status.show(progress_line(submission))


class _StatusLine:
    """Shows the present activity: in place on a terminal, elsewhere in ever rarer lines."""

    def __init__(self, *, quiet: bool) -> None:
        self._quiet = quiet
        self._live: Live | None = None
        self._printed_s: float | None = None
        self._pause_s = _FIRST_PAUSE_S

    def show(self, text: str) -> None:
        now_s = clock.steady_s()
        self._printed_s = self._printed_s or now_s  # short steps print nothing
        if self._quiet or now_s - self._printed_s < _SHOW_PROGRESS_AFTER_S:
            return
        from rich.live import Live  # slow to import
        from rich.text import Text

        from flamenco_p2p.cli.tables import console

        target = console()
        if target.is_terminal and not target.is_dumb_terminal:
            self._live = self._live or Live(console=target, auto_refresh=False, transient=True)
            self._live.start()
            self._live.update(Text(text), refresh=True)
        elif now_s - self._printed_s > self._pause_s:
            self._printed_s, self._pause_s = now_s, min(2 * self._pause_s, _MAX_PAUSE_S)
            print_note(text)

    def close(self) -> None:
        """Remove the line, until the next step shows one."""
        if self._live is not None:
            self._live.stop()
        self._live = self._printed_s = None


def print_job(job: object, output: str) -> None:
    """Print a job as JSON, with this machine's paths of its results."""
    shown = msgspec.to_builtins(job)
    settings = shown.get("settings", {})
    for key, value in settings.items():
        if isinstance(value, str):
            settings[key] = local_path(value, output)
    print_json(shown)


async def _print_confirmation(target: TargetNode, submitted: Submitted, *, wait: bool) -> None:
    job = submitted.job
    way = "" if submitted.transfer_reason == USUAL_REASON else submitted.transfer_reason
    print_note(f"{title(job)} is submitted: job {job.id}. {way}".rstrip())
    if job.storage and job.storage.files and not job.storage.files.home and not wait:
        print_note(f"Download its frames with `flamenco-p2p fetch {short_id(job.id)} FOLDER`.")
    elif submitted.folder:
        print_note(f"Frames go to {submitted.folder}")
    with suppress(FarmError):  # this is only a note
        async with target.connect() as farm:
            if before := (await farm.call(routes.FETCH_MACHINE_TIME, job.id)).before:
                took = duration(before.seconds)
                print_note(f"The last job of this file took {took} of machine time.")
    if not wait:  # else the progress shows it
        for line in speed_up_lines(job):
            print_note(line)
        async with target.connect() as farm:
            if job.status == "queued" and (why := await why_waiting(farm, job.id)):
                print_note(why)


def progress_line(submission: Submission) -> str:
    match submission.state:
        case "looking":
            return "Searching for the scene's files …"
        case "storing":
            left_s = submission.eta_s
            remaining = f", about {duration(left_s)} left" if left_s is not UNSET else ""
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

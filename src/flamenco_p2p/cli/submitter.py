"""The steps of a submission in a terminal: questions, progress, and `--check` of one file."""

import asyncio
import itertools
import os
import signal
from collections.abc import Sequence
from contextlib import closing
from typing import Final

import click
from msgspec import UNSET, structs, to_builtins

from flamenco_p2p.cli.hints import typed_command
from flamenco_p2p.cli.output import (
    can_ask,
    count_text,
    duration,
    escape_controls,
    print_json,
    print_line,
    print_note,
)
from flamenco_p2p.cli.status_line import StatusLine
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE, default_output_root
from flamenco_p2p.common.units import size_text
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.set_submission import (
    override_paths_in,
    plan,
    preflight_each_scene,
    shown_in,
)
from flamenco_p2p.library.submission import Submitter
from flamenco_p2p.library.target import local_node_token
from flamenco_p2p.rules.files.transfer_mode import IMAGE_REASON
from flamenco_p2p.submit.artist_blender import find_profile
from flamenco_p2p.submit.problems import MISSING_FILES, for_job_type
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.submissions import PreflightWanted, Problem, Submission
from flamenco_p2p.worker.own_blenders import own_blenders

_SHOW_READING_AFTER_S: Final = 3.0
MAX_PROBLEMS_SHOWN: Final = 10


class Terminal(Submitter):
    """Submits a job for a person. `quiet`: for `--json`; it asks nothing, and only warns."""

    missing_ok_hint = "add --missing-ok"

    def __init__(self, target: TargetNode, *, quiet: bool) -> None:
        super().__init__(target)
        self.quiet = quiet
        self.can_ask = can_ask(quiet=quiet)
        self.status = StatusLine(quiet=quiet)
        typed_command()  # notes need it in the event loop, where its first call would block

    async def check(self, request: job_builder.JobRequest) -> bool:
        """Print what a .blend needs, and its problems; return whether it could be rendered."""
        from flamenco_p2p.library.versions import compare_with_earlier

        if (scene := await job_builder.checked_scene(request)) is None:
            raise Refused("There is nothing to check.", remedy="Give a .blend file.")
        self.can_ask = False
        planned = await plan(self, request) if request.each else []
        requests = [one.request for one in planned] or [request]
        is_refused = False
        after = await self.awaited_jobs(request)
        programs = await own_blenders(self.target.data_dir)
        try:
            blender = job_builder.require_blender(request, scene, programs).argv
        except Refused as refusal:  # its files can be checked without Blender
            self.warn(str(refusal))
            blender = ()
        has_node = self.target.manager or await asyncio.to_thread(local_node_token, self.target)
        if blender and has_node and not request.each:
            try:
                planned = await plan(self, request)  # without a node, files are still checked
            except Refused as refusal:
                self.warn(str(refusal))
                is_refused = True
        profile = await find_profile(blender, scene.path, scene.saved_by)
        output = request.settings.get("render_output_root") or default_output_root(scene.path)
        wanted = PreflightWanted(
            blendfile=str(scene.path),
            way=request.checked_way,
            scene=request.settings.get("scene", ""),
            output="" if request.scene_output else await asyncio.to_thread(os.path.abspath, output),
            profile=await self.with_consent(profile, wanted=request.with_addons),
            whole_folders=request.whole_folders,
            after=after,
            renders=request.job_type != SCRIPT_JOB_TYPE,
            overridden=tuple(request.overrides),
            shown=shown_in(requests),
            override_paths=override_paths_in(requests, scene.path),
        )
        with closing(self.status), single_error():
            async with background(self._show_search()):
                result = await preflight_each_scene(self.target, wanted, planned)
        problems = tuple(for_job_type(result.problems, request.job_type))
        why = result.why if request.checked_way == request.way else IMAGE_REASON
        result = structs.replace(result, problems=problems, why=why)
        versions = await compare_with_earlier(self, planned)
        for _, error in versions.failed:
            self.warn(str(error))
        if self.quiet:
            print_json(
                to_builtins(result) | ({"changes": versions.changes} if versions.changes else {})
            )
        else:
            self.show_problems(result.problems, len(result.problems))
            files = f"{count_text(result.files, 'file')}, {size_text(result.size_bytes)}"
            print_line(f"{files}, saved by Blender {result.saved_by}. {result.why}")
        accepted = MISSING_FILES if request.missing_ok else ()
        is_refused |= bool(versions.failed)
        return not is_refused and all(one.kind in accepted for one in result.problems if one.blocks)

    async def _show_search(self) -> None:
        for seconds in itertools.count(1):
            await asyncio.sleep(1)
            self.status.show(f"Searching for the scene's files: {duration(seconds)}")

    def ask(self, question: str, *, default: bool = False, abort: bool = False) -> bool | None:
        if not self.can_ask:
            return None
        self.status.close()
        # The event loop's handler of Ctrl+C would not interrupt the question.
        before = signal.signal(signal.SIGINT, signal.default_int_handler)
        try:
            return click.confirm(escape_controls(question), default, abort, err=True)
        finally:
            signal.signal(signal.SIGINT, before)

    def warn(self, text: str) -> None:
        self.status.close()
        print_note(text)

    def inform(self, text: str) -> None:
        if not self.quiet:
            self.warn(text)

    def show_problems(self, problems: Sequence[Problem], most: int = MAX_PROBLEMS_SHOWN) -> None:
        for one in sorted(problems, key=lambda problem: not problem.blocks)[:most]:
            self.inform(f"{'!' if one.blocks else '·'} {one.sentence} {one.remedy}".rstrip())
        if len(problems) > most:
            self.inform(f"· {len(problems) - most} more; `--check` shows all.")

    def show_count(self, text: str) -> None:
        self.inform(text)

    def show_step(self, text: str) -> None:
        self.status.show(text)

    def show_missing_accepted(self) -> None:
        self.warn("Files are missing. Blender renders without them, so the job is submitted.")

    def show_reading(self, seconds: float) -> None:
        if seconds >= _SHOW_READING_AFTER_S:
            self.status.show(f"Blender is reading the file: {duration(seconds)}")

    def show_progress(self, submission: Submission) -> None:
        self.status.show(_progress_line(submission))


def _progress_line(submission: Submission) -> str:
    if submission.notice is not UNSET:
        return submission.notice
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
            return "Submitting the job …"
        case "done":
            return "Submitted."
        case "failed" | "aborted":
            return "Not submitted."

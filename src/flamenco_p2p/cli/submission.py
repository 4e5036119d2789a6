"""`flamenco-p2p submit`: submits a job, and shows its progress with `--wait`."""

import asyncio
import itertools
import math
import os
import signal
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import click
from msgspec import UNSET, structs, to_builtins

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.hints import typed_command
from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED
from flamenco_p2p.cli.jobs.progress import JobProgress, display
from flamenco_p2p.cli.options import (
    OptionGroupsCommand,
    PathOnAnyDrive,
    complete_job_type,
    condition_options,
)
from flamenco_p2p.cli.output import (
    can_ask,
    count_text,
    duration,
    escape_controls,
    print_json,
    print_line,
    print_note,
)
from flamenco_p2p.cli.set_submission import (
    finish_check,
    parse_each,
    print_findings,
    report_set,
    without_repetition,
)
from flamenco_p2p.cli.status_line import StatusLine
from flamenco_p2p.cli.summary import folder_lines, folder_of, notice_lines, why_waiting
from flamenco_p2p.cli.target import TargetNode, node_options, target_node
from flamenco_p2p.client.base_client import AnyJson, as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE, SCRIPT_JOB_TYPE, default_output_root
from flamenco_p2p.common.units import format_duration, parse_duration, size_text
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.lookup import TypedConditions, title
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.set_submission import (
    override_paths_in,
    plan,
    preflight_each_scene,
    shown_in,
    submit_each,
)
from flamenco_p2p.library.shot_files import names_many
from flamenco_p2p.library.submission import Submitted, Submitter, with_local_paths
from flamenco_p2p.library.target import local_node_token
from flamenco_p2p.library.views import view_of, whole_view
from flamenco_p2p.rules.files.transfer_mode import IMAGE_REASON
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.rules.frames.overrides import parse_overrides
from flamenco_p2p.rules.jobs.status import SCHEDULABLE
from flamenco_p2p.submit.artist_blender import find_profile
from flamenco_p2p.submit.job_settings import IDLE_S
from flamenco_p2p.submit.problems import MISSING_FILES, for_job_type
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.submissions import PreflightWanted, Problem, Submission
from flamenco_p2p.worker.own_blenders import own_blenders

_SHOW_READING_AFTER_S: Final = 3.0
MAX_PROBLEMS_SHOWN: Final = 10


class _OutputFolder(PathOnAnyDrive):
    """A folder as it was typed. For `//render`, Windows would look for a server of that name."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return value if str(value).startswith("//") else super().convert(value, param, ctx)


@click.command(
    cls=OptionGroupsCommand,
    headings={
        "--frames": "Everyday", "--changed": "After a change", "--still": "What to render",
        "--type": "Other job types, and scripts", "--priority": "When",
        "--max-machines": "On which machines", "--check": "Files", "--json": "Other",
    },
)  # fmt: skip
@click.argument(
    "files", nargs=-1, metavar="[FILE]...", type=PathOnAnyDrive(readable=False, path_type=Path)
)
@click.option(
    "--frames",
    help='Frames, such as "1-10, 20, 30-60x3" (x3: every third). Default: as in the scene.',
)
@click.option(
    "--output",
    type=_OutputFolder(file_okay=False),
    help='Output folder for the frames. Default: "render" beside FILE. "scene": the folder and '
    "names that Blender's Render Animation would use; with --still, File Output nodes save below "
    "the image.",
)
@click.option(
    "--wait",
    is_flag=True,
    help="Show progress until the results are delivered; exit status 1 if the job fails.",
)
@click.option("--name", default="", help="Name of the job. Default: the file's name.")
@click.option("--comment", default="", help="Comment shown with the job.")
@click.option(
    "--changed",
    is_flag=True,
    help="Submit only files whose scene, textures, libraries, caches or settings differ from their "
    "last job.",
)
@click.option(
    "--changed-frames",
    is_flag=True,
    help="Render the frames that have changed since the last completed version; keep the rest.",
)
@click.option(
    "--only",
    "only_frames",
    metavar="FRAMES",
    callback=lambda _, __, text: "" if text is None else format_frames(parse_frames(text)),
    help="Render only these frames, and keep the rest from that version.",
)
@click.option(
    "--still",
    is_flag=True,
    help="Render one image on all machines together: the scene's current frame, or --frames.",
)
@click.option(
    "--test",
    is_flag=True,
    help="Render three test frames, then wait for approval with `resume`. "
    "Unless the job may overwrite the scene's own output, machines without a test frame "
    "work ahead, so a short job may finish without it.",
)
@click.option(
    "--whole-shot-first/--in-order",
    default=None,
    help="Render every 16th frame first, then every 8th, and so on. Default: as in the scene.",
)
@click.option(
    "--override",
    "overrides",
    multiple=True,
    metavar="NAME=VALUE",
    help="Render with this value instead of the one in FILE: samples, size, device, camera, "
    "view_layers, engine, world, or any property by its path, such as cycles.max_bounces.",
)
@click.option(
    "--each",
    multiple=True,
    metavar="NAME=A,B",
    help="Submit a job for each combination. NAME: camera, scene, view_layer or variant, with "
    'names or "all"; or an override, with values.',
)
@click.option(
    "--one-folder",
    is_flag=True,
    help="With --still and --each: save all images in one folder, named by camera and variant.",
)
@click.option(
    "--draft",
    is_flag=True,
    help="Render a quick video: Workbench, half the size, frame numbers burnt in.",
)
@click.option(
    "--type",
    "job_type",
    default=DEFAULT_JOB_TYPE,
    show_default=True,
    shell_complete=complete_job_type,
    help="Job type; `flamenco-p2p job-types` lists them.",
)
@click.option(
    "--set",
    "assignments",
    multiple=True,
    metavar="KEY=VALUE",
    help="Set a job type's setting.",
)
@click.option(
    "--script",
    metavar="SCRIPT",
    help="Instead of rendering, run this Python file, or text in FILE, for each frame. "
    "It begins with: item, output = sys.argv[-2:]",
)
@click.option(
    "--for-each",
    metavar="KIND",
    help="Run the script for each mesh, selected (object), collection, camera or material; "
    "or file: once.",
)
@click.option("--item", "items", multiple=True, help="Run the script for this item; repeatable.")
@click.option(
    "--priority",
    type=click.IntRange(0, 100),
    default=50,
    show_default=True,
    help="Priority of the job; higher goes first.",
)
@click.option("--paused", is_flag=True, help="Submit the job paused; `resume` starts it.")
@condition_options
@click.option(
    "--tag", default="", metavar="TAG", help="Run the job only on machines with this tag."
)
@click.option(
    "--same-blender-only",
    is_flag=True,
    help="Render only with the Blender version that saved FILE.",
)
@click.option(
    "--holds/--no-holds",
    default=None,
    help="Render a picture that stays for several frames once (default), or for each frame.",
)
@click.option(
    "--allow-cpu",
    is_flag=True,
    help="Let machines without a suitable graphics card render a scene that is set to GPU, EEVEE "
    "or Workbench. Default: only if no machine of the farm has a card.",
)
@click.option(
    "--check",
    "only_check",
    is_flag=True,
    help="Only check FILE and the files that it uses; exit status 1 if one is missing, or if "
    "the job could not render.",
)
@click.option(
    "--missing-ok/--no-missing-ok",
    default=None,
    help="Submit the job even if its pictures would lack files or a camera; --no-missing-ok: "
    "refuse then. A missing sound or a gap in a sequence is only reported. Default: ask in a "
    "terminal; in scripts, go on without files, as Blender does.",
)
@click.option(
    "--with-folder",
    "whole_folders",
    multiple=True,
    type=PathOnAnyDrive(exists=True, file_okay=False, resolve_path=False, path_type=Path),
    help="Copy this folder with everything in it, for scripts and nodes that build relative paths.",
)
@click.option(
    "--with-addons/--without-addons",
    default=None,
    help="Copy the add-ons that FILE uses to the machines, now and later. Default: ask once for "
    "each.",
)
@click.option(
    "--way",
    type=click.Choice(["auto", "shared", "peer"]),
    default="auto",
    show_default=True,
    help="How machines get the files. shared: all see them in one folder. peer: they are copied.",
)
@click.option(
    "--idle-limit",
    default=format_duration(int(IDLE_S * 1000)),
    show_default=True,
    metavar="TIME",
    help="Give up when Blender is idle for this long while it reads FILE; 0s: never.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the job as JSON.")
@node_options
def submit(
    *,
    files: tuple[Path, ...],
    changed: bool,
    frames: str | None,
    output: str | None,
    test: bool,
    still: bool,
    one_folder: bool,
    whole_shot_first: bool | None,
    script: str | None,
    for_each: str | None,
    items: tuple[str, ...],
    assignments: tuple[str, ...],
    overrides: tuple[str, ...],
    each: tuple[str, ...],
    conditions: TypedConditions,
    whole_folders: tuple[Path, ...],
    idle_limit: str,
    only_check: bool,
    wait: bool,
    as_json: bool,
    **fields: Any,
) -> None:
    """Submit FILE, a .blend, to the farm.

    Settings that are not given are read from the scene. The files that FILE uses are copied to the
    machines, unless all machines see them in a shared folder. FILE is not needed for job types that
    render nothing.

    Several files, or a folder with its subfolders, become one set. If a file is broken, the others
    are submitted, and the exit status is 1.
    """
    shared = job_builder.JobRequest(
        file=None,
        settings=_parse_assignments(assignments),
        overrides=parse_overrides(overrides),
        each=parse_each(each),
        typed_conditions=conditions,
        scene_output=output == job_builder.SCENE_OUTPUT,
        whole_folders=tuple(map(os.path.abspath, whole_folders)),  # symlinks stay
        idle_s=_parse_idle_limit(idle_limit),
        **fields,
    )

    def request_for(file: Path | None) -> job_builder.JobRequest:
        request = replace(shared, file=file).with_shortcuts(
            frames=frames, output=output, test=test, still=still, one_folder=one_folder,
            whole_shot_first=whole_shot_first,
        )  # fmt: skip
        return request.with_script(script, for_each, items or None)

    terminal = Terminal(target_node(), quiet=as_json)
    if changed or names_many(files):
        from flamenco_p2p.library.shots import Shots
        from flamenco_p2p.library.versions import compare_with_earlier

        shots = Shots(terminal, files, request_for)
        terminal.can_ask &= not only_check
        with closing(terminal.status):
            asyncio.run(shots.check(changed=changed, in_full=only_check))
        if not as_json:
            print_findings(shots.shots)
        if only_check:
            planned = [one for shot in shots.due for one in shot.planned]
            with closing(terminal.status):
                versions = asyncio.run(compare_with_earlier(terminal, planned))
            finish_check(shots, versions, as_json=as_json)
        earlier = asyncio.run(shots.unfinished_jobs()) if wait else []
        with closing(terminal.status):
            done = asyncio.run(shots.submit())
        done = done if as_json else without_repetition(done, shots)
        report_set(terminal.target, done, wait=wait, as_json=as_json, earlier=earlier)
        return
    request = request_for(files[0] if files else None)
    if only_check:
        click.get_current_context().exit(0 if asyncio.run(terminal.check(request)) else 1)
    with closing(terminal.status):
        done = asyncio.run(submit_each(terminal, request))
    submitted = (done.jobs or done.current)[0]
    if request.each:
        report_set(terminal.target, done, wait=wait, as_json=as_json)
    elif done.current and not as_json:
        print_line(f"The result is in {submitted.folder}")
    elif wait:
        _wait_until_finished(terminal, submitted)
    elif as_json:
        print_json(with_local_paths(submitted.job, submitted.output))
    else:
        asyncio.run(_print_confirmation(terminal.target, submitted, wait=False))
        _follow_deadline(terminal, submitted.job)


def _follow_deadline(terminal: Terminal, job: Job) -> None:
    if job.summary.deadline:
        from flamenco_p2p.cli.jobs.deadlines import follow_up

        follow_up(job, can_ask=terminal.can_ask)


def _parse_idle_limit(text: str) -> float:
    try:
        return parse_duration(text) / 1000 or math.inf
    except ValueError as error:
        raise Refused(f"--idle-limit: {error}.", remedy="Write 10m, for example.") from None


def _parse_assignments(assignments: tuple[str, ...]) -> dict[str, str]:
    settings = {}
    for text in assignments:
        key, equals, value = text.partition("=")
        if not equals or not key:
            raise Refused(
                f"“{text}” is not a setting with a value.", remedy="Write --set KEY=VALUE."
            )
        settings[key.strip()] = value
    return settings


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

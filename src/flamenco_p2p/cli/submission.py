"""`flamenco-p2p submit`: its options, and the choice between one job and a set."""

import asyncio
import math
import os
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from flamenco_p2p.cli.options import (
    OptionGroupsCommand,
    PathOnAnyDrive,
    complete_job_type,
    condition_options,
)
from flamenco_p2p.cli.output import (
    print_line,
)
from flamenco_p2p.cli.set_submission import (
    finish_check,
    parse_each,
    print_findings,
    report_set,
    without_repetition,
)
from flamenco_p2p.cli.submission_report import report_job
from flamenco_p2p.cli.submitter import Terminal
from flamenco_p2p.cli.target import node_options, target_node
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE
from flamenco_p2p.common.units import format_duration, parse_duration
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.lookup import TypedConditions
from flamenco_p2p.library.set_submission import (
    submit_each,
)
from flamenco_p2p.library.shot_files import names_many
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.rules.frames.overrides import parse_overrides
from flamenco_p2p.submit.job_settings import IDLE_S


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
    else:
        report_job(terminal, submitted, wait=wait)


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

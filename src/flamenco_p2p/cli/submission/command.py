"""`flamenco-p2p submit`: submits a job, and shows its progress with `--wait`."""

from __future__ import annotations

import asyncio
import math
import os
from contextlib import AsyncExitStack, nullcontext
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
import msgspec
from msgspec import Raw

from flamenco_p2p.cli.command_list import OptionGroupsCommand
from flamenco_p2p.cli.jobs.condition_options import condition_options
from flamenco_p2p.cli.libraries import lean_imports
from flamenco_p2p.cli.output import can_ask, escape_controls, print_json, print_note
from flamenco_p2p.cli.target import TargetNode, node_options, target_node
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.library import job_builder, scene_output
from flamenco_p2p.library.conditions import TypedConditions
from flamenco_p2p.rules.frames.overrides import parse_overrides
from flamenco_p2p.rules.units import format_duration, parse_duration
from flamenco_p2p.submit.job_settings import IDLE_S
from flamenco_p2p.wire.jobs.submissions import BlenderProfile, SubmissionWanted, WantedWay
from flamenco_p2p.worker.programs import Programs

if TYPE_CHECKING:
    from flamenco_p2p.library.submitted_job import SubmittedJob


def _complete_job_type(
    context: click.Context, parameter: click.Parameter, incomplete: str
) -> list[str]:
    from flamenco_p2p.cli.farm_requests import complete_job_type  # slow to import

    return complete_job_type(context, parameter, incomplete)


class _OutputFolder(click.Path):
    """A folder as it was typed. For `//render`, Windows would look for a server of that name."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return value if str(value).startswith("//") else super().convert(value, param, ctx)


@click.command(
    cls=OptionGroupsCommand,
    headings={
        "--frames": "Everyday", "--still": "What to render", "--priority": "When",
        "--max-machines": "On which machines", "--check": "Files", "--json": "Other",
    },
)  # fmt: skip
@click.argument("file", required=False, type=click.Path(path_type=Path))
@click.option(
    "--frames",
    help='Frames, such as "1-10, 20, 30-60x3" (x3: every third). Default: as in the scene.',
)
@click.option(
    "--output",
    type=_OutputFolder(file_okay=False),
    help='Output folder for the frames. Default: "render" beside FILE. "scene": the names in the '
    "folder that Blender's Render Animation would write.",
)
@click.option(
    "--wait",
    is_flag=True,
    help="Show progress until the results are delivered; exit status 1 if the job fails.",
)
@click.option("--name", default="", help="Name of the job. Default: the file's name.")
@click.option("--comment", default="", help="Comment shown with the job.")
@click.option(
    "--still",
    is_flag=True,
    help="Render one image on all machines together: the scene's current frame, or --frames.",
)
@click.option(
    "--test",
    is_flag=True,
    help="Render three test frames, then wait for approval with `resume`. "
    "Free machines work ahead meanwhile, so a short job may finish without it.",
)
@click.option(
    "--override",
    "overrides",
    multiple=True,
    metavar="NAME=VALUE",
    help="Render with this value instead of the one in FILE: samples, size, device, camera, "
    "view_layers, engine, or any property by its path, such as cycles.max_bounces.",
)
@click.option(
    "--type",
    "job_type",
    default=job_builder.DEFAULT_JOB_TYPE,
    show_default=True,
    shell_complete=_complete_job_type,
    help="Job type; `flamenco-p2p job-types` lists them.",
)
@click.option(
    "--set",
    "assignments",
    multiple=True,
    metavar="KEY=VALUE",
    help="Set a setting of the job type.",
)
@click.option(
    "--priority",
    type=click.IntRange(0, 100),
    default=50,
    show_default=True,
    help="Priority of the job; a higher one goes first.",
)
@click.option("--paused", is_flag=True, help="Submit the job paused; `resume` starts it.")
@condition_options
@click.option(
    "--tag", default="", metavar="TAG", help="Run the job only on machines with this tag."
)
@click.option(
    "--same-blender-only", is_flag=True, help="Render only with the Blender series that saved FILE."
)
@click.option(
    "--allow-cpu",
    is_flag=True,
    help="Let machines without a suitable graphics card render a scene that is set to GPU. "
    "Default: only if no machine of the farm has a card.",
)
@click.option(
    "--check",
    "only_check",
    is_flag=True,
    help="Only check FILE and the files that it uses; exit status 1 if the job could not render.",
)
@click.option(
    "--missing-ok/--no-missing-ok",
    default=None,
    help="Submit the job even if files or a camera are missing; --no-missing-ok: only if nothing "
    "is. Default: ask in a terminal; in scripts, go on without files, as Blender does.",
)
@click.option(
    "--with-folder",
    "whole_folders",
    multiple=True,
    type=click.Path(exists=True, file_okay=False, resolve_path=False, path_type=Path),
    help="Copy this folder with everything in it, for scripts and nodes that build paths.",
)
@click.option(
    "--with-addons/--without-addons",
    "with_addons",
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
    file: Path | None,
    job_type: str,
    name: str,
    frames: str | None,
    output: str | None,
    priority: int,
    assignments: tuple[str, ...],
    overrides: tuple[str, ...],
    paused: bool,
    test: bool,
    still: bool,
    conditions: TypedConditions,
    comment: str,
    tag: str,
    same_blender_only: bool,
    allow_cpu: bool,
    way: WantedWay,
    idle_limit: str,
    missing_ok: bool | None,
    whole_folders: tuple[Path, ...],
    with_addons: bool | None,
    only_check: bool,
    wait: bool,
    as_json: bool,
) -> None:
    """Submit FILE, a .blend, to the farm.

    Settings that are not given are read from the scene. The files that FILE uses are copied to the
    machines, unless all machines see them in a shared folder. FILE is not needed for job types that
    render nothing.
    """
    settings = _parse_assignments(assignments)
    if frames is not None:
        settings["frames"] = frames
    if test:
        settings["test_first"] = "true"
    to_scene = output == scene_output.SCENE
    folder = "" if output is None or to_scene else job_builder.absolute_output_folder(output, file)
    if folder:
        settings["render_output_root"] = folder
    request = job_builder.JobRequest(
        file=file,
        job_type=job_builder.image_job_type(job_type, test=test) if still else job_type,
        name=name,
        settings=settings,
        priority=priority,
        paused=paused,
        comment=comment,
        tag=tag,
        same_blender_only=same_blender_only,
        allow_cpu=allow_cpu,
        scene_output=to_scene,
        overrides=parse_overrides(overrides),
        idle_s=_parse_idle_limit(idle_limit),
    )
    scene = job_builder.check_request(request)
    copied_folders = tuple(os.path.abspath(one) for one in whole_folders)  # noqa: PTH100 -- as above
    target = target_node()
    job: dict[str, Any] = {}
    more = _with_conditions(conditions)
    if only_check:
        profile = asyncio.run(_find_profile(target, request, scene))
    else:
        job, profile = asyncio.run(_build_job(target, request, scene, way, quiet=as_json))
        job |= more
    profile = _with_consent(profile, target, with_addons, quiet=as_json or only_check)
    _import_node_requests()
    from flamenco_p2p.cli.submission import node_requests

    if only_check:
        after = tuple(link["job_id"] for link in more.get("conditions", {}).get("after", ()))
        node_requests.print_preflight(
            target, scene, way, settings, profile, copied_folders, after, as_json=as_json
        )
        return
    if scene is None:
        submitted = asyncio.run(node_requests.submit_without_scene(target, job))
    else:
        submission = SubmissionWanted(
            blendfile=str(scene.path), job=Raw(msgspec.json.encode(job)), way=way,
            output=folder, missing_ok=bool(missing_ok), profile=profile,
            whole_folders=copied_folders,
        )  # fmt: skip
        with (
            node_requests.replacing_files(target, submission, job["settings"], quiet=as_json)
            if to_scene
            else nullcontext()
        ):
            submitted = node_requests.submit_with_scene(
                target, submission, may_lack_files=missing_ok is None, quiet=as_json
            )
    _report(target, submitted, job, wait=wait, as_json=as_json)


def _report(
    target: TargetNode, submitted: SubmittedJob, sent: Any, *, wait: bool, as_json: bool
) -> None:
    """Tell about the job. Imports take time from its first frame, so only needed ones are made."""
    from flamenco_p2p.cli.submission.confirmation import confirm_submission

    if not wait:
        confirm_submission(target, submitted, sent, wait=False, quiet=as_json)
        if as_json:
            print_json(submitted.with_local_paths(submitted.job))
        return
    from flamenco_p2p.cli.submission import outcome  # first, so that Ctrl+C then gets an answer

    confirm_submission(target, submitted, sent, wait=True, quiet=as_json)
    status, target = outcome.wait_until_finished(target, submitted, quiet=as_json)
    if as_json:
        print_json(submitted.with_local_paths(outcome.current_job(target, submitted.job)))
    if status != "completed":
        click.get_current_context().exit(1)


def _with_conditions(conditions: TypedConditions) -> dict[str, Any]:
    if not conditions:
        return {}
    from flamenco_p2p.cli.farm_requests import call_farm  # slow to import

    return {"conditions": call_farm(conditions.for_api)}


def _with_consent(
    profile: BlenderProfile,
    target: TargetNode,
    wanted: bool | None,  # noqa: FBT001 -- as given
    *,
    quiet: bool,
) -> BlenderProfile:
    if not profile.addons:
        return profile
    from flamenco_p2p.library.addon_consent import with_consent  # rarely needed

    def ask(question: str) -> bool:
        return click.confirm(escape_controls(question), default=True, err=True)

    return with_consent(
        profile,
        target.data_dir,
        wanted=wanted,
        ask=ask if can_ask(quiet=quiet) else None,
        say=print_note,
    )


def _import_node_requests() -> None:
    """Import the parts of this command that need a node; this takes half as long as Blender."""
    with lean_imports():
        import_module("flamenco_p2p.cli.submission.node_requests")


async def _build_job(
    target: TargetNode,
    request: job_builder.JobRequest,
    scene: job_builder.Scene | None,
    way: WantedWay,
    *,
    quiet: bool,
) -> tuple[dict[str, Any], BlenderProfile]:
    """Return the job, and what its scene needs of this person's Blender.

    Blender starts first, as the other steps can be done meanwhile.
    """
    async with AsyncExitStack() as stack:
        open_scene, programs = None, Programs()
        if scene is not None:
            programs = await job_builder.own_blenders(target)
            open_scene = await stack.enter_async_context(
                job_builder.scene_in_blender(request, scene, programs, target, way)
            )
        await asyncio.to_thread(_import_node_requests)
        from flamenco_p2p.cli.submission import node_requests

        job, profile = await asyncio.gather(
            node_requests.build_job(target, request, scene, open_scene, quiet=quiet),
            job_builder.scene_profile(request, scene, programs),
        )
        return job, profile


async def _find_profile(
    target: TargetNode, request: job_builder.JobRequest, scene: job_builder.Scene | None
) -> BlenderProfile:
    programs = await job_builder.own_blenders(target)
    if scene is not None:
        try:
            job_builder.require_blender(request, scene, programs)
        except Refused as refusal:  # its files can be checked without Blender
            print_note(str(refusal))
    return await job_builder.scene_profile(request, scene, programs)


def _parse_idle_limit(text: str) -> float:
    """Return the idle limit in seconds; “0s” means no limit. Raises `Refused`."""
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

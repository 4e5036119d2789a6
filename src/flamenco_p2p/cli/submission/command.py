"""`flamenco-p2p submit`: submits a job, and shows its progress with `--wait`."""

from __future__ import annotations

import asyncio
import math
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from flamenco_p2p.cli.command_list import OptionGroupsCommand
from flamenco_p2p.cli.jobs.condition_options import condition_options
from flamenco_p2p.cli.libraries import lean_imports
from flamenco_p2p.cli.target import TargetNode, node_options, target_node
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.conditions import TypedConditions
from flamenco_p2p.rules.frames.overrides import parse_overrides
from flamenco_p2p.rules.units import format_duration, parse_duration
from flamenco_p2p.submit.job_settings import IDLE_S
from flamenco_p2p.submit.new_job import DEFAULT_JOB_TYPE

if TYPE_CHECKING:
    from flamenco_p2p.cli.submission.terminal import Terminal
    from flamenco_p2p.library.submission import Submitted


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
    default=DEFAULT_JOB_TYPE,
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
    frames: str | None,
    output: str | None,
    test: bool,
    still: bool,
    assignments: tuple[str, ...],
    overrides: tuple[str, ...],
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
    """
    request = job_builder.JobRequest(
        settings=_parse_assignments(assignments),
        overrides=parse_overrides(overrides),
        typed_conditions=conditions,
        scene_output=output == job_builder.SCENE_OUTPUT,
        whole_folders=tuple(map(os.path.abspath, whole_folders)),  # symlinks stay
        idle_s=_parse_idle_limit(idle_limit),
        **fields,
    ).with_shortcuts(frames=frames, output=output, test=test, still=still)
    target = target_node()
    if only_check:
        is_ok = asyncio.run(_terminal(target, quiet=as_json).check(request))
        click.get_current_context().exit(0 if is_ok else 1)

    async def run() -> tuple[Terminal, Submitted]:
        async with job_builder.open_request(request, target) as scene:
            terminal = await asyncio.to_thread(_terminal, target, quiet=as_json)
            return terminal, await terminal.submit(request, scene)

    terminal, submitted = asyncio.run(run())
    if wait:
        from flamenco_p2p.cli.submission.outcome import wait_until_finished  # slow to import

        wait_until_finished(terminal, submitted)
    else:
        terminal.confirm(submitted, wait=False)


def _terminal(target: TargetNode, *, quiet: bool) -> Terminal:
    """Import the steps that need a node. That takes half as long as Blender's start."""
    with lean_imports():
        from flamenco_p2p.cli.submission.terminal import Terminal
    return Terminal(target, quiet=quiet)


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

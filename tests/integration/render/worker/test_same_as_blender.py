"""The farm renders the same frames as Blender alone, whatever the scene's settings.

`tests/support/projects/make_settings` finds the settings by introspection. One Blender renders all
of its scenes; another one gets the job type's arguments for each scene through the worker.
"""

import asyncio
import os
import re
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any

import msgspec
import pytest
from PIL import Image

from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
from tests.support.projects.blenders import run_script
from tests.unit.jobtypes.in_this_process import compile_here, settings_of, shipped
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.each_wheel

JOB_TYPE = shipped("simple_blender_render.js")

ON_PURPOSE = {
    r"render\.use_file_extension=": "the farm's names have no extension of their own",
    r".*=(FFMPEG|VIDEO|AVI_\w+)$": "the farm renders frames, and makes the video of them",
    r"render\.use_stamp_(render_time|memory|date|hostname)=": "when and where it was rendered",
    r"render\.use_single_layer=": "Blender's command line ignores it",
    r"render\.save_output=": "a job that names its output saves its frames",
}
MOST_CRASHES = 5

_NAME = "NAME_OF_THE_SCENE"
_TIME = re.compile(rb"[0-9]{2}:[0-9]{2}\.[0-9]{2}")  # the rendering time, in the header of an EXR
_HEAD = 2048  # bytes in DPX and Cineon files, with a file's own name and date


async def on_the_farm(
    machine: Programs, blendfile: Path, shown: str, renders: Sequence[tuple[str, list[str]]]
) -> dict[str, str]:
    """Render with one Blender; if that fails, find the scene. Return errors by setting."""
    args = [arg for _, own in renders for arg in own]
    values = {
        "exe": "blender",
        "exeArgs": " ".join(OPTIONS),
        "blendfile": str(blendfile),
        "args": args,
    }
    values["shownFile"] = shown
    try:
        await run_command("blender-render", values, RecordingContext(programs=machine))
    except CommandFailed as error:
        if len(renders) == 1:
            return {renders[0][0]: str(error)}
        half = len(renders) // 2
        first = await on_the_farm(machine, blendfile, shown, renders[:half])
        return first | await on_the_farm(machine, blendfile, shown, renders[half:])
    return {}


def arguments(settings: dict[str, Any], folder: Path) -> list[str]:
    """Return the arguments of all renders of a job, which saves into a folder of its scene."""
    unnamed = settings | {"scene": _NAME, "render_output_path": f"{folder}/{_NAME}/######"}
    return [arg.replace(_NAME, settings["scene"]) for arg in compiled(msgspec.json.encode(unnamed))]


@cache  # most jobs differ only in the name of their scene
def compiled(settings: bytes) -> list[str]:
    job = compile_here(JOB_TYPE, msgspec.json.decode(settings))
    commands = [command for task in job.tasks for command in task.commands]
    renders = [one["parameters"]["args"] for one in commands if one["name"] == "blender-render"]
    return [arg for args in renders for arg in args]


def content(path: Path) -> Any:
    """Return a picture's pixels, or the file without parts that differ each time."""
    if path.suffix in (".dpx", ".cin"):
        return path.read_bytes()[_HEAD:]
    try:
        with Image.open(path) as image:
            return image.mode, image.size, image.tobytes()
    except OSError:
        return _TIME.sub(b"", path.read_bytes())


def pictures(folder: Path) -> dict[str, Any]:
    """Return the files in a folder, by name."""
    return {path.name: content(path) for path in folder.rglob("*") if path.is_file()}


def test_frames_are_the_same_as_blenders_for_all_settings(
    program: BlenderProgram, tmp_path: Path
) -> None:
    run_script(program, "make_settings", tmp_path, settings_of(JOB_TYPE))
    blendfile = tmp_path / "settings.blend"
    run_script(program, "render_alone", blendfile, tmp_path / "alone", tries=MOST_CRASHES)

    scenes = msgspec.json.decode((tmp_path / "settings.json").read_bytes())
    assert not [scene for scene in scenes if scene["errors"]]
    renders = [(one["changed"], arguments(one["settings"], tmp_path / "farm")) for one in scenes]
    (shown,) = {scene["settings"]["shown_file"] for scene in scenes} - {""}
    copy = tmp_path / "copy.blend"  # as on machines that downloaded the files
    copy.write_bytes(blendfile.read_bytes())
    failed = {}
    at_once = 20 if os.name == "nt" else 100  # the length of a command line is limited
    for first in range(0, len(renders), at_once):
        part = renders[first : first + at_once]
        failed |= asyncio.run(on_the_farm(Programs((program,)), copy, shown, part))

    differing = {
        changed: failed.get(changed, "other pixels or names")
        for number, (changed, _) in enumerate(renders)
        if pictures(tmp_path / "alone" / str(number)) != pictures(tmp_path / "farm" / str(number))
        if not any(re.match(pattern, changed) for pattern in ON_PURPOSE)
    }
    assert not differing
    assert len(renders) > 100

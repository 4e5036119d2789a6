"""A Blender that lacks something leaves the task to another one of the same machine."""

import shlex
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

from flamenco_p2p.farm.devices import DeviceNeed, RenderDevices
from flamenco_p2p.worker.blender.output_parser import lacking
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.commands.context import run_best_blender
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    BlenderRequirement,
    Programs,
    format_version,
)
from tests.support.forked_blender import OPTIONS
from tests.unit.worker.recording_context import RecordingContext

DENOISED = """
import bpy, sys
scene = bpy.context.scene
scene.render.engine = "CYCLES"
scene.cycles.samples = 1
scene.render.resolution_x = scene.render.resolution_y = 32
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""


@pytest.fixture(scope="module")
def denoised_scene(
    forked_installed: BlenderProgram, tmp_path_factory: pytest.TempPathFactory
) -> Path:
    """Return Blender's default scene, as the installed Blender saves it for Cycles."""
    folder = tmp_path_factory.mktemp("denoised")
    script, file = folder / "make.py", folder / "scene.blend"
    script.write_text(DENOISED)
    argv = [*forked_installed.argv, *OPTIONS, "--python", str(script), "--", str(file)]
    subprocess.run(argv, check=True, capture_output=True, timeout=60)
    return file


def render(file: Path, output: Path, **more: Any) -> dict[str, Any]:
    """Return parameters for frame 1."""
    args = ["--render-output", f"{output}/####", "--render-format", "PNG", "--render-frame", "1"]
    values = {"exe": "blender", "exeArgs": " ".join(OPTIONS), "blendfile": str(file), "args": args}
    return values | more


async def test_another_blender_renders_what_the_best_one_was_built_without(
    denoised_scene: Path,
    forked_installed: BlenderProgram,
    forked_embedded: BlenderProgram,
    tmp_path: Path,
) -> None:
    programs = Programs((forked_installed, forked_embedded))
    context = RecordingContext(programs=programs)
    await run_command("blender-render", render(denoised_scene, tmp_path), context)
    with Image.open(tmp_path / "0001.png") as picture:
        assert picture.size == (32, 32)
    other = f"Blender {format_version(forked_embedded.version)} (embedded)"
    note = f"note: This Blender lacks OpenImageDenoise. So {other} renders this."
    assert context.lines.count(note) == 1
    assert len(context.started) == 2

    later = RecordingContext(programs=programs)
    await run_command("blender-render", render(denoised_scene, tmp_path), later)
    assert len(later.started) == 1  # this machine has remembered it


async def test_a_task_without_another_blender_fails_with_the_cause(
    denoised_scene: Path, forked_installed: BlenderProgram, tmp_path: Path
) -> None:
    context = RecordingContext(programs=Programs((forked_installed,)))
    with pytest.raises(CommandFailed, match=r"^This Blender lacks OpenImageDenoise\."):
        await run_command("blender-render", render(denoised_scene, tmp_path), context)
    assert len(context.started) == 1


@pytest.mark.posix
async def test_a_blender_that_a_person_chose_is_not_replaced(
    denoised_scene: Path,
    forked_installed: BlenderProgram,
    forked_embedded: BlenderProgram,
    tmp_path: Path,
) -> None:
    chosen = fake_blender(tmp_path, "chosen", f'exec {shlex.join(forked_installed.argv)} "$@"')
    context = RecordingContext(programs=Programs((chosen, forked_embedded)))
    values = render(denoised_scene, tmp_path, exe=chosen.path)
    with pytest.raises(CommandFailed, match="lacks OpenImageDenoise"):
        await run_command("blender-render", values, context)


@pytest.mark.posix
async def test_any_suitable_blender_may_make_the_video(tmp_path: Path) -> None:
    poor, rich = (
        fake_blender(tmp_path, "poor", ""),
        fake_blender(tmp_path, "rich", "", version=(5, 0, 0)),
    )
    context = RecordingContext(
        programs=Programs((poor, rich)), required_blender=BlenderRequirement((4, 2), False)
    )
    tried = []

    async def run(program: Sequence[str]) -> None:
        tried.append(Path(program[0]).name)
        if tried == ["poor"]:
            raise CommandFailed(lacking("the video codec of the scene"))

    with pytest.raises(CommandFailed, match="lacks"):
        await run_best_blender("blender", "a.blend", DeviceNeed(), context, run)
    tried.clear()
    await run_best_blender("blender", "a.blend", DeviceNeed(), context, run, renders=False)
    assert tried == ["poor", "rich"]


@pytest.mark.posix
async def test_what_only_secondary_scenes_need_is_a_warning_with_the_frame(tmp_path: Path) -> None:
    poor = fake_blender(tmp_path, "poor", 'echo "Error: Build without OpenImageDenoiser"')
    need = DeviceNeed(secondary=("OPENIMAGEDENOISE",))
    context = RecordingContext(programs=Programs((poor,)), device_need=need)
    values = {"exe": "blender", "blendfile": "a.blend"}
    await run_command("blender-render", values, context)
    assert context.remarks == [
        "This Blender lacks OpenImageDenoise. Something may be missing in the frames."
    ]
    context.device_need = DeviceNeed(
        features=("OPENIMAGEDENOISE",), secondary=("OPENIMAGEDENOISE",)
    )
    with pytest.raises(CommandFailed, match="lacks OpenImageDenoise"):
        await run_command("blender-render", values, context)


def fake_blender(
    folder: Path, name: str, script: str, *missing: str, version: tuple[int, int, int] = (4, 2, 0)
) -> BlenderProgram:
    path = folder / name
    path.write_text(f"#!/bin/sh\necho {name}\n{script}\n")
    path.chmod(0o755)
    devices = RenderDevices(missing_features=missing)
    return BlenderProgram(version, "installed", (str(path),), str(path), devices)


NO_ENGINE = (
    """echo "Error: Engine 'LUX' not available for scene 'Scene' (an add-on may be needed)" """
)


@pytest.mark.parametrize(
    "problem",
    [
        "echo \"Error: engine not found 'LUX'\"",
        'echo "Error: Format from -F not known or not compiled in this release: AVIF"',
        'echo "Couldn\'t find valid video codec"',
        NO_ENGINE,
    ],
)
@pytest.mark.posix
async def test_all_that_a_blender_may_lack_leads_to_another_one(
    problem: str, tmp_path: Path
) -> None:
    here = Programs(
        (fake_blender(tmp_path, "poor", problem), fake_blender(tmp_path, "rich", "echo rendered"))
    )
    context = RecordingContext(programs=here, device_need=DeviceNeed(features=("LUX",)))
    await run_command("blender-render", {"exe": "blender", "blendfile": "a.blend"}, context)
    assert context.output()[-2:] == ["rich", "rendered"]


@pytest.mark.posix
async def test_an_engine_that_only_another_scene_uses_does_not_matter(tmp_path: Path) -> None:
    here = Programs((fake_blender(tmp_path, "poor", NO_ENGINE), fake_blender(tmp_path, "rich", "")))
    context = RecordingContext(programs=here)
    await run_command("blender-render", {"exe": "blender", "blendfile": "a.blend"}, context)
    assert context.output()[0] == "poor"
    assert context.remarks == ['This Blender has no render engine "LUX".']


@pytest.mark.parametrize("newer_allowed", [True, False])
@pytest.mark.posix
async def test_a_blender_that_is_known_to_lack_something_is_not_started(
    newer_allowed: bool, tmp_path: Path
) -> None:
    poor = fake_blender(tmp_path, "poor", "", "ALEMBIC")
    rich = fake_blender(tmp_path, "rich", "", version=(5, 0, 0))
    context = RecordingContext(
        programs=Programs((poor, rich)),
        device_need=DeviceNeed(features=("ALEMBIC",)),
        required_blender=BlenderRequirement((4, 2), newer_allowed),
    )
    values = {"exe": "blender", "blendfile": "a.blend"}
    if newer_allowed:
        await run_command("blender-render", values, context)
        assert context.output() == ["rich"]
        return
    with pytest.raises(CommandFailed, match=r"^This Blender lacks Alembic\.$"):
        await run_command("blender-render", values, context)
    assert context.started == []

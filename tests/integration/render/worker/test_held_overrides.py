"""An override holds in the picture, or its task fails and says why."""

import json
from pathlib import Path

import pytest

from flamenco_p2p.common.notices import errors
from flamenco_p2p.rules.frames.overrides import parse_overrides
from flamenco_p2p.rules.jobs.worker_commands import apply_overrides
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.commands.context import CommandFailed
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.integration.render.worker.test_frames_in_an_open_blender import pixels, render, run
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.blender

HOLDING = ("animated", "scripted", "cut", "edit", "linked", "noded")
NIGHT_COLOUR = 'worlds["Night"].node_tree.nodes["Background"].inputs[0].default_value'


@pytest.fixture(scope="module")
def scenes(forked: BlenderProgram, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("overridden")
    script = Path(__file__).with_name("overridden_scenes.py")
    names = ",".join((*HOLDING, "stubborn"))
    run(forked, "--python-exit-code", "3", "--python", script, "--", folder, names)
    return folder


async def render_with(
    program: BlenderProgram, file: Path, output: Path, overrides: list[str], *args: str
) -> None:
    """Render two frames, as two tasks in one Blender."""
    context = RecordingContext(programs=Programs((program,)))
    try:
        for frame in (1, 2):
            usual = {"name": "blender-render", "parameters": render(file, output, frame)}
            usual["parameters"]["args"][2:2] = args
            (command,) = apply_overrides([usual], parse_overrides(overrides))
            await run_command("blender-render", command["parameters"], context)
    finally:
        await context.resident_blender.close()
    assert (len(context.started), context.remarks) == (1, [])


@pytest.mark.parametrize(
    "name",
    [pytest.param(one, marks=pytest.mark.each_wheel if one == "noded" else ()) for one in HOLDING],
)
async def test_frames_look_as_if_the_artist_had_changed_the_file(
    program: BlenderProgram, scenes: Path, tmp_path: Path, name: str
) -> None:
    overrides = json.loads((scenes / f"{name}.json").read_text())
    await render_with(program, scenes / f"{name}.blend", tmp_path, overrides)
    for frame in ("0001.png", "0002.png"):
        assert pixels(tmp_path / frame) == pixels(scenes / name / frame), frame


async def test_small_test_frames_stay_small(
    program: BlenderProgram, scenes: Path, tmp_path: Path
) -> None:
    half = ("--python-expr", "import bpy; bpy.context.scene.render.resolution_percentage = 50")
    await render_with(program, scenes / "scripted.blend", tmp_path, ["size=20x16"], *half)
    assert len(pixels(tmp_path / "0002.png")) == 10 * 8 * 4


@pytest.mark.parametrize(
    ("name", "override", "reason"),
    [
        ("stubborn", 'lights["Light"].energy=5', "sets it to 10 in frame 1"),
        ("stubborn", 'objects["Cube"].active_material=materials["Material"]', "_override=None"),
        ("stubborn", "scene.gravity=(0,0,80)", "delete the bake"),
        ("cut", "camera.data.lens=-5", "Blender makes 1 of -5"),
        ("cut", "scene.gravity=(0,80)", "3 values, such as (0,0,-9.81)"),
        ("edit", "camera=Other", 'name a property of scenes["Scene.002"]'),
        ("linked", f"{NIGHT_COLOUR}=(1,0,0,1)", "from the node “Environment Texture”"),
        ("linked", 'images["sky"].filepath=//red.png', "no file red.png"),
    ],
)
async def test_an_override_that_cannot_hold_fails_before_a_frame_is_saved(
    program: BlenderProgram, scenes: Path, tmp_path: Path, name: str, override: str, reason: str
) -> None:
    with pytest.raises(CommandFailed) as failed:
        await render_with(program, scenes / f"{name}.blend", tmp_path, [override])
    assert f"The override {override.partition('=')[0]} does not hold" in str(failed.value)
    assert reason in str(failed.value)
    assert failed.value.has(errors.OVERRIDE_FAILS)
    assert not (tmp_path / "0001.png").exists()

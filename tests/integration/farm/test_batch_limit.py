"""A batch whose frames have become slow leaves the rest to other machines."""

import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.support.forked_blender import python_with_bpy

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

IN_BLENDER = """
import bpy, collections, runpy, time
runpy.run_path({loader!r})["load"]()
from flamenco_p2p_loaded.in_blender.rendering import open_animation
from flamenco_p2p_loaded.in_blender.rendering.render_session import RenderSession
scene, seconds = bpy.context.scene, {seconds}
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_percentage = 1
scene.frame_current, scene.frame_end = 0, len(seconds)
time.perf_counter = lambda: sum(seconds[: scene.frame_current])
request = collections.defaultdict(str, holds=None, raw_passes=None, image=None, kept_scene=None)
request["batch_limit_s"] = 6
request.update(outputs={folder!r}, output={folder!r} + "/", frames=range(1, len(seconds) + 1))

async def render():
    session = RenderSession(file_is_open=True)
    await session.render(request)
    await session.close()

open_animation.run(render())
"""
KEEPING = """
from flamenco_p2p_loaded.in_blender.kept_scene.account import Account
Account.may_pay, Account.is_useless = lambda *_: True, False
request["kept_scene"] = dict(round="1", frames_ahead={frames_ahead})
"""


@pytest.mark.parametrize(
    ("seconds", "saved"),
    [
        pytest.param([0.1, 5, 5, 5], 2, id="frames become slow"),
        pytest.param([1.4] * 4, 4, id="frames just fit"),
        pytest.param([7, 0.1, 0.1, 0.1], 4, id="only the start of the animation is slow"),
    ],
)
def test_a_batch_begins_no_frame_that_would_end_after_its_time(
    tmp_path: Path, seconds: list[float], saved: int
) -> None:
    code = IN_BLENDER.format(loader=loader.__file__, folder=str(tmp_path), seconds=seconds)
    subprocess.run(["blender", "-b", "--factory-startup", "--python-expr", code], check=True)
    assert len([*tmp_path.glob("*.png")]) == saved


@pytest.mark.usefixtures("forked_bpy")
@pytest.mark.parametrize(("frames_ahead", "saved"), [(0, 4), (9, 3)])
def test_a_batch_brings_the_check_of_its_scene_unless_more_frames_are_promised(
    tmp_path: Path, frames_ahead: int, saved: int
) -> None:
    code = IN_BLENDER.format(
        loader=loader.__file__, folder=str(tmp_path), seconds=[0.1, 0.1, 5, 5, 5, 5]
    ).replace("async def", f"{KEEPING.format(frames_ahead=frames_ahead)}\nasync def")
    blender = [python_with_bpy(), EMBEDDED_SCRIPT, "-b", "--python-expr", code]
    said = subprocess.run(blender, check=True, capture_output=True, text=True).stdout
    assert len([*tmp_path.glob("*.png")]) == saved, said
    assert ('"checked"' in said) == (not frames_ahead), said

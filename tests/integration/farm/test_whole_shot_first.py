"""The whole shot first changes the order of frames, and nothing else."""

from pathlib import Path

import pytest
from PIL import Image

import flamenco_p2p
from blender_addon.core.answers import read_job
from tests.integration.farm.studio import save_scene
from tests.integration.farm.terminal import Farm

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

SHOT = """
scene["flamenco_p2p_whole_shot_first"] = True
scene.frame_start, scene.frame_end = 15, 24
cube = bpy.data.objects["Cube"]
cube.driver_add("location", 2).driver.expression = "frame / 5 - 4"
"""
ON_THREES = """
cube = bpy.data.objects["Cube"]
for frame in range(15, 27):
    cube.location.z = frame // 3 / 2 - 3
    cube.keyframe_insert("location", frame=frame)
for key in cube.animation_data.action.fcurves[2].keyframe_points:
    key.interpolation = "CONSTANT"
"""


def test_frames_and_video_are_the_same_as_in_order(farm: Farm, tmp_path: Path) -> None:
    def render(name: str, *options: str) -> tuple[list[int], list[bytes]]:
        farm.run("submit", "shot.blend", "--name", name, "--wait", *options)
        *frames, video = sorted(tmp_path.glob(f"render/{name}/*/*"))
        # The times of the tasks would not do, as the report of a batch may overtake another's.
        order = [int(one.stem) for one in sorted(frames, key=lambda one: one.stat().st_ctime_ns)]
        return order, [*(Image.open(one).tobytes() for one in frames), video.read_bytes()]

    save_scene(tmp_path / "shot.blend", SHOT)
    order, results = render("as_in_the_scene")
    assert order == [16, 24, 20, 18, 22, 15, 17, 19, 21, 23]
    assert len(set(results)) == 11
    assert render("plain", "--in-order") == (sorted(order), results)


def test_the_jobs_of_a_set_copy_holds_in_both_directions(farm: Farm, tmp_path: Path) -> None:
    save_scene(tmp_path / "shot.blend", ON_THREES)
    options = ("--frames", "15-26", "--each", "camera=all", "--set", "fps=0", "--holds", "--wait")
    farm.run("submit", "shot.blend", "--whole-shot-first", *options)
    job = farm.answer("jobs", "last")
    assert job["settings"]["whole_shot_first"]
    assert job["holds"]["copied"]
    frames = [Image.open(one).tobytes() for one in sorted(tmp_path.glob("render/**/*.png"))]
    assert [frames.index(one) for one in frames] == [0, 0, 0, 3, 3, 3, 6, 6, 6, 9, 9, 9]


def test_a_simulation_keeps_the_order_unless_the_job_bakes_it(farm: Farm, tmp_path: Path) -> None:
    save_scene(tmp_path / "sim.blend", "bpy.data.objects['Cube'].modifiers.new('Cloth', 'CLOTH')")
    why = "in order, not the whole shot first: an unbaked simulation"
    assert why in farm.run("submit", "sim.blend", "--whole-shot-first", "--paused").stderr
    job = farm.answer("jobs", "last")
    assert why in job["warnings"][-1]
    assert why in read_job(job).about("submission")[-1].text  # in the panel
    assert why in farm.run("errors", "last").stdout
    assert not job["settings"]["whole_shot_first"]
    flamenco_p2p.Farm(data_dir=farm.data_dir).submit(
        tmp_path / "sim.blend", type="bake-then-render", whole_shot_first=True, paused=True
    )
    assert farm.answer("jobs", "last")["settings"]["whole_shot_first"]


def test_a_job_type_without_the_option_refuses_it(farm: Farm) -> None:
    done = farm.run("submit", "--type", "echo-sleep-test", "--whole-shot-first", expect=2)
    assert "no option for the whole shot first" in done.stderr
    farm.run("submit", "--type", "echo-sleep-test", "--set", "message=a", "--in-order", "--paused")

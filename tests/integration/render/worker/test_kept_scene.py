"""An open Blender keeps Cycles' scene where that is safe, and saves the files of Blender alone."""

import asyncio
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p.common.protocol import lines
from flamenco_p2p.farm.holds import HoldFinding
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.worker.blender import resident_blender
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.integration.render.worker.held_scenes import at_opening, file_outputs, stepped
from tests.integration.render.worker.kept_scenes import (
    ALL_IS_LISTED,
    ALWAYS_PAYS,
    BLURRED_BALL,
    FLASH,
    FLIGHT,
    JUMP_AWAY,
    ONLY_IN_DEPTH,
    ROLLING_ROCK,
    cut_away,
    in_keepers,
)
from tests.integration.render.worker.test_held_frames import LAGGING_CYCLE, ORDER, save
from tests.support.forked_blender import OPTIONS
from tests.support.picture_contents import contents
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.main_blender

FRAMES = range(1, 11)
CHECKED = "The kept scene has the same pictures as a new one"
FAILING_DRIVER = """
scene.objects["Cube"].driver_add("location", 0).driver.expression = "1 / (frame - 5)"
"""
HANDLER = at_opening("""import bpy
def nothing(*_): pass
nothing.forgets_frames = True
bpy.app.handlers.render_pre.append(nothing)""")
DIMMING_MATERIAL = """
socket = bpy.data.materials["Material"].node_tree.nodes["Principled BSDF"].inputs["Roughness"]
socket.driver_add("default_value").driver.expression = "frame / 20"
"""
SECOND_LAYER = 'scene.view_layers.new("Back")\n'


class Shot:
    """Renders a scene task by task, as a worker whose job allows keeping it."""

    def __init__(self, program: BlenderProgram, folder: Path) -> None:
        self._program, self._folder = program, folder
        self.context = RecordingContext(Programs((program,)), job_id="job")

    def render(
        self,
        change: str,
        frames: Iterable[int] = FRAMES,
        before: Callable[[int], None] = lambda _: None,
    ) -> None:
        save(self._program, self._folder, f"scene.frame_end = {FRAMES[-1]}\n{change}{ALWAYS_PAYS}")
        file, context = f"{self._folder}/a.blend", self.context
        values = {"exe": "blender", "exeArgs": " ".join(OPTIONS), "blendfile": file}

        async def run() -> None:
            try:
                for done, frame in enumerate(frames, 1):
                    context.scene_order = SceneOrder(round="1", frames_ahead=len(FRAMES) - done)
                    before(frame)
                    args = ["-o", f"{self._folder}/farm/#", "-f", str(frame)]
                    await run_command("blender-render", {**values, "args": args}, context)
                    if measuring := context.resident_blender._measuring:
                        await asyncio.wait([measuring])
            finally:
                await context.resident_blender.close()

        asyncio.run(run())

    @property
    def kept_frames(self) -> int:
        return self.context.kept_scene.frames if self.context.kept_scene else 0

    @property
    def unchecked_scenes(self) -> set[str]:
        report = self.context.kept_scene or SceneReport()
        return {*report.scenes} - {*report.checked}

    @property
    def log(self) -> str:
        return "\n".join(self.context.lines)

    def has_blenders_files(self) -> bool:
        file, output = self._folder / "a.blend", self._folder / "alone/#"
        alone = [*self._program.argv, *OPTIONS, file, "-o", output, "-a"]
        subprocess.run(alone, check=True, timeout=120, capture_output=True)
        return contents(self._folder / "farm") == contents(self._folder / "alone")


@pytest.fixture
def shot(forked_embedded: BlenderProgram, tmp_path: Path) -> Shot:
    return Shot(forked_embedded, tmp_path)


@pytest.mark.each_wheel
@pytest.mark.parametrize("frames", [FRAMES, (5, 1, 9, 2, 3, 10, 7, 4, 8, 6)], ids=["row", "jumps"])
def test_a_flight_is_prepared_twice_and_checked_once(shot: Shot, frames: Iterable[int]) -> None:
    shot.render(FLIGHT + "r.image_settings.file_format = 'OPEN_EXR'\n", frames)
    assert (shot.kept_frames, shot.log.count(CHECKED)) == (7, 1), shot.log
    assert not shot.unchecked_scenes
    assert (shot.context.steps, len(shot.context.started)) == (10, 1)
    assert shot.has_blenders_files()


@pytest.mark.each_wheel
def test_a_moving_object_is_only_kept_by_a_blender_without_races(
    shot: Shot, forked_embedded: BlenderProgram
) -> None:
    shot.render(BLURRED_BALL, range(1, 5))
    is_mended = (5, 2, 6) <= forked_embedded.version < (5, 3)
    assert bool(shot.kept_frames) == is_mended, shot.log
    assert ("the moving “Cube” in Blender" in shot.log) != is_mended


def test_a_blurred_object_that_comes_to_rest_has_blenders_shading(shot: Shot) -> None:
    shot.render(BLURRED_BALL)
    assert (shot.kept_frames, shot.log.count(CHECKED)) == (7, 1), shot.log
    assert shot.has_blenders_files()


def test_the_check_survives_an_output_with_its_own_colour_management(shot: Shot) -> None:
    shot.render(FLIGHT + "r.image_settings.color_management = 'OVERRIDE'\n")
    assert (shot.log.count(CHECKED), len(shot.context.started)) == (1, 1)
    assert shot.has_blenders_files()


def test_the_check_leaves_no_files_of_the_compositor(shot: Shot, tmp_path: Path) -> None:
    shot.render(FLIGHT + file_outputs("PNG"))
    assert CHECKED in shot.log
    assert len(list(tmp_path.rglob("v0001_*"))) == len(FRAMES)


def test_frames_that_prepare_a_kept_scene_are_not_taken_for_the_pace(shot: Shot) -> None:
    shot.render(FLIGHT)
    assert [cost is None for cost in shot.context.measurements].count(True) == 3


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (ROLLING_ROCK, "the moving displacement of “Material”"),
        (HANDLER, "the Python handler nothing"),
        (DIMMING_MATERIAL, "default_value of “Material”"),
        (SECOND_LAYER, "a further view layer"),
        (LAGGING_CYCLE, "a dependency cycle"),
        (in_keepers("safe_scenes.NEWEST_BLENDER = (4, 4)"), "Blender"),
    ],
    ids=["displacement", "script", "material", "layers", "cycle", "newer Blender"],
)
def test_other_scenes_are_rendered_as_blender_does(shot: Shot, change: str, reason: str) -> None:
    shot.render(FLIGHT + change)
    assert (shot.kept_frames, shot.log.count(f"{reason} is not known to be safe")) == (0, 1)
    assert shot.has_blenders_files()


def test_the_artists_own_tick_is_left_alone(shot: Shot) -> None:
    shot.render(FLIGHT + "r.use_persistent_data = True\n")
    assert shot.context.kept_scene is None
    assert shot.has_blenders_files()


def test_a_scene_is_checked_before_it_is_let_go(shot: Shot) -> None:
    def forbid(frame: int) -> None:
        if frame > 5:
            shot.context.scene_order = None

    shot.render(FLIGHT, before=forbid)
    assert f"{CHECKED} in: 5." in shot.log
    assert not shot.unchecked_scenes


def test_a_task_without_the_order_gets_a_new_scene(shot: Shot) -> None:
    def forbid(frame: int) -> None:
        if frame > 2:
            shot.context.scene_order = None

    shot.render(ROLLING_ROCK + ALL_IS_LISTED, before=forbid)
    assert lines.KEEPS_SCENE in shot.log
    assert shot.has_blenders_files()


@pytest.mark.parametrize(
    "gap",
    [
        ROLLING_ROCK,
        ROLLING_ROCK + cut_away(6),
        ROLLING_ROCK + JUMP_AWAY,
        ROLLING_ROCK + ONLY_IN_DEPTH,
        FLASH,
    ],
    ids=["at the end", "before a cut", "before a jump of the camera", "in a pass", "in a flash"],
)
def test_the_check_finds_what_the_list_has_missed(shot: Shot, gap: str) -> None:
    shot.render(gap + ALL_IS_LISTED)
    assert shot.context.holds.finding is HoldFinding.DIFFERS, shot.log
    assert "had another picture when Cycles kept the scene" in shot.context.remarks[0]
    assert shot.unchecked_scenes


def test_each_stretch_between_cuts_costs_one_more_frame_of_the_check(shot: Shot) -> None:
    shot.render(FLIGHT + cut_away(6))
    assert f"{CHECKED} in: 5, 10." in shot.log
    assert shot.has_blenders_files()


def test_a_driver_that_fails_spoils_no_frame(shot: Shot) -> None:
    shot.render(FAILING_DRIVER)
    assert shot.kept_frames == 2
    assert not shot.context.programs.in_safe_mode
    assert shot.has_blenders_files()


def test_a_blender_that_dies_with_its_scene_fails_no_frame(shot: Shot) -> None:
    shot.render(FLIGHT + in_keepers("keeper.SceneKeeper._check = lambda *_: os._exit(137)"))
    assert (shot.log.count(lines.KEEPS_SCENE), len(shot.context.started)) == (1, 2)
    assert shot.unchecked_scenes
    assert shot.has_blenders_files()


def test_the_scene_is_let_go_when_memory_gets_short(
    shot: Shot, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fill_memory(frame: int) -> None:
        monkeypatch.setattr(resident_blender, "free_memory_share", lambda: 0.5 * (frame != 4))

    shot.render(FLIGHT, before=fill_memory)
    assert (shot.kept_frames, shot.log.count("as memory is short")) == (2, 1)
    assert shot.has_blenders_files()


def test_holds_are_still_copied(shot: Shot) -> None:
    shot.context.hold_order = structs.replace(ORDER, frames=((1, 10),))
    shot.render(stepped(1, 3, 5, 7, 9))
    assert shot.context.holds.copied == 4
    assert shot.kept_frames
    assert not shot.unchecked_scenes
    assert shot.has_blenders_files()

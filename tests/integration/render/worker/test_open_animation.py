"""One animation stays open for the tasks of a job, and its frames are those of `blender -a`.

These tests count what Blender does, as times would depend on the machine.
"""

import os
import signal
import subprocess
from collections.abc import AsyncIterator, Iterable
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.farm.holds import HoldOrder
from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.commands.blender_run import OpenBlenderFailed
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from flamenco_p2p.worker.tasks.slot import TaskStopwatch
from tests.support.forked_blender import OPTIONS, fork_of
from tests.support.projects.blenders import NEW, on_each_wheel, run_script
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.main_blender

EVALUATED = "The set is evaluated."
OPENED = "The scripts are run."
ALL_FRAMES = range(1, 25)
PLAYS_WITH_FREESTYLE = """
import bpy, runpy
runpy.run_path({loader!r})["load"]()
from flamenco_p2p_loaded.in_blender.rendering.earlier_frames import play_at_once
render = bpy.context.scene.render
render.engine, render.use_freestyle, render.resolution_percentage = "BLENDER_WORKBENCH", True, 2
play_at_once(bpy.context.scene, 2)
assert render.use_freestyle
"""


class Shot:
    """A scene of `make_sets`, which Blender alone and a worker render."""

    def __init__(self, program: BlenderProgram, folder: Path) -> None:
        self.context = RecordingContext(programs=Programs((program,)))
        self._program, self._folder = program, folder
        self._file = folder / "copy" / "shot.blend"
        self._rules = ""

    def make(self, parts: str) -> int:
        """Save the scene, and render it with Blender alone; return how often that evaluates it."""
        self._file.parent.mkdir()
        run_script(self._program, "make_sets", self._file, *parts.split())
        self._rules = "only_passes=1" if "only_passes" in parts else ""
        argv = [*self._program.argv, *OPTIONS, self._file, "-a"]
        alone = subprocess.run(argv, check=True, capture_output=True, text=True, timeout=300)
        (self._file.parent / "alone").rename(self._folder / "alone")
        return alone.stderr.count(EVALUATED)

    async def render(self, frames: Iterable[int]) -> None:
        """Render each frame as a task, and compare it."""
        for frame in frames:
            outputs = await self.render_task(frame)
            expected = pictures(self._folder / "alone", f"*{frame:04}*")
            assert expected
            assert pictures(outputs, "*.*") == expected, f"frame {frame} differs"

    async def render_task(self, frame: int) -> Path:
        """Render a frame into a folder of its own; return that."""
        outputs = self._folder / f"task-{frame}"
        outputs.mkdir()
        checkout = str(self._file.parent)
        self.context.folders = TaskFolders(checkout=checkout, outputs=str(outputs))
        self.context.stopwatch = TaskStopwatch()
        command = {
            "exe": "blender", "exeArgs": " ".join(OPTIONS), "blendfile": str(self._file),
            "args": ["--render-output", f"{outputs}/####", "--render-frame", str(frame)],
            "outputRules": self._rules,
        }  # fmt: skip
        await run_command("blender-render", command, self.context)
        return outputs

    def count(self, line: str) -> int:
        return sum(line in printed for printed in self.context.output())


def pictures(folder: Path, pattern: str) -> dict[Path, int]:
    found = {}
    for path in folder.rglob(pattern):
        with Image.open(path) as image:
            found[path.relative_to(folder)] = hash(image.tobytes())
    return found


@pytest.fixture
async def shot(program: BlenderProgram, tmp_path: Path) -> AsyncIterator[Shot]:
    shot = Shot(program, tmp_path)
    yield shot
    await shot.context.resident_blender.close()


@pytest.mark.parametrize(
    "parts",
    [
        *on_each_wheel("sparks zone", "only_passes"),
        *("", "script", "memory", "rebuilding", "sparks layers"),
        *("cycles sparks memory", "cycles persistent sparks"),
        # The real program sometimes aborts at drawing, which Cycles does not need.
        pytest.param("cycles", marks=pytest.mark.real_program),
    ],
)
async def test_frames_in_a_row_cost_what_they_cost_blender_alone(shot: Shot, parts: str) -> None:
    evaluations = shot.make(parts)
    await shot.render(ALL_FRAMES)
    assert shot.count(OPENED) == 1
    assert 0 < shot.count(EVALUATED) <= evaluations + 2
    assert len(shot.context.started) == 1
    assert not shot.count("Evaluating") + shot.count("bpy.app.handlers")
    assert shot.context.costs.left_out_s == shot.context.costs.restart_s == 0
    assert shot.context.costs.frame_s > 0


@pytest.mark.parametrize("parts", ["heavy", "heavy cycles persistent", "script"])
async def test_keys_do_not_interrupt_a_heavy_set_or_a_script(shot: Shot, parts: str) -> None:
    evaluations = shot.make(parts)
    shot.context.hold_order = HoldOrder(round="", frames=((1, 24),), known=0, is_checked=False)
    await shot.render(ALL_FRAMES[:6])
    assert shot.count(EVALUATED) <= evaluations


@pytest.mark.parametrize(
    "parts", ["", "script", "leaving", *on_each_wheel("stereo", "sparks zone script")]
)
async def test_frames_that_others_render_are_left_out_without_a_new_evaluation(
    shot: Shot, parts: str
) -> None:
    evaluations = shot.make(parts)
    await shot.render([3, 4, 7, 9, 20, 24])
    assert len(shot.context.started) == shot.count(OPENED) == 1
    assert shot.count(EVALUATED) <= evaluations + 2
    assert shot.context.steps == 6
    assert not shot.context.kept_files


@pytest.mark.parametrize(
    "parts",
    [
        *on_each_wheel("twos", "sparks zone cuts chase", "cycles memory blur"),
        *("", "only_passes", "sparks zone", "sparks twos", "sparks zone layers"),
        *("memory", "cycles memory", "cycles sparks zone"),
        pytest.param("cycles persistent script", marks=pytest.mark.real_program),
        *("cycles sparks zone blur", "sparks memory", "cycles persistent sparks zone steps blur"),
    ],
)
async def test_frames_are_the_same_in_any_order(shot: Shot, parts: str) -> None:
    shot.make(parts)
    await shot.render([1, 3, 9, 11, 5, 7, 23, 13])
    assert len(shot.context.started) == 1
    assert not shot.context.remarks


@pytest.mark.parametrize(
    "parts",
    [
        *("", "twos", "fur", "memory", "sparks zone cuts chase", "cycles memory blur"),
        *("cycles persistent script", "cycles persistent sparks zone"),
        *on_each_wheel("cycles persistent fur"),
    ],
)
async def test_a_linked_scene_renders_in_any_order(shot: Shot, parts: str) -> None:
    shot.make(f"{parts} linked")
    await shot.render([3, 9, 11, 5, 1, 23])
    assert len(shot.context.started) == 1


@pytest.mark.bpy("5.2")
@pytest.mark.parametrize("forked", [NEW], indirect=True)
async def test_eevee_renders_a_linked_scene_in_any_order(shot: Shot) -> None:
    shot.make("eevee fur cuts linked")
    await shot.render([3, 9, 1])
    assert len(shot.context.started) == 1


async def test_a_linked_scene_is_evaluated_once_for_frames_in_a_row(shot: Shot) -> None:
    evaluations = shot.make("linked")
    await shot.render(ALL_FRAMES[:8])
    assert 0 < shot.count(EVALUATED) <= evaluations + 2


@pytest.mark.parametrize(
    "parts",
    [
        "clears_last_handlers",
        *on_each_wheel("clears_all_handlers", "only_passes clears_all_but_progress"),
    ],
)
async def test_an_animation_that_runs_on_is_ended_and_the_job_goes_on(
    shot: Shot, parts: str
) -> None:
    shot.make(parts)
    await shot.render(ALL_FRAMES[:5])
    assert len(shot.context.started) == 2
    assert sum("safe mode" in line for line in shot.context.lines) == 1


async def test_a_batch_whose_first_frame_runs_on_is_ended(shot: Shot) -> None:
    """Only its later frames have a time limit."""
    shot.make("clears_all_handlers")
    shot.context.frame_finished = lambda _: None
    with pytest.raises(OpenBlenderFailed, match="nobody has asked for"):
        await shot.render_task(2)


@pytest.mark.parametrize(
    ("parts", "cost"),
    [
        ("sparks layers memory", "with one sample"),
        ("cycles persistent sparks script blur", "with one sample"),
        ("fur counting", "with one sample"),
        ("cycles persistent rock", "with one sample"),
        ("trails", "more machines do not make the job faster"),
        ("echo", "more machines do not make the job faster"),
    ],
)
async def test_frames_that_depend_on_earlier_renders_are_the_same_after_a_gap(
    shot: Shot, parts: str, cost: str
) -> None:
    shot.make(parts)
    await shot.render([4, 5, 9, 2])
    assert shot.context.resident_blender.estimate.needs_one_blender
    assert any(cost in one for one in shot.context.remarks)
    assert shot.context.costs.left_out_s > 0
    assert shot.context.steps == 4


@pytest.mark.bpy("5.2")
@pytest.mark.parametrize("forked", [NEW], indirect=True)
async def test_eevee_blurs_a_simulation_alike_after_a_gap_with_a_cut(shot: Shot) -> None:
    shot.make("eevee sparks zone cuts chase blur")
    await shot.render([2, 3, 9, 10])
    assert shot.count(OPENED) == 1


@pytest.mark.bpy("5.2")
@pytest.mark.parametrize("forked", [NEW], indirect=True)
async def test_eevee_blurs_a_simulation_in_two_layers_alike_after_a_gap(shot: Shot) -> None:
    shot.make("eevee sparks layers blur")
    await shot.render([3, 9])


async def test_scripts_begin_the_render_before_they_see_earlier_frames(shot: Shot) -> None:
    shot.make("memory")
    await shot.render([4, 5, 9])


@pytest.mark.each_wheel
def test_earlier_frames_of_a_scene_with_freestyle_do_not_crash(program: BlenderProgram) -> None:
    code = PLAYS_WITH_FREESTYLE.format(loader=loader.__file__)
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "3", "--python-expr", code]
    subprocess.run(argv, check=True, capture_output=True, timeout=120)


async def test_a_simulated_jump_is_timed_apart_from_its_frame(shot: Shot) -> None:
    shot.make("sparks")
    await shot.render([1, 12])
    assert shot.context.costs.left_out_s > 0 == shot.context.costs.restart_s
    assert shot.context.costs.frame_s == 0  # none was steady
    await shot.render([13])
    assert shot.context.costs.frame_s > 0


async def test_a_jump_that_needs_a_new_call_is_timed(shot: Shot) -> None:
    shot.make("cycles sparks")
    await shot.render([1, 5])
    assert min(shot.context.costs.left_out_s, shot.context.costs.restart_s) > 0


async def test_a_blender_that_is_killed_in_its_animation_loses_no_frame(shot: Shot) -> None:
    shot.make("sparks")
    await shot.render([1, 2, 3])
    os.kill(fork_of(shot.context.started[0]), signal.SIGKILL)
    await shot.render([4, 5])
    assert len(shot.context.started) == 2
    assert all(map(os.path.exists, shot.context.files))


async def test_a_blender_that_waits_in_its_animation_ends_with_its_node(shot: Shot) -> None:
    """The system closes the pipe of a node that has died."""
    shot.make("")
    await shot.render([1])
    shot.context.resident_blender._idle._stdin.close()
    assert await shot.context.resident_blender._idle._process == 0

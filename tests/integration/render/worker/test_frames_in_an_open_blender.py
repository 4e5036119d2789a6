"""Frames of a Blender that stays open are those of a new Blender, pixel by pixel."""

import asyncio
import json
import math
import os
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from functools import cache
from io import BytesIO
from pathlib import Path
from typing import Any

import psutil
import pytest
from msgspec import structs
from PIL import Image, ImageChops, ImageStat

from flamenco_p2p.common.protocol.frames import RenderRequest
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.worker.blender import resident_blender
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.commands.blender import early_command_line
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    Programs,
)
from flamenco_p2p.worker.tasks.slot import TaskStopwatch
from tests.integration.farm.studio import before_each_frame, save_scene
from tests.integration.render.worker import tricky_scenes
from tests.support.forked_blender import fork_of, not_forked
from tests.support.idle_stopwatch import IdleStopwatch
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.blender

NEEDS_EARLIER = (
    *("remembering", "turning", "sparkling", "played", "outdated"),
    *("drawn", "resting", "kept"),
)
HAIRY = ("furry", "furry_and_placed", "furry_and_kept")
INDEPENDENT = [one for one in tricky_scenes.NAMES if one not in (*NEEDS_EARLIER, *HAIRY)]
WARNINGS = {scene.__name__: warning for scene, warning in tricky_scenes.WARNINGS.items()}
ARGS = ("--scene", "Scene", "--render-format", "PNG")


@pytest.fixture(scope="module")
def scenes(forked: BlenderProgram, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the folder with the scenes, saved by the Blender that renders them."""
    folder = tmp_path_factory.mktemp("tricky")
    script = tricky_scenes.__file__
    run(forked, "--python-exit-code", "3", "--python", script, "--", folder, *tricky_scenes.NAMES)
    return folder


@pytest.fixture
async def context(program: BlenderProgram) -> AsyncIterator[RecordingContext]:
    context = RecordingContext(programs=Programs((program,)))
    yield context
    await context.resident_blender.close()


def run(program: BlenderProgram, *args: object) -> None:
    argv = [*program.argv, "-b", "-y", "--factory-startup", *map(str, args)]
    subprocess.run(argv, check=True, capture_output=True, timeout=120)


@cache
def frame_7_alone(program: BlenderProgram, file: Path) -> bytes:
    """Return the pixels of a scene's frame 7, made by a new Blender."""
    run(program, file, *ARGS, "-f", 7)
    return pixels(file.with_name("alone-0007.png"))


def render(file: Path, output: Path, frame: int | str) -> dict[str, Any]:
    return {
        "exe": "blender",
        "exeArgs": "-b -y --factory-startup",
        "blendfile": str(file),
        "args": [*ARGS, "--render-output", f"{output}/####", "--render-frame", str(frame)],
    }


async def start_early(program: BlenderProgram, context: RecordingContext) -> None:
    """Start Blender before its file is known, as while a job is being submitted."""
    command = render(Path(), Path(), 0)
    argv = early_command_line(command, context.programs, program.version[:2])
    await context.resident_blender.early.start(argv)


async def read_early(
    program: BlenderProgram, context: RecordingContext, file: Path, folder: Path
) -> dict[str, Any]:
    """Let that Blender read a scene, at another size than that of the file."""
    request = {
        "job_name": "shot", "scene": "", "blendfile": str(file), "given": {},
        "settings": [{"key": "last", "type": "int32", "eval": "C.scene.frame_end"}],
        "overrides": {"size": "import bpy; bpy.context.scene.render.resolution_x = 8"},
        "scene_output": False,
    }  # fmt: skip
    answer = folder / "answer.json"
    blender = context.resident_blender.early.waiting(program.argv)
    await blender.ask(request, str(folder), str(answer))
    return json.loads(answer.read_text())


def freeze(pid: int) -> None:
    """Stop a Blender, so that only SIGKILL ends it."""
    for one in (fork_of(pid), pid):
        os.kill(one, signal.SIGSTOP)


def pixels(path: Path) -> bytes:
    with Image.open(path) as image:
        return image.convert("RGBA").tobytes()


async def render_with_warnings(
    context: RecordingContext, file: Path, output: Path, *frames: int
) -> None:
    """Render in one call. An error after which Blender goes on is a warning with its frame."""
    context.remarks.clear()
    await run_command("blender-render", render(file, output, "..".join(map(str, frames))), context)
    if file.parent.name in WARNINGS:
        warning, failing = WARNINGS[file.parent.name]
        assert len(context.remarks) == (frames[-1] in failing)
        assert all(warning in remark for remark in context.remarks)


@pytest.mark.parametrize("name", INDEPENDENT)
async def test_an_open_blender_renders_and_warns_as_a_new_one_does(
    forked: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path, name: str
) -> None:
    file = scenes / name / "scene.blend"
    for frames in ([1], [2], [7] if name == "fragile_handler" else [6, 7]):
        await render_with_warnings(context, file, tmp_path / "open", *frames)
    assert len(context.started) == 1
    assert not any("The file is opened again" in line for line in context.lines)
    assert not any("Evaluating" in line for line in context.lines)
    assert not any(isinstance(one.is_evaluating, bool) for one in context.progress)
    assert pixels(tmp_path / "open" / "0007.png") == frame_7_alone(forked, file)


async def test_earlier_frames_show_progress_so_that_they_are_no_stall(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.worker.commands.blender_run._LOG_PROGRESS_EVERY_S", 0)
    file = scenes / NEEDS_EARLIER[0] / "scene.blend"
    await run_command("blender-render", render(file, tmp_path, 4), context)
    assert {line[-1] for line in context.lines if "Progress: earlier frame" in line} >= {"2", "3"}


@pytest.mark.parametrize("name", NEEDS_EARLIER)
async def test_frames_that_need_earlier_ones_are_those_of_the_whole_animation(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path, name: str
) -> None:
    file = scenes / name / "scene.blend"
    run(program, file, *ARGS, "--render-output", f"{tmp_path}/all-####", "-e", 9, "-a")
    for frame in (2, 3, 9, 5):  # the last one needs frames whose files exist
        parameters = render(file, tmp_path, frame)
        keep = "import bpy; bpy.context.scene.render.use_overwrite = False"
        parameters["args"] = ["--python-expr", keep, *parameters["args"]]
        await run_command("blender-render", parameters, context)
        picture = f"{frame:04}.png"
        assert pixels(tmp_path / picture) == pixels(tmp_path / f"all-{picture}")
    assert sum("The file is opened again" in line for line in context.lines) == 1
    assert len(context.files) == 4  # no pictures of the other frames


async def test_a_frame_gets_its_earlier_ones_after_an_open_blender_has_crashed(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    file, fuse = tmp_path / "scene.blend", tmp_path / "fuse"
    crash_once = (
        "import bpy, os; bpy.app.handlers.render_pre.append(lambda *_: "
        f"os.path.exists({str(fuse)!r}) and (os.remove({str(fuse)!r}) or os._exit(1)))"
    )
    save = (
        f"import bpy; t = bpy.data.texts.new('crash.py'); t.write({crash_once!r}); "
        f"t.use_module = True; bpy.ops.wm.save_as_mainfile(filepath={str(file)!r})"
    )
    run(program, scenes / "remembering" / "scene.blend", "--python-expr", save)
    run(program, file, *ARGS, "--render-output", f"{tmp_path}/all-####", "-e", 5, "-a")
    for frame in (1, 5):
        await run_command("blender-render", render(file, tmp_path, frame), context)
        fuse.touch(exist_ok=False)
    assert pixels(tmp_path / "0005.png") == pixels(tmp_path / "all-0005.png")


@pytest.mark.parametrize("name", HAIRY)
async def test_hair_grows_as_in_the_whole_animation(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path, name: str
) -> None:
    file = scenes / name / "scene.blend"
    run(program, file, *ARGS, "--render-output", f"{tmp_path}/all-####", "-e", 6, "-a")
    for frames in ("5..6", 3):
        await run_command("blender-render", render(file, tmp_path, frames), context)
    for picture in ("0003.png", "0005.png", "0006.png"):
        assert pixels(tmp_path / picture) == pixels(tmp_path / f"all-{picture}")


async def test_smoke_that_was_not_baked_moves_as_in_an_animation(
    forked_installed: BlenderProgram, tmp_path: Path
) -> None:
    """The embedded Blender simulates no smoke."""
    script = tricky_scenes.__file__
    for place in ("alone", "copy"):  # Blender saves the smoke beside the scene
        run(forked_installed, "--python", script, "--", tmp_path / place, "burning")
    file = tmp_path / "alone" / "burning" / "scene.blend"
    run(forked_installed, file, *ARGS, "--render-output", f"{tmp_path}/all-####", "-e", 9, "-a")
    file = tmp_path / "copy" / "burning" / "scene.blend"
    context = RecordingContext(programs=Programs((forked_installed,)))
    context.folders = TaskFolders(checkout=str(file.parent), outputs=str(tmp_path))
    try:
        for frame in (1, 2, 9, 5):
            await run_command("blender-render", render(file, tmp_path, frame), context)
    finally:
        await context.resident_blender.close()
    for frame in (1, 2, 9, 5):
        one, other = (Image.open(tmp_path / f"{name}{frame:04}.png") for name in ("", "all-"))
        difference = ImageChops.difference(one.convert("RGB"), other.convert("RGB"))
        assert max(high for _, high in difference.getextrema()) <= 1  # saved smoke is rounded


async def test_a_frame_whose_script_fails_is_the_one_of_the_whole_animation(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    """What the script sets is then as in the frame before."""
    file = scenes / "fragile_handler" / "scene.blend"
    run(program, file, *ARGS, "--render-output", f"{tmp_path}/all-####", "-e", 8, "-a")
    for frame in (5, 6, 8):
        await run_command("blender-render", render(file, tmp_path, frame), context)
        assert pixels(tmp_path / f"000{frame}.png") == pixels(tmp_path / f"all-000{frame}.png")
    assert len(context.started) == 2
    told = [one.is_evaluating for one in context.progress if isinstance(one.is_evaluating, bool)]
    assert told == [True, False] * 2


async def test_times_tell_starting_blender_from_opening_the_file_again(
    context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    file = scenes / "remembering" / "scene.blend"
    for frame, opening in ((2, "starting"), (1, "reopening")):
        context.stopwatch = TaskStopwatch()
        began_s = time.monotonic()
        await run_command("blender-render", render(file, tmp_path, frame), context)
        took_s = time.monotonic() - began_s
        times = structs.asdict(context.stopwatch.result())
        assert times[opening]
        assert not times["reopening" if opening == "starting" else "starting"]
        assert sum(times.values()) < took_s + 0.02  # Blender's own times are rounded


async def test_a_script_before_each_frame_is_not_taken_for_blenders_start(
    context: RecordingContext, tmp_path: Path
) -> None:
    save_scene(file := tmp_path / "scene.blend", before_each_frame("time.sleep(2)"))
    began_s = time.monotonic()
    await run_command("blender-render", render(file, tmp_path, 1), context)
    assert 0 < context.stopwatch.result().starting < time.monotonic() - began_s - 2


async def test_each_task_gets_its_own_frames_and_passes(
    context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    """The outputs of jobs with copied files are in a folder of each task."""
    file = scenes / "animated" / "scene.blend"
    for frame in (1, 2):
        outputs = tmp_path / str(frame)
        outputs.mkdir()
        context.folders = TaskFolders(checkout=str(file.parent), outputs=str(outputs))
        await run_command("blender-render", render(file, outputs / "shot", frame), context)
        made = sorted(str(path.relative_to(outputs)) for path in outputs.rglob("*.png"))
        assert made == [f"shot/000{frame}.png", f"shot/passes/beauty000{frame}.png"]
    assert len(context.started) == 1


@pytest.mark.parametrize("kind", ["OPEN_EXR", "OPEN_EXR_MULTILAYER"])
async def test_frames_that_only_blender_can_read_get_a_preview(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path, kind: str
) -> None:
    """The preview looks as the same frame in a format that all programs can read."""
    file, frames = scenes / "animated" / "scene.blend", (1, 2)
    for frame in frames:
        command = render(file, tmp_path, frame)
        command["args"] = [kind if one == "PNG" else one for one in command["args"]]
        await run_command("blender-render", command, context)
    assert len(context.started) == 1
    assert [frame for _, frame in context.previews] == [f"{tmp_path}/000{no}.exr" for no in frames]
    assert context.files[-1].endswith("0002.exr")
    await run_command("blender-render", render(file, tmp_path, 2), context)
    with (
        Image.open(BytesIO(context.previews[-1][0])) as shown,
        Image.open(tmp_path / "0002.png") as png,
    ):
        assert shown.size == png.size
        for here, there in zip(ImageStat.Stat(shown).mean, ImageStat.Stat(png).mean, strict=False):
            assert here == pytest.approx(there, abs=3)


SLOW_PREVIEWS = """
import sys
def counter(real=time.perf_counter, jumps=[]):
    jumps += [100] if sys._getframe(1).f_code.co_name == "save_preview" else []
    return real() + sum(jumps)
if scene.frame_current == 1:
    time.perf_counter = counter
"""


async def test_a_repeated_frame_gets_a_preview_when_their_time_is_used_up(
    context: RecordingContext, tmp_path: Path
) -> None:
    save_scene(file := tmp_path / "scene.blend", before_each_frame(SLOW_PREVIEWS))
    for frame in (1, 2, 3):
        context.is_repeated = frame == 3
        command = render(file, tmp_path, frame)
        command["args"] = ["OPEN_EXR" if one == "PNG" else one for one in command["args"]]
        await run_command("blender-render", command, context)
    assert [Path(frame).stem for _, frame in context.previews] == ["0001", "0003"]


@not_forked
async def test_frames_after_a_preview_still_have_both_eyes_in_one_file(
    context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    both_eyes = (
        "import bpy; r = bpy.context.scene.render; r.use_multiview = True; "
        "r.image_settings.views_format = 'MULTIVIEW'; "
        "bpy.context.scene.view_settings.view_transform = 'Standard'"  # it needs no colour tables
    )
    for frame in (1, 2, 3, 4):
        command = render(scenes / "changing" / "scene.blend", tmp_path, frame)
        args = ["OPEN_EXR" if one == "PNG" else one for one in command["args"]]
        command["args"] = [*args[:4], "--python-expr", both_eyes, *args[4:]]
        await run_command("blender-render", command, context)
    assert [Path(file).name for file in context.files] == [f"000{no}.exr" for no in (1, 2, 3, 4)]
    assert len(context.started) == 1, "the first one got stuck"
    assert len(context.previews) == 4


async def test_a_long_frame_tells_how_far_it_is(
    scenes: Path, context: RecordingContext, tmp_path: Path
) -> None:
    command = render(scenes / "animated" / "scene.blend", tmp_path, 1)
    large = (
        "import bpy; s = bpy.context.scene; s.cycles.samples = 900; r = s.render; "
        "r.resolution_x, r.resolution_y, r.resolution_percentage = 900, 700, 100"
    )
    command["args"] = ["--python-expr", large, *command["args"]]
    async with asyncio.TaskGroup() as tasks:
        work = tasks.create_task(run_command("blender-render", command, context))
        async with asyncio.timeout(60):
            while not context.progress:  # noqa: ASYNC110 -- there is no event
                await asyncio.sleep(0.05)
        work.cancel()
    assert 0 <= context.progress[0].done < 1


@pytest.mark.each_wheel
async def test_the_wait_for_kernels_is_told_with_its_end(
    scenes: Path, context: RecordingContext, tmp_path: Path
) -> None:
    command = render(scenes / "animated" / "scene.blend", tmp_path, 1)
    await run_command("blender-render", command, context)
    told = [one.compiles or "" for one in context.progress]
    assert (told[:2], told[-1]) == (["kernels", ""], "")


async def test_a_texture_that_one_frame_misses_is_reported_for_this_frame_only(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    script = tricky_scenes.__file__
    run(forked_embedded, "--python", script, "--", tmp_path, "animated")
    folder = tmp_path / "animated"
    (folder / "sequence0003.png").rename(folder / "lost.png")
    context = RecordingContext(programs=Programs((forked_embedded,)))
    remarks = []
    for frame in (1, 3, 7):
        context.remarks.clear()
        command = render(folder / "scene.blend", tmp_path / "out", frame)
        await run_command("blender-render", command, context)
        remarks.append(len(context.remarks))
    await context.resident_blender.close()
    assert remarks == [0, 1, 0]
    assert len(context.started) == 1


async def test_the_file_is_opened_again_after_it_was_saved(
    context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    file = tmp_path / "scene.blend"
    for frame, name in enumerate(("remembering", "sparkling"), start=1):
        file.write_bytes((scenes / name / "scene.blend").read_bytes())
        await run_command("blender-render", render(file, tmp_path, frame), context)
    assert len(context.started) == 2


async def test_a_blender_that_dies_costs_one_frame(
    context: RecordingContext, scenes: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = scenes / "sparkling" / "scene.blend"
    await run_command("blender-render", render(file, tmp_path, 1), context)
    blender = fork_of(context.started[0])

    async def kill_when_used(line: str) -> None:
        if "begins to render" in line:
            os.kill(blender, signal.SIGKILL)

    monkeypatch.setattr(context, "log", kill_when_used)
    await run_command("blender-render", render(file, tmp_path, 2), context)
    assert len(context.started) == 2
    assert pixels(tmp_path / "0002.png")


async def test_cancelling_ends_the_frame_and_blender_within_a_second(
    context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    file = scenes / "sparkling" / "scene.blend"
    await run_command("blender-render", render(file, tmp_path, 1), context)
    freeze(context.started[0])  # as if the frame took long
    async with asyncio.TaskGroup() as group:
        frame = group.create_task(run_command("blender-render", render(file, tmp_path, 2), context))
        await asyncio.sleep(0.1)
        stopwatch = IdleStopwatch()
        frame.cancel()
        async with asyncio.timeout(60):
            await context.first_end.wait()
        assert stopwatch.read_s() < 1
    assert len(context.started) == 1


STARTER = """
import subprocess, sys, time
with open(sys.argv[1], "w+b") as output:  # a pipe would end Blender when it writes again
    blender = subprocess.Popen(sys.argv[3:], stdin=subprocess.PIPE, stdout=output)
    blender.stdin.write(sys.argv[2].encode() + b"\\n")
    blender.stdin.flush()
    while b"Sample" not in open(sys.argv[1], "rb").read():
        assert blender.poll() is None, "Blender has ended before its first sample"
        time.sleep(0.01)
print(blender.pid, flush=True)
time.sleep(600)
"""


def test_blender_ends_with_the_program_that_started_it(
    program: BlenderProgram, scenes: Path, tmp_path: Path
) -> None:
    """This holds in the middle of a frame, too."""
    endless = (
        "import bpy; cycles = bpy.context.scene.cycles; "
        "cycles.samples = 10_000_000; cycles.use_adaptive_sampling = False; "
        # The embedded Blender leaves out quick reports, and Cycles' next one takes half a minute.
        "bpy.app.handlers.render_stats.append(lambda text, *_: print(text, flush=True))"
    )
    request = dict.fromkeys(RenderRequest.__annotations__, "")
    request |= dict.fromkeys(("batch_limit_s", "holds", "kept_scene", "raw_passes", "image"))
    request |= {"frames": [1], "output": f"{tmp_path}/####"}
    message = {"mark": "MARK", "render": request}
    argv = [
        *(sys.executable, "-c", STARTER, str(tmp_path / "output"), json.dumps(message)),
        *(*program.argv, "-b", str(scenes / "sparkling" / "scene.blend")),
        *("--python-expr", endless),
        *call_arguments(calls.serve_frames),
    ]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as starter:
        try:
            blender = psutil.Process(int(starter.stdout.readline()))
        finally:
            starter.kill()  # also at the time limit, or leaving the `with` would wait for ever
        for _ in range(100):  # until init has taken note of it, it is a zombie
            if not blender.is_running() or blender.status() == psutil.STATUS_ZOMBIE:
                return
            time.sleep(0.01)
    pytest.fail("Blender still runs after a second")


async def test_a_stuck_blender_is_replaced(
    context: RecordingContext, scenes: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resident_blender, "STUCK_S", 1.5)
    file = scenes / "sparkling" / "scene.blend"
    await run_command("blender-render", render(file, tmp_path, 1), context)
    monkeypatch.setattr(context.resident_blender._idle, "_slowest_s", 0.0)
    freeze(context.started[0])
    await run_command("blender-render", render(file, tmp_path, 2), context)
    assert len(context.started) == 2
    assert context.ended[0] == context.started[0]
    assert context.stopwatch._opened_s < math.inf, "the frame's handlers are no part of the start"


async def test_the_machine_is_measured_even_if_each_frame_follows_at_once(
    context: RecordingContext, scenes: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise a Blender that needs ever more memory would not be noticed on a busy farm."""
    measure = resident_blender._measure_memory

    def measure_slowly(pid: int) -> tuple[int, float, int]:
        time.sleep(0.2)
        return measure(pid)

    monkeypatch.setattr(resident_blender, "_measure_memory", measure_slowly)
    file = scenes / "animated" / "scene.blend"
    async with asyncio.timeout(30):
        while not context.resident_blender.used_bytes or math.isinf(
            context.resident_blender.idle_cores
        ):
            await run_command("blender-render", render(file, tmp_path, 1), context)
    assert len(context.started) == 1


async def test_an_idle_blender_is_closed(
    context: RecordingContext, scenes: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resident_blender, "IDLE_LIMIT_S", 0.0)
    file = scenes / "sparkling" / "scene.blend"
    await run_command("blender-render", render(file, tmp_path, 1), context)
    async with asyncio.timeout(30):
        await context.first_end.wait()


async def test_a_blender_that_has_drawn_soon_frees_the_cards_memory(
    context: RecordingContext, scenes: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resident_blender, "IDLE_ON_CARD_LIMIT_S", 0.0)
    file = scenes / "drawn" / "scene.blend"
    await run_command("blender-render", render(file, tmp_path, 1), context)
    assert context.resident_blender.uses_card
    async with asyncio.timeout(30):
        await context.first_end.wait()


@pytest.mark.parametrize("name", ["animated", "sparkling"])
async def test_blender_tells_that_further_ones_may_help(
    context: RecordingContext, scenes: Path, tmp_path: Path, name: str
) -> None:
    file = scenes / name / "scene.blend"
    for frame in (1, 2):
        await run_command("blender-render", render(file, tmp_path, frame), context)
    cost = context.measurements[-1]
    assert (cost.draws, cost.needs_one_blender) == (False, False)


# The scene with the most parts also shows that nothing depends on Blender being forked.
@pytest.mark.parametrize(
    ("name", "program"),
    [(name, "new" if name == "animated" else "forked") for name in INDEPENDENT],
    indirect=["program"],
)
async def test_a_blender_that_started_before_its_file_was_known_renders_and_warns_the_same(
    program: BlenderProgram,
    forked: BlenderProgram,
    context: RecordingContext,
    scenes: Path,
    tmp_path: Path,
    name: str,
) -> None:
    file = scenes / name / "scene.blend"
    await start_early(program, context)
    assert (await read_early(program, context, file, tmp_path))["values"] == {"last": 40}
    await render_with_warnings(context, file, tmp_path / "early", 7)
    assert context.output().count("The file is open.") == 1
    assert context.output().count("Read blend") <= 1
    await render_with_warnings(context, file, tmp_path / "early", 1)
    assert len(context.started) == 1
    assert pixels(tmp_path / "early" / "0007.png") == frame_7_alone(forked, file)
    if name in WARNINGS:
        await render_with_warnings(context, file, tmp_path / "early", 2)


async def test_a_blender_that_started_early_in_vain_is_closed(
    program: BlenderProgram, context: RecordingContext, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with asyncio.TaskGroup() as group:  # the announcement and the submission
        group.create_task(start_early(program, context))
        group.create_task(start_early(program, context))
    async with asyncio.timeout(30):
        await context.first_start.wait()
        monkeypatch.setattr(resident_blender, "UNUSED_LIMIT_S", 0.0)
        await start_early(program, context)  # keeps the same Blender, but not for long
        await context.first_end.wait()
    assert len(context.started) == 1


async def test_a_job_with_other_arguments_gets_a_blender_of_its_own(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    await start_early(program, context)
    command = render(scenes / "animated" / "scene.blend", tmp_path, 1)
    command["exeArgs"] = "-b -y --factory-startup --python-expr pass"
    await run_command("blender-render", command, context)
    assert len(context.started) == 2


@pytest.mark.parametrize("program", ["first new"], indirect=True)
async def test_a_new_blender_takes_over_when_the_early_one_dies(
    program: BlenderProgram,
    context: RecordingContext,
    scenes: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    await start_early(program, context)

    async def kill_when_used(line: str) -> None:
        if line.startswith("pid=") and len(context.started) == 1:
            with suppress(ProcessLookupError):
                os.kill(context.started[0], signal.SIGKILL)

    monkeypatch.setattr(context, "log", kill_when_used)
    file = scenes / "animated" / "scene.blend"
    await run_command("blender-render", render(file, tmp_path, 1), context)
    assert len(context.started) == 2
    assert pixels(tmp_path / "0001.png")


async def test_reading_a_scene_runs_none_of_its_scripts(
    program: BlenderProgram, context: RecordingContext, tmp_path: Path
) -> None:
    file, trace = tmp_path / "scene.blend", tmp_path / "trace"
    make = (
        "import bpy; text = bpy.data.texts.new('a.py'); text.use_module = True; "
        f"text.write({f'open({str(trace)!r}, chr(119))'!r}); "
        "scene = bpy.context.scene; scene.render.engine = 'CYCLES'; scene.cycles.samples = 1; "
        "scene.cycles.use_denoising = False; scene.render.resolution_percentage = 1; "
        f"bpy.ops.wm.save_as_mainfile(filepath={str(file)!r})"
    )
    run(program, "--python-expr", make)
    await start_early(program, context)
    await read_early(program, context, file, tmp_path)
    assert not trace.exists()
    await run_command("blender-render", render(file, tmp_path, 1), context)
    assert trace.exists()
    assert len(context.started) == 1


async def test_no_task_waits_for_a_blender_that_is_stuck_in_another_scene(
    program: BlenderProgram, context: RecordingContext, scenes: Path, tmp_path: Path
) -> None:
    question = {
        "blendfile": str(scenes / "sparkling" / "scene.blend"),
        "scene": "",
        "settings": [],
        "overrides": {"stuck": "import time; time.sleep(3600)"},
    }
    await start_early(program, context)
    early = context.resident_blender.early
    async with asyncio.TaskGroup() as group:
        blender = early.waiting(program.argv)
        asking = group.create_task(blender.ask(question, str(tmp_path), str(tmp_path / "answer")))
        await asyncio.sleep(0)  # it sends its request
        assert early.waiting(program.argv) is None
        command = render(scenes / "animated" / "scene.blend", tmp_path, 1)
        await run_command("blender-render", command, context)
        assert len(context.started) == 2
        assert not asking.done()
        await early.close()  # this ends the question

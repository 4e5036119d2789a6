"""Short frames are rendered in batches by a real Blender, and nobody notices but for the speed."""

import asyncio
import shutil
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.system.resources import IdleCores
from flamenco_p2p.worker import frames_at_once
from flamenco_p2p.worker.commands import blender
from flamenco_p2p.worker.tasks import purposes
from tests.integration.farm.studio import (
    ONE_TRY,
    Studio,
    before_each_frame,
    patiently,
    save_scenes,
    studio_in,
)
from tests.integration.farm.terminal import LIMIT_S

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

FRAMES = 14
SCENE = """
scene.render.resolution_y = 18
cube = bpy.data.objects["Cube"]
for frame in (1, 30):
    cube.rotation_euler[2] = frame / 10
    cube.keyframe_insert("rotation_euler", frame=frame)
scene.use_nodes = True
node = scene.node_tree.nodes.new("CompositorNodeOutputFile")
node.base_path, node.file_slots[0].path = "//passes", "####_shot0010"
scene.node_tree.links.new(scene.node_tree.nodes["Render Layers"].outputs[0], node.inputs[0])
"""
HANDLER = """
text = bpy.data.texts.new("crash.py")
text.write("import bpy, os\\n"
           "bpy.app.handlers.render_pre.append(lambda s, *_: s.frame_current == 2 and os.abort())")
text.use_module = True
"""
COUNTING = """
text = bpy.data.texts.new("count.py")
text.write("import bpy, os\\n"
           "def count(*_): print(1, file=open(os.environ['SAVED_FRAMES'], 'a'))\\n"
           "count.forgets_frames = True\\n"
           "bpy.app.handlers.render_write.append(count)")
text.use_module = True
"""
DRIVER = 'cube.driver_add("location", 0).driver.expression = "({} or 0) if frame == 5 else 0"'


@pytest.fixture(scope="module")
def scenes(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("scenes")
    changes = {
        "plain": "",
        "ends_at_5": DRIVER.format("__import__('os')._exit(1)"),
        "ends_at_2": HANDLER,
        "counting": COUNTING + before_each_frame("time.sleep(0.25)"),  # for batches of few frames
        "long_at_5": DRIVER.format("__import__('time').sleep(0.4)"),
    }
    save_scenes({folder / f"{name}.blend": SCENE + more for name, more in changes.items()})
    return folder


@pytest.fixture
def farm(tmp_path: Path) -> Iterator[Studio]:
    with studio_in(tmp_path / "node", worker=True) as studio:
        yield studio


def render(
    farm: Studio, scene: Path, folder: Path, frames: str = f"1-{FRAMES}", expect: int = 0
) -> tuple[str, dict[int, dict]]:
    """Render a scene as `folder/shot.blend` into `folder/farm`; return its job and its tasks."""
    shot = shutil.copy(scene, folder / "shot.blend")
    options = ("--frames", frames, "--set", "fps=0", "--output", folder / "farm")
    farm.run("submit", shot, "--wait", *options, expect=expect)
    job = farm.by_name()["shot"]["id"]
    return job, {task["index_in_job"]: task for task in farm.tasks(job)}


def log_of(farm: Studio, task: dict) -> str:
    url = farm.ask("GET", f"/api/v3/tasks/{task['id']}/log").json()["url"]
    return farm.ask("GET", url).body.decode()


def pixels(path: Path) -> bytes:
    with Image.open(path) as image:
        return image.tobytes()


def test_each_frame_of_a_batch_has_its_own_files_log_and_thumbnail(
    farm: Studio, scenes: Path, tmp_path: Path
) -> None:
    job, tasks = render(farm, scenes / "plain.blend", tmp_path)
    alone = ("-o", tmp_path / "alone" / "######", "-e", str(FRAMES), "-a")
    argv = ["blender", "-b", "--factory-startup", tmp_path / "shot.blend", *alone]
    subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)
    logs = {frame: log_of(farm, task) for frame, task in tasks.items()}
    assert sum("going to run" in log for log in logs.values()) < FRAMES
    outputs = farm.ask("GET", f"/api/p2p/v1/jobs/{job}/outputs").json()["outputs"]
    for frame, log in logs.items():
        name = f"{frame:06}.png"
        assert pixels(next(tmp_path.glob(f"farm/*/*/{name}"))) == pixels(tmp_path / "alone" / name)
        own = {Path(one["path"]).name for one in outputs if one["task_id"] == tasks[frame]["id"]}
        assert own == {name, f"{frame:04}_shot0010.png"}
        assert (log.count("assigned to worker"), log.count("Saved:"), name in log) == (1, 2, True)
    stills = f"/api/p2p/v1/jobs/{job}/stills"
    patiently(lambda: len(farm.ask("GET", stills).json()["stills"]) == FRAMES)


def test_a_frame_that_ends_blender_fails_alone(farm: Studio, scenes: Path, tmp_path: Path) -> None:
    farm.run(*ONE_TRY)
    _, tasks = render(farm, scenes / "ends_at_5.blend", tmp_path, expect=1)
    assert [frame for frame, task in tasks.items() if task["status"] != "completed"] == [5]
    patiently(lambda: len(list(tmp_path.glob("farm/*/*/*.png"))) == FRAMES - 1)


def test_the_frame_that_crashes_is_named_before_those_that_need_it(
    farm: Studio, scenes: Path, tmp_path: Path
) -> None:
    farm.run(*ONE_TRY)
    shot = shutil.copy(scenes / "ends_at_2.blend", tmp_path / "shot.blend")
    waited = farm.run("submit", shot, "--wait", "--frames=1-4", "--set=chunk_size=2", expect=1)
    ending = waited[waited.index("shot has failed") :].splitlines()
    crash = "Frames 1, 2: Blender crashed (signal 6: aborted). It happened at frame 2."
    assert len(ending) == 4
    assert ending[1].startswith(f"{crash} Only ")
    assert "may need an earlier, failed frame" in ending[2]
    assert waited.count("crashed") == 2  # when it happens, and at the end
    errors = farm.run("errors", "shot")
    assert errors.startswith(crash)
    assert not [one for one in ("pid=", "#", "→", "abnormally") if one in waited + errors]
    alone = farm.run("submit", shot, "--wait", "--frames=4", expect=1)
    assert "in an earlier frame that is needed: frame 2." in " ".join(alone.split())


def test_a_long_frame_does_not_keep_its_batch(
    farm: Studio, scenes: Path, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr(purposes, "LONG_FRAME_S", 0.2)
    _, tasks = render(farm, scenes / "long_at_5.blend", tmp_path)
    assert {task["status"] for task in tasks.values()} == {"completed"}
    assert len(list(tmp_path.glob("farm/*/*/*.png"))) == FRAMES


@pytest.mark.parametrize("interruption", ["pause", "cancel", "sleep", "stop"])
def test_no_saved_frame_is_lost_when_batches_are_interrupted(
    scenes: Path, tmp_path: Path, interruption: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The next batch begins before it is assigned; here, it is never assigned."""
    shot, saved = shutil.copy(scenes / "counting.blend", tmp_path), tmp_path / "saved"
    monkeypatch.setenv("SAVED_FRAMES", str(saved))
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)  # one Blender, so frames are in order
    monkeypatch.setattr(purposes, "LAST_FRAME_S", LIMIT_S)
    # A frame that a busy machine delays would make the next batch one frame long.
    monkeypatch.setattr(frames_at_once, "wanted_size", lambda _: 12)
    monkeypatch.setattr(blender, "BATCH_LIMIT_S", LIMIT_S)
    interrupted, report = threading.Event(), purposes.Batch.report

    async def report_late(self: purposes.Batch) -> None:
        if not interrupted.is_set():  # until the next batch has frames
            reporting.append(self)
            await asyncio.to_thread(interrupted.wait, LIMIT_S)
        await report(self)

    reporting: list[purposes.Batch] = []
    monkeypatch.setattr(purposes.Batch, "report", report_late)
    with studio_in(tmp_path / "node", worker=True) as farm, ExitStack() as in_any_case:
        in_any_case.callback(interrupted.set)
        farm.run("submit", shot, "--frames", "1-100", "--set", "fps=0", "--output", tmp_path)
        patiently(lambda: reporting)
        last = reporting[0].tasks_done + sum(
            task["status"] == "completed" for task in first_tasks(farm)
        )
        patiently(lambda: len(saved.read_text().split()) > last + 1)  # one more is finished
        if interruption == "sleep":
            farm.run("worker", farm.get("/worker-mgt/workers")["workers"][0]["id"], "sleep")
        elif interruption != "stop":
            farm.run(interruption, "counting")
        interrupted.set()
        if interruption != "stop":
            patiently(lambda: len([*tmp_path.glob("counting/*/*.png")]) > last)
    with studio_in(tmp_path / "node") as farm:
        completed = [task["status"] for task in first_tasks(farm)].count("completed")
    assert last < completed == len(saved.read_text().split())


def first_tasks(farm: Studio) -> list[dict]:
    return farm.tasks(farm.by_name()["counting"]["id"])

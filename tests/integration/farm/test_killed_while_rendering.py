"""A node that is killed while it renders continues where it was."""

import re
import signal
from collections import Counter
from functools import partial
from pathlib import Path

import psutil
import pytest
from PIL import Image

from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import before_each_frame, save_scene
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.support.forked_blender import using_installed
from tests.support.on_disk import files_below

pytestmark = pytest.mark.usefixtures("forked_nodes")

FRAMES = 6
KILLED_AFTER = (2, 4)  # frames: within the first task, and within the second


def whole(path: Path) -> bool:
    """Return whether an image is complete."""
    try:
        with Image.open(path) as image:
            image.load()
    except OSError, SyntaxError:  # `SyntaxError`: a PNG that is cut off at certain places
        return False
    return True


def finished(*folders: Path) -> set[str]:
    """Return the names of the complete frames."""
    files = (path for folder in folders for path in files_below(folder, "*.png"))
    return {path.name for path in files if whole(path)}


def are_finished(number: int, *folders: Path) -> bool:
    return len(finished(*folders)) >= number


def programs_at_work(folder: Path) -> list[str]:
    """Return the command lines of programs that render into a folder below this one."""
    lines = [" ".join(one.info["cmdline"] or ()) for one in psutil.process_iter(["cmdline"])]
    return [line for line in lines if str(folder) in line and "--render-output" in line]


def frames_saved(log: str) -> list[str]:
    return [Path(path).name for path in re.findall(r"Saved: '(.+)'", log)]


@pytest.mark.blender
def test_a_node_killed_twice_while_rendering_renders_no_frame_again(
    started: Farm, installed_stand_in: Path | None
) -> None:
    scene = started.folder / "shot.blend"
    with using_installed(installed_stand_in):
        save_scene(scene, before_each_frame("time.sleep(2)"))  # far longer than killing takes
    frames, at_work = started.folder / "frames", started.data_dir / "work"
    job = ("--frames", f"1-{FRAMES}", "--set", "chunk_size=3", "--output", str(frames), "--wait")
    with started.running("submit", str(scene), *job) as waiting:
        for number in KILLED_AFTER:
            eventually(partial(are_finished, number, frames, at_work), LIMIT_S)
            started.stop(signal.SIGKILL)
            started.start()
        output, _ = waiting.communicate(timeout=LIMIT_S)
        assert waiting.returncode == 0, output

    assert len(finished(frames)) == FRAMES
    assert not programs_at_work(started.folder)
    tasks = started.answer("tasks", "last")["tasks"]
    assert {task["status"] for task in tasks} == {"completed"}
    logs = [started.run("log", task["id"]).stdout for task in tasks]
    assert set(Counter(frames_saved("".join(logs))).values()) == {1}, "a frame was rendered twice"
    assert re.search(rf"frame= *{FRAMES} ", logs[-1]), "the video has another length"
    for log in logs:
        assert log.count("assigned to worker") - log.count("(continued)") == 1
        assert log.rstrip().endswith("active → completed")

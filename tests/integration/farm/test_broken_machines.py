"""One machine of two makes black frames, or hangs. The job ends soon, with the right frames."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import Image

from tests.integration.farm.studio import (
    P2P,
    before_each_frame,
    final_status,
    patiently,
    save_scene,
)
from tests.integration.farm.terminal import LIMIT_S, Farm, command, environment
from tests.support.forked_nodes import start_process
from tests.support.on_disk import files_below

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

FRAMES = 16
SPOILS = """
import bpy, time
from bpy.app.handlers import persistent
from pathlib import Path

@persistent
def spoil(scene, *_):
    how = Path(__file__).with_name("how").read_text()
    scene.view_settings.exposure = -32 if how == "black" else 0
    if how == "hangs":
        time.sleep(600)

spoil.forgets_frames = True
bpy.app.handlers.render_init.append(spoil)
"""


@pytest.fixture(scope="module")
def broken(shared: Farm, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Return the file that says how the Blender of the machine “berta” spoils frames."""
    folder = tmp_path_factory.mktemp("berta")
    (folder / "spoil.py").write_text(SPOILS)
    (folder / "how").touch()
    blender = folder / "blender"
    script = f"--python '{folder / 'spoil.py'}'"
    blender.write_text(f'#!/bin/sh\nexec {shutil.which("blender")} {script} "$@"\n')
    blender.chmod(0o755)
    # It does not vote: under load the manager could change just as the job ends.
    node = start_process(
        command("--host", "127.0.0.1", "--port", "0", "--no-discovery", "--name", "berta",
                "--temporary", "--leave-after", "1h",
                "--join", shared.url.removeprefix("http://")),
        env=environment(folder / "data") | {"PATH": f"{folder}{os.pathsep}{os.environ['PATH']}"},
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
    )  # fmt: skip
    try:
        patiently(lambda: statuses(shared) == {"anna": "awake", "berta": "awake"})
        yield folder / "how"
    finally:
        node.terminate()
        node.wait(LIMIT_S)


def given(name: str) -> str:
    """Return a worker's name without the ending that a temporary node adds."""
    return name.partition("-")[0]


def statuses(farm: Farm) -> dict[str, str]:
    return {given(one["name"]): one["status"] for one in farm.answer("workers")["workers"]}


def submit(farm: Farm, scene: Path) -> str:
    """Submit a scene whose frames go to the folder “made”; return the job."""
    options = ("--frames", f"1-{FRAMES}", "--output", "made", "--holds")
    return farm.answer("submit", str(scene), *options)["id"]


def render_only_on(farm: Farm, worker: str, job: str, *, status: str, count: int) -> None:
    """Let only one worker render until so many of its tasks have a status."""
    for name in sorted(one["name"] for one in farm.answer("workers")["workers"]):
        farm.run("worker", name, "wake" if given(name) == worker else "sleep")

    def reached() -> bool:
        states = [
            (one["status"], given(one.get("worker", {}).get("name", ""))) for one in api.tasks(job)
        ]
        return states.count((status, worker)) >= count

    with farm.api() as api:
        patiently(reached)


def black_frames(folder: Path) -> list[str]:
    found = []
    for path in files_below(folder, "*.png"):
        with Image.open(path) as picture:
            if picture.convert("L").getextrema()[1] < 20:
                found.append(path.name)
    return found


def test_black_frames_of_one_machine_are_replaced(farm: Farm, broken: Path) -> None:
    broken.write_text("black")
    # In batches, the broken machine could get all last frames, which looks like a fade to black.
    scene = farm.folder / "slow.blend"
    save_scene(scene, before_each_frame("time.sleep(1.1)"))
    job = submit(farm, scene)
    for worker in ("anna", "berta"):
        render_only_on(farm, worker, job, status="completed", count=3)
    farm.run("worker", "anna", "wake")
    assert final_status(farm, job) == "completed"
    frames = files_below(farm.folder / "made", "*.png")
    assert len(frames) == FRAMES
    patiently(lambda: not black_frames(farm.folder / "made"))
    assert [given(one["worker_name"]) for one in farm.answer("jobs", job)["blocklist"]] == ["berta"]


def test_another_machine_renders_the_frame_of_one_that_hangs(farm: Farm, broken: Path) -> None:
    broken.write_text("hangs")
    save_scene(scene := farm.folder / "shot.blend")  # stands still, so few frames have a time
    job = submit(farm, scene)
    render_only_on(farm, "berta", job, status="active", count=1)
    farm.run("worker", "anna", "wake")
    assert final_status(farm, job) == "completed"
    with farm.api() as api:
        attempts = [
            attempt
            for task in api.tasks(job)
            for attempt in api.ask("GET", f"{P2P}/tasks/{task['id']}/attempts").json()["attempts"]
        ]
    of_berta = {one["message"] for one in attempts if given(one["worker"]["name"]) == "berta"}
    copied = {one for one in of_berta if "(no rendering)" in one}  # once free, it may copy holds
    assert of_berta - copied == {"Another machine was faster"}

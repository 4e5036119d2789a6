"""A machine continues a chunk with the frames that it had saved, unless they would differ."""

from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.common.machine.own_folders import own_folders_in
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import NO_VIDEO, before_each_frame, save_scene
from tests.integration.farm.terminal import LIMIT_S, Farm

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_nodes", "forked_blender")]

WAIT_AT_THE_THIRD = """
print(scene.frame_current, file=open({begun!r}, "a"), flush=True)
while scene.frame_current == 3 and not os.path.exists({go!r}):
    time.sleep(0.05)
time.sleep({frame_s})
"""
FRAME_S = 0.5
P2P = "/api/p2p/v1"


@pytest.mark.parametrize(
    ("interruption", "then"), [("stop", "3 4"), ("cancel", "3 4"), ("override", "1 2 3 4")]
)
def test_an_interrupted_chunk_repeats_only_frames_that_would_differ(
    started: Farm, tmp_path: Path, interruption: str, then: str
) -> None:
    scene, begun, go, frames = (tmp_path / name for name in ("shot.blend", "begun", "go", "frames"))
    script = WAIT_AT_THE_THIRD.format(begun=str(begun), go=str(go), frame_s=FRAME_S)
    save_scene(scene, before_each_frame(script))
    job = ("--frames", "1-4", "--set", "chunk_size=4", "--output", str(frames), *NO_VIDEO)
    started.run("submit", str(scene), *job)
    eventually(lambda: begun.exists() and "3" in begun.read_text(), LIMIT_S)
    (attempt,) = own_folders_in(started.data_dir / "work" / "outputs")
    if interruption == "stop":
        started.stop()
        go.touch()
        started.start()
    else:
        started.run("cancel", "last")
        eventually(lambda: not attempt.exists(), LIMIT_S)
        go.touch()
        if interruption == "override":
            started.run("override", "last", "render.resolution_x=20")
        started.run("requeue", "last")
    eventually(lambda: len([*frames.rglob("*.png")]) == 4, LIMIT_S)
    assert begun.read_text().split() == f"1 2 3 {then}".split()
    sizes = set()
    for path in frames.rglob("*.png"):
        with Image.open(path) as picture:
            sizes.add(picture.copy().size)
    assert len(sizes) == 1

    # The time of the task is that of four frames, however many its last attempt has rendered.
    (listed,) = started.answer("jobs")["jobs"]
    with started.api() as api:
        (cell,) = api.ask("GET", f"{P2P}/jobs/{listed['id']}/cells").json()["cells"]
        seconds = cell[7]
    assert seconds >= 4 * FRAME_S


CRASH_ONCE = """
if scene.frame_current == 3 and not os.path.exists({crashed!r}):
    open({crashed!r}, "w").close()
    os._exit(1)
while scene.frame_current == 4 and not os.path.exists({go!r}):
    time.sleep(0.05)
"""


def test_frames_count_once_if_a_new_blender_continues_a_chunk(farm: Farm, tmp_path: Path) -> None:
    scene, crashed, go = (tmp_path / name for name in ("shot.blend", "crashed", "go"))
    save_scene(scene, before_each_frame(CRASH_ONCE.format(crashed=str(crashed), go=str(go))))
    farm.run("submit", str(scene), "--frames", "1", "--wait", *NO_VIDEO)  # its Blender stays open
    job = farm.answer("submit", str(scene), "--frames", "1-6", "--set", "chunk_size=6", *NO_VIDEO)
    try:
        with farm.api() as api:
            eventually(lambda: api.job(job["id"])["summary"]["done"] >= 3, LIMIT_S)
            assert api.job(job["id"])["summary"]["done"] == 3
    finally:
        go.touch()

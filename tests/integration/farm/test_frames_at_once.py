"""A machine renders several frames at the same time if one does not use all of its cores."""

import math
from itertools import pairwise
from pathlib import Path
from typing import Final

import psutil
import pytest

from flamenco_p2p.rules.frames import batches
from flamenco_p2p.system.resources import IdleCores
from tests.integration.farm.studio import NO_VIDEO, before_each_frame, save_scene, studio_in

pytestmark = pytest.mark.usefixtures("forked_blender")

FRAMES: Final = 10
ATTEMPTS: Final = "/api/p2p/v1/tasks/{}/attempts"
ONE_THREAD: Final = 'scene.render.threads_mode, scene.render.threads = "FIXED", 1\n'
FRAME_S: Final = 1.1


@pytest.mark.blender
@pytest.mark.skipif((psutil.cpu_count() or 1) < 2, reason="one core has no room for two frames")
def test_frames_with_one_thread_are_rendered_at_the_same_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(IdleCores, "measure", lambda _: math.inf)  # other tests use the cores
    monkeypatch.setattr(batches, "BATCH_S", FRAME_S)  # no batches: their attempts overlap, too
    scene, frames = tmp_path / "shot.blend", tmp_path / "frames"
    save_scene(scene, ONE_THREAD + before_each_frame(f"time.sleep({FRAME_S})"))
    with studio_in(tmp_path / "node", worker=True) as farm:
        farm.run(
            "submit", scene, "--wait", "--frames", f"1-{FRAMES}", "--output", frames, *NO_VIDEO
        )
        job = farm.by_name()["shot"]["id"]
        attempts = sorted(
            (attempt["started"], attempt["ended"])
            for task in farm.tasks(job)
            for attempt in farm.ask("GET", ATTEMPTS.format(task["id"])).says(200).json()["attempts"]
        )
    assert len(list(frames.rglob("*.png"))) == FRAMES
    pairs = pairwise(attempts)
    assert any(following[0] < ended for (_, ended), following in pairs)

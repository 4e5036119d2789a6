"""A real Blender 5 may sample for longer than the limit for stalls, which is seconds here."""

import json
from pathlib import Path

import psutil
import pytest

from flamenco_p2p.manager import manager
from flamenco_p2p.rules.frames import batches
from flamenco_p2p.rules.jobs import estimates
from flamenco_p2p.worker import programs
from flamenco_p2p.worker.tasks import reports
from tests.integration.farm.studio import (
    ONE_TRY,
    before_each_frame,
    patiently,
    run_command,
    save_scene,
    studio_in,
)

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy")

STALLED_S = 4
# Within a tile, Cycles reports only twice a minute. These are 16 tiles, each with a time limit.
FRAMES = f"""
stats = bpy.app.handlers.render_stats
# Only our command line for `bpy` prints `Fra:` lines; the program from blender.org does not.
stats[:] = [one for one in stats if one.__name__ != "on_statistics"]
if scene.frame_current >= 4:
    cycles = scene.cycles
    cycles.samples, cycles.use_adaptive_sampling = 1_000_000, False
    cycles.tile_size, cycles.time_limit = 8, {1.5 * STALLED_S / 16}
if scene.frame_current == 5:
    print(os.getpid(), file=open(PID_FILE, "w"), flush=True)
    stats.append(lambda text, *_: "Rendered 1/" in text and time.sleep(1000))
"""


@pytest.mark.blender
def test_a_blender_that_samples_goes_on_and_one_that_hangs_is_ended(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(programs, "blender_candidates", lambda _: [])  # only the embedded one
    monkeypatch.setattr(batches, "MOST_FRAMES", 1)  # their own limits are longer than these
    monkeypatch.setattr(reports, "_FRAME_DELAY_S", 0.1)
    monkeypatch.setattr(reports, "_LOG_DELAY_S", 0.1)
    monkeypatch.setattr(manager, "STALL_CHECK_S", 0)
    monkeypatch.setattr(estimates, "MIN_STALLED_MS", 1000 * STALLED_S)
    scene, pid_file = tmp_path / "shot.blend", tmp_path / "pid"
    save_scene(scene, before_each_frame(f"PID_FILE = {str(pid_file)!r}{FRAMES}"))
    with studio_in(tmp_path / "node", worker=True) as farm:
        farm.run(*ONE_TRY)
        farm.run("settings", "task_freeze_factor", "2")
        words = ("submit", scene, "--frames", "1-5", "--set", "chunk_size=1", "--json")
        job = json.loads(run_command(farm.data_dir, *words).stdout)["id"]
        patiently(lambda: {*farm.statuses(job)[:5]} == {"completed", "failed"})
        assert farm.statuses(job)[:5] == [*["completed"] * 4, "failed"]
        assert "It stalled" in farm.run("errors", job)
        patiently(lambda: not psutil.pid_exists(int(pid_file.read_text())))

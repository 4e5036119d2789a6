"""Re-rendering single frames, and the time limit of tasks, with real programs."""

import sys
import time
from pathlib import Path

import psutil
import pytest

from tests.integration.farm.studio import final_status, patiently, save_scene
from tests.integration.farm.terminal import Farm
from tests.support.on_disk import files_below

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_nodes")

STUCK = """
const JOB_TYPE = { label: "Stuck", settings: [{ key: "exe", type: "string", required: true }] };
function compileJob(job) {
  const task = author.Task("stuck", "misc");
  const args = ["-c", "import time; print('begun', flush=True); time.sleep(600)", "stuck-here"];
  task.addCommand(author.Command("exec", { exe: job.settings.exe, args }));
  job.addTask(task);
}
"""


def written(folder: Path) -> dict[str, int]:
    """Return the time at which each frame was written, by name."""
    return {path.name: path.stat().st_mtime_ns for path in files_below(folder, "*.png")}


def is_done(farm: Farm) -> bool:
    """Return whether the last job is completed and its results are delivered."""
    tasks = farm.answer("tasks", "last")["tasks"]
    results = farm.answer("files", "last").get("results", [])
    return {task["status"] for task in tasks} == {"completed"} and all(
        result["home"] for result in results
    )


@pytest.mark.blender
@pytest.mark.parametrize(("way", "chunk_size"), [("shared", 1), ("peer", 3)])
def test_re_rendering_a_frame_changes_no_other_file(farm: Farm, way: str, chunk_size: int) -> None:
    save_scene(farm.folder / "shot.blend")
    frames = farm.folder / "frames"
    job = ("--frames", "1-3", "--set", f"chunk_size={chunk_size}", "--output", str(frames))
    submitted = farm.answer("submit", "shot.blend", *job, "--way", way, "--wait")
    before = written(frames)
    assert len(before) == 3
    # The farm marks its files in the fraction of the second, so only whole seconds differ.
    patiently(lambda: time.time_ns() // 10**9 > max(before.values()) // 10**9)
    answer = farm.answer("frames", "last", "2, 5")
    assert len(answer["added"]) == 1  # frame 5, or both in one task of their own
    assert final_status(farm, submitted["id"]) == "completed"
    patiently(lambda: is_done(farm))
    after = written(frames)
    assert sorted(after) == [f"{number:06}.png" for number in (1, 2, 3, 5)]
    assert {name for name in before if before[name] != after[name]} == {"000002.png"}
    assert files_below(frames, "*.old") == []


def test_a_task_that_exceeds_the_time_limit_is_stopped(farm: Farm) -> None:
    scripts = farm.data_dir / "job-types"
    scripts.mkdir(parents=True, exist_ok=True)
    (scripts / "stuck.js").write_text(STUCK, encoding="utf-8")
    farm.run("settings", "task_run_limit", "3s")
    job = farm.answer("submit", "--type", "stuck", "--set", f"exe={sys.executable}")["id"]
    patiently(stuck)
    with farm.api() as api:
        patiently(lambda: api.statuses(job) == ["failed"])
    patiently(lambda: not stuck())  # the worker hears of it after the manager has decided
    (task,) = farm.answer("tasks", "last")["tasks"]
    assert "longer than the limit of 3 seconds" in farm.run("log", task["id"]).stdout
    attempts = farm.answer("attempts", task["id"])["attempts"]
    assert [one["outcome"] for one in attempts] == ["timed-out"] * 3
    farm.run("settings", "--reset", "task_run_limit")


def stuck() -> bool:
    """Return whether the task's program runs."""
    lines = [one.info["cmdline"] or [] for one in psutil.process_iter(["cmdline"])]
    return any(line[-1:] == ["stuck-here"] for line in lines)

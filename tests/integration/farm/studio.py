"""A node in a thread with the commands of its machine, and scenes that render at once."""

import math
import shutil
import subprocess
import textwrap
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result

from flamenco_p2p.cli.program import program
from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.worker.blender import resident_blender
from tests.integration.farm import terminal
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.farm.terminal import LIMIT_S
from tests.support.waiting import gave_up

SCENE = """
import bpy
bpy.ops.wm.read_homefile(use_factory_startup=True)
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 32
scene.frame_end = 2
{change}
bpy.ops.wm.save_as_mainfile(filepath={path!r})
"""
HANDLER = """
import bpy, os, time
def before_frame(scene, *_):
{body}
before_frame.forgets_frames = True
bpy.app.handlers.render_pre.append(before_frame)
"""
ONE_TRY = ("settings", "task_fail_after_softfail_count", "1")
"""The command after which a frame fails at its first try. Each try starts a Blender."""
NO_VIDEO = ("--set", "fps=0")

CACHE = cache_folder()  # before a test changes the home folder
P2P = "/api/p2p/v1"


def run_command(data_dir: Path, *arguments: object, expect: int = 0, typed: str = "") -> Result:
    """Run a command in this process, and check its exit status."""
    command = ["--data-dir", str(data_dir), *map(str, arguments)]
    done = CliRunner().invoke(program, command, input=typed)
    assert done.exit_code == expect, done.output
    return done


class Studio(Farm):
    """A farm, and the commands of its machine."""

    data_dir: Path

    def run(self, *arguments: object, expect: int = 0, typed: str = "") -> str:
        return run_command(self.data_dir, *arguments, expect=expect, typed=typed).output

    def own(self, path: str) -> Any:
        return self.ask("GET", P2P + path).says(200).json()

    def by_name(self) -> dict[str, Any]:
        return {job["name"]: job for job in self.get("/jobs")["jobs"]}

    def everything(self) -> dict[str, Any]:
        """Return all that moves; the time of a job's last change does not."""
        workers = self.get("/worker-mgt/workers")["workers"]
        return {
            "jobs": {
                name: job | {"updated": self.own(f"/exports/jobs/{job['id']}/tasks")}
                for name, job in self.by_name().items()
            },
            "workers": [
                self.get(f"/worker-mgt/workers/{one['id']}") | {"status_change": 0, "last_seen": 0}
                for one in workers
            ],
            "tags": self.get("/worker-mgt/tags"),
            "configuration": self.get("/configuration/file") | {"listen": ""},
        }


@contextmanager
def studio_in(folder: Path, **settings: Any) -> Iterator[Studio]:
    """Run a node. Its worker, if it has one, starts no Blender for a job that may follow."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(resident_blender, "SPARE_AFTER_S", math.inf)
        with NodeInAThread(folder, job_types="", **settings) as node:
            farm = Studio(node.url)
            farm.data_dir = folder
            yield farm
            farm.jobs.clear()
            farm.close()


def patiently(condition: Callable[[], object], within_s: float = LIMIT_S) -> None:
    """Wait for a condition that stays true, and ask ever less often: Blender needs the cores."""
    deadline, pause_s = time.monotonic() + within_s, 0.02
    while not (value := condition()):
        assert time.monotonic() < deadline, gave_up(condition, value, within_s)
        time.sleep(pause_s)
        pause_s = min(1.5 * pause_s, 0.5)


def final_status(farm: terminal.Farm, job: str) -> str:
    """Wait until the job with this id is completed or has failed; return which of them."""
    seen = []  # a replaced frame may open the job again before a second request
    with farm.api() as api:
        patiently(
            lambda: seen.append(api.job(job)["status"]) or seen[-1] in ("completed", "failed")
        )
    return seen[-1]


def save_scenes(changes: dict[Path, str]) -> None:
    """Save small scenes with one Blender. Each has code that changes its `scene`."""
    script = "".join(SCENE.format(change=code, path=str(path)) for path, code in changes.items())
    argv = ["blender", "-b", "-y", "--python-exit-code", "3", "--python-expr", script]
    subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)


def save_scene(path: Path, change: str = "") -> None:
    save_scenes({path: change})


def before_each_frame(code: str) -> str:
    """Return the change after which a scene runs code before each frame, with `os` and `time`."""
    script = HANDLER.format(body=textwrap.indent(code, "    "))
    return f"text = bpy.data.texts.new('frame.py')\ntext.write({script!r})\ntext.use_module = True"


def copy_known_blenders(cache: Path) -> None:
    """Let another cache folder know what this machine's Blenders have answered, if anything.

    Asking them again takes seconds.
    """
    for name in ("blenders", "devices"):
        with suppress(OSError):
            shutil.copytree(CACHE / name, cache / CACHE.name / name)


def submit(farm: Farm, folder: Path, scene: Path, *options: str) -> tuple[str, str]:
    """Return the new job, and what `submit` has said. The node's data is in `folder/node`."""
    command = ("submit", scene, "--set", "fps=0", "--output", folder / "out", *options)
    with ThreadPoolExecutor(1) as pool:  # in tests of the page, this thread has an event loop
        done = pool.submit(run_command, folder / "node", *command).result()
    return farm.get("/jobs?order=newest&limit=1")["jobs"][0]["id"], done.stderr

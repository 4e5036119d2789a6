"""A node in a thread with the commands of its machine, and a scene that renders at once."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from click.testing import CliRunner

from flamenco_p2p.cli.program import program
from tests.integration.api.node_in_a_thread import NodeInAThread
from tests.integration.api.requests import Farm
from tests.integration.terminal import LIMIT_S

SCENE = """
import bpy
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 32
scene.frame_end = 2
bpy.ops.wm.save_as_mainfile(filepath=bpy.path.abspath(%r))
"""
P2P = "/api/p2p/v1"


class Studio(Farm):
    """A farm, and the commands of its machine."""

    data_dir: Path

    def run(self, *arguments: object, expect: int = 0, typed: str = "") -> str:
        command = ["--data-dir", str(self.data_dir), *map(str, arguments)]
        done = CliRunner().invoke(program, command, input=typed)
        assert done.exit_code == expect, done.output
        return done.output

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
def studio_in(folder: Path) -> Iterator[Studio]:
    with NodeInAThread(folder, job_types="") as node:
        farm = Studio(node.url)
        farm.data_dir = folder
        yield farm
        farm.jobs.clear()
        farm.close()


def save_scene(path: Path) -> None:
    argv = ["blender", "-b", "--python-exit-code", "3", "--python-expr", SCENE % str(path)]
    subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)

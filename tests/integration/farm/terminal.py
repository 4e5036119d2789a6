"""Runs a node as a separate process, and commands as a person would type them.

Short commands run in the process of the tests, since starting a program takes longer than most of
them do.
"""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import chdir, closing, contextmanager
from pathlib import Path
from typing import Any

import pytest
import rich.live  # noqa: F401 -- a slow command imports it in its event loop, which tests forbid
from click.testing import CliRunner, Result

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.cli.program import program
from tests.integration.farm.api import requests
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.running import ROOT
from tests.support.embedded import inherited_variables
from tests.support.forked_nodes import start_process

LIMIT_S = 240  # enough for a busy machine
ORRERY = bundled_folder("examples") / "orrery.blend"


def command(*arguments: str) -> list[str]:
    return [sys.executable, "-m", "flamenco_p2p.cli", *arguments]


def environment(data_dir: Path) -> dict[str, str]:
    kept = inherited_variables()
    return {**kept, "PYTHONPATH": str(ROOT / "src"), "FLAMENCO_P2P_DATA_DIR": str(data_dir)}


class Farm:
    """A data folder, its node, and the commands of its user."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.data_dir = folder / "data"
        self.node: subprocess.Popen[str] | None = None
        self.first_words: list[str] = []

    def start(self, *options: str) -> None:
        """Start a node; return once it has printed its start messages and its worker is awake."""
        self.node = start_process(
            command("--host", "127.0.0.1", "--port", "0", "--name", "anna", "--solo", *options),
            env=environment(self.data_dir),
            cwd="/",  # as services do, and not in the folder of the commands
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        assert self.node.stdout is not None
        self.first_words = []
        for line in self.node.stdout:
            self.first_words.append(line)
            if line.startswith("Submit a scene"):
                if "--no-worker" not in options:
                    self._wait_for_worker()
                return
        pytest.fail("".join(self.first_words))

    def _wait_for_worker(self) -> None:
        with self.api() as api:
            eventually(lambda: "'awake'" in str(api.get("/worker-mgt/workers")), LIMIT_S)

    @property
    def url(self) -> str:
        return (self.data_dir / "address").read_text(encoding="ascii").strip()

    def api(self) -> closing[requests.Farm]:
        """Return a client for polling: a request costs far less than a command."""
        return closing(requests.Farm(self.url))

    def stop(self, how: signal.Signals = signal.SIGTERM) -> tuple[int, str]:
        """Stop the node; return its exit status and its remaining output."""
        assert self.node is not None
        self.node.send_signal(how)
        output, _ = self.node.communicate(timeout=LIMIT_S)
        node, self.node = self.node, None
        return node.returncode, output

    def run(self, *arguments: str, expect: int = 0) -> Result:
        """Run a command, and check its exit status."""
        with chdir(self.folder):
            done = CliRunner().invoke(program, arguments, env=self._environment())
        assert done.exit_code == expect, f"{done.exit_code}\n{done.stdout}\n{done.stderr}"
        assert "Traceback" not in done.stderr
        return done

    def run_apart(self, *arguments: str, expect: int = 0) -> subprocess.CompletedProcess[str]:
        """Run a command as a separate process; for nodes, and for commands that start nodes."""
        with self.running(*arguments, stderr=subprocess.PIPE) as process:
            output = process.communicate(timeout=LIMIT_S)
        done = subprocess.CompletedProcess(process.args, process.returncode, *output)
        assert done.returncode == expect, f"{done.returncode}\n{done.stdout}\n{done.stderr}"
        assert "Traceback" not in done.stderr
        return done

    def answer(self, *arguments: str) -> Any:
        """Run a command with `--json`, and return its answer."""
        return json.loads(self.run(*arguments, "--json").stdout)

    def _environment(self) -> dict[str, str | None]:
        """Return the environment of a command; None removes a variable."""
        others = dict.fromkeys(os.environ.keys() - inherited_variables().keys())
        return {**others, "FLAMENCO_P2P_DATA_DIR": str(self.data_dir)}

    @contextmanager
    def running(
        self, *arguments: str, stderr: int = subprocess.STDOUT
    ) -> Iterator[subprocess.Popen[str]]:
        """Run a command in the background; by default, stdout and stderr are one stream."""
        process = start_process(
            command(*arguments),
            env=environment(self.data_dir),
            cwd=self.folder,
            text=True,
            stdout=subprocess.PIPE,
            stderr=stderr,
        )
        try:
            yield process
        finally:
            with process:
                process.kill()


def smaller_scene(folder: Path, percent: int, blender: Sequence[str] = ("blender",)) -> Path:
    """Save the example scene with few samples, and a percentage of its width and height."""
    scene = folder / "orrery.blend"
    change = (
        f"import bpy; bpy.context.scene.render.resolution_percentage = {percent}; "
        "bpy.context.scene.cycles.samples = 4; "
        f"bpy.ops.wm.save_as_mainfile(filepath={str(scene)!r})"
    )
    argv = [*blender, "-b", str(ORRERY), "--python-exit-code", "3", "--python-expr", change]
    subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)
    return scene


def read_until(process: subprocess.Popen[str], words: str) -> None:
    assert process.stdout is not None
    seen = []
    for line in process.stdout:
        seen.append(line)
        if words in line:
            return
    pytest.fail(f"“{words}” was never printed:\n{''.join(seen)}")

"""Several Blenders draw on one graphics card, and a card that is full fails no frame.

Blender and `nvidia-smi` are stand-ins; the node, its rule and their processes are real.
"""

import json
import math
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import psutil
import pytest

from flamenco_p2p.rules.frames import batches
from flamenco_p2p.rules.plan import further_blenders
from flamenco_p2p.system import resources
from flamenco_p2p.worker import capacity, frames_at_once
from flamenco_p2p.worker.blender import resident_blender
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually
from tests.integration.farm.studio import patiently
from tests.integration.farm.terminal import LIMIT_S
from tests.integration.farm.test_no_frame_twice import P2P, submit

pytestmark = [pytest.mark.blender, pytest.mark.posix, pytest.mark.usefixtures("forked_blender")]

FRAMES: Final = range(1, 121)
FRAME_S: Final = 0.2  # until a test has seen enough; a busy machine has all frames' time for that
NO_TEXTURE: Final = "00:02.421  gpu.texture | ERROR Failed to create GPU texture from Blender image"
NO_MESH: Final = "Unable to allocate vertex buffer. Most likely an out of memory issue."


def replace_text(path: Path, text: str) -> None:
    """Change a file that other processes may read at any moment."""
    new = path.with_name("new")
    new.write_text(text)
    new.replace(path)


class Machine:
    """A node with one card, and one job."""

    def __init__(self, farm: Farm, folder: Path) -> None:
        self._farm, self._root, self._folder = farm, folder, folder / "job"

    def use_memory(self, percent: int) -> None:
        replace_text(self._root / "load", f"0, {percent}, 100, A card\n")

    def draw(self, *, fits: int, full: str = "crash") -> None:
        self._card = {"fits": fits, "full": full}
        token = (self._root / "node" / "token").read_text().strip()
        seconds = dict.fromkeys(FRAMES, FRAME_S)
        self._job = submit(self._farm, token, self._folder, seconds, card=self._card)

    def blenders(self) -> list[int]:
        """Return the process ids of all that have begun to draw."""
        file = self._folder / "drawing"
        return [*map(int, file.read_text().split())] if file.exists() else []

    def open_blenders(self) -> int:
        return sum(map(psutil.pid_exists, self.blenders()))

    def finish(self) -> None:
        """Render the other frames quickly; check that all are right, and that none has failed."""
        scene = dict.fromkeys(FRAMES, 0) | {"card": self._card}
        replace_text(self._folder / "scene", json.dumps(scene))
        patiently(lambda: self._farm.job(self._job)["status"] in ("completed", "failed"))
        for frame, task in zip(FRAMES, self._farm.tasks(self._job), strict=True):
            answer = self._farm.ask("GET", f"{P2P}/tasks/{task['id']}/attempts").says(200).json()
            assert "failed" not in {one["outcome"] for one in answer["attempts"]}
            file = self._folder / "frames" / f"{frame:04}.frame"
            eventually(file.exists, LIMIT_S)
            assert file.read_text() == str(frame)


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Machine]:
    """Return a machine with room for two Blenders, on which no decision depends on times."""
    tool = tmp_path / "nvidia-smi"
    tool.write_text(f"#!/bin/sh\ncat '{tmp_path / 'load'}'\n")
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setattr(resources, "CORES", 2)
    monkeypatch.setattr(resources.IdleCores, "measure", lambda _: math.inf)  # other tests use them
    monkeypatch.setattr(capacity, "room_for_more", lambda _: 1)  # and the memory
    monkeypatch.setattr(further_blenders, "_STARTS_AHEAD", 0)
    monkeypatch.setattr(frames_at_once, "_GAIN", math.inf)
    monkeypatch.setattr(frames_at_once, "LONGEST_PAUSE_S", 0.05)
    monkeypatch.setattr(resident_blender, "IDLE_ON_CARD_LIMIT_S", resident_blender.IDLE_LIMIT_S)
    monkeypatch.setattr(batches, "BATCH_S", FRAME_S)
    with NodeInAThread(tmp_path / "node", worker=True) as node:
        farm = Farm(node.url)
        machine = Machine(farm, tmp_path)
        machine.use_memory(20)
        yield machine
        farm.close()


@pytest.mark.parametrize(
    ("full", "batch"),
    [
        pytest.param("crash", 1, id="a crash"),
        pytest.param(NO_TEXTURE, 1, id="no texture"),
        pytest.param(NO_TEXTURE, 2, id="no texture in a batch"),
        pytest.param(NO_MESH, 2, id="no mesh in a batch"),
    ],
)
def test_a_blender_that_does_not_fit_on_the_card_spoils_no_frame(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, full: str, batch: int
) -> None:
    monkeypatch.setattr(batches, "BATCH_S", batch * FRAME_S)
    machine.draw(fits=1, full=full)
    patiently(lambda: len(machine.blenders()) > 1)
    machine.finish()
    # The first one, two that have failed at most, the one that was alone, and the first one again.
    assert len(machine.blenders()) <= 5


def test_a_job_does_not_wait_for_a_blender_that_never_shows_a_frame(machine: Machine) -> None:
    machine.draw(fits=1, full="hang")
    patiently(lambda: len(machine.blenders()) > 1)
    machine.finish()


def test_a_card_that_fills_up_is_left_to_one_blender(machine: Machine) -> None:
    machine.draw(fits=2)
    patiently(lambda: machine.open_blenders() == 2)
    machine.use_memory(97)
    patiently(lambda: machine.open_blenders() == 1)
    machine.use_memory(20)
    machine.finish()
    assert len(machine.blenders()) == 2


def test_all_idle_blenders_free_the_cards_memory(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    machine.draw(fits=2)
    patiently(lambda: machine.open_blenders() == 2)
    monkeypatch.setattr(resident_blender, "IDLE_ON_CARD_LIMIT_S", 1.0)
    machine.finish()
    patiently(lambda: machine.open_blenders() == 0)

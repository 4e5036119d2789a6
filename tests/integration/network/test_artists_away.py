"""Jobs whose files are copied between machines, while machines fail and return."""

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.bundled_files import bundled_folder
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.scripted_jobs import P2P, start, submit
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.support.small_disk import small_disk

SCENE = bundled_folder("examples") / "orrery.blend"
FRAMES = 2
SKIPPED = bytes.fromhex("502a4d18")  # begins a part that readers of compressed files skip
# Each frame is a copy of the scene; the test decides when it is finished.
RENDER = """set -e
touch "{gates}/$1 has begun"
while ! [ -e "{gates}/$1 may end" ]; do sleep 0.05; done
cat "$(find "{{checkout}}/" -name shot.blend)" "{gates}/$1 may end" > "{{outputs}}/$1.frame"
"""


@pytest.fixture
def _carls_disk_is_full(tmp_path: Path) -> Iterator[None]:
    with small_disk(tmp_path / "carl", 64):
        yield


class Frames:
    """A job and its output folder, as seen from any machine.

    `extra_bytes`: number of bytes by which the scene is enlarged.
    """

    def __init__(
        self, studio: Studio, artist: Machine, folder: Path, *, extra_bytes: int = 0
    ) -> None:
        self._studio = studio
        self._begun: set[int] = set()
        self._delivered_count = 0
        self.folder = folder / "frames"
        self.gates = folder / "gates"
        self.gates.mkdir()
        skipped = SKIPPED + extra_bytes.to_bytes(4, "little") + os.urandom(extra_bytes)
        self.scene = SCENE.read_bytes() + skipped
        self._path = folder / "shot.blend"
        self._path.write_bytes(self.scene)
        self.job = submit(artist, self._path, self.folder, RENDER.format(gates=self.gates), FRAMES)

    def artist_saves_over(self) -> None:
        """Overwrite the submitted file."""
        with self._path.open("r+b") as file:
            file.write(b"not what was submitted")

    def task(self, machine: Machine, frame: int) -> Any:
        """Return the task of a frame."""
        tasks = machine.get(f"/api/v3/jobs/{self.job}/tasks")["tasks"]
        return next(task for task in tasks if task["name"] == f"frame {frame}")

    def finished_by(self, machine: Machine, frame: int) -> set[str]:
        """Return the names of the workers that completed a frame."""
        path = f"{P2P}/tasks/{self.task(machine, frame)['id']}/attempts"
        attempts = machine.get(path)["attempts"]
        return {each["worker"]["name"] for each in attempts if each["outcome"] == "completed"}

    def begins(self) -> int:
        """Wait until a further frame has been started; return its number."""

        def new() -> set[int]:
            begun = {int(path.name.split()[0]) for path in self.gates.glob("* has begun")}
            return begun - self._begun

        (frame,) = self._studio.wait(new, "a frame has begun", LONG_S)
        self._begun.add(frame)
        return frame

    def ends(self, frame: int, machine: Machine) -> None:
        """Let the worker finish a frame, and wait until a machine knows."""
        (self.gates / f"{frame} may end").write_text(f"frame {frame}")
        self._studio.wait(
            lambda: self.task(machine, frame)["status"] == "completed",
            f"{machine.name} knows that frame {frame} is done",
            LONG_S,
        )

    def wait_delivered(self, frame: int, machine: Machine) -> None:
        """Wait until a frame is complete in the output folder, and a machine knows."""
        path = self.folder / f"{frame}.frame"
        self._studio.wait(path.exists, f"frame {frame} is delivered", LONG_S)
        assert path.read_bytes() == self.scene + f"frame {frame}".encode()
        self._delivered_count += 1
        self._studio.wait(
            lambda: self._delivered(machine) == self._delivered_count,
            f"{machine.name} knows that frame {frame} is delivered",
            LONG_S,
        )

    def _delivered(self, machine: Machine) -> Any:
        return machine.get(f"{P2P}/jobs/{self.job}/files")["outputs"]["delivered"]


@pytest.mark.usefixtures("_carls_disk_is_full")
def test_frames_survive_the_loss_of_the_artists_machine_the_worker_or_a_disk(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(3)
    anna, bert, carl = studio.machines
    start(anna, worker=False)
    start(bert, carl, worker=True)
    studio.wait_one_farm(within_s=LONG_S)
    anna.ask("PATCH", f"{P2P}/settings", {"files.lost_after": "2s"})
    frames = Frames(studio, anna, tmp_path)

    first = frames.begins()
    frames.artist_saves_over()
    anna.kill()  # it has the original files, and the output folder
    frames.ends(first, carl)
    anna.start()
    frames.wait_delivered(first, carl)

    second = frames.begins()
    anna.kill()
    frames.ends(second, carl)
    bert.kill()  # it has the only copy, since carl's disk is full
    anna.start(worker=True)
    frames.wait_delivered(second, carl)
    assert frames.finished_by(anna, first) == {"bert"}
    assert frames.finished_by(anna, second) == {"bert", "anna"}
    assert any(
        "This machine's disk is full" in note for note in carl.get(f"{P2P}/cluster")["notes"]
    )


def test_a_worker_continues_its_download_from_another_machine(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(3)
    anna, bert, carl = studio.machines
    start(anna, bert, worker=False)
    studio.wait_one_farm([anna, bert], LONG_S)
    frames = Frames(studio, anna, tmp_path, extra_bytes=48 * 1024 * 1024)

    def holders() -> list[Any]:
        return list(anna.get(f"{P2P}/jobs/{frames.job}/files")["inputs"]["holders"])

    studio.wait(lambda: len(holders()) == 2, "both have the job's files", LONG_S)
    for machine in (anna, bert):
        studio.lan.throttle(machine.number, 8)  # so that the transfer lasts until the kill
    start(carl, worker=True)
    partial = carl.folder / "shared-storage/file-store/partly"

    def has_begun() -> bool:
        with suppress(FileNotFoundError):  # complete files are renamed
            return any(path.stat().st_blocks for path in partial.glob("*.blob"))
        return False

    studio.wait(has_begun, "carl begins to download the scene", LONG_S)
    anna.kill()
    studio.lan.throttle(bert.number, None)
    frames.ends(frames.begins(), carl)


def test_frames_reach_the_machine_that_replaces_the_artists(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(3)
    anna, bert, new = studio.machines
    start(anna, worker=False)
    start(bert, worker=True)
    studio.wait_one_farm([anna, bert], within_s=LONG_S)
    frames = Frames(studio, anna, tmp_path)
    frame = frames.begins()
    anna.stop()
    new.become_copy_of(anna)
    start(new, worker=False)
    studio.wait_one_farm([bert, new], within_s=LONG_S)
    new.run("forget", "anna", "--yes")
    frames.ends(frame, bert)
    frames.wait_delivered(frame, new)


def test_frames_of_later_jobs_arrive_after_a_backup_was_restored(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(2)
    anna, bert = studio.machines
    start(anna, worker=False)
    start(bert, worker=True)
    studio.wait_one_farm(within_s=LONG_S)
    anna.stop()
    backup = shutil.copytree(anna.folder, tmp_path / "backup")
    start(anna, worker=False)
    studio.wait_one_farm(within_s=LONG_S)
    frames = Frames(studio, anna, tmp_path)
    frame = frames.begins()
    anna.stop()
    shutil.rmtree(anna.folder)
    shutil.copytree(backup, anna.folder)
    start(anna, worker=False)
    frames.ends(frame, bert)
    frames.wait_delivered(frame, anna)

"""Machines that join or return after frames were rendered have the same rows as all others."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from flamenco_p2p.bundled_files import bundled_folder
from tests.integration.network.lab.ledger import databases_agree
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.scripted_jobs import stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import LONG_S, Studio

SCENE = bundled_folder("examples") / "orrery.blend"
RENDER = 'echo "$1" > "{outputs}/$1.frame"'


class Job:
    """A job of some frames, submitted by an artist's machine."""

    def __init__(self, studio: Studio, artist: Machine, folder: Path, frames: int) -> None:
        self._studio, self._folder, self._frames = studio, folder, frames
        submit(artist, SCENE, folder, RENDER, frames)

    def wait_delivered(self) -> None:
        """Wait until all frames are in the artist's folder."""

        def all_delivered() -> bool:
            return len([*self._folder.glob("*.frame")]) == self._frames

        self._studio.wait(all_delivered, f"{self._frames} frames are delivered", LONG_S)


def wait_same_rows(studio: Studio, machines: list[Machine]) -> None:
    """Wait until these machines are one farm with the same rows; fail if rows differ."""
    studio.wait_one_farm(machines, LONG_S)
    studio.wait(partial(databases_agree, machines), "all databases agree", LONG_S)


def test_machines_that_join_or_return_after_rendering_have_the_same_rows(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(3)
    anna, bert, carl = studio.machines
    start(anna, bert, worker=True)
    studio.wait_one_farm([anna, bert], LONG_S)
    stand_in_for_blender(anna, tmp_path)
    Job(studio, anna, tmp_path / "first", 8).wait_delivered()
    start(carl, worker=True)
    wait_same_rows(studio, studio.machines)
    bert.stop()
    Job(studio, carl, tmp_path / "second", 8).wait_delivered()
    start(bert, worker=True)
    wait_same_rows(studio, studio.machines)


@pytest.mark.long
def test_twenty_machines_come_and_go_while_jobs_render(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(20)
    artist, *others = studio.machines
    start(artist, worker=True)
    studio.wait_one_farm([artist], LONG_S)
    for turn, machine in enumerate(others):
        members = studio.machines[: turn + 2]
        job = Job(studio, artist, tmp_path / f"joins {turn}", 1 + 3 * (turn % 5))
        start(machine, worker=turn % 3 == 0)
        job.wait_delivered()
        wait_same_rows(studio, members)
        if turn % 2:
            away = others[turn // 2]
            away.stop() if turn % 4 == 1 else away.kill()
            job = Job(studio, artist, tmp_path / f"returns {turn}", 4)
            start(away, worker=False)
            job.wait_delivered()
            wait_same_rows(studio, members)

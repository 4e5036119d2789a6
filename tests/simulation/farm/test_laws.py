"""Some seeds of the simulation. They run in processes of their own, which fix the order of sets."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.simulation.farm.artist_scenario import FIRST_SEED
from tests.support.sweeps import LONG

SEEDS = 250 if LONG else 25  # of each half
pytestmark = [pytest.mark.linux, pytest.mark.timeout(120 + 6 * SEEDS)]

RARE_STATES = (
    "merges with a frame that both parts have added",
    "merges with a task that both parts have finished",
    "merges with frames of a job that the other part has canceled or deleted",
    "merges with requests for one job in both parts",
    "files replaced",
    "jobs that end with kept frames",
    "requests by a call back",
)
RARE_STATES_WITH_AN_ARTIST = (
    "changes between two calls of a node",
    "kills between two calls of a node",
    "files that two machines save at once",
    "fixes in a shared folder",
    "fixes that keep a retouch",
    "reverts that set files aside",
    "projects that were moved or copied",
    "runs in which nobody changes a file",
    "retouches that a folder's answer names",
    "videos that fit",
    "videos that are outdated",
)


@pytest.mark.parametrize("half", [0, 1])
def test_the_laws_hold_when_machines_come_and_go(half):
    output = _simulate("--first", 1 + half * SEEDS, "--seeds", SEEDS, "--counts")
    assert f"{SEEDS} seeds, 0 failed" in output
    assert [one for one in RARE_STATES if one not in output] == []


def test_nothing_of_an_artist_is_lost_and_folders_are_described_truly():
    output = _simulate("--first", FIRST_SEED, "--seeds", SEEDS, "--counts")
    assert f"{SEEDS} seeds, 0 failed" in output
    assert [one for one in RARE_STATES_WITH_AN_ARTIST if one not in output] == []


def test_the_folder_gets_the_picture_that_counts_after_rare_merges():
    """Another task's picture counts; a job's last change has the same index in both branches."""
    _simulate("--seed", 1172, 1593)


def test_each_fault_that_is_put_back_breaks_its_law():
    assert "found by seed" in _simulate("--mutants")


@pytest.mark.parametrize("seed", [8, FIRST_SEED + 3])
def test_a_seed_gives_the_same_run_whatever_has_run_before(seed):
    first, other, again = re.findall(r"trace (\w+)", _simulate("--seed", seed, seed + 1, seed))
    assert first == again != other


def _simulate(*arguments):
    result = subprocess.run(
        [sys.executable, "-m", "tests.simulation.farm", *map(str, arguments)],
        env=os.environ | {"PYTHONHASHSEED": "0"}, cwd=Path(__file__).parents[3],
        capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout

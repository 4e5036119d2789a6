"""Random walks of the simulation; `python -m tests.simulation.consensus` runs any number of seeds.

`SIMULATION_SEEDS` sets the number of seeds of the main profile; the other profiles run in
proportion. Seeds run in their own processes, on all cores, and their output is the message of a
failed test.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.sweeps import LONG

# With `--mutants`, 20 seeds and 15 of "raft" find the same planted bugs as 60 do.
SEEDS = int(os.environ.get("SIMULATION_SEEDS", "60" if LONG else "20"))
SEEDS_PER_PROFILE = {
    "generations": SEEDS,
    "raft": max(15, SEEDS // 2),
    "many": max(3, SEEDS // 20),
    "quiet": max(3, SEEDS // 20),
    "locks": SEEDS // 2,
    "updates": SEEDS // 2,
}
PLANTED_BUGS = (
    "joins without sending rows",
    "driver sends before the write is durable",
    "seal does not stop proposals",
    "merges into a newcomer",
    "a new version goes on with the old log",
)
ROOT = Path(__file__).parents[3]
pytestmark = pytest.mark.timeout(600 + 6 * SEEDS)  # ten times as long as on an idle machine


@pytest.mark.parametrize("profile", SEEDS_PER_PROFILE)
def test_no_rule_is_broken_in_random_walks(profile: str) -> None:
    result = _simulate("--seeds", str(SEEDS_PER_PROFILE[profile]), "--profile", profile)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "0 failed" in result.stdout


def test_planted_bugs_are_found() -> None:
    result = _simulate("--mutants", *PLANTED_BUGS)
    assert result.returncode == 0, result.stdout + result.stderr


def test_a_seed_gives_the_same_run_in_every_process() -> None:
    traces = set()
    for hash_seed in ("1", "2"):
        result = _simulate("--seed", "8", hash_seed=hash_seed).stdout
        traces.add(
            next(line for line in result.splitlines() if line.startswith("trace")).split()[1]
        )
    assert len(traces) == 1


def _simulate(*arguments: str, hash_seed: str = "random") -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "tests.simulation.consensus", *arguments],
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )

"""Shows what finds the classic mistakes of `core_mutants`: the explorer, or a unit test.

One of the two must find each mistake. Random walks find those in merging and in the driver
(tests/simulation/consensus/mutants/random_walks).
"""

import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor
from typing import NamedTuple

from tests.simulation.core_mutants import MUTANTS
from tests.simulation.explorer.scenes import SCENES
from tests.simulation.explorer.search import Result, explore

DEPTH = 14


class Finding(NamedTuple):
    """What found a mistake. `tests`: the unit tests that fail with it."""

    name: str
    scene: str
    result: Result | None
    tests: tuple[str, ...]


def find_mutant(name: str, seconds: float) -> Finding:
    """Look for a mistake in both ways; needs a process of its own."""
    tests = failing_tests(name)
    MUTANTS[name]()
    for scene in SCENES:
        result = explore(scene, depth=DEPTH, seconds=seconds)
        if result.broken:
            return Finding(name, scene, result, tests)
    return Finding(name, "", None, tests)


def failing_tests(name: str) -> tuple[str, ...]:
    """Run the unit tests with a mistake planted; return the names of those that fail."""
    program = (
        "import sys, pytest; from tests.simulation.core_mutants import MUTANTS; "
        f"MUTANTS.get({name!r}, int)(); "
        "sys.exit(pytest.main(['tests/unit/raft', '-q', '-p', 'no:cacheprovider', '--tb=no']))"
    )
    ran = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=False
    )
    return tuple(
        line.split(" ")[1].rpartition("::")[2]
        for line in ran.stdout.splitlines()
        if line.startswith("FAILED")
    )


def show(seconds: float, jobs: int) -> int:
    """Print the table; return how many mistakes were not found."""
    missed = 0
    always_failing = set(_always_failing())
    with ProcessPoolExecutor(jobs, max_tasks_per_child=1) as pool:
        for finding in pool.map(find_mutant, MUTANTS, [seconds] * len(MUTANTS)):
            tests = [test for test in finding.tests if test not in always_failing]
            missed += finding.result is None and not tests
            _print(finding, tests)
    sys.stdout.write(f"{len(MUTANTS) - missed} of {len(MUTANTS)} mistakes were found\n")
    return missed


def _always_failing() -> tuple[str, ...]:
    """Return the tests that fail without any mistake, and so find none."""
    return failing_tests("")


def _print(finding: Finding, tests: list[str]) -> None:
    explored = "-"
    if finding.result is not None:
        result = finding.result
        explored = (
            f"'{finding.scene}', {result.depth} moves, {result.states} states: {result.broken}"
        )
    sys.stdout.write(f"{finding.name}\n    explorer: {explored}\n")
    first = f", {tests[0]}" if tests else ""
    sys.stdout.write(f"    unit tests: {len(tests)}{first}\n")
    sys.stdout.flush()

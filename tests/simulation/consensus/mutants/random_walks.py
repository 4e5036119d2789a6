"""Planted bugs, which show that the checks of the simulation work.

Random walks must find these bugs in the core, in merging and in the driver. Classic mistakes that
random faults seldom hit are found by the explorer (tests/simulation/explorer) or by unit tests.
"""

import sys
from collections.abc import Iterator
from multiprocessing import get_context
from time import perf_counter
from typing import NamedTuple

from tests.simulation import core_mutants
from tests.simulation.consensus.mutants import in_driver, in_merging, in_updates
from tests.simulation.consensus.options import derive
from tests.simulation.consensus.run import simulate

PROCESSES = get_context("fork" if sys.platform == "linux" else "spawn")  # forks import nothing

CORE_MUTANTS = (
    "vote is not stored",
    "vote is stored with a new term only",
    "votes for a shorter log",
    "sends before the write is durable",
    "own entry counts before it is durable",
    "truncates matching entries",
    "does not compare the previous entry",
    "follower commits unchecked entries",
    "applies uncommitted entries",
    "removes voters with less than half alive",
    "member ids are used again",
)
MUTANTS = (
    {name: core_mutants.MUTANTS[name] for name in CORE_MUTANTS}
    | in_merging.MUTANTS
    | in_driver.MUTANTS
    | in_updates.MUTANTS
)
RAFT_PROFILE_MUTANTS = frozenset({  # found in runs of the profile "raft"
    "vote is stored with a new term only",
    "votes for a shorter log",
    "truncates matching entries",
    "does not compare the previous entry",
    "follower commits unchecked entries",
    "a crash loses the vote",
    "a crash loses a synced entry",
})  # fmt: skip

MISFITS = ("AttributeError", "NameError", "TypeError")  # the bug does not match the core any more

_planted: set[str] = set()


class Finding(NamedTuple):
    """How a bug was found. `rule`: the broken rule; empty if none was."""

    name: str
    rule: str
    seeds: int
    seconds: float


def plant(name: str) -> None:
    """Plant a bug in this process, for good."""
    if name not in _planted:
        _planted.add(name)
        MUTANTS[name]()


def find_bug(name: str, max_seeds: int) -> Finding:
    """Run seeds until a rule is broken; needs a process of its own."""
    started_at = perf_counter()
    plant(name)
    profile = "raft" if name in RAFT_PROFILE_MUTANTS else "generations"
    profile = "locks" if "newcomer" in name else profile
    profile = "updates" if name in in_updates.MUTANTS else profile
    for seed in range(1, max_seeds + 1):
        outcome = simulate(derive(seed, profile))
        if outcome.broken in MISFITS:
            raise RuntimeError(f"{name}: {outcome.verdict}")
        if outcome.broken:
            return Finding(name, outcome.broken, seed, perf_counter() - started_at)
    return Finding(name, "", max_seeds, perf_counter() - started_at)


def find_all_bugs(names: list[str], jobs: int, max_seeds: int) -> Iterator[Finding]:
    """Look for each bug in a process of its own."""
    with PROCESSES.Pool(jobs, maxtasksperchild=1) as pool:
        yield from pool.imap(_find_bug, [(name, max_seeds) for name in names])


def _find_bug(task: tuple[str, int]) -> Finding:
    return find_bug(*task)


def show_findings(names: list[str], jobs: int, max_seeds: int) -> int:
    """Plant one bug after another and print the table; return how many were not found."""
    missed = 0
    width = max(len(name) for name in names)
    for finding in find_all_bugs(names, jobs, max_seeds):
        missed += not finding.rule
        result = (
            f"found by {finding.rule:<26} after"
            if finding.rule
            else "NOT found by any rule  " + " " * 18
        )
        sys.stdout.write(
            f"{finding.name:<{width}}  {result} {finding.seeds:>4} seeds, {finding.seconds:.0f} s\n"
        )
        sys.stdout.flush()
    sys.stdout.write(f"{len(names) - missed} of {len(names)} planted bugs were found\n")
    return missed

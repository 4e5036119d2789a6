"""Runs many seeds in new processes, on all cores.

Bugs are planted only there, so that none stays in this process.
"""

from collections.abc import Iterable, Iterator
from functools import partial

from tests.simulation.consensus.mutants import random_walks
from tests.simulation.consensus.options import derive
from tests.simulation.consensus.run import Outcome, simulate


def run_seed(seed: int, profile: str, mutant: str | None = None) -> Outcome:
    """Run one seed in this process, with a planted bug if one is named."""
    if mutant is not None:
        random_walks.plant(mutant)
    return simulate(derive(seed, profile))


def run_seeds(
    seeds: Iterable[int], profile: str, jobs: int, mutant: str | None = None
) -> Iterator[Outcome]:
    """Run seeds in `jobs` processes; the outcomes have the order of the seeds."""
    with random_walks.PROCESSES.Pool(jobs) as pool:
        yield from pool.imap(partial(run_seed, profile=profile, mutant=mutant), seeds)

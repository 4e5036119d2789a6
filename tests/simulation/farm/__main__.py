"""`python -m tests.simulation.farm`: run many seeds, or tell the story of one."""

import argparse
import gc
import itertools
import os
import subprocess
import sys
from collections import Counter, defaultdict
from contextlib import nullcontext
from time import process_time

from tests.simulation.farm import artist_scenario, scenario
from tests.simulation.farm.artist_scenario import FIRST_SEED
from tests.simulation.farm.mutants import MUTANTS
from tests.simulation.farm.run import simulate
from tests.simulation.farm.shrink import shrink

COMMAND = "python -m tests.simulation.farm"


def main() -> int:
    """Return 0 if every law has held."""
    if os.environ.get("PYTHONHASHSEED") != "0":  # the program iterates over sets of ids
        again = [sys.executable, "-m", __package__, *sys.argv[1:]]
        return subprocess.call(again, env=os.environ | {"PYTHONHASHSEED": "0"})
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("--seeds", type=int, default=50, help="number of seeds")
    parser.add_argument("--first", type=int, default=1, help=f"law 5 begins at {FIRST_SEED}")
    parser.add_argument("--step", type=int, default=1, help="5: only seeds with kept frames")
    parser.add_argument("--counts", action="store_true", help="print what the runs have reached")
    parser.add_argument("--seed", type=int, nargs="+", help="print the transcripts of these seeds")
    parser.add_argument("--shrink", action="store_true", help="reduce a failing one first")
    parser.add_argument("--verbose", action="store_true", help="with each decision")
    parser.add_argument("--mutant", choices=sorted(MUTANTS), help="put this fault back first")
    parser.add_argument("--mutants", action="store_true", help="find each such fault in --seeds")
    arguments = parser.parse_args()
    gc.set_threshold(50_000, 20, 50)  # as in a node
    if arguments.mutants:
        return max(_find(name, mutant, arguments.seeds) for name, mutant in MUTANTS.items())
    with MUTANTS[arguments.mutant].planted() if arguments.mutant else nullcontext():
        if arguments.seed:
            return max(_one(seed, arguments) for seed in arguments.seed)
        return _many(arguments)


def derive(seed):
    return (scenario if seed < FIRST_SEED else artist_scenario).derive(seed)


def _find(name, mutant, most):
    """Return 0 if a fault is found by its known seed, or else by one of the first ones."""
    first = 1 if mutant.seed < FIRST_SEED else FIRST_SEED
    with mutant.planted():
        for seed in (mutant.seed, *range(first, first + most)):
            if (outcome := simulate(derive(seed))).law.startswith(mutant.law):
                _print(f"{name}: found by seed {seed}, {outcome.verdict}")
                return 0
    _print(f"{name}: not found; `{COMMAND} --mutants --seeds 200` looks for another seed")
    return 1


def _one(seed, arguments):
    outcome = simulate(derive(seed))
    if outcome.law and arguments.shrink:
        outcome = shrink(outcome)
    _print(f"seed {seed}, trace {outcome.trace:08x}\n{outcome.scenario}")
    _print(
        "\n".join(line for line, is_detail in outcome.lines if arguments.verbose or not is_detail)
    )
    _print(f"seed {seed}: {outcome.verdict}\n")
    return int(bool(outcome.law))


def _many(arguments):
    began_s, failed, total, runs = process_time(), defaultdict(list), Counter(), Counter()
    for seed in itertools.islice(itertools.count(arguments.first, arguments.step), arguments.seeds):
        outcome = simulate(derive(seed))
        total += outcome.counts
        runs.update((+outcome.counts).keys())
        if outcome.law:
            _print(f"seed {seed}: {outcome.verdict}")
            failed[outcome.law].append(seed)
    for what in sorted(total) if arguments.counts else ():
        _print(f"{total[what]:8} {what}, in {runs[what]} runs")
    count = sum(map(len, failed.values()))
    _print(
        f"{arguments.seeds} seeds, {count} failed, in {process_time() - began_s:.0f} s of a core"
    )
    for law, seeds in sorted(failed.items()):
        _print(f"  {law}: {len(seeds)} times; {COMMAND} --shrink --seed {seeds[0]}")
    return int(bool(failed))


def _print(text):
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())

"""`python -m tests.simulation.consensus`: run many seeds, or one in detail.

`--seeds N [--first S] [--jobs J] [--profile NAME]` runs many seeds, `--seed S [--verbose]
[--shrink]` one. `--mutants [NAME ...]` shows which planted bugs are found; `--mutant NAME` plants
one.
"""

import argparse
import os
import sys
from collections import Counter
from collections.abc import Iterable
from statistics import median
from time import perf_counter

from tests.simulation.consensus.many import run_seeds
from tests.simulation.consensus.mutants import random_walks
from tests.simulation.consensus.options import PROFILES, derive
from tests.simulation.consensus.run import Outcome, simulate
from tests.simulation.consensus.shrink import shrink

SHOWN_FAILURES = 3


def main() -> int:
    """Run what the arguments ask for; return 0 if every rule held."""
    arguments = _arguments()
    if arguments.mutants is not None:
        names = arguments.mutants or list(random_walks.MUTANTS)
        return random_walks.show_findings(names, arguments.jobs, arguments.most)
    if arguments.seed is not None:
        return _one(arguments)
    return _many(arguments)


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m tests.simulation.consensus", description=__doc__
    )
    parser.add_argument("--seeds", type=int, default=20, help="number of seeds")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="processes")
    parser.add_argument("--profile", choices=PROFILES, default="generations")
    parser.add_argument("--seed", type=int, help="run only this seed")
    parser.add_argument("--verbose", action="store_true", help="print all details, with --seed")
    parser.add_argument("--shrink", action="store_true", help="reduce a failing run, with --seed")
    parser.add_argument(
        "--mutant", choices=sorted(random_walks.MUTANTS), help="plant this bug first"
    )
    parser.add_argument("--mutants", nargs="*", metavar="NAME", help="plant one bug after another")
    parser.add_argument("--most", type=int, default=60, help="seeds per bug, with --mutants")
    return parser.parse_args()


def _one(arguments: argparse.Namespace) -> int:
    if arguments.mutant:
        random_walks.plant(arguments.mutant)
    options = derive(arguments.seed, arguments.profile)
    if arguments.shrink:
        options = shrink(options, _print)
    outcome = simulate(options, verbose=arguments.verbose)
    _print_outcome(outcome)
    return 1 if outcome.broken else 0


def _many(arguments: argparse.Namespace) -> int:
    started_at = perf_counter()
    seeds = range(arguments.first, arguments.first + arguments.seeds)
    outcomes: list[Outcome] = []
    for outcome in run_seeds(seeds, arguments.profile, arguments.jobs, arguments.mutant):
        outcomes.append(outcome)
        if outcome.broken and sum(1 for o in outcomes if o.broken) <= SHOWN_FAILURES:
            _print_outcome(outcome)
    _print_summary(outcomes, perf_counter() - started_at)
    return 1 if any(outcome.broken for outcome in outcomes) else 0


def _print_outcome(outcome: Outcome) -> None:
    options = outcome.options
    if outcome.transcript:
        _print(outcome.transcript)
    _print(f"\nseed {options.seed}: {outcome.verdict}")
    _print(f"{options}")
    _print(
        f"trace {outcome.trace:08x}, {outcome.virtual_s:.0f} virtual s in {outcome.real_s:.1f} s, "
        f"healed after {outcome.healed_s:.1f} s, {_counts_text(outcome.counts)}"
    )
    if outcome.broken:
        _print(
            f"repeat: python -m tests.simulation.consensus --profile {options.profile} "
            f"--seed {options.seed} [--verbose] [--shrink]\n"
        )


def _print_summary(outcomes: list[Outcome], real_s: float) -> None:
    failed = [outcome for outcome in outcomes if outcome.broken]
    total: Counter[str] = Counter()
    for outcome in outcomes:
        total.update(outcome.counts)
    virtual_h = sum(outcome.virtual_s for outcome in outcomes) / 3600
    _print(
        f"{len(outcomes)} seeds, {len(failed)} failed, {virtual_h:.1f} virtual hours in "
        f"{real_s:.0f} s ({len(outcomes) / real_s:.2f} seeds/s); {_counts_text(total)}"
    )
    _print_distribution(
        "one generation after the last fault", [o.healed_s for o in outcomes if not o.broken]
    )
    _print_distribution(
        "a new leader after the old one failed", [s for o in outcomes for s in o.failovers_s]
    )
    for rule, count in Counter(outcome.broken for outcome in failed).most_common():
        seeds = [o.options.seed for o in failed if o.broken == rule]
        _print(f"  {rule}: {count} times, seeds {seeds[:12]}")


def _print_distribution(label: str, seconds: Iterable[float]) -> None:
    if ordered := sorted(seconds):
        worst = ordered[min(len(ordered) - 1, int(len(ordered) * 0.99))]
        _print(
            f"{label}: median {median(ordered):.2f} s, 99 of 100 {worst:.2f} s, "
            f"worst {ordered[-1]:.2f} s"
        )


def _counts_text(counts: dict[str, int]) -> str:
    return ", ".join(f"{count} {label}" for label, count in sorted(counts.items()))


def _print(text: str) -> None:
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())

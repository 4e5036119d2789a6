"""Render many jobs of the grid, and print those that take longer than their limit."""

import argparse
import asyncio
import statistics
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.simulation.plan.cases import case_of
from tests.simulation.plan.farm import render


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.plan", description=__doc__)
    parser.add_argument("--seeds", type=int, default=200)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--step", type=int, default=1, help="8 keeps the kind of job")
    given = parser.parse_args()
    ratios, late = [], 0
    for seed in range(given.first, given.first + given.seeds * given.step, given.step):
        with TemporaryDirectory() as folder:
            outcome = asyncio.run(render(case_of(seed), Path(folder)))
        case = outcome.case
        ratios.append(outcome.seconds / case.best_s)
        if outcome.seconds > case.limit_s:
            late += 1
            print(  # noqa: T201 -- this is a command
                f"{seed}: {case}: {outcome.seconds:.1f} s, best {case.best_s:.1f}, limit "
                f"{case.limit_s:.1f}; {outcome.evaluations} evaluations, {outcome.jumps_back} back",
                flush=True,
            )
    median = statistics.median(ratios)
    print(f"{late} of {len(ratios)} are late; the median is {median:.3f} times the best.")  # noqa: T201
    return int(bool(late))


if __name__ == "__main__":
    sys.exit(main())

"""`python -m tests.simulation.explorer`: explore all scenes, or one, as deep as the time allows."""

import argparse
import os
import sys

from tests.simulation.explorer import mutants
from tests.simulation.explorer.scenes import SCENES
from tests.simulation.explorer.search import explore


def main() -> int:
    """Return 0 if every rule held or, with --mutants, if every mistake was found."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.simulation.explorer", description=__doc__
    )
    parser.add_argument("--depth", type=int, default=99, help="most moves from the initial state")
    parser.add_argument("--seconds", type=float, default=20.0, help="time for each scene")
    parser.add_argument("--scene", choices=sorted(SCENES), help="explore only this scene")
    parser.add_argument(
        "--mutants", action="store_true", help="plant mistakes and show what finds them"
    )
    parser.add_argument(
        "--jobs", type=int, default=os.cpu_count() or 1, help="processes, with --mutants"
    )
    arguments = parser.parse_args()
    if arguments.mutants:
        return min(1, mutants.show(arguments.seconds, arguments.jobs))
    broken = 0
    for name in [arguments.scene] if arguments.scene else SCENES:
        result = explore(name, depth=arguments.depth, seconds=arguments.seconds)
        rate = result.states / max(result.seconds, 1e-9)
        end = "everything" if result.exhausted else f"depth {result.depth}"
        sys.stdout.write(
            f"{name:<24} {end:<12} {result.states:>9} states, {rate:.0f}/s"
            f"{': ' + result.broken if result.broken else ''}\n"
        )
        for move in result.moves:
            sys.stdout.write(f"    {move}\n")
        sys.stdout.flush()
        broken += bool(result.broken)
    return min(1, broken)


if __name__ == "__main__":
    sys.exit(main())

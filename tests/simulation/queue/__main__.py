"""Simulates weeks of studios of several sizes, and prints how fair and how fast the queue was."""

import argparse

from rich.console import Console

from tests.simulation.queue.figures import measure

STUDIOS = ("1x3", "2x3", "5x3", "30x3", "5x20", "30x20", "2x200", "30x200")


def main() -> None:
    """Read the arguments, simulate, and print the results."""
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.queue", description=__doc__)
    parser.add_argument("studios", nargs="*", default=STUDIOS, metavar="PEOPLExMACHINES")
    parser.add_argument("--days", type=int, default=7)
    parser.add_argument("--seed", type=int, default=0)
    chosen = parser.parse_args()
    for studio in chosen.studios:
        people, machines = map(int, studio.split("x"))
        one = measure(people, machines, chosen.days, chosen.seed)
        Console(width=200).print(
            f"{people:2} people, {machines:3} machines, {one.tasks:9,} tasks: "
            f"shares within {one.share_error:.1%}, small jobs within {one.small_jobs:.1f} frames, "
            f"longest wait {one.longest_wait_s / 60:.0f} min, loading {one.loading:.1%}, "
            f"in range {one.hits:.0%} (width {one.width:.1f}), unmeasured {one.rough_hits:.0%}",
        )


if __name__ == "__main__":
    main()

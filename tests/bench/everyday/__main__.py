"""Times the everyday actions with a small project and one ten times as large; worst first."""

import argparse
import tempfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from rich.console import Console
from rich.table import Column, Table

from tests.bench.everyday import command, library, page, panel
from tests.bench.everyday.project import Project, Size
from tests.bench.everyday.stopwatch import REST_S, Stopwatch, Times

GROWTH = 10
WAYS = {"command": command, "library": library, "page": page, "panel": panel}
"""The panel is last, since it edits the long shot."""


def measure(size: Size, ways: Sequence[str], rest_s: float) -> Times:
    stopwatch = Stopwatch(rest_s)
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-everyday-") as folder:
        project = Project(Path(folder), size)
        project.create_files()
        with project.running_node():
            project.render()
            for name, way in WAYS.items():
                if name in ways:
                    way.measure(project, partial(stopwatch.timed, name))
    return stopwatch.taken


def table(small: Times, large: Times) -> Table:
    figures = ("small, s", "large, s", "ratio", "processor: small, s", "large, s")
    rows = Table("action", "way", *(Column(one, justify="right") for one in figures), box=None)
    for way, action in sorted(large, key=large.__getitem__, reverse=True):
        few, many = small[way, action], large[way, action]
        rows.add_row(
            action, way, f"{few.seconds:.2f}", f"{many.seconds:.2f}",
            f"{many.seconds / few.seconds:.1f}",
            f"{few.processor_s:.2f}", f"{many.processor_s:.2f}",
        )  # fmt: skip
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.bench.everyday", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=WAYS, default=[*WAYS])
    parser.add_argument("--size", type=float, default=1, help="a factor for both projects")
    parser.add_argument("--rest", type=float, default=REST_S, help="seconds between actions")
    chosen = parser.parse_args()
    console = Console(width=120, highlight=False)
    times = []
    for name, factor in (("Small", 1), ("Large", GROWTH)):
        size = Size().times(chosen.size * factor)
        console.print(f"{name}: {size}")
        times.append(measure(size, chosen.only, chosen.rest))
    console.print(table(*times))


if __name__ == "__main__":
    main()

"""`python -m tests.random_scenes`: does the farm make the same files as `blender -a`?

`--seeds N [--first S]` renders many random scenes, `--seed S` one. The files of scenes that differ
stay in the folder.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
import tempfile
from collections import Counter
from pathlib import Path

from tests.random_scenes.comparison import Result, Verdict, compare
from tests.random_scenes.rendering import VERSIONS, running_farm


def main() -> int:
    """Compare the scenes that the arguments name; return 0 if none differs in silence."""
    parser = argparse.ArgumentParser(prog="python -m tests.random_scenes", description=__doc__)
    parser.add_argument("--seeds", type=int, default=20, help="number of seeds")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seed", type=int, nargs="+", help="only these seeds")
    parser.add_argument("--blender", choices=VERSIONS, default=VERSIONS[0])
    parser.add_argument("--folder", type=Path, help="a new folder; default: a temporary one")
    arguments = parser.parse_args()
    seeds = arguments.seed or range(arguments.first, arguments.first + arguments.seeds)
    folder = arguments.folder or Path(tempfile.mkdtemp(prefix="flamenco-p2p-random-"))
    return asyncio.run(_compare(arguments.blender, list(seeds), folder.absolute()))


async def _compare(version: str, seeds: list[int], folder: Path) -> int:
    counts: Counter[Verdict] = Counter()
    async with running_farm(folder / "nodes") as farm:
        async for result in compare(version, seeds, folder, farm):
            counts[result.verdict] += 1
            if result.verdict is not Verdict.EQUAL:
                _print_result(result, version)
    _print(f"Blender {version}: {', '.join(f'{n} {one.value}' for one, n in counts.items())}")
    if counts.keys() - {Verdict.EQUAL}:
        _print(f"Their files are in {folder}.")
    return 0 if counts.keys() <= {Verdict.EQUAL, Verdict.SAID} else 1


def _print_result(result: Result, version: str) -> None:
    _print(f"\nseed {result.seed}: {result.verdict.value}: {result.parts}")
    _print(result.details)
    _print(f"repeat: python -m tests.random_scenes --blender {version} --seed {result.seed}")


def _print(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())

"""`python -m tests.trials.random_scenes`: does the farm make the same files as `blender -a`?

`--seeds N [--first S]` renders many random scenes, `--seed S` one. The files of scenes that differ
stay in the folder.
"""

import argparse
import asyncio
import os
import sys
import tempfile
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

from tests.support.forked_blender import forking_in_path, stand_ins_for_embedded, using_embedded
from tests.support.forked_nodes import STARTER, starter
from tests.trials.random_scenes.comparison import BATCH, Result, Verdict, compare
from tests.trials.random_scenes.rendering import VERSIONS, running_farm


def main() -> int:
    """Compare the scenes that the arguments name; return 0 if none differs in silence."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.trials.random_scenes", description=__doc__
    )
    parser.add_argument("--seeds", type=int, default=20, help="number of seeds")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seed", type=int, nargs="+", help="only these seeds")
    parser.add_argument(
        "--blender", choices=VERSIONS, default=VERSIONS[0], help="5: this Python's wheel"
    )
    parser.add_argument("--folder", type=Path, help="a new folder; default: a temporary one")
    parser.add_argument("--forked", action="store_true", help="fork Blenders and nodes: faster")
    arguments = parser.parse_args()
    seeds = arguments.seed or range(arguments.first, arguments.first + arguments.seeds)
    folder = arguments.folder or Path(tempfile.mkdtemp(prefix="flamenco-p2p-random-"))
    with ExitStack() as stack:
        if arguments.forked:
            stack.enter_context(forking_in_path())
            stack.enter_context(using_embedded(stack.enter_context(stand_ins_for_embedded())))
            os.environ[STARTER] = stack.enter_context(starter())
        return asyncio.run(_compare(arguments.blender, list(seeds), folder.absolute()))


async def _compare(version: str, seeds: list[int], folder: Path) -> int:
    counts: Counter[Verdict] = Counter()
    async with running_farm(folder / "nodes") as farm:
        async for result in compare(version, seeds, folder, farm):
            counts[result.verdict] += 1
            if result.verdict is not Verdict.EQUAL:
                _print_result(result, version)
            if not counts.total() % BATCH:
                _print(f"{counts.total()} of {len(seeds)} scenes are compared.")
    _print(f"Blender {version}: {', '.join(f'{n} {one.value}' for one, n in counts.items())}")
    if counts.keys() - {Verdict.EQUAL}:
        _print(f"Their files are in {folder}.")
    return 0 if counts.keys() <= {Verdict.EQUAL, Verdict.SAID} else 1


def _print_result(result: Result, version: str) -> None:
    _print(f"\nseed {result.seed}: {result.verdict.value}: {result.parts}")
    _print(result.details)
    _print(f"repeat: python -m tests.trials.random_scenes --blender {version} --seed {result.seed}")


def _print(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())

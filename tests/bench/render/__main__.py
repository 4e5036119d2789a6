"""Compares the farm with Blender alone: `flamenco-p2p submit` against `blender -a`.

Each time runs from the start of the command until the last frame is in its folder. Without names,
all shots are measured: the farm has its defaults, and its files must have Blender's pixels. The
other cases use a plain scene, and run only if they are named.

The exit status is 1 if a shot could not be measured, or if its files differ.
"""

import argparse
import asyncio
import sys
import tempfile
from pathlib import Path

from rich.console import Console

from tests.bench.render import cases, program, shots
from tests.bench.render.shot_files import SHOTS, ShotFiles

SHOT_REPEATS, CASE_REPEATS = 1, 6


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("names", nargs="*", help=f"shots: {', '.join(SHOTS)}; cases: {', '.join(cases.CASES)}")
    add("--blender", type=Path, help="the program for both sides; default: Debian's newest")
    add(
        "--nodes", type=int, choices=(1, 2), default=1,
        help="2: for shots, each node has one core, and so has Blender alone",
    )  # fmt: skip
    add("--repeats", type=int, help=f"default: {SHOT_REPEATS} of a shot, {CASE_REPEATS} of a case")
    add("--seconds", type=float, default=60, help="how long a shot takes alone; default: 60")
    add("--frames", type=int, help="render so many frames, however long they take")
    add("--size", type=float, default=1, help="scales the shots' meshes, textures and pictures")
    add(
        "--give-up", type=float, default=3, metavar="RATIO",
        help="cancel a shot's job after so many times Blender's time, plus 30 s; default: 3",
    )  # fmt: skip
    add("--keep", type=Path, metavar="FOLDER", help="keep and reuse shots, speeds and shaders")
    add("--prepare", action="store_true", help="only generate and calibrate shots, for --keep")
    options = parser.parse_args()
    if unknown := [name for name in options.names if name not in (*SHOTS, *cases.CASES)]:
        parser.error(f"neither a shot nor a case: {', '.join(unknown)}")
    if options.prepare and not options.keep:
        parser.error("--prepare needs --keep")
    return options


async def compare(folder: Path, options: argparse.Namespace) -> bool:
    """Print the figures; return whether all shots were measured, with the right files."""
    console = Console(width=130, highlight=False, markup=False)
    kept = (options.keep or folder / "kept").absolute()
    blender = program.put_on_path(options.blender, folder / "bin", kept / "shaders")
    version = program.version_of(blender)
    console.print(version)
    names = options.names or SHOTS
    is_complete = True
    if some := [name for name in names if name in SHOTS]:
        files = ShotFiles(kept / f"{version} at size {options.size:g}", options.size)
        plan = shots.Plan(
            options.nodes, options.repeats or SHOT_REPEATS, options.seconds, options.frames,
            options.give_up,
        )  # fmt: skip
        if options.prepare:
            return await shots.prepare(some, files, plan, console)
        is_complete = await shots.compare(some, files, plan, folder, console)
    if some := [name for name in names if name in cases.CASES]:
        options.repeats = options.repeats or CASE_REPEATS
        await cases.compare(some, options, console)
    return is_complete


def main() -> None:
    options = read_options()
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-render-") as place:
        sys.exit(0 if asyncio.run(compare(Path(place), options)) else 1)


if __name__ == "__main__":
    main()

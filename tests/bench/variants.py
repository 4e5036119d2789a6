"""Compares `submit --still --each camera=all --each variant=all` with twelve `blender -b`.

The pictures must be equal. The times are those of `render`; on one node, the goal is a ratio of 1.
"""

import argparse
import asyncio
import statistics
import sys
import tempfile
import time
from contextlib import AsyncExitStack
from pathlib import Path

from PIL import Image
from rich.console import Console

from tests.bench.many_workers import farm_of
from tests.bench.render import Time, in_turns, run, until_idle

SCENE = Path(__file__).parents[1] / "support/projects/variant_scene.py"
SCRIPT = ("--python-exit-code", "1", "--python", str(SCENE), "--")
NAMES = [f"{c}_{v}" for v in ("red", "night", "props", "plain") for c in ("Front", "Side", "Top")]
EACH = ("--still", "--each", "camera=all", "--each", "variant=all")


def pictures(folder: Path) -> dict[str, bytes]:
    """Return the pixels of the pictures below a folder, by the first name in their paths."""
    found = {}
    for path in folder.rglob("*.png"):
        with Image.open(path) as picture:
            found[path.relative_to(folder).parts[0].removesuffix(".png")] = picture.tobytes()
    return found


async def compare(folder: Path, options: argparse.Namespace) -> None:
    file, console = folder / "chair.blend", Console()
    await run("blender", "-b", "--factory-startup", *SCRIPT, "make", file, options.pixels)

    async def alone(_: int) -> Time:
        began_s = time.time()
        for name in NAMES:
            await run("blender", "-b", file, *SCRIPT, "render", folder / "alone", name)
        return Time(time.time() - began_s, 0)

    async def farm(number: int) -> Time:
        output, began_s = folder / f"farm{number}", time.time()
        submit = Path(sys.executable).with_name("flamenco-p2p"), "submit", file, *EACH
        await run(*submit, "--data-dir", nodes[0].folder, "--output", output)
        await until_idle(nodes)
        if pictures(output / "chair") != pictures(folder / "alone"):
            raise RuntimeError("The farm's pictures differ from Blender's.")
        return Time(max(path.stat().st_ctime for path in output.rglob("*.png")) - began_s, 0)

    async with AsyncExitStack() as stack:
        nodes = await farm_of(options.nodes, folder, stack, worker=True)
        await until_idle(nodes)
        times = await in_turns("Blender alone, farm", options.repeats, alone, farm, console)
    alone_s, farm_s = (statistics.median(one.whole_s for one in some) for some in times)
    console.print(f"{len(NAMES)} equal pictures; farm / Blender alone: {farm_s / alone_s:.2f}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    for option, default in (("--nodes", 1), ("--repeats", 3), ("--pixels", 512)):
        parser.add_argument(option, type=int, default=default)
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-variants-") as place:
        asyncio.run(compare(Path(place), parser.parse_args()))

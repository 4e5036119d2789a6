"""Compares the farm with Blender alone in cases that shots do not show, on a plain scene.

Both render the same frames of the same file, in turns, and each one begins every other round: so
a machine that becomes slower, or that others use, slows down both. The ratio is that of the
medians; the spread is the lowest and the highest ratio of a single round. With a wide spread, use
more rounds (`--repeats`). *Quickest* compares the best time of each, which others have disturbed
least. *Not rendering* is each time without the render times that Blender has written into the
frames. It only means something while one frame is rendered at a time.

Each job has a file of its own. After a job, a Blender waits for the next one; `first-submit` closes
it before.

`image` and `adaptive-image` render one frame with `submit --still`. They give each of two nodes one
core, and Blender alone one.

Only `twos` and `no-holds` look for holds, and their frames must be equal. `no-holds` has none, and
its first time is that of the farm with `--no-holds`. Two turns differ by more than its goal allows,
so two farms render at the same time, on a core each, and keep swapping their cores.
"""

import argparse
import asyncio
import itertools
import shutil
import statistics
import tempfile
import time
from collections.abc import Sequence
from contextlib import AsyncExitStack
from pathlib import Path
from typing import NamedTuple

from rich.console import Console
from rich.table import Table

from flamenco_p2p.system.background import background
from tests.bench.many_workers import farm_of
from tests.bench.own_node import OwnNode, on_core
from tests.bench.render.timing import (
    PROGRAM,
    Measurement,
    Time,
    in_turns,
    pictures,
    run,
    until_idle,
)

SCENES = Path(__file__).with_name("plain_scene.py")
LOOK_EVERY_S = 5.0  # seldom, as each look takes time from the frames
SWAP_EVERY_S = 0.5


class Case(NamedTuple):
    """A scene of `plain_scene`, and how many of its frames to render."""

    scene: str
    frame_s: float
    frames: int
    goal: str
    is_pinned: bool = False
    options: Sequence[str] = ("--no-holds",)  # the scenes stand still after frame 100


FIRST_SUBMIT = "first-submit"
NO_HOLDS = "no-holds"
CASES = {
    "10ms": Case("plain", 0.01, 1000, "1.3"),
    "70ms": Case("plain", 0.07, 250, "1.1"),
    "image": Case("plain", 60, 1, "0.6", is_pinned=True, options=["--still"]),
    "adaptive-image": Case("adaptive", 60, 1, "0.6", is_pinned=True, options=["--still"]),
    "twos": Case("twos", 2, 48, "0.56", options=["--holds"]),
    NO_HOLDS: Case("plain", 1, 30, "1.02", options=["--holds"], is_pinned=True),
    "submit": Case("plain", 0.1, 1, "+0.25 s"),
    FIRST_SUBMIT: Case("plain", 0.1, 1, "+0.25 s"),
}


async def side_by_side(
    file: Path, case: Case, repeats: int, stack: AsyncExitStack, console: Console
) -> tuple[list[Time], list[Time]]:
    """Measure a farm without holds and one with them; return the times of each round."""
    nodes = [OwnNode(file.with_name(f"node{core}"), worker=True, core=core) for core in (0, 1)]
    for node in nodes:
        stack.push_async_callback(node.stop)
        await node.start()
        await warm_up(file, case, [node], f"first-{node.folder.name}")

    async def swap_cores() -> None:
        for turn in itertools.count():
            for number, node in enumerate(nodes):
                node.move_to((turn + number) % 2)
            await asyncio.sleep(SWAP_EVERY_S)

    rounds = []
    async with background(swap_cores()):
        for number in range(repeats):
            one, other = nodes[:: -1 if number % 2 else 1]
            without = on_farm(file, case._replace(options=["--no-holds"]), [one], stem="alone")
            both = await asyncio.gather(without(number), on_farm(file, case, [other])(number))
            console.print(f"{NO_HOLDS}: {both[0].whole_s:.2f} s, {both[1].whole_s:.2f} s")
            rounds.append(both)
    return [one for one, _ in rounds], [other for _, other in rounds]


def table_row(name: str, case: Case, alone: list[Time], farm: list[Time]) -> Sequence[str]:
    """Return the medians and their ratio; or their difference, if that is the goal."""
    is_difference = case.goal.startswith("+")
    (alone_s, alone_rest_s), (farm_s, farm_rest_s) = (
        zip(*alone, strict=True),
        zip(*farm, strict=True),
    )
    one, other = statistics.median(alone_s), statistics.median(farm_s)

    def compared(alone: float, farm: float) -> float:
        return farm - alone if is_difference else farm / alone

    text = "{:+.2f} s" if is_difference else "{:.3f}"
    rounds = [*map(compared, alone_s, farm_s)]
    spread = f"{text.format(min(rounds))} to {text.format(max(rounds))}"
    times = f"{one:.2f} s", f"{other:.2f} s", text.format(compared(one, other))
    best = text.format(compared(min(alone_s), min(farm_s)))
    rest = ", ".join(f"{statistics.median(each):.2f} s" for each in (alone_rest_s, farm_rest_s))
    return name, str(case.frames), *times, spread, best, case.goal, "" if case.is_pinned else rest


def with_blender(file: Path, frames: int, prefix: Sequence[str]) -> Measurement:
    """Return a measurement: render frames with `blender -a`."""

    async def measure(number: int) -> Time:
        output, began_s = file.with_name(f"alone{number}"), time.time()
        await run(*prefix, "blender", "-b", file, "-o", output / "####", "-e", frames, "-a")
        ended_s = max(path.stat().st_ctime for path in output.iterdir())
        return Time.of(ended_s - began_s, output.iterdir())

    return measure


def on_farm(
    file: Path, case: Case, nodes: Sequence[OwnNode], *, is_first: bool = False, stem: str = "farm"
) -> Measurement:
    """Return a measurement: submit a new copy of a file to the first node."""
    frames = case.frames

    async def measure(number: int) -> Time:
        copy = Path(shutil.copy(file, file.with_name(f"{stem}{number}.blend")))
        output = copy.with_suffix("")
        if is_first:
            close_blenders(nodes[0])
            await until_idle(nodes)
        began_s = time.time()
        await run(
            *(PROGRAM, "submit", copy, "--frames", f"1-{frames}", "--way", "peer"),
            *("--data-dir", nodes[0].folder, "--output", output, *case.options),
        )
        await until_idle(nodes, pause_s=LOOK_EVERY_S if frames > 1 else 1)
        delivered = [path.stat().st_ctime for path in output.rglob("*.png")]  # of their renaming
        if len(delivered) != frames:
            raise RuntimeError(f"{len(delivered)} of {frames} frames are in {output}.")
        return Time.of(max(delivered) - began_s, output.rglob("*.png"))

    return measure


async def warm_up(file: Path, case: Case, nodes: Sequence[OwnNode], stem: str = "first") -> None:
    """Render a quick frame, so that the nodes load their parts."""
    await until_idle(nodes)
    quick = case._replace(frames=1, options=[*case.options, "--override", "samples=1"])
    await on_farm(file, quick, nodes, stem=stem)(0)


def close_blenders(node: OwnNode) -> None:
    """End the Blenders that wait for a node's next job."""
    for child in node.children():
        if "blender" in child.name():
            child.kill()


async def compare_case(
    name: str, folder: Path, options: argparse.Namespace, console: Console
) -> Sequence[str]:
    """Return the table row of one of `CASES`, measured with new nodes."""
    case, file = CASES[name], folder / "scene.blend"
    case = case._replace(frames=options.frames or case.frames)
    is_pinned = case.is_pinned
    prefix = on_core(0) if is_pinned else ()
    await run(
        *(*prefix, "blender", "-b", "--factory-startup", "--python-exit-code", 1),
        *("--python", SCENES, "--", file, case.scene, case.frame_s),
    )
    async with AsyncExitStack() as stack:
        if name == NO_HOLDS:
            times = await side_by_side(file, case, options.repeats, stack, console)
        else:
            count = 2 if is_pinned else options.nodes
            nodes = await farm_of(count, folder, stack, worker=True, is_pinned=is_pinned)
            await warm_up(file, case, nodes)
            alone = with_blender(file, case.frames, prefix)
            farm = on_farm(file, case, nodes, is_first=name == FIRST_SUBMIT)
            times = await in_turns(name, options.repeats, alone, farm, console)
        if "--holds" in case.options and pictures(folder / "alone0") != pictures(folder / "farm0"):
            raise RuntimeError("The frames differ.")
        return table_row(name, case, *times)


async def compare(names: list[str], options: argparse.Namespace, console: Console) -> None:
    """Print a table with both times for each case."""
    table = Table(
        *("scene", "frames", "Blender alone", "farm", "ratio or difference", "spread"),
        *("quickest", "goal", "not rendering"),
        box=None,
    )
    for name in names:
        with tempfile.TemporaryDirectory(prefix="flamenco-p2p-render-") as place:
            table.add_row(*await compare_case(name, Path(place), options, console))
    console.print(table)

"""Compares this commit with an earlier one: `python -m tests.bench.earlier_commit COMMIT`.

Both are installed from their wheels, and each runs one node. In each round, both farms and
`blender -a` render the same short frames, and another of the three begins. A farm's time runs from
the start of `submit --wait` to its end. Ratios are medians of those of each round. A node's
processor time and memory are without its children; unlike the time, they mean something on a
machine that others use.
"""

from __future__ import annotations

import argparse
import asyncio
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from pathlib import Path
from subprocess import DEVNULL, STDOUT
from typing import NamedTuple

import psutil
from rich.console import Console
from rich.table import Table

from flamenco_p2p.system.node_search import read_address
from tests.bench.render import QUIET_S, SCENES, run
from tests.software.installations import build_wheel, install

ALONE = "blender -a"
START_WITHIN_S = 60.0
Render = Callable[[Path], Awaitable[None]]


class InstalledNode(NamedTuple):
    program: Path
    folder: Path
    process: psutil.Process

    def cpu_s(self) -> float:
        return float(sum(self.process.cpu_times()[:2]))


async def installed_node(commit: str, folder: Path, stack: AsyncExitStack) -> InstalledNode:
    """Start the command itself, as its way to start is a part of what is measured."""
    wheel = await asyncio.to_thread(build_wheel, commit, folder / "source")
    package = await asyncio.to_thread(install, wheel, folder / "environment")
    await run(sys.executable, "-m", "compileall", "-q", package)
    program, data = folder / "environment" / "bin" / "flamenco-p2p", folder / "node"
    options = ("--data-dir", data, "--solo", "--host", "127.0.0.1", "--port", "0")
    process = await asyncio.create_subprocess_exec(program, *options, stdout=DEVNULL, stderr=STDOUT)
    stack.push_async_callback(process.wait)
    stack.callback(process.terminate)
    async with asyncio.timeout(START_WITHIN_S):
        while not read_address(data):  # noqa: ASYNC110 -- another process
            await asyncio.sleep(0.2)
    return InstalledNode(program, data, psutil.Process(process.pid))


def on_farm(node: InstalledNode, frames: int) -> Render:
    options = ("--wait", "--frames", f"1-{frames}", "--data-dir", node.folder, "--output")
    return lambda file: run(node.program, "submit", file, *options, file.with_suffix(""))


def with_blender(frames: int) -> Render:
    return lambda file: run(
        "blender", "-b", file, "-o", file.with_suffix("") / "####", "-e", frames, "-a"
    )


async def compare(folder: Path, options: argparse.Namespace, console: Console) -> None:
    scene = folder / "scene.blend"
    await run(
        *("blender", "-b", "--factory-startup", "--python-exit-code", 1),
        *("--python", SCENES, "--", scene, "plain", options.frame_s),
    )
    async with AsyncExitStack() as stack:
        nodes = {
            commit: await installed_node(commit, folder / str(at), stack)
            for at, commit in enumerate((options.commit, "HEAD"))
        }
        renders = {name: on_farm(node, options.frames) for name, node in nodes.items()}
        renders[ALONE] = with_blender(options.frames)
        names = [*renders]
        seconds: dict[str, list[float]] = {name: [] for name in names}
        used_s: dict[str, list[float]] = {name: [] for name in nodes}
        for number in range(options.repeats + 1):  # the first round loads the nodes' parts
            for at in range(number, number + len(names)):
                name = names[at % len(names)]
                copy = Path(shutil.copy(scene, folder / f"shot-{number}-{at}.blend"))
                await asyncio.sleep(QUIET_S)
                node = nodes.get(name)
                cpu_s, began_s = node.cpu_s() if node else 0, time.perf_counter()
                await renders[name](copy)
                seconds[name].append(time.perf_counter() - began_s)
                if node:
                    used_s[name].append(node.cpu_s() - cpu_s)
            console.print(", ".join(f"{name}: {seconds[name][-1]:.2f} s" for name in names))
        table = Table("commit", f"ratio to {ALONE}", "spread", "node's time", "memory", box=None)
        for name, node in nodes.items():
            ratios = [one / alone for one, alone in zip(seconds[name], seconds[ALONE], strict=True)]
            del ratios[0]
            table.add_row(
                name, f"{statistics.median(ratios):.3f}", f"{min(ratios):.3f} to {max(ratios):.3f}",
                f"{statistics.median(used_s[name][1:]):.2f} s",
                f"{node.process.memory_info().rss / 2**20:.0f} MiB",
            )  # fmt: skip
        console.print(table)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    parser.add_argument("--repeats", type=int, default=6)
    parser.add_argument("--frames", type=int, default=24)
    parser.add_argument("--frame-s", type=float, default=0.6, help="seconds of each frame")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-commits-") as place:
        asyncio.run(compare(Path(place), options, Console(width=120)))


if __name__ == "__main__":
    main()

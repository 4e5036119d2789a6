"""Measures what the program takes of the machine while nothing happens, and to start."""

import argparse
import asyncio
import statistics
import sys
import tempfile
import time
from collections.abc import Iterable
from contextlib import AsyncExitStack
from pathlib import Path

import psutil
from rich.console import Console

from tests.bench.figures import Figure, show
from tests.bench.many_workers import farm_of
from tests.bench.own_node import OwnNode, python_environment

WIDTH = 130
GOALS = {1: "< 0.3 %", 3: "< 0.5 %"}  # by nodes in the farm
REPORT = "import atexit, sys, time; atexit.register(lambda: print(time.process_time())); "
IMPORT = REPORT + "import aiohttp"
COMMAND = REPORT + "from flamenco_p2p.cli import main; main()"


async def processor_s(code: str, *arguments: str) -> float:
    """Run Python code in a new process; return the processor time that it took."""
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", code, *arguments,
        stdout=asyncio.subprocess.PIPE, env=python_environment(),
    )  # fmt: skip
    output, _ = await process.communicate()
    return float(output.split()[-1])


async def starts(folder: Path, repeats: int) -> Iterable[Figure]:
    """Compare the start of a node and of a command with Python that imports aiohttp."""
    node = OwnNode(folder / "one")
    imports, commands, nodes = [], [], []
    await node.start()  # compiles the source, and creates the farm
    await node.stop()
    for _ in range(repeats):  # in turns, so that other load on the machine affects all
        await node.start()
        nodes.append(node.cpu_s())
        commands.append(await processor_s(COMMAND, "--manager", node.url, "status"))
        imports.append(await processor_s(IMPORT))
        await node.stop()
    bare_s = statistics.median(imports)
    return [
        Figure(
            what=what, unit="times", value=statistics.median(times) / bare_s, count=repeats,
            goal="≤ 2 times",
            how=f"processor time; 1 is a Python that imports aiohttp: {bare_s:.2f} s",
        )
        for what, times in (("start of a node", nodes), ("command `status`", commands))
    ]  # fmt: skip


async def idle(folder: Path, count: int, settle_s: float, seconds: float) -> Iterable[Figure]:
    """Measure a farm of `count` nodes without jobs."""
    async with AsyncExitStack() as stack:
        nodes = await farm_of(count, folder, stack)
        await asyncio.sleep(settle_s)
        began, before = time.perf_counter(), [node.cpu_s() for node in nodes]
        await asyncio.sleep(seconds)
        passed_s = time.perf_counter() - began
        shares = [
            100 * (node.cpu_s() - used) / passed_s for node, used in zip(nodes, before, strict=True)
        ]
    return [
        Figure(
            what="idle node", setting=f"{count} in the farm", unit="% of a core",
            value=max(shares), least=min(shares), count=count, goal=GOALS.get(count, ""),
            how="the manager; least: the one that uses least",
        )
    ]  # fmt: skip


async def memory(folder: Path, settle_s: float) -> Figure:
    """Measure the program itself, with a worker, in a new data folder."""
    node = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "flamenco_p2p.cli", "--data-dir", folder, "--solo",
        "--host", "127.0.0.1", "--port", "0", "--no-discovery",
        stdout=asyncio.subprocess.DEVNULL, env=python_environment(),
    )  # fmt: skip
    try:
        await asyncio.sleep(settle_s)
        resident_mib = psutil.Process(node.pid).memory_info().rss / 2**20
    finally:
        node.terminate()
        await node.wait()
    return Figure(what="memory of an idle node", unit="MiB", value=resident_mib, goal="62 MiB")


async def run(repeats: int, nodes: Iterable[int], settle_s: float, seconds: float) -> list[Figure]:
    """Measure the starts, then farms of these sizes."""
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-bench-") as folder:
        results = [*await starts(Path(folder), repeats)]
        results.append(await memory(Path(folder, "program"), settle_s))
        for count in nodes:
            results += await idle(Path(folder, str(count)), count, settle_s, seconds)
    return results


def main() -> None:
    """Measure, then print the results."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench.idle", description=__doc__)
    parser.add_argument("--starts", type=int, default=5, help="how often to start each program")
    parser.add_argument("--nodes", type=int, nargs="+", default=[1, 3], help="sizes of farms")
    parser.add_argument("--settle", type=float, default=45.0, help="seconds before measuring")
    parser.add_argument("--seconds", type=float, default=60.0, help="duration of a measurement")
    given = parser.parse_args()
    results = asyncio.run(run(given.starts, given.nodes, given.settle, given.seconds))
    show(results, Console(width=WIDTH))


if __name__ == "__main__":
    main()

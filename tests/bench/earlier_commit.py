"""Compares this commit with earlier ones: `python -m tests.bench.earlier_commit COMMIT…`.

Each is installed from its wheel, and runs one node with the default settings, alone in a network
namespace; that needs Linux and root. In each round, the farms and `blender -a` render the same
short frames, and another of them begins. A farm's time runs from the start of `submit --wait` to
its end. Ratios are medians of those of each round. Then the nodes rest; their wake-ups are the
context switches of all their threads. A node's processor time, memory and wake-ups are without its
children; unlike the time, they mean something on a machine that others use.
"""

import argparse
import asyncio
import re
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from subprocess import DEVNULL, STDOUT
from typing import NamedTuple

import psutil
from rich.console import Console
from rich.table import Table

from flamenco_p2p.common.machine.node_search import read_address
from tests.bench.render import QUIET_S, SCENES, run
from tests.integration.network.lab import namespaces
from tests.trials.software.installations import build_wheel, install

ALONE = "blender -a"
START_WITHIN_S = 60.0
# A network with a card, so that discovery runs; its cable leads nowhere.
NETWORK = (
    "link set lo up",
    "link add eth0 type veth peer name cable",
    "address add 192.168.77.2/24 dev eth0",
    "link set eth0 up",
    "link set cable up",
)
Render = Callable[[Path], Awaitable[None]]


class InstalledNode(NamedTuple):
    command: tuple[str, ...]  # runs the program in the node's network
    folder: Path
    process: psutil.Process

    def cpu_s(self) -> float:
        return float(sum(self.process.cpu_times()[:2]))

    def context_switches(self) -> dict[str, int]:
        """Return a count for each thread; psutil tells only that of the first one."""
        counts = {}
        for status in Path(f"/proc/{self.process.pid}/task").glob("*/status"):
            with suppress(OSError):  # the thread has just ended
                both_kinds = re.findall(r"ctxt_switches:\s*(\d+)", status.read_text())
                counts[status.parent.name] = sum(map(int, both_kinds))
        return counts


def own_network(stack: AsyncExitStack) -> tuple[str, ...]:
    """Make a network; return the beginning of a command line that runs in it."""
    (name,) = namespaces.make(["bench"])
    stack.callback(namespaces.remove, [name])
    namespaces.run("ip", "-netns", name, "-batch", "-", stdin=NETWORK)
    return "ip", "netns", "exec", name


async def installed_node(commit: str, folder: Path, stack: AsyncExitStack) -> InstalledNode:
    """Start the command itself, as its way to start is a part of what is measured."""
    wheel = await asyncio.to_thread(build_wheel, commit, folder / "source")
    package = await asyncio.to_thread(install, wheel, folder / "environment")
    await run(sys.executable, "-m", "compileall", "-q", package)
    program, data = folder / "environment" / "bin" / "flamenco-p2p", folder / "node"
    command = (*own_network(stack), str(program))
    process = await asyncio.create_subprocess_exec(
        *command, "--data-dir", data, stdout=DEVNULL, stderr=STDOUT
    )
    stack.push_async_callback(process.wait)
    stack.callback(process.terminate)
    async with asyncio.timeout(START_WITHIN_S):
        while not read_address(data):  # noqa: ASYNC110 -- another process
            await asyncio.sleep(0.2)
    return InstalledNode(command, data, psutil.Process(process.pid))


def on_farm(node: InstalledNode, frames: int) -> Render:
    options = ("--wait", "--frames", f"1-{frames}", "--data-dir", node.folder, "--output")
    return lambda file: run(*node.command, "submit", file, *options, file.with_suffix(""))


def with_blender(frames: int) -> Render:
    return lambda file: run(
        "blender", "-b", file, "-o", file.with_suffix("") / "####", "-e", frames, "-a"
    )


async def wake_ups_per_s(node: InstalledNode, seconds: float) -> float:
    before = node.context_switches()
    await asyncio.sleep(seconds)
    after = node.context_switches()
    return sum(count - before.get(thread, 0) for thread, count in after.items()) / seconds


async def compare(folder: Path, options: argparse.Namespace, console: Console) -> None:
    (project := folder / "project").mkdir()
    scene = project / "scene.blend"
    await run(
        *("blender", "-b", "--factory-startup", "--python-exit-code", 1),
        *("--python", SCENES, "--", scene, "plain", options.frame_s),
    )
    async with AsyncExitStack() as stack:
        nodes = {
            commit: await installed_node(commit, folder / str(at), stack)
            for at, commit in enumerate((*options.commits, "HEAD"))
        }
        for node in nodes.values() if options.shared else ():
            setting = ("settings", "shared_storage_path", project, "--data-dir", node.folder)
            await run(*node.command, *setting)
        renders = {name: on_farm(node, options.frames) for name, node in nodes.items()}
        renders[ALONE] = with_blender(options.frames)
        names = [*renders]
        seconds: dict[str, list[float]] = {name: [] for name in names}
        used_s: dict[str, list[float]] = {name: [] for name in nodes}
        for number in range(options.repeats + 1):  # the first round loads the nodes' parts
            for at in range(number, number + len(names)):
                name = names[at % len(names)]
                copy = Path(shutil.copy(scene, project / f"shot-{number}-{at}.blend"))
                await asyncio.sleep(QUIET_S)
                node = nodes.get(name)
                cpu_s, began_s = node.cpu_s() if node else 0, time.perf_counter()
                await renders[name](copy)
                seconds[name].append(time.perf_counter() - began_s)
                if node:
                    used_s[name].append(node.cpu_s() - cpu_s)
            console.print(", ".join(f"{name}: {seconds[name][-1]:.2f} s" for name in names))
        await asyncio.sleep(options.settle)
        at_rest = (wake_ups_per_s(node, options.seconds) for node in nodes.values())
        wake_ups = dict(zip(nodes, await asyncio.gather(*at_rest), strict=True))
        table = Table(
            "commit", f"ratio to {ALONE}", "spread", "processor for a frame", "memory at rest",
            "wake-ups at rest", box=None,
        )  # fmt: skip
        for name, node in nodes.items():
            ratios = [one / alone for one, alone in zip(seconds[name], seconds[ALONE], strict=True)]
            del ratios[0]
            table.add_row(
                name, f"{statistics.median(ratios):.3f}", f"{min(ratios):.3f} to {max(ratios):.3f}",
                f"{1000 * statistics.median(used_s[name][1:]) / options.frames:.1f} ms",
                f"{node.process.memory_info().rss / 2**20:.1f} MiB",
                f"{wake_ups[name]:.1f} a second",
            )  # fmt: skip
        console.print(table)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commits", nargs="+", metavar="commit")
    parser.add_argument("--repeats", type=int, default=6)
    parser.add_argument("--frames", type=int, default=24)
    parser.add_argument("--frame-s", type=float, default=0.6, help="seconds of each frame")
    parser.add_argument("--shared", action="store_true", help="render in a shared folder")
    parser.add_argument("--settle", type=float, default=60.0, help="seconds before the rest counts")
    parser.add_argument("--seconds", type=float, default=60.0, help="duration of the rest")
    options = parser.parse_args()
    if not namespaces.can_make_networks():
        parser.error("Network namespaces cannot be made here: needs Linux, root, `ip` and `nft`.")
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-commits-") as place:
        asyncio.run(compare(Path(place), options, Console(width=120)))


if __name__ == "__main__":
    main()

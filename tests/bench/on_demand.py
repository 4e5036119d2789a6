"""Tries machines on demand around a farm of three, all on this machine.

`provider`: a stand-in provider starts real nodes when 200 tasks wait. `crowd`: waves of temporary
nodes join, work and leave, each wave within a minute; most of them are simulated.
"""

import argparse
import asyncio
import itertools
import multiprocessing
import os
import sys
import tempfile
import time
import uuid
from collections.abc import Awaitable, Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any, NamedTuple

from aiohttp import web
from rich.console import Console

from flamenco_p2p import routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.ids import FarmId, NodeId, format_id
from tests.bench.callers import PretendedWorker, Submitter
from tests.bench.figures import Figure, from_times, show
from tests.bench.many_workers import WIDTH, farm_of
from tests.bench.own_node import OwnNode, python_environment
from tests.bench.pretended_node import PretendedNode

LIMIT_S = 600.0
JOINING_S, STAY_S = 20.0, 25.0  # a wave joins within the first time, and each node stays the second
FRAME_S = 5.0


class RealNodes:
    """Starts temporary nodes as processes, and ends those that are left."""

    def __init__(self, folder: Path, stack: AsyncExitStack) -> None:
        self._folder = folder
        self._numbers = itertools.count(1)
        self.processes: list[asyncio.subprocess.Process] = []
        stack.push_async_callback(self._kill)

    async def start(self, join: str) -> asyncio.subprocess.Process:
        name = f"real-{next(self._numbers)}"
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "flamenco_p2p.cli", "--temporary", "--name", name, "--join", join,
            "--host", "127.0.0.1", "--port", "0", "--no-discovery",
            "--data-dir", str(self._folder / name),
            env=python_environment(),
            stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL,
        )  # fmt: skip
        self.processes.append(process)
        return process

    async def _kill(self) -> None:
        for process in self.processes:
            with suppress(ProcessLookupError):
                process.kill()
            await process.wait()


async def until(condition: Callable[[], Awaitable[Any]]) -> None:
    async with asyncio.timeout(LIMIT_S):
        while not await condition():  # noqa: ASYNC110 -- other processes
            await asyncio.sleep(0.5)


async def submit(node: OwnNode, tasks: int, seconds: int) -> str:
    submitter = Submitter(node.url)
    settings = {"message": "bench", "sleep_duration_seconds": seconds, "sleep_repeats": tasks}
    job = await submitter.submit("echo-sleep-test", settings)
    submitter.close()
    return str(job["id"])


async def is_forgotten(farm: FarmClient) -> bool:
    return (
        len((await farm.call(routes.GET_CLUSTER)).nodes) == 3
        and not (await farm.call(routes.FETCH_PROVIDER)).running
    )


async def provider(folder: Path, stack: AsyncExitStack, most: int) -> list[Figure]:
    """Measure a job of 200 tasks for which the farm has no machine of its own."""
    nodes, real = await farm_of(3, folder, stack), RealNodes(folder, stack)
    farm = await stack.enter_async_context(FarmClient(nodes[1].url))

    async def start_machines(request: web.Request) -> web.Response:
        message = await request.json()
        Console().print(f"{message['machines']} for {message['duration_s']} s: {message['reason']}")
        for _ in range(message["machines"]):
            await real.start(message["join"][0])
        return web.Response()

    app = web.Application()
    app.router.add_post("/", start_machines)
    runner = web.AppRunner(app)
    await runner.setup()
    stack.push_async_callback(runner.cleanup)
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    limits = {"max_machines": most, "finish_within": "1m", "cooling_time": "10s"}
    await farm.call(
        routes.CHANGE_SETTINGS, body={f"provider.{key}": value for key, value in limits.items()}
    )
    address = f"http://127.0.0.1:{runner.addresses[0][1]}/"
    await farm.send(
        routes.SET_PROVIDER, body={"address": address, "node": (await farm.needed_files([])).node}
    )
    job = await submit(nodes[1], 200, 2)

    async def is_done() -> bool:
        return (await farm.call(routes.FETCH_JOB, job)).status == "completed"

    await until(is_done)
    done_s = time.perf_counter()
    async with asyncio.timeout(LIMIT_S):
        statuses = [await process.wait() for process in real.processes]
    await until(lambda: is_forgotten(farm))
    return [
        Figure(what="machines started", unit="", value=len(statuses), goal=f"at most {most}"),
        Figure(what="ended with an error", unit="", value=sum(map(bool, statuses)), goal="0"),
        Figure(
            what="work done → all gone", unit="s", value=time.perf_counter() - done_s, goal="300 s"
        ),
    ]


class Visit(NamedTuple):
    """A simulated machine, which comes after `delay_s`."""

    name: str
    node: NodeId
    delay_s: float


async def work(visit: Visit, url: str, times: list[float]) -> None:
    """Do tasks as a simulated machine's worker; note how long each assignment takes."""
    await asyncio.sleep(visit.delay_s + 1)
    worker, end_s = PretendedWorker(url, visit.name), time.perf_counter() + STAY_S
    await worker.arrive(is_temporary=True, node=format_id(visit.node))
    while (began_s := time.perf_counter()) < end_s:
        task = await worker.wait_for_task()
        times.append(time.perf_counter() - began_s)
        await worker.go_on(task, FRAME_S * (task["name"] != "echo"))
        await worker.complete(task)
    await worker.leave()


def run_nodes(visits: list[Visit], farm: FarmId, port: int) -> None:
    """Run the nodes of simulated machines, in a process apart from the one that measures."""

    async def one(visit: Visit, group: asyncio.TaskGroup) -> None:
        await asyncio.sleep(visit.delay_s)
        node = PretendedNode(visit.name, visit.node, farm, port)
        group.create_task(node.run())
        await node.joined.wait()
        await asyncio.sleep(STAY_S + FRAME_S)
        node.leave()

    async def all_of_them() -> None:
        async with asyncio.timeout(LIMIT_S), asyncio.TaskGroup() as group:
            for visit in visits:
                group.create_task(one(visit, group))

    os.nice(10)  # they stand for other machines
    asyncio.run(all_of_them())


async def crowd(
    folder: Path, stack: AsyncExitStack, count: int, reals: int, waves: int
) -> list[Figure]:
    """Measure the farm during and after each wave."""
    nodes, real = await farm_of(3, folder, stack), RealNodes(folder, stack)
    farm = await stack.enter_async_context(FarmClient(nodes[0].url))
    view, results = await farm.call(routes.GET_CLUSTER), []
    url, farm_id = view.manager.url.rstrip("/"), FarmId(uuid.UUID(view.farm_id).bytes)
    apart = stack.enter_context(ProcessPoolExecutor(1, multiprocessing.get_context("spawn")))
    await submit(nodes[0], waves * count * round((JOINING_S + STAY_S) / FRAME_S), round(FRAME_S))

    async def visit_really() -> None:
        process = await real.start(nodes[1].url)
        await asyncio.sleep(JOINING_S + STAY_S)
        process.terminate()
        await process.wait()

    for wave in range(1, waves + 1):
        setting, began_s, times = f"wave {wave}", time.perf_counter(), list[float]()
        async with asyncio.TaskGroup() as group:
            visits = [
                Visit(f"cloud-{n}", NodeId(os.urandom(16)), JOINING_S * n / count)
                for n in range(count - reals)
            ]
            simulated = apart.submit(run_nodes, visits, farm_id, int(url.rpartition(":")[2]))
            for visit in visits:
                group.create_task(work(visit, url, times))
            for _ in range(reals):
                group.create_task(visit_really())
            await asyncio.sleep(JOINING_S + 4)
            at_once = len((await farm.call(routes.GET_CLUSTER)).nodes) - len(nodes)
        await asyncio.wrap_future(simulated)
        await until(lambda: is_forgotten(farm))
        after = await farm.call(routes.GET_CLUSTER)
        is_same = all(
            getattr(view, key) == getattr(after, key) for key in ("generation", "term", "voters")
        )
        results += [
            from_times("assignment", times, setting=setting, goal="100 ms"),
            *(
                Figure(what=what, setting=setting, unit=unit, value=value)
                for what, unit, value in (
                    ("temporary nodes at once", "", at_once),
                    ("first join → all forgotten", "s", time.perf_counter() - began_s),
                    ("changes of manager or voters", "", not is_same),
                    ("memory of the largest", "MiB", max(one.memory_mib() for one in nodes)),
                    ("log of the largest", "MiB", max(_mib(one, "raft.db*") for one in nodes)),
                )
            ),
        ]
    return results


def _mib(node: OwnNode, pattern: str) -> float:
    return sum(path.stat().st_size for path in node.folder.glob(pattern)) / 2**20


async def measure(chosen: argparse.Namespace) -> list[Figure]:
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-demand-") as folder:
        async with AsyncExitStack() as stack:
            if chosen.trial == "provider":
                return await provider(Path(folder), stack, chosen.real)
            return await crowd(Path(folder), stack, chosen.nodes, chosen.real, chosen.waves)


def main() -> None:
    """Read the arguments, measure, and print the results."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench.on_demand", description=__doc__)
    parser.add_argument("trial", choices=("provider", "crowd"))
    parser.add_argument("--nodes", type=int, default=200, help="in each wave")
    parser.add_argument("--real", type=int, default=4, help="how many nodes are processes")
    parser.add_argument("--waves", type=int, default=3)
    show(asyncio.run(measure(parser.parse_args())), Console(width=WIDTH))


if __name__ == "__main__":
    main()

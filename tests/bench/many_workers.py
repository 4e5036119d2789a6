"""Measures a farm of several nodes with many workers.

The nodes are processes on this machine; simulated workers are spread over them. A task takes
`--frame` seconds; with 0, workers complete tasks as fast as they can.
"""

import argparse
import asyncio
import math
import socket
import tempfile
import time
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

from rich.console import Console

from tests.bench.callers import PretendedWorker, Submitter
from tests.bench.figures import Figure, from_times, show
from tests.bench.own_node import OwnNode

SETTLE_S = 120.0
ARRIVE_AT_ONCE = 20
IDLE_S = 20.0
FASTEST = 2000  # tasks per second; more than this machine can do
WIDTH = 130
PEOPLE, TASKS_OF_A_JOB = 30, 50


async def farm_of(
    count: int,
    folder: Path,
    stack: AsyncExitStack,
    *,
    worker: bool = False,
    is_pinned: bool = False,
) -> list[OwnNode]:
    """Start `count` nodes; return them once they have a manager and enough voters.

    `is_pinned`: each node has one core.
    """
    ports = [_free_port() for _ in range(count)]
    nodes = []
    for number, port in enumerate(ports):
        others = [f"127.0.0.1:{other}" for other in ports if other != port]
        core = number if is_pinned else None
        node = OwnNode(folder / f"member-{number + 1}", port, *others, worker=worker, core=core)
        stack.push_async_callback(node.stop)
        await node.start()
        nodes.append(node)
    async with asyncio.timeout(SETTLE_S):
        while len((view := await _view(nodes[0]))["voters"]) < min(count, 3) or not view["manager"]:  # noqa: ASYNC110 -- other processes
            await asyncio.sleep(0.2)
    return nodes


def _free_port() -> int:
    with socket.socket() as one:
        one.bind(("127.0.0.1", 0))
        return int(one.getsockname()[1])


async def _view(node: OwnNode) -> Any:
    client = Submitter(node.url)
    try:
        return await client.get("/api/p2p/v1/cluster")
    finally:
        client.close()


async def crowd(
    members: int, workers: int, seconds: float, frame_s: float, console: Console, jobs: int = 0
) -> list[Figure]:
    """Measure workers while they sign on, wait and work."""
    setting = f"{members} members, {workers} workers, {frame_s:g} s a frame"
    results: list[Figure] = []
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-crowd-") as folder:
        async with AsyncExitStack() as stack:
            nodes = await farm_of(members, Path(folder), stack)
            term = (await _view(nodes[0]))["term"]
            await _queue_jobs(nodes[0], jobs)
            crew = [PretendedWorker(nodes[n % members].url, f"worker {n}") for n in range(workers)]
            console.print(f"{workers} workers sign on …")
            results.append(await _arrive(crew, setting))
            if not jobs:
                console.print(f"The workers wait for {IDLE_S:g} s …")
                results += await _wait(crew, nodes, setting)
            console.print(f"The workers work for {seconds:g} s …")
            results += await _work(crew, nodes, seconds, frame_s, setting, jobs * TASKS_OF_A_JOB)
            results += _memory(nodes, setting, "after work")
            after = (await _view(nodes[0]))["term"]
            results.append(
                Figure(what="changes of manager", setting=setting, unit="", value=after - term)
            )
            for worker in crew:
                worker.close()
    return results


async def _queue_jobs(node: OwnNode, jobs: int) -> None:
    submitter = Submitter(node.url)
    settings = {
        "message": "bench",
        "sleep_duration_seconds": 0,
        "sleep_repeats": TASKS_OF_A_JOB - 1,
    }
    for number in range(jobs):
        await submitter.submit("echo-sleep-test", settings, person=f"person {number % PEOPLE}")
    submitter.close()


async def _arrive(crew: list[PretendedWorker], setting: str) -> Figure:
    gate = asyncio.Semaphore(ARRIVE_AT_ONCE)

    async def one(worker: PretendedWorker) -> None:
        async with gate:
            await worker.arrive()

    began = time.perf_counter()
    async with asyncio.TaskGroup() as group:
        for worker in crew:
            group.create_task(one(worker))
    rate = len(crew) / (time.perf_counter() - began)
    return Figure(what="workers sign on", setting=setting, unit="/s", value=rate)


async def _wait(crew: list[PretendedWorker], nodes: list[OwnNode], setting: str) -> list[Figure]:
    """Measure the nodes while every worker waits for a task."""
    before = [node.cpu_s() for node in nodes]
    async with asyncio.TaskGroup() as group:
        waiting = [group.create_task(worker.wait_for_task()) for worker in crew]
        await asyncio.sleep(IDLE_S)
        for task in waiting:
            task.cancel()
    used = max(node.cpu_s() - spent for node, spent in zip(nodes, before, strict=True))
    for worker in crew:
        worker.close()
    idle = Figure(
        what="processor of the busiest, waiting",
        setting=setting,
        unit="%",
        value=100 * used / IDLE_S,
    )
    return [idle, *_memory(nodes, setting, "waiting")]


def _memory(nodes: list[OwnNode], setting: str, when: str) -> list[Figure]:
    most = max(node.memory_mib() for node in nodes)
    return [Figure(what=f"memory of the largest, {when}", setting=setting, unit="MiB", value=most)]


async def _work(
    crew: list[PretendedWorker],
    nodes: list[OwnNode],
    seconds: float,
    frame_s: float,
    setting: str,
    queued: int,
) -> list[Figure]:
    """`queued`: tasks that wait already. A large job beside them would add its own start."""
    submitter = Submitter(nodes[0].url)
    pace = len(crew) / frame_s if frame_s else FASTEST
    if (lacking := len(crew) + math.ceil(pace * seconds) - queued) > 0:
        await submitter.sleeps(lacking)
    gaps: list[float] = []
    done = 0
    before = [node.cpu_s() for node in nodes]
    end = time.perf_counter() + seconds

    async def one(number: int, worker: PretendedWorker) -> None:
        nonlocal done
        task = await worker.wait_for_task()
        await worker.go_on(task, frame_s * number / len(crew))  # spreads the ends of the tasks
        while (began := time.perf_counter()) < end:
            await worker.complete(task)
            task = await worker.wait_for_task()
            gaps.append(time.perf_counter() - began)
            done += 1
            await worker.go_on(task, frame_s)

    async with asyncio.TaskGroup() as group:
        for number, worker in enumerate(crew):
            group.create_task(one(number, worker))
    used = max(node.cpu_s() - spent for node, spent in zip(nodes, before, strict=True))
    submitter.close()
    return [
        Figure(what="assigned and completed", setting=setting, unit="/s", value=done / seconds),
        Figure(
            what="processor for a task",
            setting=setting,
            unit="ms",
            value=1000 * used / max(1, done),
        ),
        from_times("task done → next task", gaps, setting=setting),
        Figure(
            what="processor of the busiest", setting=setting, unit="%", value=100 * used / seconds
        ),
    ]


def main() -> None:
    """Read the arguments, measure, and print the results."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench.many_workers", description=__doc__)
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--workers", type=int, default=500)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--frame", type=float, default=10.0, help="duration of a task in seconds")
    parser.add_argument(
        "--jobs",
        type=int,
        default=0,
        help=f"jobs of {TASKS_OF_A_JOB} tasks that {PEOPLE} people add",
    )
    chosen = parser.parse_args()
    console = Console(width=WIDTH)
    measured = crowd(
        chosen.members, chosen.workers, chosen.seconds, chosen.frame, console, chosen.jobs
    )
    show(asyncio.run(measured), console)


if __name__ == "__main__":
    main()

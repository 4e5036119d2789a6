"""Measures how fast a manager is, and prints the results."""

import argparse
import asyncio
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from rich.console import Console

from tests.bench import figures, measures
from tests.bench.callers import Submitter
from tests.bench.figures import Figure
from tests.bench.large_farm import lists
from tests.bench.own_node import OwnNode
from tests.bench.transfers import file_transfer, project_transfer

WIDTH = 150
NAMES = (
    "start", "first-task", "next-task", "submission", "throughput", "stress", "memory", "lists",
    "files",
)  # fmt: skip


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """What to measure, and with which amounts."""

    only: tuple[str, ...]
    tasks: tuple[int, ...]
    workers: tuple[int, ...]
    seconds: float
    jobs: int
    gaps: int
    large_job: int
    stored_jobs: int
    repeats: int
    nodes: tuple[int, ...]
    file_mib: int
    mbit: int


async def measure(plan: Plan, url: str, node: OwnNode | None, console: Console) -> list[Figure]:
    """Run the measurements of a plan, and print each one's name before it starts."""
    results: list[Figure] = []
    if node and "start" in plan.only:
        console.print("starting on an empty folder …")
        results += await measures.start_up(node, "empty")
    if "first-task" in plan.only:
        console.print(f"submit → first task, {plan.jobs} times …")
        results += await measures.first_task(url, plan.jobs)
    if "next-task" in plan.only:
        console.print(f"task done → next task, {plan.gaps} times …")
        results += await measures.next_task(url, plan.gaps)
    if "submission" in plan.only:
        console.print(f"submitting jobs of {plan.large_job:,} tasks …")
        results += await measures.submission(url, plan.large_job)
    if "throughput" in plan.only:
        results += await _throughput(plan, url, node, console)
    if "stress" in plan.only:
        console.print(f"{max(plan.workers)} workers that talk, {plan.seconds:g} s …")
        results += await measures.stress(url, max(plan.workers), plan.seconds)
    if node and "memory" in plan.only:
        results += measures.memory(node, "after all runs")
    if node and "lists" in plan.only:  # only on our own node: it deletes all jobs that have ended
        console.print(f"storing {plan.stored_jobs:,} jobs …")
        results += await lists(url, plan.stored_jobs, plan.repeats)
    if node and {"start", "throughput"} <= set(plan.only):
        console.print("starting once more …")
        results += await measures.start_up(node, f"{max(plan.tasks):,} tasks stored")
    return results


async def _throughput(plan: Plan, url: str, node: OwnNode | None, console: Console) -> list[Figure]:
    submitter = Submitter(url)
    results: list[Figure] = []
    stored = 0
    try:
        for wanted in plan.tasks:
            console.print(f"storing {wanted:,} tasks …")
            stored = await measures.store_tasks(submitter, stored, wanted)
            for workers in plan.workers:
                console.print(f"{workers} workers, {plan.seconds:g} s …")
                results += await measures.throughput(url, workers, wanted, plan.seconds, node)
    finally:
        if node is None:  # our own node is deleted with its folder
            with suppress(Exception):  # do not hide an earlier error
                await _delete_stored(submitter)
        submitter.close()
    return results


async def _delete_stored(submitter: Submitter) -> None:
    """Delete the jobs of the benchmark from a manager that is not our own."""
    for job in (await submitter.get("/api/v3/jobs"))["jobs"]:
        if job["name"] == "bench" and job["metadata"].get("project") == "bench":
            await submitter.delete(job["id"])


async def run(plan: Plan, url: str, console: Console) -> list[Figure]:
    """Measure the manager at `url`, or else our own node; then file transfers."""
    results = await _measure_manager(plan, url, console) if set(plan.only) - {"files"} else []
    if "files" in plan.only:
        for count in plan.nodes:
            console.print(f"{plan.file_mib:,} MiB to {count} nodes …")
            with tempfile.TemporaryDirectory(prefix="flamenco-p2p-bench-") as folder:
                results += await file_transfer(Path(folder), count, plan.file_mib, plan.mbit)
        console.print(f"a project of {plan.file_mib:,} MiB …")
        with tempfile.TemporaryDirectory(prefix="flamenco-p2p-bench-") as folder:
            results += await project_transfer(Path(folder), plan.file_mib, plan.mbit)
    return results


async def _measure_manager(plan: Plan, url: str, console: Console) -> list[Figure]:
    if url:
        return await measure(plan, url, None, console)
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-bench-") as folder:
        node = OwnNode(Path(folder))
        await node.start()
        try:
            return await measure(plan, node.url, node, console)
        finally:
            await node.stop()


def _numbers(text: str) -> tuple[int, ...]:
    return tuple(sorted(int(part) for part in text.split(",")))


def read_arguments(arguments: list[str] | None = None) -> tuple[Plan, str, Path | None]:
    """Return the plan, the manager's address ("" for our own node) and the file for the JSON."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench", description=__doc__)
    parser.add_argument(
        "--url",
        default="",
        help="address of the manager to measure; default: a node that is started here",
    )
    parser.add_argument("--only", nargs="+", choices=NAMES, default=list(NAMES))
    parser.add_argument("--quick", action="store_true", help="small numbers; under 40 seconds")
    parser.add_argument(
        "--tasks", type=_numbers, help="numbers of stored tasks: 1000,100000,1000000"
    )
    parser.add_argument("--workers", type=_numbers, help="numbers of workers: 1,10,100")
    parser.add_argument("--seconds", type=float, help="maximum duration of each run")
    parser.add_argument("--large-job", type=int, help="number of tasks of a large job")
    parser.add_argument("--jobs", type=int, help="number of jobs, of 1000 tasks each, in the lists")
    parser.add_argument("--repeats", type=int, help="how often single requests are timed")
    parser.add_argument(
        "--nodes", type=_numbers, help="numbers of nodes that download a file at once: 1,2,4,8"
    )
    parser.add_argument("--file-mib", type=int, help="size of that file, and of a project")
    parser.add_argument(
        "--mbit", type=int, default=0, help="speed of each machine's network; 0: loopback"
    )
    parser.add_argument("--json", type=Path, help="also write the results to this file")
    given = parser.parse_args(arguments)
    defaults = (
        ((1000, 10_000), 2.0, 20_000) if given.quick else ((1000, 100_000, 1_000_000), 4.0, 100_000)
    )
    plan = Plan(
        only=tuple(given.only),
        tasks=given.tasks or defaults[0],
        workers=given.workers or (1, 10, 100),
        seconds=defaults[1] if given.seconds is None else given.seconds,
        jobs=given.repeats or (10 if given.quick else 30),
        gaps=given.repeats or (50 if given.quick else 200),
        large_job=given.large_job or defaults[2],
        stored_jobs=given.jobs or (10 if given.quick else 1000),
        repeats=given.repeats or 20,
        nodes=given.nodes or ((1, 2) if given.quick else (1, 2, 4, 8)),
        file_mib=given.file_mib or (80 if given.quick else 1000),
        mbit=given.mbit,
    )
    return plan, given.url.rstrip("/"), given.json


def main() -> None:
    """Measure, then print the results."""
    plan, url, target = read_arguments()
    console = Console(width=WIDTH)
    results = asyncio.run(run(plan, url, console))
    figures.show(results, console)
    if target is not None:
        figures.write_json(results, target)


if __name__ == "__main__":
    main()

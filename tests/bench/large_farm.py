"""Measures lists and workers on a farm with many jobs, also while half of the jobs are deleted."""

import asyncio
import time
from collections.abc import Sequence

from flamenco_p2p import clock
from tests.bench.callers import PretendedWorker, Submitter
from tests.bench.figures import Figure, from_times
from tests.bench.measures import MEASURED, PAUSE_S, STORED

TASKS = 1000  # of each job
GOAL = "100 ms"
V3, P2P = "/api/v3", "/api/p2p/v1"


async def lists(url: str, jobs: int, repeats: int) -> list[Figure]:
    """Store `jobs` jobs; time each list, then workers while the canceled jobs are deleted."""
    submitter, worker = Submitter(url), PretendedWorker(url, "bench-lists")
    stored = [await submitter.sleeps(TASKS - 1, priority=STORED) for _ in range(jobs)]
    for job in stored[::2]:
        await submitter.cancel(job)
    setting = f"{jobs:,} jobs, {jobs * TASKS:,} tasks"
    results = [
        from_times(
            "a list", await _times(submitter, f"{V3}/jobs", repeats), setting=setting, goal=GOAL,
            how="one request after the other, until the whole answer is there; first all jobs, "
            "below it the other lists",
        )
    ]  # fmt: skip
    for what, path in _lists(stored[1]):
        results += [from_times(f"· {what}", await _times(submitter, path, repeats), goal=GOAL)]

    await worker.arrive()
    job = await submitter.sleeps(min(50_000, jobs * TASKS), priority=MEASURED)
    await worker.complete(await worker.wait_for_task())  # the echo task, on which all others depend
    results.append(from_times("· a worker's next task", await _work(worker, repeats * 10)))
    begin = time.perf_counter()
    await submitter.delete_ended(clock.local_now().isoformat())
    answered = time.perf_counter() - begin
    meanwhile: list[float] = []
    while await _canceled(submitter):
        meanwhile += await _work(worker, 5)
        await asyncio.sleep(PAUSE_S)
    results += [
        Figure(
            what="delete many jobs", setting=f"{len(stored[::2]):,} of {setting}", unit="s",
            value=time.perf_counter() - begin,
            how="one request, until all these jobs are gone, while a worker works",
        ),
        from_times("· the request's answer", [answered], goal=GOAL),
        from_times("· a worker's next task meanwhile", meanwhile or [0.0], goal=GOAL),
    ]  # fmt: skip
    await submitter.cancel(job)
    await worker.leave()
    submitter.close()
    return results


def _lists(job: str) -> Sequence[tuple[str, str]]:
    """Return the names and paths of further lists."""
    return (
        ("the newest 50 jobs", f"{V3}/jobs?order=newest&limit=50"),
        ("jobs with a status", f"{V3}/jobs?status=canceled&limit=50"),
        ("jobs with a text", f"{V3}/jobs?search=nothing-has-this"),
        ("how many jobs have which status", f"{P2P}/jobs/counts"),
        ("a job's tasks", f"{V3}/jobs/{job}/tasks"),
        ("a job's tasks in brief", f"{P2P}/jobs/{job}/cells"),
        ("a job's details", f"{P2P}/jobs/{job}"),
        ("why a job waits", f"{P2P}/jobs/{job}/why"),
        ("a job's errors", f"{P2P}/jobs/{job}/errors"),
        ("workers", f"{V3}/worker-mgt/workers"),
        ("who did what today", f"{P2P}/timeline?hours=24"),
    )


async def _times(submitter: Submitter, path: str, repeats: int) -> list[float]:
    times = []
    for _ in range(repeats):
        begin = time.perf_counter()
        await submitter.get(path)
        times.append(time.perf_counter() - begin)
    return times


async def _work(worker: PretendedWorker, count: int) -> list[float]:
    """Complete `count` tasks; return the waiting time for each."""
    times = []
    for _ in range(count):
        begin = time.perf_counter()
        task = await worker.wait_for_task()
        times.append(time.perf_counter() - begin)
        await worker.complete(task)
    return times


async def _canceled(submitter: Submitter) -> int:
    counts = await submitter.get(f"{P2P}/jobs/counts")
    return int(counts["jobs"].get("canceled", 0))

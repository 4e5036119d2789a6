"""Kills a whole node again and again under simulated workers and submitters.

The checks use HTTP: no acknowledged job or completion is lost, nothing is stuck, and every task
ends completed and is never assigned again after its acknowledged completion.
"""

import asyncio
import uuid
from collections import Counter
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from tests.bench.callers import PretendedWorker, Submitter
from tests.bench.http import Failed as BadAnswer
from tests.bench.own_node import OwnNode

WORKERS = 8
TASKS_PER_JOB = 40
RETRY_S = 0.02  # while the node restarts
STUCK_AFTER_S = 60.0
LONG_POLL_S = 1


class Failed(Exception):
    """The node has lost something, or something is stuck."""


class ClientRecords:
    """What the clients were told."""

    def __init__(self) -> None:
        self.jobs: dict[str, int] = {}  # acknowledged jobs with their number of tasks
        self.completed: Counter[str] = Counter()  # acknowledged completions by task
        self.assigned_again: list[str] = []
        self.submitting = True

    @property
    def total(self) -> int:
        """Number of tasks to complete."""
        return sum(self.jobs.values())


async def kill_daemon(folder: Path, rng: Random, count: int) -> str:
    """Kill a node `count` times, let the work end, and check it. Raises `Failed`."""
    node = OwnNode(folder)
    await node.start()
    records = ClientRecords()
    try:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(_work(node.url, records, n)) for n in range(WORKERS)]
            submitting = group.create_task(_submit(node.url, records))
            for _ in range(count):
                await asyncio.sleep(rng.uniform(0.1, 0.6))
                await node.kill()
                await node.start()
            records.submitting = False
            await submitting
            await _wait_until_completed(records)
            for task in tasks:
                task.cancel()
        await _check(node.url, records)
    finally:
        await node.stop()
    return (
        f"{count} restarts of the node: {len(records.jobs)} jobs with {records.total:,} tasks, "
        "every one present and completed, none assigned again."
    )


async def _wait_until_completed(records: ClientRecords) -> None:
    """Wait until everything is completed; fail if there is no progress for too long."""
    while (done := len(records.completed)) < records.total:
        try:
            async with asyncio.timeout(STUCK_AFTER_S):
                while len(records.completed) == done:  # noqa: ASYNC110 -- progress comes over HTTP
                    await asyncio.sleep(RETRY_S)
        except TimeoutError:
            raise Failed(f"stuck: {done} of {records.total} tasks are completed") from None


async def _retry[T](request: Callable[[], Awaitable[T]]) -> T:
    """Repeat a request until there is an answer, as workers and add-ons do."""
    while True:
        try:
            return await request()
        except OSError, TimeoutError:
            await asyncio.sleep(RETRY_S)


async def _submit(url: str, records: ClientRecords) -> None:
    """Submit job after job; repeat one with the same key if its answer was lost."""
    submitter = Submitter(url)
    while records.submitting:
        key = str(uuid.uuid4())
        job = await _retry(partial(submitter.sleeps, TASKS_PER_JOB - 1, key=key))
        records.jobs[job] = TASKS_PER_JOB
        await asyncio.sleep(RETRY_S)
    submitter.close()


async def _work(url: str, records: ClientRecords, number: int) -> None:
    worker = PretendedWorker(url, f"worker-{number}")
    await _retry(worker.arrive)
    while True:
        task = await _retry(partial(worker.next_task, LONG_POLL_S))
        if task is not None:
            if records.completed[task["uuid"]]:
                records.assigned_again.append(task["uuid"])
            await _retry(partial(worker.complete, task))
            records.completed[task["uuid"]] += 1


async def _check(url: str, records: ClientRecords) -> None:
    submitter = Submitter(url)
    if records.assigned_again:
        raise Failed(f"assigned although completed: {records.assigned_again}")
    twice = [task for task, times in records.completed.items() if times > 1]
    if twice:
        raise Failed(f"completed more than once: {twice}")
    for job, count in records.jobs.items():
        tasks: list[dict[str, Any]]
        try:
            shown = await submitter.get(f"/api/v3/jobs/{job}")
            tasks = (await submitter.get(f"/api/v3/jobs/{job}/tasks"))["tasks"]
        except BadAnswer as answer:
            raise Failed(f"job {job} is lost: {answer}") from None
        statuses = Counter(task["status"] for task in tasks)
        if shown["status"] != "completed" or statuses != {"completed": count}:
            raise Failed(f"job {job} is {shown['status']}, its tasks are {dict(statuses)}")
        if shown["steps_completed"] != shown["steps_total"]:
            raise Failed(f"job {job} has done {shown['steps_completed']} of its steps")
    submitter.close()

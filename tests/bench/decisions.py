"""`python -m tests.bench.decisions`: what it gains that one decision completes a frame.

One worker reports to a manager on a real disk, without HTTP: its results together with the
completion, or before it. The two take turns.
"""

import asyncio
import statistics
import tempfile
import time
from pathlib import Path

from rich.console import Console

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.bench.figures import Figure, show
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME

TASKS, ROUNDS = 200, 7
FILES = (OutputFile("frame.png", "ab" * 32, 1),)


async def tasks_per_second(farm: SmallFarm, decisions: int) -> float:
    await farm.job(*[Task()] * TASKS, checkout=CHECKOUT)
    worker, began_s = await farm.worker(node=HOME), time.perf_counter()
    handle = farm.manager.dispatch.report
    while (given := await farm.manager.dispatch.long_poll(worker)) is not None:
        if decisions == 2:
            await handle(
                worker, given.task, TaskUpdate(attempt=format_id(given.attempt), files=FILES)
            )
        files = FILES if decisions == 1 else ()
        update = TaskUpdate(
            task_status=TaskStatus.COMPLETED, attempt=format_id(given.attempt), files=files
        )
        await handle(worker, given.task, update)
    assert not farm.manager.live_state.jobs, "all tasks are done"
    return TASKS / (time.perf_counter() - began_s)


async def measure(folder: Path) -> list[Figure]:
    async with small_farm(folder) as farm:
        farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
        farm.manager.workers.files.check_nodes(clock.steady_s())
        rounds = [[await tasks_per_second(farm, count) for count in (1, 2)] for _ in range(ROUNDS)]
    return [
        Figure(what=what, unit="per second", value=statistics.median(rates), count=ROUNDS)
        for what, rates in zip(("one decision", "two"), zip(*rounds, strict=True), strict=True)
    ]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-bench-") as place:
        show(asyncio.run(measure(Path(place))), Console())

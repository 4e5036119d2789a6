"""A node without work leaves its machine alone."""

import asyncio
import selectors
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.node import running_node

pytestmark = [pytest.mark.linux, pytest.mark.usefixtures("forked_blender")]

SPAN_S = 6
# One tick a second, and room for rare work. One more wake-up in each second exceeds this.
MOST_WAKE_UPS = 2 * SPAN_S - 1
SETTLES_WITHIN_S = 120


class CountingSelector(selectors.DefaultSelector):
    sleeps = 0

    def select(self, timeout: float | None = None) -> Any:
        self.sleeps += timeout != 0
        return super().select(timeout)


class CountingLoop(asyncio.SelectorEventLoop):
    """Counts its sleeps and its hops to threads. Unlike context switches, load adds none."""

    def __init__(self) -> None:
        self._counting_selector, self._hops = CountingSelector(), 0
        super().__init__(self._counting_selector)

    def run_in_executor(self, *arguments: Any) -> Any:
        self._hops += 1
        return super().run_in_executor(*arguments)

    @property
    def wake_ups(self) -> int:
        return self._counting_selector.sleeps + self._hops


async def fewest_wake_ups(loop: CountingLoop) -> int:
    """Return those of the calmest span. It takes an unknown time until the start has ended."""
    totals, spans = list[int](), list[int]()
    for _ in range(SETTLES_WITHIN_S):
        await clock.aligned_sleep(1.0)  # with the node's own tick
        totals.append(loop.wake_ups)
        if len(totals) > SPAN_S:
            spans.append(totals[-1] - totals[-1 - SPAN_S])
            if spans[-1] <= MOST_WAKE_UPS:
                break
    return min(spans)


def test_a_node_alone_wakes_up_about_once_a_second(tmp_path: Path) -> None:
    config = Config(name="anna", host="127.0.0.1", port=0, discovery=False, solo=True)
    loop = CountingLoop()

    async def rest(folder: DataFolder) -> int:
        async with running_node(config, folder) as node:
            await node.cluster.wait_started()
            return await fewest_wake_ups(loop)

    folder = DataFolder(tmp_path)
    try:
        with asyncio.Runner(loop_factory=lambda: loop) as runner:
            assert runner.run(rest(folder)) <= MOST_WAKE_UPS
    finally:
        folder.release()

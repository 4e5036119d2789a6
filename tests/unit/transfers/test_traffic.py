"""Transfer rates and remaining bytes."""

import asyncio
import os
from pathlib import Path

from flamenco_p2p.transfers.file_locations import RATE_WINDOW_S, TransferRate
from tests.unit.transfers.nodes_with_blobs import nodes


def test_the_rate_is_that_of_the_last_seconds() -> None:
    flow = TransferRate()
    for tenth in range(200):
        flow.add(300, tenth / 10)
    assert flow.per_s(20.0) == 3000
    assert flow.per_s(20.0 + RATE_WINDOW_S) == 0


async def test_the_remaining_bytes_decrease_to_zero(tmp_path: Path) -> None:
    async with nodes(tmp_path, 2) as (anna, bert):
        blobs = await anna.put(os.urandom(3_000_000), *(os.urandom(99) for _ in range(50)))
        left: list[int] = []
        await bert.fetching.fetch(blobs, lambda _: left.append(bert.fetching.incoming.left_bytes))
        assert left == sorted(left, reverse=True)
        assert left[0] > left[-1] == bert.fetching.incoming.left_bytes == 0


async def test_a_file_that_several_tasks_wait_for_counts_once(tmp_path: Path) -> None:
    async with nodes(tmp_path, 2) as (anna, bert):
        blobs, incoming = await anna.put(os.urandom(3_000_000)), bert.fetching.incoming
        left: list[int] = []
        await asyncio.gather(
            *(bert.fetching.fetch(blobs, lambda _: left.append(incoming.left_bytes)) for _ in "abc")
        )
        assert 3_000_000 > left[0] > left[-1] == incoming.left_bytes == 0

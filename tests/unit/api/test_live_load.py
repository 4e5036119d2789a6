"""The load of a machine is measured even if its disk fails."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p.api import other_nodes
from flamenco_p2p.system import hardware
from flamenco_p2p.wire.machines import Load


async def test_a_failing_disk_does_not_end_the_load_measurement(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    looks = 0
    sampled, loop = asyncio.Event(), asyncio.get_running_loop()

    def load(_: Path, *, of_graphics: bool) -> Load:
        nonlocal looks
        looks += 1
        if looks == 1:
            raise OSError("Input/output error")
        loop.call_soon_threadsafe(sampled.set)
        return Load(processor=7, memory_free_bytes=1, disk_free_bytes=1)

    monkeypatch.setattr(hardware, "load", load)
    monkeypatch.setattr(other_nodes, "SAMPLE_INTERVAL_S", 0.001)
    async with asyncio.TaskGroup() as group:
        monitor = group.create_task(other_nodes.LoadHistory(tmp_path).run())
        await sampled.wait()
        monitor.cancel()

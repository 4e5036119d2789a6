"""Which events the tasks of a job cause."""

import asyncio
from contextlib import closing
from pathlib import Path

from flamenco_p2p.farm.hooks import HookEvent, HookProgress
from flamenco_p2p.store.database import open_reader
from flamenco_p2p.store.reads.hooks import next_events
from tests.unit.manager.small_farm import Task, small_farm


def tasks_with_frames(database: Path) -> list[int]:
    progress = HookProgress(scanned=0, lineage=(), since_ms=0)
    with closing(open_reader(database)) as db:
        [events] = next_events(db, progress, [HookEvent.FRAME_READY], 10).values()
    return [one.task for one in events]


async def test_the_parts_of_an_image_are_no_frames(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        names = ("frame-1-sketch", "frame-1-slice-1", "render-1")
        await farm.job(*(Task(name=name) for name in names))
        await farm.does_all(await farm.worker())
        assert await asyncio.to_thread(tasks_with_frames, tmp_path / "farm.db") == [3]

"""Thumbnails of frames on a real disk."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import Event, ThumbnailStored
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, new_job_id
from flamenco_p2p.files.artifacts.previews import Thumbnails
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.wire.files.artifacts import manager_period_name, thumbnails_part

pytestmark = pytest.mark.on_windows

JOBS = [JobId(new_job_id(1_700_000_000_000 + n, bytes(10))) for n in range(4)]
JOB = JOBS[0]
OFFICES = [manager_period_name(stamp, NodeId(bytes(16))) for stamp in (1, 2)]


class RecordingStills(Thumbnails):
    """Thumbnails in the first manager period, and their events."""

    def __init__(self, root: Path, budget_bytes: int = 1 << 20) -> None:
        bus = EventBus()
        self.files = ArtifactFolder(root)
        super().__init__(self.files, bus, budget_bytes)
        self.start_new_parts(OFFICES[0])
        self.events: list[Event] = []
        bus.subscribe(self.events.append)


@pytest.fixture
async def stills(tmp_path: Path) -> AsyncIterator[RecordingStills]:
    """Return thumbnails in an empty folder."""
    stills = RecordingStills(tmp_path)
    yield stills
    await stills.close()


async def test_a_thumbnail_is_found_by_its_frame(stills: RecordingStills) -> None:
    for frame in (3, 1, 2):
        await stills.add(TaskKey(JOB, 10 + frame), frame, b"picture %d" % frame)
    found = await stills.of_job(JOB)
    assert [(still.frame, still.task) for still in found] == [(1, 11), (2, 12), (3, 13)]
    assert await stills.read(JOB, 2) == b"picture 2"
    assert await stills.read(JOB, 4) is None
    assert await stills.read(JOBS[1], 2) is None
    assert [event.frame for event in stills.events if isinstance(event, ThumbnailStored)] == [
        3,
        1,
        2,
    ]


async def test_a_frame_has_its_latest_thumbnail(stills: RecordingStills) -> None:
    await stills.add(TaskKey(JOB, 1), 7, b"old")
    stills.start_new_parts(OFFICES[1])
    await stills.add(TaskKey(JOB, 1), 7, b"new and longer")
    assert await stills.read(JOB, 7) == b"new and longer"
    assert len(await stills.of_job(JOB)) == 1


async def test_an_incomplete_copy_shows_its_complete_thumbnails(
    stills: RecordingStills, tmp_path: Path
) -> None:
    for frame in (1, 2):
        await stills.add(TaskKey(JOB, frame), frame, b"picture %d" % frame)
    whole = await asyncio.to_thread(stills.files.part(thumbnails_part(JOB, OFFICES[0])).read_bytes)
    other = RecordingStills(tmp_path / "other")
    path = other.files.part(thumbnails_part(JOB, OFFICES[0]))
    await asyncio.to_thread(path.parent.mkdir, parents=True)
    for size, frames in ((5, []), (len(whole) - 1, [1]), (len(whole), [1, 2])):
        await asyncio.to_thread(path.write_bytes, whole[:size])
        assert [still.frame for still in await other.of_job(JOB)] == frames
    assert await other.read(JOB, 2) == b"picture 2"
    await other.close()


async def test_each_job_has_a_newest_thumbnail(stills: RecordingStills) -> None:
    await stills.add(TaskKey(JOB, 1), 5, b"x")
    await stills.add(TaskKey(JOB, 2), 4, b"x")
    await stills.add(TaskKey(JOBS[1], 1), 9, b"x")
    newest = await stills.newest()
    assert {job: still.frame for job, still in newest.items()} == {JOB: 4, JOBS[1]: 9}


async def test_thumbnails_of_old_jobs_are_deleted_and_not_copied_again(tmp_path: Path) -> None:
    stills = RecordingStills(tmp_path, budget_bytes=2500)
    for job in JOBS:
        await stills.add(TaskKey(job, 1), 1, bytes(1000))
    await stills.enforce_budget()
    assert [bool(await stills.of_job(job)) for job in JOBS] == [False, False, True, True]
    wanted = [stills.should_replicate(thumbnails_part(job, OFFICES[0])) for job in JOBS]
    assert wanted == [False, False, True, True]
    await stills.close()

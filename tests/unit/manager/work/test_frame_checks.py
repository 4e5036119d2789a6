"""The manager knows the frames of jobs that were rendered before it took over."""

from __future__ import annotations

import asyncio
import random

import pytest
from msgspec import json, structs

from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import ThumbnailsCopied
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.files.artifacts.previews import Thumbnail, format_look
from flamenco_p2p.manager.work import frame_checks
from flamenco_p2p.manager.work.frame_checks import FrameChecks
from flamenco_p2p.rules.frames.frame_faults import HEIGHT, WIDTH, FrameLook
from tests.unit.rules.jobs.test_waiting_reasons import job as some_job

JOB, OTHER, ANNA = JobId(b"j" * 16), JobId(b"o" * 16), WorkerId(b"anna")
GOOD = bytes(random.Random(1).choices(range(60, 200), k=WIDTH * HEIGHT * 3))


def thumbnail(frame: int, cells: bytes = GOOD, size=(1920, 1080)) -> bytes:
    """Return the beginning of a thumbnail; frame 5 is black."""
    look = FrameLook(bytes(len(GOOD)) if frame == 5 else cells, size)
    comment = format_look(look)
    return b"\xff\xd8\xff\xfe" + (len(comment) + 2).to_bytes(2, "big") + comment


class Thumbnails:
    """The stored thumbnails of ten frames of each job."""

    def __init__(self) -> None:
        self.read: list[JobId] = []

    async def beginnings(self, job: JobId) -> list[tuple[Thumbnail, bytes]]:
        self.read.append(job)
        await asyncio.sleep(0)
        return [(Thumbnail(frame, frame, 0), thumbnail(frame)) for frame in range(1, 11)]


class History:
    """Anna has rendered frame 5, and somebody else those before it."""

    async def small_tests(self, job: JobId) -> set[int]:
        return set()

    async def renderers(self, job: JobId) -> dict[int, WorkerId]:
        return dict.fromkeys(range(1, 5), WorkerId(b"berta")) | {5: ANNA}


@pytest.fixture
def thumbnails() -> Thumbnails:
    return Thumbnails()


@pytest.fixture
def checks(thumbnails: Thumbnails) -> FrameChecks:
    return FrameChecks(thumbnails, lambda _: asyncio.sleep(0), History())


async def test_earlier_frames_are_read_once_and_checked(
    checks: FrameChecks, thumbnails: Thumbnails
) -> None:
    assert await asyncio.gather(checks.faults(JOB), checks.faults(JOB)) == [{5: "black"}] * 2
    await checks.add([(TaskKey(JOB, 5), 5, thumbnail(4))], ANNA)
    assert await checks.faults(JOB) == {}
    assert thumbnails.read == [JOB]


async def test_a_frame_of_the_usual_size_is_not_blamed_for_its_two_neighbours(checks):
    await checks.add([(TaskKey(JOB, no), no, thumbnail(no, size=(8, 8))) for no in (8, 10)], ANNA)
    assert await checks.faults(JOB) == {5: "black", 8: "another size"}


async def test_frames_are_checked_anew_when_those_of_another_manager_arrive(checks):
    await checks.add([(TaskKey(JOB, 5), 5, thumbnail(4))], ANNA)
    bus = EventBus()
    bus.subscribe(checks.on_event)
    bus.publish([ThumbnailsCopied(job=JOB)])
    assert await checks.faults(JOB) == {5: "black"}
    checks.accept(JOB, 5)
    bus.publish([ThumbnailsCopied(job=JOB)])
    assert await checks.faults(JOB) == {}, "a confirmed picture stays confirmed"


@pytest.mark.parametrize(("status", "faults"), [("active", {5: "black"}), ("completed", {})])
async def test_a_new_manager_doubts_the_black_end_of_a_running_job(thumbnails, status, faults):
    stored = await thumbnails.beginnings(JOB)
    thumbnails.beginnings = lambda _: asyncio.sleep(0, stored[:5])
    job = structs.replace(some_job(), status=JobStatus(status))
    checks = FrameChecks(thumbnails, lambda _: asyncio.sleep(0, job), History())
    assert await checks.faults(JOB) == faults


async def test_the_jobs_used_last_stay_in_memory(
    checks: FrameChecks, thumbnails: Thumbnails, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(frame_checks, "MAX_FRAMES", 15)
    for job in (JOB, OTHER, OTHER, JOB):
        await checks.faults(job)
    assert thumbnails.read == [JOB, OTHER, JOB]


@pytest.mark.parametrize(
    ("job_type", "whole_shot_first", "early", "late"),
    [("render", False, [32], [32]), ("render", True, [], [32]), ("run-script", False, [], [])],
)
async def test_distant_frames_and_pictures_of_scripts_are_no_neighbours(
    thumbnails: Thumbnails, job_type: str, whole_shot_first: bool, early: list, late: list
) -> None:
    settings = json.encode({"frames": "1-50", "whole_shot_first": whole_shot_first})
    job = some_job()
    job = structs.replace(job, spec=structs.replace(job.spec, type=job_type, settings=settings))
    thumbnails.beginnings = lambda _: asyncio.sleep(0, [])
    checks = FrameChecks(thumbnails, lambda _: asyncio.sleep(0, job), History())
    for frames, doubtful in (((16, 32, 48), early), ((31, 33), late)):
        for frame in frames:
            picture = thumbnail(frame, GOOD[::-1] if frame == 32 else GOOD)
            await checks.add([(TaskKey(JOB, frame), frame, picture)], ANNA)
        assert [*await checks.faults(JOB)] == doubtful


async def test_motion_on_twos_is_no_fault_but_a_spoilt_hold_is(checks: FrameChecks) -> None:
    for frame in range(20, 50):
        hold = frame // 2
        cells = GOOD if hold == 15 else bytes([250 - 5 * hold]) * len(GOOD)
        worker = WorkerId(bytes([hold % 3]) * 16)
        await checks.add([(TaskKey(JOB, frame), frame, thumbnail(frame, cells))], worker)
    assert [*await checks.faults(JOB)] == [5, 30, 31]

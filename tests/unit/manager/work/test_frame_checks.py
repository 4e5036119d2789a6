"""The manager knows the frames of jobs that were rendered before it took over."""

import asyncio

import pytest
from msgspec import json

from flamenco_p2p import clock
from flamenco_p2p.farm.events import ThumbnailsCopied
from flamenco_p2p.farm.ids import NodeId, TaskKey
from flamenco_p2p.manager.work import frame_checks
from flamenco_p2p.manager.work.second_attempts import DECISION_TIMEOUT_MS
from flamenco_p2p.wire.files.artifacts import manager_period_name
from tests.unit.manager.small_farm import Task
from tests.unit.manager.work.test_second_attempts import CHECKOUT, Machine, machines  # noqa: F401
from tests.unit.rules.frames.looks import GOOD, black, garbage, thumbnail

pytestmark = pytest.mark.usefixtures("thumbnails")


@pytest.fixture
def thumbnails(farm):
    stored = farm.manager.frame_checks._thumbnails
    stored.start_new_parts(manager_period_name(1, NodeId(bytes(16))))
    return stored


async def stored_job(farm, thumbnails):
    """Return a job with ten thumbnails of an earlier manager; frame 5 is black."""
    job = await farm.job(*[Task()] * 10)
    pictures = [
        (TaskKey(job, no), no, thumbnail(black(no) if no == 5 else GOOD)) for no in range(1, 11)
    ]
    await thumbnails.add_each(pictures)
    return job


async def faults_of_next_manager(farm, job):
    await farm.management.stop_managing()
    await farm.management.start_managing()
    return await farm.manager.frame_checks.faults(job)


async def test_earlier_frames_are_read_once_and_checked(farm, thumbnails):
    job, checks = await stored_job(farm, thumbnails), farm.manager.frame_checks
    one, other = await asyncio.gather(checks.of_job(job), checks.of_job(job))
    assert one is other
    assert await checks.faults(job) == {5: "black"}
    await checks.add([(TaskKey(job, 5), 5, thumbnail(GOOD))], b"anna")
    assert await checks.faults(job) == {}


async def test_frames_are_checked_anew_when_those_of_another_manager_arrive(
    farm,
    thumbnails,
    machines,  # noqa: F811
):
    job = await farm.job(*[Task()] * 12, checkout=CHECKOUT)
    film = [Machine(farm, one, lambda no: garbage(5) if no == 5 else GOOD) for one in machines]
    while any([await machine.renders() for machine in film]):
        pass
    await thumbnails.add(TaskKey(job, 10), 10, thumbnail(black(10)))
    farm.bus.publish([ThumbnailsCopied(job=job)])
    assert await farm.manager.frame_checks.faults(job) == {10: "black"}, "5 stays confirmed"


async def test_a_new_manager_doubts_a_black_end_until_it_is_confirmed(farm, machines):  # noqa: F811
    job = await farm.job(*[Task()] * 5, checkout=CHECKOUT)
    anna, berta = (
        Machine(farm, one, lambda no: black(no) if no == 5 else GOOD) for one in machines
    )
    for machine in (berta, berta, berta, berta, anna):
        await machine.renders()
    assert await berta.renders()
    assert await faults_of_next_manager(farm, job) == {}
    other = await farm.job(*[Task()] * 5, checkout=CHECKOUT)
    for machine in (berta, berta, berta, berta, anna):
        await machine.renders()
    assert await faults_of_next_manager(farm, other) == {5: "black"}
    assert not await berta.renders(), "somebody has only looked at an ended job"


async def test_a_new_manager_knows_that_two_machines_have_disagreed(farm, machines):  # noqa: F811
    job = await farm.job(*[Task()] * 9, Task(type="later"), checkout=CHECKOUT)
    anna = Machine(farm, machines[0], lambda no: garbage(5) if no == 5 else GOOD)
    berta = Machine(farm, machines[1], lambda _: garbage(6))
    while await anna.renders():
        pass
    assert await berta.renders()
    await farm.manager.second_attempts.check(clock.now_ms() + DECISION_TIMEOUT_MS)
    told = await farm.manager.frame_checks.faults(job)
    assert told == {5: "rendered differently by anna and berta"}
    assert await faults_of_next_manager(farm, job) == told
    assert not await berta.renders()


async def test_a_new_manager_goes_on_replacing_the_frames_of_a_bad_machine(farm, machines):  # noqa: F811
    job = await farm.job(*[Task()] * 12, Task(type="later"), checkout=CHECKOUT)
    anna = Machine(farm, machines[0], lambda no: black(no) if no in (4, 9) else GOOD)
    berta = Machine(farm, machines[1])
    while await anna.renders():
        pass
    for _ in range(2):
        assert await berta.renders()
    told = await farm.manager.frame_checks.faults(job)
    assert len(told) == 10
    assert await faults_of_next_manager(farm, job) == told
    while await berta.renders():
        pass
    assert await farm.manager.frame_checks.faults(job) == {}


async def test_the_jobs_used_last_stay_in_memory(farm, thumbnails, monkeypatch):
    monkeypatch.setattr(frame_checks, "MAX_FRAMES", 15)
    one, other = await stored_job(farm, thumbnails), await stored_job(farm, thumbnails)
    loaded = [await farm.manager.frame_checks.of_job(job) for job in (one, other, other, one)]
    assert loaded[1] is loaded[2]
    assert loaded[0] is not loaded[3]


@pytest.mark.parametrize(
    ("job_type", "whole_shot_first", "early", "late"),
    [("render", False, [32], [32]), ("render", True, [], [32]), ("run-script", False, [], [])],
)
async def test_distant_frames_and_pictures_of_scripts_are_no_neighbours(
    farm, job_type, whole_shot_first, early, late
):
    settings = json.encode({"frames": "1-50", "whole_shot_first": whole_shot_first})
    job, checks = (
        await farm.job(Task(), type=job_type, settings=settings),
        farm.manager.frame_checks,
    )
    for frames, doubtful in (((16, 32, 48), early), ((31, 33), late)):
        for frame in frames:
            picture = thumbnail(GOOD[::-1] if frame == 32 else GOOD)
            await checks.add([(TaskKey(job, frame), frame, picture)], b"anna")
        assert [*await checks.faults(job)] == doubtful

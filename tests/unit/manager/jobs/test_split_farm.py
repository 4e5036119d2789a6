"""Two parts of a farm, each with its own manager, get requests and render; then they merge."""

import asyncio
from contextlib import AsyncExitStack

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.files import Blob, Checkout, OutputFile
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, TaskKey
from flamenco_p2p.farm.jobs import SetMember
from flamenco_p2p.farm.statuses import JobStatus as J
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.store.payloads import collect_changes
from tests.unit.manager.small_farm import Task, small_farm

CHAIR = SetMember(id="6f1f0a52-0000-4000-8000-000000000001", name="chair", size=3)
CHECKOUT = Checkout(manifest=Blob("0" * 64, 1), files=1, size_bytes=1)
FILM = (Task(name="render-1"), Task(name="render-2"), Task(name="preview-video", after=(1, 2)))


@pytest.fixture
async def parts(tmp_path):
    async with AsyncExitStack() as stack:
        both = []
        for name in ("laptop", "desk"):
            (tmp_path / name).mkdir()
            both.append(await stack.enter_async_context(small_farm(tmp_path / name)))
        yield both


async def a_moment_later():
    now_ms = clock.now_ms()
    while clock.now_ms() <= now_ms + 1:  # noqa: ASYNC110 -- no event tells the time
        await asyncio.sleep(0.001)


async def join(one, other):
    await one.merge(other)
    await one.manager.outdated_results.check()
    await other.merge(one)


async def ask(farm, job, status):
    """`job`: its id, or that of a set."""
    await a_moment_later()
    control = farm.manager.job_control
    change = control.set_status_of_set if isinstance(job, str) else control.set_job_status
    await change(job, status, "", clock.fresh_request_id())


async def statuses(farm, *jobs):
    return [(await farm.shown(job)).status for job in jobs]


async def render(farm, name, most=99):
    """Do tasks; each saves a file of its own name, with a content that only this name makes."""
    await a_moment_later()
    worker, done = await farm.worker(name), []
    waiting = "SELECT job_id, task_no FROM tasks WHERE ready"
    while len(done) < most and (ready := await farm.reads.ask(lambda db: [*db.execute(waiting)])):
        key, attempt = TaskKey(*min(ready)), clock.fresh_attempt_id()
        await farm.replica.propose(
            jd.AssignTask(job=key.job, task=key.no, worker=worker, attempt=attempt)
        )
        file = OutputFile(f"{key.no}.png", name.encode().hex().ljust(64, "0"), key.no)
        await farm.replica.propose(
            jd.CompleteWithResults(
                job=key.job, task=key.no, worker=worker, attempt=attempt, activity="", files=(file,)
            )
        )  # fmt: skip
        done.append(key.no)
    return done


async def again(farm, job, no):
    await a_moment_later()
    await farm.manager.job_control.set_task_status(
        TaskKey(job, no), TaskStatus.QUEUED, "", clock.fresh_request_id()
    )


async def film(laptop, desk, **spec):
    job = await laptop.job(*FILM, checkout=CHECKOUT, **spec)
    await desk.merge(laptop)
    return job


async def test_a_canceled_job_that_the_other_part_has_finished_is_canceled_until_a_requeue(parts):
    laptop, desk = parts
    job = await film(laptop, desk)
    await render(desk, "desk")
    await ask(laptop, job, J.CANCELED)
    await join(desk, laptop)
    assert await statuses(desk, job) == await statuses(laptop, job) == [J.CANCELED]
    await ask(desk, job, J.REQUEUEING)
    await desk.manager.outdated_results.check()
    assert await statuses(desk, job) == [J.COMPLETED], "its frames are kept"


REQUESTS = (J.PAUSED, J.QUEUED, J.CANCELED, J.REQUEUEING)


async def test_the_later_request_holds_for_a_set_as_for_a_job(parts):
    laptop, desk = parts
    for first in REQUESTS:
        for second in REQUESTS:
            chair = msgspec.structs.replace(CHAIR, id=f"{first} {second}")
            single, known = await laptop.job(Task()), await laptop.job(Task(), in_set=chair)
            await desk.merge(laptop)
            for whom in (single, chair.id):
                await ask(desk, whom, first)
            only_there = await desk.job(Task(), in_set=chair)
            for whom in (single, chair.id):
                await ask(laptop, whom, second)
            later_there = await desk.job(Task(), in_set=chair)
            await join(desk, laptop)
            later = await desk.job(Task(), in_set=chair)
            found = await statuses(desk, single, known, only_there, later_there, later)
            assert found == [J.QUEUED if second is J.REQUEUEING else second] * 5, (first, second)


async def test_a_request_to_a_set_spares_finished_jobs_and_later_requests_to_one_of_them(parts):
    laptop, desk = parts
    done, reopened = [await laptop.job(Task(), in_set=CHAIR, checkout=CHECKOUT) for _ in range(2)]
    await render(laptop, "laptop")
    resumed = await laptop.job(Task(), in_set=CHAIR)
    await desk.merge(laptop)
    await again(desk, reopened, 1)
    await ask(laptop, CHAIR.id, J.CANCELED)
    await ask(desk, resumed, J.QUEUED)
    await join(laptop, desk)
    assert await statuses(desk, done, reopened, resumed) == [J.COMPLETED, J.CANCELED, J.QUEUED]


async def test_the_next_manager_completes_a_merge_of_several_payloads(parts):
    laptop, desk = parts
    await laptop.job(Task(), in_set=CHAIR)
    await desk.merge(laptop)
    await ask(laptop, CHAIR.id, J.PAUSED)
    late = await desk.job(Task(), in_set=CHAIR)
    for payload in await laptop.reads.ask(lambda db: [*collect_changes(db, 0, 200)]):
        await desk.replica.propose(d.MergeRows(payload=payload))
    await desk.management.stop_managing()
    await desk.management.start_managing()
    await desk.manager.outdated_results.check()
    assert await statuses(desk, late) == [J.PAUSED]


@pytest.mark.parametrize(("first", "expected"), [(J.CANCELED, J.QUEUED), (J.PAUSED, J.PAUSED)])
async def test_asking_for_a_frame_overrules_an_earlier_cancellation_but_no_pause(
    parts, first, expected
):
    laptop, desk = parts
    job = await film(laptop, desk)
    await ask(laptop, job, first)
    await a_moment_later()
    added = msgspec.msgpack.encode(([(FIRST_ADDED_TASK, "render-3", "blender", 50, 1, b"[]")], []))
    await desk.replica.propose(jd.ExtendJob(job=job, payload=added, again=(), epoch=2, activity=""))
    await join(laptop, desk)
    assert await statuses(desk, job) == [expected]
    await ask(desk, job, J.CANCELED)
    await join(laptop, desk)
    assert await statuses(desk, job) == [J.CANCELED]


@pytest.mark.parametrize("status", [J.CANCELED, J.PAUSED])
async def test_what_the_farm_repeats_by_itself_overrules_no_request(parts, status):
    laptop, desk = parts
    job = await film(laptop, desk)
    await ask(laptop, job, status)
    await render(desk, "desk")
    await desk.replica.propose(
        jd.UseSecondAttempt(
            job=job, task=1, worker=await desk.worker("other"), attempt=clock.fresh_attempt_id(),
            started_ms=clock.now_ms(), epoch=2, files=(), why="It was black", activity="",
        )
    )  # fmt: skip
    await join(laptop, desk)
    assert await statuses(desk, job) == [status]


async def test_overrides_that_changed_nothing_in_their_part_hold_too(parts):
    laptop, desk = parts
    job = await film(laptop, desk)
    await desk.replica.propose(jd.SetOverrides(job=job, overrides={"samples": 8}))
    await a_moment_later()
    await laptop.replica.propose(jd.SetOverrides(job=job, overrides={}))
    assert await render(desk, "desk", most=1) == [1]
    await join(laptop, desk)
    assert await render(laptop, "laptop") == [1, 2, 3]


async def test_a_requeue_renders_what_a_canceled_job_has_made_without_its_overrides(parts):
    laptop, desk = parts
    job = await film(laptop, desk)
    await laptop.replica.propose(jd.SetOverrides(job=job, overrides={"samples": 8}))
    await ask(laptop, job, J.CANCELED)
    await render(desk, "desk")
    await join(laptop, desk)
    await ask(laptop, job, J.REQUEUEING)
    await laptop.manager.outdated_results.check()
    assert await render(laptop, "laptop") == [1, 2, 3]


@pytest.mark.parametrize(("first", "repeated"), [(1, [3]), (2, [3]), (3, [])])
async def test_the_video_is_made_again_unless_it_shows_the_pictures_that_count(
    parts, first, repeated
):
    laptop, desk = parts
    await film(laptop, desk)
    await render(laptop, "laptop", most=first)
    await render(desk, "desk")
    await join(laptop, desk)
    assert await render(laptop, "both") == repeated
    await join(laptop, desk)
    assert await render(laptop, "once more") == []


async def test_rendering_all_again_includes_frames_that_the_other_part_has_added(parts):
    laptop, desk = parts
    job = await laptop.job(Task(), checkout=CHECKOUT)
    await render(laptop, "first")
    await desk.merge(laptop)
    added = msgspec.msgpack.encode(([(FIRST_ADDED_TASK, "render-2", "blender", 50, 1, b"[]")], []))
    await desk.replica.propose(jd.ExtendJob(job=job, payload=added, again=(), epoch=2, activity=""))
    await render(desk, "desk")
    await ask(laptop, job, J.REQUEUEING)
    await join(laptop, desk)
    assert await render(laptop, "laptop") == [1, FIRST_ADDED_TASK]
    await join(laptop, desk)
    assert await render(laptop, "once more") == []


async def test_of_two_re_renders_the_one_that_was_requested_last_counts(parts):
    laptop, desk = parts
    job = await laptop.job(*FILM, checkout=CHECKOUT)
    await render(laptop, "first")
    await desk.merge(laptop)
    for farm, name in ((laptop, "laptop"), (desk, "desk")):
        await again(farm, job, 1)
        await render(farm, name)
    await join(laptop, desk)
    (file,) = await laptop.manager.files.outputs(TaskKey(job, 1))
    assert file.sha.startswith(b"desk".hex())


async def merge_row_by_row(one, other, after_each):
    for payload in await other.reads.ask(lambda db: [*collect_changes(db, 0, 1)]):
        await one.replica.propose(d.MergeRows(payload=payload))
        await one.manager.outdated_results.check()
        await after_each()


@pytest.mark.parametrize("status", [J.QUEUED, J.PAUSED])
async def test_a_set_revives_no_canceled_job_whose_row_is_still_on_its_way(parts, status):
    laptop, desk = parts
    jobs = [await film(laptop, desk, in_set=CHAIR) for _ in range(2)]
    await ask(laptop, CHAIR.id, J.CANCELED)
    await join(desk, laptop)
    await ask(laptop, CHAIR.id, status)
    await merge_row_by_row(desk, laptop, a_moment_later)
    assert await statuses(desk, *jobs) == [J.CANCELED, J.CANCELED]


async def test_a_video_that_began_before_any_picture_had_arrived_is_made_again(parts):
    laptop, desk = parts
    job = await film(laptop, desk)
    await render(laptop, "laptop", most=2)
    done = []

    async def make_video():
        if (await desk.shown(job)).tally.done == 2:
            done.extend(await render(desk, "desk"))

    await merge_row_by_row(desk, laptop, make_video)
    assert done[:2] == [3, 3]

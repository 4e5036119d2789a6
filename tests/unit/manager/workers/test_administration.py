"""People's requests about workers and tags, and their effect on the assignment of tasks."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, NotAllowed, Outdated, Unfitting, Unknown
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.decisions import SignOnWorker
from flamenco_p2p.farm.ids import NodeId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import StatusRequest, Tag
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once

LONG_S = 30.0
GPU = Tag(id=TagId(b"gpu-" * 4), name="gpu")
NIGHT = Tag(id=TagId(b"nigh" * 4), name="night")


async def create(farm: SmallFarm, *tags: Tag) -> None:
    """Create tags."""
    for tag in tags:
        await farm.manager.worker_administration.create_tag(tag, clock.fresh_request_id())


async def give(farm: SmallFarm, worker: WorkerId, *tags: Tag) -> None:
    """Set the tags of a worker."""
    await farm.manager.worker_administration.set_tags(
        worker, [tag.id for tag in tags], clock.fresh_request_id()
    )


async def until_a_worker_waits(farm: SmallFarm) -> None:
    """Return once a worker waits for a task."""
    while WORK_AVAILABLE not in farm.management.wake_ups._waiting:  # noqa: ASYNC110 -- no event tells of it
        await asyncio.sleep(0)


# --- tags and tasks


async def test_a_job_with_a_tag_goes_only_to_workers_that_have_it(farm: SmallFarm) -> None:
    await create(farm, GPU, NIGHT)
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    await give(farm, anna, NIGHT)
    await give(farm, berta, NIGHT, GPU)
    tagged = await farm.job(Task(), worker_tag=GPU.id, priority=90)
    plain = await farm.job(Task())
    assert await farm.gets(anna) == TaskKey(plain, 1)
    assert await farm.gets(berta) == TaskKey(tagged, 1)


async def test_a_job_for_other_workers_is_not_ahead_in_the_queue(farm: SmallFarm) -> None:
    await create(farm, GPU)
    anna = await farm.worker()
    await farm.job(Task(), worker_tag=GPU.id, priority=90)
    job = await farm.job(Task(), Task())
    await farm.gets(anna)
    assert "Ahead" not in (await farm.manager.job_reports.why_job(job))[1][-1].sentence
    await give(farm, anna, GPU)
    assert "Ahead" in (await farm.manager.job_reports.why_job(job))[1][-1].sentence


async def test_a_waiting_worker_gets_its_task_when_it_gets_the_tag(farm: SmallFarm) -> None:
    await create(farm, GPU)
    anna = await farm.worker()
    job = await farm.job(Task(), worker_tag=GPU.id)

    async def then_it_gets_the_tag() -> None:
        await until_a_worker_waits(farm)
        await give(farm, anna, GPU)

    given, _ = await all_at_once(
        farm.manager.dispatch.long_poll(anna, LONG_S), then_it_gets_the_tag()
    )
    assert isinstance(given, Assignment)
    assert given.task == TaskKey(job, 1)


async def test_a_waiting_worker_gets_its_task_when_the_job_loses_its_tag(
    farm: SmallFarm,
) -> None:
    await create(farm, GPU)
    anna = await farm.worker()
    job = await farm.job(Task(), worker_tag=GPU.id)

    async def then_everybody_may() -> None:
        await until_a_worker_waits(farm)
        await farm.replica.propose(jd.SetJobTag(job=job, tag=None))

    given, _ = await all_at_once(
        farm.manager.dispatch.long_poll(anna, LONG_S), then_everybody_may()
    )
    assert isinstance(given, Assignment)


async def test_a_worker_that_loses_a_tag_finishes_its_task_and_gets_no_more(
    farm: SmallFarm,
) -> None:
    await create(farm, GPU)
    anna = await farm.worker()
    await give(farm, anna, GPU)
    await farm.job(Task(), Task(), worker_tag=GPU.id)
    task = await farm.gets(anna)
    assert task is not None
    await give(farm, anna)
    assert (await farm.manager.dispatch.renew(anna, task)).may_keep_running
    await farm.completes(anna, task)
    assert await farm.gets(anna) is None


async def test_a_task_waits_only_for_workers_with_its_jobs_tag(farm: SmallFarm) -> None:
    await create(farm, GPU)
    anna, _ = await farm.worker("anna"), await farm.worker("berta")
    await give(farm, anna, GPU)
    await farm.job(Task(), worker_tag=GPU.id)
    task = await farm.gets(anna)
    assert task is not None
    await farm.fails(anna, task)
    assert await farm.gets(anna) == task


async def test_a_task_does_not_wait_for_a_deleted_worker(farm: SmallFarm) -> None:
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    await farm.manager.machines.remove_worker(berta, clock.fresh_request_id())
    await farm.job(Task())
    task = await farm.gets(anna)
    assert task is not None
    await farm.fails(anna, task)
    assert await farm.gets(anna) == task


async def test_a_job_with_a_deleted_tag_stays_with_the_workers_that_had_it(
    farm: SmallFarm,
) -> None:
    await create(farm, GPU, NIGHT)
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    await give(farm, anna, GPU)
    job = await farm.job(Task(), worker_tag=GPU.id)
    await farm.manager.worker_administration.remove_tag(GPU.id, clock.fresh_request_id())
    assert await farm.gets(berta) is None
    await give(farm, anna, NIGHT)  # replacing the tags does not affect the deleted one
    assert await farm.gets(anna) == TaskKey(job, 1)


async def test_a_copied_worker_becomes_a_new_one_while_the_other_is_there(farm: SmallFarm) -> None:
    first, copy = NodeId(b"first".ljust(16)), NodeId(b"copy".ljust(16))
    farm.nodes[:] = [NodeView(id=first, name="first", online=True)]
    anna = await farm.worker("anna", node=first)

    async def sign_on(node: NodeId) -> None:
        await farm.manager.worker_sessions.sign_on(
            SignOnWorker(
                worker=anna,
                name="anna",
                address="",
                software="1",
                task_types=("misc",),
                can_restart=False,
                blenders=(),
                node=node,
                can_fetch=True,
            ),
            clock.fresh_request_id(),
        )

    await sign_on(first)
    with pytest.raises(NotAllowed, match="copied"):
        await sign_on(copy)
    farm.nodes[:] = []
    await sign_on(copy)  # its folder was moved


# --- tags


async def test_tags_are_known_without_a_database_read(farm: SmallFarm) -> None:
    await create(farm, GPU, NIGHT)
    await farm.manager.worker_administration.update_tag(
        GPU.id, "fast", "has one", clock.fresh_request_id()
    )
    await farm.manager.worker_administration.remove_tag(NIGHT.id, clock.fresh_request_id())
    known = {GPU.id: Tag(id=GPU.id, name="fast", description="has one")}
    assert farm.manager.live_state.tags == known
    await farm.management.reload()
    assert farm.manager.live_state.tags == known


async def test_a_description_is_kept_unless_a_new_one_is_given(farm: SmallFarm) -> None:
    personnel = farm.manager.worker_administration
    await create(farm, Tag(id=GPU.id, name="gpu", description="has one"))
    await personnel.update_tag(GPU.id, "fast", None, clock.fresh_request_id())
    assert personnel.tag(GPU.id).description == "has one"
    await personnel.update_tag(GPU.id, "fast", "", clock.fresh_request_id())
    assert personnel.tag(GPU.id).description == ""


async def test_creating_a_tag_twice_changes_nothing(farm: SmallFarm) -> None:
    request = clock.fresh_request_id()
    for _ in range(2):
        await farm.manager.worker_administration.create_tag(GPU, request)
    with pytest.raises(Conflict, match="another tag with this id"):
        await create(farm, Tag(id=GPU.id, name="other"))
    with pytest.raises(Conflict, match="a tag “gpu” already"):
        await create(farm, Tag(id=NIGHT.id, name="gpu"))
    assert farm.manager.live_state.tags == {GPU.id: GPU}


async def test_changing_unknown_workers_and_tags_is_refused(farm: SmallFarm) -> None:
    personnel, nobody = farm.manager.worker_administration, WorkerId(bytes(16))
    for change in (
        personnel.update_tag(GPU.id, "x", None, clock.fresh_request_id()),
        personnel.remove_tag(GPU.id, clock.fresh_request_id()),
        personnel.set_tags(nobody, [], clock.fresh_request_id()),
        farm.manager.machines.remove_worker(nobody, clock.fresh_request_id()),
    ):
        with pytest.raises(Unknown):
            await change


# --- requests


async def test_statuses_that_no_worker_can_take_are_refused(farm: SmallFarm) -> None:
    anna = await farm.worker()
    for status in (WorkerStatus.STARTING, WorkerStatus.ERROR, WorkerStatus.TESTING):
        status_request = StatusRequest(status=status)
        with pytest.raises(Unfitting, match="cannot be set"):
            await farm.manager.worker_administration.request_status(
                anna, status_request, clock.fresh_request_id()
            )
    with pytest.raises(Outdated, match="cannot restart"):
        await farm.manager.worker_administration.request_status(
            anna, StatusRequest(status=WorkerStatus.RESTART), clock.fresh_request_id()
        )
    assert farm.manager.live_state.worker(anna).requested is None


async def test_a_deleted_worker_that_waits_for_work_is_rejected(
    farm: SmallFarm,
) -> None:
    anna = await farm.worker()

    async def waits() -> None:
        with pytest.raises(NotAllowed):
            await farm.manager.dispatch.long_poll(anna, LONG_S)

    async def then_it_is_deleted() -> None:
        await until_a_worker_waits(farm)
        await farm.manager.machines.remove_worker(anna, clock.fresh_request_id())

    await all_at_once(waits(), then_it_is_deleted())

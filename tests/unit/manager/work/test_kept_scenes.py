"""The plan allows Cycles to keep a scene, and frames of a scene that has differed never count."""

from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.holds import HoldFinding, HoldReport
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.store.reads.kept import KeptReads
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_second_attempts import CHECKOUT, HOME

JOB_TYPE = "simple-blender-render"
KEPT = SceneReport(frames=1, saved_s=2)


@pytest.fixture
async def anna(farm: SmallFarm) -> WorkerId:
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    return await farm.worker("anna", node=HOME)


async def job_of(farm: SmallFarm, frames: int, **spec: Any) -> JobId:
    command = b'[{"name":"blender-render","parameters":{"args":["-f","%d"]}}]'
    tasks = [Task(commands=command % frame) for frame in range(1, frames + 1)]
    return await farm.job(*tasks, **{"checkout": CHECKOUT} | spec)


async def report(farm: SmallFarm, worker: WorkerId, given: Assignment, **fields: Any) -> None:
    update = TaskUpdate(attempt=format_id(given.attempt), **fields)
    await farm.manager.dispatch.report(worker, given.task, update)


async def render(farm: SmallFarm, worker: WorkerId, **fields: Any) -> SceneOrder | None:
    """Complete the next task, and return its order."""
    given = await farm.manager.dispatch.long_poll(worker)
    order = await farm.manager.frame_plans.scene_order(worker, given)
    await report(farm, worker, given, **{"task_status": TaskStatus.COMPLETED} | fields)
    return order


async def test_each_blender_is_told_its_share_of_the_frames(farm: SmallFarm, anna) -> None:
    await job_of(farm, 21, type=JOB_TYPE)
    assert (await render(farm, anna)).frames_ahead == 20
    berta = await farm.worker("berta", node=farm.nodes[0].id)
    assert (await render(farm, berta)).frames_ahead == 9


async def test_a_frame_that_has_failed_gets_a_new_scene(farm: SmallFarm, anna) -> None:
    await job_of(farm, 1, type=JOB_TYPE)
    assert await render(farm, anna, task_status=TaskStatus.FAILED) is not None
    assert await render(farm, anna) is None


async def test_a_difference_requeues_frames_of_kept_scenes_also_late_ones(
    farm: SmallFarm, anna
) -> None:
    job = await job_of(farm, 6, type=JOB_TYPE)
    berta = await farm.worker("berta", node=farm.nodes[0].id)
    await render(farm, anna)
    await render(farm, anna, kept_scene=SceneReport())  # it has prepared the scene itself
    await render(farm, anna, kept_scene=KEPT)
    late = await farm.manager.dispatch.long_poll(berta)
    await render(farm, anna, holds=HoldReport(finding=HoldFinding.DIFFERS))
    await report(farm, berta, late, task_status=TaskStatus.COMPLETED, kept_scene=KEPT)
    assert (await farm.shown(job)).tally.done == 3
    assert [await render(farm, anna) for _ in range(3)] == [None] * 3


async def test_a_blender_knows_its_last_task(farm: SmallFarm, anna) -> None:
    await job_of(farm, 3, type=JOB_TYPE)
    assert [(await render(farm, anna)).frames_ahead for _ in range(3)] == [2, 1, 0]


async def test_frames_of_a_kept_scene_count_only_after_its_check(farm: SmallFarm, anna) -> None:
    job = await job_of(farm, 5, type=JOB_TYPE)
    for name in ("lost", "lost", "confirmed", "confirmed"):
        await render(farm, anna, kept_scene=SceneReport(frames=1, scenes=(name,)))
    await render(farm, anna, kept_scene=SceneReport(checked=("confirmed",)))
    assert (await farm.shown(job)).tally.done == 3
    assert [await render(farm, anna) for _ in range(2)] == [None] * 2
    assert (await farm.shown(job)).tally.done == 5


async def test_a_later_version_cannot_take_unchecked_frames(farm: SmallFarm, anna) -> None:
    job = await job_of(farm, 3, type=JOB_TYPE)
    await render(farm, anna)
    await render(farm, anna, kept_scene=SceneReport(frames=1, scenes=("a",)))
    assert [one.frame for one in await KeptReads(farm.reads).finished_frames(job)] == [1]


async def test_frames_that_a_failed_attempt_has_left_are_rendered_again(
    farm: SmallFarm, anna
) -> None:
    job = await job_of(farm, 2, type=JOB_TYPE)
    await render(farm, anna, kept_scene=SceneReport(frames=1, scenes=("a",), checked=("a",)))
    await render(farm, anna, task_status=TaskStatus.FAILED)
    await render(farm, anna, skipped=1)
    assert (await farm.shown(job)).tally.done == 1

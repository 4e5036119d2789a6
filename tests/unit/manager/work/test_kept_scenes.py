"""The plan allows Cycles to keep a scene, and frames of a scene that has differed never count."""

from __future__ import annotations

from typing import Any

import pytest

from flamenco_p2p.farm.holds import HoldFinding, HoldReport
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.farm.levels import KEPT_SCENES
from flamenco_p2p.farm.statuses import TaskStatus
from tests.unit.manager.small_farm import SmallFarm
from tests.unit.manager.work.test_speed_ups import (
    HEAVY,
    anna,  # noqa: F401 -- a fixture
    job_of,
    next_comparison,
    report,
)

JOB_TYPE = "simple-blender-render"
KEPT = SceneReport(frames=1, saved_s=2)


async def render(farm: SmallFarm, worker: WorkerId, **fields: Any) -> SceneOrder | None:
    """Complete the next task, and return its order."""
    given = await farm.manager.dispatch.long_poll(worker)
    order = await farm.manager.frame_plans.scene_order(worker, given)
    await report(farm, worker, given, **{"task_status": TaskStatus.COMPLETED} | fields)
    return order


async def test_each_blender_is_told_its_share_of_the_frames(farm: SmallFarm, anna) -> None:  # noqa: F811
    await job_of(farm, 21, type=JOB_TYPE)
    assert (await render(farm, anna)).frames_ahead == 21
    berta = await farm.worker("berta", node=farm.nodes[0].id)
    assert (await render(farm, berta)).frames_ahead == 10


@pytest.mark.parametrize("level", [KEPT_SCENES - 1])
async def test_no_scene_is_kept_while_a_member_could_not_take_its_frames_back(
    farm: SmallFarm,
    anna,  # noqa: F811
) -> None:
    await job_of(farm, 20, type=JOB_TYPE)
    assert await render(farm, anna) is None


async def test_a_frame_that_has_failed_gets_a_new_scene(farm: SmallFarm, anna) -> None:  # noqa: F811
    await job_of(farm, 1, type=JOB_TYPE)
    assert await render(farm, anna, task_status=TaskStatus.FAILED) is not None
    assert await render(farm, anna) is None


async def test_a_difference_requeues_frames_of_kept_scenes_also_late_ones(
    farm: SmallFarm,
    anna,  # noqa: F811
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


async def test_persistent_data_is_not_offered_for_a_scene_that_is_kept(
    farm: SmallFarm,
    anna,  # noqa: F811
) -> None:
    await job_of(farm, 50, type=JOB_TYPE)
    await render(farm, anna, preparation=HEAVY, kept_scene=SceneReport())
    assert await next_comparison(farm, anna) is None

"""A frame is compared with and without a faster setting, and only where that is worth it."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id
from flamenco_p2p.farm.job_reports import Preparation, SpeedUp
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.jobs.speed_ups import PERSISTENT_DATA
from flamenco_p2p.wire.cluster.peer_protocol import decode_ephemeral_state
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_second_attempts import CHECKOUT, HOME

OVERRIDE = PERSISTENT_DATA.override
HEAVY = Preparation(preparing_s=9, frame_s=10)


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


async def next_comparison(
    farm: SmallFarm, worker: WorkerId, preparation: Preparation | None = HEAVY
) -> Assignment | None:
    """Render frames until the worker gets a comparison; None if it gets none."""
    while isinstance(given := await farm.manager.dispatch.long_poll(worker), Assignment):
        if given.compared_frames:
            return given
        await report(
            farm, worker, given, task_status=TaskStatus.COMPLETED, preparation=preparation or UNSET
        )
    return None


async def offer(farm: SmallFarm, job: JobId) -> SpeedUp | None:
    [(_, summary)] = farm.manager.live_state.with_summaries([await farm.shown(job)])
    return summary.speed_up


@pytest.mark.parametrize(
    ("gain", "factor"), [(3.2, 3), (1.54, 1.5), (1.1, None), (0.0, None), (None, None)]
)
async def test_a_job_is_compared_once_and_only_a_clear_gain_is_offered(
    farm: SmallFarm, anna: WorkerId, gain: float | None, factor: float | None
) -> None:
    job = await job_of(farm, 50)
    given = await next_comparison(farm, anna)
    assert given is not None
    assert given.compared_frames == (1, 26)
    await report(farm, anna, given, task_status=TaskStatus.QUEUED, gain=gain)
    assert (await farm.shown(job)).tally.done == 6
    assert await next_comparison(farm, anna) is None
    found = await offer(farm, job)
    assert (found and found.factor) == factor


@pytest.mark.parametrize(
    ("preparation", "spec"),
    [
        (None, {}),
        (Preparation(preparing_s=9, frame_s=30), {}),
        (Preparation(preparing_s=0.9, frame_s=1), {}),
        (HEAVY, {"checkout": None}),
        (HEAVY, {"overrides": {OVERRIDE: False}}),
    ],
    ids=["not measured", "small share", "few seconds", "shared folder", "switched off"],
)
async def test_other_jobs_are_not_compared(
    farm: SmallFarm, anna: WorkerId, preparation: Preparation | None, spec: dict[str, Any]
) -> None:
    job = await job_of(farm, 50, **spec)
    assert await next_comparison(farm, anna, preparation) is None
    assert (await farm.shown(job)).status == "completed"


async def test_a_short_job_is_compared_after_its_end_until_other_work_comes(
    farm: SmallFarm, anna: WorkerId
) -> None:
    job = await job_of(farm, 10)
    given = await next_comparison(farm, anna)
    assert given is not None
    assert (await farm.shown(job)).status == "completed"
    assert (await farm.manager.dispatch.renew(anna, given.task)).may_keep_running
    await farm.job(Task())
    assert not (await farm.manager.dispatch.renew(anna, given.task)).may_keep_running
    assert await next_comparison(farm, anna, None) is None


async def test_a_worker_that_asked_beside_its_last_frame_compares_when_that_has_ended(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await job_of(farm, 10)
    for _ in range(10):
        last = await farm.manager.dispatch.long_poll(anna)
        await report(farm, anna, last, task_status=TaskStatus.COMPLETED, preparation=HEAVY)
    given = await farm.manager.dispatch.long_poll(anna, running=[last.task])
    assert given is not None
    assert given.compared_frames
    (running,) = await farm.manager.task_timeouts.running_tasks(clock.now_ms())
    assert running.job_name == "a job"


async def test_the_end_of_a_forgotten_comparison_changes_nothing(
    farm: SmallFarm, anna: WorkerId
) -> None:
    job = await job_of(farm, 50)
    given = await next_comparison(farm, anna)
    assert given is not None
    await farm.management.start_managing()
    before = await farm.shown(job)
    with pytest.raises(Conflict):
        await report(farm, anna, given, task_status=TaskStatus.QUEUED, gain=3.0)
    assert await farm.shown(job) == before


async def test_members_and_jobs_of_the_same_scene_learn_the_gain(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await job_of(farm, 50)
    given = await next_comparison(farm, anna)
    assert given is not None
    await report(farm, anna, given, task_status=TaskStatus.QUEUED, gain=3.0)
    batch = decode_ephemeral_state(farm.manager.ephemeral_state.next_message() or b"")
    assert batch is not None
    assert list(batch.gains.values()) == [3.0]
    used = await offer(farm, await job_of(farm, 2, overrides={OVERRIDE: True}))
    assert used is not None
    assert used.sentence.endswith("frames are about 3 times as fast, except each machine's first.")
    assert await offer(farm, await job_of(farm, 2, overrides={"samples": 4096})) is None


@pytest.mark.parametrize(("last_gain", "factor"), [(1.1, 3), (0.0, 0)])
async def test_three_more_frames_are_compared_once_the_offer_is_taken(
    farm: SmallFarm, anna: WorkerId, last_gain: float, factor: float
) -> None:
    await job_of(farm, 10)
    await report(
        farm, anna, await next_comparison(farm, anna), task_status=TaskStatus.QUEUED, gain=3.0
    )
    job = await job_of(farm, 100, overrides={OVERRIDE: True})
    for frame, gain in ((96, 5.0), (26, 2.0), (76, last_gain)):
        given = await next_comparison(farm, anna, None)
        assert (given.compared_frames, given.overrides) == ((1, frame), {})
        await report(farm, anna, given, task_status=TaskStatus.QUEUED, gain=gain)
    assert await next_comparison(farm, anna, None) is None
    assert (await offer(farm, job)).factor == factor

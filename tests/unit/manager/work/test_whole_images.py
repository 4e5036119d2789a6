"""An image that cannot be divided goes to the fastest machine that is idle."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.ids import WorkerId, format_id
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.work import images
from flamenco_p2p.rules.frames.image_slices import SLICES
from flamenco_p2p.rules.jobs.job_summary import job_summary
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME, LONG_S
from tests.unit.rules.frames.test_image_slices import commands

IMAGE = (
    *(Task(name=f"frame-1-slice-{at + 1}") for at in range(SLICES)),
    Task(name="render-1", after=[*range(1, SLICES + 1)]),
)


@pytest.fixture
async def workers(farm: SmallFarm, monkeypatch: pytest.MonkeyPatch) -> list[WorkerId]:
    """A slow worker and a fast one, which have shown this in a job."""
    monkeypatch.setattr(images, "PATIENCE_S", 3600)
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    both = [await farm.worker(name, node=HOME) for name in ("slow", "fast")]
    await farm.job(*[Task()] * 6)
    for worker, seconds in [*zip(both, (100, 10), strict=True)] * 3:
        task, ended_ms = await farm.gets(worker), clock.now_ms() + 1000 * seconds
        monkeypatch.setattr(clock, "now_ms", lambda at_ms=ended_ms: at_ms)
        await farm.completes(worker, task)
    return both


async def test_the_fast_machine_gets_it_although_the_slow_one_asks_first(farm, workers) -> None:
    slow, fast = workers
    await farm.job(Task(), type="render-image")
    assert await farm.gets(slow) is None
    assert await farm.gets(fast) is not None


async def test_the_slow_machine_gets_the_images_that_the_fast_one_cannot(farm, workers) -> None:
    slow, fast = workers
    await farm.job(Task(), Task(), type="render-image")
    assert await farm.gets(slow) is not None
    assert await farm.gets(fast) is not None


async def test_it_does_not_wait_long_for_a_machine_that_never_asks(
    farm, workers, monkeypatch
) -> None:
    monkeypatch.setattr(images, "PATIENCE_S", 0.01)
    await farm.job(Task(), type="render-image")
    assert await farm.manager.dispatch.long_poll(workers[0], LONG_S) is not None


@pytest.mark.parametrize("has_ranges", [False, True])
async def test_the_machine_that_has_rendered_ranges_finishes_the_image_itself(
    farm, workers, has_ranges
) -> None:
    slow, fast = workers
    tasks = Task(name="frame-1-slice-1", commands=commands(0)), Task(name="render-1", after=[1])
    await farm.job(*tasks, checkout=CHECKOUT, type="render-image")
    first = await farm.manager.dispatch.long_poll(slow)
    files = (OutputFile(".ranges/rows.exr", "ab" * 32, 1),) * has_ranges
    update = TaskUpdate(
        task_status=TaskStatus.COMPLETED, attempt=format_id(first.attempt), files=files
    )
    await farm.manager.dispatch.report(slow, first.task, update)
    assert (await farm.gets(slow) is not None) == has_ranges
    assert (await farm.gets(fast) is None) == has_ranges


async def test_slices_from_before_an_override_are_no_results(farm, workers) -> None:
    tasks = Task(name="frame-1-slice-1"), Task(after=[1])
    job = await farm.job(*tasks, checkout=CHECKOUT, type="render-image")
    manager = farm.manager
    for samples, is_mixed in ((8, False), (4, True)):
        await farm.completes(workers[1], await farm.gets(workers[1]))
        await manager.job_control.set_overrides(job, {"samples": samples}, clock.fresh_request_id())
        assert bool((await manager.job_reports.details(job)).earlier_results) == is_mixed


async def test_an_image_is_undivided_as_soon_as_a_worker_finds_that(farm, workers) -> None:
    job = await farm.job(*IMAGE, checkout=CHECKOUT, type="render-image")
    update = TaskUpdate(task_status=TaskStatus.COMPLETED, undivided=True)
    await farm.manager.dispatch.report(workers[1], await farm.gets(workers[1]), update)
    summary = job_summary(farm.manager.live_state.jobs[job], machines=1)
    assert (summary.done, summary.total, summary.noun) == (0, 1, "image")


@pytest.mark.parametrize(
    ("has_ranges", "shown"), [(False, (0, 1, "image")), (True, (64, 65, "part"))]
)
async def test_empty_slices_are_no_progress(farm, workers, has_ranges, shown) -> None:
    job = await farm.job(*IMAGE, checkout=CHECKOUT, type="render-image")
    files = (OutputFile(".ranges/rows.exr", "ab" * 32, 1),) * has_ranges
    while (one := await farm.manager.dispatch.long_poll(workers[1])).task.no <= SLICES:
        update = TaskUpdate(
            task_status=TaskStatus.COMPLETED, attempt=format_id(one.attempt), files=files
        )
        await farm.manager.dispatch.report(workers[1], one.task, update)
    summary = job_summary(await farm.shown(job), machines=1)
    assert (summary.done, summary.total, summary.noun) == shown

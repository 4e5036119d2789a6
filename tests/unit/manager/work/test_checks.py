"""A check goes to the machine with the earlier picture, and its failure ends all reuse."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.checks import CheckedFrame, CheckPlan
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.jobs import FinishAgain
from flamenco_p2p.farm.raw_passes import PassReport, PassSource
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.frames.checks import failure_notice
from flamenco_p2p.rules.plan.runs import PATIENCE_S
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME
from tests.unit.rules.frames.test_batches import commands

FRAMES = range(1, 5)


def version(farm, **spec):
    tasks = (Task(commands=commands(f"{frame}")) for frame in FRAMES)
    return farm.job(*tasks, type="simple-blender-render", checkout=CHECKOUT, **spec)


async def completes(farm, worker, task, **report):
    update = TaskUpdate(task_status=TaskStatus.COMPLETED, **report)
    await farm.manager.dispatch.report(worker, task, update)


async def next_order(farm, worker):
    assignment = await farm.manager.dispatch.long_poll(worker)
    queue = farm.manager.ready_tasks.queue_of(assignment.task.job)
    return assignment.task, await farm.manager.raw_passes.order_for(worker, assignment, queue)


def passes_of(task, **more):
    return PassReport(names=((task.no, f"{task.no}" * 40),), **more)


@pytest.fixture
async def rendered(farm):
    """Return a job of which Anna has rendered the odd frames, and Berta the even ones."""
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    workers = await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)
    job = await version(farm)
    for worker in workers * 2:
        task = await farm.gets(worker)
        await completes(farm, worker, task, raw_passes=passes_of(task))
    return format_id(job), *workers


async def new_look(farm, earlier, plan):
    source = PassSource(job_id=earlier, frames="1-4", until_ms=2**62)
    again = FinishAgain(sources=(source,), overrides={})
    return await version(farm, finish_again=again, check_plan=plan)


async def test_a_kept_frame_is_checked_by_the_machine_that_has_rendered_it(farm, rendered):
    earlier, anna, berta = rendered
    await version(farm, check_plan=CheckPlan(kept=(CheckedFrame(1, earlier, 4),)))
    assert (await farm.gets(anna)).no == 2
    task, order = await next_order(farm, berta)
    assert (task.no, order.names) == (1, ())


async def test_the_first_frame_with_raw_passes_and_the_planned_ones_are_checked(farm, rendered):
    earlier, anna, berta = rendered
    await new_look(farm, earlier, CheckPlan(finished_again=(3,)))
    checked = []
    for worker in (berta, anna) * 2:
        task, order = await next_order(farm, worker)
        checked += order.checked
        await completes(farm, worker, task)
    assert checked == [2, 3]


async def test_nothing_is_left_to_a_machine_that_is_away(farm, rendered):
    earlier, anna, berta = rendered
    await farm.manager.worker_sessions.sign_off(anna, clock.fresh_request_id())
    await new_look(farm, earlier, CheckPlan())
    assert [task.no for task in await farm.does_all(berta)] == [2, 4, 1, 3]


async def test_a_machine_that_takes_no_task_loses_its_frames_until_it_returns(farm, rendered, wait):
    earlier, anna, berta = rendered
    await new_look(farm, earlier, CheckPlan())
    assert [task.no for task in await farm.does_all(berta)] == [2, 4]
    wait(round(PATIENCE_S))
    await farm.manager.frame_plans.check(0)
    assert (await farm.gets(berta)).no == 1
    task, order = await next_order(farm, anna)
    assert (task.no, len(order.names)) == (3, 1)


async def test_another_frame_is_checked_if_the_first_one_fails(farm, rendered):
    earlier, anna, berta = rendered
    await new_look(farm, earlier, CheckPlan())
    task, _ = await next_order(farm, anna)
    await farm.fails(anna, task)
    checked = []
    for _ in range(3):
        task, order = await next_order(farm, berta)
        checked += order.checked
        await completes(farm, berta, task)
    assert len(checked) == 1


async def test_a_failed_check_ends_the_use_of_raw_passes_on_all_machines(farm, rendered):
    earlier, anna, berta = rendered
    await new_look(farm, earlier, CheckPlan())
    check, _ = await next_order(farm, anna)
    finished, _ = await next_order(farm, berta)
    await completes(farm, anna, check, notices=(failure_notice([]),))
    await completes(farm, berta, finished, raw_passes=passes_of(finished, finished_again=1))
    await farm.manager.frame_plans.check(clock.now_ms())
    orders = {}
    for _ in range(3):
        task, order = await next_order(farm, berta)
        orders[task.no] = order.names
        await completes(farm, berta, task)
    assert orders == {2: (), 3: (), 4: ()}

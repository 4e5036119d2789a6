"""A node that starts managing, stops, and starts again."""

import weakref
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, NotManager
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import AnyDecision, Applied
from flamenco_p2p.farm.ids import AttemptId, JobId, RequestId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import FailTask
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.lock import Applicant
from flamenco_p2p.manager.work.claims import Extra
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once, small_farm

LONG_S = 30.0


class ProposerWithLostAnswer:
    """Loses the first answer to one kind of decision, although it is applied."""

    def __init__(self, farm: SmallFarm, kind: type) -> None:
        self._replica = farm.replica
        self._kind = kind
        self.lost = 0

    async def propose(self, decision: AnyDecision, *, request: RequestId | None = None) -> Applied:
        applied = await self._replica.propose(decision, request=request)
        if isinstance(decision, self._kind) and not self.lost:
            self.lost += 1
            raise NotManager
        return applied


async def test_waiting_workers_are_sent_to_the_next_manager(
    farm: SmallFarm,
) -> None:
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    await farm.job(Task())
    task = await farm.gets(bert)
    assert task is not None
    manager = farm.manager

    async def waits_for_a_task() -> None:
        with pytest.raises(NotManager):
            await manager.dispatch.long_poll(anna, LONG_S)

    async def waits_for_a_no() -> None:
        with pytest.raises(NotManager):
            await manager.dispatch.renew(bert, task, LONG_S)

    async def waits_for_a_change() -> None:
        with pytest.raises(NotManager):
            await manager.worker_sessions.wait_for_requested_status(anna, LONG_S)

    await all_at_once(
        waits_for_a_task(), waits_for_a_no(), waits_for_a_change(), farm.management.stop_managing()
    )


async def test_a_new_manager_keeps_the_leases_and_restarts_their_timeouts(
    farm: SmallFarm,
) -> None:
    job, anna = await farm.job(Task()), await farm.worker()
    task = await farm.gets(anna)
    live_state = farm.manager.live_state
    live_state.seen_ms[anna] = live_state.claims.leases_of(anna)[0].last_report_ms = 0
    await farm.management.stop_managing()
    now_ms = clock.now_ms()
    await farm.management.start_managing()
    assert live_state.claims.leases_of(anna)[0].task == task == TaskKey(job, 1)
    assert live_state.seen_ms[anna] >= now_ms
    assert live_state.claims.leases_of(anna)[0].last_report_ms >= now_ms


async def test_tasks_that_another_manager_has_assigned_are_not_tried_one_by_one(
    farm: SmallFarm,
) -> None:
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    job = await farm.job(*[Task()] * 5)
    assert await farm.gets(anna) == TaskKey(job, 1)
    await farm.management.stop_managing()
    for no in (2, 3, 4):
        await _is_done_elsewhere(farm, bert, TaskKey(job, no))
    await farm.management.start_managing()
    index = farm.replica.applied_index
    assert await farm.gets(bert) == TaskKey(job, 5)
    assert farm.replica.applied_index == index + 1


async def elect_again(farm: SmallFarm) -> None:
    await farm.management.stop_managing()
    await farm.management.start_managing()


async def test_a_second_term_knows_nothing_of_the_first(farm: SmallFarm) -> None:
    anna, job = await farm.worker(), await farm.job(Task())
    state, first = farm.manager.live_state, farm.manager
    first.workers.files.record_decline(await farm.shown(job), anna, "its disk is full")
    first.waiting_room.register("key", Applicant(name="bert", address="10.0.0.2"))
    state.claims.add_extra(Extra(anna, TaskKey(job, 1), clock.fresh_attempt_id()))
    await elect_again(farm)
    assert not farm.manager.waiting_room.waiting()
    assert not state.claims.extras
    assert await farm.gets(anna) == TaskKey(job, 1)


async def test_no_part_of_a_term_outlives_it(farm: SmallFarm) -> None:
    anna = await farm.worker()
    await farm.job(Task(), Task())
    await farm.completes(anna, await farm.gets(anna))
    await farm.gets(anna)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    lasting = {*map(id, vars(farm.management).values()), id(farm.management.context.files)}
    parts = [
        weakref.ref(part)
        for part in vars(farm.manager).values()
        if hasattr(part, "__dict__") and id(part) not in lasting
    ]
    await farm.management.stop_managing()
    assert len(parts) > 25
    assert [part() for part in parts if part()] == []


async def test_a_request_that_waits_ends_with_its_term_although_the_next_has_begun(
    farm: SmallFarm,
) -> None:
    with farm.management.wake_ups.subscribe(["a name"]) as waiter:
        await elect_again(farm)
        with pytest.raises(NotManager):
            await waiter.wait(LONG_S)


async def test_inherited_jobs_stay_held_back_when_the_tables_are_replaced(farm: SmallFarm) -> None:
    anna, job = await farm.worker(), await farm.job(Task())
    await farm.management.start_managing(inherited_wait_s=3600)
    await farm.management.reload()
    assert await farm.gets(anna) is None
    farm.management.release_inherited_jobs()
    assert await farm.gets(anna) == TaskKey(job, 1)


async def _is_done_elsewhere(farm: SmallFarm, worker: WorkerId, task: TaskKey) -> None:
    attempt = AttemptId(clock.fresh_request_id())
    given = jd.AssignTask(job=task.job, task=task.no, worker=worker, attempt=attempt)
    await farm.replica.propose(given)
    await farm.replica.propose(
        jd.CompleteTask(job=task.job, task=task.no, worker=worker, attempt=attempt, activity="")
    )


async def test_a_node_that_does_not_manage_writes_no_lines_into_logs(farm: SmallFarm) -> None:
    anna, job = await farm.worker(), await farm.job(Task())
    await farm.management.stop_managing()
    await _is_done_elsewhere(farm, anna, TaskKey(job, 1))
    assert await farm.logs.size(TaskKey(job, 1)) == 0


async def test_a_manager_knows_only_the_new_state_after_a_replacement(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        anna, job = await farm.worker(), await farm.job(Task(), Task())
        assert await farm.gets(anna) == TaskKey(job, 1)
        live_state = farm.manager.live_state
        lease = live_state.claims.leases_of(anna)[0]
        live_state.update_steps(lease, 1)
        live_state.claims.leases[TaskKey(job, 2)] = lease
        live_state.jobs[JobId(b"another job.....")] = live_state.jobs[job]
        await farm.management.reload()
        assert list(live_state.claims.leases) == [TaskKey(job, 1)]
        assert list(live_state.jobs) == [job]
        assert live_state.with_current_steps(await farm.shown(job)).steps_done == 0
        assert await farm.gets(await farm.worker("bert")) == TaskKey(job, 2)


async def test_subscribers_start_over_when_the_state_was_replaced(
    farm: SmallFarm,
) -> None:
    with farm.bus.stream() as stream:
        await farm.management.reload()
        assert await stream.next() is None


# --- requests that are repeated at the next manager


async def test_a_registration_whose_answer_was_lost_creates_one_worker(farm: SmallFarm) -> None:
    attendance, request = farm.manager.worker_sessions, clock.fresh_request_id()
    attendance._proposer = ProposerWithLostAnswer(farm, d.RegisterWorker)

    async def register(name: str = "anna") -> WorkerId:
        worker = await attendance.register(
            name=name, secret=name, platform="linux", address="", task_types=(),
            request=request,
        )  # fmt: skip
        return worker.id

    with pytest.raises(NotManager):
        await register()
    assert list(farm.manager.live_state.workers) == [await register()]


async def test_a_failure_whose_answer_was_lost_counts_once(farm: SmallFarm) -> None:
    job, anna = await farm.job(Task()), await farm.worker()
    await farm.worker("bert")
    await farm.worker("carl")
    task = await farm.gets(anna)
    assert task is not None
    dispatch, request = farm.manager.dispatch, clock.fresh_request_id()
    farm.manager.failures._proposer = ProposerWithLostAnswer(farm, FailTask)
    failed = TaskUpdate(task_status=TaskStatus.FAILED, activity="it broke")
    with pytest.raises(NotManager):
        await dispatch.report(anna, task, failed, request)
    await dispatch.report(anna, task, failed, request)
    assert await farm.reads.failed_tasks(job, anna, "blender") == [(1, False)]
    with pytest.raises(Conflict):
        await dispatch.report(anna, task, failed, clock.fresh_request_id())


async def test_a_completion_whose_answer_was_lost_is_accepted_again(farm: SmallFarm) -> None:
    job, anna = await farm.job(Task()), await farm.worker()
    task = await farm.gets(anna)
    assert task is not None
    farm.manager.task_updates._proposer = ProposerWithLostAnswer(farm, jd.CompleteTask)
    with pytest.raises(NotManager):
        await farm.completes(anna, task)
    await farm.completes(anna, task)
    assert (await farm.shown(job)).tally.done == 1

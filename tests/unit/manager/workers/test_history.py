"""The recent statuses and pictures of workers."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.decisions import SignOnWorker
from flamenco_p2p.farm.events import JobRemoved, ThumbnailStored
from flamenco_p2p.farm.ids import NodeId, TaskKey
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import Availability, StatusRequest, Takes
from flamenco_p2p.manager.work.claims import Extra
from flamenco_p2p.manager.workers.presence import WorkerHistory
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm

HOUR = 3_600_000


async def test_the_time_in_which_a_worker_slept_is_recorded(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = clock.now_ms()
    anna = await farm.worker()
    diary = farm.manager.worker_history
    for hour, status in enumerate((WorkerStatus.ASLEEP, WorkerStatus.AWAKE, WorkerStatus.OFFLINE)):
        monkeypatch.setattr(clock, "now_ms", lambda at=now + hour * HOUR: at)
        diary._add_entry(anna, status)
    rested = [(one.start_ms - now, one.end_ms - now, one.asleep) for one in
              diary.absences(now - HOUR, now + 3 * HOUR)]  # fmt: skip
    assert rested == [(0, HOUR, True), (2 * HOUR, 3 * HOUR, False)]


async def test_a_picture_belongs_to_the_worker_that_made_it_also_after_its_task(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(), Task())
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    first, second = await farm.gets(anna), await farm.gets(bert)
    assert first is not None
    assert second is not None
    await farm.completes(anna, first)
    diary: WorkerHistory = farm.manager.worker_history
    for task, frame in ((first, 1), (second, 2)):
        diary.on_event(ThumbnailStored(key=task, frame=frame, at_ms=0))
    assert {id_: one.frame for id_, one in diary.pictures.items()} == {anna: 1, bert: 2}
    farm.bus.publish([JobRemoved(job=first.job)])
    assert diary.pictures == {}


async def test_a_picture_belongs_to_its_worker_also_without_a_lease(farm: SmallFarm) -> None:
    job, anna = await farm.job(Task(), Task()), await farm.worker("anna")
    await farm.gets(anna)
    await farm.manager.second_attempts.add_thumbnails(anna, [(TaskKey(job, 2), 2, b"of a batch")])
    assert farm.manager.worker_history.pictures[anna].frame == 2


async def test_a_picture_is_not_that_of_a_worker_that_had_the_task_before(farm: SmallFarm) -> None:
    await farm.job(Task())
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    task = await farm.gets(anna)
    await farm.fails(anna, task)
    assert await farm.gets(bert) == task
    farm.manager.worker_history.on_event(ThumbnailStored(key=task, frame=1, at_ms=0))
    assert [*farm.manager.worker_history.pictures] == [bert]


@pytest.mark.parametrize(
    "meanwhile", ["nothing", "a pause", "sleep", "another worker", "an override"]
)
async def test_a_silent_worker_that_returns_keeps_its_task_if_that_is_unchanged(
    farm: SmallFarm, meanwhile: str
) -> None:
    job = await farm.job(Task())
    anna, manager = await farm.worker(node=NodeId(b"N" * 16)), farm.manager
    task = await farm.gets(anna)
    manager.live_state.mark_seen(anna, clock.now_ms() - HOUR)
    await manager.worker_sessions.fail_silent_workers(clock.now_ms())
    if meanwhile == "another worker":
        assert await farm.gets(await farm.worker("bert")) == task
    elif meanwhile == "an override":
        await manager.job_control.set_overrides(job, {"samples": 8}, clock.fresh_request_id())
    elif meanwhile == "a pause":
        await manager.job_control.set_job_status(
            job, JobStatus.PAUSE_REQUESTED, "", clock.fresh_request_id()
        )
    elif meanwhile == "sleep":
        wish = StatusRequest(status=WorkerStatus.ASLEEP, is_lazy=True)
        await manager.worker_administration.request_status(anna, wish, clock.fresh_request_id())
    goes_on = (await manager.dispatch.renew(anna, task)).may_keep_running
    assert (manager.live_state.worker(anna).requested is not None) == (meanwhile == "sleep")
    first, *_ = await manager.job_reports.attempts(task)
    assert goes_on == (meanwhile in ("nothing", "a pause", "sleep"))
    assert first.outcome == ("" if goes_on else "handed-back")


async def test_a_suspended_frame_that_is_resumed_is_still_suspended(farm: SmallFarm) -> None:
    job, anna = await farm.job(Task()), await farm.worker(node=NodeId(b"N" * 16))
    task, manager = await farm.gets(anna), farm.manager
    manager.workers.use.report(anna, Availability(takes=Takes.NOTHING, held=(task,)))
    manager.live_state.mark_seen(anna, clock.now_ms() - HOUR)
    await manager.worker_sessions.fail_silent_workers(clock.now_ms())
    assert (await manager.dispatch.renew(anna, task)).may_keep_running
    assert not (await manager.job_reports.details(job)).at_work


ENDINGS = {
    "cancel": lambda do, task, id_: do.set_job_status(task.job, JobStatus.CANCELED, "", id_),
    "delete": lambda do, task, id_: do.set_deleted(task.job, id_, deleted=True),
    "override": lambda do, task, id_: do.set_overrides(task.job, {"samples": 2}, id_),
    "requeue task": lambda do, task, id_: do.set_task_status(task, TaskStatus.QUEUED, "", id_),
    "cancel tasks": lambda do, task, id_: do.set_status_of_tasks(
        task.job, (task.no,), TaskStatus.CANCELED, "", id_
    ),
}


@pytest.mark.parametrize("how", ENDINGS)
async def test_ending_a_task_does_not_count_a_machines_absence_as_work(farm, wait, how) -> None:
    await farm.job(Task())
    anna = await farm.worker(node=NodeId(b"N" * 16))
    task, manager = await farm.gets(anna), farm.manager
    manager.live_state.absent_since_ms = {anna: (lost_ms := clock.now_ms() + 8000)}
    wait(50)
    await ENDINGS[how](manager.job_control, task, clock.fresh_request_id())
    (attempt,) = await manager.job_reports.attempts(task)
    assert attempt.ended_ms == lost_ms


@pytest.mark.parametrize("has", ["gone on", "slept", "restarted"])
async def test_a_lost_attempt_counts_for_as_long_as_its_worker_was_at_it(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch, has: str
) -> None:
    await farm.job(Task())
    anna, manager = await farm.worker(node=NodeId(b"N" * 16)), farm.manager
    task = await farm.gets(anna)
    manager.live_state.mark_seen(anna, clock.now_ms() - HOUR)
    await manager.worker_sessions.fail_silent_workers(clock.now_ms())
    await farm.does_all(await farm.worker("bert"))
    later_ms = clock.now_ms() + HOUR
    monkeypatch.setattr(clock, "now_ms", lambda: later_ms)
    since_ms = {"gone on": later_ms - 2 * HOUR, "slept": None, "restarted": later_ms - 15_000}[has]
    answer = await manager.dispatch.renew(anna, task, since_ms=since_ms)
    lost, completed = await manager.job_reports.attempts(task)
    assert not answer.may_keep_running
    assert (lost.outcome, completed.outcome) == ("handed-back", "completed")
    assert (lost.ended_ms == later_ms, "went on" in lost.message) == (has == "gone on",) * 2


async def test_all_tasks_of_a_returning_worker_go_on_and_its_absence_reaches_no_limit(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    await farm.set(task_run_limit="1h")
    await farm.job(*[Task()] * 6)
    anna, manager = await farm.worker(node=NodeId(b"N" * 16)), farm.manager
    first = await farm.gets(anna)
    tasks = first, (await manager.dispatch.task_beside(anna, first)).task
    later_ms = clock.now_ms() + 8 * HOUR
    monkeypatch.setattr(clock, "now_ms", lambda: later_ms)
    await manager.worker_sessions.fail_silent_workers(clock.now_ms())
    assert not manager.live_state.claims.leases
    for task in tasks:
        assert (await manager.dispatch.renew(anna, task)).may_keep_running
    await manager.task_timeouts.check(clock.now_ms())
    await manager.lost_attempts.close_strays(clock.now_ms())
    assert manager.live_state.claims.leases.keys() == {*tasks}


@pytest.mark.parametrize("work", ["extra", "task"])
async def test_an_attempt_that_a_merge_left_open_ends_although_its_worker_has_other_work(
    farm: SmallFarm, tmp_path: Path, work: str
) -> None:
    await farm.job(Task())
    async with small_farm(tmp_path / "other") as other:
        await other.merge(farm)
        anna, manager = await farm.worker(), farm.manager
        task = await farm.gets(anna)
        await other.does_all(await other.worker("bert"))
        if work == "task":
            job, attempt = await farm.job(Task()), clock.fresh_attempt_id()
            beside = AssignTask(job=job, task=task.no, worker=anna, attempt=attempt, at_once=2)
            await farm.replica.propose(beside)
        await farm.merge(other)
    if work == "extra":
        manager.live_state.claims.add_extra(Extra(anna, task, clock.fresh_attempt_id()))
    await manager.lost_attempts.close_strays(clock.now_ms())
    assert len(manager.live_state.claims.leases) == (work == "task")
    attempts = await manager.job_reports.attempts(task)
    assert sorted(one.outcome for one in attempts) == ["completed", "handed-back"]


async def test_an_attempt_that_a_merge_left_open_does_not_last_until_its_workers_restart(
    farm: SmallFarm, tmp_path: Path, wait
) -> None:
    await farm.job(Task())
    async with small_farm(tmp_path / "other") as other:
        await other.merge(farm)
        task = await farm.gets(anna := await farm.worker())
        await other.does_all(await other.worker("bert"))
        await farm.merge(other)
    wait(90)
    await farm.replica.propose(
        SignOnWorker(
            worker=anna, name="anna", address="", software="1", task_types=(), can_restart=False
        )
    )
    await farm.manager.lost_attempts.close_strays(clock.now_ms())
    (lost,) = (one for one in await farm.manager.job_reports.attempts(task) if one.worker == anna)
    assert lost.ended_ms == lost.started_ms


@pytest.mark.parametrize("node", [None, NodeId(b"N" * 16)])
async def test_an_attempt_that_a_merge_left_open_ends_although_its_worker_never_asks_again(
    farm: SmallFarm, tmp_path: Path, wait, node
) -> None:
    await farm.job(Task())
    anna = await farm.worker(node=node)
    async with small_farm(tmp_path / "other") as other:
        await other.merge(farm)
        task = await farm.gets(anna)
        await other.manager.worker_sessions.fail_silent_workers(clock.now_ms() + HOUR)
        await farm.merge(other)
    for is_open in (node is not None, False):
        await farm.manager.housekeeping.run_once(clock.now_ms())
        (attempt,) = await farm.manager.job_reports.attempts(task)
        assert (attempt.ended_ms is None) == is_open
        wait(31)


async def test_a_task_beside_another_one_goes_on_after_a_merge_although_that_one_ends_first(
    farm: SmallFarm, tmp_path: Path, wait
) -> None:
    await farm.job(*[Task()] * 6)
    anna, manager = await farm.worker(node=NodeId(b"N" * 16)), farm.manager
    older = await farm.gets(anna)
    wait(1)
    younger = (await manager.dispatch.task_beside(anna, older)).task
    async with small_farm(tmp_path / "other") as other:
        await other.merge(farm)
        await farm.merge(other)  # it keeps one lease for each worker
    await farm.completes(anna, younger)
    await manager.housekeeping.run_once(clock.now_ms())
    await manager.dispatch.report(anna, older, TaskUpdate(activity="Rendering"))
    assert [*manager.live_state.claims.leases] == [older]


async def test_an_attempt_of_a_silent_worker_ends_at_its_loss(farm: SmallFarm, wait) -> None:
    await farm.job(Task())
    task = await farm.gets(await farm.worker())
    wait(3600)
    await farm.manager.worker_sessions.fail_silent_workers(clock.now_ms())
    (attempt,) = await farm.manager.job_reports.attempts(task)
    assert attempt.ended_ms - attempt.started_ms < HOUR / 2


async def test_the_time_before_a_restart_is_no_work_of_a_machine_that_stays_away(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    await farm.job(Task())
    node = NodeId(b"N" * 16)
    anna, manager = await farm.worker(node=node), farm.manager
    task = await farm.gets(anna)
    morning_ms = clock.now_ms() + 8 * HOUR
    monkeypatch.setattr(clock, "now_ms", lambda: morning_ms)
    await manager.live_state.load(morning_ms)
    farm.nodes.append(NodeView(id=node, name="anna", contact=Contact.SILENT))
    farm.management.presence.look(morning_ms)
    assert (await manager.job_reports.machine_time(task.job))[0].workers == {anna: 0}
    await manager.worker_sessions.fail_silent_workers(morning_ms + HOUR)
    (attempt,) = await manager.job_reports.attempts(task)
    assert attempt.ended_ms == attempt.started_ms


async def test_the_wait_for_a_silent_machine_is_no_work(farm: SmallFarm) -> None:
    await farm.job(Task())
    node = NodeId(b"N" * 16)
    anna, manager = await farm.worker(node=node), farm.manager
    task = await farm.gets(anna)
    farm.nodes.append(NodeView(id=node, name="anna", contact=Contact.SILENT))
    farm.management.presence.look(clock.now_ms())
    (absence,) = manager.worker_history.absences(0, clock.now_ms())
    assert not absence.asleep
    manager.live_state.mark_seen(anna, clock.now_ms() - HOUR)
    waiting, *_ = await manager.job_reports.machine_time(task.job)
    await asyncio.sleep(0.01)  # so that "now" is later than the loss
    later, *_ = await manager.job_reports.machine_time(task.job)
    assert later.workers == pytest.approx(waiting.workers)
    await manager.worker_sessions.fail_silent_workers(clock.now_ms())
    (attempt,) = await manager.job_reports.attempts(task)
    assert attempt.ended_ms == manager.live_state.absent_since_ms[anna] <= absence.start_ms

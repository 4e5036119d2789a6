"""Machines in use get only their own person's tasks, and others take over what waits there."""

import asyncio

from flamenco_p2p import clock
from flamenco_p2p.farm.events import AvailabilityChanged
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.workers import Availability, Takes
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once

ANNA = "anna@desktop"
MINUTE_MS = 60_000


def in_use(*held: TaskKey) -> Availability:
    return Availability(takes=Takes.OWN, reason="in use", person=ANNA, held=held)


def reports(farm: SmallFarm, worker: WorkerId, availability: Availability) -> None:
    farm.manager.workers.use.report(worker, availability)


async def test_a_machine_in_use_gets_only_its_own_persons_tasks(farm: SmallFarm) -> None:
    await farm.job(Task(), submitter="ben@laptop", priority=90)
    own = await farm.job(Task(), submitter="anna@laptop", priority=10)
    worker = await farm.worker()
    reports(farm, worker, in_use())
    assert await farm.does_all(worker) == [TaskKey(own, 1)]


async def test_while_only_one_person_has_submitted_jobs_a_machine_in_use_renders_them(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), submitter="ben@laptop")
    worker = await farm.worker()
    reports(farm, worker, in_use())
    assert await farm.gets(worker) == TaskKey(job, 1)


async def test_a_machine_on_battery_gets_nothing(farm: SmallFarm) -> None:
    await farm.job(Task(), submitter=ANNA)
    worker = await farm.worker()
    reports(farm, worker, Availability(takes=Takes.NOTHING, reason="on battery", person=ANNA))
    assert await farm.gets(worker) is None


async def test_a_waiting_worker_gets_a_task_as_soon_as_its_person_has_left(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(), submitter="anna@laptop")
    job = await farm.job(Task(), submitter="ben@laptop")
    worker = await farm.worker()
    reports(farm, worker, in_use())
    assert (await farm.gets(worker)) != TaskKey(job, 1)
    await farm.does_all(worker)

    async def person_leaves() -> None:
        await asyncio.sleep(0)
        reports(farm, worker, Availability(person=ANNA))

    answer, _ = await all_at_once(farm.manager.dispatch.long_poll(worker, 30), person_leaves())
    assert answer.task == TaskKey(job, 1)


async def test_a_held_task_neither_times_out_nor_counts_its_wait_as_run_time(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(), submitter="ben@laptop")
    worker = await farm.worker()
    task = await farm.gets(worker)
    assert task is not None
    await farm.set(worker_timeout="0s", task_timeout="10m", task_run_limit="30m")
    lease = farm.manager.live_state.claims.leases[task]
    reports(farm, worker, in_use(task))
    now_ms = clock.now_ms()
    await farm.manager.housekeeping.run_once(now_ms + 60 * MINUTE_MS)
    assert farm.manager.live_state.claims.leases[task] is lease
    lease.suspended_ms = now_ms - 60 * MINUTE_MS
    started_ms = lease.started_ms
    reports(farm, worker, Availability(person=ANNA))
    assert lease.suspended_ms is None
    assert lease.started_ms >= started_ms + 60 * MINUTE_MS


async def test_another_worker_takes_a_held_task_once_it_waits_for_longer_than_it_ran(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(), submitter="ben@laptop")
    worker, other = await farm.worker("anna"), await farm.worker("carl")
    task = await farm.gets(worker)
    assert task is not None
    await farm.set(worker_timeout="0s")
    lease = farm.manager.live_state.claims.leases[task]
    reports(farm, worker, in_use(task))
    now_ms = clock.now_ms()
    lease.started_ms, lease.suspended_ms = now_ms - 5 * MINUTE_MS, now_ms
    await farm.manager.housekeeping.run_once(now_ms + 4 * MINUTE_MS)
    assert await farm.gets(other) is None
    await farm.manager.housekeeping.run_once(now_ms + 6 * MINUTE_MS)
    assert await farm.gets(other) == task
    attempts = await farm.manager.job_reports.attempts(task)
    assert {attempt.outcome for attempt in attempts} == {"", "handed-back"}


async def test_a_held_task_stays_if_no_other_worker_is_free(farm: SmallFarm) -> None:
    await farm.job(Task(), Task(), submitter="ben@laptop")
    worker, other = await farm.worker("anna"), await farm.worker("carl")
    task = await farm.gets(worker)
    assert task is not None
    assert await farm.gets(other) is not None
    await farm.set(worker_timeout="0s", task_timeout="0s")
    reports(farm, worker, in_use(task))
    await farm.manager.housekeeping.run_once(clock.now_ms() + 60 * MINUTE_MS)
    assert farm.manager.live_state.claims.lease_of(worker, task) is not None


async def test_a_held_task_makes_way_for_a_job_of_the_machines_own_person(farm: SmallFarm) -> None:
    await farm.job(Task(), submitter="ben@laptop")
    worker = await farm.worker()
    task = await farm.gets(worker)
    await farm.job(Task(), submitter="carl@laptop")
    await farm.job(Task(type="impossible"), submitter=ANNA)
    reports(farm, worker, in_use(task))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.manager.dispatch.renew(worker, task)).may_keep_running
    own = await farm.job(Task(), submitter=ANNA)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.gets(worker) == TaskKey(own, 1)


async def test_a_page_learns_of_each_change_once(farm: SmallFarm) -> None:
    worker = await farm.worker()
    farm.events.clear()
    for _ in range(2):
        reports(farm, worker, in_use())
    changes = [event for event in farm.events if isinstance(event, AvailabilityChanged)]
    assert changes == [AvailabilityChanged(worker=worker)]

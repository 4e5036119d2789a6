"""Workers sleep by their schedules, also with other requests and managers in between.

The nights of these tests are around the present time, since stamps use the real clock.
"""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused, Unknown
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.decisions import SignOnWorker
from flamenco_p2p.farm.events import WorkerChanged
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.journal import Requester, requested_by
from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.workers import SleepSchedule, StatusRequest
from flamenco_p2p.store.reads.journal import Journal, JournalQuery
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm

HOUR = 60
DAY = 24 * HOUR
MINUTE_MS = 60_000


def from_until(begin: int, end: int, **more: Any) -> SleepSchedule:
    """Return a schedule of each day, in minutes from now."""
    now = clock.now_ms() // MINUTE_MS % DAY
    usual: dict[str, Any] = {"is_active": True, "time_zone": "UTC"}
    return SleepSchedule(start=(now + begin) % DAY, end=(now + end) % DAY, **(usual | more))


async def schedule(farm: SmallFarm, worker: WorkerId, begin: int, end: int, **more: Any) -> None:
    """Let a worker sleep in these minutes from now on."""
    await farm.manager.worker_administration.set_schedule(
        worker, from_until(begin, end, **more), clock.fresh_request_id()
    )
    await asyncio.sleep(0.002)  # only a request in a later millisecond counts as a later one


async def apply_schedules(farm: SmallFarm, minutes: int = 0) -> None:
    """Apply all schedules, as if it were so many minutes later."""
    await farm.manager.sleep_scheduler.apply_all_schedules(clock.now_ms() + minutes * MINUTE_MS)


async def ask(farm: SmallFarm, worker: WorkerId, status: W, *, lazy: bool = False) -> None:
    """Request a status of a worker."""
    status_request = StatusRequest(status=status, is_lazy=lazy)
    await farm.manager.worker_administration.request_status(
        worker, status_request, clock.fresh_request_id()
    )


async def report(farm: SmallFarm, worker: WorkerId, status: W) -> None:
    """Let a worker report its status."""
    await farm.manager.worker_sessions.record_status(worker, status, clock.fresh_request_id())


async def sign_on(farm: SmallFarm, worker: WorkerId) -> W:
    """Sign a worker on; return the status that it must take."""
    return await farm.manager.worker_sessions.sign_on(
        SignOnWorker(
            worker=worker,
            name="anna",
            address="::1",
            software="1",
            task_types=("blender",),
            can_restart=True,
            blenders=(),
            node=None,
            can_fetch=False,
        ),
        clock.fresh_request_id(),
    )


async def sign_off(farm: SmallFarm, worker: WorkerId) -> None:
    """Sign a worker off."""
    await farm.manager.worker_sessions.sign_off(worker, clock.fresh_request_id())


def requested_status(farm: SmallFarm, worker: WorkerId) -> W | None:
    """Return the status that is requested of a worker."""
    request = farm.manager.live_state.worker(worker).requested
    return None if request is None else request.status


@pytest.fixture
async def anna(farm: SmallFarm) -> WorkerId:
    """A worker that is awake."""
    return await farm.worker()


# --- setting a schedule


async def test_a_schedule_takes_effect_at_once(farm: SmallFarm, anna: WorkerId) -> None:
    await schedule(farm, anna, -HOUR, HOUR)
    assert farm.manager.live_state.worker(anna).requested == StatusRequest(status=W.ASLEEP)
    await report(farm, anna, W.ASLEEP)
    await schedule(farm, anna, HOUR, 2 * HOUR)
    assert requested_status(farm, anna) is W.AWAKE


async def test_the_journal_names_nobody_for_what_a_schedule_does(farm, anna: WorkerId) -> None:
    with requested_by(Requester("ana", "laptop")):
        await schedule(farm, anna, -HOUR, HOUR)
    entries = await Journal(farm.reads).lines(JournalQuery())
    assert sum("ana" in one.who for one in entries) == 1  # for the schedule itself


async def test_a_schedule_requests_no_status_that_the_worker_has(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await schedule(farm, anna, HOUR, 2 * HOUR)
    farm.events.clear()
    await apply_schedules(farm)
    assert farm.events == []
    assert requested_status(farm, anna) is None


async def test_a_lazy_schedule_lets_a_running_task_finish(farm: SmallFarm, anna: WorkerId) -> None:
    job = await farm.job(Task())
    assert await farm.gets(anna) == TaskKey(job, 1)
    renew = farm.manager.dispatch.renew
    await schedule(farm, anna, -HOUR, HOUR, is_lazy=True)
    assert requested_status(farm, anna) is W.ASLEEP
    assert (await renew(anna, TaskKey(job, 1))).may_keep_running
    await schedule(farm, anna, -HOUR, HOUR)
    assert not (await renew(anna, TaskKey(job, 1))).may_keep_running


async def test_saving_an_inactive_schedule_wakes_nobody(farm: SmallFarm, anna: WorkerId) -> None:
    await ask(farm, anna, W.ASLEEP)
    await report(farm, anna, W.ASLEEP)
    await schedule(farm, anna, -HOUR, HOUR, is_active=False)
    await apply_schedules(farm, DAY)
    assert requested_status(farm, anna) is None
    assert farm.manager.live_state.worker(anna).status is W.ASLEEP


async def test_switching_a_schedule_off_wakes_the_worker_that_slept_by_it(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await schedule(farm, anna, -HOUR, HOUR)
    await report(farm, anna, W.ASLEEP)
    await schedule(farm, anna, -HOUR, HOUR, is_active=False)
    assert requested_status(farm, anna) is W.AWAKE
    await report(farm, anna, W.AWAKE)
    await ask(farm, anna, W.ASLEEP)
    await schedule(farm, anna, -HOUR, HOUR, is_active=False)
    assert requested_status(farm, anna) is W.ASLEEP


async def test_switching_a_schedule_off_by_day_does_not_wake_workers_that_people_put_to_sleep(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await schedule(farm, anna, HOUR, 2 * HOUR)
    await ask(farm, anna, W.ASLEEP)
    await report(farm, anna, W.ASLEEP)
    await schedule(farm, anna, HOUR, 2 * HOUR, is_active=False)
    assert requested_status(farm, anna) is None


async def test_schedules_with_an_unknown_worker_or_zone_are_refused(
    farm: SmallFarm, anna: WorkerId
) -> None:
    with pytest.raises(Refused, match="no time zone “Mars/Base”"):
        await schedule(farm, anna, 0, HOUR, time_zone="Mars/Base")
    with pytest.raises(Unknown):
        await schedule(farm, WorkerId(bytes(16)), 0, HOUR)
    assert farm.manager.live_state.worker(anna).sleep is None


async def test_an_unknown_zone_from_the_last_manager_is_replaced_by_the_local_one(
    farm: SmallFarm, anna: WorkerId
) -> None:
    night = SleepSchedule(is_active=True, time_zone="Mars/Base")
    await farm.replica.propose(d.SetSleepSchedule(worker=anna, schedule=night))
    await apply_schedules(farm)
    assert requested_status(farm, anna) is W.ASLEEP


# --- boundaries


async def test_a_worker_sleeps_and_wakes_at_its_times(farm: SmallFarm, anna: WorkerId) -> None:
    await schedule(farm, anna, HOUR, 2 * HOUR)
    await apply_schedules(farm, HOUR - 2)
    assert requested_status(farm, anna) is None
    await apply_schedules(farm, HOUR + 1)
    assert requested_status(farm, anna) is W.ASLEEP
    await report(farm, anna, W.ASLEEP)
    farm.events.clear()
    await apply_schedules(farm, 2 * HOUR - 2)
    assert farm.events == []
    await apply_schedules(farm, 2 * HOUR + 1)
    assert requested_status(farm, anna) is W.AWAKE


async def test_peoples_requests_hold_until_the_next_boundary(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await schedule(farm, anna, -HOUR, HOUR)
    await report(farm, anna, W.ASLEEP)
    await ask(farm, anna, W.AWAKE)
    await report(farm, anna, W.AWAKE)
    await apply_schedules(farm)
    await apply_schedules(farm, HOUR - 2)
    assert requested_status(farm, anna) is None
    await apply_schedules(farm, HOUR + 1)
    assert requested_status(farm, anna) is None
    await apply_schedules(farm, DAY - HOUR + 1)
    assert requested_status(farm, anna) is W.ASLEEP


async def test_a_boundary_overrides_earlier_requests_and_makes_them_urgent(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await schedule(farm, anna, HOUR, 2 * HOUR)
    await ask(farm, anna, W.ASLEEP, lazy=True)
    await apply_schedules(farm, HOUR + 1)
    assert farm.manager.live_state.worker(anna).requested == StatusRequest(status=W.ASLEEP)
    await ask(farm, anna, W.ASLEEP)
    farm.events.clear()
    await apply_schedules(farm, HOUR + 2)
    assert farm.events == []


@pytest.mark.parametrize("status", [W.OFFLINE, W.RESTART])
async def test_a_worker_that_was_asked_to_go_offline_does_so_and_sleeps_when_it_is_back(
    farm: SmallFarm, status: W
) -> None:
    anna = await farm.worker()
    await sign_on(farm, anna)
    await report(farm, anna, W.AWAKE)
    await ask(farm, anna, status, lazy=True)
    # Stored without the manager, as if the boundary had just passed.
    night = from_until(-HOUR, HOUR)
    await farm.replica.propose(d.SetSleepSchedule(worker=anna, schedule=night))
    await apply_schedules(farm)
    assert requested_status(farm, anna) is status
    await sign_off(farm, anna)
    assert await sign_on(farm, anna) is W.ASLEEP


async def test_a_request_that_is_fulfilled_late_does_not_hide_a_boundary(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await report(farm, anna, W.ASLEEP)
    await ask(farm, anna, W.AWAKE)
    night = from_until(-HOUR, HOUR)
    await farm.replica.propose(d.SetSleepSchedule(worker=anna, schedule=night))
    await apply_schedules(farm)
    assert requested_status(farm, anna) is W.AWAKE  # the worker may have received it already
    await report(farm, anna, W.AWAKE)
    assert requested_status(farm, anna) is W.ASLEEP


# --- workers that are away


async def test_a_worker_that_signs_on_gets_the_status_of_its_schedule(
    farm: SmallFarm, anna: WorkerId
) -> None:
    assert await sign_on(farm, anna) is W.AWAKE
    await sign_off(farm, anna)
    await schedule(farm, anna, -HOUR, HOUR)
    assert await sign_on(farm, anna) is W.ASLEEP
    await report(farm, anna, W.ASLEEP)
    await sign_off(farm, anna)
    await apply_schedules(farm, HOUR + 1)
    assert requested_status(farm, anna) is W.AWAKE
    assert await sign_on(farm, anna) is W.AWAKE


async def test_a_new_worker_gets_no_request_before_it_signs_on(farm: SmallFarm) -> None:
    new = await farm.manager.worker_sessions.register(
        name="new", secret="new", platform="linux", address="::1", task_types=(),  # noqa: S106
        request=clock.fresh_request_id(),
    )  # fmt: skip
    await schedule(farm, new.id, -HOUR, HOUR)
    assert requested_status(farm, new.id) is None
    assert await sign_on(farm, new.id) is W.ASLEEP


async def test_peoples_requests_override_the_schedule_at_sign_on(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await schedule(farm, anna, -HOUR, HOUR)
    await sign_off(farm, anna)
    await ask(farm, anna, W.AWAKE)
    assert await sign_on(farm, anna) is W.AWAKE


async def test_a_silent_worker_gets_the_request_when_it_is_back(
    farm: SmallFarm, anna: WorkerId
) -> None:
    silent = d.SetWorkerStatus(worker=anna, status=W.ERROR)
    await farm.replica.propose(silent)
    await schedule(farm, anna, -HOUR, HOUR)
    await apply_schedules(farm)
    assert requested_status(farm, anna) is None
    assert await farm.gets(anna) is None  # it asks for a task, so it is awake
    await apply_schedules(farm)
    assert requested_status(farm, anna) is W.ASLEEP


async def test_a_request_to_a_worker_that_becomes_silent_is_repeated_when_it_is_back(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await ask(farm, anna, W.ASLEEP, lazy=True)
    await farm.manager.housekeeping.run_once(clock.now_ms() + 2 * MINUTE_MS)
    worker = farm.manager.live_state.worker(anna)
    assert (worker.status, worker.requested) == (
        W.ERROR, StatusRequest(status=W.ASLEEP, is_lazy=True),
    )  # fmt: skip
    assert await farm.manager.dispatch.long_poll(anna) == worker.requested


async def test_a_worker_that_was_asked_to_go_offline_and_became_silent_may_come_back(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await ask(farm, anna, W.OFFLINE)
    await farm.manager.housekeeping.run_once(clock.now_ms() + 2 * MINUTE_MS)
    assert await sign_on(farm, anna) is W.AWAKE


async def test_a_sleeping_worker_that_was_silent_is_asleep_again_and_can_be_woken(
    farm: SmallFarm, anna: WorkerId
) -> None:
    await schedule(farm, anna, -HOUR, HOUR)
    await report(farm, anna, W.ASLEEP)
    await farm.manager.housekeeping.run_once(clock.now_ms() + 2 * MINUTE_MS)
    assert farm.manager.live_state.worker(anna).status is W.ERROR
    assert await farm.manager.worker_sessions.wait_for_requested_status(anna, 0) is None
    assert farm.manager.live_state.worker(anna).status is W.ASLEEP
    await apply_schedules(farm, HOUR + 1)
    assert await farm.manager.worker_sessions.wait_for_requested_status(anna, 0) == StatusRequest(
        status=W.AWAKE
    )


async def test_a_deleted_worker_gets_no_requests(farm: SmallFarm, anna: WorkerId) -> None:
    await schedule(farm, anna, HOUR, 2 * HOUR)
    await farm.manager.machines.remove_worker(anna, clock.fresh_request_id())
    farm.events.clear()
    await apply_schedules(farm, HOUR + 1)
    await farm.manager.sleep_scheduler.apply_schedule(anna, clock.now_ms())
    assert farm.events == []


# --- another manager


async def test_a_new_manager_neither_repeats_nor_forgets_requests(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        anna, berta = await farm.worker("anna"), await farm.worker("berta")
        await schedule(farm, anna, -HOUR, HOUR)
        await report(farm, anna, W.ASLEEP)
        await ask(farm, anna, W.AWAKE)
        await report(farm, anna, W.AWAKE)
        night = from_until(-HOUR, HOUR)  # decided, but the manager died before the request
        await farm.replica.propose(d.SetSleepSchedule(worker=berta, schedule=night))
    async with small_farm(tmp_path) as farm:
        await apply_schedules(farm)
        assert [e.worker.name for e in farm.events if isinstance(e, WorkerChanged)] == ["berta"]
        assert requested_status(farm, berta) is W.ASLEEP
        await report(farm, berta, W.ASLEEP)
    async with small_farm(tmp_path) as farm:
        await apply_schedules(farm, HOUR + 1)  # the boundary passed without a manager
        assert requested_status(farm, anna) is None
        assert requested_status(farm, berta) is W.AWAKE


async def test_the_time_of_waking_is_known_for_workers_that_sleep_by_a_schedule(
    farm: SmallFarm,
) -> None:
    night, always, people = [await farm.worker(name) for name in ("anna", "bert", "carl")]
    await schedule(farm, night, -HOUR, 2 * HOUR)
    await schedule(farm, always, 5, 5)
    for worker in (night, always, people):
        await report(farm, worker, W.ASLEEP)
    now_ms = clock.now_ms()
    wakes = await farm.manager.sleep_scheduler.wake_times(
        farm.manager.live_state.workers.values(), now_ms
    )
    assert wakes == {night: pytest.approx(now_ms + 120 * MINUTE_MS, abs=MINUTE_MS)}


async def test_consecutive_nights_are_one(farm: SmallFarm) -> None:
    always, night = await farm.worker("anna"), await farm.worker("bert")
    await schedule(farm, always, 5, 5)
    await schedule(farm, night, HOUR, 3 * HOUR)
    now_ms = clock.now_ms()
    workers = [farm.manager.live_state.workers[id_] for id_ in (always, night)]
    ahead = await farm.manager.sleep_scheduler.planned_sleep(
        workers, now_ms, now_ms + 2 * DAY * MINUTE_MS
    )
    hours = [round((one.end_ms - one.start_ms) / MINUTE_MS / HOUR) for one in ahead]
    assert hours == [48, 2, 2]

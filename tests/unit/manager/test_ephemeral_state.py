"""Data that is not replicated reaches every node half a second later."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.events import (
    FarmStatusChanged,
    JobChanged,
    LastRendered,
    TaskChanged,
    TaskLogged,
    ThumbnailStored,
)
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.manager.ephemeral_state import FULL_MESSAGE_EVERY, MAX_MESSAGE_BYTES
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.wire.cluster.peer_protocol import decode_ephemeral_state
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm


@pytest.fixture
async def member(farm: SmallFarm, tmp_path: Path) -> AsyncIterator[SmallFarm]:
    """Another node of the farm, which does not manage; it knows only what the test sends it."""
    async with small_farm(tmp_path / "member") as member:
        await member.management.stop_managing()
        yield member


async def rendering(farm: SmallFarm, member: SmallFarm) -> tuple[WorkerId, TaskKey]:
    """Let a worker render on the farm, and the member apply all decisions."""
    job, anna = await farm.job(Task(steps=10)), await farm.worker()
    task = await farm.gets(anna)
    assert task == TaskKey(job, 1)
    for event in farm.events:
        member.manager.live_state.on_event(event)
    return anna, task


def send(farm: SmallFarm, member: SmallFarm) -> None:
    """Send the next batch from the manager to the member."""
    member.events.clear()
    batch = farm.manager.ephemeral_state.next_message()
    assert batch is not None
    member.manager.ephemeral_state.receive(batch)


def lease_of(live_state: LiveState, worker: WorkerId) -> tuple[int, str, int]:
    lease = live_state.claims.leases_of(worker)[0]
    return lease.steps_done, lease.activity, lease.last_report_ms


async def test_every_node_knows_the_progress_of_a_task(farm: SmallFarm, member: SmallFarm) -> None:
    anna, task = await rendering(farm, member)
    report = TaskUpdate(steps_completed=4, activity="frame 4", log="Fra:4")
    await farm.manager.dispatch.report(anna, task, report)
    send(farm, member)
    mine, theirs = farm.manager.live_state, member.manager.live_state
    assert lease_of(theirs, anna) == lease_of(mine, anna)
    assert theirs.seen_ms[anna] == mine.seen_ms[anna]
    job = await farm.shown(task.job)
    assert theirs.with_current_steps(job).steps_done == 4
    kinds = [type(event) for event in member.events]
    assert kinds == [TaskChanged, JobChanged, TaskLogged, TaskLogged]


async def test_a_node_that_came_later_learns_for_how_long_a_task_has_run(
    farm: SmallFarm, member: SmallFarm
) -> None:
    _, task = await rendering(farm, member)
    farm.manager.live_state.claims.leases[task].started_ms -= 600_000
    send(farm, member)
    assert clock.now_ms() - member.manager.live_state.claims.leases[task].started_ms >= 600_000


async def test_unchanged_values_are_only_sent_again_with_a_full_batch(
    farm: SmallFarm, member: SmallFarm
) -> None:
    anna, _ = await rendering(farm, member)
    send(farm, member)
    for _ in range(1, FULL_MESSAGE_EVERY):
        assert farm.manager.ephemeral_state.next_message() is None
    again = farm.manager.ephemeral_state.next_message()
    assert again is not None
    batch = decode_ephemeral_state(again)
    assert batch is not None
    assert [lease.worker for lease in batch.leases] == [anna]
    assert [worker for worker, _ in batch.seen] == [anna]


async def test_progress_of_an_ended_lease_is_ignored(farm: SmallFarm, member: SmallFarm) -> None:
    anna, task = await rendering(farm, member)
    await farm.manager.dispatch.report(anna, task, TaskUpdate(steps_completed=4))
    batch = farm.manager.ephemeral_state.next_message()
    assert batch is not None
    farm.events.clear()
    await farm.completes(anna, task)
    for event in farm.events:
        member.manager.live_state.on_event(event)
    member.manager.ephemeral_state.receive(batch)
    job = await farm.shown(task.job)
    assert member.manager.live_state.with_current_steps(job).steps_done == 10


async def test_every_node_gets_pictures_and_the_farms_status(
    farm: SmallFarm, member: SmallFarm
) -> None:
    _, task = await rendering(farm, member)
    farm.bus.publish([LastRendered(job=task.job)])
    await farm.manager.housekeeping.run_once(clock.now_ms())
    send(farm, member)
    assert member.manager.housekeeping.status is FarmStatus.ACTIVE
    assert LastRendered(job=task.job) in member.events
    assert member.events[-1] == FarmStatusChanged(status=FarmStatus.ACTIVE)


async def test_a_picture_is_sent_again_after_a_lost_batch(
    farm: SmallFarm, member: SmallFarm
) -> None:
    still = ThumbnailStored(key=TaskKey(JobId(bytes(16)), 1), frame=7, at_ms=clock.now_ms())
    farm.bus.publish([still])
    assert farm.manager.ephemeral_state.next_message() is not None  # and the batch is lost
    received = 0
    for _ in range(3 * FULL_MESSAGE_EVERY):
        if batch := farm.manager.ephemeral_state.next_message():
            member.events.clear()
            member.manager.ephemeral_state.receive(batch)
            received += member.events.count(still)
    assert received == 1


async def test_a_batch_is_bounded(farm: SmallFarm) -> None:
    now_ms = clock.now_ms()
    farm.manager.live_state.seen_ms = {
        WorkerId(no.to_bytes(16, "big")): now_ms for no in range(10_000)
    }
    line = TaskLogged(key=TaskKey(JobId(bytes(16)), 1), text="x" * 1000)
    farm.bus.publish([line] * 1000)
    seen: set[WorkerId] = set()
    while batch := farm.manager.ephemeral_state.next_message():
        assert len(batch) < MAX_MESSAGE_BYTES + 64 * 1024
        found = decode_ephemeral_state(batch)
        assert found is not None
        seen |= {worker for worker, _ in found.seen}
    assert len(seen) == 10_000


async def test_a_manager_ignores_the_batches_of_others(farm: SmallFarm, member: SmallFarm) -> None:
    anna, _ = await rendering(farm, member)
    batch = farm.manager.ephemeral_state.next_message()
    assert batch is not None
    await member.management.start_managing()
    seen_ms = member.manager.live_state.seen_ms[anna]
    farm.manager.live_state.mark_seen(anna, 5)
    member.manager.ephemeral_state.receive(batch)
    assert member.manager.live_state.seen_ms[anna] == seen_ms
    await farm.management.stop_managing()
    farm.manager.ephemeral_state.receive(b"\xffnonsense")
    farm.manager.ephemeral_state.receive(b"")
    farm.manager.ephemeral_state.receive(b"\x01nonsense")

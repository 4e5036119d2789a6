"""The manager wakes sleeping machines for tasks that nobody takes."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NetworkCard, NodeView
from flamenco_p2p.farm.decisions import SetWorkerStatus
from flamenco_p2p.farm.ids import NodeId, WorkerId
from flamenco_p2p.farm.power import PowerPlan, PowerState, WhenDone
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Availability, Takes
from flamenco_p2p.wire.cluster.peer_protocol import decode_ephemeral_state
from flamenco_p2p.wire.workers import render_worker
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm

ANNA, BERT = NodeId(b"a" * 16), NodeId(b"b" * 16)
CARDS = {
    ANNA: (NetworkCard("02:f2:00:00:00:01", "10.77.0.0/24"),),
    BERT: (NetworkCard("02:f2:00:00:00:02", "10.77.0.0/24"),),
}


class SleepyFarm:
    """A farm whose machines are never really called; `called`: the cards that would be."""

    def __init__(self, farm: SmallFarm, called: list[NetworkCard]) -> None:
        self.farm = farm
        self.called = called
        self.waker = farm.manager.machine_waker
        self.now_s = round(clock.steady_s())  # sums of fractions would be rounded

    async def called_within(self, seconds: int) -> list[NetworkCard]:
        """Let time pass; return the cards that were called."""
        self.called.clear()
        for _ in range(0, seconds, 5):
            self.now_s += 5
            await self.waker.check(self.now_s)
        return list(self.called)

    async def worker(self, node: NodeId, name: str, **more: tuple[str, ...]) -> WorkerId:
        return await self.farm.worker(name, node=node, **more)

    def said_about(self, worker: WorkerId) -> str:
        known = self.farm.manager.live_state.availability.get(worker)
        return "" if known is None else known.reason

    def set_online(self, *nodes: NodeId) -> None:
        self.farm.nodes[:] = [NodeView(id=one, name="", online=one in nodes) for one in CARDS]


@pytest.fixture
async def sleepy(tmp_path: Path) -> AsyncIterator[SleepyFarm]:
    called: list[NetworkCard] = []
    async with small_farm(
        tmp_path / "sleepy", cards_of=lambda node: CARDS.get(node, ()), wake_machines=called.extend
    ) as farm:
        yield SleepyFarm(farm, called)


async def test_machines_that_turned_off_do_not_fail_and_only_sleeping_ones_are_called(
    sleepy: SleepyFarm,
) -> None:
    manager = sleepy.farm.manager
    for node, action in ((ANNA, WhenDone.SLEEP), (BERT, WhenDone.SHUT_DOWN)):
        await sleepy.worker(node, action)
        plan = PowerPlan(action=action, state=PowerState.DOWN)
        sleepy.farm.nodes.append(NodeView(id=node, name="", power=plan))
        await manager.machines.record_plan(node, plan)
    sleepy.farm.management.presence.look(clock.now_ms())
    await manager.worker_sessions.fail_silent_workers(clock.now_ms() + 3_600_000)
    assert {one.status for one in manager.live_state.workers.values()} == {WorkerStatus.OFFLINE}
    await sleepy.farm.job(Task(), Task())
    assert {*await sleepy.called_within(120)} == {*CARDS[ANNA]}


async def test_a_machine_is_called_when_tasks_wait_for_a_while(sleepy: SleepyFarm) -> None:
    anna = await sleepy.worker(ANNA, "anna")
    sleepy.set_online()
    assert await sleepy.called_within(60) == []  # nothing to do
    await sleepy.farm.job(Task())
    assert await sleepy.called_within(15) == []
    assert await sleepy.called_within(5) == [*CARDS[ANNA]]
    assert sleepy.said_about(anna) == "asleep, wakes when needed"
    live_state = sleepy.farm.manager.live_state
    shown = render_worker(live_state.worker(anna), availability=live_state.availability[anna])
    assert shown.availability.is_asleep
    assert await sleepy.called_within(600) == [*CARDS[ANNA]] * 2
    assert await sleepy.called_within(3600) == [*CARDS[ANNA]] * 3  # it may be plugged in again


async def test_machines_that_are_on_or_cannot_help_are_not_called(sleepy: SleepyFarm) -> None:
    await sleepy.worker(ANNA, "anna")
    await sleepy.worker(BERT, "bert", types=("misc",))
    sleepy.set_online(ANNA)
    await sleepy.farm.job(Task(), Task())
    assert await sleepy.called_within(60) == []
    sleepy.set_online()
    assert await sleepy.called_within(60) == []  # its person may still be there
    assert {*await sleepy.called_within(30)} == {*CARDS[ANNA]}


async def test_a_worker_that_slept_before_its_machine_did_is_not_woken(sleepy: SleepyFarm) -> None:
    anna = await sleepy.worker(ANNA, "anna")
    for status in (WorkerStatus.ASLEEP, WorkerStatus.ERROR):  # fell silent
        await sleepy.farm.replica.propose(SetWorkerStatus(worker=anna, status=status))
    sleepy.set_online()
    await sleepy.farm.job(Task())
    assert await sleepy.called_within(60) == []
    assert sleepy.said_about(anna) == ""


async def test_a_machine_that_is_back_says_again_what_it_said_before(sleepy: SleepyFarm) -> None:
    anna = await sleepy.worker(ANNA, "anna")
    in_use = Availability(takes=Takes.OWN, reason="in use", person="anna@desktop")
    sleepy.farm.manager.workers.use.report(anna, in_use)
    sleepy.set_online()
    await sleepy.called_within(5)
    assert sleepy.said_about(anna) == "asleep, wakes when needed"
    sleepy.set_online(ANNA)
    await sleepy.called_within(5)
    assert sleepy.farm.manager.live_state.availability[anna] == in_use


async def test_members_are_told_whom_to_wake(tmp_path: Path) -> None:
    published: list[bytes] = []
    called: list[NetworkCard] = []
    async with (
        small_farm(tmp_path / "manager", publish=published.append) as farm,
        small_farm(tmp_path / "member", wake_machines=called.extend) as member,
    ):
        await member.management.stop_managing()
        farm.manager.ephemeral_state.wake(CARDS[BERT])
        member.manager.ephemeral_state.receive(published[0])
    assert called == [*CARDS[BERT]]
    batch = decode_ephemeral_state(published[0])
    assert batch is not None
    assert batch.wake == CARDS[BERT]


async def test_behind_a_firewall_a_machine_is_woken_but_not_said_to_sleep(sleepy) -> None:
    anna = await sleepy.worker(ANNA, "anna")
    sleepy.farm.manager.live_state.is_firewalled = True
    sleepy.set_online()
    await sleepy.farm.job(Task())
    assert {*await sleepy.called_within(120)} == {*CARDS[ANNA]}
    assert sleepy.said_about(anna) == ""

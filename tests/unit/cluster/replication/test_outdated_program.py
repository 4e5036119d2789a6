"""A node whose program is too old for the farm only observes it, without data loss."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p.cluster.persistence import writer as writer_module
from flamenco_p2p.common.errors import NotManager, ProgramTooOld
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import voter_selection
from flamenco_p2p.raft.types import NEVER_VOTES
from tests.unit.cluster.replicas import Member, Network, begin_job, job_id, share_farm_identity, up
from tests.unit.store.newer_program import A_COLUMN, NEWEST, knows


@pytest.fixture(autouse=True)
def _vote_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make new members voters almost at once."""
    monkeypatch.setattr(voter_selection, "STABLE_BEFORE_VOTING_S", 0.2)


async def check_observer(outdated: Member, leader: Member) -> None:
    """Wait until a node only observes the farm, and check what it can still do."""
    network = outdated.network
    await network.until(lambda: outdated.replica.too_old)
    assert outdated.error is None
    assert outdated.replica.status.role is e.MemberRole.NON_MEMBER
    assert not outdated.replica.unused
    await network.until(lambda: outdated.replica.status.leader == leader.id or None)
    assert outdated.replica.leader_silence_s() < outdated.replica.data_age_s()
    with pytest.raises(NotManager):
        await outdated.replica.propose(begin_job(9))
    applied = outdated.replica.applied_index
    assert await outdated.replica.read_index(60) is None
    assert await outdated.replica.wait_applied(applied, 60)
    assert not await outdated.replica.wait_applied(applied + 1, 60)
    await leader.add_job(5)
    assert outdated.replica.applied_index == applied


async def raise_level(leader: Member) -> None:
    """Raise the farm's data format to one that the old program does not know."""
    await leader.replica.propose(d.RaiseLevel(level=NEWEST + 1))


async def test_a_node_that_cannot_apply_the_log_observes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1) as a:
        await network.leader()
        await a.add_job(1)
        with monkeypatch.context() as patch:
            await asyncio.to_thread(knows, patch, A_COLUMN)
            await raise_level(a)
        for _ in range(2):  # also after a restart
            async with up(network, tmp_path / "b", 2) as b:
                # If it got a vote just before it fails, the farm would pause until a takeover.
                b.replica.step(e.Health(weight=NEVER_VOTES))
                share_farm_identity(a, b)
                await check_observer(b, a)
                assert await b.jobs() == []
        await network.voters(1)
        await asyncio.to_thread(knows, monkeypatch, A_COLUMN)
        async with up(network, tmp_path / "b", 2) as b:
            share_farm_identity(a, b)
            await network.voters(2)
            await b.has_applied(a.replica.applied_index)
            assert await b.jobs() == [job_id(1), job_id(5)]


async def test_a_node_that_cannot_read_the_snapshot_observes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 5)
    network = Network()
    async with up(network, tmp_path / "a", 1) as a:
        await network.leader()
        with monkeypatch.context() as patch:
            await asyncio.to_thread(knows, patch, A_COLUMN)
            await raise_level(a)
        await a.add_job(1)
        await a.snapshots.make()
        a.replica.compaction.newest_snapshot = a.snapshots.newest
        for number in range(2, 5):
            await a.add_job(number)
        async with up(network, tmp_path / "b", 2) as b:
            share_farm_identity(a, b)
            await check_observer(b, a)
            assert b.installed_snapshots == 0


async def test_a_node_that_cannot_open_its_tables_observes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1) as a:
        with monkeypatch.context() as patch:
            await asyncio.to_thread(knows, patch, A_COLUMN)
            async with up(network, tmp_path / "b", 2) as b:
                share_farm_identity(a, b)
                leader = await network.voters(2)
                await raise_level(leader)
                await leader.add_job(1)
                await b.has_applied(leader.replica.applied_index)
                await a.has_applied(leader.replica.applied_index)
        leader = await network.voters(1)
        outdated = Member(network, tmp_path / "b", 2)
        try:
            with pytest.raises(ProgramTooOld) as error:
                await outdated.replica.open()
            outdated.replica.start(error.value, outdated, outdated)
            network.members[outdated.id] = outdated
            share_farm_identity(a, outdated)
            await outdated.replica.run()  # returns at once
            await check_observer(outdated, leader)
            assert await outdated.jobs() == [job_id(1)]
        finally:
            network.members.pop(outdated.id, None)
            await outdated.replica.close()
            await outdated.reads.close()

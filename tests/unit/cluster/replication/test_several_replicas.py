"""Several replicas of one farm: replication, partitions, merging and restarts."""

import asyncio
import errno
import threading
from collections.abc import Sequence
from pathlib import Path

import pytest

from flamenco_p2p.cluster.persistence import writer as writer_module
from flamenco_p2p.common.errors import NotManager, TemporarilyUnavailable
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import JobId, RequestId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import leadership, voter_selection
from flamenco_p2p.store.raft_log import RaftLog
from tests.unit.cluster.replicas import (
    Member,
    Network,
    alone,
    begin_job,
    job_id,
    retry_on_leader,
    share_farm_identity,
    up,
)

REQUEST = RequestId(b"request-number-1")


@pytest.fixture(autouse=True)
def _vote_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make new members voters almost at once."""
    monkeypatch.setattr(voter_selection, "STABLE_BEFORE_VOTING_S", 0.2)


def other_member(member: Member) -> Member:
    """Return the other member of a farm of two."""
    return next(one for one in member.network.members.values() if one is not member)


async def all_have(network: Network, *numbers: int) -> None:
    """Wait until the tables of all members have exactly these jobs."""
    expected = [job_id(number) for number in numbers]
    async with asyncio.timeout(60):
        for member in [*network.members.values()]:
            while (jobs := await member.jobs()) != expected:
                assert {*jobs} <= {*expected}
                await asyncio.sleep(0.02)


async def test_all_members_apply_decisions(tmp_path: Path) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        leader = await network.voters(2)
        applied = await leader.add_job(1)
        follower = other_member(leader)
        await follower.has_applied(applied.index)
        assert await follower.jobs() == await leader.jobs() == [job_id(1)]
        assert [type(event).__name__ for event in follower.events] == ["JobChanged"]
        assert follower.replica.lag == 0


async def test_only_the_leader_accepts_proposals(tmp_path: Path) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        leader = await network.voters(2)
        with pytest.raises(NotManager):
            await other_member(leader).replica.propose(begin_job(1))
        assert await other_member(leader).replica.read_index(5.0) is None
        assert other_member(leader).replica.members() == ()


async def test_a_leader_without_a_majority_is_replaced(
    tmp_path: Path,
) -> None:
    network = Network()
    async with (
        up(network, tmp_path / "a", 1),
        up(network, tmp_path / "b", 2),
        up(network, tmp_path / "c", 3),
    ):
        old_leader = await network.voters(3)
        await old_leader.add_job(1)
        network.cut.add(old_leader.id)
        assert await old_leader.replica.read_index(0.3) is None
        with pytest.raises(NotManager):
            await old_leader.replica.propose(begin_job(2), request=REQUEST)
        new_leader = await network.leader()
        assert new_leader is not old_leader
        assert await new_leader.replica.read_index(5.0) is not None
        await new_leader.add_job(3)
        network.cut.clear()
        await all_have(network, 1, 3)
        assert old_leader.replica.status.leader == new_leader.id
        assert old_leader.error is None


async def test_a_request_repeated_with_a_new_leader_is_applied_once(
    tmp_path: Path,
) -> None:
    network = Network()
    async with (
        up(network, tmp_path / "a", 1),
        up(network, tmp_path / "b", 2),
        up(network, tmp_path / "c", 3),
    ):
        old_leader = await network.voters(3)
        await old_leader.add_job(1)
        first = await old_leader.replica.propose(
            jd.SetPriority(job=job_id(1), priority=7), request=REQUEST
        )
        network.cut.add(old_leader.id)
        with pytest.raises(NotManager):  # the answer is lost
            await old_leader.replica.propose(
                jd.SetPriority(job=job_id(1), priority=7), request=REQUEST
            )
        new_leader = await network.leader()
        await new_leader.replica.propose(jd.SetPriority(job=job_id(1), priority=9))
        repeated = await retry_on_leader(
            network,
            lambda m: m.replica.propose(jd.SetPriority(job=job_id(1), priority=7), request=REQUEST),
        )
        assert repeated.index > first.index
        job = await new_leader.reads.job(job_id(1))
        assert job is not None
        assert job.priority == 9
        network.cut.clear()


async def test_installing_a_snapshot_waits_for_readers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 5)
    network = Network()
    async with up(network, tmp_path / "a", 1) as a:
        await network.leader()
        for number in range(10):
            await a.add_job(number)
        await a.snapshots.make()
        snapshot = a.snapshots.newest
        a.replica.compaction.newest_snapshot = snapshot
        for number in range(10, 20):
            await a.add_job(number)
        async with up(network, tmp_path / "b", 2) as b:
            assert await b.jobs() == []  # keeps a connection open
            reading, read = threading.Event(), threading.Event()

            def read_long() -> None:
                with b.reader_lock.reading():
                    reading.set()
                    read.wait(60)

            reader = asyncio.create_task(asyncio.to_thread(read_long))
            await asyncio.to_thread(reading.wait, 60)
            await network.until(
                lambda: (b.folder / "incoming.db").exists() or b.installed_snapshots
            )
            assert b.installed_snapshots == 0
            read.set()
            await reader
            await network.until(lambda: b.installed_snapshots)
            await all_have(network, *range(20))
            await network.voters(2)
            assert snapshot is not None
            assert b.replica.applied_index >= snapshot.index
    assert not (tmp_path / "b" / "attic").exists()  # the old tables were empty


async def test_after_a_partition_the_jobs_of_both_sides_are_merged(
    tmp_path: Path,
) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1) as a, up(network, tmp_path / "b", 2) as b:
        share_farm_identity(a, b)
        remaining = await network.voters(2)
        merged = other_member(remaining)
        await remaining.add_job(1)
        network.cut |= {a.id, b.id}
        await network.until(lambda: merged.replica.status.accepts_proposals or None)
        await network.until(lambda: len(remaining.replica.status.voters) == 1 or None)
        await remaining.add_job(2)
        await merged.add_job(3)
        generation_id = remaining.replica.status.generation_id
        network.cut.clear()
        await network.voters(2)
        await all_have(network, 1, 2, 3)
        assert {m.replica.status.generation_id for m in (a, b)} == {generation_id}
        assert (remaining.installed_snapshots, merged.installed_snapshots) == (0, 1)
    quarantined = [path.name for path in (merged.folder / "attic").iterdir()]
    assert quarantined == ["farm.db.1"]
    assert not (remaining.folder / "attic").exists()


async def test_the_farm_continues_after_all_members_were_killed(tmp_path: Path) -> None:
    for round_number in (1, 2):
        network = Network()
        async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
            leader = await network.voters(2)
            await leader.add_job(round_number)
            await all_have(network, *range(1, round_number + 1))


async def test_a_restarted_member_catches_up(tmp_path: Path) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1) as a:
        await network.leader()
        async with up(network, tmp_path / "b", 2):
            await network.voters(2)
            await retry_on_leader(network, lambda m: m.add_job(1))
        await network.voters(1)
        await a.add_job(2)
        async with up(network, tmp_path / "b", 2):
            await network.voters(2)
            await all_have(network, 1, 2)
            assert a.replica.status.role is e.MemberRole.LEADER


def watch_saves(patch: pytest.MonkeyPatch, job: JobId) -> asyncio.Event:
    """Return an event that is set when an entry about a job is saved."""
    saved, loop, save = asyncio.Event(), asyncio.get_running_loop(), RaftLog.save

    def recording_save(log: RaftLog, persists: Sequence[e.Persist]) -> None:
        save(log, persists)
        if any(bytes(job) in entry.payload for each in persists for entry in each.entries):
            loop.call_soon_threadsafe(saved.set)

    patch.setattr(RaftLog, "save", recording_save)
    return saved


async def test_an_uncommitted_decision_is_merged_after_a_crash(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The manager crashes with an uncommitted entry that only its own log has."""
    network = Network()
    async with up(network, tmp_path / "a", 1) as a:
        await network.leader()
        async with up(network, tmp_path / "b", 2) as b:
            share_farm_identity(a, b)
            await network.voters(2)
            await a.add_job(1)
            await a.replica.propose(begin_job(2))
            await a.replica.propose(jd.AddTasks(job=job_id(2), slice=1, payload=b"\x92\x90\x90"))
            await b.has_applied(a.replica.applied_index)
            network.cut |= {a.id, b.id}
            with monkeypatch.context() as patch:
                saved = watch_saves(patch, job_id(2))
                async with asyncio.TaskGroup() as group:
                    decision = jd.CompleteJob(job=job_id(2), task_count=0)
                    proposal = group.create_task(a.replica.propose(decision))
                    await asyncio.wait_for(saved.wait(), 60)
                    assert not proposal.done()
                    proposal.cancel()
    async with up(network, tmp_path / "b", 2) as b:
        share_farm_identity(b)
        await network.until(lambda: b.replica.status.accepts_proposals or None)
        await b.add_job(3)
        network.cut.clear()
        async with up(network, tmp_path / "a", 1) as a:
            share_farm_identity(a)
            await network.voters(2)
            await all_have(network, 1, 2, 3)


async def test_a_second_node_does_not_change_the_generation(tmp_path: Path) -> None:
    async with alone(tmp_path / "a") as a:
        await a.add_job(1)
        generation_id = a.replica.status.generation_id
        async with up(a.network, tmp_path / "b", 2):
            await a.network.voters(2)
            await all_have(a.network, 1)
            assert a.replica.status.generation_id == generation_id


async def test_proposals_beyond_the_uncommitted_limit_wait(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leadership, "MAX_UNCOMMITTED_BYTES", 1000)
    network = Network()
    async with up(network, tmp_path / "a", 1) as a, up(network, tmp_path / "b", 2) as b:
        leader = await network.voters(2)
        await leader.add_job(10)
        network.cut |= {a.id, b.id}
        async with asyncio.TaskGroup() as group:
            for number in range(5):
                group.create_task(leader.replica.propose(begin_job(number, "x" * 600)))
                await asyncio.sleep(0)
            await network.until(lambda: len(leader.replica.status.voters) == 1 or None)
        assert leader.replica.status.accepts_proposals


@pytest.fixture
def full_disks(monkeypatch: pytest.MonkeyPatch) -> set[Path]:
    """Return the folders whose disk is full: add and remove them."""
    folders: set[Path] = set()
    save = RaftLog.save

    def save_if_there_is_space(log: RaftLog, persists: Sequence[e.Persist]) -> None:
        (_, _, path) = log.db.execute("PRAGMA database_list").fetchone()
        if Path(path).parent in folders:
            raise OSError(errno.ENOSPC, "No space left on device")
        save(log, persists)

    monkeypatch.setattr(RaftLog, "save", save_if_there_is_space)
    monkeypatch.setattr(writer_module, "DISK_FULL_RETRY_S", 0.05)
    return folders


async def test_a_farm_goes_on_without_a_member_whose_disk_is_full(
    tmp_path: Path, full_disks: set[Path]
) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1) as a, up(network, tmp_path / "b", 2) as b:
        share_farm_identity(a, b)
        leader = await network.voters(2)
        await leader.add_job(1)
        full = other_member(leader)
        full_disks.add(full.folder)
        await leader.add_job(2)
        assert leader.replica.status.accepts_proposals
        assert await full.jobs() in ([], [job_id(1)])
        full_disks.clear()
        await all_have(network, 1, 2)
        await network.voters(2)


async def test_another_member_leads_while_the_managers_disk_is_full(
    tmp_path: Path, full_disks: set[Path]
) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1) as a, up(network, tmp_path / "b", 2) as b:
        share_farm_identity(a, b)
        full = await network.voters(2)
        applied = await full.add_job(1)
        successor = other_member(full)
        await successor.has_applied(applied.index)
        full_disks.add(full.folder)
        with pytest.raises(TemporarilyUnavailable, match="is full"):
            await full.replica.propose(begin_job(3))
        await network.until(lambda: successor.replica.status.accepts_proposals)
        await successor.add_job(2)
        await network.until(lambda: full.replica.status.leader == successor.id)
        full_disks.clear()
        await all_have(network, 1, 2)
        await network.voters(2)

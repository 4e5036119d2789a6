"""The consistency check finds the members whose rows differ, even if it is the manager."""

import asyncio
import sqlite3
import threading
from contextlib import closing
from pathlib import Path
from queue import SimpleQueue
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.cluster import snapshots
from flamenco_p2p.cluster.persistence import writer
from flamenco_p2p.cluster.persistence.writer import StateHasher
from flamenco_p2p.cluster.replication import consistency_check
from flamenco_p2p.cluster.replication.consistency_check import reference_hash
from flamenco_p2p.cluster.snapshots import SnapshotStore
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.farm.events import StateHashAgreed
from flamenco_p2p.raft import voter_selection
from flamenco_p2p.store.reads.farm import ReaderLock
from tests.unit.cluster.replicas import Member, Network, alone, job_id, up
from tests.unit.store.in_memory_farm import hash_at
from tests.unit.store.new_tables import create_farm_tables

A, B, C = (letter * 16 for letter in (b"a", b"b", b"c"))


@pytest.fixture(autouse=True)
def _vote_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make new members voters almost at once."""
    monkeypatch.setattr(voter_selection, "STABLE_BEFORE_VOTING_S", 0.2)


def corrupt_row(member: Member) -> None:
    """Change a row directly, as faulty memory could."""
    with closing(sqlite3.connect(member.folder / "farm.db")) as db, db:
        assert db.execute("UPDATE jobs SET comment = 'flipped'").rowcount


async def member_with_wrong_rows(leader: Member) -> Member:
    """Add a job, and change its row at the other member, as well as in its later snapshots."""
    (wrong,) = (member for member in leader.network.members.values() if member is not leader)
    await leader.add_job(1)
    await wrong.has_applied(leader.replica.applied_index)
    await asyncio.to_thread(corrupt_row, wrong)
    await wrong.snapshots.make()
    return wrong


async def hash_tables(member: Member) -> bytes:
    """Return the hash of a member's tables."""
    _, state_hash = await asyncio.to_thread(hash_at, member.folder / "farm.db")
    return state_hash


def wait_for_readers(reader_lock: ReaderLock) -> None:
    """Wait until no reader has the tables open."""
    with reader_lock.exclusive():
        pass


def agreed_hashes(member: Member) -> list[StateHashAgreed]:
    """Return the events about agreed hashes that a member received."""
    return [event for event in member.events if isinstance(event, StateHashAgreed)]


async def test_equal_members_agree_on_a_hash(tmp_path: Path) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        leader = await network.voters(2)
        await leader.add_job(1)
        for count in (1, 2):
            await leader.consistency_check.check()
            for member in network.members.values():
                await network.until(lambda m=member, n=count: len(agreed_hashes(m)) == n or None)  # type: ignore[misc]
                assert member.mismatches == 0
        first, second = agreed_hashes(leader)
        assert first.index < second.index
        assert first.hash == second.hash == await hash_tables(leader)


async def test_a_member_with_wrong_rows_replaces_them_and_goes_on(tmp_path: Path) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        leader = await network.voters(2)
        wrong = await member_with_wrong_rows(leader)
        await leader.consistency_check.check()
        await network.until(lambda: wrong.installed_snapshots or None)
        assert "has a new one" in wrong.consistency_check.problem
        await leader.add_job(2)
        await leader.consistency_check.check()
        await network.until(lambda: len(agreed_hashes(wrong)) == 2 or None)
        assert await hash_tables(wrong) == agreed_hashes(leader)[-1].hash
        assert (leader.mismatches, wrong.mismatches) == (0, 1)
        assert wrong.consistency_check.problem == ""
        assert len(leader.replica.status.voters) == 2
        assert sorted(await wrong.jobs()) == [job_id(1), job_id(2)]
    assert [path.name for path in (wrong.folder / "attic").iterdir()] == ["farm.db.1"]


async def test_a_manager_with_wrong_rows_hands_over_and_replaces_them(tmp_path: Path) -> None:
    network = Network()
    async with (
        up(network, tmp_path / "a", 1),
        up(network, tmp_path / "b", 2),
        up(network, tmp_path / "c", 3),
    ):
        wrong = await network.voters(3)
        await wrong.add_job(1)
        await asyncio.to_thread(corrupt_row, wrong)
        await wrong.consistency_check.check()
        await network.until(lambda: wrong.installed_snapshots or None)
        assert agreed_hashes(wrong) == []
        leader = await network.voters(3)
        assert leader is not wrong
        await leader.consistency_check.check()
        for member in network.members.values():
            await network.until(lambda m=member: agreed_hashes(m) or None)  # type: ignore[misc]
            assert member.mismatches == (member is wrong)
            assert await hash_tables(member) == agreed_hashes(leader)[-1].hash


@pytest.mark.parametrize(
    ("where", "name", "obstacle"),
    [
        (SnapshotStore, "get_or_make", {"side_effect": TemporarilyUnavailable("It is busy.")}),
        (snapshots, "_has_room_for_copy", {"return_value": False}),
    ],
    ids=["manager busy", "disk full"],
)
async def test_wrong_rows_are_replaced_once_that_is_possible(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    where: object,
    name: str,
    obstacle: dict[str, object],
) -> None:
    monkeypatch.setattr(consistency_check, "RETRY_S", 0.05)
    monkeypatch.setattr(consistency_check, "POLL_S", 0.05)
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        leader = await network.voters(2)
        wrong = await member_with_wrong_rows(leader)
        with monkeypatch.context() as refusing:
            refusing.setattr(where, name, Mock(**obstacle))
            await leader.consistency_check.check()
            await network.until(lambda: wrong.mismatches > 1 or None)
            assert "differs" in wrong.consistency_check.problem
        await network.until(lambda: wrong.installed_snapshots or None)
        assert await hash_tables(wrong) == await hash_tables(leader)


async def test_a_received_snapshot_that_is_gone_changes_nothing(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        assert not await member.replica.rebuild_tables("rows differ", tmp_path / "gone.db")
        await member.add_job(2)
        assert len(await member.jobs()) == 2
    assert not (tmp_path / "attic").exists()


async def test_a_member_is_checked_soon_after_it_has_joined(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(consistency_check, "POLL_S", 0.05)
    monkeypatch.setattr(consistency_check, "FIRST_CHECK_S", 0.1)
    network = Network()
    deliver, network.deliver = network.deliver, Mock()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        await network.leader()
        await asyncio.sleep(0.3)  # the other node is connected, but no member yet
        network.deliver = deliver
        leader = await network.voters(2)
        await network.until(lambda: agreed_hashes(leader) or None)
        assert len(agreed_hashes(leader)) == 1
        async with up(network, tmp_path / "c", 3):
            await network.until(lambda: len(agreed_hashes(leader)) == 2 or None)


async def test_the_check_does_not_wait_for_disconnected_voters(tmp_path: Path) -> None:
    network = Network()
    async with (
        up(network, tmp_path / "a", 1),
        up(network, tmp_path / "b", 2),
        up(network, tmp_path / "c", 3),
    ):
        leader = await network.voters(3)
        await leader.add_job(1)
        disconnected = next(member for member in network.members.values() if member is not leader)
        network.cut.add(disconnected.id)
        await leader.consistency_check.check()
        assert len(agreed_hashes(leader)) == 1


async def test_a_single_node_does_not_check(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        index = member.replica.applied_index
        await member.consistency_check.check()
        assert member.replica.applied_index == index


async def test_the_manager_checks_regularly(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(consistency_check, "POLL_S", 0.05)
    monkeypatch.setattr(consistency_check, "FIRST_CHECK_S", 0.0)
    monkeypatch.setattr(consistency_check, "CHECK_INTERVAL_S", 0.1)
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        leader = await network.voters(2)
        await network.until(lambda: len(agreed_hashes(leader)) > 2 or None)


# --- hashing


async def test_a_cancelled_hash_closes_the_tables(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        reader_lock, hashed_indices = ReaderLock(), list[int]()
        hasher = StateHasher(
            tmp_path / "farm.db", reader_lock, lambda index, _: hashed_indices.append(index)
        )
        await asyncio.to_thread(hasher.start)
        await asyncio.to_thread(hasher.start)  # cancels the first one
        await asyncio.to_thread(hasher.close)
        await asyncio.to_thread(wait_for_readers, reader_lock)
        assert {*hashed_indices} <= {member.replica.applied_index}


def test_a_late_hash_does_not_follow_that_of_the_next_check(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    create_farm_tables(tmp_path / "farm.db")
    first_threads, reported = SimpleQueue[threading.Thread](), SimpleQueue[bytes]()
    may_end = threading.Event()

    def late_hash(*_: object) -> bytes:
        first_threads.put(threading.current_thread())
        may_end.wait()
        return A

    hasher = StateHasher(tmp_path / "farm.db", ReaderLock(), lambda _, hash_: reported.put(hash_))
    monkeypatch.setattr(writer, "state_hash", late_hash)
    hasher.start()
    first_thread = first_threads.get()
    monkeypatch.setattr(writer, "state_hash", lambda *_: B)
    hasher.start()
    next_hash = reported.get()
    may_end.set()
    first_thread.join()
    hasher.close()
    assert reported.empty()
    assert next_hash == B


def test_tables_that_cannot_be_opened_are_not_hashed(tmp_path: Path) -> None:
    reader_lock = ReaderLock()
    hasher = StateHasher(
        tmp_path / "farm.db", reader_lock, lambda *_: pytest.fail("a hash was reported")
    )
    hasher.start()
    hasher.close()
    with reader_lock.exclusive():
        assert [*tmp_path.iterdir()] == []


# --- reference hash


@pytest.mark.parametrize(
    ("others", "expected"),
    [
        ([], A),
        ([A], A),
        ([B], A),  # a tie: the manager's hash counts
        ([B, B], B),
        ([B, C], A),
        ([A, B, B], A),
        ([B, B, B, A], B),
    ],
)
def test_the_reference_hash_is_that_of_the_majority_or_the_manager(
    others: list[bytes], expected: bytes
) -> None:
    assert reference_hash(A, others) == expected


@given(st.lists(st.sampled_from([A, B, C])))
def test_the_hash_of_a_majority_is_always_the_reference(others: list[bytes]) -> None:
    if others.count(A) + 1 > len(others) / 2:
        assert reference_hash(A, others) == A

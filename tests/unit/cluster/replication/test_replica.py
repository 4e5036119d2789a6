"""A replica without peers: proposals, answers, a full or slow disk, and faults."""

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.cluster.persistence import writer as writer_module
from flamenco_p2p.cluster.persistence.disk_reserve import DiskReserve
from flamenco_p2p.cluster.persistence.recovery import WRITE_FAILED_MARK
from flamenco_p2p.cluster.replication import pending as proposals_module
from flamenco_p2p.common.errors import (
    Conflict,
    InternalError,
    NodeRestarting,
    TemporarilyUnavailable,
    Unknown,
)
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.ids import NodeId, RequestId
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import Entry, GenerationId, SnapshotMetadata
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.raft_log import RaftLog
from tests.support.small_disk import SmallDisk, small_disk
from tests.unit.cluster.replicas import Member, Network, alone, begin_job, job_id, up


async def test_accepted_decisions_survive_a_restart(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        index = member.replica.applied_index
    async with alone(tmp_path) as member:
        await member.add_job(2)
        assert member.replica.applied_index > index
        assert await member.jobs() == [job_id(1), job_id(2)]


async def test_events_are_published_before_the_proposer_is_answered(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        assert [type(event) for event in member.events] == [JobChanged]


async def test_a_decision_is_saved_before_it_is_applied(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Entries are applied to the tables only after the log was saved."""
    steps: list[str] = []
    save, apply = RaftLog.save, FarmState.apply

    def recording_save(log: RaftLog, persists: Sequence[e.Persist]) -> None:
        save(log, persists)
        steps.append("saved")

    def recording_apply(state: FarmState, entries: Sequence[Entry]) -> Any:
        steps.append("applying")
        return apply(state, entries)

    monkeypatch.setattr(RaftLog, "save", recording_save)
    monkeypatch.setattr(FarmState, "apply", recording_apply)
    async with alone(tmp_path) as member:
        await member.add_job(1)
        steps.clear()
        await member.add_job(2)
    assert steps == ["saved", "applying"] * 3


async def test_an_invalid_decision_does_not_affect_others(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        valid = jd.SetPriority(job=job_id(1), priority=1)
        invalid = jd.SetPriority(job=job_id(9), priority=1)
        answers = await asyncio.gather(
            *(member.replica.propose(decision) for decision in (valid, invalid, valid)),
            return_exceptions=True,
        )
        assert [type(answer).__name__ for answer in answers] == [
            "Applied",
            "Unknown",
            "Applied",
        ]


async def test_a_conflict_is_raised_as_conflict(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.replica.propose(begin_job(1))
        with pytest.raises(Conflict):
            await member.replica.propose(jd.CompleteJob(job=job_id(1), task_count=5))


async def test_a_repeated_request_gets_the_same_answer(tmp_path: Path) -> None:
    request = RequestId(b"request-number-1")
    change = jd.SetPriority(job=job_id(1), priority=1)
    async with alone(tmp_path) as member:
        with pytest.raises(Unknown):
            await member.replica.propose(change, request=request)
        await member.add_job(1)
    async with alone(tmp_path) as member:
        with pytest.raises(Unknown):
            await member.replica.propose(change, request=request)


async def test_many_proposals_at_once_share_few_entries(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        before = member.replica.applied_index
        await asyncio.gather(*(member.replica.propose(begin_job(number)) for number in range(1000)))
        assert member.replica.applied_index - before < 100


async def test_proposals_wait_until_the_leader_accepts_them(tmp_path: Path) -> None:
    network = Network()
    async with up(network, tmp_path) as member:
        await network.until(lambda: member.replica.status.role is e.MemberRole.LEADER)
        await member.add_job(1)
        assert await member.jobs() == [job_id(1)]


async def test_decisions_that_cannot_be_encoded_do_not_affect_others(
    tmp_path: Path,
) -> None:
    async with alone(tmp_path) as member:
        answers = await asyncio.gather(
            member.replica.propose(begin_job(1)),
            member.replica.propose(jd.SetPriority(job=job_id(1), priority=1 << 80)),
            member.replica.propose(begin_job(2, "x" * proposals_module.MAX_DECISION_BYTES)),
            member.replica.propose(begin_job(3)),
            return_exceptions=True,
        )
        assert [type(answer).__name__ for answer in answers] == [
            "Applied", "InternalError", "TooLarge", "Applied",
        ]  # fmt: skip


async def test_a_read_index_includes_all_answered_proposals(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        applied = await member.add_job(1)
        index = await member.replica.read_index(5.0)
        assert index is not None
        assert index >= applied.index
        assert await member.replica.wait_applied(index, 5.0)
        assert not await member.replica.wait_applied(index + 1000, 0.01)


async def test_invalid_messages_are_ignored(tmp_path: Path) -> None:
    network = Network()
    async with up(network, tmp_path) as member:
        await network.leader()
        member.replica.receive(NodeId(b"somebody else..."), b"\x01nothing")
        await member.add_job(1)


async def test_a_newer_snapshot_request_cancels_the_older_download(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    started: asyncio.Queue[int] = asyncio.Queue()
    cancelled: asyncio.Queue[int] = asyncio.Queue()

    async def fetch(
        member: Member, source: NodeId, generation_id: GenerationId, min_index: int
    ) -> tuple[SnapshotMetadata, Path]:
        started.put_nowait(min_index)
        try:
            return await asyncio.Future()
        except asyncio.CancelledError:
            cancelled.put_nowait(min_index)
            raise

    monkeypatch.setattr(Member, "_fetch", fetch)
    async with alone(tmp_path) as member:
        for min_index in (7, 9):
            member.replica._execute(e.FetchSnapshot(member.id, GenerationId(b"G" * 16), min_index))
            assert await started.get() == min_index
        async with asyncio.timeout(60):
            assert await cancelled.get() == 7
        assert cancelled.empty()


# --- full or slow disk


@pytest.fixture
async def disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[SmallDisk]:
    """A small disk without a reserve; the writer retries almost at once when it is full."""
    monkeypatch.setattr(DiskReserve, "release", lambda _: False)
    monkeypatch.setattr(writer_module, "DISK_FULL_RETRY_S", 0.01)
    with small_disk(tmp_path / "disk") as disk:
        yield disk


async def fill_with_jobs(member: Member, tried: list[int] | None = None) -> None:
    """Propose large decisions until one fails; add the tried numbers to `tried`."""
    for number in range(2, 500):
        if tried is not None:
            tried.append(number)
        await member.replica.propose(begin_job(number, "x" * 10_000))


@pytest.mark.posix
async def test_proposals_fail_while_the_disk_is_full(
    disk: SmallDisk, caplog: pytest.LogCaptureFixture
) -> None:
    folder = disk.folder / "node"
    async with alone(folder) as member:
        await member.add_job(1)
        disk.fill()
        with pytest.raises(TemporarilyUnavailable, match="disk that holds the farm's data"):
            await fill_with_jobs(member)
        with pytest.raises(TemporarilyUnavailable, match="is full"):  # now without a delay
            await member.replica.propose(begin_job(499))
        assert await member.jobs() == [job_id(1)]
        disk.free()
        await wait_for_free_space(member)
        await member.add_job(300)
        assert member.error is None
    assert "the disk has free space again" in caplog.text
    async with alone(folder) as member:
        assert {job_id(1), job_id(300)} <= {*await member.jobs()}


async def wait_for_free_space(member: Member) -> None:
    """Propose until the node has noticed the free space."""
    async with asyncio.timeout(60):
        while True:
            try:
                await member.replica.propose(begin_job(498))
            except TemporarilyUnavailable:
                await asyncio.sleep(0.01)
            else:
                return


@pytest.mark.posix
async def test_writes_that_waited_for_free_space_are_applied(disk: SmallDisk) -> None:
    async with alone(disk.folder / "node") as member:
        disk.fill()
        tried: list[int] = []
        with pytest.raises(TemporarilyUnavailable):
            await fill_with_jobs(member, tried)
        disk.free()
        await wait_for_free_space(member)
        await member.replica.propose(jd.CompleteJob(job=job_id(tried[-1]), task_count=0))


@pytest.mark.posix
async def test_decisions_accepted_before_the_disk_was_full_are_kept(disk: SmallDisk) -> None:
    folder = disk.folder / "node"
    accepted = []
    async with alone(folder) as member:
        for number in range(1, 200):
            if number == 20:
                disk.fill()
            try:
                await member.add_job(number, "x" * 5_000)
            except TemporarilyUnavailable:
                break
            accepted.append(job_id(number))
        assert len(accepted) < 199
        disk.free()
        await wait_for_free_space(member)
        await member.add_job(500)
    async with alone(folder) as member:
        assert {*accepted, job_id(500)} <= {*await member.jobs()}


@pytest.mark.posix
async def test_a_node_with_a_full_disk_can_restart_without_data_loss(
    disk: SmallDisk,
) -> None:
    folder = disk.folder / "node"
    async with alone(folder) as member:
        await member.add_job(1)
        disk.fill()
        with pytest.raises(TemporarilyUnavailable):
            await fill_with_jobs(member)
    disk.free()
    assert not (folder / WRITE_FAILED_MARK).exists()
    async with alone(folder) as member:
        assert await member.jobs() == [job_id(1)]


@pytest.mark.posix
async def test_starting_with_a_full_disk_fails_cleanly(
    disk: SmallDisk,
) -> None:
    disk.fill()
    with pytest.raises(
        (TemporarilyUnavailable, InternalError), match=r"is full|cannot open its data"
    ):
        async with alone(disk.folder):
            pass
    assert not (disk.folder / "attic").exists()
    disk.free()
    async with alone(disk.folder):
        pass


async def test_a_slow_disk_causes_larger_batches_and_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    save, slow = RaftLog.save, threading.Event()

    def slow_save(*args: object) -> None:
        slow.wait(0.02)
        save(*args)  # type: ignore[arg-type]

    monkeypatch.setattr(RaftLog, "save", slow_save)
    monkeypatch.setattr(writer_module, "SLOW_FSYNC_S", 0.01)
    # Virtual time passes only if the loop happens to see the writer wait.
    real_clock = SimpleNamespace(steady_s=time.monotonic, now_ms=clock.now_ms)
    monkeypatch.setattr(writer_module, "clock", real_clock)
    async with alone(tmp_path) as member:
        before = member.replica.applied_index
        many = [begin_job(number) for number in range(300)]
        async with asyncio.TaskGroup() as group:
            for decision in many:
                group.create_task(member.replica.propose(decision))
        assert member.replica.applied_index - before < 10
        assert not member.replica.disk_is_slow
        for number in range(300, 300 + writer_module.FSYNC_SAMPLES):
            await member.replica.propose(begin_job(number))
        assert member.replica.disk_is_slow


async def test_a_proposal_to_a_hanging_disk_times_out_with_unknown_outcome(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.cluster.replication.pending.PROPOSAL_TIMEOUT_S", 0.1)
    save, disk_answers = RaftLog.save, threading.Event()
    async with alone(tmp_path) as member:
        with monkeypatch.context() as patch:
            patch.setattr(RaftLog, "save", lambda *args: disk_answers.wait() and save(*args))
            with pytest.raises(TemporarilyUnavailable, match="may still happen"):
                await member.replica.propose(begin_job(1))
            disk_answers.set()
            async with asyncio.timeout(60):
                while True:
                    try:
                        await member.replica.propose(jd.CompleteJob(job=job_id(1), task_count=0))
                    except TemporarilyUnavailable:
                        continue
                    else:
                        break
        assert await member.jobs() == [job_id(1)]


# --- faults


async def test_after_an_error_all_proposals_fail_and_nothing_is_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        member_id = member.replica.members()[0].member_id
        with monkeypatch.context() as patch:
            patch.setattr(FarmState, "apply", lambda *_: 1 // 0)
            answers = await asyncio.gather(
                *(member.replica.propose(begin_job(number)) for number in (2, 3)),
                return_exceptions=True,
            )
            assert [type(answer) for answer in answers] == [NodeRestarting, NodeRestarting]
        with pytest.raises(NodeRestarting, match=r"can no longer write.*ZeroDivisionError"):
            await member.replica.propose(begin_job(4))
        assert isinstance(member.error, NodeRestarting)
        assert (tmp_path / WRITE_FAILED_MARK).exists()
    async with alone(tmp_path) as member:
        assert not (tmp_path / WRITE_FAILED_MARK).exists()
        assert member.replica.members()[0].member_id != member_id
        assert await member.jobs() == [job_id(1)]
        await member.replica.propose(jd.CompleteJob(job=job_id(2), task_count=0))
        with pytest.raises(Unknown):
            await member.replica.propose(jd.CompleteJob(job=job_id(4), task_count=0))


async def test_after_a_conflicting_log_entry_the_node_restarts_as_a_new_member(
    tmp_path: Path,
) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        member_id = member.replica.members()[0].member_id
        member.replica._execute(e.Halt("entry 3 is another one"))
        with pytest.raises(InternalError, match="contradicts"):
            await member.replica.propose(begin_job(2))
    assert (tmp_path / WRITE_FAILED_MARK).exists()
    async with alone(tmp_path) as member:
        assert await member.jobs() == [job_id(1)]
        assert member.replica.members()[0].member_id != member_id


def resume(number: int) -> jd.SetDesiredState:
    """Return a decision that resumes a job."""
    return jd.SetDesiredState(
        job=job_id(number), desired=DesiredState.ACTIVE, activity="", cause=next(iter(Cause))
    )


async def test_decisions_keep_their_order(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.replica.propose(begin_job(1))
        first, second = await asyncio.gather(
            member.replica.propose(resume(1)),
            member.replica.propose(begin_job(2)),
        )
        assert first.index <= second.index

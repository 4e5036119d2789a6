"""Applying decisions: once, together, or not at all."""

import sqlite3
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p.common import errors
from flamenco_p2p.common.errors import Conflict, InternalError, Refused, Unfitting, Unknown
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import AttemptId, RequestId
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, WorkerStatus
from flamenco_p2p.raft.types import (
    AbsorbedPayload,
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    GenesisPayload,
    MemberId,
    Segment,
)
from flamenco_p2p.store import farm_state
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import is_disk_full
from flamenco_p2p.store.farm_state import FarmState, load_metadata
from tests.unit.store.in_memory_farm import GID, HERE, FarmOnPaper

REQUEST = RequestId(b"asked once")


# --- requests


def test_a_repeated_request_gets_the_same_answer_and_changes_nothing(farm: FarmOnPaper) -> None:
    job = farm.job()
    decision = jd.SetDesiredState(job=job, desired=DesiredState.PAUSED, activity="")
    farm.decide(decision, request=REQUEST)
    farm.want(job, DesiredState.ACTIVE)
    assert farm.decide(decision, request=REQUEST).refusal is None
    assert farm.job_status(job) is JobStatus.QUEUED
    assert farm.events == []


def test_a_repeated_request_for_a_task_returns_the_assigned_task(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    first = farm.decide(farm.assignment(job, 1, anna), request=REQUEST).assignment
    farm.reopen()
    chosen_by_another_manager = farm.assignment(job, 2, anna)
    again = farm.decide(chosen_by_another_manager, request=REQUEST).assignment
    assert first is not None
    assert again == first
    assert farm.statuses(job) == ["active", "queued"]


def test_a_repeated_request_for_a_task_that_was_taken_away_returns_none(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job()
    decision = farm.assignment(job, 1, anna)
    farm.decide(decision, request=REQUEST)
    farm.decide(jd.HandBackTasks(worker=anna, activity=""))
    assert farm.decide(decision, request=REQUEST).assignment is None
    assert farm.statuses(job) == ["queued"]


def test_a_refusal_is_stored_with_its_type_and_texts(farm: FarmOnPaper) -> None:
    job, anna = farm.job(()), farm.registered_worker()
    decisions: list[tuple[d.AnyDecision, type[Refused]]] = [
        (jd.SetPriority(job=farm.fresh_job(), priority=1), Unknown),
        (jd.SetDesiredState(job=job, desired=DesiredState.PAUSED, activity=""), Unfitting),
        (jd.RequeueTasks(job=job, tasks=(), epoch=1, activity=""), Conflict),
        (d.RequestWorkerStatus(worker=anna, status=WorkerStatus.RESTART, is_lazy=False), Unfitting),
        (d.ForgetRequests(before=1 << 62), Refused),
    ]
    for number, (decision, kind) in enumerate(decisions):
        request = RequestId(bytes([number]))
        first = farm.try_decision(decision, request=request).refusal
        farm.reopen()
        again = farm.try_decision(decision, request=request).refusal
        assert first is not None
        assert again is not None
        assert type(again) is type(first) is kind
        assert (again.problem, again.remedy) == (first.problem, first.remedy)


def test_every_type_of_refusal_can_be_stored() -> None:
    kinds = [kind for kind in vars(errors).values() if isinstance(kind, type)]
    refusals = [kind for kind in kinds if issubclass(kind, Refused)]
    assert len(refusals) >= 7
    for kind in refusals:
        again = farm_state._stored_refusal(kind.__name__, "A problem.", "A remedy.")
        assert type(again) is kind


def test_answers_are_deleted_when_their_time_is_over(farm: FarmOnPaper) -> None:
    job = farm.job()
    farm.decide(jd.SetPriority(job=job, priority=1), request=REQUEST)
    farm.decide(d.ForgetRequests(before=farm.state.last_hlc + 1))
    assert farm.query("SELECT * FROM requests") == []


# --- transactions


def test_a_fault_changes_nothing_and_the_state_can_continue(
    farm: FarmOnPaper, monkeypatch: pytest.MonkeyPatch
) -> None:
    job, anna = farm.job(((), ())), farm.worker()
    before = farm.dump()
    handlers = dict(farm_state.HANDLERS)

    def explode(work: UnitOfWork, decision: jd.SetPriority) -> None:
        handlers[jd.SetPriority](work, decision)
        raise RuntimeError("a fault of ours")

    monkeypatch.setitem(farm_state.HANDLERS, jd.SetPriority, explode)
    entries = [
        farm.append_entry(farm.assignment(job, 1, anna)),
        farm.append_entry(jd.SetPriority(job=job, priority=99)),
    ]
    with pytest.raises(RuntimeError, match="a fault of ours"):
        farm.state.apply(entries)
    assert farm.dump() == before
    monkeypatch.undo()
    _, events = farm.state.apply(entries)
    assert farm.job_record(job).priority == 99
    assert farm.holder(job, 1) == anna
    assert events
    assert farm.state.applied_index == entries[-1].index


def test_a_full_disk_changes_nothing_and_the_state_can_continue(farm: FarmOnPaper) -> None:
    farm.job()
    before = farm.dump()
    (pages,) = farm.state.db.execute("PRAGMA page_count").fetchone()
    farm.state.db.execute(f"PRAGMA max_page_count = {pages}")
    entry = farm.append_entry(d.AdmitNode(node=HERE, name="x" * 100_000, public_key=b""))
    with pytest.raises(sqlite3.OperationalError) as fault:
        farm.state.apply([entry])
    assert is_disk_full(fault.value)
    assert farm.dump() == before
    farm.state.db.execute(f"PRAGMA max_page_count = {pages + 100}")
    farm.state.apply([entry])
    assert len(farm.query("SELECT * FROM nodes")) == 1


def test_decisions_of_a_newer_version_stop_the_node_and_change_nothing(farm: FarmOnPaper) -> None:
    good = farm.append_entry(d.AdmitNode(node=HERE, name="here", public_key=b""))
    newer = Entry(good.index + 1, GID, 1, EntryKind.WORK, b"\xff" + good.payload[1:])
    before = farm.dump()
    with pytest.raises(InternalError, match="newer version"):
        farm.state.apply([good, newer])
    assert farm.dump() == before
    farm.state.apply([good])


def test_an_entry_that_comes_twice_is_applied_once(farm: FarmOnPaper) -> None:
    job = farm.job()
    entry = farm.append_entry(jd.SetPriority(job=job, priority=1))
    outcomes, _ = farm.state.apply([entry, entry])
    assert [len(some) for some in outcomes.values()] == [1]


def test_applying_no_entries_changes_nothing(farm: FarmOnPaper) -> None:
    farm.job()
    before = farm.dump()
    assert farm.state.apply([]) == ({}, [])
    assert farm.dump() == before


def test_a_batch_is_answered_in_order_and_a_refusal_does_not_stop_the_rest(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job()
    entry = farm.append_entry(
        jd.AssignTask(job=job, task=1, worker=anna, attempt=AttemptId(b"1")),
        jd.AssignTask(job=job, task=1, worker=anna, attempt=AttemptId(b"2")),
        jd.SetPriority(job=job, priority=7),
    )
    answered, _ = farm.state.apply([entry])
    outcomes = answered[entry.index]
    assert [outcome.index for outcome in outcomes] == [entry.index] * 3
    assert outcomes[0].assignment is not None
    assert isinstance(outcomes[1].refusal, Conflict)
    assert farm.job_record(job).priority == 7


def test_a_changed_row_has_the_index_of_its_last_change(farm: FarmOnPaper) -> None:
    job, other, anna = farm.job(), farm.job(), farm.worker()
    first = farm.append_entry(jd.SetPriority(job=job, priority=7))
    second = farm.append_entry(d.SignOffWorker(worker=anna, activity=""))
    third = farm.append_entry(jd.SetPriority(job=other, priority=7))
    farm.state.apply([first, second, third])
    mods = dict(farm.query("SELECT job_id, mod FROM jobs"))
    assert mods == {job: first.index, other: third.index}
    assert farm.query("SELECT mod FROM workers") == [(second.index,)]


def test_an_entry_that_does_not_follow_the_last_one_stops_the_node(farm: FarmOnPaper) -> None:
    job = farm.job()
    before = farm.dump()
    farm.append_entry(jd.SetPriority(job=job, priority=1))
    with pytest.raises(InternalError, match="came after entry"):
        farm.state.apply([farm.append_entry(jd.SetPriority(job=job, priority=2))])
    assert farm.dump() == before
    farm.state.apply(farm.log)
    assert farm.job_record(job).priority == 2


# --- history

MIDS = (MemberId(b"a" * 20), MemberId(b"b" * 20))
CROWNED = Generation(GenerationId(b"crowned"), GID, 2, has_majority=True, weight=3, created_hlc=7)


def payload(what: object) -> bytes:
    """Return an entry's payload in the format of the consensus core."""
    return msgspec.msgpack.encode(what)


def test_every_entry_advances_the_history_and_only_decisions_change_rows(farm: FarmOnPaper) -> None:
    farm.job()
    rows, start = farm.dump(without=("meta",)), farm.state.base
    index = start.index
    entries = [
        Entry(index + 1, GID, 2, EntryKind.NOOP),
        Entry(index + 2, GID, 2, EntryKind.VOTERS, payload(MIDS)),
        Entry(index + 3, GID, 2, EntryKind.SEAL),
        Entry(
            index + 4,
            GID,
            2,
            EntryKind.ABSORBED,
            payload(AbsorbedPayload(GenerationId(b"other"), 9)),
        ),
        Entry(
            index + 5,
            CROWNED.generation_id,
            1,
            EntryKind.GENESIS,
            payload(GenesisPayload(CROWNED, MIDS[:1])),
        ),
    ]
    bases = []
    for entry in entries:
        assert farm.state.apply([entry]) == ({entry.index: []}, [])
        bases.append(farm.state.base)
        farm.reopen()
        assert farm.state.base == bases[-1]
    assert farm.dump(without=("meta",)) == rows
    assert [base.index for base in bases] == [entry.index for entry in entries]
    assert bases[1].voters == MIDS
    assert bases[2].sealed == index + 3
    assert bases[3].absorbed_generations == ((GenerationId(b"other"), 9),)
    assert (bases[4].voters, bases[4].lineage) == (MIDS[:1], (CROWNED,))
    assert bases[4].segments == (
        Segment(GID, 1, 1, index),
        Segment(GID, 2, index + 1, index + 4),
        Segment(CROWNED.generation_id, 1, index + 5, index + 5),
    )


def test_the_history_distinguishes_peoples_decisions_from_automatic_ones(farm: FarmOnPaper) -> None:
    written = farm.append_entry(d.AdmitNode(node=HERE, name="here", public_key=b""))
    farm.state.apply([Entry(1, GID, 1, EntryKind.SETUP, written.payload)])
    assert farm.query("SELECT name FROM nodes") == [("here",)]
    assert not farm.state.base.used
    farm.job()
    assert farm.state.base.used


def test_the_history_is_written_only_when_it_changes(farm: FarmOnPaper) -> None:
    farm.job()
    written: list[str] = []
    farm.state.db.set_trace_callback(written.append)
    job = farm.job()
    farm.want(job, DesiredState.PAUSED)
    assert not [sql for sql in written if "'history'" in sql]
    farm.state.apply([Entry(farm.state.applied_index + 1, GID, 2, EntryKind.NOOP)])
    assert len([sql for sql in written if "'history'" in sql]) == 1


# --- uncommitted entries


def test_uncommitted_entries_can_be_seen_and_leave_no_trace(farm: FarmOnPaper) -> None:
    job, anna = farm.job(((), ())), farm.worker()
    before, base, hlc = farm.dump(), farm.state.base, farm.state.last_hlc
    tail = [
        farm.append_entry(farm.assignment(job, 1, anna)),
        farm.append_entry(jd.SetPriority(job=job, priority=99)),
    ]
    with farm.state.with_uncommitted(tail) as db:
        assert db.execute("SELECT priority, n_active FROM jobs").fetchall() == [(99, 1)]
        changed = db.execute("SELECT task_no FROM tasks WHERE mod > ?", (base.index,)).fetchall()
        assert changed == [(1,)]
        assert farm.dump() == before  # others do not see it
        assert farm.state.checkpoint() == 0
        with pytest.raises(sqlite3.OperationalError):
            farm.state.apply(tail)
    assert farm.dump() == before
    assert (farm.state.base, farm.state.last_hlc) == (base, hlc)
    outcomes, events = farm.state.apply(tail)
    assert [outcome.refusal for some in outcomes.values() for outcome in some] == [None, None]
    assert events
    assert farm.job_record(job).priority == 99


def test_uncommitted_entries_leave_no_trace_after_an_error(farm: FarmOnPaper) -> None:
    job = farm.job()
    before = farm.dump()
    tail = [farm.append_entry(jd.SetPriority(job=job, priority=99))]
    with pytest.raises(RuntimeError), farm.state.with_uncommitted(tail):
        raise RuntimeError("the reader of the tail is at fault")
    newer = Entry(tail[0].index, GID, 1, EntryKind.WORK, b"\xff")
    with pytest.raises(InternalError), farm.state.with_uncommitted([newer]):
        pass
    assert farm.dump() == before
    assert farm.state.apply(tail)[1]


# --- the file


def test_a_checkpoint_returns_the_durable_index(farm: FarmOnPaper) -> None:
    farm.job()
    assert farm.state.checkpoint() == farm.state.applied_index
    with closing(sqlite3.connect(farm.path)) as reader:
        reader.execute("BEGIN")
        reader.execute("SELECT count(*) FROM jobs").fetchone()
        farm.job()
        assert farm.state.checkpoint() == 0
    assert farm.state.checkpoint() == farm.state.applied_index


def test_another_connection_reads_the_history_that_belongs_to_its_rows(farm: FarmOnPaper) -> None:
    farm.job()
    with closing(sqlite3.connect(farm.path)) as reader:
        assert load_metadata(reader) == farm.state.base


def test_a_damaged_file_is_not_opened(tmp_path: Path) -> None:
    path = tmp_path / "farm.db"
    path.write_bytes(b"this is no database, and long enough to be sure" * 100)
    with pytest.raises(sqlite3.DatabaseError):
        FarmState(path)


def test_tables_without_their_history_are_damaged(farm: FarmOnPaper) -> None:
    farm.job()
    farm.state.db.execute("DELETE FROM meta WHERE key = 'history'")
    with pytest.raises(msgspec.ValidationError, match="history"):
        farm.reopen()

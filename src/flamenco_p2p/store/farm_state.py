"""Applies committed decisions to the farm's tables, with the same result on every node.

For that reason, nothing here reads a clock or random numbers: the time of a decision is in its
envelope. A request that is sent twice takes effect only once. A refused decision still counts as
applied, and advances the log index.
"""

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, assert_never

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from flamenco_p2p.common import errors
from flamenco_p2p.common.errors import InternalError, Refused, how_to_report
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import AnyDecision, Envelope
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import JobId, NodeId
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.raft.in_memory_log import apply_to_metadata
from flamenco_p2p.raft.types import Entry, EntryKind, SnapshotMetadata
from flamenco_p2p.rules.journal import journal_action
from flamenco_p2p.store import schema
from flamenco_p2p.store.apply import farm, holds, jobs, kept, merge, requests, requeueing, tasks
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import closed_on_error, open_reader, queries
from flamenco_p2p.store.tables import open_tables
from flamenco_p2p.wire.cluster.decisions import decode_batch

FARM = queries("farm")

HANDLERS: dict[type, Callable[[UnitOfWork, Any], Assignment | None]] = {
    jd.BeginJob: jobs.begin_job,
    jd.AddTasks: jobs.add_tasks,
    jd.CompleteJob: jobs.complete_job,
    jd.AbandonJob: jobs.abandon_job,
    jd.RemoveJob: jobs.remove_job,
    jd.RequestDeletion: jobs.request_deletion,
    jd.SetDeleted: jobs.set_deleted,
    jd.SetDesiredState: jobs.set_desired,
    jd.NoteSetRequest: requests.note_set_request,
    jd.FollowRequests: requests.follow_requests,
    jd.SetPriority: jobs.set_priority,
    jd.EditJob: jobs.edit_job,
    jd.SetJobTag: jobs.set_job_tag,
    jd.AddDeviceNeed: jobs.add_device_need,
    jd.SetOverrides: jobs.set_overrides,
    jd.DismissFailure: jobs.dismiss_failure,
    jd.SetOutlook: jobs.set_outlook,
    jd.RestartFrames: requeueing.restart_frames,
    jd.FailJob: jobs.fail_job,
    jd.ClearBlock: jobs.clear_block,
    jd.SetConditions: jobs.set_conditions,
    jd.ChooseBlender: requeueing.choose_blender,
    jd.RequeueJob: requeueing.requeue_job,
    jd.RequeueTasks: requeueing.requeue_tasks,
    jd.ExtendJob: requeueing.extend_job,
    jd.AssignTask: tasks.assign_task,
    jd.CompleteTask: holds.complete,
    jd.FailTask: tasks.fail_task,
    jd.SetTaskOutcome: tasks.set_task_outcome,
    jd.CancelTasks: tasks.cancel_tasks,
    jd.HandBackTasks: tasks.hand_back_tasks,
    jd.ProlongAttempt: tasks.prolong_attempt,
    jd.RecordResults: tasks.record_results,
    jd.UpdateFileLocations: tasks.update_file_locations,
    jd.RequeueLostResults: requeueing.requeue_lost_results,
    jd.RestoreLostResults: tasks.restore_lost_results,
    jd.CompleteWithResults: holds.complete,
    jd.KeepFrames: kept.keep_frames,
    jd.JudgeFrames: tasks.judge_frames,
    jd.UseSecondAttempt: requeueing.use_second_attempt,
    d.RegisterWorker: farm.register_worker,
    d.SignOnWorker: farm.sign_on_worker,
    d.SetWorkerStatus: farm.set_worker_status,
    d.SignOffWorker: farm.sign_off_worker,
    d.RequestWorkerStatus: farm.request_worker_status,
    d.SetWorkerTags: farm.set_worker_tags,
    d.SetSleepSchedule: farm.set_sleep_schedule,
    d.SaveTag: farm.save_tag,
    d.RemoveTag: farm.remove_tag,
    d.RemoveWorker: farm.remove_worker,
    d.MergeRows: merge.merge_rows,
    d.CreateFarm: farm.add_farm_id,
    d.AcceptFarmMerge: farm.add_farm_id,
    d.AdmitNode: farm.admit_node,
    d.AddTrustedNetwork: farm.add_trusted_network,
    d.CheckConsistency: farm.check_consistency,
    d.ChangeSettings: farm.change_settings,
    d.ChangeAccess: farm.change_access,
    d.SaveHookProgress: farm.save_hook_progress,
    d.ForgetRequests: farm.forget_requests,
}


class DecisionResult(Struct, frozen=True):
    index: int
    assignment: Assignment | None = None
    refusal: Refused | None = None


class FarmState:
    """The replicated state of one node; used by one thread.

    Opening raises `sqlite3.DatabaseError` if the file is damaged, `ProgramTooOld` if a newer
    version wrote it.
    """

    def __init__(self, path: Path) -> None:
        self.db = open_tables(path)
        with closed_on_error(self.db):
            self.base = load_metadata(self.db)  # It names the last log entry that was applied.
            self.last_hlc: int = meta_value(self.db, "last_hlc") or 0
        self._work = UnitOfWork(self.db)
        self.hash_requested = False

    @property
    def applied_index(self) -> int:
        return self.base.index

    def apply(
        self, entries: Sequence[Entry]
    ) -> tuple[dict[int, list[DecisionResult]], list[Event]]:
        """Apply committed entries in one transaction; skip those that were applied before.

        It stops after an entry that requests the hash of the rows: check `hash_requested` after
        each call, and call it again with the remaining entries.

        Returns the results of each entry's decisions by the entry's index, and the events to
        publish. After an error, such as a full disk, nothing was applied. Raises `ProgramTooOld`
        for entries that this program does not know.
        """
        self.db.execute("BEGIN IMMEDIATE")
        try:
            outcomes, base, hlc = self._apply_entries(entries, stop_for_hash=True)
            save_metadata(self.db, base, self.base)
            self.db.execute(FARM["set_meta"], ("last_hlc", hlc))
            self.db.execute("COMMIT")
        except BaseException:
            self._roll_back()
            raise
        self.base, self.last_hlc = base, hlc
        self.hash_requested, self._work.hash_requested = self._work.hash_requested, False
        return outcomes, self._work.take_events()

    @contextmanager
    def with_uncommitted(self, entries: Sequence[Entry]) -> Iterator[sqlite3.Connection]:
        """Yield the database with these log entries applied, and roll them back afterwards.

        Do not call `apply` meanwhile.
        """
        self.db.execute("BEGIN IMMEDIATE")
        try:
            self._apply_entries(entries, stop_for_hash=False)
            yield self.db
        finally:
            self._roll_back()

    def _roll_back(self) -> None:
        self._work = UnitOfWork(self.db)  # The cached rows may have changes that are now undone.
        if self.db.in_transaction:
            self.db.execute("ROLLBACK")

    def _apply_entries(
        self, entries: Sequence[Entry], *, stop_for_hash: bool
    ) -> tuple[dict[int, list[DecisionResult]], SnapshotMetadata, int]:
        outcomes: dict[int, list[DecisionResult]] = {}
        base, hlc = self.base, self.last_hlc
        for entry in entries:
            if entry.index <= base.index:
                continue  # The entry was already applied before a restart.
            if entry.index != base.index + 1:
                order = f"entry {entry.index} came after entry {base.index}"
                remedy = f"Restart the node. {how_to_report()}"
                raise InternalError(f"The farm's log is invalid: {order}.", remedy=remedy)
            node, envelopes = _decisions_in(entry)
            outcomes[entry.index] = [self._apply_decision(entry, node, one) for one in envelopes]
            hlc = max([hlc, *(envelope.hlc for envelope in envelopes)])
            base = apply_to_metadata(base, entry)
            if stop_for_hash and self._work.hash_requested:
                break
        self._work.finish_transaction()
        return outcomes, base, hlc

    def _apply_decision(self, entry: Entry, node: NodeId, envelope: Envelope) -> DecisionResult:
        if envelope.request is not None:
            answered = self.db.execute(FARM["get_request"], (envelope.request,)).fetchone()
            if answered is not None:
                return self._answer_duplicate(entry, envelope.decision, *answered)
        work, decision = self._work, envelope.decision
        work.begin_decision(entry.index, node, envelope)
        assignment, refusal = None, None
        try:
            assignment = HANDLERS[type(decision)](work, decision)
            if work.has_effect:
                self._write_journal(decision, envelope.asker)
        except Refused as refused:
            refusal = refused
        work.finish_decision()
        if envelope.request is not None:
            answer = {}
            if refusal is not None:
                kind = type(refusal).__name__
                answer = {"refusal": kind, "problem": refusal.problem, "remedy": refusal.remedy}
            work.insert(schema.Requests, request_id=envelope.request, hlc=work.hlc, **answer)
        return DecisionResult(entry.index, assignment, refusal)

    def _write_journal(self, decision: AnyDecision, asker: Requester | None) -> None:
        work = self._work
        if (action := journal_action(decision, by_person=asker is not None)) is None:
            return
        asker = asker or Requester("", "")
        name, submitter = self.db.execute(FARM["name_of"], (action.about,)).fetchone() or ("", "")
        id_ = work.stamp
        if action.deed == "to-look-at":
            # All parts of a split farm give the same id to the entry that says that a job's test
            # frames are ready. So the journal has that entry only once after they have merged.
            id_ = action.about + work.job(JobId(action.about)).stamp_of("desired")
        work.insert(
            schema.JournalEntries, "IGNORE", id=id_, hlc=work.time, place=asker.place,
            who=asker.name or (submitter if action.deed == "submitted" else ""),
            deed=action.deed, about=action.about, name=action.name or name, detail=action.detail,
        )  # fmt: skip

    def _answer_duplicate(
        self, entry: Entry, decision: AnyDecision, refusal: str, problem: str, remedy: str
    ) -> DecisionResult:
        if refusal:
            return DecisionResult(entry.index, refusal=_stored_refusal(refusal, problem, remedy))
        if isinstance(decision, jd.AssignTask):
            # A repeated request gets the task that the worker was given the first time, even if the
            # manager has chosen another task now.
            return DecisionResult(entry.index, tasks.newest_assignment(self._work, decision.worker))
        return DecisionResult(entry.index)

    def identity(self) -> tuple[list[tuple[bytes, str]], list[tuple[NodeId, str, bytes]]]:
        """Return the farm's ids with names, and its nodes (id, name, public key)."""
        return self.db.execute(FARM["farms"]).fetchall(), self.db.execute(FARM["nodes"]).fetchall()

    def checkpoint(self) -> int:
        """Move applied changes into the main file, and return the log index that is now durable.

        Returns 0 if a reader or an open `with_uncommitted` has prevented the checkpoint. A later
        call catches up.
        """
        if self.db.in_transaction:
            return 0
        busy, pages, done = self.db.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()
        return self.applied_index if not busy and pages == done else 0

    def close(self) -> None:
        self.db.close()


def _decisions_in(entry: Entry) -> tuple[NodeId, list[Envelope]]:
    match entry.kind:
        case EntryKind.SETUP | EntryKind.WORK:
            return decode_batch(entry.payload)
        case (
            EntryKind.NOOP
            | EntryKind.VOTERS
            | EntryKind.GENESIS
            | EntryKind.SEAL
            | EntryKind.ABSORBED
        ):
            return NodeId(b""), []
    assert_never(entry.kind)


def _stored_refusal(name: str, problem: str, remedy: str) -> Refused:
    kind: type[Refused] = getattr(errors, name, Refused)
    return kind(problem, remedy=remedy)


def load_metadata(db: sqlite3.Connection) -> SnapshotMetadata:
    """Return which log entries a database includes, and of which generations they are.

    Raises `msgspec.ValidationError` if this record is missing.
    """
    index = meta_value(db, "applied_index") or 0
    history = meta_value(db, "history")
    if history is None:
        if index:
            raise msgspec.ValidationError("the history of its entries is missing")
        return SnapshotMetadata()
    return _with_index(msgspec.msgpack.decode(history, type=SnapshotMetadata), index)


def save_metadata(db: sqlite3.Connection, base: SnapshotMetadata, known: SnapshotMetadata) -> None:
    """Record which log entries the database includes, in the transaction that applies them.

    `known` is the metadata that is already stored. The index is written in every transaction, and
    the rest only when it has changed.
    """
    if not known.index or _with_index(base, 0) != _with_index(known, 0):
        db.execute(FARM["set_meta"], ("history", msgspec.msgpack.encode(_with_index(base, 0))))
    db.execute(FARM["set_meta"], ("applied_index", base.index))


def _with_index(base: SnapshotMetadata, index: int) -> SnapshotMetadata:
    if not base.segments:
        return replace(base, index=index)
    newest = replace(base.segments[-1], last=index)
    return replace(base, index=index, segments=(*base.segments[:-1], newest))


def meta_value(db: sqlite3.Connection, key: str) -> Any:
    row = db.execute(FARM["get_meta"], (key,)).fetchone()
    return row[0] if row else None


def open_pinned(path: Path) -> tuple[int, sqlite3.Connection]:
    """Return the log index of a database, and a connection that keeps seeing this state.

    This call is quick, so the thread that applies entries can make it, and leave the slow hashing
    of the rows to another thread.
    """
    db = open_reader(path)
    with closed_on_error(db):
        db.execute("BEGIN")
        return load_metadata(db).index, db

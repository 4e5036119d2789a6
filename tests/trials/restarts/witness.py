"""Compares the files with the ledger.

Everything acknowledged must be there, and everything there must have been proposed. `check_files`
is quick. `check_files_fully` also recounts every derived column and reads every page and log entry.
"""

import sqlite3
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Any

from flamenco_p2p.farm.ids import JobId, RequestId, TaskKey, format_task_id
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.store.raft_log import RaftLog
from tests.trials.restarts.ledger import RECENT, JobNotes, Ledger
from tests.unit.store.recalculation import look_at

Row = tuple[Any, ...]


class Lost(AssertionError):
    """Something acknowledged is missing, or something is there that nobody proposed."""


def check_files(folder: Path, ledger: Ledger) -> None:
    """Check all jobs and workers, and the newest requests and deletions. Raises `Lost`."""
    with closing(sqlite3.connect(folder / "farm.db")) as db:
        _check(db, ledger, list(ledger.removed)[-RECENT:], list(ledger.answers)[-RECENT:])


def check_files_fully(folder: Path, ledger: Ledger) -> None:
    """Check everything. Raises `AssertionError`. The folder's node must not be writing."""
    with closing(sqlite3.connect(folder / "farm.db")) as db:
        _check(db, ledger, ledger.removed, ledger.answers)
    look_at(folder / "farm.db")
    for name in ("farm.db", "raft.db"):
        with closing(sqlite3.connect(folder / name)) as db:
            (verdict,) = db.execute("PRAGMA integrity_check").fetchone()
            _expect(verdict == "ok", f"{name}: {verdict}")
    with closing(RaftLog(folder / "raft.db")) as log:
        log.load(log.first - 1)  # checks the order and the checksum of each entry


def _check(
    db: sqlite3.Connection, ledger: Ledger, removed: Iterable[JobId], answers: Iterable[RequestId]
) -> None:
    db.execute("BEGIN")
    for job, notes in ledger.jobs.items():
        _check_job(db, job, notes)
    for job in removed:
        _expect(
            _one(db, "SELECT 1 FROM jobs WHERE job_id = ?", job) is None, "a deleted job is back"
        )
        _expect(_is_removed(db, job), "a deletion is forgotten")
    for worker, worker_notes in ledger.workers.items():
        row = _one(db, "SELECT deleted_ms FROM workers WHERE worker_id = ?", worker)
        _expect(row is not None or not worker_notes.registered, "a worker is lost")
        _expect(
            row is None or row[0] is None or worker_notes.removal_proposed, "a worker was deleted"
        )
    for request in answers:
        row = _one(db, "SELECT refusal, problem FROM requests WHERE request_id = ?", request)
        _expect(row == ledger.answers[request], f"a request's answer is now {row}")


def _check_job(db: sqlite3.Connection, job: JobId, notes: JobNotes) -> None:
    row = _one(
        db, "SELECT complete, n_total, priority, desired, epoch FROM jobs WHERE job_id = ?", job
    )
    if row is None:
        _expect(not notes.started or notes.removal_proposed, "a job is lost")
        _expect(not notes.started or _is_removed(db, job), "a job is gone, but was not deleted")
        return
    complete, total, priority, desired, epoch = row
    _expect(complete or not notes.complete, "a submitted job is not complete")
    _expect(
        not complete or 0 < notes.tasks == total, "a job is visible with only some of its tasks"
    )
    _expect(priority in notes.priority, f"priority {priority}, not of {notes.priority}")
    _expect(desired in notes.desired, f"the desired state is {desired}, not one of {notes.desired}")
    _expect(notes.epoch <= epoch, f"epoch {epoch}, though {notes.epoch} was started")
    _expect(epoch in notes.epochs, f"epoch {epoch}, which was never proposed")
    tasks = {
        no: (task_epoch, state)
        for no, task_epoch, state in db.execute(
            "SELECT task_no, epoch, state FROM tasks WHERE job_id = ?", (job,)
        )
    }
    _expect(len(tasks) == total, f"{len(tasks)} tasks in a job of {total}")
    for no, completed_in in notes.completed.items():
        task_epoch, state = tasks[no]
        finished = (task_epoch, state) >= (
            completed_in,
            TaskState.DONE,
        ) and task_epoch in notes.epochs
        _expect(
            finished,
            f"completed {format_task_id(TaskKey(job, no))} is {state} in epoch {task_epoch}",
        )
    for no, requeued_in in notes.requeued.items():
        _expect(tasks[no][0] >= requeued_in, "a requeued task is in its old epoch")
    attempts = {
        attempt: (no, worker, attempt_epoch)
        for attempt, no, worker, attempt_epoch in db.execute(
            "SELECT attempt_id, task_no, worker_id, epoch FROM attempts WHERE job_id = ?", (job,)
        )
    }
    for attempt, assignment in notes.assignments.items():
        known = attempts.get(attempt)
        _expect(
            known == (assignment.no, assignment.worker, assignment.epoch),
            f"an attempt is now {known}",
        )


def _is_removed(db: sqlite3.Connection, job: JobId) -> bool:
    return _one(db, "SELECT 1 FROM removed_jobs WHERE job_id = ?", job) is not None


def _one(db: sqlite3.Connection, sql: str, *values: object) -> Row | None:
    row: Row | None = db.execute(sql, values).fetchone()
    return row


def _expect(condition: object, problem: str) -> None:
    if not condition:
        raise Lost(problem)

"""Recalculates everything that the store derives, by other means, to check it.

It also checks rules that must hold between rows.
"""

import sqlite3
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from flamenco_p2p.farm.events import (
    Event,
    JobChanged,
    JobRemoved,
    TaskChanged,
    TaskLeaseChanged,
    TasksReady,
    WorkerChanged,
)
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.store.database import open_reader
from flamenco_p2p.store.rows import JobRow, WorkerRow

WAITING, CANCELED, FAILED, DONE = range(4)
FINAL_STATUSES = {CANCELED: "canceled", FAILED: "failed", DONE: "completed"}

Row = dict[str, Any]


@dataclass
class VisibleState:
    """What a client sees of the farm between two decisions."""

    jobs: dict[JobId, Job] = field(default_factory=dict)
    workers: dict[WorkerId, Worker] = field(default_factory=dict)
    tasks: dict[TaskKey, str] = field(default_factory=dict)
    ready: set[TaskKey] = field(default_factory=set)
    progress: dict[TaskKey, tuple[int, bool, int, int, int]] = field(default_factory=dict)
    leases: dict[TaskKey, WorkerId] = field(default_factory=dict)


def recalculate(db: sqlite3.Connection, *, joined: bool = False) -> VisibleState:
    """Recalculate everything; fail where the store has another result.

    `joined`: branches of history were merged, so attempts without a task may be open.
    """
    db.row_factory = sqlite3.Row
    seen = VisibleState()
    jobs = [dict(row) for row in db.execute("SELECT * FROM jobs")]
    for job in jobs:
        _check_job(db, job, seen)
        _check_attempts(db, job["job_id"], joined=joined)
    db.row_factory = None
    for job in jobs:
        row = JobRow.load(db, job["job_id"])
        assert row is not None
        if job["complete"]:
            seen.jobs[row.id] = row.record(db)
    for (worker_id,) in db.execute("SELECT worker_id FROM workers").fetchall():
        worker = WorkerRow.load(db, worker_id)
        assert worker is not None
        seen.workers[worker_id] = worker.record()
    for holder in seen.leases.values():
        assert seen.workers[holder].deleted_ms is None
        assert seen.workers[holder].status in ("awake", "starting")
    _check_orphans(db)
    return seen


def _check_job(db: sqlite3.Connection, job: Row, seen: VisibleState) -> None:
    job_id = job["job_id"]
    tasks = {
        row["task_no"]: dict(row)
        for row in db.execute("SELECT * FROM tasks WHERE job_id = ?", (job_id,))
    }
    waits: dict[int, list[int]] = {no: [] for no in tasks}
    for before, after in db.execute(
        "SELECT before_no, task_no FROM dependencies WHERE job_id = ?", (job_id,)
    ):
        waits[after].append(before)
    failures = [
        (row["task_no"], row["epoch"])
        for row in db.execute("SELECT * FROM failures WHERE job_id = ?", (job_id,))
    ]
    for no, task in tasks.items():
        unmet = sum(tasks[before]["state"] != DONE for before in waits[no])
        idle = task["state"] == WAITING and task["attempt_id"] is None
        assert task["before"] == len(waits[no])
        assert task["unmet"] == unmet
        assert task["ready"] == (idle and unmet == 0)
        assert task["failed_at"] == failures.count((no, task["epoch"]))
        assert (task["done"] is not None) == (task["state"] == DONE)
        assert task["away"] == _is_away(db, task)
        assert task["epoch"] <= job["epoch"]
        assert task["mod"] <= job["mod"]
        seen.progress[TaskKey(job_id, no)] = _progress(task)
        if task["ready"]:
            seen.ready.add(TaskKey(job_id, no))
        if task["attempt_id"] is not None:
            assert task["state"] == WAITING
            assert job["status"] not in ("canceled", "failed", "completed")
            seen.leases[TaskKey(job_id, no)] = task["worker_id"]
    _compare_tally(job, list(tasks.values()))
    if job["complete"] and job.get("n_frames"):
        _compare_frames(job, [task for _, task in sorted(tasks.items())])
    for no, task in tasks.items():
        seen.tasks[TaskKey(job_id, no)] = _task_status(task, job["status"])


def _is_away(db: sqlite3.Connection, task: Row) -> bool:
    """Return whether completed attempts at the task have results, and none were delivered."""
    key = (task["job_id"], task["task_no"], task["epoch"])
    made = db.execute(
        "SELECT 1 FROM attempts JOIN results USING (job_id, task_no, attempt_id)"
        " WHERE (job_id, task_no, epoch) = (?, ?, ?) AND outcome = 'completed'", key,
    ).fetchone()  # fmt: skip
    home = db.execute(
        "SELECT 1 FROM holdings WHERE (job_id, task_no, epoch) = (?, ?, ?) AND how = 2", key
    ).fetchone()
    return task["state"] == DONE and made is not None and home is None


def _progress(task: Row) -> tuple[int, bool, int, int, int]:
    """Return what only ever grows: a person may cancel a task that a worker has failed."""
    by_hand = task["stopped"] if task["stopped"] > task["since"] else 0
    return task["since"], task["state"] == DONE, by_hand, task["epoch"], task["state"]


def _check_attempts(db: sqlite3.Connection, job_id: bytes, *, joined: bool) -> None:
    attempts = [dict(a) for a in db.execute("SELECT * FROM attempts WHERE job_id = ?", (job_id,))]
    tasks = [dict(t) for t in db.execute("SELECT * FROM tasks WHERE job_id = ?", (job_id,))]
    open_ = {
        (a["task_no"], a["epoch"], a["attempt_id"], a["worker_id"])
        for a in attempts
        if a["ended_ms"] is None
    }
    held = {
        (t["task_no"], t["epoch"], t["attempt_id"], t["worker_id"])
        for t in tasks
        if t["attempt_id"] is not None
    }
    assert held <= open_ if joined else held == open_
    if joined:
        return  # the last worker of a task is only known again after its next lease
    for task in tasks:
        touches = [
            (a["ended_ms"] if a["outcome"] == "completed" else a["started_ms"], a["worker_id"])
            for a in attempts
            if a["task_no"] == task["task_no"] and a["worker_id"]  # a kept frame has none
        ]
        if task["attempt_id"] is None:
            assert (task["touched_ms"], task["worker_id"]) == max(touches, default=(None, None))


def _compare_tally(job: Row, tasks: list[Row]) -> None:
    states = [task["state"] for task in tasks]
    active = sum(task["attempt_id"] is not None for task in tasks)
    ready = sum(task["ready"] for task in tasks)
    assert job["n_total"] == len(tasks)
    assert job["n_ready"] == ready
    assert job["n_active"] == active
    assert (job["n_done"], job["n_failed"], job["n_canceled"]) == (
        states.count(DONE),
        states.count(FAILED),
        states.count(CANCELED),
    )
    assert job["steps_total"] == sum(task["steps"] for task in tasks)
    assert job["steps_done"] == sum(task["steps"] for task in tasks if task["state"] == DONE)
    assert job["requeued"] <= job["epoch"]
    assert job["status"] == _job_status(job, states, active=active, ready=ready)


def _compare_frames(job: Row, tasks: list[Row]) -> None:
    if job["noun"] != "frame":
        return
    rendering = [task for task in tasks if task["frames"] and task["role"] in ("frame", "item")]
    states = {frame: task["state"] for task in rendering for frame in parse_frames(task["frames"])}
    assert job["n_frames"] == len(states)
    assert job["frames_done"] == [*states.values()].count(DONE)
    assert job["frames_failed"] == [*states.values()].count(FAILED)


def _job_status(job: Row, states: list[int], *, active: int, ready: int) -> str:
    failed = states.count(FAILED)
    by_desired = {"active": "", "paused": "pause-requested" if active else "paused", "canceled": ""}
    running = "active" if job["started"] >= job["requeued"] else "queued"
    cases = [
        ("under-construction", not job["complete"]),
        ("canceled", job["desired"] == "canceled"),
        ("completed", all(state == DONE for state in states)),
        ("canceled", job["binned"]),
        ("failed", job["given_up"] >= job["since"]),
        ("failed" if failed else "canceled", not active and not ready),
        (by_desired[job["desired"]], job["desired"] == "paused"),
        (running, True),
    ]
    return next(status for status, holds in cases if holds)


def _task_status(task: Row, job_status: str) -> str:
    if task["state"] in FINAL_STATUSES:
        return FINAL_STATUSES[task["state"]]
    if job_status in ("canceled", "failed"):
        return "canceled"
    if task["attempt_id"] is not None:
        return "active"
    if job_status in ("paused", "pause-requested"):
        return "paused"
    return "soft-failed" if task["failed_at"] else "queued"


def _check_orphans(db: sqlite3.Connection) -> None:
    below = (
        "tasks", "task_commands", "dependencies", "attempts", "failures", "blocks", "outputs",
        "results", "holdings",
    )  # fmt: skip
    for table in below:
        orphans = db.execute(
            f"SELECT 1 FROM {table} WHERE job_id NOT IN (SELECT job_id FROM jobs)"  # noqa: S608 -- names from above
        )
        assert orphans.fetchone() is None, table
    both = db.execute("SELECT 1 FROM jobs JOIN removed_jobs USING (job_id)")
    assert both.fetchone() is None


def look_at(path: Path, *, joined: bool = False) -> VisibleState:
    """Recalculate the farm in a file."""
    with closing(open_reader(path)) as db:
        return recalculate(db, joined=joined)


def compare(before: VisibleState, events: list[Event], after: VisibleState) -> None:
    """Fail unless `events` lead a client from the state `before` to the state `after`."""
    jobs = {event.job.id: event for event in events if isinstance(event, JobChanged)}
    tasks = {event.key: event for event in events if isinstance(event, TaskChanged)}
    removed = {event.job for event in events if isinstance(event, JobRemoved)}
    refreshed = {
        event.job.id for event in events if isinstance(event, JobChanged) and event.refresh_tasks
    }
    for job_id, job in after.jobs.items():
        if before.jobs.get(job_id) != job:
            assert jobs[job_id].job == job
    assert set(before.jobs) - set(after.jobs) <= removed
    for key, status in after.tasks.items():
        if key in tasks:
            assert tasks[key].status == status
        known = before.tasks.get(key, status)
        if known != status and key.job in after.jobs and key.job not in refreshed:
            assert key in tasks, f"{key.no}: {known} -> {status} without an event"
    _compare_leases(before, events, after)
    _compare_ready(before, events, after, refreshed)
    workers = {event.worker.id: event for event in events if isinstance(event, WorkerChanged)}
    for worker_id, worker in after.workers.items():
        if before.workers.get(worker_id) != worker:
            assert workers[worker_id].worker == worker
    for key, progress in after.progress.items():
        assert before.progress.get(key, progress) <= progress, "progress never decreases"


def _compare_leases(before: VisibleState, events: list[Event], after: VisibleState) -> None:
    leases = dict(before.leases)
    for event in events:
        if isinstance(event, TaskLeaseChanged) and event.attempt is not None:
            leases[event.task] = event.worker
        elif isinstance(event, TaskLeaseChanged):
            assert leases.pop(event.task) == event.worker
    assert leases == after.leases


def _compare_ready(
    before: VisibleState, events: list[Event], after: VisibleState, refreshed: set[JobId]
) -> None:
    told_ready = {
        TaskKey(event.job, no)
        for event in events
        if isinstance(event, TasksReady)
        for _, _, no in event.tasks
    }
    for key in after.ready - before.ready:
        if key.job in before.jobs and key.job not in refreshed:
            assert key in told_ready

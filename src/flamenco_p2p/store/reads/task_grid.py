"""A job's tasks in brief, and which jobs have changed since a log entry."""

from __future__ import annotations

import sqlite3

from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.frames.blender_arguments import frames_of_task
from flamenco_p2p.rules.jobs.task_status import task_status
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.reader import Reads, query
from flamenco_p2p.store.rows import JobRow
from flamenco_p2p.wire.jobs.completion_message import stored_completion
from flamenco_p2p.wire.jobs.task_grid import TaskCell, short_worker_id

CELLS = queries("cells")


class TaskSummaries(Reads):
    """The cells of tasks."""

    @query
    def page(
        self, db: sqlite3.Connection, job: JobId, *, after: int = 0, limit: int, since: int = -1
    ) -> list[TaskCell]:
        """Return a page of tasks in order; `since`: only those changed after that log entry."""
        row = JobRow.load(db, job)
        return [] if row is None else _cells(db, row, after, limit, since)

    @query
    def by_number(self, db: sqlite3.Connection, job: JobId, numbers: list[int]) -> list[TaskCell]:
        """Return those of the tasks with these numbers that exist."""
        if (row := JobRow.load(db, job)) is None:
            return []
        return [cell for no in numbers for cell in _cells(db, row, no - 1, 1, -1) if cell.no == no]

    @query
    def jobs_since(self, db: sqlite3.Connection, index: int) -> tuple[list[JobId], list[JobId]]:
        """Return the jobs that have changed after a log entry, and those deleted since."""
        changed = [JobId(id_) for (id_,) in db.execute(CELLS["jobs_since"], (index,))]
        gone = [JobId(id_) for (id_,) in db.execute(CELLS["removed_since"], (index,))]
        return changed, gone


def _cells(
    db: sqlite3.Connection, job: JobRow, after: int, limit: int, since: int
) -> list[TaskCell]:
    parameters = {"job": job.id, "after": after, "limit": limit, "since": since}
    return [_summary(job, *columns) for columns in db.execute(CELLS["cells"], parameters)]


def _summary(
    job: JobRow, no: int, name: str, type_: str, steps: int, state: int, leased: int,
    failed_at: int, worker: bytes | None, commands: bytes, took_ms: float,
    completion: str, message: str,
) -> TaskCell:  # fmt: skip
    status = task_status(
        state=TaskState(state), leased=bool(leased), failed_workers=failed_at, job=job.status
    )
    times = stored_completion(completion, message).times
    if times is not None:  # only the time of its frames
        took_ms -= 1000 * (times.starting + times.reopening + times.copying)
    done = steps if state == TaskState.DONE else 0
    tail = short_worker_id(None if worker is None else WorkerId(worker))
    seconds = max(0, round(took_ms)) / 1000
    return TaskCell(no, name, type_, status, done, steps, tail, seconds, frames_of_task(commands))

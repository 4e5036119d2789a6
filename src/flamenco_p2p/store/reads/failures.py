"""What the manager must know to judge a failure: who else failed, and who completes such tasks."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from typing import Final

from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.rules.errors.groups import normalize_message
from flamenco_p2p.rules.jobs.retry_policy import FailedTry
from flamenco_p2p.rules.workers.trials import FailureInARow
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.reader import Reads, query
from flamenco_p2p.store.rows import JobRow

FAILURES = queries("failures")

_MOST: Final = 200  # more tell nothing new


class FailureReads(Reads):
    """The failed attempts of tasks and workers."""

    @query
    def needing_attention(self, db: sqlite3.Connection) -> dict[JobId, int]:
        """Return the failed jobs that nobody has dismissed, with the time of their end."""
        rows = (JobRow.load(db, job) for (job,) in db.execute(FAILURES["needing_attention"]))
        return {row.id: row.ended_ms(db) or row.updated_ms for row in rows if row is not None}

    @query
    def tries(self, db: sqlite3.Connection, task: Task) -> tuple[FailedTry, ...]:
        """Return the failed tries of a task since it was last queued, oldest first."""
        key = (*task.key, task.epoch)
        return _tries(db.execute(FAILURES["tries"], key))

    @query
    def tries_if_none_succeeded(
        self, db: sqlite3.Connection, job: Job, task_type: str
    ) -> tuple[FailedTry, ...] | None:
        """Return the failed tries of all tasks of a type; None if one is completed."""
        if (
            job.tally.done
            and db.execute(FAILURES["any_done"], (job.id, task_type, None)).fetchone()
        ):
            return None
        return _tries(db.execute(FAILURES["tries_of_type"], (job.id, task_type, _MOST)))

    @query
    def done_by_others(
        self, db: sqlite3.Connection, job: JobId, worker: WorkerId, task_type: str
    ) -> int:
        """Return how many tasks others have completed that a worker had failed.

        0 if it has completed such a task of this job itself.
        """
        (count,) = db.execute(FAILURES["done_by_others"], (job, worker, task_type)).fetchone()
        own = count and db.execute(FAILURES["any_done"], (job, task_type, worker)).fetchone()
        return 0 if own else int(count)

    @query
    def in_a_row(
        self, db: sqlite3.Connection, worker: WorkerId, since_ms: int
    ) -> tuple[FailureInARow, ...]:
        """Return what a worker has failed since its last success, the latest first.

        `since_ms`: earlier failures do not count.
        """
        success = db.execute(FAILURES["last_success_ms"], (worker, since_ms)).fetchone()
        after_ms = since_ms if success is None else success[0]
        return tuple(
            FailureInARow(
                task=TaskKey(JobId(job), no), ended_ms=ended, message=message,
                done_by_others=bool(done), is_shared=bool(shared),
            )
            for job, no, ended, message, done, shared in db.execute(
                FAILURES["in_a_row"], (worker, after_ms, _MOST)
            )
        )  # fmt: skip


def _tries(rows: Iterable[tuple[int, bytes, str]]) -> tuple[FailedTry, ...]:
    return tuple(
        FailedTry(task=no, worker=WorkerId(worker), cause=normalize_message(message))
        for no, worker, message in rows
    )

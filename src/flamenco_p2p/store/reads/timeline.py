"""What workers did in the last hours, from the attempts of the jobs that changed in that time."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.job_reports import WorkPeriod, WorkTotal
from flamenco_p2p.rules.workers.timeline import (
    TIMELINE_SLOTS,
    AttemptGroup,
    build_timeline,
    relative_speeds,
)
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.reader import Reads, query

TIMELINE = queries("timeline")
RECENT_JOBS: Final = 20
RECENT_ATTEMPTS: Final = 1000  # of each job


class TimelineData(NamedTuple):
    """Work periods, totals and speeds of workers; see rules/workers/timeline."""

    spans: list[WorkPeriod]
    efforts: list[WorkTotal]
    speeds: dict[WorkerId, float]


class Timeline(Reads):
    """The work of all workers."""

    @query
    def since(self, db: sqlite3.Connection, since_ms: int, now_ms: int) -> TimelineData:
        """Return what workers have done since then."""
        part_ms = max(1, (now_ms - since_ms) // TIMELINE_SLOTS)
        rows = db.execute(TIMELINE["attempts"], (since_ms, now_ms, part_ms))
        groups = [AttemptGroup(WorkerId(w), JobId(j), *rest) for w, j, *rest in rows]
        return TimelineData(*build_timeline(groups, part_ms), relative_speeds(groups))

    @query
    def recent_speeds(self, db: sqlite3.Connection) -> dict[WorkerId, float]:
        """Return how fast workers rendered the last jobs; see `relative_speeds`."""
        return relative_speeds(
            AttemptGroup(worker, job, 0, 0, False, 0, done, 0, done, usual_ms)
            for (job,) in db.execute(TIMELINE["recent_jobs"], (RECENT_JOBS,)).fetchall()
            for worker, done, usual_ms in db.execute(
                TIMELINE["frame_times"], (job, RECENT_ATTEMPTS)
            )
        )

    @query
    def job_names(
        self, db: sqlite3.Connection, jobs: Iterable[JobId]
    ) -> list[tuple[JobId, str, str, str]]:
        """Return the name, submitter and project of each job."""
        rows = ((job, db.execute(TIMELINE["names"], (job,)).fetchone()) for job in jobs)
        return [(job, row[0], row[1], row[2]) for job, row in rows if row is not None]

"""Finds a job's tasks by name, and those that were added after the submission."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection

import msgspec

from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, JobId
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.jobs.rerendering import ExistingTask
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.reader import Reads, query

MORE_FRAMES = queries("more_frames")
TASKS = queries("tasks")


class TasksByName(Reads):
    """The tasks of a job that gets more frames."""

    @query
    def find(
        self, db: sqlite3.Connection, job: JobId, names: Collection[str]
    ) -> dict[str, list[ExistingTask]]:
        """Return the tasks of a job that have one of these names."""
        by_name: dict[str, list[ExistingTask]] = {}
        names_json = msgspec.json.encode(list(names)).decode()
        for name, no, state in db.execute(MORE_FRAMES["by_name"], (job, names_json)).fetchall():
            (commands,) = db.execute(TASKS["commands"], (job, no)).fetchone()
            by_name.setdefault(name, []).append(ExistingTask(no, TaskState(state), commands))
        return by_name

    @query
    def added_tasks(self, db: sqlite3.Connection, job: JobId) -> dict[int, str]:
        """Return the tasks that were added to a job after its submission: names by number."""
        return dict(db.execute(MORE_FRAMES["added"], (job, FIRST_ADDED_TASK)).fetchall())

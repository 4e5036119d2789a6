"""Counts a job's frames whenever tasks were added to it; `rows` then keeps the count current.

Below the level `ROLES` the count is not stored, so it is computed for each record of the job.
"""

import sqlite3
from typing import Final
from weakref import WeakKeyDictionary

from msgspec import json

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.levels import ROLES
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.frames.frame_count import FrameShares, frame_shares
from flamenco_p2p.store import released, schema
from flamenco_p2p.store.database import queries

TASKS = queries("tasks")

_known: Final = WeakKeyDictionary[sqlite3.Connection, dict[JobId, tuple[int, FrameShares]]]()
"""The cached frame counts of each connection, by job.

Each is stored with the job's number of tasks at that time. That number only grows while a
connection is open, so it shows whether the count is outdated.
"""


def count_frames(db: sqlite3.Connection, job: schema.Jobs, level: int) -> None:
    known = _known.setdefault(db, {}) if level < ROLES else {}
    if job.id not in known or known[job.id][0] != job.n_total:
        tasks = db.execute(released.query_at(level, TASKS["roles"]), (job.id,))
        known[job.id] = job.n_total, frame_shares(tasks)
    job.counted_tasks, (job.n_frames, job.noun, usual, odd, job.approval) = known[job.id]
    job.frames_done, job.frames_failed = usual * job.n_done, usual * job.n_failed
    for no, state in db.execute(TASKS["states"], (job.id, json.encode([*odd]).decode())):
        job.frames_done += (odd[no] - usual) * (state == TaskState.DONE)
        job.frames_failed += (odd[no] - usual) * (state == TaskState.FAILED)
    if level >= ROLES:
        db.execute(TASKS["set_all_counted"], (job.id, usual))
        db.executemany(TASKS["set_counted"], ((job.id, *one) for one in odd.items()))

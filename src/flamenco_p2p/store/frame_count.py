"""Counts a job's frames whenever tasks were added to it; `rows` then keeps the count current."""

import sqlite3

from msgspec import json

from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.frames.frame_count import frame_shares
from flamenco_p2p.store import schema
from flamenco_p2p.store.database import queries

TASKS = queries("tasks")


def count_frames(db: sqlite3.Connection, job: schema.Jobs) -> None:
    job.counted_tasks = job.n_total
    tasks = db.execute(TASKS["roles"], (job.id,))
    job.n_frames, job.noun, usual, odd, job.approval = frame_shares(tasks)
    job.frames_done, job.frames_failed = usual * job.n_done, usual * job.n_failed
    for no, state in db.execute(TASKS["states"], (job.id, json.encode([*odd]).decode())):
        job.frames_done += (odd[no] - usual) * (state == TaskState.DONE)
        job.frames_failed += (odd[no] - usual) * (state == TaskState.FAILED)
    db.execute(TASKS["set_all_counted"], (job.id, usual))
    db.executemany(TASKS["set_counted"], ((job.id, *one) for one in odd.items()))

"""What decides the order of jobs: machine time of the last days, and what jobs wait for."""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.queue.frame_gate import FrameGate, task_frames
from flamenco_p2p.rules.queue.shares import HISTORY_S, SLOT_S, Ledger, PastWork, account_of, recount
from flamenco_p2p.rules.queue.waiting import Unfinished
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.reader import Reads, query

QUEUE = queries("queue")


class QueueReads(Reads):
    """The past of the queue, and the links between its jobs."""

    @query
    def ledger(self, db: sqlite3.Connection, agreed: Mapping[str, int], now_ms: int) -> Ledger:
        """Return the standings that follow from the attempts of the last days."""
        since_ms = now_ms - HISTORY_S * 1000
        past = []
        for job, person, project, priority in db.execute(QUEUE["jobs_at_work"], (since_ms,)):
            account = account_of(person, project, agreed)
            rows = db.execute(QUEUE["past_work"], (since_ms, now_ms, SLOT_S * 1000, job))
            past += [
                PastWork(worker, account, priority, began / 1000, ended / 1000, took / 1000)
                for worker, began, ended, took in rows
            ]
        return recount(past, agreed, now_ms / 1000)

    @query
    def ended_unfinished(self, db: sqlite3.Connection) -> dict[JobId, Unfinished]:
        """Return the failed and the canceled jobs."""
        return {
            JobId(job): Unfinished.of(name, JobStatus(status), is_deleted=is_deleted)
            for job, name, status, is_deleted in db.execute(QUEUE["ended_unfinished"])
        }

    @query
    def frame_gate(self, db: sqlite3.Connection, job: JobId, awaited: JobId) -> FrameGate:
        """Return which tasks of a job wait for which of another one."""
        rows = db.execute(QUEUE["task_frames"], (job,))
        own = {no: task_frames(name, commands) for no, name, _, commands in rows}
        other, done = {}, []
        for no, name, is_done, commands in db.execute(QUEUE["task_frames"], (awaited,)):
            other[no] = task_frames(name, commands)
            done += [no] * is_done
        return FrameGate(own, other, done)

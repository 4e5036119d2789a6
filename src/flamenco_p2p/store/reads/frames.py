"""Reads the `FrameState` of tasks."""

import hashlib
import sqlite3
from collections.abc import Iterator, Sequence
from typing import Any

from flamenco_p2p.farm.ids import MAX_TASK_NUMBER, JobId, TaskKey
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.frames.frame_state import FrameState
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.schema import COMPLETION, ROLE, TASK_STATE


def frame_state(row: Sequence[Any]) -> FrameState:
    """Build a task's `FrameState` from a row with the columns of `frame_state` in `sql/shared`."""
    no, role, frames, steps, state, completion, *rest = row
    facts = COMPLETION.read(completion)
    return FrameState(no, ROLE.read(role), frames, steps, TASK_STATE.read(state), facts, *rest)


def frame_states(
    db: sqlite3.Connection, job: JobId, first: int = 0, last: int = MAX_TASK_NUMBER,
    *, at_least: TaskState = TaskState.DONE,
) -> Iterator[FrameState]:  # fmt: skip
    """Yield the states of the tasks from `first` to `last`; by default only of completed tasks."""
    sql = queries("files")["frame_states"]
    return map(frame_state, db.execute(sql, (job, first, last, at_least)))


def input_pictures(db: sqlite3.Connection, video: TaskKey) -> bytes:
    """Return a digest of the pictures from which a video task should make its video.

    During a merge, these pictures may not have arrived yet.
    """
    shas = "".join(sha for (sha,) in db.execute(queries("files")["input_pictures"], video))
    return hashlib.blake2b(shas.encode(), digest_size=8).digest()

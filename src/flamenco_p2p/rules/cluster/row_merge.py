"""The rules by which rows of two branches of history are merged; `store/schema` assigns them.

A rule gets a group of columns from both rows, and keeps the greater one in a total order. So
merging is commutative, associative and idempotent, and branches may be merged in any order, in
part, and repeatedly. Each decision must move every group upwards in its order: otherwise merging
an older row would undo the decision. Only resuming an attempt accepts that.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from flamenco_p2p.farm.statuses import AttemptOutcome, TaskState

Row = dict[str, Any]  # SQLite's values by column: integers, text, bytes, null
MergeRule = Callable[[Row, Row], Row]

_REPORTED = {AttemptOutcome.COMPLETED: 0, AttemptOutcome.FAILED: 1, AttemptOutcome.TIMED_OUT: 1}


def greatest(a: Row, b: Row) -> Row:
    """For registers, epochs and latches. The first column decides, so stamps come first."""
    return max(a, b, key=_nulls_first)


def smallest(a: Row, b: Row) -> Row:
    """For values that are the same everywhere, and latches with a time. Null is the greatest."""
    return min(a, b, key=_nulls_last)


def last_written(a: Row, b: Row) -> Row:
    return max(a, b, key=lambda row: (row["stamp"], _nulls_first(row)))


def merge_progress(a: Row, b: Row) -> Row:
    """Keep the task that a person requeued last; then the one done first; then the further one.

    A person's later stop applies unless the task is done. So the result is not always one of the
    two: one branch may have requeued the task, and the other one canceled it later.
    """
    both_done = a["since"] == b["since"] and a["state"] == b["state"] == TaskState.DONE
    if both_done and a["done"] != b["done"]:
        kept = min(a, b, key=lambda row: _nulls_last(row, "done"))
    else:
        kept = max(a, b, key=_progress)
    stopped, stopped_as = max((row["stopped"], row["stopped_as"]) for row in (a, b))
    merged = kept | {"stopped": stopped, "stopped_as": stopped_as}
    if kept["state"] != TaskState.DONE and stopped > kept["since"]:
        merged |= {"state": stopped_as, "done": None, "lost": 0}
    return merged


def _progress(task: Row) -> tuple[Any, ...]:
    is_done = task["state"] == TaskState.DONE
    return task["since"], is_done, _nulls_first(task, "epoch", "state", "done", "lost")


def merge_attempt_end(a: Row, b: Row) -> Row:
    """Keep the completed attempt, then a failed one, the one that ended first, and the open one.

    Only the worker's own branch knows of a result or failure; the other one takes it for silent.
    """
    return min(a, b, key=lambda row: (_REPORTED.get(row["outcome"], 2), _nulls_last(row)))


def merge_attempt_end_by_time(a: Row, b: Row) -> Row:
    """As `merge_attempt_end` before `EARLIER_END`: a failure has no precedence."""
    return min(a, b, key=lambda row: (row["outcome"] != AttemptOutcome.COMPLETED, _nulls_last(row)))


def merge_output(a: Row, b: Row) -> Row:
    """Keep the first attempt of the last epoch."""
    return greatest(a, b) if a["epoch"] != b["epoch"] else smallest(a, b)


def _nulls_first(row: Row, *columns: str) -> list[tuple[bool, Any]]:
    return [(row[column] is not None, row[column]) for column in columns or row]


def _nulls_last(row: Row, *columns: str) -> list[tuple[bool, Any]]:
    return [(row[column] is None, row[column]) for column in columns or row]

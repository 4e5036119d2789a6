"""The rules by which table rows are merged when the parts of a split farm reunite.

`store/schema` assigns the rules to columns. A *branch* is the history of one part.

A rule gets a group of columns from both rows, and keeps the greater group in a total order. So
merging is commutative, associative and idempotent, and branches may be merged in any order, in
part, and repeatedly. Each decision must move every group upwards in its order: otherwise merging an
older row would undo the decision. Only the decision that resumes an attempt takes that risk.
"""

from collections.abc import Callable
from typing import Any

from flamenco_p2p.farm.statuses import AttemptOutcome, TaskState

Row = dict[str, Any]  # A row maps the names of columns to SQLite's values.
MergeRule = Callable[[Row, Row], Row]

_REPORTED = {AttemptOutcome.COMPLETED: 0, AttemptOutcome.FAILED: 1, AttemptOutcome.TIMED_OUT: 1}


def greatest(a: Row, b: Row) -> Row:
    """Keep the greater of two rows; for values where the latest change or highest counter wins.

    The first column decides, so it must be the time stamp if there is one.
    """
    return max(a, b, key=_nulls_first)


def smallest(a: Row, b: Row) -> Row:
    """Keep the smaller of two rows; null counts as the greatest value.

    This suits values that are the same everywhere, and times at which something first happened.
    """
    return min(a, b, key=_nulls_last)


def last_written(a: Row, b: Row) -> Row:
    return max(a, b, key=lambda row: (row["stamp"], _nulls_first(row)))


def merge_progress(a: Row, b: Row) -> Row:
    """Merge the state of a task from two parts of a split farm.

    The row that a person requeued last wins; then the row that was done first; then the row that
    got further. A person's later stop applies unless the task is done. So the result is not always
    one of the two rows: one part may have requeued the task, and the other canceled it later.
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
    """Merge how an attempt has ended: a completion wins, then a failure, then the first end.

    Only the worker's own part of the farm knows of a result or failure; the other part takes the
    worker for silent. An attempt that is still open loses against any end.
    """
    return min(a, b, key=lambda row: (_REPORTED.get(row["outcome"], 2), _nulls_last(row)))


def merge_output(a: Row, b: Row) -> Row:
    """Merge a task's result: keep the first attempt since the task was last requeued."""
    return greatest(a, b) if a["epoch"] != b["epoch"] else smallest(a, b)


def _nulls_first(row: Row, *columns: str) -> list[tuple[bool, Any]]:
    return [(row[column] is not None, row[column]) for column in columns or row]


def _nulls_last(row: Row, *columns: str) -> list[tuple[bool, Any]]:
    return [(row[column] is None, row[column]) for column in columns or row]

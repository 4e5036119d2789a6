"""Merging rows of two branches gives the same row in any order, and if repeated."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from random import Random

import pytest

from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.cluster.row_merge import TABLE_MERGES, Row, TableMerge

WAITING, CANCELED, FAILED, DONE = TaskState

NUMBERS = (0, 1, 2, 3)
TEXTS = ("", "a", "b")
BLOBS = (b"", b"a", b"b")
COUNTS = {
    "epoch", "since", "requeued", "started", "given_up", "complete", "priority", "steps", "state",
    "hlc", "lazy", "can_restart", "blocked", "before_no", "task_no", "lost", "stopped",
}  # fmt: skip
BYTES = {
    "settings", "metadata", "commands", "public_key", "secret_digest", "blenders", "worker_tag",
    "attempt_id", "node_id", "worker_id",
}  # fmt: skip
MAY_BE_MISSING = {
    "deleted_ms", "delete_requested_ms", "worker_tag", "node_id", "ended_ms", "attempt_id",
}  # fmt: skip


@cache
def values_of(column: str) -> Sequence[object]:
    """Return possible values of a column; there are few, so that rows are often partly equal."""
    if column.endswith("_ms") or column in COUNTS:
        values: Sequence[object] = NUMBERS
    elif column.endswith("stamp") or column in BYTES or column == "done":
        values = BLOBS
    elif column == "stopped_as":
        values = (WAITING, CANCELED, FAILED)
    elif column == "outcome":
        values = ("", "completed", "failed", "handed-back")
    else:
        values = TEXTS
    return (*[None] * len(values), *values) if column in MAY_BE_MISSING else values


def any_row(join: TableMerge, random: Random) -> Row:
    """Return a row of a table; all have the same key."""
    values = {column: random.choice(values_of(column)) for column in join.merged_columns}
    if join.table == "tasks" and values["state"] != DONE:
        values["done"] = None
    return (*[b"key"] * len(join.key), *values.values())


@pytest.mark.parametrize("join", TABLE_MERGES.values(), ids=TABLE_MERGES)
def test_merging_does_not_depend_on_order_grouping_or_repetition(join: TableMerge) -> None:
    random = Random(join.table)  # Hypothesis would take ten times as long to draw the values
    for _ in range(500):
        a, b, c = (any_row(join, random) for _ in range(3))
        assert join.merge_rows(a, b) == join.merge_rows(b, a)
        assert join.merge_rows(join.merge_rows(a, b), c) == join.merge_rows(
            a, join.merge_rows(b, c)
        )
        assert join.merge_rows(a, a) == a
        assert join.merge_rows(join.merge_rows(a, b), b) == join.merge_rows(a, b)


def task(
    since: int, state: TaskState, epoch: int, done: bytes | None = None, stopped: int = 0
) -> Row:
    """Return a task's row. `stopped`: when a person ended it."""
    stop = (stopped, CANCELED if stopped else WAITING)
    return (b"job", 1, "name", "type", 50, 10, since, state, epoch, done, 0, *stop, 0, "")


def attempt(ended_ms: int | None, outcome: str) -> Row:
    """Return an attempt's row with this ending."""
    return (b"job", 1, b"attempt", 1, b"worker", 0, ended_ms, outcome)


@pytest.mark.parametrize(
    ("stays", "goes"),
    [
        # a person requeued it: earlier results are void
        (task(2, WAITING, 2), task(1, DONE, 1, b"1")),
        # the farm requeued it: a finished frame stays finished
        (task(1, DONE, 1, b"1"), task(1, WAITING, 2)),
        (task(1, DONE, 1, b"1"), task(1, FAILED, 3)),
        (task(1, DONE, 1, b"1"), task(1, DONE, 2, b"2")),
        (task(1, DONE, 2, b"1"), task(1, DONE, 1, b"1")),
        (task(1, WAITING, 2), task(1, FAILED, 1)),
        (task(1, FAILED, 1), task(1, CANCELED, 1)),
        (task(1, CANCELED, 1), task(1, WAITING, 1)),
    ],
)
def test_the_task_with_more_progress_is_kept(stays: Row, goes: Row) -> None:
    assert TABLE_MERGES["tasks"].merge_rows(stays, goes) == stays
    assert TABLE_MERGES["tasks"].merge_rows(goes, stays) == stays


def test_canceling_a_task_overrides_an_earlier_requeue() -> None:
    requeued, finished = task(5, WAITING, 2), task(1, DONE, 1, b"1")
    canceled = task(1, CANCELED, 1, stopped=7)
    join = TABLE_MERGES["tasks"].merge_rows
    assert join(requeued, canceled) == task(5, CANCELED, 2, stopped=7)
    assert join(task(9, WAITING, 2), canceled)[7] == WAITING  # requeued later
    assert join(finished, canceled)[7] == DONE
    assert join(join(finished, canceled), requeued)[7] == CANCELED
    assert join(join(finished, requeued), canceled)[7] == CANCELED


def test_newer_columns_are_zero_in_older_rows() -> None:
    join = TABLE_MERGES["tasks"]
    old = (b"job", 1, "name", "type", 50, 10, 1, DONE, 1, b"1", 0, 0, "")
    assert join.upgrade_row(old, 1) == task(1, DONE, 1, b"1")
    assert join.columns_in_version(2) == join.columns


@pytest.mark.parametrize(
    ("stays", "goes"),
    [
        (attempt(5, "failed"), attempt(None, "")),
        (attempt(9, "completed"), attempt(5, "handed-back")),
        (attempt(5, "handed-back"), attempt(6, "canceled")),
        (attempt(5, "canceled"), attempt(5, "failed")),
    ],
)
def test_an_attempt_that_has_ended_stays_ended(stays: Row, goes: Row) -> None:
    assert TABLE_MERGES["attempts"].merge_rows(stays, goes) == stays
    assert TABLE_MERGES["attempts"].merge_rows(goes, stays) == stays


def test_each_register_of_a_job_is_merged_separately() -> None:
    columns = TABLE_MERGES["jobs"].columns
    one: dict[str, object] = dict.fromkeys(columns, 0)
    stamps = {"desired_stamp": b"2", "priority_stamp": b"1", "worker_tag_stamp": b"1"}
    one |= stamps | {"desired": "paused", "priority": 10, "worker_tag": None, "settings": b""}
    one |= {"delete_requested_ms": None, "complete": 1}
    other = one | {"desired": "active", "desired_stamp": b"1", "priority": 20}
    other |= {"priority_stamp": b"2", "delete_requested_ms": 7, "complete": 0}
    rows = [tuple(row[column] for column in columns) for row in (one, other)]
    joined = dict(zip(columns, TABLE_MERGES["jobs"].merge_rows(*rows), strict=True))
    assert joined == one | {"priority": 20, "priority_stamp": b"2", "delete_requested_ms": 7}


def test_the_output_of_the_last_epoch_and_its_first_attempt_is_kept() -> None:
    def output(epoch: int, attempt: bytes) -> Row:
        return (b"job", 1, "1.png", epoch, attempt)

    join = TABLE_MERGES["outputs"].merge_rows
    assert join(output(1, b"a"), output(1, b"b")) == output(1, b"a")
    assert join(output(1, b"a"), output(2, b"b")) == output(2, b"b")

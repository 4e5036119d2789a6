"""Merging rows of two branches gives the same row in any order, and if repeated."""

from collections.abc import Sequence
from functools import cache
from random import Random

import pytest

from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.cluster.row_merge import Row
from flamenco_p2p.store.fields import Layout
from tests.unit.store.new_tables import LAYOUTS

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
    elif column == "device":
        values = ("", '{"gpu":true}', '{"features":["A"]}', '{"eevee":true,"features":["B"]}')
    elif column == "chosen_blender":
        values = ("", '{"epoch":9,"major":5,"minor":0,"complete":false}',
                  '{"epoch":10,"major":4,"minor":2,"complete":true}')  # fmt: skip
    elif column == "verdicts":
        values = ("", '[[1,7,1,"","",""]]', '[[1,7,3,"","",""],[2,7,0,"","",""]]')
    elif column == "outcome":
        values = ("", "completed", "failed", "handed-back")
    else:
        values = TEXTS
    return (*[None] * len(values), *values) if column in MAY_BE_MISSING else values


def any_row(join: Layout, random: Random) -> Row:
    """Return a row of a table; all have the same key."""
    values = {column: random.choice(values_of(column)) for column in join.sent}
    if join.table == "tasks" and values["state"] != DONE:
        values["done"] = None
    return values | dict.fromkeys(join.key, b"key")


@pytest.mark.parametrize("join", LAYOUTS.values(), ids=LAYOUTS)
def test_merging_does_not_depend_on_order_grouping_or_repetition(join: Layout) -> None:
    random = Random(join.table)  # Hypothesis would take ten times as long to draw the values
    for _ in range(500):
        a, b, c = (any_row(join, random) for _ in range(3))
        assert join.merge(a, b) == join.merge(b, a)
        assert join.merge(join.merge(a, b), c) == join.merge(a, join.merge(b, c))
        assert join.merge(a, a) == a
        assert join.merge(join.merge(a, b), b) == join.merge(a, b)


def named(table: str, *values: object) -> Row:
    return dict(zip(LAYOUTS[table].sent, values, strict=True))


def task(
    since: int, state: TaskState, epoch: int, done: bytes | None = None, stopped: int = 0
) -> Row:
    """Return a task's row. `stopped`: when a person ended it."""
    stop = (stopped, CANCELED if stopped else WAITING)
    definition = ("name", "type", 50, 10, "", "")
    rest = (0, "", 0, 0, "")
    return named("tasks", b"job", 1, *definition, since, state, epoch, done, 0, *stop, *rest)


def attempt(ended_ms: int | None, outcome: str) -> Row:
    """Return an attempt's row with this ending."""
    start = (1, b"worker", 0, 0, 0, b"")
    return named("attempts", b"job", 1, b"attempt", *start, ended_ms, outcome, "", "", "")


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
    assert LAYOUTS["tasks"].merge(stays, goes) == stays
    assert LAYOUTS["tasks"].merge(goes, stays) == stays


def test_canceling_a_task_overrides_an_earlier_requeue() -> None:
    requeued, finished = task(5, WAITING, 2), task(1, DONE, 1, b"1")
    canceled = task(1, CANCELED, 1, stopped=7)
    join = LAYOUTS["tasks"].merge
    assert join(requeued, canceled) == task(5, CANCELED, 2, stopped=7)
    assert join(task(9, WAITING, 2), canceled)["state"] == WAITING  # requeued later
    assert join(finished, canceled)["state"] == DONE
    assert join(join(finished, canceled), requeued)["state"] == CANCELED
    assert join(join(finished, requeued), canceled)["state"] == CANCELED


@pytest.mark.parametrize(
    ("stays", "goes"),
    [
        (attempt(5, "failed"), attempt(None, "")),
        (attempt(9, "completed"), attempt(5, "handed-back")),
        (attempt(5, "handed-back"), attempt(6, "canceled")),
        (attempt(5, "canceled"), attempt(5, "handed-back")),
        (attempt(9, "timed-out"), attempt(5, "handed-back")),
        (attempt(9, "failed"), attempt(5, "handed-back")),
    ],
)
def test_an_attempt_that_has_ended_stays_ended(stays: Row, goes: Row) -> None:
    assert LAYOUTS["attempts"].merge(stays, goes) == stays
    assert LAYOUTS["attempts"].merge(goes, stays) == stays


def test_each_register_of_a_job_is_merged_separately() -> None:
    columns = LAYOUTS["jobs"].sent
    one: dict[str, object] = dict.fromkeys(columns, 0)
    stamps = {"desired_stamp": b"2", "priority_stamp": b"1", "worker_tag_stamp": b"1"}
    one |= stamps | {"desired": "paused", "priority": 10, "worker_tag": None, "settings": b""}
    one |= {"delete_requested_ms": None, "complete": 1}
    other = one | {"desired": "active", "desired_stamp": b"1", "priority": 20}
    other |= {"priority_stamp": b"2", "delete_requested_ms": 7, "complete": 0}
    joined = LAYOUTS["jobs"].merge(one, other)
    assert joined == one | {"priority": 20, "priority_stamp": b"2", "delete_requested_ms": 7}


def test_the_output_of_the_last_epoch_and_its_first_attempt_is_kept() -> None:
    def output(epoch: int, attempt: bytes) -> Row:
        return named("outputs", b"job", 1, "1.png", epoch, attempt)

    join = LAYOUTS["outputs"].merge
    assert join(output(1, b"a"), output(1, b"b")) == output(1, b"a")
    assert join(output(1, b"a"), output(2, b"b")) == output(2, b"b")

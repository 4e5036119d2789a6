"""Define how rows of two branches of history are merged, for each replicated table.

For each table this is its key, the groups of columns that change together, which of a group's two
values is kept, and the derived columns, which are never merged.

For each group, the greater of two values in a total order is kept. So merging is commutative,
associative and idempotent, and branches may be merged in any order, in part, and repeatedly. Each
decision must move every group upwards in its order: otherwise merging an older row would undo the
decision.

    group        kept                                          why
    fixed        the smaller                                   it is the same everywhere
    register     the one with the greater stamp                people meant the last one
    greatest     the greater                                   epochs, latches
    first        the smaller, null last                        latches with a time
    needs        both together, with the later choice of a     they only grow
                 Blender
    progress     the one requeued by a person last; then done  a finished frame stays finished
                 (the smaller `done`); then a person's later
                 change; then the further one
    ending       completed, then ended, then open              an attempt that ended stays ended
    output       the greater epoch, then the smaller attempt   the first result of a round counts
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Any, Final, NamedTuple

from msgspec import Struct, field, structs

from flamenco_p2p.farm.statuses import AttemptOutcome, TaskState
from flamenco_p2p.rules.jobs.blender_needs import join_stored_needs

Row = tuple[Any, ...]  # SQLite's values: integers, text, bytes, null
MergeFunction = Callable[[Row, Row], Row]


class ColumnGroup(NamedTuple):
    """Columns that change together, and which of two of their values is kept."""

    columns: tuple[str, ...]
    merge: MergeFunction


class TableMerge(Struct, frozen=True, dict=True):
    """How the rows of one table are merged. A row is sent as its `columns`, in that order.

    `derived`: columns that are not sent, as they follow from other rows or from this log.
    `version`: of `columns`; it rises when they change. `later`: columns that were added in a
    later version than the first, with that version and their value in older rows.
    """

    table: str
    key: tuple[str, ...]
    groups: tuple[ColumnGroup, ...] = ()
    derived: tuple[str, ...] = ()
    version: int = 1
    later: Mapping[str, tuple[int, Any]] = field(default_factory=dict)

    @cached_property
    def merged_columns(self) -> tuple[str, ...]:
        """The columns that are merged."""
        return tuple(column for group in self.groups for column in group.columns)

    @cached_property
    def columns(self) -> tuple[str, ...]:
        """The columns that are sent: the key, then those that are merged."""
        return self.key + self.merged_columns

    @cached_property
    def _group_slices(self) -> list[tuple[slice, MergeFunction]]:
        spans, start = [], len(self.key)
        for columns, pick in self.groups:
            spans.append((slice(start, start + len(columns)), pick))
            start += len(columns)
        return spans

    def columns_in_version(self, version: int) -> tuple[str, ...]:
        """Return the columns that rows of a version have."""
        first = {column: since for column, (since, _) in self.later.items()}
        return tuple(column for column in self.columns if first.get(column, 1) <= version)

    def version_until(self, newest: int) -> int:
        """Return the last version, up to `newest`, in which the columns have changed."""
        return max((since for since, _ in self.later.values() if since <= newest), default=1)

    def upgrade_row(self, row: Row, version: int) -> Row:
        """Return a row of an older version as one of this version."""
        values = dict(zip(self.columns_in_version(version), row, strict=True))
        defaults = {column: default for column, (_, default) in self.later.items()}
        return tuple((defaults | values)[column] for column in self.columns)

    def merge_rows(self, a: Row, b: Row) -> Row:
        """Return the merged row of two rows with the same key."""
        if a == b:
            return a
        row = a[: len(self.key)]
        for span, pick in self._group_slices:
            one, other = a[span], b[span]
            row += one if one == other else pick(one, other)
        return row


# --- which of two values is kept


def _nulls_first(values: Row) -> tuple[Any, ...]:
    """Return a sort key in which null is the smallest value."""
    return tuple((value is not None, value) for value in values)


def _nulls_last(values: Row) -> tuple[Any, ...]:
    """Return a sort key in which null is the greatest value."""
    return tuple((value is None, value) for value in values)


def greatest(a: Row, b: Row) -> Row:
    """Return the greater one; the first column decides, so stamps come first."""
    return max(a, b, key=_nulls_first)


def smallest(a: Row, b: Row) -> Row:
    """Return the smaller one; null is greater than any value."""
    return min(a, b, key=_nulls_last)


def last_written(a: Row, b: Row) -> Row:
    """Return the one that was set last; both are (epoch, stamp, value)."""
    return max(a, b, key=lambda values: (values[1], _nulls_first(values)))


def merge_progress(a: Row, b: Row) -> Row:
    """Return the merged progress; both are (since, state, epoch, done, lost, stopped, stopped_as).

    It is not always one of the two: one branch may have requeued the task, and the other one
    canceled it later.
    """
    stop = max(a[5:], b[5:])
    since, state, epoch, *rest = _merge_task_state(a[:5], b[:5])
    if state != TaskState.DONE and stop[0] > since:
        return since, stop[1], epoch, None, 0, *stop
    return since, state, epoch, *rest, *stop


def _merge_task_state(a: Row, b: Row) -> Row:
    if a[0] == b[0] and a[1] == b[1] == TaskState.DONE:
        return (
            greatest(a, b)
            if a[3] == b[3]
            else min(a, b, key=lambda values: _nulls_last(values[3:]))
        )
    return max(
        a, b, key=lambda v: (v[0], v[1] == TaskState.DONE, _nulls_first((v[2], v[1], *v[3:])))
    )


def merge_attempt_end(a: Row, b: Row) -> Row:
    """Return the ending that is kept; both are (ended_ms, outcome, message, completion)."""

    def rank(ending: Row) -> tuple[Any, ...]:
        return ending[1] != AttemptOutcome.COMPLETED, _nulls_last(ending)

    return min(a, b, key=rank)


def merge_output(a: Row, b: Row) -> Row:
    """Return the output that is kept; both are (epoch, attempt_id)."""
    return greatest(a, b) if a[0] != b[0] else smallest(a, b)


def merge_needs(a: Row, b: Row) -> Row:
    """Return everything that a job needs of Blender; both are (blender,)."""
    return (join_stored_needs(a[0], b[0]),)


# --- the tables, in the order in which their rows are applied


def _single_column_groups(*columns: str, pick: MergeFunction = greatest) -> tuple[ColumnGroup, ...]:
    return tuple(ColumnGroup((column,), pick) for column in columns)


_CONDITIONS: Final = {"after_jobs": b"", "not_before": 0, "max_machines": 0, "limits": ""}

_TABLE_MERGES: Final = (
    TableMerge("farms", ("farm_id",), (ColumnGroup(("founded_ms", "name"), smallest),)),
    TableMerge("nodes", ("node_id",), (ColumnGroup(("stamp", "name", "public_key"), greatest),)),
    TableMerge("homes", ("fingerprint",)),
    TableMerge("settings", ("key",), (ColumnGroup(("stamp", "value"), greatest),)),
    TableMerge(
        "worker_tags",
        ("tag_id",),
        (
            ColumnGroup(("stamp", "name", "description"), greatest),
            *_single_column_groups("deleted_ms", pick=smallest),
        ),
    ),
    TableMerge(
        "workers",
        ("worker_id",),
        (
            ColumnGroup(("secret_digest", "platform"), smallest),
            ColumnGroup(
                (
                    "stamp", "name", "address", "software", "task_types", "can_restart",
                    "blenders", "can_fetch", "node_id",
                ),
                greatest,
            ),
            ColumnGroup(("status_stamp", "status"), greatest),
            ColumnGroup(("requested_stamp", "requested", "lazy"), greatest),
            ColumnGroup(("tags_stamp", "tags"), greatest),
            ColumnGroup(("sleep_stamp", "sleep"), greatest),
            *_single_column_groups("deleted_ms", pick=smallest),
            *_single_column_groups("updated_ms"),
        ),
    ),
    TableMerge("removed_jobs", ("job_id",), _single_column_groups("hlc", pick=smallest)),
    TableMerge(
        "jobs",
        ("job_id",),
        (
            ColumnGroup(
                (
                    "created_ms", "name", "type", "settings", "metadata", "submitter_platform",
                    "submitter", "owner", "comment", "time_zone", "shaman_checkout_id",
                ),
                smallest,
            ),
            ColumnGroup(("blender",), merge_needs),
            ColumnGroup(("checkout",), smallest),
            ColumnGroup(("desired_stamp", "desired"), greatest),
            ColumnGroup(("priority_stamp", "priority"), greatest),
            ColumnGroup(("worker_tag_stamp", "worker_tag"), greatest),
            ColumnGroup(("binned_stamp", "binned"), greatest),
            ColumnGroup(("overrides_stamp", "overrides"), greatest),
            *(ColumnGroup((f"{column}_stamp", column), greatest) for column in _CONDITIONS),
            *_single_column_groups("warnings"),
            *_single_column_groups("complete"),
            *_single_column_groups("delete_requested_ms", pick=smallest),
            *_single_column_groups(
                "epoch", "requeued", "started", "given_up", "since", "dismissed"
            ),
            ColumnGroup(("updated_ms", "activity"), greatest),
        ),
        derived=(
            "slices", "arrived", "status", "n_total", "n_ready", "n_active", "n_done", "n_failed",
            "n_canceled", "steps_total", "steps_done",
        ),
        version=3,
        later={
            "overrides": (2, ""), "overrides_stamp": (2, b""), "warnings": (2, ""),
            "dismissed": (3, 0),
            **{column: (3, default) for column, default in _CONDITIONS.items()},
            **{f"{column}_stamp": (3, b"") for column in _CONDITIONS},
        },
    ),
    TableMerge("task_commands", ("job_id", "task_no"), (ColumnGroup(("commands",), smallest),)),
    TableMerge(
        "tasks",
        ("job_id", "task_no"),
        (
            ColumnGroup(("name", "type", "priority", "steps"), smallest),
            ColumnGroup(("since", "state", "epoch", "done", "lost", "stopped", "stopped_as"),
            merge_progress),
            ColumnGroup(("updated_ms", "activity"), greatest),
        ),
        derived=(
            "worker_id", "attempt_id", "touched_ms", "before", "unmet", "failed_at", "ready",
            "away",
        ),
        version=2,
        later={"stopped": (2, 0), "stopped_as": (2, 0)},
    ),
    TableMerge("dependencies", ("job_id", "before_no", "task_no")),
    TableMerge(
        "attempts",
        ("job_id", "task_no", "attempt_id"),
        (
            ColumnGroup(("epoch", "worker_id", "started_ms"), smallest),
            ColumnGroup(("ended_ms", "outcome", "message", "completion"), merge_attempt_end),
        ),
        version=3,
        later={"completion": (3, "")},
    ),
    TableMerge(
        "failures",
        ("job_id", "task_no", "worker_id"),
        (ColumnGroup(("epoch", "task_type"), greatest),),
    ),
    TableMerge(
        "blocks",
        ("job_id", "worker_id", "task_type"),
        (ColumnGroup(("epoch", "stamp", "blocked"), last_written),),
    ),
    TableMerge(
        "outputs",
        ("job_id", "task_no", "path"),
        (ColumnGroup(("epoch", "attempt_id"), merge_output),),
    ),
    TableMerge(
        "results",
        ("job_id", "task_no", "attempt_id", "path"),
        (ColumnGroup(("sha", "size"), smallest),),
    ),
    TableMerge(
        "holdings",
        ("job_id", "task_no", "node_id"),
        (ColumnGroup(("epoch", "stamp", "how"), greatest),),
    ),
    TableMerge(
        "journal",
        ("id",),
        (ColumnGroup(("hlc", "who", "place", "deed", "about", "name", "detail"), smallest),),
    ),
    TableMerge(
        "requests",
        ("request_id",),
        (ColumnGroup(("hlc", "refusal", "problem", "remedy"), smallest),),
    ),
)  # fmt: skip

TABLE_MERGES: Final[dict[str, TableMerge]] = {join.table: join for join in _TABLE_MERGES}

JOB_TABLES: Final = frozenset(
    table
    for table, merge in TABLE_MERGES.items()
    if merge.key[0] == "job_id" and table != "removed_jobs"
)
"""The tables whose rows are deleted with their job."""

LEGACY_TABLE_MERGES: Final[Mapping[str, TableMerge]] = TABLE_MERGES | {
    "blocks": structs.replace(
        TABLE_MERGES["blocks"],
        groups=(ColumnGroup(TABLE_MERGES["blocks"].merged_columns, greatest),),
    )
}
"""Used while members of the farm merge rows this way (`LAST_WRITE_WINS` in store/database)."""

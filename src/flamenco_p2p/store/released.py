"""Reads and writes the forms in which older versions store values that now have their own fields.

    field                       below level 10
    a worker's `is_temporary`   the end of its `software`
    a job's `device` and        more words in the column `blender`:
      `chosen_blender`            "3.4+ gpu >8192 uses:CYCLES,WEBP with:5.0@1"
    a job's `cause`             the sentence in its `activity`; people's requests below level 15
    a task's `repeats_test`     the same

    field                       below level 15, and in rows from then
    a job's `error`             its `activity`
    a job's `notices`           its `warnings`
    an attempt's `cause`        its `message`

While a farm has members with such a version, its rows and its log keep these forms. No other module
reads them. `rules/released_sentences` has the sentences themselves.
"""

import sqlite3
from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any, Final

from msgspec import UNSET, structs

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.decisions import AnyDecision, SetWorkerStatus, SignOnWorker
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.jobs import ChosenBlender, JobSpec
from flamenco_p2p.farm.levels import (
    CAUSES,
    EARLIER_END,
    LAST_WRITE_WINS,
    LATEST_REQUESTS,
    OUTDATED_RESULTS,
    ROLES,
    TYPED_FIELDS,
)
from flamenco_p2p.farm.workers import TEMPORARY_MARK
from flamenco_p2p.rules import released_sentences as sentences
from flamenco_p2p.rules.cluster.row_merge import MergeRule, Row, greatest, merge_attempt_end_by_time
from flamenco_p2p.rules.jobs.blender_needs import join_device_needs, later_choice
from flamenco_p2p.store import task_roles
from flamenco_p2p.store.fields import layout, update_sql
from flamenco_p2p.store.schema import CHOSEN, DEVICE, NOTICE, SERIES, TABLES

_REQUESTS: Final = (Cause.PAUSED, Cause.CANCELED, Cause.MARKED_FAILED, Cause.RESUMED)
_TEST_REPEATED: Final = sentences.SENTENCES[Cause.TEST_REPEATED]
_CONDITIONS: Final = {
    "repeats_test": f"(activity = '{_TEST_REPEATED}')",
    "is_temporary": f"(software LIKE '%{TEMPORARY_MARK}')",
}
# These words stand for the fields of a `DeviceNeed` in the column `blender`, in this order.
_FLAGS: Final = {"gpu": "gpu", "cpu_allowed": "cpu", "eevee": "eevee"}
_VALUES: Final = {"larger_than_mib": ">", "memory_over_mib": "memory>", "platform": "on:"}
_LISTS: Final = {"features": "uses:", "secondary": "also:", "unfit": "not:"}

VIEWS: Final = """
CREATE VIEW made AS
SELECT tasks.job_id, tasks.task_no, tasks.epoch, tasks.away, results.path, results.sha, results.size
  FROM tasks JOIN results ON results.job_id = tasks.job_id AND results.task_no = tasks.task_no
 WHERE tasks.state = 3 AND results.attempt_id = (
       SELECT attempt_id FROM attempts
        WHERE attempts.job_id = tasks.job_id AND attempts.task_no = tasks.task_no
          AND attempts.outcome = 'completed' AND attempts.epoch = tasks.epoch
        ORDER BY ended_ms, attempt_id LIMIT 1);
"""
"""The views that older versions need in the file.

This version never reads them, and level 15 drops them.
"""


def cause_of(activity: str) -> Cause:
    """Return the value of the column `cause` for an older row, which has it only as a sentence."""
    return stored_cause(sentences.read_cause(activity), TYPED_FIELDS)


def stored_cause(cause: Cause, level: int) -> Cause:
    return Cause.OTHER if level < CAUSES and cause in _REQUESTS else cause


def job_cause(stored: Cause, activity: str) -> Cause:
    return stored or (read if (read := sentences.read_cause(activity)) in _REQUESTS else stored)


def attempt_cause(stored: str, message: str, *, has_failed: bool = True) -> Notice:
    return NOTICE.read(stored) or sentences.read_ending(message, has_failed=has_failed)


DECISION_FIELDS: Final[Mapping[type, tuple[str, Callable[[Any], object]]]] = {
    SignOnWorker: ("is_temporary", lambda one: one.software.endswith(TEMPORARY_MARK)),
    jd.FailTask: ("cause", lambda one: cause_of(one.fail_job)),
    **dict.fromkeys(
        (jd.SetDesiredState, jd.FailJob, jd.RequeueTasks, jd.ExtendJob),
        ("cause", lambda one: cause_of(one.activity)),
    ),
}
"""For each type of decision, the field that level 10 added, and how to derive it if it is unset."""

_TEXTS: Final[Mapping[type, str]] = {
    jd.UseSecondAttempt: "why",
    **dict.fromkeys((jd.FailTask, jd.HandBackTasks, SetWorkerStatus), "activity"),
    **dict.fromkeys((jd.SetDesiredState, jd.FailJob, jd.RequeueTasks, jd.ExtendJob), "activity"),
}
"""For each type of decision with a `notice` or a `cause`, the field that says it as a sentence."""


def write_decision(decision: AnyDecision, level: int) -> AnyDecision:
    """Convert a decision to the form that all members of a farm at this level can read."""
    if (text := _TEXTS.get(type(decision))) is not None:
        notice, cause = getattr(decision, "notice", UNSET), getattr(decision, "cause", UNSET)
        changes: dict[str, object] = {"cause": stored_cause(cause, level)} if cause else {}
        code = notice.code if notice else cause or ""
        if not getattr(decision, text) and (notice or code in sentences.SENTENCES):
            worded = notice or Notice(code)
            released = sentences.SENTENCES.get(code) or sentences.error_sentence(worded)
            changes[text] = released if level < CAUSES else str(worded)
        if notice and (level < CAUSES or not code):
            changes["notice"] = UNSET
        if level < EARLIER_END and hasattr(decision, "heard_ms"):
            changes["heard_ms"] = UNSET
        decision = structs.replace(decision, **changes)
    if level < LATEST_REQUESTS and isinstance(decision, jd.RequeueTasks | jd.ExtendJob):
        decision = structs.replace(decision, by_itself=False)
    if level < CAUSES and isinstance(decision, jd.BeginJob):
        return structs.replace(decision, spec=structs.replace(decision.spec, notices=UNSET))
    if level < TYPED_FIELDS and type(decision) in DECISION_FIELDS:
        return structs.replace(decision, **{DECISION_FIELDS[type(decision)][0]: UNSET})
    return decision


def read_decision(decision: AnyDecision, level: int) -> AnyDecision:
    """Fill in the field that level 10 added to a decision, for the types in `DECISION_FIELDS`.

    Decisions without that field also occur at newer levels: in imports, and if they were proposed
    while the level was being raised.
    """
    name, read = DECISION_FIELDS[type(decision)]
    if level >= TYPED_FIELDS and getattr(decision, name) is not UNSET:
        return decision
    return structs.replace(decision, **{name: read(decision)})


def read_row(table: str, row: Row) -> Row:
    """Return the columns that level 10 adds to an older row, or changes in it.

    These columns have the same names as their fields, so the function serves both merged rows and
    rows that are being loaded.
    """
    if table == "tasks":
        return {"repeats_test": int(row["activity"] == _TEST_REPEATED)}
    if table == "workers":
        return {"is_temporary": int(row["software"].endswith(TEMPORARY_MARK))}
    if table != "jobs":
        return {}
    series, device, chosen = parse_needs(row["blender"])
    return {
        "blender": series,
        "device": DEVICE.stored(device),
        "chosen_blender": CHOSEN.stored(chosen),
        "cause": cause_of(row["activity"]).value,
    }


def convert_row(table: str, row: Row, level: int, to_level: int) -> Row:
    """Convert a row of a merge payload to another level. A lower level may lose values."""
    row = layout(TABLES[table], level).defaults | row
    if level < TYPED_FIELDS <= to_level:
        row |= read_row(table, row)
    elif to_level < TYPED_FIELDS <= level and table == "jobs":
        device, chosen = DEVICE.read(row["device"]), CHOSEN.read(row["chosen_blender"])
        row["blender"] = format_needs(row["blender"], device, chosen)
    if table == "jobs" and to_level < CAUSES <= level:
        row["cause"] = stored_cause(Cause(row["cause"]), to_level).value
    return {column: row[column] for column in layout(TABLES[table], to_level).sent}


def migrate(db: sqlite3.Connection) -> None:
    """Fill the columns that level 10 has just added.

    The rows do not count as changed (`mod`). They mean the same as before, so a merge need not send
    them.
    """
    db.execute(f"UPDATE tasks SET repeats_test = 1 WHERE {_CONDITIONS['repeats_test']}")
    for table, columns in (("jobs", ("blender", "activity")), ("workers", ("software",))):
        shape = layout(TABLES[table], TYPED_FIELDS)
        rows = db.execute(f"SELECT {', '.join((*shape.key, *columns))} FROM {table}").fetchall()
        for key, *values in rows:
            changes = read_row(table, dict(zip(columns, values, strict=True)))
            db.execute(update_sql(shape, changes), (*changes.values(), key))


def query_at(level: int, sql: str) -> str:
    """Rewrite a query for tables at this level, which may lack some of the columns that it names.

    The query may name `repeats_test`, `is_temporary`, `tasks.role`, `tasks.frames` and
    `attempts.cause`, and use the part `frame_state` of `sql/shared`.
    """
    if level < CAUSES:
        sql = sql.replace("attempts.cause", "''")
    if level < ROLES:
        sql = sql.replace("tasks.role", task_roles.ROLE).replace("tasks.frames", task_roles.FRAMES)
    # Older tables only say when the overrides were last set, even if that did not change them.
    if level < OUTDATED_RESULTS:
        sql = sql.replace("attempts.overridden_ms <> jobs.overridden_ms", "done < overrides_stamp")
    if level < TYPED_FIELDS:
        for column, condition in _CONDITIONS.items():
            sql = sql.replace(column, condition)
    return sql


def restart_at(level: int, sql: str) -> str:
    """Adapt the query for the tasks of `RestartFrames` to a level.

    Older members find these tasks by their names, and not by their role.
    """
    return sql if level >= ROLES else sql.replace("role = 'frame'", "name GLOB 'render-[0-9]*'")


def merge_rules(table: str, level: int) -> Mapping[str, MergeRule]:
    """Return the merge rules that replace those of `schema` for a table at an older level."""
    if table == "jobs" and level < TYPED_FIELDS:
        return {"blender": lambda a, b: {"blender": join_needs(a["blender"], b["blender"])}}
    if table == "jobs" and OUTDATED_RESULTS <= level < LATEST_REQUESTS:
        time = "overridden_ms"
        return {"overrides_stamp": lambda a, b: greatest(a, b) | {time: max(a[time], b[time])}}
    if table == "attempts" and level < EARLIER_END:
        return {"ended_ms": merge_attempt_end_by_time}
    return {"epoch": greatest} if table == "blocks" and level < LAST_WRITE_WINS else {}


def save_needs(db: sqlite3.Connection, job: JobId, spec: JobSpec) -> None:
    chosen = None if spec.blender is None else spec.blender.chosen
    text = format_needs(SERIES.stored(spec.blender), spec.device, chosen)
    db.execute("UPDATE jobs SET blender = ? WHERE job_id = ?", (text, job))


def format_needs(series: str, device: DeviceNeed, chosen: ChosenBlender | None) -> str:
    needs = {name: value for name, value in structs.asdict(device).items() if value}
    words = [series, *(word for name, word in _FLAGS.items() if name in needs)]
    words += [f"{prefix}{needs[name]}" for name, prefix in _VALUES.items() if name in needs]
    words += [prefix + ",".join(needs[name]) for name, prefix in _LISTS.items() if name in needs]
    if chosen is not None:
        words.append(f"with:{chosen.series}@{chosen.epoch}{'+' * chosen.complete}")
    return " ".join(words)


@lru_cache(256)  # Most jobs have the same few needs.
def parse_needs(text: str) -> tuple[str, DeviceNeed, ChosenBlender | None]:
    series, *words = text.split(" ")

    def after(prefix: str) -> str:
        return next((word.removeprefix(prefix) for word in words if word.startswith(prefix)), "")

    needs: dict[str, Any] = {name: word in words for name, word in _FLAGS.items()}
    for name, prefix in _VALUES.items():
        needs[name] = after(prefix) if name == "platform" else int(after(prefix) or 0)
    for name, prefix in _LISTS.items():
        needs[name] = tuple(filter(None, after(prefix).split(",")))
    chosen = None
    if choice := after("with:"):
        major, minor, epoch = map(int, choice.removesuffix("+").replace("@", ".").split("."))
        chosen = ChosenBlender(epoch=epoch, major=major, minor=minor, complete=choice.endswith("+"))
    return series, DeviceNeed(**needs), chosen


def join_needs(one: str, other: str) -> str:
    series, device, chosen = parse_needs(one)
    its_series, its_device, its_choice = parse_needs(other)
    device, chosen = join_device_needs(device, its_device), later_choice(chosen, its_choice)
    return format_needs(min(series, its_series), device, chosen)

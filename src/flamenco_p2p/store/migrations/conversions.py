"""The steps of the migrations in `formats`, oldest first."""

import sqlite3
from functools import lru_cache
from typing import Any, Final

from msgspec import json

from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.jobs import ChosenBlender
from flamenco_p2p.rules.cluster.row_merge import Row
from flamenco_p2p.rules.jobs.task_roles import derive_role
from flamenco_p2p.store.database import is_invalid_row
from flamenco_p2p.store.migrations import sentences
from flamenco_p2p.store.rows import JobRow
from flamenco_p2p.store.schema import CHOSEN, DEVICE, NOTICE, NOTICES

# --- Format 10: values get columns of their own

# These words stood for the fields of a `DeviceNeed` in a job's column `blender`.
_FLAGS: Final = {"gpu": "gpu", "cpu_allowed": "cpu", "eevee": "eevee"}
_NUMBERS: Final = {"larger_than_mib": ">", "memory_over_mib": "memory>"}
_LISTS: Final = {"features": "uses:", "secondary": "also:", "unfit": "not:"}


def split_needs_and_cause(job: Row) -> Row:
    series, device, chosen = _parse_needs(job["blender"])
    return {
        "blender": series,
        "device": DEVICE.stored(device),
        "chosen_blender": CHOSEN.stored(chosen),
        "cause": sentences.read_cause(job["activity"]).value,
    }


@lru_cache(256)  # Most jobs have the same few needs.
def _parse_needs(text: str) -> tuple[str, DeviceNeed, ChosenBlender | None]:
    """Parse a text such as "3.4+ gpu >8192 uses:CYCLES,WEBP with:5.0@1"."""
    series, *words = text.split(" ")

    def after(prefix: str) -> str:
        return next((word.removeprefix(prefix) for word in words if word.startswith(prefix)), "")

    needs: dict[str, Any] = {name: word in words for name, word in _FLAGS.items()}
    for name, prefix in _NUMBERS.items():
        needs[name] = int(after(prefix) or 0)
    for name, prefix in _LISTS.items():
        needs[name] = tuple(filter(None, after(prefix).split(",")))
    chosen = None
    if choice := after("with:"):
        major, minor, epoch = map(int, choice.removesuffix("+").replace("@", ".").split("."))
        chosen = ChosenBlender(epoch=epoch, major=major, minor=minor, complete=choice.endswith("+"))
    return series, DeviceNeed(platform=after("on:"), **needs), chosen


def mark_repeated_test(task: Row) -> Row:
    return {"repeats_test": int(sentences.read_cause(task["activity"]) is Cause.TEST_REPEATED)}


def mark_temporary(worker: Row) -> Row:
    return {"is_temporary": int(sentences.is_temporary(worker["software"]))}


# --- Format 15: tasks have a role and frames, and jobs count their frames

_DERIVE_ROLES: Final = """
UPDATE tasks SET role = derived_role(jobs.type, tasks.name, commands),
                 frames = derived_frames(jobs.type, tasks.name, commands)
  FROM jobs JOIN task_commands USING (job_id)
 WHERE tasks.job_id = jobs.job_id AND tasks.task_no = task_commands.task_no
"""


def derive_roles_and_counts(db: sqlite3.Connection) -> None:
    db.create_function("derived_role", 3, lambda *task: derive_role(*task)[0].value)
    db.create_function("derived_frames", 3, lambda *task: derive_role(*task)[1])
    db.execute(_DERIVE_ROLES)
    for (job_id,) in db.execute("SELECT job_id FROM jobs").fetchall():
        try:
            if (job := JobRow.load_complete(db, job_id)) is not None:
                job.status = job.derive_status()
                job.save(db)  # Saving counts the job's frames.
        except Exception as error:
            if not is_invalid_row(error):
                raise


# --- Format 17: version numbers are stored

_NUMBER_VERSIONS: Final = """
UPDATE jobs SET version = counted.number
  FROM (SELECT job_id, row_number() OVER (shot ORDER BY created_ms, job_id) AS number,
               count(*) OVER shot AS versions
          FROM jobs WHERE complete = 1
        WINDOW shot AS (
               PARTITION BY name, coalesce(json_extract(CAST(metadata AS TEXT), '$.project'), ''))
       ) AS counted
 WHERE jobs.job_id = counted.job_id AND versions > 1
"""


def number_versions(db: sqlite3.Connection) -> None:
    """Give jobs the numbers that older versions have counted whenever they showed them."""
    db.execute(_NUMBER_VERSIONS)


# --- Format 19: no reader parses sentences. Tables from format 15 on have the columns for their
# facts, but left them empty in older rows and for older workers.

_FAILURES: Final = (Cause.FAILED_TASK, Cause.SCENE)
# After a merge, a failed job's activity may tell of a pause in a branch in which it had not failed.
_PAUSES: Final = (Cause.PAUSED, Cause.AWAITED_JOB_DELETED)


def parse_job_texts(job: Row) -> Row:
    activity = job["activity"]
    cause = Cause(job["cause"]) or sentences.read_request(activity)
    changes: Row = {"cause": cause.value}
    has_failed = job["given_up"] >= job["since"] or cause in _FAILURES
    if has_failed and activity and not job["error"] and cause not in _PAUSES:
        changes["error"] = NOTICE.stored(sentences.read_error(activity))
    if job.get("warnings") and not NOTICES.read(job["notices"]):
        warnings = json.decode(job["warnings"], type=list[str])
        changes["notices"] = NOTICES.stored(tuple(map(sentences.read_warning, warnings)))
    return changes


def parse_attempt_message(attempt: Row) -> Row:
    message, changes = attempt["message"], {}
    if not attempt["cause"]:
        has_failed = attempt["outcome"] in ("failed", "timed-out")
        cause = sentences.read_error(message) if has_failed else sentences.read_ending(message)
        changes["cause"] = NOTICE.stored(cause)
    stored = json.decode(attempt["completion"]) if attempt["completion"] else None
    completion = sentences.read_completion(stored, message)
    if stored is not None or completion != Completion():
        changes["completion"] = json.encode(completion).decode()
    return changes


def parse_journal_detail(entry: Row) -> Row:
    deed, detail = sentences.read_deed(entry["deed"], entry["detail"])
    return {"deed": deed, "detail": detail}

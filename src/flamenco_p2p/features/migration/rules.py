"""Convert between Flamenco's database rows and configuration, and the farm's records.

A damaged row raises `ValueError`, whose text is the end of a sentence about the row. Older versions
of Flamenco lack some columns.
"""

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, Final

import msgspec
from msgspec import Struct, structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm.ids import format_id, new_job_id, parse_id
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.rules.jobs.rerendering import number_ranges
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.settings.farm_settings import (
    MQTT_BROKER,
    MQTT_PASSWORD,
    SETTINGS,
    VARIABLES_PREFIX,
    encode_value,
)
from flamenco_p2p.rules.settings.flamenco_configuration import PLATFORMS
from flamenco_p2p.rules.settings.validation import SettingKind
from flamenco_p2p.rules.settings.variables import ALL, JOBS_VARIABLE, parse_variable
from flamenco_p2p.wire import migration as wire
from flamenco_p2p.wire.jobs import Job, JobConditions
from flamenco_p2p.wire.json import BadBody
from flamenco_p2p.wire.workers import Worker, WorkerSleepSchedule, parse_sleep_schedule

MAX_STEP_BYTES: Final = 250 * 1024  # the API takes 256 KiB
_MAX_ACTIVITY: Final = 1000
_ENDED: Final = (TaskStatus.COMPLETED, TaskStatus.FAILED, TaskStatus.CANCELED)
_TIME: Final = re.compile(
    r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)(\.\d{1,6})?\d* ?([+-]\d\d:?\d\d)?"
)
_AT_REST: Final = {"active": "queued", "pause-requested": "paused"}
_YES: Final = ("true", "yes", "on", "y")
_NO: Final = ("false", "no", "off", "n")
_MQTT_ENABLED: Final = "mqtt.client.enabled"
_NOT_SETTINGS: Final = ("_meta.version", "database", "listen", "local_manager_storage_path")

Row = Mapping[str, Any]
ExportedRow = dict[str, object]


def row_id(row: Row) -> str:
    if (raw := parse_id(text(row, "uuid"))) is None:
        raise ValueError("its uuid is not one")
    return format_id(raw)


def job_id(row: Row) -> str:
    """Return a job's id in the farm: the same at each import, and its own if it was exported.

    Ids of the farm sort by age and leave room for the numbers of tasks; Flamenco's do neither.
    """
    if (old := row_id(row)).endswith("000000"):
        return old
    return format_id(new_job_id(_created_ms(row), hashlib.sha256(old.encode()).digest()))


def read_job(row: Row, tag_id: str) -> wire.MovedJob:
    return _convert(
        {
            "name": text(row, "name"), "type": text(row, "job_type"),
            "priority": row.get("priority"), "status": row.get("status"),
            "activity": text(row, "activity")[:_MAX_ACTIVITY], "created_ms": _created_ms(row),
            "settings": _json(row, "settings") or {}, "metadata": _json(row, "metadata") or {},
            "worker_tag": tag_id, "shaman_checkout_id": text(row, "storage_shaman_checkout_id"),
        },
        wire.MovedJob,
    )  # fmt: skip


def read_tasks(
    job: wire.MovedJob, rows: Sequence[Row], dependencies: Sequence[Row]
) -> list[wire.MovedTask]:
    """Return the tasks of a job, each after those that it waits for."""
    waits_for: dict[int, set[int]] = {row["id"]: set() for row in rows}
    for one in dependencies:
        if one["dependency_id"] not in waits_for:
            raise ValueError(f"its task in row {one['task_id']} waits for one that is missing")
        waits_for[one["task_id"]].add(one["dependency_id"])
    places = {place for row in rows if isinstance(place := row.get("index_in_job"), int)}
    if places and max(places) - min(places) >= len(rows):
        raise ValueError("some of its tasks are missing")
    by_id = {row["id"]: row for row in rows}
    ordered = [by_id[id_] for id_ in wire.in_order(waits_for)]
    numbers = {row["id"]: number for number, row in enumerate(ordered, 1)}
    tasks = []
    for row in ordered:
        ranges = number_ranges(numbers[one] for one in waits_for[row["id"]])
        try:
            task = _read_task(row, numbers[row["id"]], ranges)
        except ValueError as error:
            raise ValueError(
                f"in its task “{text(row, 'name')}” (row {row['id']} of tasks), {error}"
            ) from None
        tasks.append(structs.replace(task, status=_status_in(job.status, task.status)))
    return tasks


def _read_task(row: Row, number: int, waits_for: list[tuple[int, int]]) -> wire.MovedTask:
    commands = _json(row, "commands") or []
    if isinstance(commands, list):  # Go writes null for nothing
        commands = [
            one | {"parameters": one.get("parameters") or {}} if isinstance(one, dict) else one
            for one in commands
        ]
    return _convert(
        {
            "number": number, "name": text(row, "name"), "type": text(row, "type"),
            "priority": row.get("priority"), "status": row.get("status"), "commands": commands,
            "activity": text(row, "activity")[:_MAX_ACTIVITY], "waits_for": waits_for,
        },
        wire.MovedTask,
    )  # fmt: skip


def _status_in(job: JobStatus, task: TaskStatus) -> TaskStatus:
    """Return a task's own status, apart from what its job's status makes of it."""
    if job is JobStatus.COMPLETED:
        return TaskStatus.COMPLETED  # people can say so of a job that has other tasks
    is_stopped = job in (JobStatus.CANCELED, JobStatus.CANCEL_REQUESTED, JobStatus.FAILED)
    if (is_stopped and task is TaskStatus.CANCELED) or (
        job is JobStatus.REQUEUEING and task is not TaskStatus.COMPLETED
    ):
        return TaskStatus.QUEUED
    return task


def import_steps(job: wire.MovedJob, tasks: Sequence[wire.MovedTask]) -> list[wire.JobImportStep]:
    """Return the requests that import a job; a small one needs only one."""
    room = MAX_STEP_BYTES - _size(job)
    if room < 0:
        raise ValueError("its settings are too large")
    outcomes = [
        wire.TaskOutcome(number=task.number, status=task.status, activity=task.activity)
        for task in tasks
        if task.status in _ENDED
    ]
    slices = [*_pages(tasks, room)] or [[]]
    steps = [wire.JobImportStep(job=job, slice=no, tasks=page) for no, page in enumerate(slices, 1)]
    if len(outcomes) <= wire.MAX_TASKS_AT_ONCE and _size(slices[-1]) + _size(outcomes) <= room:
        steps[-1] = structs.replace(steps[-1], outcomes=outcomes)
    else:
        steps += (wire.JobImportStep(job=job, outcomes=page) for page in _pages(outcomes, room))
    return [*steps[:-1], structs.replace(steps[-1], task_count=len(tasks))]


def _pages[T](items: Sequence[T], room: int) -> Iterator[list[T]]:
    page: list[T] = []
    used = 0
    for item in items:
        if (size := _size(item) + 1) > room:
            raise ValueError("one of its tasks is too large")
        if used + size > room or len(page) == wire.MAX_TASKS_AT_ONCE:
            yield page
            page, used = [], 0
        page.append(item)
        used += size
    if page:
        yield page


def _size(value: object) -> int:
    return len(msgspec.json.encode(value))


def read_worker(
    row: Row, tags: Sequence[str], schedule: WorkerSleepSchedule | None
) -> wire.MovedWorker:
    """Return a worker. `tags`: their ids in the farm."""
    return wire.MovedWorker(
        id=row_id(row), name=text(row, "name"), platform=text(row, "platform"),
        address=text(row, "address"), tags=tuple(tags), sleep_schedule=schedule,
        task_types=tuple(filter(None, text(row, "supported_task_types").split(","))),
    )  # fmt: skip


def read_schedule(row: Row) -> WorkerSleepSchedule:
    schedule = WorkerSleepSchedule(
        is_active=row.get("is_active") in (1, "true"), days_of_week=text(row, "days_of_week"),
        start_time=text(row, "start_time"), end_time=text(row, "end_time"),
    )  # fmt: skip
    try:
        parse_sleep_schedule(msgspec.json.encode(schedule))
    except BadBody as error:
        raise ValueError(error.problem.rstrip(".")) from None
    return schedule


def text(row: Row, column: str) -> str:
    value = row.get(column)
    if isinstance(value, bytes):
        return value.decode("utf-8", "replace")
    return "" if value is None else str(value)


def _json(row: Row, column: str) -> Any:
    try:
        return msgspec.json.decode(text(row, column) if row.get(column) is not None else "null")
    except msgspec.DecodeError, RecursionError:
        raise ValueError(f"the column {column} is not JSON") from None


def _convert[T](fields: dict[str, Any], kind: type[T]) -> T:
    try:
        return msgspec.convert(fields, kind)
    except msgspec.ValidationError as error:
        reason, _, place = str(error).partition(" - at `$.")
        raise ValueError(f"{place.rstrip('`')} is invalid ({reason})") from None


def _created_ms(row: Row) -> int:
    """Read a time as Go or SQLite writes it."""
    found = _TIME.match(text(row, "created_at"))
    try:
        written = "" if found is None else "{}T{}{}{}".format(*found.groups(""))
        instant = datetime.fromisoformat(written)
    except ValueError:
        raise ValueError("created_at is not a time") from None
    whole = instant.replace(microsecond=0, tzinfo=instant.tzinfo or UTC)
    return max(1, int(whole.timestamp()) * 1000 + instant.microsecond // 1000)


def go_time(instant: datetime) -> str:
    """Return a time as Flamenco's database has it."""
    utc = instant.astimezone(UTC)
    return f"{utc:%Y-%m-%d %H:%M:%S}{f'.{utc.microsecond:06}'.rstrip('0').rstrip('.')} +0000 UTC"


def can_leave(job: Job) -> bool:
    """Return whether a job is of use in Flamenco: it is history, or its paths are real ones."""
    return job.status in ENDED_STATUSES or not (job.storage and job.storage.files)


def job_losses(job: Job, tasks: Sequence[wire.MovedTask]) -> list[str]:
    """Return what Flamenco would do differently with the rest of a job, as ends of sentences."""
    if job.status in ENDED_STATUSES:
        return []
    losses = ["will render without its overrides"] if job.overrides else []
    if any(task.type == "pause" and task.status is not TaskStatus.COMPLETED for task in tasks):
        losses.append("waits after its test frames until you mark its pause task as completed")
    if job.conditions and (job.conditions.max_machines or job.conditions.limits):
        losses.append("will use any number of machines")
    return losses


def awaited_by(job: Job, jobs: Mapping[str, Job], now: datetime) -> list[str]:
    """Return the jobs and the time that a job still waits for. `jobs`: all of them, by id."""
    if job.status in ENDED_STATUSES:
        return []
    conditions = job.conditions or JobConditions()
    earlier = [jobs.get(one.job_id) for one in conditions.after or ()]
    awaited = [f"“{one.name}”" for one in earlier if one and one.status != JobStatus.COMPLETED]
    if None in earlier and job.summary.is_held_up:
        awaited.append("a deleted job")
    if (text := conditions.not_before) and (start := datetime.fromisoformat(text)) > now:
        awaited.append(f"{start.astimezone(now.tzinfo):%Y-%m-%d %H:%M %Z}")
    return awaited


def paused(tasks: Sequence[wire.MovedTask]) -> list[wire.MovedTask]:
    return [
        structs.replace(one, status=TaskStatus.PAUSED) if one.status is TaskStatus.QUEUED else one
        for one in tasks
    ]


def job_row(job: Job, tasks: Sequence[wire.MovedTask], tag: int | None) -> ExportedRow:
    """Return the row of a job. `tag`: the row of its tag."""
    return _times(job) | {
        "uuid": job.id, "name": job.name, "job_type": job.type,
        "priority": job.priority, "status": _AT_REST.get(job.status, str(job.status)),
        "activity": job.activity, "settings": bytes(job.settings),
        "metadata": msgspec.json.encode(job.metadata), "worker_tag_id": tag,
        "storage_shaman_checkout_id": job.storage.shaman_checkout_id if job.storage else "",
        "steps_completed": sum(map(_steps_done, tasks)),
        "steps_total": sum(task.steps for task in tasks),
    }  # fmt: skip


def task_row(job: Job, row: int, task: wire.MovedTask, index: int) -> ExportedRow:
    """Return the row of a task. `row`: that of its job. `index`: its place in the job, from 1."""
    return _times(job) | {
        "uuid": f"{job.id[:-6]}{task.number:06x}", "name": task.name, "type": task.type,
        "job_id": row, "index_in_job": index, "priority": task.priority,
        "status": task.status.value, "commands": msgspec.json.encode(task.commands),
        "activity": task.activity, "steps_completed": _steps_done(task), "steps_total": task.steps,
    }  # fmt: skip


def worker_row(worker: Worker, now: str) -> ExportedRow:
    """Return the row of a worker, without a password: it has to register anew."""
    return {
        "created_at": now, "uuid": worker.id, "name": worker.name, "status": "offline",
        "address": worker.ip_address, "platform": worker.platform,
        "supported_task_types": ",".join(worker.supported_task_types),
    }  # fmt: skip


def schedule_row(schedule: WorkerSleepSchedule, worker: int, now: str) -> ExportedRow:
    """Return the row of a sleep schedule. `worker`: the row of its worker."""
    columns = ("is_active", "days_of_week", "start_time", "end_time")
    values = {name: getattr(schedule, name) for name in columns}
    return {"created_at": now, "worker_id": worker, **values}


def _times(job: Job) -> ExportedRow:
    created, updated = map(datetime.fromisoformat, (job.created, job.updated))
    return {"created_at": go_time(created), "updated_at": go_time(updated)}


def _steps_done(task: wire.MovedTask) -> int:
    return task.steps if task.status is TaskStatus.COMPLETED else 0


class SettingChanges(Struct):
    """`values`: what differs, by key. `invalid`, `warnings`: sentences. `unknown`: keys."""

    values: dict[str, object] = {}
    unchanged: int = 0
    invalid: list[str] = []
    warnings: list[str] = []
    unknown: list[str] = []


def flatten(file: Mapping[Any, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the file's values by the keys of the farm's settings."""
    for name, value in file.items():
        if prefix == VARIABLES_PREFIX:
            yield f"{prefix}{normalize_name(str(name))}", value
        elif isinstance(value, dict):
            yield from flatten(value, f"{prefix}{name}.")
        elif value not in (None, []):
            yield f"{prefix}{name}", value


def setting_changes(
    file: Mapping[Any, Any], farm: Mapping[str, Any], *, has_password: bool
) -> SettingChanges:
    """Compare a file with the farm's, which never shows its MQTT password.

    The file's values are texts: Flamenco reads `value: 010` or `value: no` as they are written.
    """
    present, changes = dict(flatten(farm)), SettingChanges()
    given = dict(flatten(file))
    if given.get(MQTT_BROKER):  # versions without the switch use any broker
        given.setdefault(_MQTT_ENABLED, "true")
    for key, written in given.items():
        is_variable = key.startswith(VARIABLES_PREFIX)
        if key in _NOT_SETTINGS or key == VARIABLES_PREFIX + JOBS_VARIABLE:
            continue
        if not is_variable and (key not in SETTINGS or SETTINGS[key].is_extension):
            changes.unknown.append(key)
            continue
        value = _variable(written) if is_variable else _typed(SETTINGS[key].kind, written)
        try:
            stored = encode_value(key, value)
        except Refused as error:
            changes.invalid.append(str(error))
            continue
        if is_variable:
            changes.warnings += _unknown_platforms(key.removeprefix(VARIABLES_PREFIX), value)
        if key in present and stored == encode_value(key, present[key]):
            changes.unchanged += 1
        else:
            changes.values[key] = value
    if has_password and MQTT_BROKER not in changes.values:
        changes.values.pop(MQTT_PASSWORD, None)
    return changes


def _unknown_platforms(name: str, value: object) -> Iterator[str]:
    named = {platform for one in parse_variable(name, value).values for platform in one.platforms}
    for platform in sorted(named - {*PLATFORMS, ALL}):
        yield (
            f"The variable {{{name}}} has a value for “{platform}”, which no node uses. "
            f"The platforms are {', '.join(PLATFORMS)} and {ALL}."
        )


def _typed(kind: SettingKind, value: object) -> object:
    if not isinstance(value, str):
        return value
    if kind is SettingKind.FLAG and value.lower() in _YES + _NO:
        return value.lower() in _YES
    if kind is SettingKind.COUNT and value.isascii() and value.isdecimal() and len(value) < 10:
        return int(value)
    return "0s" if kind is SettingKind.DURATION and value == "0" else value


def _variable(written: object) -> object:
    """Return a variable without what Flamenco ignores or tolerates."""
    if not isinstance(written, dict) or not isinstance(written.get("values"), list):
        return written
    values = []
    for one in written["values"]:
        if not isinstance(one, dict):
            return written
        given: dict[str, Any] = {"value": ""}
        given |= {key: value for key, value in one.items() if value}
        if "platform" in given and isinstance(platforms := given.get("platforms"), list):
            given["platforms"] = [*platforms, given.pop("platform")]
        values.append(given)
    is_twoway = _typed(SettingKind.FLAG, written.get("is_twoway") or False)
    return {"values": values, "is_twoway": is_twoway}

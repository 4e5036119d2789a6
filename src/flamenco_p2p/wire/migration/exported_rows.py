"""Converts the farm's jobs, tasks and workers, as the API shows them, to Flamenco's rows."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.wire.migration.records import MovedTask

_AT_REST: Final = {"active": "queued", "pause-requested": "paused"}
_ENDED: Final = ("completed", "failed", "canceled")

AnyJson = Mapping[str, Any]
Row = dict[str, object]


def go_time(instant: datetime) -> str:
    """Return a time as Flamenco's database has it."""
    utc = instant.astimezone(UTC)
    return f"{utc:%Y-%m-%d %H:%M:%S}{f'.{utc.microsecond:06}'.rstrip('0').rstrip('.')} +0000 UTC"


def has_copied_files(job: AnyJson) -> bool:
    """Return whether a job's paths mean something only in this farm."""
    return "files" in job.get("storage", {})


def can_leave(job: AnyJson) -> bool:
    """Return whether a job is of use in Flamenco: it can run there, or it is history."""
    return job["status"] in _ENDED or not has_copied_files(job)


def job_losses(job: AnyJson, tasks: Sequence[MovedTask]) -> list[str]:
    """Return what Flamenco would do differently with the rest of a job, as ends of sentences."""
    if job["status"] in _ENDED:
        return []
    losses = ["will render without its overrides"] if job.get("overrides") else []
    if any(task.type == "pause" and task.status is not TaskStatus.COMPLETED for task in tasks):
        losses.append("waits after its test frames until you mark its pause task as completed")
    conditions = job.get("conditions", {})
    if conditions.get("max_machines") or conditions.get("limits"):
        losses.append("will use any number of machines")
    return losses


def awaited_by(job: AnyJson, jobs: Mapping[str, AnyJson], now: datetime) -> list[str]:
    """Return the jobs and the time that a job still waits for. `jobs`: all of them, by id."""
    if job["status"] in _ENDED:
        return []
    conditions = job.get("conditions", {})
    earlier = [jobs.get(link["job_id"]) for link in conditions.get("after", ())]
    awaited = [f"“{one['name']}”" for one in earlier if one and one["status"] != "completed"]
    if None in earlier and job.get("summary", {}).get("is_held_up"):
        awaited.append("a deleted job")
    if (text := conditions.get("not_before")) and (start := datetime.fromisoformat(text)) > now:
        awaited.append(f"{start.astimezone(now.tzinfo):%Y-%m-%d %H:%M %Z}")
    return awaited


def paused(tasks: Sequence[MovedTask]) -> list[MovedTask]:
    """Return tasks as a paused job has them."""
    return [
        replace(task, status=TaskStatus.PAUSED) if task.status is TaskStatus.QUEUED else task
        for task in tasks
    ]


def job_row(job: AnyJson, tasks: Sequence[MovedTask], tag: int | None) -> Row:
    """Return the row of a job. `tag`: the row of its tag."""
    return _times(job) | {
        "uuid": job["id"], "name": job["name"], "job_type": job["type"],
        "priority": job["priority"], "status": _AT_REST.get(job["status"], job["status"]),
        "activity": job["activity"], "settings": msgspec.json.encode(job["settings"]),
        "metadata": msgspec.json.encode(job["metadata"]), "worker_tag_id": tag,
        "storage_shaman_checkout_id": job.get("storage", {}).get("shaman_checkout_id", ""),
        "steps_completed": sum(map(_steps_done, tasks)),
        "steps_total": sum(task.steps for task in tasks),
    }  # fmt: skip


def task_row(job: AnyJson, row: int, task: MovedTask, index: int) -> Row:
    """Return the row of a task. `row`: that of its job. `index`: its place in the job, from 1."""
    return _times(job) | {
        "uuid": f"{job['id'][:-6]}{task.number:06x}", "name": task.name, "type": task.type,
        "job_id": row, "index_in_job": index, "priority": task.priority,
        "status": task.status.value, "commands": msgspec.json.encode(task.commands),
        "activity": task.activity, "steps_completed": _steps_done(task), "steps_total": task.steps,
    }  # fmt: skip


def worker_row(worker: AnyJson, now: str) -> Row:
    """Return the row of a worker, without a password: it has to register anew."""
    return {
        "created_at": now, "uuid": worker["id"], "name": worker["name"], "status": "offline",
        "address": worker["ip_address"], "platform": worker["platform"],
        "supported_task_types": ",".join(worker["supported_task_types"]),
    }  # fmt: skip


def schedule_row(schedule: AnyJson, worker: int, now: str) -> Row:
    """Return the row of a sleep schedule. `worker`: the row of its worker."""
    columns = ("is_active", "days_of_week", "start_time", "end_time")
    return {"created_at": now, "worker_id": worker} | {name: schedule[name] for name in columns}


def _times(job: AnyJson) -> Row:
    return {
        f"{name}_at": go_time(datetime.fromisoformat(job[name])) for name in ("created", "updated")
    }


def _steps_done(task: MovedTask) -> int:
    return task.steps if task.status is TaskStatus.COMPLETED else 0

"""The farm's events as clients receive them: topic, name and JSON.

Topics and payloads are Flamenco's. A browser's event source listens for the name.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Literal, NamedTuple

from msgspec import UNSET, Struct, UnsetType, json

from flamenco_p2p.farm import events as farm
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id, format_task_id
from flamenco_p2p.farm.statuses import FarmStatus, JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.wire.files.artifact_urls import JobLastRenderedImageInfo, render_last_rendered
from flamenco_p2p.wire.json import Timestamp, rfc3339
from flamenco_p2p.wire.workers.workers import (
    WorkerStatusChangeRequest,
    render_status_request,
    visible_status,
)

WorkerName = Callable[[WorkerId], str | None]
LastSeen = Callable[[WorkerId], int | None]

JOBS: Final = "/jobs"
WORKERS: Final = "/workers"
WORKER_TAGS: Final = "/workertags"
STATUS: Final = "/status"
LIFE_CYCLE: Final = "/lifecycle"
LAST_RENDERED: Final = "/last-rendered"


class Message(NamedTuple):
    """An event for all clients that follow `topic`. `payload`: one line of JSON."""

    topic: str
    name: str
    payload: bytes


class EventJobUpdate(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A job was created or has changed. `refresh_tasks`: fetch its tasks again."""

    id: str
    name: str
    updated: Timestamp
    status: JobStatus
    type: str
    priority: int
    refresh_tasks: bool
    steps_completed: int
    steps_total: int
    previous_status: JobStatus | UnsetType = UNSET
    delete_requested_at: Timestamp | UnsetType = UNSET


class EventJobRemoved(Struct, frozen=True, kw_only=True):
    """A job was deleted. Clients expect all fields; only `id` and `was_deleted` have a meaning."""

    id: str
    was_deleted: bool = True
    updated: Timestamp = "0001-01-01T00:00:00Z"
    status: str = ""
    type: str = ""
    priority: int = 0
    refresh_tasks: bool = False
    steps_completed: int = 0
    steps_total: int = 0


class AssignedWorker(Struct, frozen=True, kw_only=True):
    """The worker to which a task is assigned."""

    name: str
    uuid: str


class EventTaskUpdate(Struct, frozen=True, kw_only=True):
    """A task has changed."""

    id: str
    job_id: str
    name: str
    updated: Timestamp
    status: TaskStatus
    activity: str
    steps_completed: int
    steps_total: int
    previous_status: TaskStatus | UnsetType = UNSET
    worker: AssignedWorker | UnsetType = UNSET


class EventTaskLogUpdate(Struct, frozen=True, kw_only=True):
    """Text was added to a task's log."""

    task_id: str
    log: str


class EventLastRenderedUpdate(Struct, frozen=True, kw_only=True):
    """A job has a new preview picture."""

    job_id: str
    thumbnail: JobLastRenderedImageInfo


class EventWorkerUpdate(Struct, frozen=True, kw_only=True):
    """A worker was added, has changed, or was deleted."""

    id: str
    name: str
    updated: Timestamp
    status: WorkerStatus
    version: str
    can_restart: bool
    last_seen: Timestamp | UnsetType = UNSET
    previous_status: WorkerStatus | UnsetType = UNSET
    status_change: WorkerStatusChangeRequest | UnsetType = UNSET
    deleted_at: Timestamp | UnsetType = UNSET


class ChangedTag(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A worker tag. A deleted one has no description."""

    id: str
    name: str
    description: str | UnsetType = UNSET


class EventWorkerTagUpdate(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A worker tag was added, has changed, or was deleted."""

    tag: ChangedTag
    was_deleted: bool = False


class EventFarmStatus(Struct, frozen=True, kw_only=True):
    """The status of the farm has changed."""

    status: FarmStatus


class EventLifeCycle(Struct, frozen=True, kw_only=True):
    """This node is starting or stopping."""

    type: Literal["manager-startup", "manager-shutdown"]


def task_topic(job: JobId) -> str:
    """Return the topic for events about a job's tasks."""
    return f"{JOBS}/{format_id(job)}"


def render_event(
    event: farm.Event, worker_name: WorkerName, last_seen: LastSeen = lambda _: None
) -> tuple[Message, ...]:
    """Return an event's messages for clients; none if the event only concerns this process.

    `last_seen` returns when a worker was last heard of, in milliseconds; None if unknown.
    """
    match event:
        case farm.JobChanged():
            return (_message(JOBS, "jobs", _job(event)),)
        case farm.JobRemoved():
            return (_message(JOBS, "jobs", EventJobRemoved(id=format_id(event.job))),)
        case farm.TaskChanged():
            return (_message(task_topic(event.key.job), "task", _task(event, worker_name)),)
        case farm.TaskLogged():
            task_id = format_task_id(event.key)
            logged = EventTaskLogUpdate(task_id=task_id, log=event.text)
            return (_message(f"/tasklog/{task_id}", "tasklog", logged),)
        case farm.WorkerChanged():
            return (_message(WORKERS, "workers", _worker(event, last_seen)),)
        case farm.TagChanged():
            return (_message(WORKER_TAGS, "workertags", _tag(event)),)
        case farm.LastRendered():
            rendered = EventLastRenderedUpdate(
                job_id=format_id(event.job), thumbnail=render_last_rendered(event.job)
            )
            of_job = _message(f"{task_topic(event.job)}/last-rendered", "last-rendered", rendered)
            return (of_job, of_job._replace(topic=LAST_RENDERED))
        case farm.FarmStatusChanged():
            return (_message(STATUS, "status", EventFarmStatus(status=event.status)),)
        case farm.LifeCycle():
            life_cycle = EventLifeCycle(
                type="manager-startup" if event.starting else "manager-shutdown"
            )
            return (_message(LIFE_CYCLE, "lifecycle", life_cycle),)
        case _:
            return _no_message(event)


def _no_message(
    _: farm.TasksReady
    | farm.TaskLeaseChanged
    | farm.FarmIdAdded
    | farm.NodeChanged
    | farm.TrustedNetworkAdded
    | farm.AttemptsMerged
    | farm.LevelRaised
    | farm.StateHashAgreed
    | farm.SettingsChanged
    | farm.FileLocationChanged
    | farm.ResultsUndelivered
    | farm.ThumbnailStored
    | farm.AvailabilityChanged,
) -> tuple[Message, ...]:
    return ()


def _message(topic: str, name: str, payload: Struct) -> Message:
    return Message(topic, name, json.encode(payload))


def _job(event: farm.JobChanged) -> EventJobUpdate | EventJobRemoved:
    job = event.job
    if job.deleted_ms is not None:
        return EventJobRemoved(id=format_id(job.id))
    return EventJobUpdate(
        id=format_id(job.id),
        name=job.spec.name,
        updated=rfc3339(job.updated_ms),
        status=job.status,
        type=job.spec.type,
        priority=job.priority,
        refresh_tasks=event.refresh_tasks,
        steps_completed=job.steps_done,
        steps_total=job.steps_total,
        # Bots announce each event that has one.
        previous_status=event.previous
        if event.previous and event.previous != job.status
        else UNSET,
        delete_requested_at=(
            UNSET if job.delete_requested_ms is None else rfc3339(job.delete_requested_ms)
        ),
    )


def _task(event: farm.TaskChanged, worker_name: WorkerName) -> EventTaskUpdate:
    worker: AssignedWorker | UnsetType = UNSET
    if event.worker is not None:
        name = worker_name(event.worker) or ""
        worker = AssignedWorker(name=name, uuid=format_id(event.worker))
    return EventTaskUpdate(
        id=format_task_id(event.key),
        job_id=format_id(event.key.job),
        name=event.name,
        updated=rfc3339(event.updated_ms),
        status=event.status,
        activity=event.activity,
        steps_completed=event.steps_done,
        steps_total=event.steps_total,
        previous_status=UNSET if event.previous is None else event.previous,
        worker=worker,
    )


def _tag(event: farm.TagChanged) -> EventWorkerTagUpdate:
    tag_id = format_id(event.tag.id)
    if event.removed:
        return EventWorkerTagUpdate(tag=ChangedTag(id=tag_id, name=""), was_deleted=True)
    tag = ChangedTag(id=tag_id, name=event.tag.name, description=event.tag.description)
    return EventWorkerTagUpdate(tag=tag)


def _worker(event: farm.WorkerChanged, last_seen: LastSeen) -> EventWorkerUpdate:
    worker = event.worker
    seen_ms = last_seen(worker.id)
    return EventWorkerUpdate(
        id=format_id(worker.id),
        name=worker.name,
        updated=rfc3339(worker.updated_ms),
        status=visible_status(worker.status),
        version=worker.software,
        can_restart=worker.can_restart,
        last_seen=UNSET if seen_ms is None else rfc3339(seen_ms),
        # A new worker had no status before.
        previous_status=event.previous or UNSET,
        status_change=render_status_request(worker.requested),
        deleted_at=UNSET if worker.deleted_ms is None else rfc3339(worker.deleted_ms),
    )

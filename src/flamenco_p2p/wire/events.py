"""The farm's events as clients receive them: topic, name and JSON.

Topics and payloads are Flamenco's. A browser's event source listens for the name.
"""

from collections.abc import Callable
from typing import Final, Literal, NamedTuple

from msgspec import UNSET, Struct, UnsetType, json

from flamenco_p2p.farm import events as farm
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id, format_task_id
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.statuses import FarmStatus, JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.wire import workers as wire_workers
from flamenco_p2p.wire.farm_info import Cluster
from flamenco_p2p.wire.files import artifacts
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.json import Timestamp, optional_time, rfc3339
from flamenco_p2p.wire.tasks import TaskCell
from flamenco_p2p.wire.workers import Worker, WorkerStatusChangeRequest, WorkerTag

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
    thumbnail: artifacts.JobLastRenderedImageInfo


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
    return f"{JOBS}/{format_id(job)}"


def render_event(
    event: farm.Event, worker_name: WorkerName, last_seen: LastSeen = lambda _: None
) -> tuple[Message, ...]:
    """Return no messages for internal events. `last_seen`: in milliseconds since 1970."""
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
                job_id=format_id(event.job), thumbnail=artifacts.render_last_rendered(event.job)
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
    | farm.JobMerged
    | farm.StateHashAgreed
    | farm.SettingsChanged
    | farm.FileLocationChanged
    | farm.ResultsUndelivered
    | farm.StallsReported
    | farm.AwaitedTransfersChanged
    | farm.ThumbnailStored
    | farm.ThumbnailsCopied
    | farm.AvailabilityChanged,
) -> tuple[Message, ...]:
    return ()  # mypy refuses a new kind of event until it is listed here or rendered above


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
        # Chat bots announce each event that has a previous status.
        previous_status=UNSET if event.previous == job.status else event.previous or UNSET,
        delete_requested_at=optional_time(job.delete_requested_ms),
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
    return EventWorkerUpdate(
        id=format_id(worker.id),
        name=worker.name,
        updated=rfc3339(worker.updated_ms),
        status=wire_workers.visible_status(worker.status),
        version=worker.software,
        can_restart=worker.can_restart,
        last_seen=optional_time(last_seen(worker.id)),
        # A new worker had no status before.
        previous_status=event.previous or UNSET,
        status_change=wire_workers.render_status_request(worker.requested),
        deleted_at=optional_time(worker.deleted_ms),
    )


class Work(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The task that a worker has; without `task_id`, it has none.

    `since`: when the worker got the task. `heard`: when it last reported a step or a line of its
    log. `frame`: how far its present frame was at `frame_at`. `others`: tasks that the worker runs
    at the same time. `held`: the task waits, as a person needs the machine.
    """

    worker_id: str
    job_id: str = ""
    task_id: str = ""
    name: str = ""
    role: str = ""
    frames: str = ""
    steps_completed: int = 0
    steps_total: int = 0
    since: Timestamp | UnsetType = UNSET
    heard: Timestamp | UnsetType = UNSET
    frame: FrameProgress | UnsetType = UNSET
    frame_at: Timestamp | UnsetType = UNSET
    others: list[Work] = []
    held: bool = False


class FollowedJob(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Changes of the job whose tasks the client follows.

    `anew`: too much has changed, so fetch its cells again. `logged`: numbers of the tasks whose
    logs have grown. `stills`: new thumbnails of frames.
    """

    id: str
    cells: list[TaskCell] = []
    anew: bool = False
    logged: list[int] = []
    stills: list[artifacts.Still] = []


class News(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Changes of the farm since the last message. A field that is left out has not changed.

    `anew`: this is the whole state; forget earlier messages. `older`: how many more jobs exist,
    which ended long ago; lists of jobs have them. `gone`: ids of deleted jobs and workers. `work`:
    workers whose task or progress has changed. `rendered`: ids of jobs with a new preview picture.
    `stills`: the newest thumbnail of each job that has a new one. `guest`: the client is a
    read-only visitor. `settings`: some settings have changed. `headline`: what the farm does, in a
    sentence. `node` and `page`: the node that answers, and the version of the web page that it
    serves. Only the first message has these two. It names every worker, and settings may have
    changed before it. `merged`: work from another part of a split farm has arrived. `sets`: the
    views of those whose jobs have changed, by id.
    """

    now: Timestamp
    anew: bool = False
    merged: bool = False
    older: int = 0
    node: str = ""
    page: str = ""
    name: str = ""
    headline: str = ""
    status: FarmStatus | UnsetType = UNSET
    cluster: Cluster | UnsetType = UNSET
    guest: bool = False
    jobs: list[Job] = []
    sets: dict[str, JobView] = {}
    workers: list[Worker] = []
    work: list[Work] = []
    gone: list[str] = []
    tags: list[WorkerTag] | UnsetType = UNSET
    rendered: list[str] = []
    stills: list[artifacts.NewestStill] = []
    settings: bool = False
    job: FollowedJob | UnsetType = UNSET

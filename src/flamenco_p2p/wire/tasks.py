"""Tasks in the API: status changes, updates from workers, and lists of tasks.

A key that is absent from an update leaves the value as it is.
"""

from collections.abc import Sequence
from typing import Annotated, Final, Literal

from msgspec import UNSET, Meta, Raw, Struct, UnsetType, structs

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm import ids
from flamenco_p2p.farm import jobs as farm_jobs
from flamenco_p2p.farm import workers as farm_workers
from flamenco_p2p.farm.completion import OpenedFile, Read, RecordedKey, TaskTimes
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.files import ReturnCause
from flamenco_p2p.farm.holds import HoldOrder, HoldReport
from flamenco_p2p.farm.ids import AttemptId, WorkerId, format_id, format_task_id, parse_id
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.wire import json
from flamenco_p2p.wire.blender_versions import BlenderNeed, render_need
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE, ContentName, ResultFile
from flamenco_p2p.wire.json import BadBody, Timestamp, decode, optional_time, rfc3339

MAX_TO_CHANGE: Final = 10_000

TaskNumber = Annotated[int, Meta(ge=1, le=ids.MAX_TASK_NUMBER)]
_Count = Annotated[int, Meta(ge=0, le=json.LARGEST_INTEGER)]
_Bytes = Annotated[int, Meta(ge=0, le=1 << 53)]  # browsers know no larger integers
Commands = Annotated[
    Raw,
    Meta(extra_json_schema={"type": "array", "items": {"$ref": "#/components/schemas/Command"}}),
]

_SHORT_ID_DIGITS = 8


class Command(Struct, frozen=True, kw_only=True):
    """A command of a task. `total_step_count`: 0 if the command reports no steps."""

    name: str
    parameters: Annotated[Raw, Meta(extra_json_schema={"type": "object"})]
    total_step_count: int


class TaskStatusChange(Struct, frozen=True, kw_only=True):
    """A request to change a task's status."""

    status: TaskStatus
    reason: str


class TasksStatusChange(Struct, frozen=True, kw_only=True):
    """A request to requeue (`queued`) or cancel (`canceled`) many tasks of a job.

    `tasks`: their `index_in_job`. Tasks that have ended cannot be canceled.
    """

    tasks: Annotated[tuple[TaskNumber, ...], Meta(min_length=1, max_length=MAX_TO_CHANGE)]
    status: Literal["queued", "canceled"]
    reason: str = ""


class BatchTask(Struct, frozen=True, kw_only=True):
    """A task that a worker may render together with an assigned one. `task`: its `index_in_job`."""

    task: TaskNumber
    attempt: str
    epoch: int
    frame: int


class BatchResult(Struct, frozen=True, kw_only=True):
    """A completed `BatchTask`; the other fields are those of a `TaskUpdate`."""

    task: TaskNumber
    attempt: str
    epoch: _Count
    activity: str
    files: Annotated[tuple[ResultFile, ...], Meta(max_length=MAX_AT_ONCE)]
    times: TaskTimes | None = None
    memory_bytes: _Bytes = 0
    notices: tuple[Notice, ...] = ()
    holds: HoldReport | UnsetType = UNSET
    keys: Annotated[tuple[RecordedKey, ...], Meta(max_length=MAX_AT_ONCE)] = ()
    raw_passes: PassReport | UnsetType = UNSET
    kept_scene: SceneReport | UnsetType = UNSET


class BatchLog(Struct, frozen=True, kw_only=True):
    """A part of the log of a `BatchTask`. Only the first one names the `attempt`."""

    task: TaskNumber
    log: str
    attempt: str = ""


class TaskUpdate(Struct, frozen=True, kw_only=True, rename={"task_status": "taskStatus"}):
    """A worker's report on its task.

    The farm's own workers add the `attempt`, the paths of written `outputs`, and `redelivered`:
    they could not deliver the report earlier. `needs`: the task failed because its scene needs a
    device that this machine does not have. If the farm copies the job's files, they also report the
    written `files` before the task ends. `times`: how a completed task's time was used;
    `memory_bytes`: the most memory that its programs used; `notices`: what its result lacks.
    `frame`: how far the present frame is. `batch` and `batch_logs`: results and logs of the tasks
    that were rendered together with this one. `cause`: why the task is returned, for programs.
    `skipped`: how many frames existed already. `undivided`: its slices have made nothing, as their
    image cannot be divided. `reads`: what its scripts have looked for, also in its batch. `error`:
    why it has failed, as a code and its values. `costs`: what its Blender has measured. `keys`:
    those of its frames that are known. `opened`: in a shared folder, the .blend and its libraries
    as Blender has opened them. `raw_passes`: those that its machine has of its frames.
    `kept_scene`: its Blender keeps the scene.
    """

    task_status: TaskStatus | UnsetType = UNSET
    activity: str | UnsetType = UNSET
    log: str = ""
    steps_completed: _Count | UnsetType = UNSET
    attempt: str = ""
    outputs: tuple[str, ...] = ()
    files: Annotated[tuple[ResultFile, ...], Meta(max_length=MAX_AT_ONCE)] = ()
    redelivered: bool = False
    needs: DeviceNeed | UnsetType = UNSET
    times: TaskTimes | UnsetType = UNSET
    memory_bytes: _Bytes = 0
    notices: tuple[Notice, ...] = ()
    frame: FrameProgress | UnsetType = UNSET
    batch: Annotated[tuple[BatchResult, ...], Meta(max_length=MAX_AT_ONCE)] = ()
    batch_logs: Annotated[tuple[BatchLog, ...], Meta(max_length=MAX_AT_ONCE)] = ()
    cause: ReturnCause | UnsetType = UNSET
    error: Notice | UnsetType = UNSET
    costs: BlenderCosts | UnsetType = UNSET
    holds: HoldReport | UnsetType = UNSET
    skipped: _Count = 0
    undivided: bool = False
    reads: Annotated[tuple[Read, ...], Meta(max_length=MAX_AT_ONCE)] = ()
    keys: Annotated[tuple[RecordedKey, ...], Meta(max_length=MAX_AT_ONCE)] = ()
    opened: Annotated[tuple[OpenedFile, ...], Meta(max_length=MAX_AT_ONCE)] = ()
    raw_passes: PassReport | UnsetType = UNSET
    kept_scene: SceneReport | UnsetType = UNSET

    @property
    def attempt_id(self) -> AttemptId | None:
        """The reported attempt; None: the worker's last one at this task."""
        raw = parse_id(self.attempt)
        return None if raw is None else AttemptId(raw)


class TaskWorker(Struct, frozen=True, kw_only=True):
    """The worker that has, had or failed a task.

    All fields empty: there is none. Only an id: the worker was deleted.
    """

    id: str
    name: str
    address: str


class TaskSummary(Struct, frozen=True, kw_only=True):
    """A task in a list.

    Flamenco has neither `role`, what the task does (such as "frame", "test"
    or "video"), nor `frames`, for which frames it does that (such as "1-10").
    """

    id: str
    name: str
    status: TaskStatus
    index_in_job: int
    priority: int
    task_type: str
    updated: Timestamp
    steps_completed: int
    steps_total: int
    worker: TaskWorker
    role: str = ""
    frames: str = ""


class Task(TaskSummary, frozen=True, kw_only=True):
    """A task. Its commands still contain variables."""

    job_id: str
    activity: str
    created: Timestamp
    commands: Commands
    failed_by_workers: list[TaskWorker]
    last_touched: Timestamp | UnsetType = UNSET


class JobTasksSummary(Struct, frozen=True, kw_only=True):
    """The tasks of a job, or a page of those that match a query. `total`: how many match."""

    tasks: list[TaskSummary]
    total: int | UnsetType = UNSET


class AssignedTask(Struct, frozen=True, kw_only=True):
    """A task that a worker gets, ready to run.

    Flamenco does not have the following fields. `attempt` and `epoch`: for the worker's reports.
    `blender`, `device`: which Blender and which devices may render the task. `stale_outputs`:
    outdated files to move away first; with `from_scratch`, these are all existing frames of the
    task. `checkout`: the list of the job's files, if the farm copies them; then the worker replaces
    {checkout} and {outputs}. `is_own`: false if the job belongs to somebody else than the person at
    the worker's machine. `batch`: tasks to render together with this one, if the worker has asked.
    """

    uuid: str
    job: str
    name: str
    status: TaskStatus
    priority: int
    job_priority: int
    job_type: str
    task_type: str
    commands: Commands
    steps_completed: int
    steps_total: int
    attempt: str
    epoch: int
    blender: BlenderNeed | UnsetType = UNSET
    device: DeviceNeed = NO_DEVICE_NEED
    stale_outputs: tuple[str, ...] | UnsetType = UNSET
    from_scratch: bool | UnsetType = UNSET
    checkout: ContentName | UnsetType = UNSET
    is_own: bool | UnsetType = UNSET
    batch: list[BatchTask] | UnsetType = UNSET
    holds: HoldOrder | UnsetType = UNSET
    raw_passes: farm_jobs.PassOrder | UnsetType = UNSET
    kept_scene: SceneOrder | UnsetType = UNSET


class MayKeepRunning(Struct, frozen=True, kw_only=True, rename="camel"):
    """Whether a worker should continue its task. `reason`: why not; may be empty."""

    may_keep_running: bool
    reason: str
    status_change_requested: bool


KEEP_RUNNING: Final = MayKeepRunning(
    may_keep_running=True, reason="", status_change_requested=False
)


def parse_task_update(body: bytes) -> TaskUpdate:
    """Return a worker's report. Raises `BadBody`, also for a status that workers cannot report."""
    update = decode(body, TaskUpdate, "task update")
    if update.task_status is TaskStatus.SOFT_FAILED:
        raise BadBody(
            "A worker cannot report a task as soft-failed.",
            remedy="Report it as failed; the manager decides whether others may try.",
        )
    attempts = [*filter(None, [update.attempt]), *(one.attempt for one in update.batch)]
    if None in map(parse_id, attempts):
        raise BadBody("The task update's `attempt` should be a UUID.")
    return update


def render_task_worker(
    worker_id: WorkerId | None, worker: farm_workers.Worker | None
) -> TaskWorker:
    """Return the worker of a task; `worker` is None if there is none or if it is unknown."""
    known = worker if worker is not None and worker.deleted_ms is None else None
    return TaskWorker(
        id="" if worker_id is None else format_id(worker_id),
        name=known.name if known else "",
        address=known.address if known else "",
    )


def render_task(
    task: farm_jobs.Task,
    worker: farm_workers.Worker | None,
    failed_by: Sequence[farm_workers.Worker] = (),
    steps_done: int | None = None,
) -> Task:
    """Return a task with its details. `steps_done`: newer than the task's own number."""
    return Task(
        **structs.asdict(render_task_summary(task, worker, steps_done)),
        job_id=format_id(task.key.job),
        activity=task.activity,
        created=rfc3339(task.created_ms),
        commands=Raw(task.commands),
        failed_by_workers=[render_task_worker(failed.id, failed) for failed in failed_by],
        last_touched=optional_time(task.touched_ms),
    )


def render_task_summary(
    task: farm_jobs.Task, worker: farm_workers.Worker | None, steps_done: int | None = None
) -> TaskSummary:
    """Return a task as lists show it. `steps_done`: newer than the task's own number."""
    return TaskSummary(
        id=format_task_id(task.key),
        name=task.name,
        status=task.status,
        index_in_job=task.key.no,
        priority=task.priority,
        task_type=task.type,
        updated=rfc3339(task.updated_ms),
        steps_completed=task.steps_done if steps_done is None else steps_done,
        steps_total=task.steps_total,
        worker=render_task_worker(task.worker, worker),
        role=task.role,
        frames=task.frames,
    )


def render_assigned_task(
    assignment: farm_jobs.Assignment,
    commands: bytes,
    steps_done: int = 0,
    *,
    is_own: bool = True,
    holds: HoldOrder | None = None,
    raw_passes: farm_jobs.PassOrder | None = None,
    kept_scene: SceneOrder | None = None,
) -> AssignedTask:
    """Return a task for its worker. `commands`: JSON list text without variables."""
    manifest = None if assignment.checkout is None else assignment.checkout.manifest
    batch = [
        BatchTask(task=one.task, attempt=format_id(one.attempt), epoch=one.epoch, frame=one.frame)
        for one in assignment.batch
    ]
    return AssignedTask(
        uuid=format_task_id(assignment.task),
        job=format_id(assignment.task.job),
        name=assignment.name,
        status=TaskStatus.ACTIVE,
        priority=assignment.priority,
        job_priority=assignment.job_priority,
        job_type=assignment.job_type,
        task_type=assignment.type,
        commands=Raw(commands),
        steps_completed=steps_done,
        steps_total=assignment.steps_total,
        attempt=format_id(assignment.attempt),
        epoch=assignment.epoch,
        blender=UNSET if assignment.blender is None else render_need(assignment.blender),
        device=assignment.device,
        stale_outputs=assignment.outputs_stale or UNSET,
        from_scratch=assignment.from_scratch or UNSET,
        checkout=UNSET if manifest is None else ContentName(sha=manifest.sha, size=manifest.size),
        is_own=UNSET if is_own else False,
        batch=batch or UNSET,
        holds=holds or UNSET,
        raw_passes=raw_passes or UNSET,
        kept_scene=kept_scene or UNSET,
    )


class TaskCell(Struct, frozen=True, array_like=True):
    """A task as a list: its number in the job, name, type, status, completed steps, total steps,
    worker, seconds, frames, role, other frames, end, shown tasks.

    `worker`: the last eight digits of the id of the worker that has or had the task; "": none.
    `seconds`: how long the task took, without the time in which Blender started and files were
    copied; 0 unless it is completed, and for a held frame. Frames that existed already count like
    the others. `frames`: the frames that it renders, such as "1-10"; "" if unknown.
    `other_frames`: instead, those of a task whose pictures are not shown, such as a slice.
    `ended_ms`: when a worker completed it, else 0. `shown_tasks`: each of its frames that several
    tasks render, with the number of the task whose status and picture count for that frame now.
    """

    no: int
    name: str
    type: str
    status: TaskStatus
    steps_completed: int
    steps_total: int
    worker: str
    seconds: float
    frames: str
    role: str = ""
    other_frames: str = ""
    ended_ms: int = 0
    shown_tasks: tuple[tuple[int, int], ...] = ()


class JobCells(Struct, frozen=True, kw_only=True):
    """A page of a job's tasks, compact as the page shows up to 100,000. `total`: all tasks."""

    cells: list[TaskCell]
    total: Annotated[int, Meta(ge=0)]


def short_worker_id(worker: WorkerId | None) -> str:
    return "" if worker is None else worker.hex()[-_SHORT_ID_DIGITS:]

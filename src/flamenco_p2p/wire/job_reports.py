"""Reports on jobs in the API: details, reasons for waiting, machine time, attempts and errors."""

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from msgspec import UNSET, Struct, UnsetType

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm import job_reports
from flamenco_p2p.farm import jobs as farm_jobs
from flamenco_p2p.farm import workers as farm_workers
from flamenco_p2p.farm.completion import Read
from flamenco_p2p.farm.holds import HoldSummary
from flamenco_p2p.farm.ids import TaskKey, WorkerId, format_id, format_task_id, parse_id
from flamenco_p2p.farm.job_reports import (
    ErrorGroup,
    JobEstimate,
    MachineTime,
    Reason,
    Repair,
    WorkerEligibility,
)
from flamenco_p2p.farm.kept import KeptFrames
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.wire import jobs
from flamenco_p2p.wire.json import Timestamp, optional_time, rfc3339
from flamenco_p2p.wire.tasks import TaskWorker, render_task_worker

RUNNING: Final = "running"

FindWorker = Callable[[WorkerId], farm_workers.Worker | None]


class JobDetails(jobs.Job, frozen=True, kw_only=True, omit_defaults=True):
    """A job with all its details.

    `tasks`: the number of tasks in each status; a status without tasks is left out. `at_work`:
    workers that have a task of the job. `blocklist`: workers that get no more tasks of it. `eta`:
    when it may be completed; left out once it has ended. `remarks`: what is missing or may differ
    in its results, such as the preview video, in sentences. `warnings`: what its submitter knew,
    such as missing files. `earlier_results`: those that are older than its `overrides`, if any.
    `frame`: Blender's progress, while one machine renders the job and has only one frame or image.
    `other_blender`: the series that a new job would get, if it is not the one of this job's frames.
    """

    tasks: dict[TaskStatus, int]
    at_work: list[TaskWorker]
    blocklist: list[jobs.JobBlocklistEntry]
    eta: JobEstimate | UnsetType = UNSET
    time_zone: str = ""
    remarks: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    holds: HoldSummary | UnsetType = UNSET
    kept: KeptFrames | UnsetType = UNSET
    finished_again: int | UnsetType = UNSET  # frames that are made from raw passes
    earlier_results: job_reports.EarlierResults | UnsetType = UNSET
    frame: farm_jobs.FrameProgress | UnsetType = UNSET
    other_blender: str = ""


class JobCounts(Struct, frozen=True, kw_only=True):
    """The number of jobs in each status. A status without jobs is left out."""

    total: int
    jobs: dict[JobStatus, int]


class FarmOutlook(Struct, frozen=True, kw_only=True):
    """When the farm may complete all its jobs. `unknown`: how many jobs have no estimate.

    `jobs`: when those in the queue may be completed, by id.
    """

    eta: JobEstimate
    unknown: int
    jobs: dict[str, JobEstimate] = {}


class WorkerObstacle(Struct, frozen=True, kw_only=True):
    """Whether a worker can run a waiting task, and why not. `until`: when it wakes by itself."""

    id: str
    name: str
    code: job_reports.WorkerCode
    sentence: str
    until: Timestamp | UnsetType = UNSET


class WaitingReason(Struct, frozen=True, kw_only=True):
    """A reason why a job or task waits.

    `code`: for programs. `remedy`: what can be done, if anything. `workers`: the workers concerned;
    those that could start soonest come first.
    """

    code: job_reports.Code
    sentence: str
    remedy: str | UnsetType = UNSET
    workers: list[WorkerObstacle]


class WhyWaiting(Struct, frozen=True, kw_only=True):
    """Why a job, or one of its tasks, is not completed yet. There is at least one reason."""

    job_id: str
    task_id: str | UnsetType = UNSET
    status: str
    reasons: list[WaitingReason]


class JobBefore(Struct, frozen=True, kw_only=True):
    """An earlier job that rendered the same file, and the machine time that it took."""

    job_id: str
    name: str
    seconds: float
    workers: dict[str, float]


class JobMachineTime(Struct, frozen=True, kw_only=True):
    """The time that machines worked on a job: in total, and by worker id.

    `before`: the previous job that rendered the same file. `uses`: how many seconds ended attempts
    needed for what. `rendering`: the share of them in which frames were computed, from 0 to 1, and
    `summary`: the same in words; left out if unknown. `advice`: what would help if it was little.
    """

    job_id: str
    seconds: float
    workers: dict[str, float]
    before: JobBefore | UnsetType = UNSET
    uses: dict[job_reports.TimeUse, float] = {}
    rendering: float | UnsetType = UNSET
    summary: str | UnsetType = UNSET
    advice: str | UnsetType = UNSET


class JobGroups(Struct, frozen=True, kw_only=True):
    """The tasks of a job in groups."""

    job_id: str
    groups: list[job_reports.JobGroup]


def render_counts(counts: Mapping[JobStatus, int]) -> JobCounts:
    return JobCounts(total=sum(counts.values()), jobs=dict(counts))


def render_waiting_reasons(
    job: farm_jobs.Job, reasons: Iterable[Reason], task: farm_jobs.Task | None = None
) -> WhyWaiting:
    return WhyWaiting(
        job_id=format_id(job.id),
        task_id=UNSET if task is None else format_task_id(task.key),
        status=str(job.status if task is None else task.status),
        reasons=[
            WaitingReason(
                code=reason.code,
                sentence=reason.sentence,
                remedy=reason.remedy or UNSET,
                workers=[
                    WorkerObstacle(
                        id=format_id(one.id),
                        name=one.name,
                        code=one.code,
                        sentence=one.sentence,
                        until=optional_time(one.until_ms),
                    )
                    for one in reason.workers
                ],
            )
            for reason in reasons
        ],
    )


def read_waiting_reasons(answer: WhyWaiting) -> list[Reason]:
    def worker(one: WorkerObstacle) -> WorkerEligibility:
        id_ = WorkerId(parse_id(one.id) or b"")
        return WorkerEligibility(id=id_, name=one.name, code=one.code, sentence=one.sentence)

    return [
        Reason(one.code, one.sentence, one.remedy or "", tuple(map(worker, one.workers)))
        for one in answer.reasons
    ]


def render_machine_time(
    this: MachineTime, before: MachineTime | None, rendering: job_reports.RenderingReport | None
) -> JobMachineTime:
    total = _render_time(this)
    return JobMachineTime(
        job_id=total.job_id,
        seconds=total.seconds,
        workers=total.workers,
        before=UNSET if before is None else _render_time(before),
        uses={use: round(seconds, 3) for use, seconds in this.uses.items()},
        rendering=UNSET if rendering is None else round(rendering.share, 4),
        summary=UNSET if rendering is None else rendering.summary,
        advice=(rendering.advice if rendering else "") or UNSET,
    )


def _render_time(time: MachineTime) -> JobBefore:
    workers = {format_id(worker): seconds for worker, seconds in time.workers.items()}
    return JobBefore(
        job_id=format_id(time.job), name=time.name, seconds=sum(workers.values()), workers=workers
    )


class TaskAttempt(Struct, frozen=True, kw_only=True):
    """An attempt at a task.

    `outcome`: running, completed, failed, timed-out, handed-back or canceled. `seconds`: how long
    it took, or has taken so far. `epoch`: smaller for attempts before a requeue. `message`: the
    worker's last message. `memory_bytes`: the most memory that its programs used. `error`: why it
    has failed or timed out, as a code and its values.
    """

    id: str
    worker: TaskWorker
    started: Timestamp
    ended: Timestamp | UnsetType = UNSET
    seconds: float
    outcome: str
    epoch: int
    message: str
    memory_bytes: int | UnsetType = UNSET
    error: Notice | UnsetType = UNSET


class JobReads(Struct, frozen=True, kw_only=True):
    """What the scripts of a job's completed tasks have looked for, besides its copied files."""

    reads: list[Read]


class TaskAttempts(Struct, frozen=True, kw_only=True):
    """All attempts at a task, oldest first."""

    task_id: str
    attempts: list[TaskAttempt]


class WorkerFailures(Struct, frozen=True, kw_only=True):
    """How often a worker failed with the same error."""

    id: str
    name: str
    count: int


class ErrorExample(Struct, frozen=True, kw_only=True):
    """The latest failure with this error, in full."""

    task_id: str
    attempt_id: str
    message: str


class JobError(Struct, frozen=True, kw_only=True):
    """Failures with the same error; `message` leaves out the names and numbers in which they
    differ.

    `count`: the number of failed attempts, at so many `tasks`. `task_numbers`: such as "1-7,9".
    `workers`: those that failed, most often first. `remedy`: what most likely helps, if known;
    absent once the tasks are completed. `needs_new_file`: trying again does not help, as the job's
    file must be changed. `failure`: what failed and is not tried again by itself, such as
    "Frames 7-9, 12: The disk is full."; absent if there is nothing. `repair`: what removes the
    cause, if the farm can do it. `text`: the error for people. `is_consequence`: its frames need
    one that has another of the job's errors.
    """

    message: str
    text: str = ""
    is_consequence: bool = False
    remedy: str | UnsetType = UNSET
    needs_new_file: bool = False
    failure: str | UnsetType = UNSET
    repair: Repair | None = None
    count: int
    tasks: int
    task_numbers: str
    first: Timestamp
    last: Timestamp
    workers: list[WorkerFailures]
    example: ErrorExample


class JobErrors(Struct, frozen=True, kw_only=True):
    """The errors of a job: causes before their consequences, most frequent first."""

    job_id: str
    errors: list[JobError]


def render_attempts(
    task: TaskKey, attempts: Iterable[farm_jobs.Attempt], worker: FindWorker, now_ms: int
) -> TaskAttempts:
    """Return all attempts at a task; a running one has lasted until `now_ms`."""
    return TaskAttempts(
        task_id=format_task_id(task),
        attempts=[
            TaskAttempt(
                id=format_id(one.id),
                worker=render_task_worker(one.worker, worker(one.worker)),
                started=rfc3339(one.started_ms),
                ended=optional_time(one.ended_ms),
                seconds=max(0, (one.ended_ms or now_ms) - one.started_ms) / 1000,
                outcome=one.outcome or RUNNING,
                epoch=one.epoch,
                message=one.message,
                memory_bytes=one.completion.peak_bytes or UNSET,
                error=one.cause if one.outcome in ("failed", "timed-out") else UNSET,
            )
            for one in attempts
        ],
    )


def render_errors(
    job: farm_jobs.Job, errors: Iterable[tuple[ErrorGroup, str, Repair | None]], worker: FindWorker
) -> JobErrors:
    """Return the errors of a job, each with what has failed, and with its repair."""
    return JobErrors(job_id=format_id(job.id), errors=[_error(*error, worker) for error in errors])


def _error(error: ErrorGroup, failure: str, repair: Repair | None, worker: FindWorker) -> JobError:
    example = error.example
    return JobError(
        message=error.words,
        text=error.text,
        is_consequence=error.is_consequence,
        remedy=error.remedy or UNSET,
        needs_new_file=error.needs_new_file,
        failure=failure or UNSET,
        repair=repair,
        count=error.count,
        tasks=error.tasks,
        task_numbers=error.task_numbers,
        first=rfc3339(error.first_ms),
        last=rfc3339(error.last_ms),
        workers=[
            WorkerFailures(id=format_id(id_), name=known.name if known else "", count=count)
            for id_, count in error.workers
            for known in (worker(id_),)
        ],
        example=ErrorExample(
            task_id=format_task_id(example.task),
            attempt_id=format_id(example.attempt),
            message=example.message,
        ),
    )

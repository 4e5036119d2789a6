"""Records of reports about jobs: why they wait, when they may be done, what went wrong."""

from enum import StrEnum
from typing import Annotated, NamedTuple

from msgspec import Meta, Struct

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.deadlines import Deadline
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId

_Seconds = Annotated[float, Meta(ge=0, le=1e9)]


class JobState(StrEnum):
    """A job's state for people. While no machine works on a job that has begun, it is waiting."""

    SUBMITTING = "being submitted"
    WAITING = "waiting"
    RENDERING = "rendering"
    APPROVAL = "to approve"  # its test frames are there
    PAUSING = "pausing"
    PAUSED = "paused"
    DONE = "done"
    PARTLY_DONE = "partly done"  # a set that lacks jobs
    FAILED = "failed"
    CANCELING = "canceling"
    CANCELED = "canceled"


class RepairKind(StrEnum):
    """What removes the cause of a failure without an edit of the scene."""

    AGAIN = "again"  # people have removed it
    BLENDER = "blender"  # another version renders the rest
    CAMERA = "camera"
    COPY = "copy"  # only on the artist's machine, as a new version
    CPU = "cpu"
    DENOISER = "denoiser"
    MEMORY = "memory"
    OTHER_DENOISER = "other-denoiser"
    SAMPLES = "samples"


class Repair(Struct, frozen=True, kw_only=True):
    """A repair that one click carries out. `label`: what its button says."""

    kind: RepairKind
    label: str

    @property
    def replaces_remedy(self) -> bool:
        """Whether the button says enough. People must see which files they would give away."""
        return self.kind is not RepairKind.COPY


class BlenderCosts(Struct, frozen=True, omit_defaults=True):
    """What one Blender has measured for one job, in seconds; 0 is unknown.

    `frame_s`: a steady frame. `starting_s`: what its first frame took in addition.
    `interruption_s`: ending its animation, and preparing the set again, as for a jump back.
    `left_out_s`: each frame that a jump forward leaves out. `restart_s`: any such jump.
    `reused_s`: a frame that is copied, or finished from raw passes.
    """

    frame_s: _Seconds = 0.0
    starting_s: _Seconds = 0.0
    interruption_s: _Seconds = 0.0
    left_out_s: _Seconds = 0.0
    restart_s: _Seconds = 0.0
    reused_s: _Seconds = 0.0


class JobSummary(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A job's state, how many of its parts are done, and how many machines work on it.

    `noun`: what the parts are: "frame", "item", "task", or of an image "part" and at last "image".
    `failures`: how many failed, such as "2 failed", or "1 step failed" if no frame has.
    `failed_frames`: that number of frames. `reason`: why the job was
    stopped before all its tasks were tried, with a remedy. `can_retry`: what failed may be tried
    again without submitting another file. `failure`: in one sentence, why the job has failed, or
    why it waits until somebody does something. `repair`: what removes the cause. `needs_attention`:
    nobody has dismissed this, and no later job of the same file is done. `waits_for`: other jobs
    or a time, in a sentence; `is_held_up`: these will not end by themselves. `holds_up`: the jobs
    that wait for this one in vain, in a sentence. `version`: its number among the jobs of its shot,
    if there were several; `scene`: its scene, if they render several; `origin`: what tells it from
    a job with the same number; `shot`: the name of its shot, if that is not its own. `is_test`:
    its test frames are being rendered. `warnings`: how many it had at its submission.
    `has_deleted_tag`: only machines that had it render the job.
    """

    state: JobState
    done: int
    total: int
    noun: str
    machines: int
    failures: str = ""
    failed_frames: int = 0
    reason: str = ""
    can_retry: bool = False
    failure: str = ""
    repair: Repair | None = None
    needs_attention: bool = False
    waits_for: str = ""
    is_held_up: bool = False
    holds_up: str = ""
    version: int = 0
    scene: str = ""
    is_test: bool = False
    deadline: Deadline | None = None
    warnings: int = 0
    has_deleted_tag: bool = False
    origin: str = ""
    shot: str = ""


class Code(StrEnum):
    """Why a job or a task waits, for programs."""

    COMPLETED = "completed"
    FAILED = "failed"
    CANCELED = "canceled"
    DELETING = "deleting"
    PAUSED = "paused"
    PAUSING = "pausing"
    FARM_PAUSED = "farm-paused"
    HELD_BACK = "held-back"  # a new manager waits for workers that it cannot reach
    AFTER = "after"  # other jobs
    HELD_UP = "held-up"  # by a job that has failed, was canceled or deleted, or waits for this one
    NOT_BEFORE = "not-before"
    LIMIT = "limit"  # of machines
    RUNNING = "running"
    DEPENDENCY_FAILED = "dependency-failed"
    DEPENDENCIES = "dependencies"
    SOON = "soon"
    BUSY = "busy"
    IN_USE = "in-use"  # people need the machines
    NOT_AWAKE = "not-awake"
    NO_WORKERS = "no-workers"
    NO_TYPE = "no-type"
    NO_TAG = "no-tag"
    NO_FILES = "no-files"  # the job's files are unavailable, or no worker can copy them
    NO_BLENDER = "no-blender"
    NO_DEVICE = "no-device"  # no machine has a graphics card that suits the scene
    NO_MEMORY = "no-memory"  # no machine has as much memory as its frames need
    NO_VARIABLE = "no-variable"  # a variable has no value for the systems of the machines
    ALL_BLOCKED = "all-blocked"
    ALL_FAILED = "all-failed"  # until 0.1: a worker never tried a task again
    ALL_DECLINED = "all-declined"


class WorkerCode(StrEnum):
    """What stops a worker from running a task, in the order of the checks: permanent first."""

    TYPE = "type"
    TAG = "tag"
    FILES = "files"
    BLENDER = "blender"
    DEVICE = "device"
    MEMORY = "memory"
    VARIABLE = "variable"
    BLOCKED = "blocked"
    FAILED = "failed"
    DECLINED = "declined"  # temporary: its disk is full, or files are unavailable
    IN_USE = "in-use"  # a person needs its machine
    PROBATION = "trial"  # it has failed what others completed, or several jobs
    LEAVING = "leaving"
    ASLEEP = "asleep"
    OFFLINE = "offline"
    BUSY = "busy"
    RUNNING = "running"
    FREE = "free"


class EarlierResults(Struct, frozen=True, kw_only=True):
    """Results from before the last change of a job's overrides. `frames`: "" if not known."""

    sentence: str
    frames: str = ""


class WorkerEligibility(Struct, frozen=True, kw_only=True):
    """Whether a worker can run a task. `until_ms`: when its schedule ends the obstacle, or None."""

    id: WorkerId
    name: str
    code: WorkerCode
    sentence: str
    until_ms: int | None = None


class Reason(Struct, frozen=True):
    """One reason. `remedy`: what people can do; "": they only have to wait."""

    code: Code
    sentence: str
    remedy: str = ""
    workers: tuple[WorkerEligibility, ...] = ()


class JobEstimate(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """In how many seconds a job may be completed.

    Without `likely_s`, `why` says why that is unknown; there may be a range nevertheless.
    `is_failing`: the reason is that its last attempts have failed.
    """

    earliest_s: int | None = None
    likely_s: int | None = None
    latest_s: int | None = None
    why: str = ""
    is_failing: bool = False
    lacks_machine: bool = False  # the reason is that no available one can work on it

    @property
    def middle_s(self) -> int:
        """The likely time, or else the middle of the range."""
        if self.likely_s is not None:
            return self.likely_s
        return ((self.earliest_s or 0) + (self.latest_s or 0)) // 2


class FarmForecast(Struct, frozen=True, kw_only=True):
    """When all jobs may be completed. `unknown`: how many jobs have no likely end.

    Nothing is known about their tasks yet, or no worker that is awake can run them. `jobs`: the
    estimates of the jobs in the queue.
    """

    estimate: JobEstimate
    unknown: int
    jobs: dict[JobId, JobEstimate] = {}


class Delay(Struct, frozen=True, kw_only=True):
    """A job that would be done later."""

    job: JobId
    name: str
    person: str
    later_s: int


class PriorityOutlook(Struct, frozen=True, kw_only=True):
    """When a job would be done with a priority, and which other jobs later."""

    priority: int
    estimate: JobEstimate
    sentence: str
    delays: tuple[Delay, ...] = ()


class JobGroup(Struct, frozen=True, kw_only=True):
    """Tasks of a job whose names differ only in numbers. `tasks`: their numbers, such as "1-250".

    `after`: indexes of the groups on which it depends. `level`: how many groups must run before it,
    one after another.
    """

    name: str
    type: str
    tasks: str
    after: tuple[int, ...]
    level: int


class TimeUse(StrEnum):
    """How machines used the time of a job. The first five are phases of tasks that render."""

    RENDERING = "rendering"
    STARTING = "starting"  # Blender, opening the file, and evaluating earlier frames
    REOPENING = "reopening"  # the file, in an open Blender
    COPYING = "copying"  # the job's files
    SAVING = "saving"
    REST = "rest"  # of tasks that render: not measured
    OTHER_TASKS = "other-tasks"  # tasks that do not render
    REPEATED = "repeated"  # completed tasks that were requeued later
    FAILED = "failed"
    INTERRUPTED = "interrupted"
    UNKNOWN = "unknown"  # completed tasks without times


class MachineTime(Struct, frozen=True, kw_only=True):
    """How many seconds each worker spent on a job, including failed attempts.

    A machine's simultaneous tasks count once; `at_once`: their average number.
    `uses`: how many seconds of ended attempts were used for what. `starts`: how often Blender was
    started to render. `failures`: the number of failed attempts of each worker. `rendered`: how
    many attempts have rendered a result. `lost`: how many failed, were interrupted or repeated.
    """

    job: JobId
    name: str
    workers: dict[WorkerId, float]
    at_once: float = 1.0
    uses: dict[TimeUse, float] = {}
    starts: int = 0
    rendered: int = 0
    lost: int = 0
    failures: dict[WorkerId, int] = {}


class RenderingReport(NamedTuple):
    """Which share of a job's machine time was rendering, also in words, and what would help."""

    share: float
    summary: str
    advice: str


class Failure(Struct, frozen=True, kw_only=True):
    task: TaskKey
    attempt: AttemptId
    worker: WorkerId
    ended_ms: int
    message: str
    error: Notice
    is_requeued: bool = False  # its task was requeued after it


class ErrorGroup(Struct, frozen=True, kw_only=True):
    """Failures with the same cause.

    `count`: the number of attempts; `tasks`: the number of tasks; `task_numbers`: which, such as
    "1-7,9". `workers`: the number of failures on each, the highest first. `example`: the latest
    failure. `remedy`: what most likely helps, or "". `needs_new_file`: trying again does not help,
    as the job's file must be changed. `text`: for people. `is_consequence`: of another group.
    """

    words: str
    text: str
    is_consequence: bool
    remedy: str
    needs_new_file: bool
    count: int
    tasks: int
    task_numbers: str
    first_ms: int
    last_ms: int
    workers: tuple[tuple[WorkerId, int], ...]
    example: Failure


class WorkPeriod(NamedTuple):
    """A period in which a worker ran tasks of a job. `failed`: its attempts failed.

    `task`: the task's number, or 0 for several tasks.
    """

    worker: WorkerId
    job: JobId
    start_ms: int
    end_ms: int
    failed: bool
    task: int


class InactivePeriod(NamedTuple):
    """A period in which a worker is asleep, now or later by its schedule, or offline."""

    worker: WorkerId
    start_ms: int
    end_ms: int
    asleep: bool


class WorkTotal(NamedTuple):
    """The total time that a worker spent on a job, and how many attempts it made and failed."""

    worker: WorkerId
    job: JobId
    seconds: float
    attempts: int
    failed: int

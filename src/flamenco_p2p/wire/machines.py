"""Machines in the API: their hardware, load, running tasks and recent work."""

from msgspec import UNSET, Struct, UnsetType

from flamenco_p2p.farm.cluster import Finding
from flamenco_p2p.farm.workers import UseSetting
from flamenco_p2p.wire.json import Timestamp


class Graphics(Struct, frozen=True, kw_only=True):
    """A graphics card. `memory_bytes`: 0 if unknown."""

    name: str
    memory_bytes: int = 0


class Hardware(Struct, frozen=True, kw_only=True):
    """The hardware of a machine."""

    system: str
    processor: str
    cores: int
    memory_bytes: int
    disk_bytes: int
    graphics: tuple[Graphics, ...] = ()


class Load(Struct, frozen=True, kw_only=True):
    """How busy a machine is now.

    `processor`: percent of all cores. `disk_free_bytes`: on the disk with the data folder.
    `graphics` and `graphics_memory`: percent of the busiest graphics card; null if unknown.
    """

    processor: float
    memory_free_bytes: int
    disk_free_bytes: int
    graphics: float | None = None
    graphics_memory: float | None = None


class Busy(Struct, frozen=True, array_like=True):
    """How busy a machine was, as a list of percentages; -1: unknown.

    The list has: processor, memory, disk, graphics, graphics memory.
    """

    processor: int
    memory: int
    disk: int
    graphics: int
    graphics_memory: int


class MachinePast(Struct, frozen=True, kw_only=True):
    """How busy a machine was until now, with one entry for every `pace_s` seconds."""

    pace_s: int
    busy: list[Busy]


class Machine(Struct, frozen=True, kw_only=True):
    """The machine of a node.

    `setup_files`: the files from which it was installed. `downloads`: the names of those that it
    makes of its present version, by system. It offers both at /get. `use`: absent if its node has
    no worker.
    """

    node: str
    hardware: Hardware
    load: Load
    past: MachinePast | UnsetType = UNSET
    setup_files: list[str] = []
    downloads: dict[str, str] = {}
    use: UseSettings | UnsetType = UNSET


class UseSettings(Struct, frozen=True, kw_only=True):
    """When a machine renders for others: its settings of the same names."""

    use: UseSetting
    away_after: str
    render_on_battery: bool


class UseChange(Struct, frozen=True, kw_only=True):
    """New values for some of a machine's settings about its use."""

    use: UseSetting | UnsetType = UNSET
    away_after: str | UnsetType = UNSET
    render_on_battery: bool | UnsetType = UNSET


class WorkerPicture(Struct, frozen=True, kw_only=True):
    """The newest picture that a worker has rendered, as far as the answering node knows."""

    worker_id: str
    job_id: str
    frame: int
    task: int
    at: int


class MachineSettings(Struct, frozen=True, kw_only=True):
    """A machine's name, and the share of its disk for the files of jobs.

    `cards`: the names of its graphics cards. `unused_cards`: those that are kept out of the farm.
    `denoise_on_gpu`: the jobs that it submits accept that offer unasked.
    """

    name: str
    disk_percent: int
    disk_limit_bytes: int
    cards: tuple[str, ...] = ()
    unused_cards: tuple[str, ...] = ()
    denoise_on_gpu: bool = False


class MachineSettingsChange(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """New settings of a machine; those that are left out stay."""

    name: str | UnsetType = UNSET
    disk_percent: int | UnsetType = UNSET
    unused_cards: tuple[str, ...] | UnsetType = UNSET
    denoise_on_gpu: bool | UnsetType = UNSET


class ProblemReport(Struct, frozen=True, kw_only=True):
    """The newest report of a problem on a node. `step`: what is being tested, while it runs.

    `text`: "" until the report is ready. `file`: a name for it.
    """

    is_running: bool = False
    step: str = ""
    text: str = ""
    file: str = ""


class TestFrame(Struct, frozen=True, kw_only=True):
    """A test frame that a machine has rendered. `picture`: a `data:` address."""

    blender: str
    seconds: float
    picture: str


class Examination(Struct, frozen=True, kw_only=True):
    """The results of `flamenco-p2p doctor` on a machine."""

    findings: list[Finding]


class Said(Struct, frozen=True, kw_only=True):
    """The output of a command on a machine, line by line."""

    said: list[str]
    has_failed: bool = False


class Machines(Struct, frozen=True, kw_only=True):
    """The machines of all nodes that answered in time."""

    machines: list[Machine]
    pictures: list[WorkerPicture] = []


class TimelineJob(Struct, frozen=True, kw_only=True):
    """A job on which a worker has worked."""

    id: str
    name: str
    submitter: str
    project: str


class TimelineSpan(Struct, frozen=True, array_like=True):
    """A period in which a worker worked on a job, as a short list: there are many.

    The list has: the worker's id; the job's place in `jobs`; beginning and end in seconds after
    `since`; whether the attempt failed; the task's number, or 0 for several tasks.
    """

    worker: str
    job: int
    start: float
    end: float
    failed: bool
    task: int


class TimelineRest(Struct, frozen=True, array_like=True):
    """A period in which a worker was asleep or away, as a list.

    The list has: the worker's id; beginning and end in seconds after `since`; true for asleep,
    false for away. Future periods come from the worker's sleep schedule. Of past ones, the
    answering node knows only what it has seen itself.
    """

    worker: str
    start: float
    end: float
    asleep: bool


class TimelineEffort(Struct, frozen=True, array_like=True):
    """All work of a worker on a job, as a list.

    The list has: the worker's id; the job's place in `jobs`; seconds; attempts; failed attempts.
    """

    worker: str
    job: int
    seconds: float
    attempts: int
    failed: int


class Timeline(Struct, frozen=True, kw_only=True):
    """What the workers did from `since` to `now`.

    `until`: how far into the future `rests` go. `speeds`: how many times as fast as the farm's
    median a worker was, by its id, if known.
    """

    since: Timestamp
    now: Timestamp
    until: Timestamp
    jobs: list[TimelineJob]
    spans: list[TimelineSpan]
    efforts: list[TimelineEffort]
    rests: list[TimelineRest]
    speeds: dict[str, float]


class RunningTask(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A task that a worker is running.

    `ran_s`: seconds since it started. `silent_s`: seconds since it last reported anything.
    `usual_s`: how long a step usually takes in this job, if known. `stuck`: why somebody should
    look at the task, in a sentence. `is_repetition`: another worker has the task, or has done it.
    `is_evaluating`: Blender first evaluates earlier frames, on which its frame depends. `compiles`:
    "kernels" or "shaders", while the frame waits for them.
    """

    task_id: str
    job_id: str
    name: str
    job_name: str
    worker_id: str
    worker_name: str
    ran_s: float
    silent_s: float
    role: str = ""
    frames: str = ""
    usual_s: float = 0
    stuck: str = ""
    is_repetition: bool = False
    is_evaluating: bool = False
    compiles: str = ""


class RunningTasks(Struct, frozen=True, kw_only=True):
    """All running tasks: those that seem stuck come first, then those that have run longest."""

    tasks: list[RunningTask]

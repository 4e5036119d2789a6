"""Records of jobs, tasks and attempts. Times are in milliseconds since 1970."""

from collections.abc import Mapping
from typing import Annotated, Final

from msgspec import UNSET, Meta, Struct, UnsetType, structs

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.checks import CheckPlan
from flamenco_p2p.farm.completion import Completion, OpenedFile
from flamenco_p2p.farm.deadlines import DeadlineOutlook
from flamenco_p2p.farm.devices import DENOISER, NO_DEVICE_NEED, OPTIX_DENOISER, DeviceNeed
from flamenco_p2p.farm.files import Checkout
from flamenco_p2p.farm.holds import HoldFinding
from flamenco_p2p.farm.ids import AttemptId, JobId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.raw_passes import PassName, PassSource
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskState, TaskStatus
from flamenco_p2p.farm.tasks import TaskRole

FIRST_EPOCH: Final = 1
"""Of a job and its tasks. Requeueing and adding frames begin later ones."""


class JobDependency(Struct, frozen=True):
    """A job that another one waits for. `by_frame`: each frame only waits for the same frame."""

    job: JobId
    by_frame: bool = False


class Conditions(Struct, frozen=True, kw_only=True):
    """When and where a job may run; 0 means no condition.

    `limits`: names in the setting `limits`, each a number of machines that its jobs share.
    """

    after: tuple[JobDependency, ...] = ()
    not_before_ms: int = 0
    max_machines: int = 0
    limits: tuple[str, ...] = ()
    done_by_ms: int = 0

    @property
    def is_limited(self) -> bool:
        return bool(self.max_machines or self.limits)


NO_CONDITIONS: Final = Conditions()


class ConditionsChange(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """New values of some `Conditions`; None: it stays as it is."""

    after: tuple[JobDependency, ...] | None = None
    not_before_ms: int | None = None
    max_machines: int | None = None
    limits: tuple[str, ...] | None = None
    done_by_ms: int | None = None


NO_CHANGE: Final = ConditionsChange()


OverrideValue = bool | int | float | str | tuple[bool | int | float, ...]
Overrides = dict[str, OverrideValue]
"""Values that replace those in a job's .blend; see `rules/frames/overrides`."""


def overridden_engine(overrides: Mapping[str, object]) -> str:
    """Return the engine that an override chooses, in capitals; "" if none does."""
    return _last_of(overrides, "engine", "render.engine")


def _avoid_cycles_on_cards(overrides: Overrides) -> bool:
    is_cycles = overridden_engine(overrides) in ("", "CYCLES")
    return not is_cycles or _last_of(overrides, "device", "cycles.device") == "CPU"


def overridden_denoiser(overrides: Overrides) -> str:
    return _last_of(overrides, "cycles.denoiser")


def _instead_of_optix(overrides: Overrides) -> tuple[str, ...]:
    """Return the denoiser that a scene with the OptiX denoiser needs under overrides, if any."""
    is_cycles = overridden_engine(overrides) in ("", "CYCLES")
    if not is_cycles or _last_of(overrides, "cycles.use_denoising") in ("FALSE", "0"):
        return ()
    is_optix = overridden_denoiser(overrides) in ("", "OPTIX")
    return (OPTIX_DENOISER if is_optix else DENOISER,)


def _last_of(overrides: Mapping[str, object], *names: str) -> str:
    found = [one for name, one in overrides.items() if name.removeprefix("scene.") in names]
    return str(found[-1]).upper() if found else ""


class ChosenBlender(Struct, frozen=True, kw_only=True, order=True):
    """The series of Blender from which all frames of a job come; the farm has chosen it in `epoch`.

    `complete`: only from those Blenders that also have the features of secondary scenes, since the
    farm has some.
    """

    epoch: int
    major: int
    minor: int
    complete: bool = False

    @property
    def series(self) -> str:
        """The series as people write it, such as "5.0"."""
        return f"{self.major}.{self.minor}"


class BlenderNeed(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The Blender that a job needs: the series that saved its file, or newer if allowed.

    `chosen`: the one of these from which its frames come; None: no task was assigned yet.
    """

    major: int
    minor: int
    newer_allowed: bool = True
    chosen: ChosenBlender | None = None


class SetMember(Struct, frozen=True, kw_only=True):
    """A job's place in a set: jobs that are submitted together, and shown and controlled as one.

    `id`: a UUID that they share. `size`: how many were planned; fewer may arrive. `labels`: what
    tells this job from the others, such as its file, scene, camera, view_layer or variant.
    """

    id: str
    name: str
    size: int
    labels: dict[str, str] = {}


class FinishAgain(Struct, frozen=True, kw_only=True):
    """The frames that a job may finish from raw passes, for as long as it has these `overrides`."""

    sources: tuple[PassSource, ...]
    overrides: Overrides


class PassOrder(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Allows a worker to save raw passes, and to finish frames from those that it `names`.

    `submitted`: in a shared folder, the files for which these passes fit. `checked`: named frames
    that are rendered all the same, and compared with their passes.
    """

    names: tuple[tuple[int, PassName], ...] = ()
    submitted: tuple[OpenedFile, ...] = ()
    checked: tuple[int, ...] = ()


class JobSpec(Struct, frozen=True, kw_only=True):
    """What was submitted. `settings`: a JSON object as text.

    People can change priority, desired state, tag and overrides later. `device`: only grows, when
    a worker finds that the scene needs more. `warnings`: what the submitter knew, in
    sentences; `notices`: the same as codes and values, if the submitter has them.
    `checkout`: the job's files, if they are copied to the machines; None: all machines see its
    paths.
    """

    name: str
    type: str
    priority: int
    settings: bytes
    metadata: dict[str, str]
    submitter_platform: str
    submitter: str = ""
    owner: str = ""
    comment: str = ""
    time_zone: str = ""
    shaman_checkout_id: str = ""
    worker_tag: TagId | None = None
    blender: BlenderNeed | None = None
    device: DeviceNeed = NO_DEVICE_NEED
    checkout: Checkout | None = None
    desired: DesiredState = DesiredState.ACTIVE
    overrides: Overrides = {}
    warnings: tuple[str, ...] = ()
    in_set: SetMember | UnsetType = UNSET
    holds: bool | UnsetType = UNSET  # a held picture is rendered once
    notices: tuple[Notice, ...] | UnsetType = UNSET
    keeps: bool | UnsetType = UNSET  # it began with frames of an earlier version
    shared_files: tuple[OpenedFile, ...] | UnsetType = UNSET  # its .blend and libraries
    finish_again: FinishAgain | UnsetType = UNSET
    check_plan: CheckPlan | UnsetType = UNSET
    shot: str | UnsetType = UNSET  # the shot that it continues under another name

    @property
    def shot_name(self) -> str:
        """The jobs of a project that have the same one are versions of each other."""
        return self.shot or self.name

    @property
    def project(self) -> str:
        return self.metadata.get("project", "")

    @property
    def blender_of_frames(self) -> BlenderNeed | None:
        """What a worker must have: only the chosen series, if there is one."""
        if self.blender is None or (chosen := self.blender.chosen) is None:
            return self.blender
        return BlenderNeed(major=chosen.major, minor=chosen.minor, newer_allowed=False)

    @property
    def overridden_device(self) -> DeviceNeed:
        """Its `device`, without the cards or the OptiX denoiser while an override avoids them."""
        need = self.device
        if need.gpu and _avoid_cycles_on_cards(self.overrides):
            need = structs.replace(need, cpu_allowed=True)
        if OPTIX_DENOISER in need.features:
            features = {*need.features} - {OPTIX_DENOISER} | {*_instead_of_optix(self.overrides)}
            need = structs.replace(need, features=tuple(sorted(features)))
        if need.draws_on_card and overridden_engine(self.overrides) == "CYCLES":
            need = structs.replace(need, draws_on_card=False)
        return need

    @property
    def device_of_frames(self) -> DeviceNeed:
        """What a worker must have: also the features of secondary scenes, if others have them."""
        need = self.overridden_device
        if self.blender is None or self.blender.chosen is None or not self.blender.chosen.complete:
            return need
        features = {*need.features, *need.secondary}
        return structs.replace(need, features=tuple(sorted(features)))


class ShotVersion(Struct, frozen=True, gc=False):
    """A job as a version of its shot. `number`: the stored one; 0 if it has none."""

    job: JobId
    name: str
    project: str
    shot: str
    number: int
    created_ms: int
    scene: str = ""
    output_path: str = ""
    submitter: str = ""


class Tally(Struct, frozen=True, kw_only=True):
    """How many tasks of a job are in each state. `ready`: could be assigned now."""

    total: int = 0
    ready: int = 0
    active: int = 0
    done: int = 0
    failed: int = 0
    canceled: int = 0

    @property
    def blocked(self) -> int:
        """How many tasks wait for others."""
        return self.total - self.ready - self.active - self.done - self.failed - self.canceled


class FrameCount(Struct, frozen=True, kw_only=True):
    """How many frames, images or items a job has; 0 if its tasks do not tell.

    `in_test`: the approval after its test frames still waits for one of them.
    """

    total: int = 0
    done: int = 0
    failed: int = 0
    noun: str = "frame"
    has_test: bool = False
    in_test: bool = False


class Job(Struct, frozen=True, kw_only=True):
    """The present state of a job.

    `deleted_ms`: when it was deleted. `dismissed`: its failure needs no attention any more.
    `ended_ms`: when it was completed, failed or was canceled; `updated_ms` may be later.
    `cause`: of its `activity`; that of a pause or failure applies only while it has that status.
    `error`: why a failed job has failed, if that is known. `warnings`: what may be wrong with its
    frames, as its submitter knew.
    """

    id: JobId
    spec: JobSpec
    status: JobStatus
    priority: int
    desired: DesiredState
    tally: Tally
    created_ms: int
    updated_ms: int
    activity: str
    steps_total: int
    steps_done: int
    epoch: int
    requeued: int
    complete: bool
    frames: FrameCount = FrameCount()
    delete_requested_ms: int | None = None
    deleted_ms: int | None = None
    ended_ms: int | None = None
    dismissed: bool = False
    cause: Cause = Cause.OTHER
    error: Notice | None = None
    warnings: tuple[Notice, ...] = ()
    note: str = ""
    conditions: Conditions = NO_CONDITIONS
    hold_finding: HoldFinding = HoldFinding.NONE
    restarted: int = 0  # the epoch in which its frames began anew, with fewer samples
    held_frames: int = 0  # that workers have found, finished or not
    undivided: bool = False  # its images have slices, but Blender renders each in one piece
    outlook: DeadlineOutlook | None = None
    version: int | None = None  # its stored number within its shot

    @property
    def is_deleted(self) -> bool:
        return self.deleted_ms is not None or self.delete_requested_ms is not None

    @property
    def is_withdrawn(self) -> bool:
        return self.is_deleted or self.desired is DesiredState.CANCELED

    def with_device(self, device: DeviceNeed) -> Job:
        return structs.replace(self, spec=structs.replace(self.spec, device=device))

    def with_choice(self, chosen: ChosenBlender | None) -> Job:
        if (need := self.spec.blender) is None:
            return self
        spec = structs.replace(self.spec, blender=structs.replace(need, chosen=chosen))
        return structs.replace(self, spec=spec)


class JobEdit(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """New values for some properties of a job; the others stay as they are."""

    # Each is a register of the same name in `store/schema`. That is all it takes to edit one.
    priority: Annotated[int, Meta(ge=0, le=100)] | UnsetType = UNSET
    note: Annotated[str, Meta(max_length=1000)] | UnsetType = UNSET

    @property
    def values(self) -> dict[str, object]:
        return {name: value for name, value in structs.asdict(self).items() if value is not UNSET}


class Task(Struct, frozen=True, kw_only=True):
    """The present state of a task. `commands`: JSON text, with variables not yet replaced."""

    key: TaskKey
    name: str
    type: str
    priority: int
    status: TaskStatus
    state: TaskState
    epoch: int
    steps_total: int
    steps_done: int
    activity: str
    created_ms: int
    updated_ms: int
    worker: WorkerId | None = None
    attempt: AttemptId | None = None
    touched_ms: int | None = None
    commands: bytes = b"[]"
    role: TaskRole = TaskRole.OTHER
    frames: str = ""
    repeats_test: bool = False  # it was requeued for `Cause.TEST_REPEATED`


KERNELS: Final = "kernels"
SHADERS: Final = "shaders"


class FrameProgress(Struct, frozen=True):
    """How far a worker is with a frame: `done` of 1, and how long the rest takes, if known.

    `is_evaluating`: whether Blender evaluates the frames on which it depends. It is only set when
    that begins or ends, and then `done` is unknown. `compiles`: what the frame waits for, "kernels"
    or "shaders"; the next progress ends that.
    """

    done: float
    left_s: int | None = None
    is_evaluating: bool | UnsetType = UNSET
    compiles: str | UnsetType = UNSET


class Attempt(Struct, frozen=True, kw_only=True):
    """An attempt at a task. `outcome`: "" while it runs; `message`: the worker's last one.

    `cause`: why it has ended, unless it was completed.
    """

    id: AttemptId
    epoch: int
    worker: WorkerId
    started_ms: int
    ended_ms: int | None
    outcome: str
    message: str
    completion: Completion = Completion()
    cause: Notice = Notice()


class BatchTask(Struct, frozen=True, kw_only=True):
    """A task that a worker renders together with an assigned one: its number, and its frame."""

    task: int
    attempt: AttemptId
    epoch: int
    frame: int


class Assignment(Struct, frozen=True, kw_only=True):
    """A task for a worker, with everything about the job that the worker needs.

    `outputs_stale`: files that the task made before it was requeued. `from_scratch`: the task was
    added to the job later, so that all files in the place of its frames are older. `checkout`: as
    in the job; its outputs begin in an empty folder, so that no file is stale. `batch`: the
    tasks that are reserved to be rendered with it.
    """

    task: TaskKey
    attempt: AttemptId
    epoch: int
    name: str
    type: str
    priority: int
    steps_total: int
    commands: bytes
    job_priority: int
    job_type: str
    role: TaskRole = TaskRole.OTHER
    frames: str = ""
    blender: BlenderNeed | None = None
    device: DeviceNeed = NO_DEVICE_NEED
    overrides: Overrides = {}
    outputs_stale: tuple[str, ...] = ()
    from_scratch: bool = False
    checkout: Checkout | None = None
    batch: tuple[BatchTask, ...] = ()

    @classmethod
    def with_copied_files(
        cls, job: Job, task: Task, attempt: AttemptId, device: DeviceNeed
    ) -> Assignment:
        return cls(
            task=task.key, attempt=attempt, epoch=task.epoch, name=task.name, type=task.type,
            priority=task.priority, steps_total=task.steps_total, commands=task.commands,
            role=task.role, frames=task.frames,
            job_priority=job.priority, job_type=job.spec.type, blender=job.spec.blender_of_frames,
            device=device, overrides=job.spec.overrides, checkout=job.spec.checkout,
        )  # fmt: skip

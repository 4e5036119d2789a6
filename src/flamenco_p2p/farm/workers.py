"""Records of workers, their tags and their sleep schedules."""

from enum import StrEnum
from typing import Final

from msgspec import UNSET, Struct, UnsetType

from flamenco_p2p.farm.cluster import Contact
from flamenco_p2p.farm.devices import RenderDevices
from flamenco_p2p.farm.ids import NodeId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import WorkerStatus

TEMPORARY_MARK = " (temporary)"
"""Ends the `software` of a temporary node's worker, for people."""


class InstalledBlender(Struct, frozen=True, kw_only=True):
    """A Blender on a worker's machine. `kind`: installed, embedded or configured.

    `devices`: what it can render with, if that is known.
    """

    major: int
    minor: int
    patch: int = 0
    kind: str = "installed"
    devices: RenderDevices | UnsetType = UNSET


class Takes(StrEnum):
    """Whose jobs a machine renders."""

    EVERYTHING = "everything"
    OWN = "own"
    NOTHING = "nothing"


class UseSetting(StrEnum):
    """When a machine renders the jobs of others: the setting `use`.

    `AUTO`: as `IDLE`, but at once after a person has started the program.
    """

    AUTO = "auto"
    ALWAYS = "always"
    IDLE = "idle"
    NEVER = "never"


class Availability(Struct, frozen=True, kw_only=True):
    """For whom a worker renders at the moment; never replicated.

    `reason`: why not for everybody, such as “in use”. `person`: USER@HOST of the machine's person.
    `held`: tasks that it has suspended until that person is away. `second_attempt`: the task that
    it renders again, because another worker's frames are doubtful or late. `trouble`: what people
    should know about its failures, or "". `is_asleep`: its machine is silent, and the farm would
    try to wake it over the network.
    """

    takes: Takes = Takes.EVERYTHING
    reason: str = ""
    person: str = ""
    held: tuple[TaskKey, ...] = ()
    second_attempt: TaskKey | None = None
    trouble: str = ""
    is_asleep: bool = False


class Absence(Struct, frozen=True, array_like=True):
    """How a worker has gone without signing off, and when it loses its tasks; never replicated."""

    contact: Contact
    requeue_in_s: int | None = None


class MachineState(StrEnum):
    """Whether a machine is there, for people."""

    RENDERING = "rendering"
    READY = "ready"
    FAILING = "failing"  # it is idle, and on probation
    STARTING = "starting"
    IN_USE = "in use"  # it renders only its person's jobs
    UNAVAILABLE = "unavailable"  # on battery, without Blender, or set to never render
    ASLEEP = "asleep"  # its worker, by a schedule or a request
    NOT_RESPONDING = "not responding"  # unplugged, without power, or suspended
    NOT_RENDERING = "not rendering"  # its node runs; its worker has stopped, or not started yet
    OFF = "off"


GONE_STATES: Final = (MachineState.NOT_RESPONDING, MachineState.NOT_RENDERING, MachineState.OFF)


class MachinePresence(Struct, frozen=True):
    """Whether a machine is there. `text` follows "NAME is", and says what becomes of its frames."""

    state: MachineState
    text: str

    @property
    def is_gone(self) -> bool:
        """Whether the farm cannot reach its worker."""
        return self.state in GONE_STATES


class StatusRequest(Struct, frozen=True, kw_only=True):
    """The status that people requested for a worker. `is_lazy`: after its current task."""

    status: WorkerStatus
    is_lazy: bool = False


class SleepSchedule(Struct, frozen=True, kw_only=True):
    """When a worker sleeps: on `days` (0 = Monday; none: every day) from `start` until `end`.

    Both are minutes after midnight in `time_zone` ("": the manager's); None: the beginning or the
    end of the day. An `end` that is not later than `start` is on the next day; the night belongs to
    the day on which it begins. `is_lazy`: a running task may finish first.
    """

    is_active: bool
    days: tuple[int, ...] = ()
    start: int | None = None
    end: int | None = None
    time_zone: str = ""
    is_lazy: bool = False


class Tag(Struct, frozen=True, kw_only=True):
    id: TagId
    name: str
    description: str = ""


class Worker(Struct, frozen=True, kw_only=True):
    """The present state of a worker. `secret_digest`: the hash of its password.

    `can_fetch`: its node copies the files of jobs to it. `status_set_ms`, `sleep_set_ms`,
    `requested_ms`: when it took its status, when its schedule was set, and when a status was
    requested.
    """

    id: WorkerId
    name: str
    secret_digest: bytes
    platform: str
    address: str
    software: str
    task_types: tuple[str, ...]
    status: WorkerStatus
    requested: StatusRequest | None
    can_restart: bool
    updated_ms: int
    blenders: tuple[InstalledBlender, ...] = ()
    can_fetch: bool = False
    node: NodeId | None = None
    tags: frozenset[TagId] = frozenset()
    sleep: SleepSchedule | None = None
    status_set_ms: int = 0
    sleep_set_ms: int = 0
    requested_ms: int = 0
    deleted_ms: int | None = None
    is_temporary: bool = False  # its node leaves by itself; then the worker is removed

"""The hardware and load of the farm's machines in the API."""

from __future__ import annotations

from msgspec import UNSET, Struct, UnsetType

from flamenco_p2p.farm.cluster import Finding
from flamenco_p2p.farm.workers import UseSetting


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

    `setup_files`: the downloads that it offers to others at /get. `use`: absent if its node has no
    worker.
    """

    node: str
    hardware: Hardware
    load: Load
    past: MachinePast | UnsetType = UNSET
    setup_files: list[str] = []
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

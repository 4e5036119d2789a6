"""Answers as a worker acts on them, also if they come from Flamenco's manager."""

from typing import Any

import msgspec

from flamenco_p2p.farm.devices import CPU_ALLOWED, DeviceNeed
from flamenco_p2p.farm.holds import HoldOrder
from flamenco_p2p.farm.jobs import PassOrder
from flamenco_p2p.farm.kept_scenes import SceneOrder
from flamenco_p2p.wire.blender_versions import BlenderNeed
from flamenco_p2p.wire.files.transferred_files import ContentName
from flamenco_p2p.wire.tasks import BatchTask


class StateWanted(msgspec.Struct, frozen=True):
    """The status that the worker shall take, such as `awake`, `asleep`, `offline` or `restart`."""

    status_requested: str


class Command(msgspec.Struct, frozen=True):
    """A command of a task. `total_step_count`: 0 if the command reports no steps."""

    name: str
    parameters: dict[str, Any] = {}
    total_step_count: int = 0


class AssignedTask(msgspec.Struct, frozen=True):
    """A task for this worker. Flamenco's own manager does not send the fields from `attempt` on.

    `checkout`: the list of the job's files, if the farm copies them. `is_own`: the job belongs to
    the person at the worker's machine. `batch`: tasks that the worker may render together with it.
    """

    uuid: str
    job: str
    name: str
    commands: list[Command] = []
    job_type: str = ""
    task_type: str = ""
    attempt: str | None = None
    epoch: int | None = None
    blender: BlenderNeed | None = None
    device: DeviceNeed = CPU_ALLOWED
    stale_outputs: list[str] = []
    from_scratch: bool = False
    checkout: ContentName | None = None
    is_own: bool = True
    batch: list[BatchTask] = []
    holds: HoldOrder | None = None
    raw_passes: PassOrder | None = None
    kept_scene: SceneOrder | None = None


class NothingToDo(msgspec.Struct, frozen=True):
    """There is no task and no new status. `held`: the farm delayed its answer, so ask at once."""

    held: bool

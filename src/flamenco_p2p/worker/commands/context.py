"""What a command can use of the worker that runs it."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec import Struct

from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.task_file_provider import TaskFolders
from flamenco_p2p.files.artifacts.growing_pictures import ShownRange
from flamenco_p2p.worker.blender.frames_at_once import FrameCost
from flamenco_p2p.worker.programs import BlenderRequirement, Programs
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_stopwatch import TaskStopwatch


class CommandFailed(Exception):
    """The command has failed. The text becomes the task's activity and goes into its log."""


class TaskSetup(Struct, frozen=True, kw_only=True):
    """What all contexts of a task share."""

    programs: Programs
    slot: Slot
    card: int | None  # the slot's, when the task began
    required_blender: BlenderRequirement | None  # None: unknown
    device_need: DeviceNeed
    oom_score_adjust: int | None  # see `oom_score`
    measured: Callable[[FrameCost | None], None]  # takes what a frame has cost; None: unknown


class CommandContext:
    """The running task, for its commands. Paths are absolute.

    This class ignores all that commands report. A subclass takes what it needs.
    """

    folders: TaskFolders | None = None
    """The job's own folders if the farm copies its files. It may use no other folders."""
    known_outputs: frozenset[str] = frozenset()
    """Files that an earlier attempt of this task has saved and checked."""
    stale_outputs: frozenset[str] = frozenset()
    """Files of this task from before it was requeued."""
    from_scratch = False
    """Whether all existing frames of this task are outdated."""
    frame_finished: Callable[[Sequence[str]], None] | None = None
    """In a batch: takes the files of each frame, below the output folder; else None."""

    def __init__(self, setup: TaskSetup, stopwatch: TaskStopwatch) -> None:
        self.programs, self.required_blender = setup.programs, setup.required_blender
        self.device_need, self.card = setup.device_need, setup.card
        self.oom_score_adjust, self.measured = setup.oom_score_adjust, setup.measured
        self.resident_blender = setup.slot.resident_blender
        self.on_start, self.on_end = setup.slot.add, setup.slot.remove  # with a process id
        self.stopwatch = stopwatch

    async def log(self, line: str) -> None:
        """Add a line, without line end, to the task's log."""

    async def remark(self, sentence: str) -> None:
        """Tell people what is missing in the task's result. The log gets it, too."""

    async def step(self) -> None:
        """Report a unit of progress."""

    def frame_progress(self, progress: FrameProgress) -> None:
        """Report how far the present frame is."""

    async def saved(self, path: str) -> None:
        """Report a file that a program has written."""

    async def preview(self, path: str, frame: str) -> None:
        """Show a picture of a frame that other programs cannot read, and delete it then.

        The picture may be gone as soon as its program ends.
        """

    async def show_range(self, path: str, shown: ShownRange) -> None:
        """Add the picture of a range to that of its image, and delete it then."""

    def skipped(self, path: str) -> None:
        """Report a file of the task that existed already and that a program left unchanged."""

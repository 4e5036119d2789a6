"""What a command can use of the worker that runs it."""

from __future__ import annotations

from collections.abc import Callable, Sequence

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


class CommandContext:
    """The running task, for its commands. Paths are absolute.

    This class ignores all that commands report. A subclass begins as a copy of such a context, and
    takes what it needs.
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

    def __init__(
        self,
        programs: Programs,
        slot: Slot,
        stopwatch: TaskStopwatch,
        *,
        required_blender: BlenderRequirement | None,
        device_need: DeviceNeed,
        oom_score_adjust: int | None,
        measured: Callable[[FrameCost | None], None],
    ) -> None:
        """`required_blender`: None: unknown. `oom_score_adjust`: see `oom_score`.

        `measured` remembers what a frame took of the machine; None: that is not known.
        """
        self.programs = programs
        self.resident_blender, self.card = slot.resident_blender, slot.card
        self.on_start, self.on_end = slot.add, slot.remove  # for each program, with its process id
        self.stopwatch = stopwatch
        self.required_blender = required_blender
        self.device_need = device_need
        self.oom_score_adjust = oom_score_adjust
        self.measured = measured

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

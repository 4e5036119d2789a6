"""The special kinds of work that a task can be: a batch, or a range of an image."""

import asyncio
import logging
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct, field, structs

from flamenco_p2p.clock import steady_s
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.completion import RecordedKey
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.holds import HoldReport
from flamenco_p2p.farm.ids import format_task_id
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.kept_scenes import SceneReport
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.rules.frames.batches import LONG_FRAME_S, with_frames
from flamenco_p2p.rules.frames.image_slices import with_slices
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE
from flamenco_p2p.wire.tasks import BatchTask
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.commands.blender_run import OpenBlenderFailed
from flamenco_p2p.worker.commands.context import CommandContext
from flamenco_p2p.worker.process import keep_file
from flamenco_p2p.worker.tasks import task_files
from flamenco_p2p.worker.tasks.invalid_pixels import invalid_share
from flamenco_p2p.worker.tasks.reports import TaskReassigned, completion_fields
from flamenco_p2p.worker.tasks.slot import TaskStopwatch
from flamenco_p2p.worker.tasks.task_files import FramePicture
from flamenco_p2p.worker.tasks.task_run import Purpose, TaskRun

log = logging.getLogger(__name__)

LAST_FRAME_S: Final = 1.0
"""How long a batch that ends early waits for its present frame."""

# Frames are decoded while Blender renders the next ones, so the end of a batch waits for no heap of
# them. Very quick frames go in groups, as each upload has a cost of its own.
_SHOW_EVERY_S: Final = 0.2

# The limit is in characters. A report contains the remarks four times, and must fit into a request.
_MAX_REMARK_CHARS: Final = 16 * 1024


class _Frame(Struct):
    """The results of one frame of a batch.

    `task` is None for the first frame. `picture` is a temporary preview with the share of NaN
    pixels; see `FramePicture`.
    """

    task: BatchTask | None
    stopwatch: TaskStopwatch = field(default_factory=TaskStopwatch)
    remarks: list[Notice] = field(default_factory=list)
    saved: list[str] = field(default_factory=list)
    picture: tuple[Path, float] | None = None
    paths: Sequence[str] = ()
    files: Sequence[OutputFile] = ()
    holds: HoldReport = HoldReport()
    kept_scene: SceneReport | None = None
    keys: Sequence[RecordedKey] = ()
    raw_passes: PassReport = PassReport()

    def result(self, peak_bytes: int) -> dict[str, object]:
        times = self.stopwatch.result()
        fields = completion_fields(peak_bytes, self.remarks, times, self.holds, self.kept_scene)
        sources = {"keys": self.keys, "raw_passes": self.raw_passes}
        return fields | {name: value for name, value in sources.items() if value}


class Batch(Purpose, CommandContext):
    """Renders a task together with the short ones that follow it; see `rules/frames/batches`.

    A batch has a folder of its own, and only the files of finished frames count. If anything goes
    wrong, it ends there without a failure: that frame is rendered alone next, to show why.
    """

    def __init__(self, run: TaskRun, files: task_files.TaskFiles) -> None:
        Purpose.__init__(self, run)
        CommandContext.__init__(self, run.setup, TaskStopwatch())
        self.frame_finished = self._finish_frame
        self._task, self._reports, self._files = run.task, run.reports, files.for_batch()
        self._finished: list[_Frame] = []
        self._shown, self._shown_s = 0, steady_s()
        self._previews_read: list[asyncio.Event] = []
        self._begin_frame(None)
        self._limit = asyncio.Timeout(None)
        self._is_rendering = self.is_ending = False

    @property
    def tasks_done(self) -> int:
        return sum(not frame.holds.copied for frame in self._finished) or 1

    @property
    def has_copies(self) -> bool:
        return any(frame.holds.copied for frame in self._finished)

    @property
    def has_left_frames(self) -> bool:
        return self.run.programs_have_ended and len(self._finished) <= len(self._task.batch)

    async def execute(self) -> CommandFailed | None:
        (command,) = await self._files.prepare(self._task.commands, self.run.report_activity)
        self.folders = self._files.folders
        args = with_frames(command.parameters["args"], (one.frame for one in self._task.batch))
        await self.run.wait_for_turn()
        self._is_rendering = True
        try:
            async with self._limit:
                await run_command(command.name, command.parameters | {"args": args}, self)
        except (CommandFailed, OpenBlenderFailed, TimeoutError) as error:
            await self.log(f"note: this frame ends its batch, and begins anew. {error}".strip())
        finally:
            self._is_rendering = False
            self._reports.log_of = None
        if self.is_ending and not self._finished:
            raise TaskReassigned
        return None if self._finished else await super().execute()

    async def save(self) -> None:
        if not self._finished:
            await super().save()
            return
        paths = {path for frame in self._finished for path in frame.paths}
        files = {file.path: file for file in await self._files.save_outputs(paths)}
        await self.run.has_begun.wait()
        self._show_finished()
        for frame in self._finished:
            frame.files = [files[path] for path in frame.paths if path in files]

    def _show_finished(self) -> None:
        """Queue the previews of the frames that were finished since the last call."""
        first, of_first = self._files.request.task, task_files.frame_names(self.run.task)
        for frame in self._finished[self._shown :]:
            task = format_task_id(first._replace(no=frame.task.task) if frame.task else first)
            names = of_first._replace(frames=str(frame.task.frame)) if frame.task else of_first
            pictures = [FramePicture(task, Path(path), None, names) for path in frame.saved]
            if frame.picture is not None:
                pictures.append(FramePicture(task, *frame.picture, names))
            self._previews_read += map(self.run.previews.enqueue, pictures)
        self._shown, self._shown_s = len(self._finished), steady_s()

    async def report(self) -> None:
        if not self._finished:
            await super().report()
            return
        peak_bytes, first = self.run.memory.peak_bytes, self._finished[0]
        batch = [
            _batch_result(frame.task, files=frame.files, **frame.result(peak_bytes))
            for frame in self._finished
            if frame.task is not None
        ]
        await self._reports.report_files(first.files)
        costs = None if self.run.was_suspended else self.costs
        await self._reports.completed(
            first.result(peak_bytes), batch=batch, reads=self.reads, costs=costs
        )
        # The previews must be read before the files are deleted.
        for is_read in self._previews_read:
            await is_read.wait()

    async def release(self) -> None:
        await super().release()
        await self._files.release()

    def end_early(self) -> bool:
        """Ask Blender to stop after its frame. Killing it could lose a frame that is just saved."""
        if self._is_rendering and not self.is_ending and not self._limit.expired():
            self.is_ending = True
            self._limit.reschedule(asyncio.get_running_loop().time() + LAST_FRAME_S)
            if (blender := self.resident_blender.rendering) is not None:
                blender.end_batch()
        return self._is_rendering or bool(self._finished)

    def _begin_frame(self, task: BatchTask | None) -> None:
        self._present = _Frame(task)
        self.stopwatch = self._present.stopwatch
        self._reports.log_of = task

    def _finish_frame(self, paths: Sequence[str]) -> None:
        """Record the present frame as finished, and begin the next. Raises `CommandFailed`."""
        if not paths or sum(len(one.paths) for one in self._finished) + len(paths) > MAX_AT_ONCE:
            raise CommandFailed(f"It has made {len(paths)} files.")
        if (
            sum(len(str(each)) for one in self._finished for each in one.remarks)
            > _MAX_REMARK_CHARS
        ):
            raise CommandFailed("The frames before have many remarks.")
        self._present.paths = [task_files.real_names(path) for path in paths]
        self._present.holds, self.holds = self.holds, HoldReport()
        self._present.kept_scene, self.kept_scene = self.kept_scene, None
        # Only the newest list of the job's identical frames is reported; older lists are dropped.
        for frame in self._finished if self._present.holds.found else ():
            frame.holds = frame.holds.without_frames()
        self._present.keys, self._present.raw_passes = self.keys, self.raw_passes
        self._finished.append(self._present)
        if self.run.has_begun.is_set() and steady_s() - self._shown_s > _SHOW_EVERY_S:
            self._show_finished()
        following = self._task.batch[len(self._finished) - 1 :]
        self._begin_frame(following[0] if following else None)
        self._limit_frame(asyncio.get_running_loop().time() + LONG_FRAME_S)

    def _limit_frame(self, until_s: float | None) -> None:
        if self._is_rendering and not self.is_ending and not self._limit.expired():
            self._limit.reschedule(until_s)

    # --- Methods that the command calls.

    def begin_scene_check(self) -> None:
        """Lift the present frame's time limit, as the frames before it need its check."""
        self._limit_frame(None)

    async def log(self, line: str) -> None:
        # Lines that come after the batch's last frame belong to no task, and are dropped.
        if len(self._finished) <= len(self._task.batch):
            await self._reports.log(task_files.real_names(line))

    async def remark(self, remark: Notice) -> None:
        remark = task_files.with_artists_paths(remark, self.folders)
        self._present.remarks.append(remark)
        await self.log(f"note: {remark}")

    def frame_progress(self, progress: FrameProgress) -> None:
        """Report the progress of the batch's first frame, the only one that may take long."""
        if not self._finished:
            self._reports.frame_progress(progress)

    async def saved(self, path: str) -> None:
        self._present.saved.append(path)

    async def preview(self, path: str, frame: str) -> None:
        """Keep Blender's preview of a frame whose format other programs cannot read."""
        with suppress(OSError):  # The frame itself is saved, so a lost preview does no harm.
            self._present.picture = await drives.wait(
                frame, lambda: (keep_file(Path(path)), invalid_share(Path(frame)))
            )


class Range(Purpose):
    """Renders neighbouring slices of an image into one file, the result of the first task."""

    async def execute(self) -> CommandFailed | None:
        (first,) = self.run.task.commands
        parameters = with_slices(first.parameters, len(self.run.task.batch))
        commands = await self.run.prepare([structs.replace(first, parameters=parameters)])
        return await self.run.commands.execute(commands)

    async def report(self) -> None:
        activity = f"Completed together with {self.run.task.name}"
        batch = [_batch_result(one, activity=activity, files=[]) for one in self.run.task.batch]
        await self._report_commands(batch)


def _batch_result(task: BatchTask, /, **fields: object) -> dict[str, object]:
    return {"task": task.task, "attempt": task.attempt, "epoch": task.epoch, **fields}

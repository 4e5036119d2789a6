"""Render a task together with the short ones that follow it; see `rules/frames/batches`.

A batch has a folder of its own, and only the files of finished frames count. If anything goes
wrong, it ends there without a failure: that frame is rendered alone next, which tells the reason.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from msgspec import Struct, field, structs

from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.farm.files import OutputFile, ReportProgress, TaskFolders
from flamenco_p2p.farm.ids import format_task_id, parse_task_id
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.files.images import pixel_digests
from flamenco_p2p.rules.frames.batches import LONG_FRAME_S, with_frames
from flamenco_p2p.rules.frames.image_slices import with_slices
from flamenco_p2p.rules.jobs.persistent_data import OVERRIDE
from flamenco_p2p.rules.jobs.worker_commands import apply_overrides
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE
from flamenco_p2p.wire.tasks import BatchTask
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.commands.blender_run import OpenBlenderFailed
from flamenco_p2p.worker.commands.context import CommandContext, TaskSetup
from flamenco_p2p.worker.process import keep_file
from flamenco_p2p.worker.tasks.invalid_pixels import invalid_share
from flamenco_p2p.worker.tasks.reports import TaskReports, completion_fields
from flamenco_p2p.worker.tasks.slot import TaskStopwatch
from flamenco_p2p.worker.tasks.task_files import (
    FramePicture,
    TaskFiles,
    real_names,
    with_artists_paths,
)

log = logging.getLogger(__name__)

LAST_FRAME_S: Final = 1.0
"""So long a batch that ends early waits for its present frame."""

_MOST_REMARKS: Final = 32 * 1024  # characters; one report has them twice, and must fit a request


class _Frame(Struct):
    """A frame of the batch. `task`: None for the first one. `picture`: see `FramePicture`."""

    task: BatchTask | None
    stopwatch: TaskStopwatch = field(default_factory=TaskStopwatch)
    remarks: list[str] = field(default_factory=list)
    saved: list[str] = field(default_factory=list)
    picture: tuple[Path, float] | None = None
    paths: Sequence[str] = ()
    files: Sequence[OutputFile] = ()

    def result(self, peak_bytes: int) -> dict[str, object]:
        return completion_fields(peak_bytes, self.remarks, self.stopwatch.result())


class Batch(CommandContext):
    """One attempt at a batch."""

    def __init__(
        self, setup: TaskSetup, task: AssignedTask, reports: TaskReports, files: TaskFiles
    ) -> None:
        """All arguments are those of the first task."""
        super().__init__(setup, TaskStopwatch())
        self.frame_finished = self._finish_frame
        self.task_files = files.for_batch()
        self._task = task
        self._reports = reports
        self._finished: list[_Frame] = []
        self._begin_frame(None)
        self._limit = asyncio.Timeout(None)
        self._is_rendering = self.is_ending = False
        self._command: Command | None = None

    def __len__(self) -> int:
        """Return the number of finished frames."""
        return len(self._finished)

    async def prepare(self, report_progress: ReportProgress) -> None:
        """Lay out the files; see `TaskFiles.prepare`."""
        (command,) = await self.task_files.prepare(self._task.commands, report_progress)
        self.folders = self.task_files.folders
        args = with_frames(command.parameters["args"], (one.frame for one in self._task.batch))
        self._command = structs.replace(command, parameters=command.parameters | {"args": args})

    async def render(self) -> None:
        """Render as many frames as go well."""
        assert self._command is not None  # noqa: S101 -- after `prepare`
        self._is_rendering = True
        try:
            async with self._limit:
                await run_command(self._command.name, self._command.parameters, self)
        except (CommandFailed, OpenBlenderFailed, TimeoutError) as error:
            await self.log(f"note: this frame ends its batch, and begins anew. {error}".strip())
        finally:
            self._is_rendering = False
            self._reports.log_into(None)

    def end_early(self) -> bool:
        """Begin no more frames; return whether some are finished, or may still be.

        Blender is asked to stop. If it were killed, a frame that it has just saved would be lost.
        """
        if self._is_rendering and not self.is_ending and not self._limit.expired():
            self.is_ending = True
            self._limit.reschedule(asyncio.get_running_loop().time() + LAST_FRAME_S)
            if (blender := self.resident_blender.rendering) is not None:
                blender.end_batch()
        return self._is_rendering or bool(self._finished)

    def _begin_frame(self, task: BatchTask | None) -> None:
        self._present = _Frame(task)
        self.stopwatch = self._present.stopwatch
        self._reports.log_into(task)

    def _finish_frame(self, paths: Sequence[str]) -> None:
        """Keep the present frame. Raises `CommandFailed`."""
        if not paths or sum(len(one.paths) for one in self._finished) + len(paths) > MAX_AT_ONCE:
            raise CommandFailed(f"It has made {len(paths)} files.")
        if sum(len(text) for one in self._finished for text in one.remarks) > _MOST_REMARKS:
            raise CommandFailed("The frames before have many remarks.")
        self._present.paths = [real_names(path) for path in paths]
        self._finished.append(self._present)
        following = self._task.batch[len(self._finished) - 1 :]
        self._begin_frame(following[0] if following else None)
        if self._is_rendering and not self.is_ending and not self._limit.expired():
            self._limit.reschedule(asyncio.get_running_loop().time() + LONG_FRAME_S)

    def pictures(self) -> list[FramePicture]:
        """Return what shows the finished frames."""
        first = parse_task_id(self._task.uuid)
        assert first is not None  # noqa: S101 -- else its files would not be copied
        pictures = []
        for frame in self._finished:
            task = format_task_id(first._replace(no=frame.task.task) if frame.task else first)
            pictures += [FramePicture(task, Path(path)) for path in frame.saved]
            if frame.picture is not None:
                pictures.append(FramePicture(task, *frame.picture))
        return pictures

    async def save(self) -> None:
        """Store the files of the finished frames; see `TaskFiles.save_outputs`."""
        paths = {path for frame in self._finished for path in frame.paths}
        files = {file.path: file for file in await self.task_files.save_outputs(paths)}
        for frame in self._finished:
            frame.files = [files[path] for path in frame.paths if path in files]

    async def report(self, peak_bytes: int) -> None:
        """Report the finished frames as completed. Raises `TaskReassigned`."""
        first, *others = self._finished
        batch = [
            {
                "task": frame.task.task, "attempt": frame.task.attempt, "epoch": frame.task.epoch,
                "files": frame.files, **frame.result(peak_bytes),
            }
            for frame in others
            if frame.task is not None
        ]  # fmt: skip
        await self._reports.report_files(first.files)
        await self._reports.completed(first.result(peak_bytes), batch=batch)

    # --- for the command

    async def log(self, line: str) -> None:
        """Add a line to the log of the present frame."""
        if len(self._finished) <= len(self._task.batch):  # else there is none
            await self._reports.log(real_names(line))

    async def remark(self, sentence: str) -> None:
        """Tell people what is missing in the present frame."""
        sentence = with_artists_paths(sentence, self.folders)
        self._present.remarks.append(sentence)
        await self.log(f"note: {sentence}")

    def frame_progress(self, progress: FrameProgress) -> None:
        """Report how far the first frame is. Only that one may take long."""
        if not self._finished:
            self._reports.frame_progress(progress)

    async def saved(self, path: str) -> None:
        """Remember a file of the present frame."""
        self._present.saved.append(path)

    async def preview(self, path: str, frame: str) -> None:
        """Keep the picture of a frame that other programs cannot read."""
        with suppress(OSError):  # the frame itself is saved
            self._present.picture = await asyncio.to_thread(
                lambda: (keep_file(Path(path)), invalid_share(Path(frame)))
            )


# --- Render a slice of an image together with the ones that the farm has reserved after it.
# They become one file, which is the result of the first task; see `rules/frames/image_slices`.


def range_commands(task: AssignedTask) -> Sequence[Command]:
    """Return the commands that render all slices."""
    if not task.batch:
        return task.commands
    (command,) = task.commands
    return [structs.replace(command, parameters=with_slices(command.parameters, len(task.batch)))]


def other_slices(task: AssignedTask) -> Sequence[object]:
    """Return the reports that complete the other tasks."""
    activity = f"Completed together with {task.name}"
    return [
        {
            "task": one.task, "attempt": one.attempt, "epoch": one.epoch, "activity": activity,
            "files": [],
        }
        for one in task.batch
    ]  # fmt: skip


# --- Render a frame with and without Persistent Data, and compare pixels and time.
# With it, the frame is the second one of its Blender: only then does Cycles use what it has kept.
# Nothing is delivered, and no Blender that took part renders for the job afterwards.

_BETWEEN_FRAMES_S: Final = 0.03  # that Blender's times leave out; very short frames gain less


class Finding(NamedTuple):
    """`gain`: how many times as fast the frame was; 0: its pixels differ; None: unknown."""

    sentence: str
    gain: float | None = None


class Comparison(CommandContext):
    """One comparison. Nobody sees its frames, and all files in its output folder count."""

    def __init__(self, setup: TaskSetup, folders: TaskFolders | None) -> None:
        """`setup`: of the task whose commands are used. `folders`: with its files laid out."""
        super().__init__(setup, TaskStopwatch())
        self.folders = folders
        self.measured = lambda _: None  # the job's frames cost something else
        self._frames_s: list[float] = []

    async def run(self, commands: Sequence[Command], before: int, frame: int) -> Finding:
        """Compare `frame`; with Persistent Data it follows the frame `before`."""
        try:
            usual = await self._render(commands, str(frame), is_persistent=False)
            kept = await self._render(commands, f"{before},{frame}", is_persistent=True)
        except (CommandFailed, OSError) as error:
            return Finding(f"Nothing was compared. {error}")
        finally:
            await self.resident_blender.close()
        if not usual or len(self._frames_s) != 3:
            return Finding("Nothing was compared: Blender did not render each frame once.")
        if not usual.items() <= kept.items():
            return Finding(f"Frame {frame} has other pixels with Persistent Data.", 0.0)
        # The frame before was prepared in full, too. The shorter time promises less.
        usual_s, kept_s = min(self._frames_s[:2]), self._frames_s[2]
        sentence = f"Frame {frame} is the same, and takes {kept_s:.2f} s instead of {usual_s:.2f}."
        return Finding(sentence, (usual_s + _BETWEEN_FRAMES_S) / (kept_s + _BETWEEN_FRAMES_S))

    async def _render(
        self, commands: Sequence[Command], frames: str, *, is_persistent: bool
    ) -> dict[Path, bytes]:
        """Return the digests of the frames' files. Raises `CommandFailed`, and `OSError`."""
        if self.folders is None or [one.name for one in commands] != ["blender-render"]:
            raise CommandFailed("The task does more than render.")
        args = list(commands[0].parameters["args"])
        places = [at for at, word in enumerate(args[:-1], 1) if word in ("-f", "--render-frame")]
        if len(places) != 1:
            raise CommandFailed("The task has no list of frames.")
        args[places[0]] = frames
        usual = {"name": "blender-render", "parameters": commands[0].parameters | {"args": args}}
        (command,) = apply_overrides([usual], {OVERRIDE: True} if is_persistent else {})
        await asyncio.to_thread(_delete_files, self.folders.outputs)  # also of tasks before
        await run_command("blender-render", command["parameters"], self)
        return await asyncio.to_thread(pixel_digests, self.folders.outputs)

    # --- for the command

    async def step(self) -> None:
        """Remember how long the frame took."""
        self._frames_s.append(self.stopwatch.last_frame_s)

    async def log(self, line: str) -> None:
        """Keep a line from the task's log, which is about its real frames."""
        log.debug("comparison: %s", line)


def _delete_files(folder: str) -> None:
    for path in [path for path in Path(folder).rglob("*") if path.is_file()]:
        delete_file(path)

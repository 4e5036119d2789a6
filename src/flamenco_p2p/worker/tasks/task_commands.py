"""Run the commands of a task in order, and take what they report: lines, progress and files."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.clock import steady_s
from flamenco_p2p.disk import flush
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.files.artifacts.growing_pictures import ShownRange
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.commands import CommandContext, CommandFailed, run_command
from flamenco_p2p.worker.commands.context import TaskSetup
from flamenco_p2p.worker.outbox import Outbox
from flamenco_p2p.worker.scratch_folders import keep_file
from flamenco_p2p.worker.tasks.invalid_pixels import invalid_share
from flamenco_p2p.worker.tasks.preview_uploads import FramePicture, PreviewUploader
from flamenco_p2p.worker.tasks.task_files import real_names, with_artists_paths, with_path_trouble
from flamenco_p2p.worker.tasks.task_reports import TaskReports
from flamenco_p2p.worker.tasks.task_stopwatch import TaskStopwatch

log = logging.getLogger(__name__)

_WORTH_KEEPING_S: Final = 2.0
"""A single frame that took less time is not remembered before its task is completed."""


class TaskCommands(CommandContext):
    """The commands of one attempt.

    `has_begun`: the farm knows of the attempt; files are shown and remembered only then.
    `background`: must be open while the commands run. `remarks`: what the result lacks.
    `outputs`: the task's files in order, each once.
    """

    def __init__(
        self,
        setup: TaskSetup,
        stopwatch: TaskStopwatch,
        task: AssignedTask,
        reports: TaskReports,
        outbox: Outbox,
        previews: PreviewUploader,
    ) -> None:
        super().__init__(setup, stopwatch)
        self.from_scratch = task.from_scratch
        self.has_begun = asyncio.Event()
        self.background = asyncio.TaskGroup()
        self.remarks: list[str] = []
        self.outputs: dict[str, None] = {}
        self._task = task
        self._run_id = task.attempt or task.uuid
        self._reports = reports
        self._outbox = outbox
        self._previews = previews
        self._began_s = steady_s()

    async def recall_outputs(self) -> int:
        """Take over the files that this attempt saved before a crash; return how often it began."""
        self.known_outputs, times_begun = await self._outbox.begin_run(self._run_id)
        # Some are new again: this run made them before a crash, but the farm does not know.
        self.stale_outputs = frozenset(self._task.stale_outputs) - self.known_outputs
        self.outputs = dict.fromkeys([*sorted(self.known_outputs), *self.outputs])
        return times_begun

    async def run(self, commands: Sequence[Command]) -> str | None:
        """Return why a command has failed, or None."""
        self._began_s = steady_s()
        for command in commands:
            try:
                await self._run_command(command)
            except CommandFailed as error:
                return with_path_trouble(str(error), command)
            except Exception as error:  # an internal error in a command must not end the worker
                log.exception("command %s of task %s", command.name, self._task.uuid)
                return (
                    f"the command {command.name} failed by an error in flamenco-p2p "
                    f"({type(error).__name__}: {error}); this machine's log has the details"
                )
            if command.total_step_count == 0:
                self._reports.step()
        return None

    async def _run_command(self, command: Command) -> None:
        """Run a command; again with the processor if the graphics card fails and the job allows it.

        Raises `CommandFailed`.
        """
        try:
            await run_command(command.name, command.parameters, self)
        except CommandFailed as error:
            need = devices.fallback_after_failure(str(error), self.programs, self.device_need)
            if need is None:
                raise
            await self.log(f"note: {error} The processor continues, as the job allows.")
            self.device_need = need
            await run_command(command.name, command.parameters, self)

    # --- for the commands

    async def log(self, line: str) -> None:
        await self._reports.log(real_names(line))

    async def remark(self, sentence: str) -> None:
        sentence = with_artists_paths(sentence, self.folders)
        self.remarks.append(sentence)
        await self.log(f"note: {sentence}")

    async def step(self) -> None:
        self._reports.step()

    def frame_progress(self, progress: FrameProgress) -> None:
        self._reports.frame_progress(progress)

    async def saved(self, path: str) -> None:
        self.outputs[path] = None
        self.background.create_task(self._keep_saved(path))

    async def preview(self, path: str, frame: str) -> None:
        with suppress(OSError):  # the frame itself is saved
            picture = await asyncio.to_thread(keep_file, Path(path))
            self.background.create_task(self._offer_picture(picture, frame))

    async def show_range(self, path: str, shown: ShownRange) -> None:
        self.background.create_task(self._previews.show_range(self._task.uuid, Path(path), shown))

    async def _offer_picture(self, picture: Path, frame: str) -> None:
        """Offer the picture of a frame, which is read now: it may be gone after the task."""
        invalid = await asyncio.to_thread(invalid_share, Path(frame))
        await self.has_begun.wait()
        self._previews.enqueue(FramePicture(self._task.uuid, picture, invalid))

    async def _keep_saved(self, path: str) -> None:
        """Show the file, and remember it in case this program crashes before the task's end."""
        is_one_frame = sum(one.total_step_count for one in self._task.commands) == 1
        ends_soon = is_one_frame and steady_s() - self._began_s < _WORTH_KEEPING_S
        await self.has_begun.wait()
        self._previews.enqueue(FramePicture(self._task.uuid, Path(path)))
        if ends_soon:
            return
        try:  # a restarted worker trusts this file, so it must survive a power failure
            await asyncio.to_thread(flush, path)
        except OSError:
            return  # the command checks the file itself
        await self._outbox.add_finished_file(self._run_id, path)

    def skipped(self, path: str) -> None:
        self.outputs[path] = None

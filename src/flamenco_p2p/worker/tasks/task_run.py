"""Run one task, from its first command to its last report. Cancelling it ends its programs."""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil
from msgspec import structs

from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.clock import steady_s, wait_for
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.files import TaskFileProvider
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.files.artifacts.previews import ShownRange
from flamenco_p2p.rules.errors import add_memory_use
from flamenco_p2p.rules.frames.image_slices import image_part
from flamenco_p2p.system.disk import flush
from flamenco_p2p.wire.blender_versions import BlenderNeed
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.blender.output_parser import lacks_something
from flamenco_p2p.worker.capacity import FrameCost, MemoryMonitor, memory_bytes, missing_memory
from flamenco_p2p.worker.commands import CommandContext, CommandFailed, run_command
from flamenco_p2p.worker.commands.context import TaskSetup
from flamenco_p2p.worker.process import keep_file
from flamenco_p2p.worker.programs import BlenderRequirement, Programs, format_version
from flamenco_p2p.worker.tasks.invalid_pixels import invalid_share
from flamenco_p2p.worker.tasks.purposes import (
    Batch,
    Comparison,
    Finding,
    other_slices,
    range_commands,
)
from flamenco_p2p.worker.tasks.reports import Outbox, TaskReassigned, TaskReports, completion_fields
from flamenco_p2p.worker.tasks.slot import Slot, TaskStopwatch
from flamenco_p2p.worker.tasks.task_files import (
    FilesUnavailable,
    FramePicture,
    PreviewUploader,
    TaskFiles,
    real_names,
    require_shared_folders,
    require_whole_program,
    with_artists_paths,
    with_path_trouble,
)

log = logging.getLogger(__name__)

TURN_WITHIN_S: Final = 5.0
"""So long, a prepared task waits for the programs of the one before. Then others may take it."""

_MOST_BEGINNINGS: Final = 2
"""A task that ends this program, or its machine, each time must not come back forever."""


class _Returned(Exception):
    """The machine is needed. The text is a sentence."""


class TaskRun:
    """One attempt at a task: its commands, its batch or a comparison. `run` is called once.

    The commands may begin before the farm has assigned the task. But then all reports, also about
    saved files, wait for `confirm` or `give_up`.
    `lacks_device`: the task failed, as this machine does not have a device that its scene needs.
    `cost`: what its last frame took of the machine, if that is known. `is_own`: the job belongs to
    the person at this machine.
    """

    def __init__(
        self,
        task: AssignedTask,
        *,
        programs: Programs,
        outbox: Outbox,
        slot: Slot,
        previews: PreviewUploader,
        commands_ended: Callable[[], object],
        programs_ended: Callable[[], None] = lambda: None,
        is_assigned: bool = True,
        oom_score_adjust: int | None = None,
        file_provider: TaskFileProvider | None = None,
    ) -> None:
        self.lacks_device = False
        self.cost: FrameCost | None = None
        self.memory = MemoryMonitor(slot.busy_pids)
        self._blender_pid = 0  # of the open Blender, once it has rendered for this task
        self._stopwatch = TaskStopwatch(is_assigned=is_assigned)
        self.programs_have_ended = self._has_succeeded = False
        self.task_id = task.uuid
        self.is_own = task.is_own
        self._slot = slot
        self.set_gentle = slot.set_gentle
        self._suspended_at_s: float | None = None
        self._was_suspended = False
        self._returned: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._task = task
        self._previews = previews
        self._commands_ended = commands_ended
        self._programs_ended = programs_ended
        self._is_prepared = not is_assigned
        self._times_begun = 1
        self.is_assigned = is_assigned
        self._may_report = asyncio.Event()
        self._has_turn = asyncio.Event()
        if is_assigned:
            self._may_report.set()
            self._has_turn.set()
        self._task_files = TaskFiles.for_task(task, file_provider, programs)
        self._file_provider = file_provider
        self._reports = TaskReports(task.uuid, task.attempt, outbox.send, outbox.send_or_drop)
        self._setup = TaskSetup(
            programs=programs,
            slot=slot,
            card=slot.card,
            required_blender=required_blender(task.blender),
            device_need=task.device,
            oom_score_adjust=oom_score_adjust,
            measured=self._add_cost,
        )
        self._commands = TaskCommands(
            self._setup, self._stopwatch, task, self._reports, outbox, previews
        )
        self._begun = self._commands.has_begun
        self._began_s = steady_s()
        self._finding = Finding("Nothing was compared.")
        self._batch: Batch | None = None
        self._is_range = any(image_part(one.parameters) for one in task.commands)
        if task.batch and self._task_files is not None and not self._is_range:
            self._batch = Batch(self._setup, task, self._reports, self._task_files)

    @property
    def frames_done(self) -> int:
        """How many tasks this run has rendered, if it went well."""
        return len(self._batch) if self._batch else 1

    @property
    def duration_s(self) -> float:
        """Return how long the task has been running, without waiting for its turn."""
        return steady_s() - self._began_s

    @property
    def uses_card(self) -> bool:
        """Whether a graphics card may render the task."""
        return devices.uses_card(self._commands.programs, self._commands.device_need)

    @property
    def is_suspended(self) -> bool:
        """Whether the task waits, as a person needs this machine."""
        return self._suspended_at_s is not None

    @property
    def is_held(self) -> bool:
        """Whether it is suspended, and the farm counts on it."""
        return self.is_suspended and self.is_assigned

    def suspend(self) -> None:
        """Suspend the task's programs."""
        self._suspended_at_s = steady_s()
        self._was_suspended = True
        self._slot.suspend()

    def resume(self) -> None:
        """Let the task continue, if it is suspended."""
        if self._suspended_at_s is not None:
            self._stopwatch.add_suspended(steady_s() - self._suspended_at_s)
            self._suspended_at_s = None
            self._slot.resume()

    def hand_back(self, why: str) -> None:
        """End the task's programs and return it to the farm. `why`: a sentence."""
        if not self._returned.done():
            self._returned.set_result(why)

    def end_early(self) -> bool:
        """Render nothing more, but report what is finished; return False if nothing is."""
        return (self._batch is not None and self._batch.end_early()) or self._has_succeeded

    def give_up(self) -> bool:
        """As `end_early`, for a task that the farm will not assign."""
        if self.end_early():
            self._may_report.set()
        return self._may_report.is_set()

    def confirm(self) -> None:
        """Note that the farm has assigned the task."""
        self._stopwatch.confirm()
        self.is_assigned = True
        self._may_report.set()
        self._has_turn.set()

    def allow_programs(self) -> None:
        """Let a prepared task start its programs, as those of the task before have ended."""
        self._has_turn.set()

    async def run(self) -> bool:
        """Run the task; return whether the farm knows its result, or will."""
        try:
            return await self._run_and_report()
        finally:
            self.resume()
            if self._task_files is not None:
                await self._task_files.release(is_interrupted=not self.programs_have_ended)
            if self._batch is not None:
                await self._batch.task_files.release()

    async def _run_and_report(self) -> bool:
        reported, returned = False, None
        try:
            if self.is_assigned:
                await self._begin()
            why = await self._run_commands()
            if self.is_assigned:
                self._commands_ended()
            await self._report_end(why)
            reported = True
            if self._batch:  # its files are deleted next
                await self._previews.until_read()
        except* TaskReassigned:
            log.info("task %s is no longer this worker's", self._task.uuid)
        except* (FilesUnavailable, _Returned) as errors:
            returned = errors.exceptions[0]
        # Not inside `except*`: there, Debian 12's Python makes a group of a cancellation.
        if returned is not None and self.is_assigned:
            with suppress(TaskReassigned):
                await self._reports.report_requeued(returned)
        return reported

    async def _report_end(self, why: str | None) -> None:
        """Report the result; `why`: the reason of a failure. Raises `TaskReassigned`."""
        if self._task.compared_frames:
            sentence, gain = self._finding
            await self._reports.compared(why or sentence, None if self._was_suspended else gain)
        elif why is None and self._batch:
            await self._batch.report(self.memory.peak_bytes)
        elif why is None:
            await self._reports.completed(
                completion_fields(
                    self.memory.peak_bytes, self._commands.remarks, self._stopwatch.result()
                ),
                outputs=[] if self._task_files else list(self._commands.outputs),
                batch=other_slices(self._task) if self._is_range else (),
                preparation=self._stopwatch.preparation,
            )
        else:
            why, needs = explain_failure(why, self._task, self._commands, self.memory.peak_bytes)
            self.lacks_device = needs is not None
            await self._reports.failed(why, needs)

    async def _begin(self) -> None:
        """Report the start. Raises `TaskReassigned`."""
        await self._may_report.wait()
        self._times_begun = await self._commands.recall_outputs()
        if not self._is_prepared:  # else the farm has just assigned it
            await self._reports.started()
        self._begun.set()

    def _add_cost(self, cost: FrameCost | None) -> None:
        """Remember what a frame took of the machine, in a Blender that stays open."""
        self._blender_pid = self._slot.resident_blender.pid
        if cost is not None:  # else it was the first, and this Blender is not measured yet
            self.memory.add(self._slot.resident_blender.used_bytes)
            self.cost = None if self._was_suspended else cost

    async def _run_commands(self) -> str | None:
        """Return why the task failed, or None. Raises a group of `TaskReassigned`."""
        async with self._commands.background as together:
            together.create_task(self._send_reports())
            watching = together.create_task(
                self.memory.run(is_open=self._slot.resident_blender.used_bytes > 0)
            )
            returning = together.create_task(self._end_if_returned())
            why = await self._run_in_order()
            watching.cancel()
            returning.cancel()
            self.programs_have_ended, self._has_succeeded = True, why is None
            self._programs_ended()
            if self._blender_pid and not self.memory.peak_bytes:  # quicker than the first sample
                self.memory.add(await asyncio.to_thread(memory_bytes, self._blender_pid))
            why = why or await self._save_results()
            if why is not None:
                await asyncio.to_thread(require_whole_program, why)
                excuse = self._setup.programs.more.excuse
                if excuse and (sentence := await excuse(why)):
                    raise FilesUnavailable(sentence)
                if self._task_files is not None:
                    await self._task_files.check_machine()
            # A drive may be gone, or be back.
            await require_shared_folders(self._task, self._file_provider)
            self._reports.close()
        return why

    async def _end_if_returned(self) -> None:
        raise _Returned(await self._returned)

    async def _send_reports(self) -> None:
        if not self._begun.is_set():
            await self._begin()
        try:
            await self._reports.send_pending()
        except TaskReassigned:
            if not self.end_early():  # the farm takes finished work from any worker
                raise

    async def _save_results(self) -> str | None:
        """Store what the task has made; return what is wrong with it, if anything."""
        try:
            if self._batch:
                await self._batch.save()
                await self._begun.wait()
                for picture in self._batch.pictures():
                    self._previews.enqueue(picture)
            elif self._task_files is not None and not self._task.compared_frames:
                with self._stopwatch.measure("saving"):
                    files = await self._task_files.save_outputs()
                    await self._begun.wait()
                    await self._reports.report_files(files)
        except Refused as error:
            return str(error)
        return None

    async def _report_activity(self, activity: str) -> None:
        await self._begun.wait()
        await self._reports.report_activity(activity)

    async def _run_in_order(self) -> str | None:
        if self._times_begun > _MOST_BEGINNINGS:
            return (
                f"This program ended {_MOST_BEGINNINGS} times while it worked on this. "
                "Perhaps the machine ran out of memory."
            )
        commands = range_commands(self._task) if self._is_range else self._task.commands
        await require_shared_folders(self._task, self._file_provider)
        try:
            if await self._render_batch():
                return None
            if self._task_files is not None:
                with self._stopwatch.measure("copying"):
                    commands = await self._task_files.prepare(commands, self._report_activity)
                self._commands.folders = self._task_files.folders
        except Refused as error:
            return str(error)
        await self._wait_for_turn()
        if frames := self._task.compared_frames:
            comparison = Comparison(self._setup, self._commands.folders)
            self._finding = await comparison.run(commands, *frames)
            return None
        return await self._commands.run(commands)

    async def _render_batch(self) -> bool:
        """Render the task with its batch, if it has one; return whether that has completed it."""
        if self._batch is not None:
            await self._batch.prepare(self._report_activity)
            await self._wait_for_turn()
            await self._batch.render()
            if self._batch.is_ending and not self._batch:
                raise TaskReassigned
        return bool(self._batch)

    async def _wait_for_turn(self) -> None:
        """Let the programs of the task before end first. Raises `_Returned` if that takes long."""
        if not await wait_for(self._has_turn, TURN_WITHIN_S):
            raise _Returned("The task before takes long.")
        if self._is_prepared:
            self._began_s = steady_s()


# --- What a task needs of this machine, and what the machine lacked if the task has failed.

_SERIES: Final = re.compile(r"([0-9]+)\.([0-9]+)")


def required_blender(needed: BlenderNeed | None) -> BlenderRequirement | None:
    """Return the Blender that the farm has named for a task; None: unknown."""
    match = None if needed is None else _SERIES.match(needed.version)
    if needed is None or match is None:
        return None
    return BlenderRequirement((int(match[1]), int(match[2])), needed.newer_allowed)


def explain_failure(
    why: str, task: AssignedTask, context: CommandContext, peak_bytes: int
) -> tuple[str, DeviceNeed | None]:
    """Return why a task has failed, for people, and what its scene needs that this machine lacks.

    None: it has failed for another reason.
    """
    needs = _missing_device(why, task, context) or missing_memory(why, peak_bytes)
    why = with_artists_paths(why, context.folders)
    return add_memory_use(why, peak_bytes, psutil.virtual_memory().total), needs


def _missing_device(why: str, task: AssignedTask, context: CommandContext) -> DeviceNeed | None:
    """If only one series may render the job, the farm must know that this is the reason."""
    needs = devices.missing_device(why, context.programs, context.device_need)
    required = context.required_blender
    if required is None or required.version is None or required.newer_allowed:
        return needs
    renders = any(one.name == "blender-render" for one in task.commands)
    if not renders or not lacks_something(why):
        return needs
    return structs.replace(needs or NO_DEVICE_NEED, unfit=(format_version(required.version),))


# --- Run the commands of a task in order, and take what they report: lines, progress and files.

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

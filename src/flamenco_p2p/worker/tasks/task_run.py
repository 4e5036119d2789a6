"""Run one task of this worker, from its first command to its last report.

`TaskRun` does what all work has in common, and leaves the rest to its `Purpose`. A `ReservedRun`
begins before the farm has assigned its task.
"""

import asyncio
import logging
import re
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import Final

from msgspec import structs

from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.clock import steady_s, suspended_s, wait_for
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.files import TaskFileProvider
from flamenco_p2p.farm.jobs import FIRST_EPOCH, FrameProgress
from flamenco_p2p.files.artifacts.previews import ShownRange
from flamenco_p2p.rules.errors import add_memory_use, join_errors
from flamenco_p2p.system import drives, resources
from flamenco_p2p.system.disk import flush
from flamenco_p2p.system.power import MIN_SLEEP_S
from flamenco_p2p.wire.blender_versions import BlenderNeed
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.blender.output_parser import LACKS_SOMETHING
from flamenco_p2p.worker.blender.shared_card import SharedCard
from flamenco_p2p.worker.capacity import MemoryMonitor, memory_bytes, missing_memory
from flamenco_p2p.worker.commands import CommandContext, CommandFailed, run_command
from flamenco_p2p.worker.commands.context import TaskSetup
from flamenco_p2p.worker.frames_at_once import FrameCost
from flamenco_p2p.worker.process import keep_file
from flamenco_p2p.worker.programs import BlenderRequirement, Programs, format_version
from flamenco_p2p.worker.tasks import task_files
from flamenco_p2p.worker.tasks.invalid_pixels import invalid_share
from flamenco_p2p.worker.tasks.reports import Outbox, TaskReassigned, TaskReports, completion_fields
from flamenco_p2p.worker.tasks.slot import Slot, TaskStopwatch
from flamenco_p2p.worker.video.pool import SegmentEncoders

log = logging.getLogger(__name__)

TURN_WITHIN_S: Final = 5.0
"""How long a reserved task waits for the previous task's programs before it is given up."""

DRIVE_PATIENCE_S: Final = 15.0  # A file server may be restarting, or waking its disks.
_MAX_STARTS: Final = 2
"""A task fails after so many starts, or one that crashes this machine would come back forever."""

_SERIES: Final = re.compile(r"([0-9]+)\.([0-9]+)")

_WORTH_KEEPING_S: Final = 2.0
"""A task's only frame is not recorded for crash recovery if it took less time than this."""


class _Returned(Exception):
    """The task goes back to the farm, as the machine is needed or busy. The text says why."""


class Stage(Enum):
    RESERVED = auto()  # The task may already render, but reports nothing.
    CONFIRMED = auto()  # The farm has assigned the task.
    DROPPED = auto()  # The farm will not assign the task, but finished frames may be reported.


class Purpose:
    """The steps of a run that depend on the kind of work: executing, saving and reporting.

    This base class simply runs the task's commands. The module `purposes` has the other kinds.
    """

    def __init__(self, run: TaskRun) -> None:
        self.run = run

    @property
    def tasks_done(self) -> int:
        """How many tasks the run has rendered if it has succeeded; more than one for a batch."""
        return 1

    @property
    def has_copies(self) -> bool:
        return self.run.commands.holds.copied > 0

    @property
    def has_left_frames(self) -> bool:
        """Whether the run's programs have ended without rendering all frames of a batch."""
        return False

    async def execute(self) -> CommandFailed | None:
        """Run the programs; return why they have failed, or None. Raises `Refused`."""
        return await self.run.commands.execute(await self.run.prepare(self.run.task.commands))

    def end_early(self) -> bool:
        """Begin nothing more; return whether a part of the work is finished, or may still be."""
        return False

    async def save(self) -> None:
        """Store the results. Raises `Refused`."""
        if self.run.files is not None:
            with self.run.stopwatch.measure("saving"):
                files = await self.run.files.save_outputs()
                await self.run.has_begun.wait()
                await self.run.reports.report_files(files)

    async def report(self) -> None:
        await self._report_commands(batch=())

    async def _report_commands(self, batch: Sequence[object]) -> None:
        run, commands, times = self.run, self.run.commands, self.run.stopwatch.result()
        fields = completion_fields(
            run.memory.peak_bytes, commands.remarks, times, commands.holds, commands.kept_scene
        )
        await run.reports.completed(
            fields,
            outputs=[] if run.files else list(commands.outputs),
            batch=batch,
            skipped=commands.skipped_frames,
            undivided=commands.is_undivided,
            reads=commands.reads,
            keys=commands.keys,
            raw_passes=commands.raw_passes,
            # Frames skipped as existing were made by another Blender, from files unknown here.
            opened=() if commands.skipped_frames else commands.opened,
            costs=None if run.was_suspended else commands.costs,
        )

    async def report_failure(self, why: CommandFailed) -> None:
        run, peak_bytes = self.run, self.run.memory.peak_bytes
        needs = run.commands.missing_device(why) or missing_memory(why.parts, peak_bytes)
        run.lacks_device = needs is not None
        error = join_errors(add_memory_use(why.parts, peak_bytes, resources.MEMORY_BYTES))
        error = task_files.with_artists_paths(error, run.commands.folders)
        await run.reports.failed(error.with_values(**why.values), needs)

    async def release(self) -> None:
        if self.run.files is not None:
            await self.run.files.release(is_interrupted=not self.run.programs_have_ended)


@dataclass(eq=False)
class TaskRun:
    """One attempt at a task. `run` is called once; cancelling it ends the task's programs."""

    task: AssignedTask
    programs: Programs
    outbox: Outbox
    slot: Slot
    previews: task_files.PreviewUploader
    file_provider: TaskFileProvider | None = None
    oom_score_adjust: int | None = None
    new_purpose: Callable[[TaskRun], Purpose] = Purpose
    programs_ended: Callable[[TaskRun], None] = lambda _: None
    commands_ended: Callable[[TaskRun], None] = lambda _: None
    shared_card: SharedCard = field(default_factory=SharedCard)
    segment_encoders: SegmentEncoders | None = None
    stage: Stage = Stage.CONFIRMED

    def __post_init__(self) -> None:
        task, outbox = self.task, self.outbox
        self.is_own = task.is_own  # True if the job belongs to the person at this machine.
        self.began_s, self._slept_before_s = steady_s(), suspended_s()
        # This is set once the farm counts the task as begun. Only then are files shown or recorded.
        self.has_begun = asyncio.Event()
        self.programs_have_ended = self.is_reporting = self.has_succeeded = False
        self.lacks_device = self.was_suspended = False
        self.cost: FrameCost | None = None  # This is the cost of the task's last frame.
        self._blender_pid = 0  # This is 0 until the open Blender has rendered for this task.
        self._suspended_at_s: float | None = None
        self._returned: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self.memory = MemoryMonitor(self.slot.busy_pids)
        self.stopwatch = TaskStopwatch(is_assigned=self.stage is Stage.CONFIRMED)
        self.files = task_files.TaskFiles.for_task(task, self.file_provider, self.programs)
        self.reports = TaskReports(task.uuid, task.attempt, outbox.send, outbox.send_or_drop)
        self.setup = TaskSetup(
            programs=self.programs,
            slot=self.slot,
            card=self.slot.card,
            shared_card=self.shared_card,
            required_blender=required_blender(task.blender),
            device_need=task.device,
            oom_score_adjust=self.oom_score_adjust,
            measured=self._add_cost,
            task_id=task.uuid,
            hold_order=task.holds,
            pass_order=task.raw_passes,
            scene_order=task.kept_scene,
            file_provider=self.file_provider,
            segment_encoders=self.segment_encoders,
            is_repeated=max([task.epoch or 0, *(one.epoch for one in task.batch)]) > FIRST_EPOCH,
        )
        self.commands = TaskCommands(self)
        self.purpose = self.new_purpose(self)

    async def run(self) -> bool:
        """Run the task; return whether the farm knows its result, or will."""
        try:
            return await self._run_and_report()
        finally:
            self.resume()
            await self.purpose.release()

    async def _run_and_report(self) -> bool:
        reported, returned = False, None
        try:
            await self._begin()
            why = await self._work()
            self.is_reporting = True
            self.commands_ended(self)
            await (self.purpose.report() if why is None else self.purpose.report_failure(why))
            reported = True
        except* TaskReassigned:
            log.info("task %s is no longer this worker's", self.task.uuid)
        except* (task_files.FilesUnavailable, _Returned) as errors:
            returned = errors.exceptions[0]
        # Report outside the `except*` block, in which Debian 12's Python would wrap a cancellation
        # in an exception group.
        if returned is not None and self.stage is Stage.CONFIRMED:
            cause = returned.cause if isinstance(returned, task_files.FilesUnavailable) else None
            with suppress(TaskReassigned):
                await self.reports.report_requeued(str(returned), cause)
        return reported

    async def _begin(self) -> None:
        await self.commands.recall_outputs()
        await self.reports.started()
        self.has_begun.set()

    async def _work(self) -> CommandFailed | None:
        """Return why the task failed, or None. Raises a group of `TaskReassigned`."""
        async with self.commands.background as together:
            together.create_task(self._send_reports())
            is_open = self.slot.resident_blender.used_bytes > 0
            watching = together.create_task(self.memory.run(is_open=is_open))
            returning = together.create_task(self._end_if_returned())
            asking = together.create_task(self._end_if_drive_hangs())
            why = await _or_refusal(self._execute())
            for one in (watching, returning, asking):
                one.cancel()
            self.programs_have_ended, self.has_succeeded = True, why is None
            self.programs_ended(self)
            # A very short task ends before the memory monitor has taken its first sample.
            if self._blender_pid and not self.memory.peak_bytes:
                self.memory.add(await asyncio.to_thread(memory_bytes, self._blender_pid))
            if why := why or await _or_refusal(self.purpose.save()):
                await self._check_machine(str(why))
            # Check again, as a shared drive may have been unmounted or remounted meanwhile.
            await task_files.require_shared_folders(self.task, self.file_provider)
            self.reports.close()
        return why

    async def _execute(self) -> CommandFailed | None:
        if self.commands.times_begun > _MAX_STARTS:
            return CommandFailed(Notice(errors.ENDS_PROGRAM, {"times": _MAX_STARTS}))
        await task_files.require_shared_folders(self.task, self.file_provider)
        return await self.purpose.execute()

    async def _check_machine(self, why: str) -> None:
        """Raise `FilesUnavailable` if a failure may be this machine's, and not the task's."""
        await asyncio.to_thread(task_files.require_whole_program, why)
        if (excuse := self.programs.more.excuse) and (sentence := await excuse(why)):
            raise task_files.FilesUnavailable(sentence)
        if self.files is not None:
            await self.files.check_machine()

    async def _end_if_returned(self) -> None:
        raise _Returned(await self._returned)

    async def _end_if_drive_hangs(self) -> None:
        """Give up the task if a shared drive hangs: its commands would block the worker forever."""
        while self.task.checkout is None:
            await asyncio.sleep(DRIVE_PATIENCE_S)
            await task_files.require_drives(self.task, DRIVE_PATIENCE_S)

    async def _send_reports(self) -> None:
        try:
            await self.reports.send_pending()
        except TaskReassigned:
            if not self.end_early():  # Finished work is still reported, as the farm accepts it.
                raise

    def _add_cost(self, cost: FrameCost | None) -> None:
        """Remember the time and memory that a frame has used in a Blender that stays open."""
        self._blender_pid = self.slot.resident_blender.pid
        if cost is not None:  # After a Blender's first frame, there is no measurement yet.
            self.memory.add(self.slot.resident_blender.used_bytes)
            self.cost = None if self.was_suspended else cost

    # --- Methods that the run's `Purpose` calls.

    async def prepare(self, commands: Sequence[Command]) -> Sequence[Command]:
        """Download the job's files and wait for the slot; return the commands with real paths."""
        if self.files is not None:
            with self.stopwatch.measure("copying"):
                commands = await self.files.prepare(commands, self.report_activity)
            self.commands.folders = self.files.folders
        await self.wait_for_turn()
        return commands

    async def wait_for_turn(self) -> None:
        """Return once no other task's programs run in the slot."""

    async def report_activity(self, activity: str) -> None:
        await self.has_begun.wait()
        await self.reports.report_activity(activity)

    # --- Suspending the task, and ending it early.

    @property
    def is_suspended(self) -> bool:
        return self._suspended_at_s is not None

    @property
    def is_nonstop(self) -> bool:
        """Whether the task's programs have been running until now without suspension or sleep."""
        has_slept = suspended_s() - self._slept_before_s > MIN_SLEEP_S
        return not (self.programs_have_ended or self.was_suspended or has_slept)

    def suspend(self) -> None:
        self._suspended_at_s, self.was_suspended = steady_s(), True
        self.slot.suspend()

    def resume(self) -> None:
        if self._suspended_at_s is not None:
            self.stopwatch.add_suspended(steady_s() - self._suspended_at_s)
            self._suspended_at_s = None
            self.slot.resume()

    def hand_back(self, why: str) -> None:
        """End the task's programs and return the task to the farm. `why` is a sentence."""
        if not self._returned.done():
            self._returned.set_result(why)

    def end_early(self) -> bool:
        """Render nothing more, but report what is finished; return False if nothing is."""
        return self.purpose.end_early() or self.has_succeeded


@dataclass(eq=False)
class ReservedRun(TaskRun):
    """The next task, which begins while the results of the present one are being saved."""

    stage: Stage = Stage.RESERVED
    has_turn: asyncio.Event = field(default_factory=asyncio.Event)
    may_report: asyncio.Event = field(default_factory=asyncio.Event)

    def matches(self, task: AssignedTask) -> bool:
        # Ignore `is_own`: it has no effect on the frames, and flips when the job is cancelled.
        task = structs.replace(task, is_own=self.task.is_own)
        # The farm assigns only the first task of a reserved batch, without the list of the others.
        return task in (self.task, structs.replace(self.task, batch=[]))

    def confirm(self, task: AssignedTask) -> None:
        self.stage, self.is_own = Stage.CONFIRMED, task.is_own
        self.stopwatch.confirm()
        self.may_report.set()
        self.has_turn.set()

    async def wait_for_turn(self) -> None:
        if not await wait_for(self.has_turn, TURN_WITHIN_S):
            raise _Returned("The task before takes long.")
        self.began_s = steady_s()

    async def _begin(self) -> None:
        """Begin without reporting a start: the farm has just assigned the task, and so knows."""
        if self.may_report.is_set() and not self.has_begun.is_set():
            await self.commands.recall_outputs()
            self.has_begun.set()

    async def _send_reports(self) -> None:
        await self.may_report.wait()
        await self._begin()
        await super()._send_reports()


class TaskCommands(CommandContext):
    """Runs a task's commands in order, and takes what they report: lines, progress and files."""

    def __init__(self, run: TaskRun) -> None:
        super().__init__(run.setup, run.stopwatch)
        self._task, self._reports, self._has_begun = run.task, run.reports, run.has_begun
        self._outbox, self._previews = run.outbox, run.previews
        self._run_id = run.task.attempt or run.task.uuid
        self._began_s = steady_s()
        self.from_scratch = run.task.from_scratch
        self.times_begun = 1
        self._steps = self._reported_steps = 0  # These count the steps of the present command.
        self.background = asyncio.TaskGroup()  # The caller keeps this open while the commands run.
        self.remarks: list[Notice] = []  # These tell people what the result lacks.
        self.outputs: dict[str, None] = {}  # The dict serves as an ordered set of paths.
        self.skipped_frames = 0
        self._saved_here: set[str] = set()

    async def recall_outputs(self) -> None:
        """Take over the files that this attempt saved before a crash."""
        self.known_outputs, self.times_begun = await self._outbox.begin_run(self._run_id)
        # The farm lists files as stale that this attempt may have saved anew before a crash.
        self.stale_outputs = frozenset(self._task.stale_outputs) - self.known_outputs
        self.outputs = dict.fromkeys([*sorted(self.known_outputs), *self.outputs])

    async def execute(self, commands: Sequence[Command]) -> CommandFailed | None:
        """Run the commands in order; return why one has failed, or None."""
        self._began_s = steady_s()
        for command in commands:
            self._steps = self._reported_steps = 0
            try:
                await self._run_command(command)
            except CommandFailed as error:
                error.parts[:0] = task_files.trouble_with_paths(command)
                return error
            except Exception as error:  # An internal error in a command must not end the worker.
                log.exception("command %s of task %s", command.name, self._task.uuid)
                return CommandFailed(
                    f"the command {command.name} failed by an error in flamenco-p2p "
                    f"({type(error).__name__}: {error}); this machine's log has the details"
                )
            if command.total_step_count == 0:
                self._reports.step()
        return None

    async def _run_command(self, command: Command) -> None:
        """Run a command. If the graphics card fails, retry on the processor if the job allows it.

        Raises `CommandFailed`.
        """
        try:
            await run_command(command.name, command.parameters, self)
        except CommandFailed as error:
            need = devices.fallback_after_failure(error.parts, self.programs, self.device_need)
            if need is None:
                raise
            await self.log(f"note: {error} The processor continues, as the job allows.")
            self.device_need = need
            await run_command(command.name, command.parameters, self)

    def missing_device(self, why: CommandFailed) -> DeviceNeed | None:
        """Return what the scene needs and this machine lacks, if that is why the task failed."""
        needs = devices.missing_device(why.parts, self.programs, self.device_need)
        required = self.required_blender
        if required is None or required.version is None or required.newer_allowed:
            return needs
        renders = any(one.name == "blender-render" for one in self._task.commands)
        if not renders or not why.has(*LACKS_SOMETHING):
            return needs
        # The job allows only one Blender version, so tell the farm that this machine's is unfit.
        return structs.replace(needs or NO_DEVICE_NEED, unfit=(format_version(required.version),))

    # --- Methods that the commands call.

    async def log(self, line: str) -> None:
        await self._reports.log(task_files.real_names(line))

    async def remark(self, remark: Notice) -> None:
        remark = task_files.with_artists_paths(remark, self.folders)
        self.remarks.append(remark)
        await self.log(f"note: {remark}")

    def repeat_steps(self) -> None:
        self._steps = 0

    async def step(self) -> None:
        self._steps += 1
        if self._steps > self._reported_steps:
            self._reported_steps = self._steps
            self._reports.step()

    def frame_progress(self, progress: FrameProgress) -> None:
        self._reports.frame_progress(progress)

    async def saved(self, path: str) -> None:
        self.outputs[path] = None
        self._saved_here.add(path)
        self.background.create_task(self._keep_saved(path))

    async def preview(self, path: str, frame: str) -> None:
        with suppress(OSError):  # The frame itself is saved, so a lost preview does no harm.
            picture = await asyncio.to_thread(keep_file, Path(path))
            self.background.create_task(self._offer_picture(picture, frame))

    async def show_range(self, path: str, shown: ShownRange) -> None:
        self.background.create_task(self._previews.show_range(self._task.uuid, Path(path), shown))

    async def _offer_picture(self, picture: Path, frame: str) -> None:
        """Queue a frame's preview, and count its NaN pixels now: the frame may be deleted soon."""
        invalid = await drives.wait(frame, invalid_share, Path(frame))
        await self._has_begun.wait()
        self._enqueue(picture, invalid)

    def _enqueue(self, path: Path, invalid: float | None = None) -> None:
        names = task_files.frame_names(self._task)
        self._previews.enqueue(task_files.FramePicture(self._task.uuid, path, invalid, names))

    async def _keep_saved(self, path: str) -> None:
        """Show the file, and remember it in case this program crashes before the task's end."""
        is_one_frame = sum(one.total_step_count for one in self._task.commands) == 1
        ends_soon = is_one_frame and steady_s() - self._began_s < _WORTH_KEEPING_S
        await self._has_begun.wait()
        self._enqueue(Path(path))
        if ends_soon:
            return
        try:  # A restarted worker trusts this file, so it must survive a power failure.
            await drives.wait(path, flush, path)
        except OSError:
            return  # The command checks its files itself, and reports the error.
        await self._outbox.add_finished_file(self._run_id, path)

    def skipped(self, path: str) -> None:
        # A frame does not count as skipped if this task saved it earlier, in a Blender that failed.
        self.skipped_frames += path not in self._saved_here
        self.outputs[path] = None


def required_blender(needed: BlenderNeed | None) -> BlenderRequirement | None:
    match = None if needed is None else _SERIES.match(needed.version)
    if needed is None or match is None:
        return None
    return BlenderRequirement((int(match[1]), int(match[2])), needed.newer_allowed)


async def _or_refusal(step: Awaitable[CommandFailed | None]) -> CommandFailed | None:
    try:
        return await step
    except Refused as error:
        return CommandFailed(str(error))

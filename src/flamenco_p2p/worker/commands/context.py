"""What all commands share: their context, parameters, choice of Blender, and running a program."""

import asyncio
import shlex
import shutil
import unicodedata
from collections.abc import Awaitable, Callable, Mapping, Sequence
from decimal import Decimal
from pathlib import Path
from typing import Any, Final, Self

from msgspec import Struct, structs

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.notices import Notice, Value, errors, remarks, said
from flamenco_p2p.common.protocol.lines import IN_PLACE, OBSERVED, SET_ASIDE, STAGING
from flamenco_p2p.common.results.staging import new_staging_name, unstaged
from flamenco_p2p.farm.completion import OpenedFile, Read, RecordedKey
from flamenco_p2p.farm.devices import OVERRIDABLE, DeviceNeed
from flamenco_p2p.farm.files import TaskFileProvider, TaskFolders
from flamenco_p2p.farm.holds import HoldOrder, HoldReport
from flamenco_p2p.farm.ids import format_id, parse_task_id
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.farm.jobs import FrameProgress, PassOrder
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.files.artifacts.previews import ShownRange
from flamenco_p2p.files.blend_file import read_blender_version
from flamenco_p2p.rules import shell_words
from flamenco_p2p.rules.activities import error_text
from flamenco_p2p.rules.errors import join_errors
from flamenco_p2p.rules.jobs.blender_needs import BEST_BLENDER
from flamenco_p2p.system import drives
from flamenco_p2p.worker import capacity, process
from flamenco_p2p.worker.blender.output_parser import LACKS_SOMETHING, lacking
from flamenco_p2p.worker.blender.shared_card import SharedCard
from flamenco_p2p.worker.frames_at_once import FrameCost
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    BlenderRequirement,
    NoBlender,
    Programs,
    format_version,
)
from flamenco_p2p.worker.tasks.slot import Slot, TaskStopwatch
from flamenco_p2p.worker.video.pool import SegmentEncoders

_SHORT_ESCAPES: Final = dict(zip('"\\\a\b\f\n\r\t\v', '"\\abfnrtv', strict=True))


class Failed(Exception):
    """A failure, with all the notices that explain it in `parts`.

    `values` are facts about the whole failure, such as the exit code; see `common/notices/errors`.
    """

    def __init__(self, *parts: Notice | str, **values: Value) -> None:
        self.parts = [said(one) if isinstance(one, str) else one for one in parts]
        self.values = values

    @classmethod
    def like(cls, other: Failed) -> Self:
        return cls(*other.parts, **other.values)

    def has(self, *codes: str) -> bool:
        return any(one.code in codes for one in self.parts)

    def __str__(self) -> str:
        return error_text(join_errors(self.parts).with_values(**self.values))


class CommandFailed(Failed):
    """The command has failed, and with it the task."""


class TaskSetup(Struct, frozen=True, kw_only=True):
    """A task's programs, devices and allowed shortcuts, from which a `CommandContext` is made."""

    programs: Programs
    slot: Slot
    card: int | None  # The slot had the graphics card with this index when the task began.
    shared_card: SharedCard
    required_blender: BlenderRequirement | None  # None if the farm does not know the version.
    device_need: DeviceNeed
    oom_score_adjust: int | None  # See `capacity.with_oom_score`.
    measured: Callable[[FrameCost | None], None]  # This is called with each frame's cost, if known.
    hold_order: HoldOrder | None = None
    pass_order: PassOrder | None = None
    scene_order: SceneOrder | None = None
    file_provider: TaskFileProvider | None = None
    segment_encoders: SegmentEncoders | None = None
    is_repeated: bool = False  # True if the task was requeued, so the farm may show old previews.
    task_id: str = ""


class CommandContext:
    """Gives commands the state of their task, and takes their reports. Paths are absolute.

    This base class ignores all reports. A subclass overrides the methods that it needs.
    """

    folders: TaskFolders | None = None
    """The job's own folders if the farm copies its files. Commands may then use no others."""
    known_outputs: frozenset[str] = frozenset()
    """Files that an earlier attempt of this task has saved and checked."""
    stale_outputs: frozenset[str] = frozenset()
    """Files of this task from before it was requeued."""
    from_scratch = False
    """Whether all existing frames of this task are outdated."""
    is_undivided = False
    """Commands set this if the task should render part of an image that Blender cannot split."""
    denoises_on_card = False
    """Commands set this if a Blender of this task has denoised on the graphics card."""
    draws = False
    """Commands set this if a Blender of this task has needed OpenGL, Vulkan or Metal."""
    reads: Sequence[Read] = ()
    """Commands set this to the files that scripts have looked for."""
    keys: Sequence[RecordedKey] = ()
    """Commands set this to the frames' keys, which are digests of all that makes each picture.

    In a batch, this covers only the last finished frame.
    """
    raw_passes = PassReport()
    """Commands set this to the frames' raw passes; in a batch, of the last finished frame."""
    kept_scene: SceneReport | None = None
    """Commands set this if Cycles keeps the scene between frames; in a batch, after each frame."""
    opened: Sequence[OpenedFile] = ()
    """Commands set this to the shared files from which the frames were made."""
    frame_finished: Callable[[Sequence[str]], None] | None = None
    """In a batch, this is called with each frame's files, relative to the output folder.

    Outside of batches, it is None.
    """

    def __init__(self, setup: TaskSetup, stopwatch: TaskStopwatch) -> None:
        self.programs, self.required_blender = setup.programs, setup.required_blender
        self.device_need, self.card = setup.device_need, setup.card
        self.oom_score_adjust, self.measured = setup.oom_score_adjust, setup.measured
        self.costs: BlenderCosts | None = None  # The open Blender reports these after its frames.
        self.resident_blender, self.shared_card = setup.slot.resident_blender, setup.shared_card
        self.on_start, self.on_end = setup.slot.add, setup.slot.remove
        self.stopwatch = stopwatch
        self.hold_order, self.is_repeated = setup.hold_order, setup.is_repeated
        self.pass_order, self.file_provider = setup.pass_order, setup.file_provider
        self.scene_order, self.segment_encoders = setup.scene_order, setup.segment_encoders
        self.holds = HoldReport()  # Commands add what they learn about identical frames.
        self._has_backups = False
        self._staging_name = new_staging_name(setup.task_id)
        task = parse_task_id(setup.task_id)
        self.job_id = format_id(task.job) if task else ""

    @property
    def staging_name(self) -> str:
        """The name of this attempt's staging folders; "" if it has an output folder of its own."""
        return self._staging_name if self.folders is None else ""

    async def remark_on_backups(self, backups: Sequence[str | Path]) -> None:
        """Tell people of the first file that was set aside for a result, and log the others."""
        for backup in backups:
            remark = Notice(remarks.SET_ASIDE, {"path": str(backup)})
            await (self.log(f"note: {remark}") if self._has_backups else self.remark(remark))
            self._has_backups = True

    async def log(self, line: str) -> None:
        """Add a line, without line end, to the task's log."""

    async def remark(self, remark: Notice) -> None:
        """Tell people what is missing in the task's result. The log gets it, too."""

    def repeat_steps(self) -> None:
        """Note that the command begins anew: the steps that it has reported will come again."""

    def begin_scene_check(self) -> None:
        """Note that Blender checks its kept scene, which takes as long as preparing it."""

    async def step(self) -> None:
        """Report a unit of progress."""

    def frame_progress(self, progress: FrameProgress) -> None:
        """Report how far the present frame is."""

    async def saved(self, path: str) -> None:
        """Report a file that a program has written."""

    async def preview(self, path: str, frame: str) -> None:
        """Show Blender's preview of a frame whose format only Blender reads; then delete it.

        The preview's file may be gone as soon as its program ends.
        """

    async def show_range(self, path: str, shown: ShownRange) -> None:
        """Add a rendered part of an image to that image's preview; then delete the part's file."""

    def skipped(self, path: str) -> None:
        """Report a file of the task that existed already and that a program left unchanged."""


class Parameters:
    """Reads a command's parameters, with Flamenco's rules and error texts.

    An invalid parameter raises `CommandFailed` when it is read.
    """

    def __init__(self, command: str, values: Mapping[str, Any]) -> None:
        self.command = command
        self._values = values

    def text(self, name: str) -> str:
        value = self._values.get(name)
        if not isinstance(value, str) or not value:
            raise self.missing(name)
        return value

    def optional_text(self, name: str) -> str:
        value = self._values.get(name)
        return value if isinstance(value, str) else ""

    def text_or_empty(self, name: str) -> str:
        value = self._values.get(name)
        if not isinstance(value, str):
            raise self.invalid(name, "cannot convert to string")
        return value

    def text_list(self, name: str) -> list[str]:
        """Return a list of strings; empty if it is missing."""
        value = self._values.get(name, [])
        if not isinstance(value, list):
            raise self.invalid(name, "cannot convert to list of strings")
        return [format_value(item) for item in value]

    def arguments(self, name: str) -> list[str]:
        try:
            return shell_words.split(self.optional_text(name))
        except FarmError as error:
            raise self.invalid(name, str(error)) from error

    def number(self, name: str) -> int | float:
        value = self.value(name)
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise self.invalid(name, f"bad type {type(value).__name__}, expecting int or float")
        return value

    def number_or_zero(self, name: str) -> int | float:
        return self.number(name) if self._values.get(name) else 0

    def flag(self, name: str) -> bool:
        return self._values.get(name) is True

    def value(self, name: str) -> Any:
        if name not in self._values:
            raise self.missing(name)
        return self._values[name]

    def missing(self, name: str) -> CommandFailed:
        values = format_value(self._values)
        return CommandFailed(f'{self.command}: mandatory parameter "{name}" is missing: {values}')

    def invalid(self, name: str, reason: str) -> CommandFailed:
        value = format_value(self._values.get(name))
        return CommandFailed(
            f'{self.command}: parameter "{name}" has invalid value {value}: {reason}'
        )


def format_value(value: Any) -> str:
    """Return a JSON value as Go prints it, but all numbers as plain decimals."""
    if value is None:
        return "<nil>"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int | float):
        # For example, 24.0 becomes `24`, and 1e-05 becomes `0.00001`.
        return str(int(value)) if value == int(value) else format(Decimal(repr(value)), "f")
    if isinstance(value, Mapping):
        items = (f"{key}:{format_value(value[key])}" for key in sorted(value))
        return f"map[{' '.join(items)}]"
    if isinstance(value, list | tuple):
        return f"[{' '.join(map(format_value, value))}]"
    return str(value)


def quote(text: str) -> str:
    """Return `text` in double quotes, with invisible characters escaped."""
    return f'"{"".join(map(_visible, text))}"'


def _visible(char: str) -> str:
    if char in _SHORT_ESCAPES:
        return "\\" + _SHORT_ESCAPES[char]
    if char == " " or unicodedata.category(char)[0] not in "CZ":
        return char
    code = ord(char)
    if code < 0x20 or code == 0x7F:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code < 0x10000 else f"\\U{code:08x}"


async def run_logged(
    argv: Sequence[str],
    context: CommandContext,
    *,
    on_output: Callable[[str], Awaitable[None]] | None = None,
    on_begin: Callable[[], None] = lambda: None,
    env: Mapping[str, str] | None = None,
) -> int:
    """Run `argv` and log its output; return its exit status as `process.run` does.

    `on_output` gets each line before it is logged; if it raises, the program is ended. `on_begin`
    is called once the previous task's programs have ended. Raises `CommandFailed` if the
    program cannot be started.
    """
    pid = 0

    def on_start(started: int) -> None:
        nonlocal pid
        pid = started
        context.on_start(started)

    async def on_line(line: str) -> None:
        try:
            if on_output is not None:
                await on_output(line)
        finally:
            if not line.startswith((OBSERVED, STAGING, IN_PLACE, SET_ASIDE)):
                await context.log(f"pid={pid} > {unstaged(line)}")

    await log_command_line(argv, context)
    started = await start_arguments(argv, context)
    async with context.resident_blender.lock:
        # The new program may need the open Blender's memory.
        await context.resident_blender.close()
        on_begin()
        try:
            return await process.run(
                started, on_line=on_line, on_start=on_start, on_end=context.on_end, env=env
            )
        except process.CannotStart as error:
            raise CommandFailed(said(str(error), errors.CANNOT_START)) from error


async def log_command_line(argv: Sequence[str], context: CommandContext) -> None:
    for line in ("going to run:", "", f"    {shlex.join(argv)}", ""):
        await context.log(line)


async def start_arguments(argv: Sequence[str], context: CommandContext) -> Sequence[str]:
    """Return `argv` wrapped to run with a task's limited rights and its out-of-memory score."""
    begin = () if context.folders is None else context.folders.programs_begin
    return await with_task_rights(argv, begin, context.oom_score_adjust)


async def with_task_rights(
    argv: Sequence[str], programs_begin: Sequence[str], oom_score_adjust: int | None
) -> Sequence[str]:
    limited = capacity.with_oom_score((*programs_begin, *argv), oom_score_adjust)
    # A program that does not exist is started without wrappers, so that the error names it.
    if len(limited) == len(argv) or await asyncio.to_thread(shutil.which, argv[0]) is None:
        return argv
    return limited


def exit_code(status: int) -> int:
    """Return an exit status as Flamenco reports it: death by any signal is -1."""
    return max(status, -1)


async def run_best_blender[Result](
    exe: str,
    blendfile: str,
    need: DeviceNeed,
    context: CommandContext,
    run: Callable[[Sequence[str]], Awaitable[Result]],
    *,
    renders: bool = True,
) -> Result:
    """Call `run` with the command for the Blender that `exe` names, and return its result.

    If the best Blender fails because it lacks something, this machine's next best takes its place,
    also for later tasks with the same file. Unless the command `renders` frames, a newer version
    than the job's is allowed. Raises `CommandFailed`.
    """
    if exe not in BEST_BLENDER:
        return await run((await asyncio.to_thread(context.programs.named_blender, exe),))
    requirement = context.required_blender or await drives.wait(
        blendfile, _requirement_of_file, blendfile
    )
    if requirement is not None and not renders:
        requirement = structs.replace(requirement, newer_allowed=True)
    unsuitable = context.programs.unsuitable.setdefault((blendfile, requirement), set())
    while True:
        programs = context.programs.without(unsuitable)
        blender = best_blender(programs, requirement, need)
        if missing := [one for one in blender.lacking_for(need) if one not in OVERRIDABLE]:
            raise CommandFailed(*map(lacking, missing))  # This Blender would render wrong frames.
        try:
            return await run(blender.argv)
        except CommandFailed as error:
            other = programs.without([blender.argv]).choose_blender(requirement, need)
            if (
                not error.has(*LACKS_SOMETHING)
                or isinstance(other, NoBlender)
                or other.lacking_for(need)
            ):
                raise
            version = format_version(other.version)
            await context.log(f"note: {error} So Blender {version} ({other.kind}) renders this.")
            unsuitable.add(blender.argv)


def best_blender(
    programs: Programs, requirement: BlenderRequirement | None, need: DeviceNeed
) -> BlenderProgram:
    blender = programs.choose_blender(requirement, need)
    if isinstance(blender, NoBlender):
        raise CommandFailed(blender.reason)
    return blender


def _requirement_of_file(blendfile: str) -> BlenderRequirement | None:
    """Read from a .blend which Blender it needs; jobs of Flamenco's add-on or scripts omit that."""
    try:
        version = read_blender_version(Path(blendfile)) if blendfile else None
    except OSError, ValueError:
        return None  # Blender will report the error when it opens the file.
    return None if version is None else BlenderRequirement(version, newer_allowed=True)

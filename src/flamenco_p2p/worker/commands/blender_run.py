"""Run Blender for a task, as a one-off process or in the open Blender, and judge its result."""

import asyncio
import json
import os
import re
import signal
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from glob import escape
from itertools import takewhile
from pathlib import Path, PurePath
from typing import Final

import msgspec

from flamenco_p2p.clock import steady_s
from flamenco_p2p.common.machine.blender_variables import environment_with
from flamenco_p2p.common.notices import Notice, errors, remarks, said
from flamenco_p2p.common.protocol import lines
from flamenco_p2p.common.protocol.frames import (
    GAVE_UP_STATUS,
    NO_REQUESTS_STATUS,
    CheckFailure,
    RenderRequest,
)
from flamenco_p2p.common.results.staging import unstaged
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.farm.holds import HoldFinding, HoldReport
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.kept_scenes import SceneReport
from flamenco_p2p.files.artifacts.previews import ShownRange
from flamenco_p2p.files.check_copies import copies_folder, copy_beside, with_earlier_pictures
from flamenco_p2p.files.images import name_artists_file
from flamenco_p2p.rules.files.origins import ORIGINS_PLACE, Origins
from flamenco_p2p.rules.frames.checks import failure_notice
from flamenco_p2p.rules.frames.kept import COMPARED_FOLDER
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import delete_file, read_json
from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender import frame_files, output_parser
from flamenco_p2p.worker.blender.asked_frames import AskedFrames
from flamenco_p2p.worker.blender.frame_sources import FrameSources
from flamenco_p2p.worker.blender.output_parser import BlenderOutput, Effect
from flamenco_p2p.worker.blender.pictures import look_the_same
from flamenco_p2p.worker.blender.reads import Findings
from flamenco_p2p.worker.blender.resident_blender import Setup
from flamenco_p2p.worker.blender.result_paths import ResultPaths
from flamenco_p2p.worker.blender.shortcuts import with_allowed_shortcuts
from flamenco_p2p.worker.blender.staged_files import StagedFiles
from flamenco_p2p.worker.commands.context import (
    CommandContext,
    CommandFailed,
    Failed,
    exit_code,
    log_command_line,
    run_logged,
    start_arguments,
)
from flamenco_p2p.worker.frames_at_once import FrameCost

_KILL_SIGNALS: Final = (signal.SIGTERM, getattr(signal, "SIGKILL", signal.SIGTERM))
_FIRST_CRASH_STATUS: Final = 0xC0000000  # On Windows, exit statuses from here on mean a crash.
REPORT_OPEN_FILE: Final = ("--python-expr", f"print({lines.FILE_IS_OPEN!r}, flush=True)")
"""These arguments make Blender print a line once its file is open.

Without that line, the time of the file's handlers would count as start-up.
"""
_EARLIER_FRAME: Final = re.compile(lines.EARLIER_FRAME_BEGINS + r"(-?\d+)")
# Progress also goes to the task's log this often: phases without render samples show nowhere else.
_LOG_PROGRESS_EVERY_S: Final = 20.0


class OpenBlenderFailed(Failed):
    """A Blender that stays open has failed, where a new one may succeed."""


class CannotStayOpen(OpenBlenderFailed):
    """Only a one-off Blender, which evaluates no earlier frames, may still render these frames."""


class _SavedUnasked(OpenBlenderFailed):
    """An open Blender has saved a frame that nobody has asked for."""


@dataclass(eq=False)
class BlenderRun:
    _context: CommandContext
    _variables: Mapping[str, str]  # These are added to Blender's environment.
    _frames: int  # The run fails if Blender renders fewer frames than this.
    _patterns: Sequence[str]  # These globs match the files of the frames.
    _blendfile: str
    _shown_file: str  # The metadata of frames should name the .blend by this path.
    _drawing_cards: int  # Blenders that draw can be spread among this many cards.

    def __post_init__(self) -> None:
        self._numbers: Sequence[int] = ()  # These are the frame numbers, if they are known.
        need = self._context.device_need
        self._secondary = frozenset(need.secondary) - {*need.features}
        self._output = BlenderOutput(secondary=self._secondary)
        self._remarked: set[tuple[str, object]] = set()
        self._program = ""
        self._is_rendering = False
        self._needs_frames_before = self._has_earlier_frames = self._is_evaluating = False
        # Blender is now evaluating this frame on its way to the requested one; None if unknown.
        self._earlier_frame: int | None = None
        self._progress_logged_s = steady_s()
        self._reads = self._context.resident_blender.reads
        self._sources = FrameSources()
        self._staged = StagedFiles(self._context.staging_name, self._context.job_id)
        # This is only set during a request that Blender may render as an animation without end.
        self._asked: AskedFrames | None = None
        self._origins: Origins | None = None
        self._may_be_check = True
        self._result_paths: ResultPaths | None = None

    async def prepare(self, *, makes_results: bool) -> None:
        """Read from the job's checkout what the run needs to check and rewrite its results.

        `makes_results` says that the run's files are for people, not for later tasks.
        """

        def read_checkout(folders: TaskFolders) -> None:
            self._may_be_check = Path(folders.checkout, COMPARED_FOLDER).is_dir()
            self._origins = read_json(Path(folders.checkout, ORIGINS_PLACE), Origins)
            if self._origins is not None and makes_results:
                self._result_paths = ResultPaths(folders, self._origins, self._blendfile)

        if self._context.folders is not None:
            await drives.wait(self._blendfile, read_checkout, self._context.folders)

    async def alone(self, argv: Sequence[str]) -> None:
        """Run a Blender that ends after its frames. Raises `CommandFailed`."""
        self._output, self._is_evaluating = BlenderOutput(secondary=self._secondary), False
        self._context.repeat_steps()
        async with self._without_staged_files(), self._without_doubtful_frames():
            status = await run_logged(
                argv, self._context, on_output=self._handle_plain_line, on_begin=self._begin_start,
                env=environment_with(self._variables),
            )  # fmt: skip
            await self._check_result(status)

    async def in_open_blender(
        self,
        argv: Sequence[str],
        server: Sequence[str],
        without_file: Sequence[str],
        request: RenderRequest,
        family: Sequence[str] = (),
    ) -> None:
        """Render frames in the open Blender, or in a new Blender that stays open.

        `argv` is the equivalent command line, for the log. `server` starts a Blender that waits for
        requests. `without_file` starts one that opens the file with the first request, and is empty
        if that is impossible. For `family`, see `Setup`.

        Raises `CommandFailed` and `OpenBlenderFailed`.
        """
        context = self._context
        self._output, self._is_evaluating = BlenderOutput(secondary=self._secondary), False
        self._numbers = request["frames"]
        identity: tuple[int, ...] = ()
        if request["files_may_change"]:
            identity = await drives.wait(
                request["file"], frame_files.file_identity, request["file"]
            )
        setup = Setup(
            tuple(await start_arguments(server, context)),
            identity,
            tuple(await start_arguments(without_file, context)) if without_file else (),
            tuple(self._variables.items()),
            tuple(family),
        )
        await log_command_line(argv, context)
        async with self._letting_scene_go_after_failure():
            if context.frame_finished is None:
                await self._request_task(setup, request)
            else:
                self._program = " ".join(takewhile(lambda word: not word.startswith("-"), argv))
                await self._request_batch(setup, request)

    @property
    def _keeps_scene(self) -> bool:
        return self._context.programs.keeps_scene.get(self._context.job_id, False)

    @asynccontextmanager
    async def _letting_scene_go_after_failure(self) -> AsyncIterator[None]:
        """After any failure while Cycles kept the scene between frames, retry without keeping it.

        A kept scene needs more memory, and a lack of memory shows in countless ways.
        """
        try:
            yield
        except Failed as error:
            if not self._keeps_scene:
                raise
            await self._let_scene_go("Blender has failed while it kept the scene")
            raise OpenBlenderFailed.like(error) from error

    async def _let_scene_go(self, why: str) -> None:
        self._context.programs.keeps_scene[self._context.job_id] = False
        await self._context.log(f"note: {lines.SCENE_NOT_KEPT}{why}.")

    async def _request_task(self, setup: Setup, request: RenderRequest) -> None:
        context, resident = self._context, self._context.resident_blender
        async with self._without_staged_files(), self._without_doubtful_frames():
            was_started, status = await self._request(setup, request)
            if self._needs_frames_before:
                again: RenderRequest = {**request, "frames_before": True}
                was_started, status = await self._request(setup, again)
            try:
                await self._check_result(status)
            except CommandFailed as error:
                await resident.close()  # A retry must not use the Blender that has failed.
                if status == NO_REQUESTS_STATUS:
                    raise CannotStayOpen.like(error) from error
                if was_started and not error.has(*output_parser.LACKS_SOMETHING, errors.NOT_COPIED):
                    raise OpenBlenderFailed.like(error) from error
                raise
        context.keys, context.opened = self._sources.take_keys(), self._sources.opened()
        context.raw_passes = self._sources.take_raw_passes()

    async def _request_batch(self, setup: Setup, request: RenderRequest) -> None:
        """Render a batch, reporting each frame as it ends. A failed batch is not retried."""
        try:
            _, status = await self._request(setup, request)
        except CommandFailed as error:
            raise OpenBlenderFailed.like(error) from error
        if why := _why_ended(status, self._output) if status else self._output.failure_reasons():
            await self._context.resident_blender.close()
            raise OpenBlenderFailed(*why)

    async def _finish_frame(self, paths: Sequence[str]) -> None:
        """Report a finished frame of a batch, and begin the next frame as if it were a new task."""
        if why := self._output.failure_reasons():
            raise CommandFailed(*why)
        if self._context.frame_finished is not None:
            await self._name_artists_file()
            await self._report_reads(paths)
            await self._check_kept_frames()
            self._context.keys = self._sources.take_keys()
            self._context.raw_passes = self._sources.take_raw_passes()
            self._context.frame_finished(paths)
        self._remarked.clear()
        await self._context.log(f"{self._program} goes on with the next frame of its batch.")
        await self._skip_opening()

    @asynccontextmanager
    async def _without_staged_files(self) -> AsyncIterator[None]:
        """Leave no staging folder behind, however the run ends."""
        self._staged = StagedFiles(self._context.staging_name, self._context.job_id)
        try:
            yield
        finally:
            if self._staged.has_folders:
                with suppress(drives.NotAnswering):
                    await drives.run(self._blendfile, self._staged.discard)

    @asynccontextmanager
    async def _without_doubtful_frames(self) -> AsyncIterator[None]:
        """If the run fails, move aside the new frames that were not reported as properly saved.

        The folder is searched for them, as a Blender that is being ended may still save a frame.
        """
        before, results = await drives.wait(self._blendfile, self._present_files)
        try:
            yield
        except Failed as error:
            self._reads.add_errors(*error.parts)
            lacking, remarked = await self._findings()
            if lacking and lacking not in error.parts:
                error.parts.insert(0, lacking)
            error.parts[:0] = remarked
            # Unrequested frames must not be delivered, and a retry must not skip wrong ones.
            if lacking or isinstance(error, _SavedUnasked):
                await drives.wait(self._blendfile, self._delete_results_besides, results)
            output = self._output
            frames, _ = await drives.wait(self._blendfile, self._present_files)
            in_place = {*output.doubtful} - {*self._staged.waiting}
            doubtful = sorted({*in_place, *(frames - before)} - set(output.saved))
            for line in await drives.wait(
                self._blendfile, frame_files.move_doubtful_frames_aside, doubtful
            ):
                await self._context.log(line)
            raise

    def _present_files(self) -> tuple[set[str], set[str]]:
        """Return the existing files of the frames, and all in the task's output folder. Blocks."""
        folders = self._context.folders
        results = () if folders is None else frame_files.results_below(folders.outputs)
        return {*frame_files.matching_files(self._patterns)}, {*results}

    def _delete_results_besides(self, earlier: set[str]) -> None:
        """Delete all results but the `earlier` ones in the task's own output folder. Blocks."""
        _, results = self._present_files()
        for path in results - earlier:
            Path(path).unlink(missing_ok=True)

    async def _request(self, setup: Setup, request: RenderRequest) -> tuple[bool, int]:
        """Render a request; return whether Blender was running before, and the exit status."""
        context, resident = self._context, self._context.resident_blender
        context.repeat_steps()
        self._sources = FrameSources(setup.file)
        async with resident.lock:
            if resident.is_scene_too_large and self._keeps_scene:
                await self._let_scene_go("memory is short")
            request = with_allowed_shortcuts(request, context.programs, context.job_id)
            is_plain = request["in_safe_mode"] or request["image"]
            self._asked = None if is_plain else AskedFrames(request)
            is_open = resident.is_open_for(setup)
            was_started = is_open or resident.can_reopen_for(setup) or resident.early.fits(setup)
            if is_open:
                await self._skip_opening()
            else:
                self._begin_start()
            try:
                status = await resident.render(setup, request, self._handle_line)
            except process.CannotStart as error:
                raise CommandFailed(said(str(error), errors.CANNOT_START)) from error
            except TimeoutError:
                self._check_key_pass()
                kind = OpenBlenderFailed if self._has_earlier_frames else CannotStayOpen
                raise kind("it was stuck") from None
            except CommandFailed as error:
                may_help = was_started or error.has(errors.DEVICE_LOST)
                if may_help and not error.has(*output_parser.LACKS_SOMETHING):
                    raise OpenBlenderFailed.like(error) from error
                raise
            except _SavedUnasked:
                await self._enter_safe_mode()
                raise
            finally:
                self._asked = None
            if status == GAVE_UP_STATUS and not request["in_safe_mode"]:
                await self._enter_safe_mode()
                raise OpenBlenderFailed("It has ended, so that it saves no wrong frame.")
            self._check_key_pass()
            context.measured(self._with_all_cards(resident.cost))
            context.costs = resident.record
        return was_started, status

    def _with_all_cards(self, cost: FrameCost | None) -> FrameCost | None:
        """Return the cost with the machine's number of cards, as EEVEE sees only its own card."""
        return cost._replace(cards=self._drawing_cards) if cost and cost.draws else cost

    async def _enter_safe_mode(self) -> None:
        # Before safe mode, the job gets another try in which Cycles does not keep the scene.
        if self._keeps_scene:
            return
        self._context.programs.in_safe_mode.add(self._context.job_id)
        await self._context.log(
            "note: this machine goes on with the job in safe mode: with a call for each frame, and "
            "without holds, raw passes or previews from Blender."
        )

    def _check_key_pass(self) -> None:
        """Raise `OpenBlenderFailed` if Blender ended or hung while it looked for identical frames.

        This machine then computes no more frame keys for the job, until the job is requeued.
        """
        if self._sources.is_making_keys and (order := self._context.hold_order):
            self._context.programs.without_keys.add(order.round)
            raise OpenBlenderFailed("It ended while it looked for held frames.")

    def _begin_start(self) -> None:
        self._reads.clear()
        self._context.stopwatch.begin_opening("starting")

    async def _skip_opening(self) -> None:
        """Begin a frame in a Blender that has the file open, and repeat the file's warnings."""
        await self._context.log("Blender has this file open, so it begins to render at once.")
        self._output = BlenderOutput(file_read=True, secondary=self._secondary)
        self._is_rendering = True
        for warning in self._context.resident_blender.warnings_of_file:
            await self._remark(warning)

    async def _handle_plain_line(self, line: str) -> None:
        if not (self._reads.add(line) or await self._take_staging_facts(line)):
            self._time_opening(line)
            await self._parse_line(line)

    async def _handle_line(self, line: str) -> None:
        if self._reads.add(line) or self._sources.add(line):
            return
        if await self._take_staging_facts(line):
            return
        if line.startswith(lines.FRAME_FINISHED):
            await self._finish_frame(json.loads(line.removeprefix(lines.FRAME_FINISHED)))
            return
        with suppress(msgspec.DecodeError):  # A script of the file may print anything.
            if await self._take_facts(line):
                return
        if line.startswith(lines.RANGE_PICTURE):
            found = msgspec.json.decode(
                line.removeprefix(lines.RANGE_PICTURE), type=tuple[str, ShownRange]
            )
            await self._context.show_range(*found)
            return
        self._is_rendering = self._is_rendering or line == lines.FILE_IS_OPEN
        self._time_opening(line)
        self._needs_frames_before |= line == lines.NEEDS_FRAMES_BEFORE
        self._context.is_undivided |= line.startswith(lines.EMPTY_SLICES)
        self._note_evaluating(line)
        if line.startswith(lines.FILE_OPENS_AGAIN):
            self._is_rendering = False
            self._context.resident_blender.warnings_of_file.clear()
        if line.startswith(lines.PREVIEW) and self._output.saved:
            await self._context.preview(line.removeprefix(lines.PREVIEW), self._output.saved[-1])
        if line.startswith(lines.PROGRESS):
            if steady_s() - self._progress_logged_s < _LOG_PROGRESS_EVERY_S:
                await self._parse_line(line)
                return
            self._progress_logged_s = steady_s()
        try:
            await self._parse_line(line)
        finally:
            await self._context.log(f"pid={self._context.resident_blender.pid} > {unstaged(line)}")

    async def _take_staging_facts(self, line: str) -> bool:
        if not self._staged.add(line):
            return False
        await self._report_arrivals()
        return True

    async def _report_arrivals(self) -> None:
        """Report the staged files that are in place by now, unless they may be wrong."""
        arrived, backups = self._staged.take_news()
        for path in arrived:
            if path not in self._output.doubtful:
                await self._context.saved(await _absolute(path))
        await self._context.remark_on_backups(backups)

    async def _take_facts(self, line: str) -> bool:
        """Parse a line about copied frames, failed checks, a kept scene or a fast-forward.

        Returns whether it was such a line. Raises `DecodeError`.
        """
        if line.startswith(lines.HOLDS) and self._context.hold_order:
            facts = line.removeprefix(lines.HOLDS)
            self._context.holds += msgspec.json.decode(facts, type=HoldReport)
        elif line.startswith(lines.CHECK_FAILED):
            failure = msgspec.json.decode(line.removeprefix(lines.CHECK_FAILED), type=CheckFailure)
            await self._context.log(f"The check of frame {failure['frame']} has failed.")
            if failure["is_of_kept_scene"]:
                self._context.holds += HoldReport(finding=HoldFinding.DIFFERS)
                await self._remark(Notice(remarks.SCENE_DIFFERS))
            else:
                await self._report_failed_check(failure_notice(failure["changes"]))
        elif line.startswith(lines.KEPT_SCENE):  # A task without an order may bring a check.
            kept = msgspec.json.decode(line.removeprefix(lines.KEPT_SCENE), type=SceneReport)
            self._context.kept_scene = (self._context.kept_scene or SceneReport()) + kept
        elif line.startswith(lines.FAST_FORWARD):
            seconds = msgspec.json.decode(line.removeprefix(lines.FAST_FORWARD), type=float)
            self._context.stopwatch.leave_out(seconds)
        else:
            return False
        return True

    def _note_evaluating(self, line: str) -> None:
        if earlier := _EARLIER_FRAME.fullmatch(line):
            self._earlier_frame = int(earlier[1])
        if not (is_evaluating := line.endswith(lines.EVALUATES_END)) and line != lines.FRAME_BEGINS:
            return
        if is_evaluating != self._is_evaluating:
            self._context.frame_progress(FrameProgress(0.0, is_evaluating=is_evaluating))
        self._has_earlier_frames, self._is_evaluating = True, is_evaluating
        self._earlier_frame = None

    def _time_opening(self, line: str) -> None:
        stopwatch = self._context.stopwatch
        if line in (lines.FILE_IS_OPEN, lines.FRAME_BEGINS):
            stopwatch.end_opening()
        elif line.endswith(lines.EVALUATES_END):
            stopwatch.continue_opening()
        elif line.startswith(lines.FILE_OPENS_AGAIN):
            stopwatch.begin_opening("reopening")

    async def _parse_line(self, line: str) -> None:
        context = self._context
        is_staged = self._staged.is_staged(line)
        parsed = self._output.parse_line(unstaged(line) if is_staged else line)
        if is_staged and (staged := parsed.saved or parsed.doubtful):
            self._staged.waiting.append(staged)
        if self._asked is not None and self._asked.is_exceeded_by(parsed):
            raise _SavedUnasked("It has saved a frame that nobody has asked for.")
        self._note_use(line)
        if parsed.saved is not None and not is_staged:
            path = await _absolute(parsed.saved)
            if context.folders is None:
                await drives.wait(path, frame_files.claim_saved, path)
            await context.saved(path)
            if self._is_lost(path):
                await self._remark(
                    Notice(remarks.SAVED_ELSEWHERE, {"path": str(PurePath(path).parent)})
                )
        if parsed.kept is not None:
            context.skipped(await _absolute(parsed.kept))
        if parsed.progress is not None:
            context.frame_progress(parsed.progress)
        if parsed.step:
            context.stopwatch.add_frame(parsed.rendering_s, parsed.saving_s)
            await context.step()
        if parsed.issue is not None:
            await self._handle_issue(parsed.issue)

    def _note_use(self, line: str) -> None:
        """Note which features Blender uses, so that a retry after a failure can do without them."""
        context = self._context
        context.denoises_on_card |= line == lines.DENOISES_ON_CARD
        context.draws |= line == lines.DRAWS
        if card := output_parser.missing_card(line):
            context.programs.missing_cards.add(card)
        if line == lines.KEEPS_SCENE:
            context.programs.keeps_scene.setdefault(context.job_id, True)
        elif line == lines.CHECKS_SCENE:
            context.begin_scene_check()

    async def _handle_issue(self, issue: output_parser.BlenderIssue) -> None:
        context = self._context
        self._reads.add_errors(issue.notice)
        if issue.effect is Effect.ENDS_RUN or issue.feature in context.device_need.features:
            raise CommandFailed(issue.notice)
        if issue.effect is not Effect.WARNING:
            await context.log(f"note: {issue.notice}")
            return
        if not self._is_rendering:
            context.resident_blender.warnings_of_file.append(issue.notice)
        await self._remark(issue.notice)

    async def _remark(self, remark: Notice) -> None:
        """Tell people of a warning. Further warnings of the same kind are only logged."""
        kind = remark.code, remark.values.get("what")
        if kind in self._remarked:
            await self._context.log(f"note: {remark}")
            return
        self._remarked.add(kind)
        await self._context.remark(remark)

    def _is_lost(self, path: str) -> bool:
        """Return whether Blender saved a file outside the task's folders, unasked by the job."""
        folders, file = self._context.folders, PurePath(os.path.normpath(path))
        if folders is None or any(map(file.is_relative_to, (folders.outputs, folders.checkout))):
            return False
        return not self._saves_elsewhere(folders.outputs)

    def _saves_elsewhere(self, outputs: str) -> bool:
        """Return whether the job's own output path lies outside the task's output folder."""
        return not all(PurePath(one).is_relative_to(escape(outputs)) for one in self._patterns)

    def _check_files(self) -> Notice | None:
        """Return what is wrong with the files that Blender has saved. Blocks."""
        output, folders = self._output, self._context.folders
        try:
            self._staged.finish()
        except OSError as error:
            return Notice(
                errors.NOT_SAVED, {"path": error.filename2, "why": f" ({error.strerror})"}
            )
        kept = [one for one in output.saved if os.path.normpath(one) not in output.removed]
        problem = frame_files.check_saved_frames(kept)
        if problem := problem or frame_files.check_skipped_frames(output.skipped):
            return said(problem, errors.NOT_SAVED)
        if folders is None or not self._frames:
            return None
        if self._saves_elsewhere(folders.outputs) or frame_files.has_files(folders.outputs):
            return None
        where = f" Blender saved {output.saved[-1]}." if output.saved else ""
        return said(
            f"The render left no file to deliver.{where} Check the output path, and the scripts."
        )

    async def _check_result(self, status: int) -> None:
        """Raise `CommandFailed` if Blender crashed, reported an error or did not save frames."""
        output = self._output
        if status != 0:
            error = CommandFailed(*_why_ended(status, output), exit_code=exit_code(status))
            if self._is_evaluating:
                error.values["earlier"] = True
                if self._earlier_frame is not None:
                    error.values["frame"] = self._earlier_frame
            elif 0 < output.finished < len(self._numbers):
                error.values["frame"] = self._numbers[output.finished]
            raise error
        if known := output.failure_reasons():
            raise CommandFailed(*output.with_suspected_card(known))
        if (rendered := output.frames) < self._frames:
            reasons = output.with_suspected_card(output.explanation())
            count = f"only {rendered} of {self._frames} frames" if rendered else "no frame"
            raise CommandFailed(f"Blender rendered {count}.", *reasons)
        if problem := await drives.wait(self._blendfile, self._check_files):
            raise CommandFailed(problem)
        await self._report_arrivals()
        await self._name_artists_file()
        await self._report_reads()
        await self._check_kept_frames()

    async def _check_kept_frames(self) -> None:
        """Compare the saved frames with the shot's earlier version, if the job includes its frames.

        A re-rendered frame is not compared, as the job's overrides may have changed meanwhile.
        """
        context = self._context
        if context.is_repeated or not self._may_be_check:
            return
        copies = copies_folder(self._blendfile, context.job_id)
        pairs = await drives.wait(
            self._blendfile, with_earlier_pictures, self._output.saved, context.folders, copies
        )
        is_same = False  # Files that cannot be compared count as different.
        with suppress(OSError):
            is_same = not pairs or await look_the_same(pairs, context.programs)
            for new, earlier in pairs:
                if earlier == copy_beside(new):
                    await drives.wait(earlier, delete_file, earlier)
        if not is_same:
            await self._report_failed_check(failure_notice(()))

    async def _report_failed_check(self, remark: Notice) -> None:
        """Report that a reused picture has proved wrong; the job then renders all frames in full.

        All kinds of reuse are stopped, as each of them may rest on the others.
        """
        await self._remark(remark)
        if self._context.hold_order or self._context.scene_order:
            self._context.holds += HoldReport(finding=HoldFinding.DIFFERS)

    async def _report_reads(self, of_frame: Sequence[str] = ()) -> None:
        if self._reads.found:  # Most scenes read no files, which saves a call in a thread.
            folders = self._context.folders
            self._context.reads = await drives.wait(self._blendfile, self._reads.for_farm, folders)
        lacking, remarked = await self._findings()
        if lacking:
            raise CommandFailed(lacking)
        found = [*remarked]
        if self._result_paths is not None:
            found += await asyncio.to_thread(
                self._result_paths.rewrite_new, self._reads.delivered, of_frame
            )
        for remark in found:
            await self._context.remark(remark)

    async def _findings(self) -> Findings:
        if (folders := self._context.folders) is None or self._origins is None:
            return Findings(None, self._reads.of_nodes)
        return await asyncio.to_thread(self._reads.findings, folders, self._origins)

    async def _name_artists_file(self) -> None:
        opened, shown, folders = self._blendfile, self._shown_file, self._context.folders
        if shown and folders is not None and self._output.saved:
            # The files of a batch need no flush, as a batch is never resumed after a crash.
            await asyncio.to_thread(
                name_artists_file, self._output.saved, outputs=folders.outputs, opened=opened,
                shown=shown, flushes=self._context.frame_finished is None,
            )  # fmt: skip


async def _absolute(path: str) -> str:
    """Make a path from Blender's output absolute. Blender has this process's working folder."""
    if PurePath(path).is_absolute():
        return str(PurePath(path))
    return str(await asyncio.to_thread(Path(path).absolute))


def _why_ended(status: int, output: BlenderOutput) -> list[Notice]:
    parts = output.likely_reasons()
    if status < 0:
        name = f"signal {-status}: {(signal.strsignal(-status) or 'unknown').lower()}"
        code = errors.KILLED_FOR_MEMORY if -status in _KILL_SIGNALS else errors.CRASHED
        parts.insert(0, Notice(code, {"signal": name}))
    elif status >= _FIRST_CRASH_STATUS:
        parts.insert(0, Notice(errors.CRASHED, {"signal": f"{status:#x}"}))
    parts = parts or [said("Blender ended with an error."), *output.explanation()]
    return output.with_suspected_card(parts)

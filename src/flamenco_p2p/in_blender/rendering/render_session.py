"""Render the frames of the open file, request after request.

The file is opened anew if a file on disk has changed, or if a frame would not look right after
those before it (`frame_sequence`).
"""

from __future__ import annotations

import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any

import bpy

from ...common.protocol import lines
from ...common.protocol.frames import HoldRequest, ImageRequest, RenderRequest, SceneRequest
from ...common.protocol.shared_files import FileVersion
from ..console import end_answer, flush_output, print_lines
from ..costs import Costs
from ..handlers import is_ours
from ..outputs import render_outputs
from ..outputs.paths import escape_braces
from ..outputs.staged_paths import discard_further_frames, stage_outputs
from ..pictures import previews
from ..pictures.previews import save_preview
from ..ranges.range_rendering import ImageSession
from ..scripts.script_files import watched_files
from ..scripts.script_memory import is_of_addon
from . import open_animation
from .batches import Batch
from .command_line import open_for_rendering
from .frame_sequence import FrameSequence
from .missing_images import reporting_sequence_gaps
from .progress import print_progress
from .render_calls import skips_existing
from .set_timer import timing_set
from .shared_files import FileStates, files_on_disk, opened_files
from .timing import timing_cycles

if TYPE_CHECKING:
    from ..holds.held_frames import HeldFrames
    from ..kept_scene.keeper import SceneKeeper
    from ..raw_passes.frame_passes import FramePasses

_LONGEST_KEYS_S = 30.0  # a finished frame waits for them
_LONGEST_KEYS_IN_BATCH_S = 3.0  # the node ends a batch with a long frame


class RenderSession:
    """A session renders the requests for one file. `open_animation` runs its coroutines."""

    def __init__(self, *, file_is_open: bool) -> None:
        self._file_is_open = file_is_open
        self._files: FileStates = {}
        self._opened: list[FileVersion] = []
        self.costs = Costs()
        self._sequence: FrameSequence | None = None
        self._image: ImageSession | None = None
        self._holds: HeldFrames | None = None
        self._passes: FramePasses | None = None
        self._keeper: SceneKeeper | None = None
        self._batch: Batch | None = None
        self.is_steady = True  # the last request has prepared no scene that is kept

    @property
    def leaves_nothing(self) -> bool:
        """Whether no effect of the frames outlasts opening the file again."""
        return self._sequence is not None and self._sequence.leaves_nothing

    @property
    def needs_all_frames(self) -> bool:
        return self._sequence is not None and self._sequence.needs_all_frames

    @property
    def keeps_scene(self) -> bool:
        return self._sequence is not None and self._sequence.keeps_scene

    async def end_animation(self) -> None:
        """Return from the call that renders frames, so that Blender can do something else."""
        if self._sequence is not None:
            await self._sequence.close()
            await self._sequence.drop_scene()

    async def close(self) -> None:
        """End the session's animation, and drop its handlers, its held frames and its image."""
        await self.end_animation()
        stage_outputs("")
        render_outputs.forget_file()
        self._forget_holds()
        self._forget_passes()
        if self._image is not None:
            self._image.close()

    async def render(self, request: RenderRequest) -> int:
        """Render the frames of a request; return how many did not exist already."""
        sequence = await self._open_file(request)
        self.costs.begin_request()
        if request["files_may_change"]:
            print_lines(f"{lines.OPENED_FILES}{json.dumps(self._opened)}")
        if request["frames_before"]:
            sequence.remembers = True
        scene = bpy.context.scene
        _direct_outputs(scene, request)
        print_progress()
        previews.previews_all = request["previews_all"]
        previews.are_allowed = not request["in_safe_mode"]
        if request["image"] is not None:
            self._render_image(scene, sequence, request["frames"][0], request["image"])
            return 0  # its time says nothing about frames
        batch = None if request["batch_limit_s"] is None else Batch(request)
        await self._begin_passes(scene, sequence, request)
        timing = timing_cycles(scene, self.costs)
        holds = await self._holds_for(scene, sequence, request["holds"])
        await self._follow_scene_order(scene, sequence, request["kept_scene"])
        kept_scenes = sequence.kept_scenes
        with self._in_batch(batch), timing, reporting_sequence_gaps(scene):
            rendered = await self._render_frames(scene, sequence, request, batch, holds)
        self.is_steady = sequence.kept_scenes == kept_scenes
        return rendered

    @contextmanager
    def _in_batch(self, batch: Batch | None) -> Iterator[None]:
        self._batch = batch
        try:
            with batch or nullcontext():
                yield
        finally:
            self._batch = None

    def _announce(self, line: str) -> None:
        """Print a line that the node gets at once, also in a batch."""
        end_answer(line)
        if self._batch is not None:
            self._batch.pass_on()

    async def _open_file(self, request: RenderRequest) -> FrameSequence:
        """Return the frames that a request continues, after opening the file if that is needed."""
        if not self._file_is_open:
            _open(request["arguments"])
            self._file_is_open = True
        if request["image"] is not None:
            await self.end_animation()
            self._forget_passes()
        elif self._image is not None:
            self._image.close()
        files = files_on_disk() if request["files_may_change"] else {}
        if (sequence := self._sequence) is not None:
            is_stale = self._files != files or watched_files().reads.have_changed(request["output"])
            if not is_stale and sequence.can_continue(request["frames"][0]):
                return sequence
            await self.end_animation()
            self._forget_passes()
            stage_outputs("")
            _open_again(request["arguments"])
        self._files = files
        render_outputs.forget_file()
        self._forget_holds()
        self._keeper = None
        may_change = request["files_may_change"]
        self._opened = opened_files(request["file"]) if may_change else []
        self._sequence = FrameSequence(
            bpy.context.scene,
            self.costs,
            files_may_change=may_change,
            is_still=request["image"] is not None,
        )
        return self._sequence

    async def _holds_for(
        self, scene: Any, sequence: FrameSequence, order: HoldRequest | None
    ) -> HeldFrames | None:
        """Return the held frames that a request may copy. Each round begins with none."""
        if order is None:
            return None
        if self._holds is None or self._holds.order["round"] != order["round"]:
            from ..holds.held_frames import HeldFrames  # a single frame should not wait for it

            self._forget_holds()
            await sequence.let_scene_go()  # holds must see the artist's own setting
            self._holds = HeldFrames(order, scene, self.costs)
        if sequence.needs_earlier_frames:
            self._holds.give_up("a simulation or a script may depend on earlier frames")
        self._holds.order = order
        return self._holds

    def _forget_holds(self) -> None:
        if self._holds is not None:
            self._holds.close()
        self._holds = None

    async def _follow_scene_order(
        self, scene: Any, sequence: FrameSequence, order: SceneRequest | None
    ) -> None:
        """Let the scene go, unless a request allows keeping it for the same round as before."""
        keeper = self._keeper
        if order is not None and keeper is not None and keeper.order["round"] == order["round"]:
            keeper.order = order
            return
        await sequence.let_scene_go()
        _report(keeper)
        self._keeper = None
        if order is not None and (scene.render.engine == "CYCLES" or self._passes is not None):
            from ..kept_scene.keeper import SceneKeeper  # other engines keep their scene anyway

            self._keeper = SceneKeeper(order, scene, sequence, self.costs, self._announce)

    async def _begin_passes(
        self, scene: Any, sequence: FrameSequence, request: RenderRequest
    ) -> None:
        """Follow a request's permission for raw passes."""
        passes = request["raw_passes"]
        if passes is not None and self._passes is None:
            from ..raw_passes.frame_passes import FramePasses  # most job types have none

            self._passes = FramePasses(scene, sequence, self.costs, self._opened)
        is_named = passes is not None and bool(passes["names"])
        if self._passes is not None and not is_named:
            await self._passes.use_own_engine()

    def _forget_passes(self) -> None:
        if self._passes is not None:
            self._passes.close()
        self._passes = None

    def _render_image(
        self, scene: Any, sequence: FrameSequence, frame: int, image: ImageRequest
    ) -> None:
        """Render some slices of a shared image, or finish the image if the request names none."""
        self._image = self._image or ImageSession()
        why_whole = "no slices" if image["is_whole"] else ""
        if sequence.needs_earlier_frames:
            why_whole = "a simulation, script or enabled add-on that may depend on earlier frames"
        subframe = image["subframe"]
        self._image.open(scene, (frame, subframe), Path(image["folder"]), why_whole=why_whole)
        if image["slices"] is not None:
            self._image.render_slices(*image["slices"])
            return

        async def render_picture() -> None:
            if not skips_existing(scene, frame) and await sequence.render_image(frame, subframe):
                save_preview(scene, frame)

        with reporting_sequence_gaps(scene):
            self._image.finish(lambda: open_animation.run(render_picture()))

    async def _render_frames(
        self,
        scene: Any,
        sequence: FrameSequence,
        request: RenderRequest,
        batch: Batch | None,
        holds: HeldFrames | None,
    ) -> int:
        """Save frames; return how many of them the engine has rendered.

        `batch` is None if the frames are one task. After a frame that has failed, the others of
        such a task are still rendered.
        """
        # In a shared folder, frames may exist wherever templates and scripts lead them.
        keeps_files = request["files_may_change"] and not scene.render.use_overwrite
        with render_outputs.paths_of_render(scene) if keeps_files else nullcontext():
            frames = [frame for frame in request["frames"] if not skips_existing(scene, frame)]
        needs_own_calls = request["in_safe_mode"] or (keeps_files and _claims_files(scene))
        stays_open = open_animation.can_stay_open(scene) and not needs_own_calls
        rendered, frame_s = 0, 0.0
        for done, frame in enumerate(frames):
            is_ready = not stays_open or sequence.is_ready_for(frame)
            extra_s = self._interruption_before(frames[done:], request, holds, is_ready=is_ready)
            if batch is not None and not self._goes_on(batch, frame_s + extra_s):
                break
            began_s = time.perf_counter()
            is_saved = holds is not None and await self._copy(sequence, frame, batch, holds)
            if not is_saved:
                is_finished_again = await self._prepare(sequence, frame, request, batch, holds)
                is_saved = await self._render_frame(
                    scene,
                    sequence,
                    frame,
                    request,
                    stays_open=stays_open,
                    is_reused=is_finished_again,
                )
                rendered += not is_finished_again
                frame_s = sequence.last_frame_s if is_ready else self.costs.steady_s
                if is_saved and not is_finished_again:
                    await self._offer_for_holds(sequence, frame, batch, holds)
            elif not extra_s:
                self.costs.reused_s = time.perf_counter() - began_s
            _report(self._keeper)
            if batch is None:
                continue
            if not is_saved:
                break
            if extra_s or not is_ready:
                batch.restart_clock()
            _print_keys(holds, [frame])
            batch.end_frame()
        if batch is None:  # a frame may get its key after a later one
            _print_keys(holds, frames)
        return rendered

    def _goes_on(self, batch: Batch, seconds: float) -> bool:
        """Return whether a batch gets another frame: it has the time, or a check cannot wait."""
        if batch.has_time_for(seconds):
            return True
        keeper = self._keeper
        if batch.is_stopped or keeper is None or not keeper.needs_check_in_request:
            return False
        keeper.frames_in_request = 1  # other machines may take the frames that are left
        return True

    def _interruption_before(
        self, left: list[int], request: RenderRequest, holds: HeldFrames | None, *, is_ready: bool
    ) -> float:
        """Return what the next frame may take in addition, as the node ends a stalled batch."""
        frame, for_scene = left[0], 0
        if self._keeper is not None:
            self._keeper.frames_in_request = len(left)
            for_scene = self._keeper.interruptions
        if holds is not None and holds.has_picture(frame):
            interrupts = holds.wants_miniatures(frame)
        else:
            passes = self._passes
            changes_passes = passes is not None and passes.may_interrupt(
                frame, request["raw_passes"]
            )
            interrupts = changes_passes or not is_ready
        return max(interrupts, for_scene) * self.costs.interruption_s

    async def _render_frame(
        self,
        scene: Any,
        sequence: FrameSequence,
        frame: int,
        request: RenderRequest,
        *,
        stays_open: bool,
        is_reused: bool,
    ) -> bool:
        """Render a frame or finish it again, and note its cost; return whether it was saved."""
        costs = self.costs
        is_steady = sequence.is_ready_for(frame) if stays_open else sequence.has_begun
        await sequence.prepare(frame, _discarding(scene, request), stays_open=stays_open)
        is_timed = not (sequence.needs_earlier_frames or is_reused)
        timing = timing_set(scene, costs) if is_timed else nullcontext()
        with timing, self._keeper.rendering(frame) if self._keeper else nullcontext():
            if not await sequence.render(frame, stays_open=stays_open):
                return False
        if not is_reused:
            costs.add_frame(sequence.last_frame_s, is_steady=is_steady)
        elif is_steady:
            costs.reused_s = sequence.last_frame_s
        if self._passes is not None:
            self._passes.note_saved(frame, request["raw_passes"])
        save_preview(scene, frame)
        return True

    async def _copy(
        self, sequence: FrameSequence, frame: int, batch: Batch | None, holds: HeldFrames
    ) -> bool:
        """Save a held frame as a copy unless the check objects; return whether it was."""
        if holds.wants_miniatures(frame):
            if self._passes is not None:
                await self._passes.use_own_engine()
            await self._search(sequence, batch, holds, lambda: holds.compare_miniatures(frame))
        if holds.has_picture(frame) and self._keeper is not None and self._keeper.is_check_due:
            await sequence.let_scene_go()
        return holds.copy(frame)

    async def _prepare(
        self,
        sequence: FrameSequence,
        frame: int,
        request: RenderRequest,
        batch: Batch | None,
        holds: HeldFrames | None,
    ) -> bool:
        """Do what comes before a frame that is no copy; return whether it is finished again."""
        if self._passes is not None and await self._passes.prepare(frame, request["raw_passes"]):
            return True
        if holds is not None and holds.needs_keys_at_start and not sequence.has_begun:
            await self._make_keys(sequence, frame, batch, holds)
        if self._keeper is not None and self._keeper.interruptions:
            await self._keeper.prepare(frame)
            if batch is not None:  # the node must know of a kept scene if Blender crashes
                batch.pass_on()
        return False

    async def _offer_for_holds(
        self,
        sequence: FrameSequence,
        frame: int,
        batch: Batch | None,
        holds: HeldFrames | None,
    ) -> None:
        """Offer a rendered frame for holds, and interrupt the animation if keys are due."""
        if holds is None:
            return
        flush_output()
        costs = self.costs
        has_time = batch is None or batch.has_time_for(costs.interruption_s + costs.first_key_s)
        if holds.add_render(frame, min(sequence.last_frame_s, costs.frame_s), has_time=has_time):
            await self._make_keys(sequence, frame, batch, holds)
        holds.end_render()

    async def _make_keys(
        self, sequence: FrameSequence, frame: int, batch: Batch | None, holds: HeldFrames
    ) -> None:
        most_s = _LONGEST_KEYS_S if batch is None else _LONGEST_KEYS_IN_BATCH_S
        await self._search(sequence, batch, holds, lambda: holds.make_keys(frame, most_s))

    async def _search(
        self,
        sequence: FrameSequence,
        batch: Batch | None,
        holds: HeldFrames,
        work: Callable[[], None],
    ) -> None:
        """Interrupt the animation for keys or miniatures. A crash in these only costs the holds."""
        end_answer(lines.KEYS_BEGIN)
        if batch is not None:  # the node must have that line if Blender crashes
            batch.pass_on()
        await sequence.interrupt()
        work()
        if self._files and self._files != files_on_disk():  # keys have read the new content
            holds.give_up("a file has changed during the render")
        end_answer(lines.KEYS_END)


def _direct_outputs(scene: Any, request: RenderRequest) -> None:
    scene.render.filepath = escape_braces(request["output"])
    stage_outputs(request["staging"], request["outdated"], request["frames"], request["job"])
    render_outputs.follow_outputs(
        request["outputs"], request["node_folders"], request["checkout"], request["output_rules"]
    )


@contextmanager
def _discarding(scene: Any, request: RenderRequest) -> Iterator[None]:
    """Throw away all files of the frames in this context, also those of File Output nodes."""
    with tempfile.TemporaryDirectory(dir=bpy.app.tempdir, ignore_cleanup_errors=True) as folder:
        elsewhere = request.copy()
        elsewhere["output"] = f"{folder}/######"
        elsewhere["outputs"] = request["outputs"] and folder
        _direct_outputs(scene, elsewhere)
        discard_further_frames()
        yield
    _direct_outputs(scene, request)


def _print_keys(holds: HeldFrames | None, frames: Sequence[int]) -> None:
    if holds is not None:
        holds.print_keys(frames)


def _report(keeper: SceneKeeper | None) -> None:
    if keeper is not None:
        keeper.report()


def _claims_files(scene: Any) -> bool:
    """Return whether Blender itself must look for each frame's file, in a call of its own.

    It then leaves a placeholder for other Blenders, or looks where a script points at the start.
    """
    return scene.render.use_placeholder or not all(map(is_ours, bpy.app.handlers.render_init))


def _open(arguments: Sequence[str]) -> None:
    """Execute the arguments that open the file and set it up."""
    open_for_rendering(arguments)
    print_lines(lines.FILE_IS_OPEN)


def _open_again(arguments: Sequence[str]) -> None:
    """Execute the arguments again with which Blender was started."""
    print_lines(lines.FILE_OPENS_AGAIN)
    _remove_handlers_of_scripts()
    for name, module in list(sys.modules.items()):
        if "__of_project__" in getattr(module, "__dict__", ()):  # see `scripts/script_files`
            del sys.modules[name]
    _open(arguments)


def _remove_handlers_of_scripts() -> None:
    """Remove the handlers that scripts in the file add again. Those of add-ons stay."""
    for handlers in (getattr(bpy.app.handlers, name) for name in dir(bpy.app.handlers)):
        if isinstance(handlers, list):
            handlers[:] = [
                handler
                for handler in handlers
                if not hasattr(handler, "__code__") or is_of_addon(handler)
            ]

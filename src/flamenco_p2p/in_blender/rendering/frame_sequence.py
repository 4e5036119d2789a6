"""Render the frames of a newly opened file so that each looks as in `blender -a`.

Frames in a row simply are that animation. If a simulation was not baked, or if scripts may remember
earlier frames, the frames that were left out are evaluated first. Where that is not enough, they
are rendered (`rehearsal`).
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.tables.engines import DRAWING_ENGINES
from ..console import end_answer, print_lines, silence
from ..costs import Costs
from ..giving_up import give_up
from ..handlers import handling, is_ours
from ..scene.drivers import find_drivers, keep_driver_values
from ..scene.feedback import find_feedback
from ..scene.motion_times import shows_motion
from ..scene.simulations import simulates, unbaked_simulations
from ..scripts.script_memory import drivers_remember, handlers_after_frame, handlers_remember
from ..temporary_changes import changed
from .earlier_frames import (
    goes_on_from_frame_to_frame,
    play,
    play_at_once,
    print_begin,
    replayed_fluids,
    use_own_fluid_caches,
)
from .fast_forward import can_fast_forward, fast_forwarding
from .hair import hair_depends_on_first_frame, hair_grown_in_first_frame
from .open_animation import OpenAnimation
from .rehearsal import OwnResults, kept_by_cycles, rehearsing
from .render_calls import render_alone, use_camera_of
from .render_events import RenderEvents
from .script_failures import ending_if_a_script_fails
from .timing import JumpTimer


class FrameSequence:
    """The frames that one opening of a file renders, and what they leave behind."""

    def __init__(
        self, scene: Any, costs: Costs, *, files_may_change: bool, is_still: bool = False
    ) -> None:
        drivers = list(find_drivers())
        keep_driver_values(drivers)
        expressions = [curve.driver.expression for _, curve in drivers]
        self._scene = scene
        self._costs = costs
        self.last_frame_s = 0.0  # without the earlier frames that it has needed
        self._drivers_remember = drivers_remember(expressions)  # they notice each evaluation
        self.remembers = self._drivers_remember or handlers_remember()
        self._simulates = simulates()
        self._has_physics = any(unbaked_simulations(bpy.data.objects))
        self._has_fluids = bool(replayed_fluids())
        self._runs_python = _runs_python(scene, [curve.driver for _, curve in drivers])
        self._events = RenderEvents(scene)
        self._animation = OpenAnimation(scene, self._events)
        self._last_frame: int | None = None  # the last frame that was rendered
        self._begins_anew = True  # the engine has nothing of earlier frames
        self._is_in_row = True  # all frames so far have followed each other from the start
        self._played_to: int | None = None  # simulations have stored the frames up to this one
        self._fast_forwards = False  # simulations live in the open animation, and end with it
        self._kept_scene: ExitStack | None = None
        self._last_use: Callable[[], Awaitable[None]] | None = None  # of that scene
        self.kept_scenes = 0  # how often Cycles has begun to keep one
        if self._simulates:  # the simulation in the file may be out of date in a later frame
            scene.frame_current = scene.frame_start
        if self._simulates and not files_may_change:
            use_own_fluid_caches()
        feedback = [] if is_still else find_feedback(scene)
        self._own_results = OwnResults(feedback) if feedback else None
        self._kept_by_cycles = "" if is_still else kept_by_cycles(scene)

    @property
    def needs_earlier_frames(self) -> bool:
        return self._simulates or self.remembers or self.needs_all_frames

    @property
    def needs_all_frames(self) -> bool:
        """Whether the frames that are left out must be rehearsed."""
        return bool(self._why_rehearsed())

    def _why_rehearsed(self) -> str:
        """Name what only a render of the earlier frames leaves as in an animation, if anything."""
        if self._own_results is not None:
            return "a compositor that reads its earlier frames"
        if self._kept_by_cycles or self._fast_forwards:
            return self._kept_by_cycles
        scene = self._scene
        if not goes_on_from_frame_to_frame(scene):
            return ""
        if self._has_physics and (self.remembers or shows_motion(scene)):
            return "a simulation that is not baked"
        if self._drivers_remember and hair_depends_on_first_frame(scene):
            return "particle hair, and a driver that remembers"
        return ""

    @property
    def leaves_nothing(self) -> bool:
        """Whether no effect of the frames outlasts opening the file again."""
        return not (self._runs_python or self.needs_earlier_frames)

    @property
    def has_begun(self) -> bool:
        return self._last_frame is not None

    @property
    def is_open(self) -> bool:
        return self._animation.is_open

    def can_continue(self, frame: int) -> bool:
        """Return whether a frame looks right after the last one, without opening the file again."""
        if self._fast_forwards:
            return self._animation.reaches(frame)
        return not self.needs_earlier_frames or self._last_frame is None or self._last_frame < frame

    def is_ready_for(self, frame: int) -> bool:
        """Return whether a frame needs neither a new call nor the evaluation of earlier frames."""
        catches_up = self.needs_earlier_frames and self._left_out_before(frame)
        return self._animation.reaches(frame) and not catches_up

    async def close(self) -> None:
        """End the open animation, so that Blender can do something else."""
        await self._animation.close()

    async def interrupt(self) -> None:
        """End the open animation for another engine, with which Cycles loses Persistent Data."""
        await self.close()
        await self.let_scene_go()
        self._begins_anew = True

    @property
    def keeps_scene(self) -> bool:
        """Whether Persistent Data is on by the farm's choice; see `kept_scene`."""
        return self._kept_scene is not None

    async def keep_scene(self, last_use: Callable[[], Awaitable[None]]) -> None:
        """Let Cycles keep the scene that it prepares next. Only a new call reads that setting.

        `last_use` runs before the scene is let go.
        """
        await self.close()
        self._last_use = last_use
        self._kept_scene = ExitStack()
        self._kept_scene.enter_context(changed(self._scene.render, use_persistent_data=True))
        self.kept_scenes += 1
        self._costs.begin_request()  # the frames before say nothing about the next ones

    async def let_scene_go(self) -> None:
        """End the kept scene after its last use."""
        if self._last_use is not None:
            await self._last_use()
        await self.drop_scene()

    async def drop_scene(self) -> None:
        """Give the scene the artist's setting again, with which Cycles frees what it has kept."""
        self._last_use = None
        if self._kept_scene is not None:
            await self.close()
            self._kept_scene.close()
            self._kept_scene, self._costs.kept_scene_s = None, 0.0

    async def prepare(
        self, frame: int, discarding: AbstractContextManager[None], *, stays_open: bool
    ) -> None:
        """Choose how to reach a frame, and rehearse the frames before it if that is the way.

        `discarding` is entered for that, and keeps their files from the task's results.
        """
        scene, left_out = self._scene, self._left_out_before(frame)
        needs_pictures = self._own_results is not None
        if self._last_frame is None and self._should_fast_forward():
            is_enough = not (needs_pictures or self._kept_by_cycles)
            self._fast_forwards = is_enough and stays_open and can_fast_forward(scene)
        if not (left_out and (why := self._why_rehearsed())):
            return
        print_lines((lines.REHEARSES_IN_FULL if needs_pictures else lines.REHEARSES) + why)
        _print_evaluating(left_out)
        began_s = time.perf_counter()
        with discarding, rehearsing(scene, needs_pictures=needs_pictures):
            for earlier in left_out:
                print_begin(earlier)
                if not await self.render(earlier, stays_open=stays_open):
                    give_up(f"the earlier frame {earlier} could not be rendered")
        self._costs.left_out_s = (time.perf_counter() - began_s) / len(left_out)

    async def render(self, frame: int, *, stays_open: bool) -> bool:
        """Render a frame of the animation, after `prepare`; return whether it was saved."""
        scene, left_out = self._scene, self._left_out_before(frame)
        with JumpTimer(scene, self._costs) as timer, ExitStack() as picture:
            if (results := self._own_results) is not None:
                picture.enter_context(results.keeping())
            if not (stays_open and self._animation.reaches(frame)):
                await self.close()
            if self._fast_forwards:
                picture.enter_context(self._fast_forwarding_to(frame, timer))
            else:
                if stays_open and self.needs_earlier_frames and left_out:
                    self._events.begin_before_earlier_frames()
                picture.enter_context(await self._catch_up_with(frame, timer))
            if not self._animation.is_open:
                self._animation = OpenAnimation(scene, self._events)
            if not (self._animation.is_open or self._fast_forwards):
                # The first call is no cost of a jump, unless other calls have come before it.
                if left_out and (not self._begins_anew or self.needs_earlier_frames):
                    timer.time_restart()
                picture.enter_context(self._hair_as_in_an_animation())
            picture.enter_context(self._camera_of_frame_before(frame))
            self._last_frame, self._begins_anew = frame, False
            is_saved = (
                await self._animation.render(frame) if stays_open else render_alone(scene, frame)
            )
        self.last_frame_s = max(0.0, timer.frame_s)
        return is_saved

    async def render_image(self, frame: int, subframe: float) -> bool:
        """Render a single image, after `close`; return whether it was saved."""
        with await self._catch_up_with(frame, JumpTimer(self._scene, self._costs)):
            use_camera_of(self._scene, frame)
            self._last_frame, self._begins_anew = frame, False
            return render_alone(self._scene, frame, subframe)

    def _should_fast_forward(self) -> bool:
        """Other calls show scripts all events of a frame, but physics begin anew in each call."""
        if not self.remembers:
            return self._simulates
        return self._has_physics and all(map(is_ours, bpy.app.handlers.render_pre))

    def _left_out_before(self, frame: int) -> range:
        """Return the frames that Blender alone renders between the last one and this one."""
        start, step = self._scene.frame_start, self._scene.frame_step
        if self._last_frame is not None and self._last_frame >= start:
            start = self._last_frame + step - (self._last_frame - start) % step
        return range(start, frame, step)

    def _fast_forwarding_to(self, frame: int, timer: JumpTimer) -> AbstractContextManager[None]:
        """Return a context in which a picture first evaluates the frames that it needs."""
        left_out = self._left_out_before(frame)
        if not self._animation.is_open:
            left_out = range(self._scene.frame_start, frame)
        if not left_out:
            end_answer(lines.FRAME_BEGINS)
            return nullcontext()

        def end(seconds: float) -> None:
            timer.note_fast_forward(len(left_out), seconds)
            end_answer(lines.FRAME_BEGINS)

        _print_evaluating(left_out)
        scripts = [one for one in handlers_after_frame() if self.remembers and not is_ours(one)]
        return fast_forwarding(self._scene, left_out, scripts, end)

    async def _catch_up_with(self, frame: int, timer: JumpTimer) -> AbstractContextManager[None]:
        """Evaluate the frames that a frame needs; return the context in which to render it."""
        scene, left_out = self._scene, self._left_out_before(frame)
        is_back = self._last_frame is not None and frame <= self._last_frame
        self._is_in_row &= not (left_out or is_back)
        if not self.needs_earlier_frames:
            return nullcontext() if self._is_in_row else ending_if_a_script_fails()
        # Scripts that remember would see some frames twice.
        is_cached = self._simulates and not (self.remembers or self.needs_all_frames)
        if is_cached and goes_on_from_frame_to_frame(scene):
            if not self._is_simulated(frame):
                await self.close()
                print_lines(f"Evaluating other{lines.EVALUATES_END}")
                with silence():
                    self._played_to, frame_s = play_at_once(scene, frame)
                timer.note_played(len(left_out), frame_s)
        elif left_out:
            await self.close()
            _print_evaluating(left_out)
            with silence():
                timer.note_played(len(left_out), play(scene, left_out))
        end_answer(lines.FRAME_BEGINS)
        return nullcontext()

    def _is_simulated(self, frame: int) -> bool:
        """Return whether simulations have stored a frame, or reach it in the open animation."""
        if frame <= (self._scene.frame_start if self._played_to is None else self._played_to):
            return True
        # After a later gap, fluids could not go on from the frames that they store here.
        return self._is_in_row and self._animation.is_open and not self._has_fluids

    def _camera_of_frame_before(self, frame: int) -> AbstractContextManager[None]:
        """Return a context for `use_camera_of`. Before the call, a simulation would see it."""

        def switch(*_: Any) -> None:
            use_camera_of(self._scene, frame - self._scene.frame_step)

        return handling(bpy.app.handlers.render_init, switch, first=True)

    def _hair_as_in_an_animation(self) -> AbstractContextManager[None]:
        """Return a context in which a new call grows particle hair as the whole animation does."""
        render = self._scene.render
        # Cycles keeps its evaluated scene for all calls, or for none.
        is_first_evaluation = render.engine in DRAWING_ENGINES or (
            render.use_persistent_data and self._begins_anew
        )
        may_regrow = is_first_evaluation and not self._drivers_remember
        if may_regrow and hair_depends_on_first_frame(self._scene):
            return hair_grown_in_first_frame(self._scene)
        return nullcontext()


def _print_evaluating(frames: Sequence[int]) -> None:
    print_lines(f"Evaluating {len(frames)} earlier{lines.EVALUATES_END}")


def _runs_python(scene: Any, drivers: list[Any]) -> bool:
    """Return whether the file has Python code that runs: modules keep what it does to them."""
    return (
        scene.render.use_freestyle
        or any(text.use_module for text in bpy.data.texts)
        or any(driver.type == "SCRIPTED" and not driver.is_simple_expression for driver in drivers)
    )

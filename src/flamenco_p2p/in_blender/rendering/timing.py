"""Time the phases of a frame that another setting, or another order of frames, could shorten."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import bpy

from ...common.protocol import lines
from ..console import print_lines
from ..costs import Costs
from ..handlers import handling
from .earlier_frames import goes_on_from_frame_to_frame


@contextmanager
def timing_cycles(scene: Any, costs: Costs) -> Iterator[None]:
    """Time how long Cycles prepares and samples each frame that is rendered in this context."""
    if scene.render.engine != "CYCLES":
        yield
        return
    began_s: float | None = None
    sampling_since_s: float | None = None

    def begin(*_: Any) -> None:
        nonlocal began_s
        began_s, costs.sampling_s = time.perf_counter(), 0.0

    def on_statistics(text: str | None, *_: Any) -> None:
        nonlocal began_s, sampling_since_s
        now_s = time.perf_counter()
        if sampling_since_s is not None:
            costs.sampling_s += now_s - sampling_since_s
        sampling_since_s = now_s if "Sample " in str(text) else None
        if began_s is not None and sampling_since_s is not None:
            costs.before_samples_s, began_s = now_s - began_s, None

    handlers = bpy.app.handlers
    with handling(handlers.render_pre, begin), handling(handlers.render_stats, on_statistics):
        yield


class JumpTimer:
    """Times what the frames that were left out before a frame cost."""

    def __init__(self, scene: Any, costs: Costs) -> None:
        self._scene = scene
        self._costs = costs
        self._began_s = time.perf_counter()
        self._evaluating_s = 0.0  # of other calls, for all of these frames
        self._in_frame_s = 0.0
        self._handlers = ExitStack()

    def __enter__(self) -> JumpTimer:
        return self

    def __exit__(self, *_: object) -> None:
        self._handlers.close()
        if self._in_frame_s:
            print_lines(f"{lines.FAST_FORWARD}{self._in_frame_s:.6f}")

    @property
    def frame_s(self) -> float:
        """The time since the start, without that of the earlier frames."""
        return time.perf_counter() - self._began_s - self._evaluating_s - self._in_frame_s

    def note_fast_forward(self, frames: int, seconds: float) -> None:
        """Note that the picture has evaluated earlier frames before its own."""
        self._costs.left_out_s = seconds / frames
        self._in_frame_s = seconds

    def note_played(self, frames: int, frame_s: float) -> None:
        """Note that other calls have evaluated earlier frames."""
        self._costs.left_out_s = frame_s
        self._evaluating_s = frames * frame_s

    def time_restart(self) -> None:
        """Time the new call, until it is as far as an open one would have been."""
        is_ready = False

        def note_ready(*_: Any) -> None:
            nonlocal is_ready
            if not is_ready:
                is_ready, self._costs.restart_s = True, max(self.frame_s, 0.0)

        handlers = bpy.app.handlers
        keeps_scene = goes_on_from_frame_to_frame(self._scene)
        event = handlers.frame_change_post if keeps_scene else handlers.render_pre
        self._handlers.enter_context(handling(event, note_ready))

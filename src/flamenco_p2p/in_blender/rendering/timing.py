"""Time the phases of a frame that another setting could shorten."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import bpy

from ..console import print_lines
from ..handlers import handling
from ..protocol import lines

_LAST_STEPS = ("Sample", "Rendered", "Denoising")  # of Cycles, before it finishes a view layer


@contextmanager
def timing_preparation(scene: Any, *, is_wanted: bool) -> Iterator[None]:
    """Time the frames that are rendered in this context, if Persistent Data could shorten that.

    Older Blenders give no text to handlers, but print the time of the first sample themselves.
    """
    if not is_wanted or scene.render.engine != "CYCLES" or scene.render.use_persistent_data:
        yield
        return
    began_s: list[float] = []

    def begin(*_: Any) -> None:
        began_s[:] = [time.perf_counter()]

    def look(text: str | None, *_: Any) -> None:
        if began_s and isinstance(text, str) and "Sample " in text:
            print_lines(
                f"{lines.PREPARING}Time:{time.perf_counter() - began_s.pop():.3f} | Sample 0"
            )

    print_lines(f"{lines.PREPARING}each frame anew")
    handlers = bpy.app.handlers
    with handling(handlers.render_pre, begin), handling(handlers.render_stats, look):
        yield


@contextmanager
def timing_denoising(scene: Any, *, is_wanted: bool) -> Iterator[None]:
    """Time how long the processor denoises in this context, if a graphics card could do that.

    Cycles reports that only together with the last samples, unless it renders in tiles.
    """
    cycles = scene.cycles if is_wanted and scene.render.engine == "CYCLES" else None
    if getattr(cycles, "denoising_use_gpu", True) or scene.cycles.device != "GPU":
        yield
        return
    steps: list[tuple[str, float]] = []

    def begin(*_: Any) -> None:
        is_used = scene.cycles.use_denoising and scene.cycles.denoiser == "OPENIMAGEDENOISE"
        preferences = bpy.context.preferences.addons["cycles"].preferences
        can = is_used and not scene.cycles.denoising_use_gpu and preferences.has_oidn_gpu_devices()
        steps[:] = [("", time.perf_counter())] if can else []

    def look(text: str | None, *_: Any) -> None:
        step = str(text).rpartition("|")[2].strip()
        if steps and step != steps[-1][0]:
            steps[:] = [*steps[-2:], (step, time.perf_counter())]
            if step.startswith("Finish") and steps[-2][0].startswith(_LAST_STEPS):
                print_lines(f"{lines.DENOISED}{steps[-1][1] - steps[0][1]:.3f} s")

    handlers = bpy.app.handlers
    with handling(handlers.render_pre, begin), handling(handlers.render_stats, look):
        yield

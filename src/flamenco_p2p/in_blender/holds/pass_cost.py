"""Estimate what a key pass would cost, from how Blender has prepared a rendered frame."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ..handlers import handling, is_ours
from ..tables.engines import DRAWING_ENGINES
from .key_budget import PassCost

# Python reads the evaluated scene about this fast.
_PER_BLOCK_S = 5e-4
_PER_INSTANCE_S = 8e-6
_PER_IMAGE_BYTE_S = 1e-9


class WorkClock:
    """Measures time without most of that in which the machine was busy otherwise, or suspended."""

    def __init__(self) -> None:
        self._began_s = time.perf_counter()
        self._processor_began_s = time.process_time()

    def seconds(self) -> float:
        processor_s = time.process_time() - self._processor_began_s
        return min(time.perf_counter() - self._began_s, processor_s)


class SetTimer:
    """Times the first frame of an open file, for which Blender evaluates the whole set."""

    def __init__(self) -> None:
        self._evaluation_s = 0.0
        self._reading_s: dict[str, float] = {}  # by view layer
        self._has_timed = False

    @contextmanager
    def timing(self) -> Iterator[None]:
        """Time the frame that is rendered in this context, if it is the first."""
        if self._has_timed:
            yield
            return
        evaluation = WorkClock()

        def begin_evaluation(*_: Any) -> None:
            nonlocal evaluation
            evaluation = WorkClock()

        def end_evaluation(_: Any, graph: Any) -> None:
            self._evaluation_s += evaluation.seconds()
            # A script may have removed something that the graph still lists.
            is_safe = graph.mode == "RENDER" and all(map(is_ours, handlers.frame_change_post))
            if is_safe and graph.view_layer.name not in self._reading_s:
                self._reading_s[graph.view_layer.name] = _reading_s(graph)

        handlers = bpy.app.handlers
        with (
            handling(handlers.frame_change_pre, begin_evaluation),
            handling(handlers.frame_change_post, end_evaluation),
        ):
            yield
        self._has_timed = True

    def pass_cost(self, scene: Any) -> PassCost:
        """The end of an animation evaluates the set for the viewport, and engines forget theirs."""
        again_s = self._evaluation_s if scene.render.engine in DRAWING_ENGINES else 0.0
        start_s = self._evaluation_s + sum(self._reading_s.values())
        return PassCost(start_s, self._evaluation_s + again_s)


def _reading_s(graph: Any) -> float:
    """Estimate how long the first key of a view layer takes after its evaluation."""
    blocks = list(graph.ids)
    images = (block.original for block in blocks if isinstance(block, bpy.types.Image))
    return (
        _PER_BLOCK_S * len(blocks)
        + _PER_INSTANCE_S * len(graph.object_instances)
        + _PER_IMAGE_BYTE_S * sum(map(_size_of, images))
    )


def _size_of(image: Any) -> int:
    if image.packed_file:
        return int(image.packed_file.size)
    with suppress(OSError, ValueError):
        return Path(bpy.path.abspath(image.filepath, library=image.library)).stat().st_size
    return 0

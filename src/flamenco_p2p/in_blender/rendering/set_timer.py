"""Time how Blender evaluates the set for a frame, and estimate from that what a key would take."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ...common.tables.engines import DRAWING_ENGINES
from ..costs import Costs
from ..handlers import handling, is_ours

# Python reads the evaluated scene about this fast.
_PER_BLOCK_S = 5e-4
_PER_INSTANCE_S = 8e-6
_PER_IMAGE_BYTE_S = 1e-9

_SHORTEST_S = 1e-6  # Windows counts processor time in coarse steps


class WorkClock:
    """Measures time without most of that in which the machine was busy otherwise, or suspended."""

    def __init__(self) -> None:
        self._began_s = time.perf_counter()
        self._processor_began_s = time.process_time()

    def seconds(self) -> float:
        processor_s = time.process_time() - self._processor_began_s
        return min(time.perf_counter() - self._began_s, processor_s)


@contextmanager
def timing_set(scene: Any, costs: Costs) -> Iterator[None]:
    """Time the frame that is rendered in this context if it is the first, which evaluates all."""
    if costs.evaluating_s:
        yield
        return
    evaluation, evaluating_s = WorkClock(), 0.0
    reading_s: dict[str, float] = {}  # by view layer

    def begin_evaluation(*_: Any) -> None:
        nonlocal evaluation
        evaluation = WorkClock()

    def end_evaluation(_: Any, graph: Any) -> None:
        nonlocal evaluating_s
        evaluating_s += evaluation.seconds()
        # A script may have removed something that the graph still lists.
        is_safe = graph.mode == "RENDER" and all(map(is_ours, handlers.frame_change_post))
        if is_safe and graph.view_layer.name not in reading_s:
            reading_s[graph.view_layer.name] = _reading_s(graph)

    handlers = bpy.app.handlers
    with (
        handling(handlers.frame_change_pre, begin_evaluation),
        handling(handlers.frame_change_post, end_evaluation),
    ):
        yield
    costs.evaluating_s = max(evaluating_s, _SHORTEST_S)
    costs.reading_s = sum(reading_s.values())
    costs.keeps_set = scene.render.engine in DRAWING_ENGINES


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

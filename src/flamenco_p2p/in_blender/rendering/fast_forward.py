"""Take the scene that an engine has evaluated through frames that it does not draw.

Simulations then go on in the open animation: nothing is evaluated anew, and nothing twice.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import bpy

from ...common.tables.engines import DRAWING_ENGINES
from ..console import silence
from ..handlers import call_handlers, handling, is_ours, muted
from ..scene import compositor
from ..scene.motion_times import motion_times
from ..scene.sequencer import renders_sequencer
from .earlier_frames import call_quietly, goes_on_from_frame_to_frame, print_begin, print_progress
from .open_animation import can_skip
from .render_calls import set_frame_unnoticed, switch_camera


def can_fast_forward(scene: Any) -> bool:
    """Return whether a picture needs just one evaluated scene, which only time changes."""
    render = scene.render
    return (
        goes_on_from_frame_to_frame(scene)
        and (render.engine in DRAWING_ENGINES or _changes_only_with_time(scene))
        and can_skip(scene)
        and scene.library is None  # see `set_frame_unnoticed`; a marked scene crashes Cycles here
        and scene.frame_step == 1
        and len(scene.view_layers) == 1
        and compositor.composed_scenes(scene) == [scene]
        and not (render.use_freestyle or renders_sequencer(scene))
    )


def _changes_only_with_time(scene: Any) -> bool:
    """Cycles keeps its own copy of the scene, and misses what a cut or script changes in a gap."""
    handlers = bpy.app.handlers
    has_scripts = not all(map(is_ours, [*handlers.frame_change_pre, *handlers.frame_change_post]))
    return not (has_scripts or any(marker.camera for marker in scene.timeline_markers))


@contextmanager
def fast_forwarding(
    scene: Any, left_out: Sequence[int], after_frame: Sequence[Any], on_end: Callable[[float], None]
) -> Iterator[None]:
    """Let the next picture evaluate frames before its own. `on_end` gets the seconds of that.

    Blender itself evaluates the first one, as only then does it hand out the evaluated scene.
    `after_frame`: the handlers that follow each of them.
    """
    handlers = bpy.app.handlers
    wanted_frame: int | None = None
    has_begun = False

    def go_back(*_: Any) -> None:
        nonlocal wanted_frame
        if wanted_frame is None:
            wanted_frame = scene.frame_current
            print_begin(left_out[0])
            set_frame_unnoticed(scene, left_out[0])
            switch_camera(scene, left_out[0])

    def go_forward(_: Any, depsgraph: Any) -> None:
        nonlocal has_begun
        if has_begun or wanted_frame is None:
            return
        has_begun = True
        began_s = time.perf_counter()
        with silence(), muted(handlers.depsgraph_update_pre, handlers.depsgraph_update_post):
            for frame in left_out:
                if frame != left_out[0]:
                    print_begin(frame)
                    switch_camera(scene, frame)
                    _begin_change(scene, depsgraph, frame)
                _end_frame(scene, depsgraph)
                call_quietly(after_frame, scene)
                print_progress(frame)
            switch_camera(scene, wanted_frame)
            _arrive(scene, depsgraph, wanted_frame)
        on_end(time.perf_counter() - began_s)

    with (
        handling(handlers.frame_change_pre, go_back, first=True),
        handling(handlers.frame_change_post, go_forward, first=True),
    ):
        yield


def _arrive(scene: Any, depsgraph: Any, frame: int) -> None:
    """Begin the change to the picture's own frame, which Blender then ends."""
    if scene.render.engine in DRAWING_ENGINES:
        _begin_change(scene, depsgraph, frame)
        return
    # Cycles only learns of the changes that Blender itself evaluates, after the handlers.
    set_frame_unnoticed(scene, frame, 0.0)
    call_handlers(bpy.app.handlers.frame_change_pre, scene)
    scene.update_tag()


def _end_frame(scene: Any, depsgraph: Any) -> None:
    """End the change to a frame, and evaluate the other times that its picture consists of."""
    _end_change(scene, depsgraph)
    for frame, subframe in motion_times(depsgraph, scene.render.engine):
        _begin_change(scene, depsgraph, frame, subframe)
        _end_change(scene, depsgraph)


def _begin_change(scene: Any, depsgraph: Any, frame: int, subframe: float = 0.0) -> None:
    set_frame_unnoticed(scene, frame, subframe)
    call_handlers(bpy.app.handlers.frame_change_pre, scene)
    depsgraph.update()


def _end_change(scene: Any, depsgraph: Any) -> None:
    call_handlers(bpy.app.handlers.frame_change_post, scene, depsgraph)
    depsgraph.update()  # for what the handlers have changed

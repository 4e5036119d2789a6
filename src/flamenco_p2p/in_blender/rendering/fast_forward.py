"""Take the scene that an engine has evaluated through frames that it does not draw.

Simulations then go on in the open animation: nothing is evaluated anew, and nothing twice.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import bpy

from ..console import silence
from ..handlers import call_handlers, handling, muted
from ..scene import compositor
from ..scene.sequencer import renders_sequencer
from ..tables.engines import DRAWING_ENGINES
from .earlier_frames import print_begin, print_progress, times_of_blur
from .open_animation import can_skip
from .render_calls import set_frame_unnoticed


def can_fast_forward(scene: Any) -> bool:
    """Return whether a picture needs just one evaluated scene, which only time changes.

    Cycles would miss the changes, even with Persistent Data. Markers change the camera, which nodes
    may read.
    """
    render = scene.render
    return (
        render.engine in DRAWING_ENGINES
        and can_skip(scene)
        and scene.frame_step == 1
        and len(scene.view_layers) == 1
        and compositor.composed_scenes(scene) == [scene]
        and not (render.use_freestyle or renders_sequencer(scene))
        and not any(marker.camera for marker in scene.timeline_markers)
    )


@contextmanager
def fast_forwarding(
    scene: Any, left_out: Sequence[int], on_end: Callable[[float], None]
) -> Iterator[None]:
    """Let the next picture evaluate frames before its own. `on_end` gets the seconds of that.

    Blender itself evaluates the first one, as only then does it hand out the evaluated scene.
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
                    _begin_change(scene, depsgraph, frame)
                _end_frame(scene, depsgraph)
                print_progress(frame)
            _begin_change(scene, depsgraph, wanted_frame)  # Blender ends this one
        on_end(time.perf_counter() - began_s)

    with (
        handling(handlers.frame_change_pre, go_back, first=True),
        handling(handlers.frame_change_post, go_forward, first=True),
    ):
        yield


def _end_frame(scene: Any, depsgraph: Any) -> None:
    """End the change to a frame, and evaluate the other times that its picture consists of."""
    _end_change(scene, depsgraph)
    if scene.render.engine == "BLENDER_WORKBENCH":  # it has no motion blur
        return
    for frame, subframe in times_of_blur(scene):
        _begin_change(scene, depsgraph, frame, subframe)
        _end_change(scene, depsgraph)


def _begin_change(scene: Any, depsgraph: Any, frame: int, subframe: float = 0.0) -> None:
    set_frame_unnoticed(scene, frame, subframe)
    call_handlers(bpy.app.handlers.frame_change_pre, scene)
    depsgraph.update()


def _end_change(scene: Any, depsgraph: Any) -> None:
    call_handlers(bpy.app.handlers.frame_change_post, scene, depsgraph)
    depsgraph.update()  # for what the handlers have changed

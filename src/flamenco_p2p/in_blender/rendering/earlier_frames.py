"""Evaluate the frames before a frame, as unbaked simulations and some scripts need them.

An engine that makes no picture does so, in calls of its own. `scene.frame_set` is not enough: it
simulates what the viewport shows. Where it is possible, `fast_forward` needs no such call.
"""

from __future__ import annotations

import re
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.tables.engines import DRAWING_ENGINES
from ..handlers import handling, muted
from ..outputs.staged_paths import discarding
from ..scene.motion_times import motion_times
from ..scene.simulations import moves_bodies
from ..scripts.script_memory import handlers_after_frame
from ..temporary_changes import changed
from .render_calls import render_frames, set_frame_unnoticed

_ONLY_FOR_PICTURES = (
    "render_init",
    "render_post",
    "render_write",
    "render_stats",
    "render_complete",
    "render_cancel",
)


class _NoPicture(bpy.types.RenderEngine):  # type: ignore[misc]
    """This engine evaluates a scene as for a picture, but makes none."""

    bl_idname = "FLAMENCO_P2P_NO_PICTURE"
    bl_label = "No Picture"
    stands_in_for = ""  # the scene's own engine

    def render(self, depsgraph: Any) -> None:
        _evaluate(self, depsgraph)
        self.report({"ERROR"}, "There is no picture.")  # else Blender would save one


class _NoPictures(bpy.types.RenderEngine):  # type: ignore[misc]
    """This engine evaluates a whole animation as for pictures, but makes none."""

    bl_idname = "FLAMENCO_P2P_NO_PICTURES"
    bl_label = "No Pictures"
    bl_use_image_save = False
    stands_in_for = ""

    def render(self, depsgraph: Any) -> None:
        _evaluate(self, depsgraph)


class _NoDrawnPictures(_NoPictures):
    """This variant pretends to draw on the graphics card, so the scene is evaluated only once."""

    bl_idname = "FLAMENCO_P2P_NO_DRAWN_PICTURES"
    bl_use_gpu_context = True


def _evaluate(engine: Any, depsgraph: Any) -> None:
    """Evaluate the times that a picture consists of."""
    print_progress(depsgraph.scene.frame_current)
    for frame, subframe in motion_times(depsgraph, engine.stands_in_for):
        engine.frame_set(frame, subframe)


def print_progress(frame: int) -> None:
    """Name an earlier frame, as the node takes silence for a stall."""
    sys.stderr.write(f"{lines.PROGRESS}earlier frame {frame}\n")  # stdout is discarded meanwhile
    sys.stderr.flush()


def print_begin(frame: int) -> None:
    """Name an earlier frame before it is evaluated, in case Blender crashes there."""
    sys.stderr.write(f"{lines.EARLIER_FRAME_BEGINS}{frame}\n")
    sys.stderr.flush()


def play(scene: Any, frames: Sequence[int]) -> float:
    """Evaluate neighbouring frames as an animation does; return the seconds of each."""
    after_frame = handlers_after_frame()
    # Scripts notice Freestyle, which calls them for a scene of its own.
    if scene.render.engine in DRAWING_ENGINES and not scene.render.use_freestyle:
        return _play_as_one(scene, _NoDrawnPictures, frames[0], frames[-1], after_frame)
    began_s = time.perf_counter()
    for frame in frames:
        print_begin(frame)
        with _other_engine(scene, _NoPicture), suppress(RuntimeError):
            render_frames(scene, frame, frame)
        with _showing(scene, frame):
            call_quietly(after_frame, scene)
    return (time.perf_counter() - began_s) / len(frames)


@contextmanager
def _showing(scene: Any, frame: int) -> Iterator[None]:
    """Let handlers see a frame, although Blender is back in the one that it showed."""
    shown_frame = scene.frame_current
    set_frame_unnoticed(scene, frame)
    try:
        yield
    finally:
        set_frame_unnoticed(scene, shown_frame)


def call_quietly(handlers: Sequence[Any], scene: Any) -> None:
    for function in handlers:
        with suppress(Exception):  # the error is reported after the frames that are rendered
            function(*(scene, None)[: function.__code__.co_argcount or None])


def play_at_once(scene: Any, frame: int) -> tuple[int, float]:
    """Evaluate an animation as one, at least up to a frame; return its last one, and their seconds.

    Simulations then store all of these frames, and each can be rendered by itself. It has to begin
    anew each time, so it goes further than necessary: up to twice as far, or to the end with
    fluids, which cannot go on from stored frames.
    """
    fluids = replayed_fluids()
    for domain in fluids:
        domain.openvdb_data_depth = "32"  # else pictures would show rounded numbers
    last = scene.frame_end if fluids else min(scene.frame_end, 2 * frame - scene.frame_start)
    last = max(last, frame)
    engine = _NoPictures if scene.render.use_persistent_data else _NoDrawnPictures
    frame_s = _play_as_one(scene, engine, scene.frame_start, last)
    _hold_bodies(scene)
    return last, frame_s


def _play_as_one(
    scene: Any, engine: type[_NoPictures], first: int, last: int, after_frame: Sequence[Any] = ()
) -> float:
    """Evaluate frames in one call; return the seconds of each after the first, or 0."""
    ends_s: list[float] = []

    def end_frame(*_: Any) -> None:
        call_quietly(after_frame, scene)
        ends_s.append(time.perf_counter())

    with (
        _other_engine(scene, engine),
        changed(scene.render, use_freestyle=False),  # it would crash without a picture
        handling(bpy.app.handlers.render_pre, lambda *_: print_begin(scene.frame_current)),
        handling(bpy.app.handlers.render_post, end_frame),
        suppress(RuntimeError),  # the next picture reports its reason, too
    ):
        render_frames(scene, first, last)
    return (ends_s[-1] - ends_s[0]) / (len(ends_s) - 1) if len(ends_s) > 1 else 0.0


def _hold_bodies(scene: Any) -> None:
    """Keep rigid bodies where they begin, if their simulation has no frames.

    Blender does not simulate them for pictures. In an animation they stay in the place of its first
    frame, but in a frame by itself they jump to where they were made rigid.
    """
    world = scene.rigidbody_world
    if not moves_bodies(world) or scene.frame_start > world.point_cache.frame_start:
        return
    if not re.search("[1-9]", world.point_cache.info):  # such as "0 frames in memory (0 B)."
        world.enabled = False


@contextmanager
def _other_engine(scene: Any, other: type[_NoPicture | _NoPictures]) -> Iterator[None]:
    """Render with another engine, and without the handlers that are only for pictures."""
    with suppress(ValueError):  # the engine is registered already
        bpy.utils.register_class(other)
    other.stands_in_for = scene.render.engine
    handler_lists = [getattr(bpy.app.handlers, name, []) for name in _ONLY_FOR_PICTURES]
    # Blender would skip the frames that exist, and some Blenders save empty pictures and passes.
    with (
        tempfile.TemporaryDirectory(dir=bpy.app.tempdir) as folder,
        changed(scene.render, engine=other.bl_idname, filepath=str(Path(folder, "######"))),
        muted(*handler_lists),
        discarding(scene),
    ):
        yield


def goes_on_from_frame_to_frame(scene: Any) -> bool:
    """Return whether an animation evaluates the scene once, and then only changes it.

    Simulations then differ from those of frames that are rendered one by one, and some fluids do
    not move at all in such frames.
    """
    render = scene.render
    return bool(render.engine in DRAWING_ENGINES or render.use_persistent_data)


def use_own_fluid_caches() -> None:
    """Let this Blender alone write the files of fluids that are simulated while it renders.

    Another Blender may render the same copy of the scene at the same time. The new folders are
    beside the .blend, so they are deleted with the copy.
    """
    for domain in replayed_fluids():
        folder = Path(bpy.path.abspath(domain.cache_directory, library=domain.id_data.library))
        own_folder = tempfile.mkdtemp(prefix="fluid-", dir=Path(bpy.data.filepath).parent)
        if folder.is_dir():
            shutil.copytree(folder, own_folder, copy_function=link_or_copy, dirs_exist_ok=True)
        domain.cache_directory = own_folder


def replayed_fluids() -> list[Any]:
    """Return the domains of fluids that are simulated while frames are shown or rendered."""
    modifiers = (modifier for obj in bpy.data.objects for modifier in obj.modifiers)
    domains = [modifier.domain_settings for modifier in modifiers if modifier.type == "FLUID"]
    return [domain for domain in domains if domain is not None and domain.cache_type == "REPLAY"]


def link_or_copy(source: str, target: str) -> None:
    try:
        Path(target).symlink_to(source)
    except OSError:  # Windows asks for a privilege
        shutil.copyfile(source, target)

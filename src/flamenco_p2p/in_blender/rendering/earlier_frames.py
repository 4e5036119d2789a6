"""Evaluate the frames before a frame, as unbaked simulations and some scripts need them."""

from __future__ import annotations

import math
import re
import shutil
import sys
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ..protocol import lines
from ..scene.simulations import moves_bodies
from ..scripts.script_memory import run_after_frame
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

    def render(self, depsgraph: Any) -> None:
        _evaluate(self, depsgraph.scene)
        self.report({"ERROR"}, "There is no picture.")  # else Blender would save one


class _NoPictures(bpy.types.RenderEngine):  # type: ignore[misc]
    """This engine evaluates a whole animation as for pictures, but makes none."""

    bl_idname = "FLAMENCO_P2P_NO_PICTURES"
    bl_label = "No Pictures"
    bl_use_image_save = False

    def render(self, depsgraph: Any) -> None:
        _evaluate(self, depsgraph.scene)


class _NoDrawnPictures(_NoPictures):
    """This variant pretends to draw on the graphics card, so the scene is evaluated only once."""

    bl_idname = "FLAMENCO_P2P_NO_DRAWN_PICTURES"
    bl_use_gpu_context = True


def _evaluate(engine: Any, scene: Any) -> None:
    """Evaluate the times that a picture with motion blur consists of."""
    # The node takes silence for a stall, and the standard output is discarded meanwhile.
    sys.stderr.write(f"{lines.PROGRESS}earlier frame {scene.frame_current}\n")
    sys.stderr.flush()
    if scene.render.use_motion_blur:
        frame = scene.frame_current
        half_shutter = scene.render.motion_blur_shutter / 2
        for time in (frame - half_shutter, frame + half_shutter):
            engine.frame_set(math.floor(time), time - math.floor(time))
        engine.frame_set(frame, 0.0)


def play(scene: Any, frames: Iterable[int]) -> None:
    """Evaluate frames as an animation does.

    `scene.frame_set` is not enough: it simulates what the viewport shows.
    """
    for frame in frames:
        sys.stderr.write(f"{lines.EARLIER_FRAME_BEGINS}{frame}\n")  # in case it crashes there
        sys.stderr.flush()
        with _other_engine(scene, _NoPicture), suppress(RuntimeError):
            render_frames(scene, frame, frame)
        _run_handlers_after(scene, frame)


def _run_handlers_after(scene: Any, frame: int) -> None:
    """Run the handlers that follow a frame, although Blender is back in the frame it showed."""
    scenes = bpy.data.scenes
    shown_frames = [other.frame_current for other in scenes]
    set_frame_unnoticed(scene, frame)
    run_after_frame(scene)
    if len(scenes) == len(shown_frames):
        scenes.foreach_set("frame_current", shown_frames)


def play_at_once(scene: Any, frame: int) -> int:
    """Evaluate an animation as one, at least up to a frame; return its last frame.

    Simulations then store all of these frames, and each can be rendered by itself. It has to begin
    anew each time, so it goes further than necessary: up to twice as far, or to the end with
    fluids, which cannot go on from stored frames.
    """
    fluids = [domain for obj in bpy.data.objects for domain in _replayed_fluids(obj)]
    for domain in fluids:
        domain.openvdb_data_depth = "32"  # else pictures would show rounded numbers
    last = scene.frame_end if fluids else min(scene.frame_end, 2 * frame - scene.frame_start)
    last = max(last, frame)
    engine = _NoPictures if scene.render.use_persistent_data else _NoDrawnPictures
    # An error is ignored here, as the next picture reports its reason, too.
    with _other_engine(scene, engine), suppress(RuntimeError):
        render_frames(scene, scene.frame_start, last)
    _hold_bodies(scene)
    return last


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
    handler_lists = [getattr(bpy.app.handlers, name, []) for name in _ONLY_FOR_PICTURES]
    own_handlers = [list(functions) for functions in handler_lists]
    own_engine = scene.render.engine
    scene.render.engine = other.bl_idname
    for functions in handler_lists:
        functions.clear()
    own_path = scene.render.filepath
    try:
        # Blender would skip the frames that exist, and some Blenders save empty pictures.
        with tempfile.TemporaryDirectory() as folder:
            scene.render.filepath = str(Path(folder, "######"))
            yield
    finally:
        scene.render.engine = own_engine
        scene.render.filepath = own_path
        for functions, before in zip(handler_lists, own_handlers, strict=True):
            functions[:] = before


def goes_on_from_frame_to_frame(scene: Any) -> bool:
    """Return whether an animation evaluates the scene once, and then only changes it.

    Simulations then differ from those of frames that are rendered one by one, and some fluids do
    not move at all in such frames.
    """
    render = scene.render
    return bool(render.engine.startswith("BLENDER_") or render.use_persistent_data)


def use_own_fluid_caches() -> None:
    """Let this Blender alone write the files of fluids that are simulated while it renders.

    Another Blender may render the same copy of the scene at the same time. The new folders are
    beside the .blend, so they are deleted with the copy.
    """
    for obj in bpy.data.objects:
        for domain in _replayed_fluids(obj):
            folder = Path(bpy.path.abspath(domain.cache_directory, library=obj.library))
            own_folder = tempfile.mkdtemp(prefix="fluid-", dir=Path(bpy.data.filepath).parent)
            if folder.is_dir():
                shutil.copytree(folder, own_folder, copy_function=_link_or_copy, dirs_exist_ok=True)
            domain.cache_directory = own_folder


def _replayed_fluids(obj: Any) -> list[Any]:
    """Return the domains of fluids that are simulated while frames are shown or rendered."""
    domains = [modifier.domain_settings for modifier in obj.modifiers if modifier.type == "FLUID"]
    return [domain for domain in domains if domain is not None and domain.cache_type == "REPLAY"]


def _link_or_copy(source: str, target: str) -> None:
    try:
        Path(target).symlink_to(source)
    except OSError:  # Windows asks for a privilege
        shutil.copyfile(source, target)

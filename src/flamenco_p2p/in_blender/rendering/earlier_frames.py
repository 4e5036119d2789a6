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
from .render_calls import render_frames

_ONLY_FOR_PICTURES = (
    *("render_init", "render_post", "render_write", "render_stats", "render_complete"),
    "render_cancel",
)


class _NoPicture(bpy.types.RenderEngine):  # type: ignore[misc]
    """Evaluates a scene as for a picture, but makes none."""

    bl_idname = "FLAMENCO_P2P_NO_PICTURE"
    bl_label = "No Picture"

    def render(self, depsgraph: Any) -> None:
        _evaluate(self, depsgraph.scene)
        self.report({"ERROR"}, "There is no picture.")  # else Blender would save one


class _NoPictures(bpy.types.RenderEngine):  # type: ignore[misc]
    """Evaluates a whole animation as for pictures, but makes none."""

    bl_idname = "FLAMENCO_P2P_NO_PICTURES"
    bl_label = "No Pictures"
    bl_use_image_save = False

    def render(self, depsgraph: Any) -> None:
        _evaluate(self, depsgraph.scene)


class _NoDrawnPictures(_NoPictures):
    """The same, as if the graphics card drew them: Blender then evaluates the scene only once."""

    bl_idname = "FLAMENCO_P2P_NO_DRAWN_PICTURES"
    bl_use_gpu_context = True


def _evaluate(engine: Any, scene: Any) -> None:
    """Evaluate the times that a picture with motion blur consists of."""
    # Silence counts as a stall, and the standard output is dropped meanwhile.
    sys.stderr.write(f"{lines.PROGRESS}earlier frame {scene.frame_current}\n")
    sys.stderr.flush()
    if scene.render.use_motion_blur:
        frame, half = scene.frame_current, scene.render.motion_blur_shutter / 2
        for time in (frame - half, frame + half):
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
        # Blender has gone back to the frame that it showed. An assignment would mark the scene.
        scenes = bpy.data.scenes
        shown = [one.frame_current for one in scenes]
        scenes.foreach_set(
            "frame_current", [frame if s == scene else s.frame_current for s in scenes]
        )
        run_after_frame(scene)
        if len(scenes) == len(shown):
            scenes.foreach_set("frame_current", shown)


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
    with _other_engine(scene, engine), suppress(RuntimeError):  # the next picture tells why, too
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
def _other_engine(scene: Any, other: type) -> Iterator[None]:
    """Render with another engine, and without the handlers that are only for pictures."""
    with suppress(ValueError):  # registered already
        bpy.utils.register_class(other)
    lists = [getattr(bpy.app.handlers, name, []) for name in _ONLY_FOR_PICTURES]
    handlers = [list(functions) for functions in lists]
    engine, scene.render.engine = scene.render.engine, other.bl_idname  # type: ignore[attr-defined]
    for functions in lists:
        functions.clear()
    path = scene.render.filepath
    try:
        # Blender would skip the frames that exist, and some Blenders save empty pictures.
        with tempfile.TemporaryDirectory() as folder:
            scene.render.filepath = str(Path(folder, "######"))
            yield
    finally:
        scene.render.engine, scene.render.filepath = engine, path
        for functions, before in zip(lists, handlers, strict=True):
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
            own = tempfile.mkdtemp(prefix="fluid-", dir=Path(bpy.data.filepath).parent)
            if folder.is_dir():
                shutil.copytree(folder, own, copy_function=_link_or_copy, dirs_exist_ok=True)
            domain.cache_directory = own


def _replayed_fluids(obj: Any) -> list[Any]:
    """Return the domains of fluids that are simulated while frames are shown or rendered."""
    domains = [one.domain_settings for one in obj.modifiers if one.type == "FLUID"]
    return [one for one in domains if one is not None and one.cache_type == "REPLAY"]


def _link_or_copy(source: str, target: str) -> None:
    try:
        Path(target).symlink_to(source)
    except OSError:  # Windows asks for a privilege
        shutil.copyfile(source, target)

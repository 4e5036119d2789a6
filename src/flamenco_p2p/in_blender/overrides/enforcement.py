"""Make a job's overrides hold in every frame, or say why one cannot.

The script of `rules/frames/overrides` only assigns, so that any worker can run it. Here its
assignments are intercepted: keyframes and drivers of these properties are muted, the values are set
again after the file's handlers, and they are read back from each frame's evaluated scene.
"""

from __future__ import annotations

import ast
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import bpy

from ...common.protocol import lines
from ..outputs.paths import artists_file
from .muting import mute_animation
from .obstacles import comes_from_bake, rivals, shown_scenes, why_ignored
from .properties import (
    HELD_OVERRIDES,
    Property,
    converted_value,
    evaluated_value,
    find_property,
    is_input_path,
    is_output_path,
    is_same_value,
    is_set_once,
    use_file,
    value_text,
    with_moved_inputs,
)

_EVENTS = (
    "render_init",
    "render_pre",
    "frame_change_pre",
    "frame_change_post",
    "render_post",
    "render_write",
    "render_complete",
    "depsgraph_update_pre",
    "depsgraph_update_post",
)
# These also apply to the scenes of strips and of the compositor.
_QUALITY = re.compile(
    r"layer\.samples|scene\.(cycles|eevee|display)\."
    r"|scene\.render\.(engine|(use_)?(simplify|motion_blur|freestyle))"
)
_UNNAMED = "of the job"  # older managers name no override


class DoesNotHold(Exception):
    """Tells that an override has no effect. Its arguments are the name and the reason."""


class _Wanted(NamedTuple):
    """Holds the value that an override gives to one property."""

    override: str
    target: Property
    value: Any


def hold(script: str) -> None:
    """Set overrides for all frames of the open file. Blender ends if one does not hold."""
    with _or_exit():
        Overrides(script).watch()


def set_for_video(script: str, without: tuple[str, ...] = ()) -> None:
    """Set overrides for a video. Blender ends if one for its encoding does not hold.

    The others have held in the frames, and may need add-ons that this Blender lacks.
    """
    with _or_exit():
        try:
            Overrides(script, without=without)
        except DoesNotHold as error:
            if "render.ffmpeg." in error.args[0]:
                raise
            set_for_video(script, (*without, error.args[0]))


@contextmanager
def _or_exit() -> Iterator[None]:
    """End Blender with a message if an override does not hold.

    After a mere exception in a handler, Blender would save the frame nevertheless.
    """
    try:
        yield
    except DoesNotHold as error:
        sys.stdout.flush()
        os.write(2, f"\n{lines.override_fails(*error.args)}\n".encode())
        os._exit(1)


@contextmanager
def _blamed_on(override: str) -> Iterator[None]:
    """Turn any error into `DoesNotHold` for this override, without Blender's prefixes."""
    try:
        yield
    except Exception as error:
        why = str(error.args[0] if isinstance(error, KeyError) else error)
        why = re.sub(r"^bpy_\S+ (item.attr = val: *)?", "", " ".join(why.split()))
        raise DoesNotHold(override, why.removesuffix(".")) from error


class _Interception(ast.NodeTransformer):
    """Turns `a.b[0] = …` into `overrides[a, (False, "b"), (True, 0)] = …`."""

    is_quality = False

    def visit(self, node: Any) -> Any:
        """Rewrite a node if it is the target of an assignment, and note if it sets quality."""
        is_target = isinstance(getattr(node, "ctx", None), ast.Store)
        if not is_target or isinstance(node, (ast.Name, ast.Tuple)):
            return self.generic_visit(node)
        self.is_quality |= bool(_QUALITY.match(ast.unparse(node)))
        steps = ""
        while not isinstance(node, ast.Name):
            is_key = isinstance(node, ast.Subscript)
            step = ast.unparse(node.slice) if is_key else repr(node.attr)
            steps = f", ({is_key}, ({step})){steps}"
            node = node.value
        return ast.parse(f"overrides[{node.id}{steps}]", mode="eval").body


class Overrides:
    """Sets the overrides of a script in the open scene. Raises `DoesNotHold`.

    `needs_files`: not during a submission, whose scan reports missing files. `without`: the names
    of overrides to leave out.
    """

    def __init__(
        self, script: str, *, needs_files: bool = True, without: tuple[str, ...] = ()
    ) -> None:
        self._needs_files = needs_files
        self._scene = bpy.context.scene
        self._folder = Path(artists_file()).parent
        self._statements: list[tuple[str, Any, bool]] = []
        self._override = _UNNAMED
        for node in ast.parse(script).body:
            if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
                self._override = str(node.value.value)
            interception = _Interception()
            moved = ast.parse(with_moved_inputs(ast.unparse(node)))
            code = compile(ast.unparse(interception.visit(moved)), "override", "exec")
            if self._override not in without:
                self._statements.append((self._override, code, interception.is_quality))
        self._wanted: dict[Any, _Wanted] = {}
        self._by_the_farm: dict[Any, Any] = {}
        self._last: dict[Any, Any] = {}
        self._running: set[str] = set()  # events; a handler may cause another one
        self._output_paths: dict[str, Property] = {}  # by override
        self._is_first = True
        self._collect()
        self._is_first = False
        self._enforce()
        for wanted in self._wanted.values():
            if why := why_ignored(wanted.target, wanted.value, self._scene):
                raise DoesNotHold(wanted.override, why)

    def __setitem__(self, path: tuple[Any, ...], value: Any) -> None:
        """Take an assignment of the script."""
        target = find_property(*path)
        if is_output_path(target):
            self._output_paths[self._override] = target
        if is_input_path(target, value):
            value = os.path.normpath(self._folder / value.removeprefix("//").replace("\\", "/"))
            value += os.sep if target.name == "directory" else ""
            if self._is_first and self._needs_files:
                use_file(target.owner, value)
        for part, part_value in converted_value(target, value):
            # The value is set at once, as the paths of later overrides may lead through it.
            if self._is_first and not is_same_value(part.read(), part_value):
                if part.is_of("bpy_struct") and comes_from_bake(part):
                    raise ValueError("the simulation was baked with another value; delete the bake")
                part.write(part_value)
            if not is_set_once(part):
                self._wanted[part.key] = _Wanted(self._override, part, part_value)

    def _collect(self) -> None:
        """Find the properties anew: in each frame, `camera.data.lens` may be another one."""
        names = {"overrides": self}

        def run(scene: Any) -> dict[Any, _Wanted]:
            self._wanted = {}
            for override, code, is_quality in self._statements:
                if is_quality or scene == self._scene:
                    self._override = override
                    names["scene"] = scene
                    with _blamed_on(override):
                        exec(code, names)  # noqa: S102 -- a part of the command line
            return self._wanted

        wanted = run(self._scene)
        if self._is_first:
            self._scenes = shown_scenes(self._scene)
        for other in self._scenes[1:]:
            wanted = run(other) | wanted
        for entry in list(wanted.values()):
            for target, value in rivals(entry.target, self._scenes):
                wanted.setdefault(target.key, _Wanted(entry.override, target, value))
        self._wanted = wanted

    def _enforce(self) -> bool:
        """Give all properties their values; return whether any had another one."""
        changed: tuple[str, ...] = ()
        for attempt in range(4):  # a property may change another one, or the path to it
            self._collect()
            changed = ()
            for key, (override, target, value) in self._wanted.items():
                value = self._by_the_farm.get(key, value)
                with _blamed_on(override):
                    was_animated = mute_animation(target)
                    found = target.read()
                    if was_animated or not is_same_value(found, value):
                        why = f"Blender makes {value_text(found)} of {value_text(value)}"
                        changed = (override, why)
                        target.write(value)
            if not changed:
                self._last = self._scene_settings()
                return attempt > 0
        raise DoesNotHold(*changed)

    def _scene_settings(self) -> dict[Any, Any]:
        """Return the present values of the overridden properties that the farm may change."""
        targets = (wanted.target for wanted in self._wanted.values())
        return {
            target.key: target.read()
            for target in targets
            if not target.is_of("ViewLayer") and target.owner.id_data == self._scene
        }

    def watch(self) -> None:
        """Surround the file's handlers with ours, until another file is opened."""
        # Job types read this. So does `render_outputs`, which moves output paths and holds them.
        bpy.app.driver_namespace[HELD_OVERRIDES] = {
            name: self._output_paths.get(name) for name, *_ in self._statements if name != _UNNAMED
        }
        for event in _EVENTS:
            handlers = getattr(bpy.app.handlers, event)
            # The farm's other handlers come last, so that they see the overrides.
            ends = [
                position
                for position, handler in enumerate(handlers, 1)
                if not hasattr(handler, "forgets_frames")
            ]
            if ends or event in ("render_pre", "frame_change_pre", "frame_change_post"):
                handlers.insert(max(ends, default=0), _handler(self._after, event, is_last=True))
                handlers.insert(0, _handler(self._before, event, is_last=False))

    def _before(self, event: str, _: Any) -> None:
        """Accept settings that have changed outside of handlers.

        The farm does so for small test frames, the frames of a video, and the ranges of an image.
        """
        if event.startswith("render_") or self._running <= {event}:
            self._running.clear()
            self._collect()
            for key, value in self._scene_settings().items():
                if not is_same_value(self._last.get(key, value), value):
                    self._by_the_farm[key] = value
        self._running.add(event)

    def _after(self, event: str, depsgraph: Any) -> None:
        """Set the values again after the file's handlers, and check what the engine gets."""
        is_stale = self._enforce()  # then Blender evaluates the scene once more
        self._running.discard(event)
        if event == "render_pre":  # scripts may have added handlers
            for handlers in (bpy.app.handlers.frame_change_pre, bpy.app.handlers.frame_change_post):
                handlers.sort(key=lambda handler: getattr(handler, "is_last", False))
        if event == "frame_change_post" and depsgraph.mode == "RENDER" and not is_stale:
            for key, (override, target, value) in self._wanted.items():
                found = evaluated_value(target, depsgraph)
                if key not in self._by_the_farm and not is_same_value(found, value):
                    frame = depsgraph.scene.frame_current
                    why = (
                        f"a script or an animation sets it to {value_text(found)} in frame {frame}"
                    )
                    raise DoesNotHold(override, why)


def _handler(method: Any, event: str, *, is_last: bool) -> Any:
    """Return a handler that calls a method, and ends Blender if an override does not hold."""

    def handle(_: Any, depsgraph: Any = None) -> None:
        with _or_exit():
            method(event, depsgraph)

    # Without `forgets_frames`, the worker would evaluate all earlier frames for this handler.
    vars(handle).update(forgets_frames=True, is_last=is_last)
    return handle

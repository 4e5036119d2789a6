"""Prove that two frames give the same picture, without evaluating them.

A scene may read the time only through *channels* that can be compared here: F-curves, NLA strips,
drawings, cameras of markers, and drivers of the frame number alone. Everything else must be known
not to read it (`timeless_types`, `judged_settings`). Then equal channels give equal driven values
and equal pictures.
"""

from __future__ import annotations

import ast
import itertools
import math
import os
import re
import tempfile
from bisect import bisect_right
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property, partial
from pathlib import Path
from typing import Any, NamedTuple

import bpy

from ..handlers import is_ours
from ..scene.animation import played_curves
from ..scene.judged_settings import Judged, used_blocks
from ..scene.sequencer import top_strips
from ..scene.simulation_zones import simulated_by_nodes
from ..tables import timeless_types
from ..tables.engines import BUILT_IN_ENGINES, NEWEST_DENOISER

_EVENTS_OUTSIDE_RENDERS = (
    "_extension",
    "animation_playback",
    "annotation",
    "blend_import",
    "load",
    "object_bake",
    "depsgraph_update",
    "redo",
    "save",
    "translation",
    "undo",
    "version",
    "xr",
)
_STILL_IMAGES = ("FILE", "GENERATED", "TILED")
_SEED = "cycles.seed"
# These choose the files of a frame, and `held_frames` sees them only as in the open frame.
_FILE_SETTINGS = (
    "enable_for_render",
    "override_node_format",
    "save_output",
    "use_file_extension",
    "use_multiview",
    "use_node_format",
    "use_nodes",
)

# Drivers may read these, besides custom properties and those that can be animated.
_FIXED_PROPERTIES = (
    "dimensions",
    "fps",
    "fps_base",
    "frame_end",
    "frame_start",
    "length",
    "resolution_percentage",
    "resolution_x",
    "resolution_y",
)
_MATH = {name: value for name, value in vars(math).items() if not name.startswith("_")}
_MATH |= {"abs": abs, "int": int, "max": max, "min": min}
_ARITHMETIC = (
    ast.Expression,
    ast.Name,
    ast.Load,
    ast.Constant,
    ast.Call,
    ast.IfExp,
    ast.Compare,
    ast.BinOp,
    ast.BoolOp,
    ast.UnaryOp,
    ast.operator,
    ast.boolop,
    ast.unaryop,
    ast.cmpop,
)
# Blender's own evaluator agrees with Python on these, and none of them can take long.
_OF_THE_FRAME = {"frame", "abs", "ceil", "cos", "floor", "fmod", "int", "max", "min", "pi", "sin"}


class _Obstacle(Exception):
    """Names something that may change the picture in each frame."""


class _Channel(NamedTuple):
    """Describes one way in which a scene reads the time.

    `value`: returns what it gives at a time. `is_constant`: returns whether that is known to stay
    the same from one time to another, also between frames.
    """

    value: Callable[[float], object]
    is_constant: Callable[[float, float], bool] = lambda _start, _end: False


class HoldProof:
    """Compares frames of a scene as it is now. `obstacle`: why no frame is held, or ""."""

    def __init__(self, scene: Any) -> None:
        self.obstacle = ""
        self.is_complete = False  # see `watching_render`
        self._channels: list[_Channel] = []
        self._seeds: list[_Channel] = []
        self._reach = 0.0  # how many frames a picture looks ahead and back
        self._settings = {*_FILE_SETTINGS}  # names of the properties on which the proof relies
        self._animated: dict[str, set[tuple[Any, str]]] = {}  # by name: data-blocks and paths
        self._block: Any = None  # the data-block that is being read
        self._blocks: list[Any] = []
        with self._noting_obstacle():
            _check_handlers()
            self._blocks += used_blocks(scene)
            for block in self._blocks:
                self._read_block(block, block.name)
                if tree := getattr(block, "node_tree", None):  # people know it by its owner
                    self._read_block(tree, block.name)
            if animated := self._settings & self._animated.keys():
                raise _Obstacle(f"the animated setting {min(animated)}")

    @contextmanager
    def _noting_obstacle(self) -> Iterator[None]:
        """Turn an obstacle, or an API that is not as expected, into the reason in `obstacle`."""
        try:
            yield
        except _Obstacle as error:
            self.obstacle = f"{error} may change each frame"
        except (AttributeError, TypeError) as error:
            self.obstacle = f"this version of Blender describes scenes differently: {error}"

    @cached_property
    def _is_all_known(self) -> bool:
        """Return whether the scene uses only judged settings, and runs no simulation zone.

        This check takes longest, so it waits until two frames seem equal.
        """
        with self._noting_obstacle(), Judged() as judged:
            objects = (block for block in self._blocks if isinstance(block, bpy.types.Object))
            if obj := simulated_by_nodes(objects):
                raise _Obstacle(f"the simulation zone of “{obj.name}”")
            for unjudged in judged.find(self._blocks):
                if unjudged.is_used or self._is_animated(unjudged.owner, unjudged.name):
                    raise _Obstacle(unjudged.words)
        return not self.obstacle

    def is_held(self, frame: int, other: int) -> bool:
        """Return whether two frames are proved to give the same picture."""
        return self._are_equal(self._seeds, frame, other, 0) and self._is_same_scene(frame, other)

    def needs_fixed_seed(self, frame: int, other: int) -> bool:
        """Return whether only the animated seed makes two frames differ."""
        return not self._are_equal(self._seeds, frame, other, 0) and self._is_same_scene(
            frame, other
        )

    def _is_same_scene(self, frame: int, other: int) -> bool:
        """Return whether two frames are equal in everything but their seeds."""
        is_same = not self.obstacle and self._are_equal(self._channels, frame, other, self._reach)
        return is_same and self._is_all_known

    @staticmethod
    def _are_equal(channels: list[_Channel], frame: int, other: int, reach: float) -> bool:
        """Return whether channels agree in two frames; with a `reach`, also all around them."""
        start = min(frame, other) - reach
        end = max(frame, other) + reach
        for index, (value, is_constant) in enumerate(channels):
            if not (is_constant(start, end) if reach else value(frame) == value(other)):
                channels.insert(0, channels.pop(index))  # it probably moves next time, too
                return False
        return True

    @contextmanager
    def watching_render(self) -> Iterator[None]:
        """Complete the proof during a render: the viewport's graph lacks hidden objects."""
        cycles: dict[object, bool] = {}

        def note_cycle(_: Any, graph: Any) -> None:
            key = graph.as_pointer(), graph.scene.name_full, graph.view_layer.name
            if graph.mode == "RENDER" and key not in cycles:
                cycles[key] = _may_have_cycle(graph)

        bpy.app.handlers.frame_change_post.append(note_cycle)
        try:
            yield
        finally:
            bpy.app.handlers.frame_change_post.remove(note_cycle)
        self.is_complete = True
        if any(cycles.values()):
            self.obstacle = "a dependency cycle may change each frame"

    def _setting(self, owner: Any, name: str) -> Any:
        """Return a value that must not be animated; None if this Blender lacks it."""
        self._settings.add(name)
        return getattr(owner, name, None)

    def _is_animated(self, owner: Any, name: str) -> bool:
        """Return whether a property has keyframes or a driver; True if that is unknown."""
        with suppress(ValueError):  # Blender knows no path to it
            paths = self._animated.get(name)
            return paths is not None and (owner.id_data, owner.path_from_id(name)) in paths
        return True

    def _read_block(self, block: Any, name: str) -> None:
        """Collect the channels of a data-block, or raise `_Obstacle`. `name`: for messages."""
        self._block = block
        kind = _kind(block)
        title = f"“{name}”"
        _require(kind in timeless_types.DATA_BLOCKS, f"the {block.bl_rna.name} {title}")
        match kind:
            case "Scene":
                self._read_scene(block)
            case "Object":
                self._read_object(block)
            case "NodeTree":
                self._read_nodes(block, title)
            case "Image":
                _require(block.source in (*_STILL_IMAGES, "VIEWER"), f"the image {title}")
            case "Texture":
                kind = self._setting(block, "type")
                _require(kind in timeless_types.TEXTURES, f"the texture {title}")
            case "Volume":
                _require(not self._setting(block, "is_sequence"), f"the volume {title}")
            case "Camera":
                _require(block.type in ("PERSP", "ORTHO", "PANO"), f"the camera {title}")
            case "GreasePencil" | "GreasePencilv3":
                _require(not self._setting(block, "use_ghosts_always"), f"onion skin in {title}")
                self._channels += map(_drawings, block.layers)
            case _:
                pass
        if animation := getattr(block, "animation_data", None):
            self._read_animation(animation, title)

    def _read_scene(self, scene: Any) -> None:
        """Check a scene's render settings, and note its seed, reach and camera cuts."""
        render = scene.render
        cycles = getattr(scene, "cycles", None)
        setting = self._setting
        _require(render.engine in BUILT_IN_ENGINES, f"the render engine {render.engine}")
        _require(not setting(render, "use_stamp"), "the burnt-in metadata")
        _require(not setting(render, "use_freestyle"), "Freestyle")
        is_mapped = setting(render, "frame_map_old") != setting(render, "frame_map_new")
        _require(not is_mapped and not scene.frame_subframe, "time stretching")
        bodies = scene.rigidbody_world and scene.rigidbody_world.collection
        _require(not (bodies and bodies.all_objects), "the rigid body simulation")
        if scene.sequence_editor and setting(render, "use_sequencer"):
            for strip in top_strips(scene):
                _require(strip.type == "SOUND", f"the strip “{strip.name}”")
        if render.engine == "CYCLES":
            _require(not setting(cycles, "time_limit"), "the time limit")
            _require(not setting(cycles, "use_guiding"), "path guiding")
            # The number is read, as Cycles would start the cards' drivers to tell the name.
            _require(scene.cycles.get("denoiser", 0) <= NEWEST_DENOISER, "the denoiser")
            _require(not setting(cycles, "use_pixel_jitter"), "pixel jitter")
            if setting(cycles, "use_animated_seed"):
                self._seeds.append(_Channel(float))
        else:
            _require(not setting(scene.eevee, "time_limit"), "the time limit")
        for owner in (render, scene.eevee):
            if setting(owner, "use_motion_blur"):  # the shutter may open or close on the frame
                self._reach = max(self._reach, setting(owner, "motion_blur_shutter"))
        for layer in scene.view_layers:
            passes = getattr(layer, "cycles", None)
            _require(not setting(passes, "pass_render_time"), "the pass Render Time")
            has_vectors = setting(layer, "use_pass_vector")
            if has_vectors or setting(passes, "denoising_store_motion_passes"):
                self._reach = max(self._reach, 1)
        for effect in getattr(scene, "compositor_effects", ()):
            _check_inputs(effect)
        cuts = sorted(marker.frame for marker in scene.timeline_markers if marker.camera)
        self._channels.append(_counter(partial(bisect_right, cuts)))

    def _read_object(self, obj: Any) -> None:
        """Check an object's modifiers, constraints and IK solver; noise becomes a channel."""
        title = f"“{obj.name}”"
        old_modifiers = getattr(obj, "grease_pencil_modifiers", ())
        for modifier in (*obj.modifiers, *old_modifiers, *obj.shader_effects):
            _check_inputs(modifier)
            if modifier.type in timeless_types.MODIFIERS or not self._setting(
                modifier, "show_render"
            ):
                continue
            is_noise = modifier.type in ("GP_NOISE", "GREASE_PENCIL_NOISE")
            _require(is_noise, f"the modifier “{modifier.name}” of {title}")
            if (
                self._setting(modifier, "use_random")
                and self._setting(modifier, "random_mode") != "KEYFRAME"
            ):
                self._channels.append(_every(self._setting(modifier, "step")))
        for owner in (obj, *(obj.pose.bones if obj.pose else ())):
            for constraint in owner.constraints:
                is_known = constraint.type in timeless_types.CONSTRAINTS
                _require(is_known, f"the constraint “{constraint.name}” of {title}")
        if obj.pose:
            _require(self._setting(obj.pose, "ik_solver") == "LEGACY", f"the IK solver of {title}")

    def _read_nodes(self, tree: Any, title: str) -> None:
        """Check that no node or input of a tree reads the time."""
        for item in tree.interface.items_tree if hasattr(tree, "interface") else ():
            is_known = getattr(item, "default_input", "VALUE") in timeless_types.DEFAULT_INPUTS
            _require(is_known, f"the default of the input “{item.name}” in {title}")
        for node in tree.nodes:
            is_known = node.bl_idname in timeless_types.NODES
            if node.bl_idname == "ShaderNodeAttribute":  # it can follow a path to the frame number
                source = self._setting(node, "attribute_type")
                is_own = source in ("OBJECT", "INSTANCER") and "." not in node.attribute_name
                is_known = is_own or source == "GEOMETRY"
            elif node.bl_idname == "CompositorNodeLensdist":
                is_known = not self._setting(node, "use_jitter")  # seeded by the clock
            elif image := getattr(node, "image", None):  # a Viewer's image shows the last frame
                is_known = is_known and image.source in _STILL_IMAGES
            _require(is_known, f"the node “{node.name}” in {title}")

    def _read_animation(self, animation: Any, title: str) -> None:
        """Collect the channels of a data-block's action, NLA strips and drivers."""
        for curve in _curves(animation):
            self._add(curve, _Channel(curve.evaluate, partial(_is_flat, curve)))
        tracks = [track for track in animation.nla_tracks if track.is_solo or not track.mute]
        is_cut = animation.action_extrapolation != "HOLD" and any(track.strips for track in tracks)
        _require(not (is_cut or animation.use_tweak_mode), f"the NLA of {title}")
        strips = [strip for track in tracks for strip in track.strips if strip.type != "SOUND"]
        for strip in strips:
            is_plain = strip.type == "CLIP" and not (strip.fcurves or strip.modifiers)
            _require(is_plain, f"the NLA strip “{strip.name}” of {title}")
            self._channels.append(_strip(strip))
            for curve in _curves(strip):
                self._add(curve, None)
        driven = {curve.data_path for curve in animation.drivers}
        for curve in animation.drivers:
            what = f"the driver of {curve.data_path} in {title}"
            for variable in curve.driver.variables:
                _require(_is_timeless(variable) and not _feeds_back(variable, curve, driven), what)
            self._add(curve, _expression(curve.driver, what))

    def _add(self, curve: Any, channel: _Channel | None) -> None:
        """Note that a curve animates its property, and keep its channel if it has one."""
        path = curve.data_path
        self._animated.setdefault(path.rpartition(".")[2], set()).add((self._block, path))
        _require("animation_data" not in curve.data_path, "an animated NLA setting")
        _require(not re.match(r"(nodes|links)\[.*muted?$", curve.data_path), "muting nodes by keys")
        if channel:
            channels = self._seeds if path == _SEED else self._channels
            channels.append(channel)


def _require(is_safe: object, otherwise: str) -> None:
    """Raise `_Obstacle` with these words unless something is safe."""
    if not is_safe:
        raise _Obstacle(otherwise)


def _check_inputs(owner: Any) -> None:
    """Check that no input of a modifier or compositor effect reads the time.

    Since Blender 5.2, each node group has its own types for inputs, which no list can have.
    """
    inputs = getattr(getattr(owner, "properties", None), "inputs", None)
    for name in inputs.bl_rna.properties.keys() if inputs else ():
        kind = getattr(getattr(inputs, name), "type", "VALUE")
        _require(kind in timeless_types.INPUT_TYPES, f"an input of “{owner.name}”")


def _check_handlers() -> None:
    """Check that only the farm's own Python handlers run during a render."""
    for event in dir(bpy.app.handlers):
        handlers = getattr(bpy.app.handlers, event)
        if isinstance(handlers, list) and not event.startswith(_EVENTS_OUTSIDE_RENDERS):
            for handler in handlers:
                name = getattr(handler, "__name__", event)
                _require(is_ours(handler), f"the Python handler {name}")


def _may_have_cycle(graph: Any) -> bool:
    """Return whether Blender has found a cycle, in which values come from the frame before."""
    argument = "filepath" if bpy.app.version >= (4, 0) else "filename"
    with suppress(AttributeError, OSError, TypeError), ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        stack.callback(os.chdir, Path.cwd())
        os.chdir(folder)  # on Windows, Blender cannot write this to a path with other than ASCII
        graph.debug_relations_graphviz(**{argument: "graph"})
        return b'color="red4"' in Path("graph").read_bytes()
    return True


def _kind(block: Any) -> str:
    """Return the type of a data-block, such as Light for a sun."""
    struct = block.bl_rna
    while struct.base and struct.base.identifier != "ID":
        struct = struct.base
    return str(struct.identifier)


def _curves(user: Any) -> list[Any]:
    """Return the unmuted F-curves of animation data or a strip, whose action must be plain."""
    layers = getattr(user.action, "layers", ())  # since Blender 4.4
    if strip_types := [strip.type for layer in layers for strip in layer.strips]:
        _require(strip_types == ["KEYFRAME"], f"the action “{user.action.name}”")
    return [curve for curve in played_curves(user) if not curve.mute]


def _is_flat(curve: Any, start: float, end: float) -> bool:
    """Return whether an F-curve has one value at all times in a span, also between frames."""
    value = curve.evaluate(start)
    keys = curve.keyframe_points
    if curve.modifiers or curve.sampled_points or curve.evaluate(end) != value:
        return False
    first = max(0, bisect_right(keys, start, key=lambda point: point.co.x) - 1)
    near = keys[first : bisect_right(keys, end, key=lambda point: point.co.x) + 1]
    heights = [key.co.y for key in near if start <= key.co.x <= end]
    for left, right in itertools.pairwise(near):
        if left.interpolation not in ("CONSTANT", "LINEAR", "BEZIER"):
            return False
        if left.interpolation != "CONSTANT":
            heights += (left.co.y, right.co.y)
        if left.interpolation == "BEZIER":
            heights += (left.handle_right.y, right.handle_left.y)
    return all(height == value for height in heights)


def _counter(count: Callable[[float], object]) -> _Channel:
    """Return the channel of something that never returns to an earlier value."""
    return _Channel(count, lambda start, end: count(start) == count(end))


def _every(frames: int) -> _Channel:
    """Return the channel of something that changes each time that so many frames have passed."""
    return _counter(lambda time: time // frames if time >= 0 and frames else time)


def _drawings(layer: Any) -> _Channel:
    """Return the channel that tells which drawing a Grease Pencil layer shows."""
    step = partial(bisect_right, sorted(drawing.frame_number for drawing in layer.frames))
    can_end = hasattr(layer, "get_frame_at")  # since 4.3, a drawing can end before the next
    return _counter(lambda time: (step(time), can_end and not layer.get_frame_at(int(time // 1))))


def _strip(strip: Any) -> _Channel:
    """Return the channel of an NLA strip. Only one that just shifts its action has holds inside."""
    first = strip.frame_start
    last = strip.frame_end
    curves = _curves(strip)
    shift = strip.action_frame_start - first
    is_shifted = first % 1 == shift % 1 == 0 and last + shift == strip.action_frame_end
    is_shifted &= strip.scale == strip.repeat == 1
    is_shifted &= not (strip.use_reverse or strip.blend_in or strip.blend_out)

    def value(time: float) -> object:
        if not first <= time <= last:
            return "before" if time < first else "after"
        return [curve.evaluate(time + shift) for curve in curves] if is_shifted else time

    return _Channel(value, lambda start, end: end < first or start > last)


def _is_timeless(variable: Any) -> bool:
    """Return whether a driver's variable changes only with animated and driven values."""
    if variable.type in ("TRANSFORMS", "LOC_DIFF", "ROTATION_DIFF"):
        return True
    target = variable.targets[0]
    if variable.type not in ("SINGLE_PROP", "CONTEXT_PROP") or "nla_tracks" in target.data_path:
        return False
    path = _property_path(target)
    if path.endswith('"]') or not path:
        return True
    root = target.id if variable.type == "SINGLE_PROP" else bpy.context.scene
    place, _, name = path.rpartition(".")
    try:
        found = (root.path_resolve(place) if place else root).bl_rna.properties[name]
    except (AttributeError, KeyError, ValueError):
        return root is None
    is_stored = found.is_animatable and not found.is_readonly and not name.startswith("frame")
    return not found.is_runtime and (is_stored or name in _FIXED_PROPERTIES)


def _property_path(target: Any) -> str:
    """Return the path that a driver reads, without an item's index."""
    return re.sub(r"(\[\d+\])+$|\.[xyzwrgba]$", "", target.data_path)


def _feeds_back(variable: Any, curve: Any, driven: set[str]) -> bool:
    """Return whether a driver may read a value of the frame before, in a cycle that Blender allows.

    `driven`: the paths of all drivers of its data-block.
    """
    for target in variable.targets:
        if curve.id_data not in (target.id, getattr(target.id, "node_tree", None)):
            continue
        if variable.type == "SINGLE_PROP":
            path = _property_path(target).removeprefix("node_tree.")
            return path == curve.data_path or (path in driven and not path.endswith('"]'))
        if f'["{bpy.utils.escape_identifier(target.bone_target)}"]' in curve.data_path:
            return True
    return False


def _expression(driver: Any, what: str) -> _Channel | None:
    """Return the channel of a driver that reads the frame number; None if only its variables."""
    if driver.type != "SCRIPTED":
        return None
    try:
        tree = ast.parse(driver.expression.strip() or "0", mode="eval")
    except (SyntaxError, ValueError):
        raise _Obstacle(what) from None
    nodes = list(ast.walk(tree))
    variables = set(driver.variables.keys())
    names = {node.id for node in nodes if isinstance(node, ast.Name)}
    _require(all(isinstance(node, _ARITHMETIC) for node in nodes), what)
    if not driver.is_simple_expression:  # Python evaluates it, where scripts can replace names
        for name in names - variables - {"frame"}:
            known = _MATH.get(name)
            _require(known and bpy.app.driver_namespace.get(name, known) == known, what)
    if "frame" not in names:
        return None
    is_quick = not re.search(r"""\*\*|<<|["']""", driver.expression)
    _require(is_quick and names <= _OF_THE_FRAME - variables, what)
    code = compile(tree, "driver", "eval")

    def value(time: float) -> object:
        try:
            return eval(code, {**_MATH, "frame": float(time)})  # noqa: S307
        except (ArithmeticError, TypeError, ValueError):
            return math.nan  # equals nothing

    return _Channel(value)

"""Runs inside Blender: find out whether a frame depends on earlier ones, and evaluate those.

A simulation that was not baked does. So may scripts: only a handler that sets values from the frame
number alone is known to be independent, and code that cannot be read here is not.
"""

from __future__ import annotations

import ast
import math
import re
import shutil
import sys
import tempfile
import types
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache, lru_cache, partial
from pathlib import Path
from typing import Any

import bpy

_ONLY_FOR_PICTURES = (
    *("render_init", "render_post", "render_write", "render_stats", "render_complete"),
    "render_cancel",
)

_NO_CODE = compile("", "", "exec")  # of a handler that is no function
_BEFORE_EACH_FRAME = ("frame_change_pre", "frame_change_post")
_OTHER_HANDLERS = (
    *("depsgraph_update_pre", "depsgraph_update_post", "render_init", "render_pre", "render_post"),
    *("render_write", "render_complete"),
)
_COLLECTIONS = {
    *("cameras", "collections", "curves", "fonts", "images", "inputs", "lights", "materials"),
    *("meshes", "modifiers", "node_groups", "nodes", "objects", "scenes", "worlds"),
}
_NOT_ANIMATED = _COLLECTIONS | {
    *("app", "context", "data", "node_tree", "render", "scene", "world", "name", "type"),
    *("frame_start", "frame_end", "frame_step", "fps", "fps_base"),
    *("filepath", "parent", "parents", "parts", "path", "stem", "suffix"),
}
_OF_THE_FRAME = frozenset(("frame_current", "frame_current_final"))
_COMPONENTS = frozenset("xyzwrgba")  # of a location or a colour
_FUNCTIONS = {
    *("abs", "bool", "divmod", "enumerate", "float", "format", "int", "len", "list", "max"),
    *("min", "print", "range", "repr", "round", "sorted", "str", "sum", "tuple", "zip"),
}
_FOR_FILES = {
    *("open", "save", "save_render", "copy", "copy2", "copyfile", "move", "rename", "replace"),
    *("Popen", "run", "call", "check_call", "check_output", "system", "urlopen", "post"),
    *("write_text", "write_bytes", "send", "sendmail", "unlink", "remove", "render", "ops"),
}
_METHODS = {
    *("basename", "dirname", "splitext", "endswith", "format", "join", "ljust", "lower"),
    *("lstrip", "replace", "rjust", "rstrip", "split", "startswith", "strip", "upper"),
    "zfill",
}

_ZONE = "GeometryNodeSimulationOutput"
_ZONE_INPUTS = ("RepeatInput", "ElementInput", "ClosureInput")
_SWITCHES = ("GeometryNodeSwitch", "GeometryNodeMenuSwitch", "NodeEnableOutput")
_TRANSFORMS = ("location", "rotation_euler", "rotation_quaternion", "scale")

WHOLE_SHOT_FIRST = "flamenco_p2p_whole_shot_first"  # a custom property: it needs no add-on
_OF_BLENDER = {"bpy", "bpy_extras", "bmesh", "mathutils", "rna_prop_ui", *sys.stdlib_module_names}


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
    sys.stderr.write(f"Progress: earlier frame {scene.frame_current}\n")
    sys.stderr.flush()
    if scene.render.use_motion_blur:
        frame, half = scene.frame_current, scene.render.motion_blur_shutter / 2
        for time in (frame - half, frame + half):
            engine.frame_set(math.floor(time), time - math.floor(time))
        engine.frame_set(frame, 0.0)


def play(scene: Any, frames: Iterable[int], render_frames: Callable[[Any, int, int], None]) -> None:
    """Evaluate frames as an animation does. `render_frames`: renders and saves some.

    `scene.frame_set` is not enough: it simulates what the viewport shows.
    """
    for frame in frames:
        sys.stderr.write(f"Progress: begins earlier frame {frame}\n")  # in case it crashes there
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


def play_at_once(scene: Any, frame: int, render_frames: Callable[[Any, int, int], None]) -> int:
    """Evaluate an animation as one, at least up to a frame; return its last frame.

    Simulations then store all of these frames, and each can be rendered by itself. It has to begin
    anew each time, so it goes further than necessary: up to twice as far, or to the end with
    fluids, which cannot go on from stored frames. `render_frames`: renders and saves some.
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
    if not _moves_bodies(world) or scene.frame_start > world.point_cache.frame_start:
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


def simulates() -> bool:
    """Return whether anything moves by a simulation that was not baked."""
    if any(_moves_bodies(scene.rigidbody_world) for scene in bpy.data.scenes):
        return True
    if simulated_by_nodes(bpy.data.objects):
        return True
    return not all(one for obj in bpy.data.objects for one in _bakes(obj))


def simulated_by_nodes(objects: Iterable[Any]) -> Any:
    """Return an object that needs a simulation zone; fur has one that a menu switches off."""
    is_old = bpy.app.version < (4, 5)  # with other switches

    @cache
    def has_zone(tree: Any) -> bool:
        groups = (getattr(one, "node_tree", None) for one in tree.nodes)
        return any(one.bl_idname == _ZONE for one in tree.nodes) or any(
            map(has_zone, filter(None, groups))
        )

    for one in (one for obj in objects for one in obj.modifiers if one.type == "NODES"):
        may_run = one.node_group and has_zone(one.node_group)
        if may_run and (is_old or _needs_zone(one.node_group, _inputs(one), has_zone)):
            return one.id_data
    return None


def _inputs(modifier: Any) -> dict[str, Any]:
    """Return the inputs of a modifier that are the same in all frames, and for all points."""
    if hasattr(modifier, "properties"):  # since 5.2
        inputs = modifier.properties.inputs
        found = {name: getattr(inputs, name) for name in inputs.bl_rna.properties.keys()}  # noqa: SIM118
        values = {k: v.value for k, v in found.items() if getattr(v, "type", "") == "VALUE"}
    else:
        values = {k: v for k, v in modifier.items() if not modifier.get(f"{k}_use_attribute")}
    if animation := modifier.id_data.animation_data:
        strips = (one for a in bpy.data.actions for layer in a.layers for one in layer.strips)
        curves = (one for strip in strips for bag in strip.channelbags for one in bag.fcurves)
        paths = (one.data_path for one in (*animation.drivers, *curves))
        for name in re.findall(r"\w+", " ".join(p for p in paths if p.startswith("modifiers["))):
            values.pop(name, None)
    return values


def _needs_zone(tree: Any, given: dict[str, Any], has_zone: Callable[[Any], bool]) -> bool:
    """Follow links back from the outputs, as `submit/blend/simulation_zones` does in the file."""
    links: dict[Any, list[Any]] = {}
    for link in tree.links:
        links.setdefault(link.to_socket, []).append(link)
    fixed = partial(_fixed, links=links, given=given)
    # No link leads from the input of a zone to its output.
    nodes = [one for one in tree.nodes if one.bl_idname.endswith(("GroupOutput", *_ZONE_INPUTS))]
    for node in nodes:  # grows meanwhile
        inputs, group = node.inputs[:], getattr(node, "node_tree", None)
        if node.bl_idname == _ZONE:
            return True
        if group and has_zone(group):
            if _needs_zone(group, {one.identifier: fixed(one) for one in inputs}, has_zone):
                return True
        elif node.bl_idname in _SWITCHES and not node.mute:
            if (choice := fixed(inputs[0])) is not None and node.type == "MENU_SWITCH":
                inputs = [one for one in inputs if _is_item(one, choice)]
            elif choice is not None:
                inputs = inputs[-1:] if choice else inputs[1:-1]
        nodes += {link.from_node for one in inputs for link in links.get(one, ())}.difference(nodes)
    return False


def _fixed(socket: Any, links: dict[Any, list[Any]], given: dict[str, Any]) -> Any:
    """Return the value of a checkbox or menu; None if it may change."""
    if socket not in links:
        is_fixed = socket.type in ("BOOLEAN", "MENU") and not socket.id_data.animation_data
        return socket.default_value if is_fixed else None
    link = links[socket][0]
    node, source = link.from_node, link.from_socket
    if link.is_muted or not link.is_valid or node.mute or source.type != socket.type:
        return None
    is_item = node.type == "MENU_SWITCH" and source != node.outputs[0]  # whether it is chosen
    if is_item or node.type == "REROUTE":
        value = _fixed(node.inputs[0], links, given)
        return _is_item(source, value) if is_item and value is not None else value
    return given.get(source.identifier) if node.type == "GROUP_INPUT" else None


def _is_item(socket: Any, choice: str | int) -> bool:
    return bool(socket.name == choice or socket.identifier == f"Item_{choice}")


def _moves_bodies(world: Any) -> bool:
    """Return whether a rigid body simulation that was not baked moves anything."""
    if world is None or not world.enabled or world.point_cache.is_baked or not world.collection:
        return False
    bodies = (obj.rigid_body for obj in world.collection.all_objects)
    return any(body and body.type == "ACTIVE" for body in bodies)


def _bakes(obj: Any) -> Iterator[bool]:
    """Yield for each simulation of an object whether it was baked."""
    if obj.pose and obj.pose.ik_solver == "ITASC":
        yield obj.pose.ik_param.mode != "SIMULATION"
    for modifier in obj.modifiers:
        if not modifier.show_render:
            continue
        if modifier.type in ("CLOTH", "SOFT_BODY"):
            yield modifier.point_cache.is_baked
        elif modifier.type == "DYNAMIC_PAINT" and modifier.canvas_settings:
            for surface in modifier.canvas_settings.canvas_surfaces:
                yield surface.point_cache.is_baked
        elif modifier.type == "FLUID" and modifier.domain_settings:
            yield modifier.domain_settings.has_cache_baked_data
        elif modifier.type == "PARTICLE_SYSTEM":
            system = modifier.particle_system
            if system.settings.type == "EMITTER" or system.use_hair_dynamics:
                yield system.point_cache.is_baked


def order_settings(scene: Any, job_type: str, given: dict[str, Any]) -> dict[str, Any]:
    """Return the settings for the whole shot first, if `given` or else the scene wants that.

    Workers get the pictures right in any order, but may evaluate all earlier frames in each round.
    """
    if not given.get("whole_shot_first", scene.get(WHOLE_SHOT_FIRST)):
        return {}
    why = ""
    if job_type != "bake-then-render" and simulates():
        why = "an unbaked simulation or a simulation zone needs the frames before"
    elif names := [t.name for t in bpy.data.texts if t.use_module and _remembers(t.as_string())]:
        why = f"the script “{names[0]}” may remember earlier frames"
    return {"whole_shot_first": not why, "in_order_because": why}


@lru_cache(64)  # the add-on's panel asks every second
def _remembers(text: str) -> bool:
    """Judge the handlers and drivers of a text without running it, as `submit` runs none."""
    try:
        nodes = list(ast.walk(ast.parse(text)))
    except (SyntaxError, ValueError, RecursionError):
        return False  # Blender cannot run it either
    modules = [one.name for node in nodes if isinstance(node, ast.Import) for one in node.names]
    modules += [node.module or "" for node in nodes if isinstance(node, ast.ImportFrom)]
    words = {getattr(node, key, "") for node in nodes for key in ("attr", "id")}
    is_elsewhere = any(name.partition(".")[0] not in _OF_BLENDER for name in modules)
    if is_elsewhere or words & {"as_module", "exec", *_OTHER_HANDLERS}:
        return True
    if not words & {"driver_namespace", *_BEFORE_EACH_FRAME}:
        return False  # such as the panel of a rig
    reader = _Reader({**vars(math), "bpy": bpy, "math": math, "Path": Path})
    return any(isinstance(node, ast.Lambda) for node in nodes) or not all(
        reader.sets_the_same(node.body, {one.arg for one in node.args.args})
        for node in nodes
        if isinstance(node, ast.FunctionDef) and node.name not in ("register", "unregister")
    )


def handlers_remember() -> bool:
    """Return whether handlers may change a frame if other ones were rendered before it."""
    for function in _handlers(_OTHER_HANDLERS):  # what it sets may be seen in the next frame
        if not is_of_addon(function) and not getattr(function, "forgets_frames", False):
            return True
    return not all(map(_forgets_frames, _handlers(_BEFORE_EACH_FRAME)))


def is_of_addon(function: Any) -> bool:
    """Return whether a function is neither of a text nor of a module; see `scene_settings`."""
    is_on_disk = Path(getattr(function, "__code__", _NO_CODE).co_filename).is_file()
    return is_on_disk and "__of_project__" not in getattr(function, "__globals__", ())


def drivers_remember(expressions: Iterable[str]) -> bool:
    """Return whether the Python functions that drivers call may depend on earlier frames."""
    space = bpy.app.driver_namespace
    functions = {name: one for name, one in space.items() if isinstance(one, types.FunctionType)}
    text = "\n".join(expressions)
    return not all(_forgets_frames(one) for name, one in functions.items() if name in text)


def run_after_frame(scene: Any) -> None:
    """Run the handlers that follow a saved frame, as if there was one.

    Those that may do something with its file are left out.
    """
    for function in _handlers(("render_post", "render_write")):
        names = {*getattr(getattr(function, "__code__", None), "co_names", ("open",))}
        if not names & _FOR_FILES:
            with suppress(Exception):  # it is reported after the frames that are rendered here
                function(scene, None)


def _handlers(names: Iterable[str]) -> list[Any]:
    return [function for name in names for function in getattr(bpy.app.handlers, name)]


def _forgets_frames(function: Any) -> bool:
    if getattr(function, "forgets_frames", False):
        return True
    try:
        node = _definition(function.__code__)
        return node is not None and _Reader(function.__globals__).sets_the_same(
            node.body, {one.arg for one in node.args.args}
        )
    except (AttributeError, OSError, SyntaxError, ValueError, RecursionError):
        return False


def _definition(code: types.CodeType) -> ast.FunctionDef | None:
    path = Path(code.co_filename)
    text = bpy.data.texts.get(path.name)
    source = text.as_string() if text else path.read_text(encoding="utf-8")
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.FunctionDef) and node.name == code.co_name:
            first = min([node.lineno, *(one.lineno for one in node.decorator_list)])
            if first == code.co_firstlineno:
                return node
    return None


class _Reader:
    """Reads the code of a function with these global variables."""

    def __init__(self, variables: dict[str, Any]) -> None:
        self._globals = variables

    def sets_the_same(self, statements: Iterable[ast.stmt], fixed: set[str]) -> bool:
        """Return whether statements set the same properties in each frame, to values of the frame.

        `fixed`: local variables that are the same in all frames.
        """
        fixed = set(fixed)
        for one in statements:
            match one:
                case ast.Assign(targets=[ast.Name(id=name)], value=value):
                    known = self._is_of_the_frame(value)
                    (fixed.add if self._is_fixed(value, fixed) else fixed.discard)(name)
                case ast.AugAssign(target=ast.Name(id=name), value=value):
                    known = self._is_of_the_frame(value)
                    fixed.discard(name)
                case ast.Assign(targets=targets, value=value):
                    known = self._is_of_the_frame(value)
                    known = known and all(self._is_property(target, fixed) for target in targets)
                case ast.Expr(value=value) | ast.Return(value=ast.expr() as value):
                    known = self._is_of_the_frame(value)
                case ast.For(target=ast.Name(id=name), iter=values, body=body, orelse=[]):
                    known = self._is_fixed(values, fixed)
                    known = known and self.sets_the_same(body, {*fixed, name})
                    fixed -= _assigned_names(one)
                case ast.If(test=test, body=body, orelse=others):
                    known = self._is_fixed(test, fixed) or (
                        self._is_of_the_frame(test) and _targets(body) == _targets(others) != []
                    )
                    known = known and self.sets_the_same([*body, *others], fixed)
                    fixed -= _assigned_names(one)
                case ast.Pass():
                    known = True
                case _:
                    known = False
            if not known:
                return False
        return True

    def _is_property(self, target: ast.expr, fixed: set[str]) -> bool:
        """Return whether a target is a property of the same thing in all frames."""
        match target:
            case ast.Subscript(value=value, slice=ast.Constant(value=int())):
                target = value
            case ast.Attribute(value=value, attr=name) if name in _COMPONENTS:
                target = value
        if not isinstance(target, ast.Attribute) or target.attr in _NOT_ANIMATED | _OF_THE_FRAME:
            return False
        return self._is_fixed(target.value, fixed)

    def _is_fixed(self, node: ast.expr, fixed: set[str]) -> bool:
        """Return whether an expression has the same value in all frames."""
        for one in ast.walk(node):
            if isinstance(one, ast.Attribute) and one.attr in _OF_THE_FRAME:
                return False
            if isinstance(one, ast.Name) and not (
                one.id in fixed or one.id in self._globals or one.id in _FUNCTIONS
            ):
                return False
        return self._is_of_the_frame(node)

    def _is_of_the_frame(self, node: ast.expr) -> bool:
        """Return whether the value of an expression follows from the number of the frame alone."""
        return all(map(self._is_known, ast.walk(node)))

    def _is_known(self, node: ast.AST) -> bool:
        match node:
            case ast.Call(func=ast.Name(id=name)):
                return self._globals.get(name) in (Path, *vars(math).values()) or (
                    name in _FUNCTIONS and name not in self._globals
                )
            case ast.Call(func=ast.Attribute(value=value, attr="get")):
                return self._is_collection(value)
            case ast.Call(func=ast.Attribute(attr=name) as function):
                return name in _METHODS or self._is_of_math(function)
            case ast.Attribute(attr=name):
                known = _NOT_ANIMATED | _OF_THE_FRAME | _METHODS | {"get"}
                return name in known or self._is_of_math(node)
            case ast.Subscript(value=value):
                return self._is_collection(value)
            case ast.Call() | ast.Lambda() | ast.NamedExpr() | ast.Await() | ast.Yield():
                return False
            case _:
                return True

    def _is_of_math(self, node: ast.Attribute) -> bool:
        return isinstance(node.value, ast.Name) and self._globals.get(node.value.id) is math

    def _is_collection(self, node: ast.expr) -> bool:
        """Return whether items are looked up, and not the custom properties of something."""
        match node:
            case ast.Attribute(attr=name):
                return name in _COLLECTIONS
            case ast.Name(id=name):
                return isinstance(self._globals.get(name), (dict, list, str, tuple))
            case _:
                return isinstance(node, (ast.Constant, ast.Dict, ast.List, ast.Tuple))


def _assigned_names(node: ast.stmt) -> set[str]:
    names = (one for one in ast.walk(node) if isinstance(one, ast.Name))
    return {one.id for one in names if isinstance(one.ctx, ast.Store)}


def _targets(statements: list[ast.stmt]) -> list[str]:
    """Return what plain assignments set; nothing if there is any other statement."""
    assignments = [one for one in statements if isinstance(one, ast.Assign)]
    if len(assignments) < len(statements):
        return []
    return sorted({ast.dump(target) for one in assignments for target in one.targets})


def find_drivers() -> Iterator[tuple[Any, Any]]:
    """Yield the curve of each driver in the file, with the data-block that has it."""
    for name in dir(bpy.data):
        collection = getattr(bpy.data, name)
        for block in collection if isinstance(collection, bpy.types.bpy_prop_collection) else ():
            for owner in (block, getattr(block, "node_tree", None)):
                if animation := getattr(owner, "animation_data", None):
                    yield from ((owner, curve) for curve in animation.drivers)


def keep_driver_values(drivers: Sequence[tuple[Any, Any]]) -> None:
    """Set the present values again before each frame, where a driver reads its own.

    An animation evaluates a copy of the scene, but an operator also the scene itself, so the value
    would grow with each call. The same goes for its neighbours in the data-block: Blender may use
    them before it drives them.
    """
    owners = {owner for owner, curve in drivers if _reads_itself(owner, curve)}
    values = []
    for owner, curve in drivers:
        if owner in owners:
            with suppress(ValueError, IndexError):  # it is gone, so Blender ignores the driver
                value = owner.path_resolve(curve.data_path)
                if not isinstance(value, (bool, int, float, str)):
                    value = value[curve.array_index]
                values.append((owner, curve.data_path, curve.array_index, value))
    if not values:
        return

    def set_again(*_: Any) -> None:
        for value in values:
            _set(*value)

    set_again.forgets_frames = True  # type: ignore[attr-defined]
    bpy.app.handlers.frame_change_pre.insert(0, set_again)


def _reads_itself(owner: Any, curve: Any) -> bool:
    if curve.driver.use_self:
        return True
    return any(
        target.id == owner and _is_same(curve, variable.type, target)
        for variable in curve.driver.variables
        for target in variable.targets
    )


def _is_same(curve: Any, kind: str, target: Any) -> bool:
    if kind == "TRANSFORMS":
        return not target.bone_target and curve.data_path in _TRANSFORMS
    return kind == "SINGLE_PROP" and target.data_path.startswith(curve.data_path)


def _set(owner: Any, path: str, index: int, value: Any) -> None:
    """Set a property, or an item of it. Custom properties have paths such as `["size"]`."""
    is_custom = path.endswith('"]')
    place, _, name = path[:-2].rpartition('["') if is_custom else path.rpartition(".")
    holder = owner.path_resolve(place) if place else owner
    if is_custom:
        name = bpy.utils.unescape_identifier(name)
    present = holder[name] if is_custom else getattr(holder, name)
    if not isinstance(present, (bool, int, float, str)):
        present[index] = value
    elif is_custom:
        holder[name] = value
    else:
        setattr(holder, name, value)

"""Runs inside Blender: make a job's overrides hold in every frame, or say why one cannot.

The script of `rules/frames/overrides` only assigns, so that any worker can run it. Here its
assignments are intercepted: keyframes and drivers of these properties are muted, the values are set
again after the file's handlers, and they are read back from each frame's evaluated scene.
"""

from __future__ import annotations

import ast
import glob
import math
import os
import re
import runpy
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import bpy

# The add-on has that script beside its copy of this one, as `ui/checks` imports it.
_compositor = runpy.run_path(str(Path(__file__).with_name("compositor.py")))

_EVENTS = (
    *("render_init", "render_pre", "frame_change_pre", "frame_change_post", "render_post"),
    *("render_write", "render_complete", "depsgraph_update_pre", "depsgraph_update_post"),
)
# These also apply to the scenes of strips and of the compositor.
_QUALITY = re.compile(
    r"layer\.samples|scene\.(cycles|eevee|display)\."
    r"|scene\.render\.(engine|(use_)?(simplify|motion_blur|freestyle))"
)
# Blender derives these from other properties, or they change in the course of any render.
_SET_ONCE = re.compile(
    r"dimensions|\w+_whitepoint|matrix_\w+|frame_(current|float|subframe)|cache_directory"
)
_INPUT_KEY = re.compile(r"""(\.modifiers\[.+?\])\[["'](\w+_\d+)(?:_(attribute_name))?["']\]""")
_USUAL_BLOCKS = ("materials", "images", "collections", "objects")
_UNNAMED = "of the job"  # older managers name no override
_COMPONENTS = {name: at for names in ("xyzw", "rgb") for at, name in enumerate(names)}


class DoesNotHold(Exception):
    """Its arguments are the name of an override, and the reason."""


class _Property(NamedTuple):
    """A property of `owner`, or one `item` of it."""

    owner: Any
    name: str
    is_custom: bool = False
    item: int | None = None

    @property
    def key(self) -> tuple[int, str, int | None]:
        return self.owner.as_pointer(), self.name, self.item

    def read(self) -> Any:
        value = self.owner.get(self.name) if self.is_custom else getattr(self.owner, self.name)
        return value if self.item is None else value[self.item]

    def write(self, value: Any) -> None:
        if self.item is not None:
            self._replace(item=None).read()[self.item] = value
        elif self.is_custom:
            self.owner[self.name] = value
        else:
            setattr(self.owner, self.name, value)
        if self.is_custom:
            self.owner.id_data.update_tag()

    def is_of(self, *kinds: str) -> bool:
        return isinstance(self.owner, tuple(getattr(bpy.types, kind) for kind in kinds))


class _Wanted(NamedTuple):
    override: str
    target: _Property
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
    """After an exception in a handler, Blender would save the frame nevertheless."""
    try:
        yield
    except DoesNotHold as error:
        sys.stdout.flush()
        os.write(2, "\nError: The override {} does not hold: {}.\n".format(*error.args).encode())
        os._exit(1)


@contextmanager
def _blamed_on(override: str) -> Iterator[None]:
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
        is_target = isinstance(getattr(node, "ctx", None), ast.Store)
        if not is_target or isinstance(node, (ast.Name, ast.Tuple)):
            return self.generic_visit(node)
        self.is_quality |= bool(_QUALITY.match(ast.unparse(node)))
        steps = ""
        while not isinstance(node, ast.Name):
            is_key = isinstance(node, ast.Subscript)
            step = ast.unparse(node.slice) if is_key else repr(node.attr)
            steps, node = f", ({is_key}, ({step})){steps}", node.value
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
        submitted = bpy.path.abspath(self._scene.get("baked_from", bpy.data.filepath))
        self._folder = Path(submitted).parent
        self._statements: list[tuple[str, Any, bool]] = []
        self._override = _UNNAMED
        for node in ast.parse(script).body:
            if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
                self._override = str(node.value.value)
            interception, moved = _Interception(), ast.parse(with_moved_inputs(ast.unparse(node)))
            code = compile(ast.unparse(interception.visit(moved)), "override", "exec")
            if self._override not in without:
                self._statements.append((self._override, code, interception.is_quality))
        self._wanted: dict[Any, _Wanted] = {}
        self._by_the_farm: dict[Any, Any] = {}
        self._last: dict[Any, Any] = {}
        self._running: set[str] = set()  # events; a handler may cause another one
        self._output_paths: dict[str, _Property] = {}  # by override
        self._is_first = True
        self._collect()
        self._is_first = False
        self._enforce()
        for one in self._wanted.values():
            if why := _why_unseen(one.target, one.value, self._scene):
                raise DoesNotHold(one.override, why)

    def __setitem__(self, path: tuple[Any, ...], value: Any) -> None:
        """Take an assignment of the script."""
        target = _find_property(*path)
        if _is_output_path(target):
            self._output_paths[self._override] = target
        if _is_input_path(target, value):
            value = os.path.normpath(self._folder / value.removeprefix("//").replace("\\", "/"))
            value += os.sep if target.name == "directory" else ""
            if self._is_first and self._needs_files:
                _use_file(target.owner, value)
        for part, one in _converted(target, value):
            if self._is_first and not _same(part.read(), one):  # later paths may lead through it
                if part.is_of("bpy_struct") and _is_baked(part):
                    raise ValueError("the simulation was baked with another value; delete the bake")
                part.write(one)
            if not _is_set_once(part):
                self._wanted[part.key] = _Wanted(self._override, part, one)

    def _collect(self) -> None:
        """Find the properties anew: in each frame, `camera.data.lens` may be another one."""
        names = {"overrides": self}

        def run(scene: Any) -> dict[Any, _Wanted]:
            self._wanted = {}
            for override, code, is_quality in self._statements:
                if is_quality or scene == self._scene:
                    self._override, names["scene"] = override, scene
                    with _blamed_on(override):
                        exec(code, names)  # noqa: S102 -- a part of the command line
            return self._wanted

        wanted = run(self._scene)
        if self._is_first:
            self._scenes = _shown_scenes(self._scene)
        for other in self._scenes[1:]:
            wanted = run(other) | wanted
        for one in list(wanted.values()):
            for target, value in _rivals(one.target, self._scenes):
                wanted.setdefault(target.key, _Wanted(one.override, target, value))
        self._wanted = wanted

    def _enforce(self) -> bool:
        """Give all properties their values; return whether any had another one."""
        changed: tuple[str, ...] = ()
        for attempt in range(4):  # one may change another, or the path to it
            self._collect()
            changed = ()
            for key, (override, target, value) in self._wanted.items():
                value = self._by_the_farm.get(key, value)
                with _blamed_on(override):
                    if _mute_animation(target) | (not _same(found := target.read(), value)):
                        changed = override, f"Blender makes {_shown(found)} of {_shown(value)}"
                        target.write(value)
            if not changed:
                self._last = self._scene_settings()
                return attempt > 0
        raise DoesNotHold(*changed)

    def _scene_settings(self) -> dict[Any, Any]:
        """Return the present values of the overridden properties that the farm may change."""
        own = (one.target for one in self._wanted.values() if not one.target.is_of("ViewLayer"))
        return {one.key: one.read() for one in own if one.owner.id_data == self._scene}

    def watch(self) -> None:
        """Surround the file's handlers with ours, until another file is opened."""
        # For job types, and for `render_outputs`, which moves output paths and so has to hold them.
        bpy.app.driver_namespace["farm overrides"] = {
            name: self._output_paths.get(name) for name, *_ in self._statements if name != _UNNAMED
        }
        for event in _EVENTS:
            handlers = getattr(bpy.app.handlers, event)
            # Those of the farm come last, and shall see the overrides.
            ends = [at for at, one in enumerate(handlers, 1) if not hasattr(one, "forgets_frames")]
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
                if not _same(self._last.get(key, value), value):
                    self._by_the_farm[key] = value
        self._running.add(event)

    def _after(self, event: str, depsgraph: Any) -> None:
        is_stale = self._enforce()  # then Blender evaluates the scene once more
        self._running.discard(event)
        if event == "render_pre":  # scripts may have added handlers
            for handlers in (bpy.app.handlers.frame_change_pre, bpy.app.handlers.frame_change_post):
                handlers.sort(key=lambda one: hasattr(one, "is_last") and one.is_last)
        if event == "frame_change_post" and depsgraph.mode == "RENDER" and not is_stale:
            for key, (override, target, value) in self._wanted.items():
                found = _evaluated(target, depsgraph)
                if key not in self._by_the_farm and not _same(found, value):
                    frame = depsgraph.scene.frame_current
                    why = f"a script or an animation sets it to {_shown(found)} in frame {frame}"
                    raise DoesNotHold(override, why)


def _handler(method: Any, event: str, *, is_last: bool) -> Any:
    def handle(_: Any, depsgraph: Any = None) -> None:
        with _or_exit():
            method(event, depsgraph)

    vars(handle).update(forgets_frames=True, is_last=is_last)  # the first is for `earlier_frames`
    return handle


def with_moved_inputs(text: str) -> str:
    """Return a path or code for this Blender: 5.2 has moved the inputs of geometry nodes."""
    if "properties" not in bpy.types.NodesModifier.bl_rna.properties:
        return text
    return _INPUT_KEY.sub(
        lambda key: f"{key[1]}.properties.inputs.{key[2]}.{key[3] or 'value'}", text
    )


def _find_property(start: Any, *steps: tuple[bool, Any]) -> _Property:
    owners = [start]
    for is_key, name in steps[:-1]:
        owners.append(owners[-1][name] if is_key else getattr(owners[-1], name))
    is_key, name = steps[-1]
    if isinstance(owners[-1], bpy.types.bpy_struct):
        return _Property(owners[-1], name, is_key)
    item = name if is_key else _COMPONENTS.get(name)
    if not isinstance(item, int) or not isinstance(owners[-2], bpy.types.bpy_struct):
        return _Property(owners[-1], name, is_key)  # see `_is_set_once`
    item += not is_key and type(owners[-1]).__name__ == "Quaternion"  # it begins with w
    return _Property(owners[-2], steps[-2][1], steps[-2][0], item % len(owners[-1]))


def _is_set_once(target: _Property) -> bool:
    if not target.is_of("bpy_struct") or _is_output_path(target):
        return True
    is_bookkeeping = target.is_of("ID") and target.name in bpy.types.ID.bl_rna.properties
    return not target.is_custom and bool(is_bookkeeping or _SET_ONCE.fullmatch(target.name))


def _converted(target: _Property, value: Any) -> list[tuple[_Property, Any]]:
    """Return a value in the type of its property; of a vector, each item by itself."""
    present = target.read()
    if isinstance(present, str):
        if target.name == "value":  # before 5.2, a menu of geometry nodes took a number
            items = getattr(_definition(target), "enum_items", ())
            value = next((one.identifier for one in items if str(one.value) == str(value)), value)
        return [(target, str(value) if type(value) in (int, float) else value)]
    if present is None or isinstance(present, bpy.types.bpy_struct):
        if isinstance(value, str) and value != "None":
            kinds = [one for one in _USUAL_BLOCKS if one.removesuffix("s") in target.name]
            example = f'{kinds[0]}["{value}"]' if kinds else 'worlds["Night"]'
            raise ValueError(f"it takes a data-block, written like {example}, or None")
        return [(target, None if value == "None" else value)]
    if isinstance(value, str):
        with suppress(ValueError, SyntaxError):
            value = ast.literal_eval(value)
    if isinstance(present, (int, float)):
        if not isinstance(value, (int, float)):
            kind = "true or false" if isinstance(present, bool) else "a number"
            raise ValueError(f"it takes {kind}")
    elif not isinstance(present, set) and not _is_set_once(target):
        if not isinstance(value, (list, tuple)) or len(value) != len(present):
            now = ",".join(map(_shown, present))
            raise ValueError(f"it takes {len(present)} values, such as ({now})")
        return [(target._replace(item=at), one) for at, one in enumerate(value)]
    return [(target, value)]


def _same(found: Any, value: Any) -> bool:
    if isinstance(found, float) and isinstance(value, (int, float)):
        return math.isclose(found, value, rel_tol=1e-5, abs_tol=1e-9)  # Blender has 32 bits
    return bool(found == value)


def _shown(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else repr(getattr(value, "name", value))


def _evaluated(target: _Property, depsgraph: Any) -> Any:
    """Return the value that the render engine gets, if evaluation can change it."""
    value, block = target.read(), target.owner.id_data
    if isinstance(value, (int, float, str)) and (
        target.is_custom or getattr(_definition(target), "is_animatable", False)
    ):
        with suppress(ValueError, AttributeError):  # not everything has a path
            copy = block.evaluated_get(depsgraph)
            owner = copy if target.is_of("ID") else copy.path_resolve(target.owner.path_from_id())
            return target._replace(owner=owner).read()
    return value


def _definition(target: _Property) -> Any:
    return target.owner.bl_rna.properties.get(target.name) if target.is_of("bpy_struct") else None


def _is_output_path(target: _Property) -> bool:
    is_path = target.name in ("filepath", "directory", "base_path", "file_name")
    return is_path and target.is_of("RenderSettings", "CompositorNodeOutputFile")


def _is_input_path(target: _Property, value: Any) -> bool:
    if not isinstance(value, str) or value in ("", "<builtin>") or _is_output_path(target):
        return False
    is_file = getattr(_definition(target), "subtype", "") == "FILE_PATH"
    return is_file or target.name in ("filepath", "filepath_raw", "directory")


def _use_file(owner: Any, path: str) -> None:
    if not glob.glob(re.sub("<UDIM>|<UVTILE>", "*", glob.escape(path))):  # noqa: PTH207
        raise ValueError(f"the job has no file {Path(path).name}; files are copied at submission")
    if len(getattr(owner, "packed_files", ())) == 1 and owner.library:  # it cannot be unpacked
        owner.packed_files[0].filepath = path
        owner.reload()
    elif getattr(owner, "packed_file", None):
        owner.unpack(method="REMOVE")
    if getattr(owner, "source", "") == "GENERATED":
        owner.source = "FILE"


def _mute_animation(target: _Property) -> bool:
    """Mute a property's drivers and keyframes; return whether it had any."""
    block = target.owner.id_data
    if (animation := getattr(block, "animation_data", None)) is None:
        return False
    end = f'["{bpy.utils.escape_identifier(target.name)}"]' if target.is_custom else target.name

    def sets_it(curve: Any) -> bool:
        if curve.data_path.endswith(end) and target.item in (None, curve.array_index):
            path = curve.data_path.removesuffix(end).removesuffix(".")
            with suppress(ValueError):
                owner = block.path_resolve(path) if path else block
                return owner == target.owner and not curve.mute
        return False

    curves = list(filter(sets_it, animation.drivers))
    users = [animation, *(strip for track in animation.nla_tracks for strip in track.strips)]
    for user in users:  # grows meanwhile
        users += getattr(user, "strips", ())
        if any(map(sets_it, _curves(user))):
            if user.action.users - user.action.use_fake_user > 1:
                _copy_action(user)
            curves += filter(sets_it, _curves(user))
    for curve in curves:
        curve.mute = True
    return bool(curves)


def _curves(user: Any) -> list[Any]:
    if not hasattr(user, "action_slot") or user.action is None:  # slots: since 4.4
        return list(getattr(user.action, "fcurves", ()))
    strips = (strip for layer in user.action.layers for strip in layer.strips)
    bags = (strip.channelbag(user.action_slot) for strip in strips if user.action_slot)
    return [curve for bag in bags if bag for curve in bag.fcurves]


def _copy_action(user: Any) -> None:
    """Give animation data or a strip an action of its own, so that the other users still move."""
    shared, slot = user.action, getattr(user, "action_slot", None)
    with suppress(AttributeError, RuntimeError):
        user.action = shared.copy()
    if user.action == shared:
        raise ValueError(f"it has keyframes in “{shared.name}”, which others use; make it single")
    if slot is not None:
        user.action_slot = user.action.slots[slot.identifier]


def _rivals(target: _Property, scenes: list[Any]) -> list[tuple[_Property, Any]]:
    """Return the properties that Blender would prefer, with the values that turn them off."""
    scene = target.owner.id_data
    if scene not in scenes:
        return []
    if target.name == "camera" and target.is_of("Scene"):
        strips = [s for one in scenes for s in _strips(one) if getattr(s, "scene", None) == scene]
        return [(_Property(one, "camera"), None) for one in scene.timeline_markers] + [
            (_Property(one, "scene_camera"), None) for one in strips
        ]
    samples = "samples" if scene.render.engine == "CYCLES" else "taa_render_samples"
    if target.name == samples and not target.is_of("ViewLayer"):
        return [(_Property(one, "samples"), 0) for one in scene.view_layers]
    return []


def _is_baked(target: _Property) -> bool:
    """Return whether a property is one of physics that all come from a bake."""
    block, kind = target.owner.id_data, target.owner.bl_rna.identifier
    bodies = bpy.context.scene.rigidbody_world
    if kind.startswith(("Cloth", "SoftBody")) and kind.endswith("Settings"):
        users = list(block.modifiers)
    elif kind.startswith("RigidBody") and target.name != "enabled":
        users = [bodies]
    elif kind == "Scene" and target.name in ("gravity", "use_gravity"):
        users = [bodies, *(one for obj in block.objects for one in obj.modifiers)]
        users += [one for obj in block.objects for one in obj.particle_systems]
    else:
        return False
    return {one.point_cache.is_baked for one in users if hasattr(one, "point_cache")} == {True}


def _strips(scene: Any) -> list[Any]:
    editor = scene.sequence_editor if scene.render.use_sequencer else None
    strips = getattr(editor, "strips_all", getattr(editor, "sequences_all", ()))
    return [one for one in strips if one.type != "SOUND"]


def _sources(scene: Any) -> list[Any]:
    """Return the scenes of which a scene's picture is made, mostly just itself."""
    if strips := _strips(scene):
        return [one.scene for one in strips if one.type == "SCENE" and one.scene]
    return _composed_scenes(scene)


def _composed_scenes(scene: Any) -> list[Any]:
    return _compositor["composed_scenes"](scene) or [scene]


def _shown_scenes(scene: Any) -> list[Any]:
    scenes = [scene]
    for one in scenes:  # grows meanwhile
        others = dict.fromkeys(_sources(one) + _composed_scenes(one))
        scenes += [other for other in others if other not in scenes]
    return scenes


def why_unseen(owner: Any, name: str, value: Any, scene: Any) -> str:
    """For the add-on, when a property is added to a variant."""
    target = _Property(owner, name)
    return _why_unseen(target, value, scene) if target.is_of("bpy_struct") else ""


def _why_unseen(target: _Property, value: Any, scene: Any) -> str:
    """Return why the picture ignores a property whatever its value; "" if no reason is known."""
    owner, name, sources = target.owner, target.name, _sources(scene)
    is_of_view = name in ("camera", "world", "use", "film_transparent", "material_override")
    if is_of_view and owner.id_data == scene and scene not in sources:
        hint = "".join(f'; name a property of scenes["{one.name}"]' for one in sources[:1])
        return f"the picture is made of strips or other scenes{hint}"
    if target.is_of("FFmpegSettings") and not scene.render.is_movie_format and "audio" not in name:
        return "the scene saves no video, and the preview video has its own format"
    is_input = target.is_of("NodeSocket") and name == "default_value" and not owner.is_output
    for link in owner.links if is_input else ():
        if not link.is_muted and not link.from_node.mute:
            return f"the input gets its value from the node “{link.from_node.name}”; override that"
    if name == "rotation_euler" and getattr(owner, "rotation_mode", "") == "QUATERNION":
        return "it is rotated by rotation_quaternion; override that"
    if scene.render.engine == "BLENDER_WORKBENCH" or sources.count(scene) < max(1, len(sources)):
        return ""
    return _why_not_shaded(target, value, scene)


def _why_not_shaded(target: _Property, value: Any, scene: Any) -> str:
    owner, name = target.owner, target.name
    is_for_viewport = name in ("color", "diffuse_color", "metallic", "roughness")
    has_nodes = is_for_viewport and target.is_of("Material", "World") and owner.node_tree
    if has_nodes and (bpy.app.version >= (5, 0) or owner.use_nodes):
        return "only the viewport shows it; override the input of a node"
    layers = [one for one in scene.view_layers if one.use]
    for kind, blocks in (("material", bpy.data.materials), ("world", bpy.data.worlds)):
        instead = [getattr(one, f"{kind}_override", None) for one in layers]
        applies = layers and all(instead) and scene.render.engine == "CYCLES"
        for block in blocks if applies else ():
            if block not in instead and (block == value or block.node_tree == owner.id_data):
                path = f'view_layers["{layers[0].name}"].{kind}_override'
                return f"the view layer has a {kind} override; add {path}=None"
    return ""

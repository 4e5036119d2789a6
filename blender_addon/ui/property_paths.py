"""Converts between Blender's properties and the paths and values that a job's overrides have.

`rules/frames/overrides` defines the format of overrides.
"""

import ast
import json
import math
import re
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

import bpy

from flamenco_p2p.in_blender.overrides.properties import with_moved_inputs

from ..core.errors import FarmError
from ..core.formatting import join_names

_STEP = re.compile(r"""\.?(\w+)|\[((?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^]"'])+)\]""")
_NOT_RENDERED = ("screens", "workspaces", "window_managers", "brushes", "palettes", "libraries")
# Each active `with indexed()` block has its cache of data-blocks by name on this stack.
_indexes = []


class Found(NamedTuple):
    path: str  # This path has the present names of data-blocks that were renamed.
    owner: Any
    name: str | int
    value: Any


def is_path(override):
    """Return whether an override's key is a property path, and not a short name like `samples`."""
    return "." in override or "[" in override


def is_in_data(path):
    """Return whether a path, or a value, begins in `bpy.data` rather than at the scene."""
    kind, bracket, _ = str(path).removeprefix("bpy.data.").partition("[")
    return bool(bracket) and kind in bpy.data.bl_rna.properties


@contextmanager
def indexed():
    """Cache the data-blocks by name within a `with` block, to speed up `find`.

    Blender itself would go through all data-blocks of a kind for each lookup.
    """
    _indexes.append({})
    try:
        yield
    finally:
        _indexes.pop()


def find(path, scene, seen=None):
    """Return the property at a path. Raises `FarmError` if there is none.

    `seen` remembers the data-block to which each name has led. With the same `seen`, a later call
    finds that data-block even after it was renamed.
    """
    path = with_moved_inputs(path)
    walked = re.match(r"(bpy\.data\.|(bpy\.context\.)?scene\.)?", path)[0]
    owner, name, value = None, "", bpy.data if is_in_data(path) else scene
    try:
        for step in _STEP.finditer(path, len(walked)):
            owner, name, text = value, step[1] or ast.literal_eval(step[2]), step[0]
            if step[1]:
                value = getattr(owner, name)
            elif isinstance(name, str) and isinstance(owner, bpy.types.bpy_prop_collection):
                present, value = _item(owner, name, walked, {} if seen is None else seen)
                text = text if present == name else _key(present)
            else:
                value = owner[name]
            walked += text
    except (AttributeError, LookupError, TypeError, ValueError, SyntaxError):
        raise FarmError(f"There is no property {path}.", "Remove it from the variant.") from None
    return Found(walked, owner, name, value)


def _item(items, name, path, seen):
    def block(item):
        return item.collection if isinstance(item, bpy.types.LayerCollection) else item

    if _indexes and path in bpy.data.bl_rna.properties:
        # The list is reversed so that a local data-block wins over linked ones of the same name.
        if path not in _indexes[0]:
            _indexes[0][path] = dict(reversed(items.items()))
        items = _indexes[0][path]
    present, item = name, items.get(name)
    # An undo may have freed the remembered data-block, so it is only compared with `is`.
    if (before := seen.get((path, name))) is not None and before is not block(item):
        present, item = next(
            (one for one in items.items() if block(one[1]) is before), (name, item)
        )
    if item is None or (path == "objects" and _is_deleted(item)):
        known = join_names([f"“{one}”" for one in sorted({*items.keys()} - {present})]) or "none"
        kind = path.rpartition(".")[2].replace("_", " ")
        raise FarmError(f"“{name}” is not among the {kind}.", f"There are: {known}.")
    seen[path, name] = block(item)
    return present, item


def _is_deleted(item):
    """Return whether the artist has deleted an object that `bpy.data` still lists.

    That happens if Blender miscounts the object's users, as after `scene.copy()`.
    """
    index = _indexes[0] if _indexes else {}
    if "linked" not in index:
        owners = (*bpy.data.scenes, *(one for one in bpy.data.collections if one.users))
        index["linked"] = {one for owner in owners for one in owner.objects}
    if item in index["linked"] or item.use_fake_user or item.library:
        return False
    return not bpy.data.user_map(subset=[item])[item]


def _key(name):
    return f"[{json.dumps(name, ensure_ascii=False)}]"


def clicked_path(context):
    """Return the path of the property under the pointer; "" if no override can set it."""
    owner, clicked = (getattr(context, one, None) for one in ("button_pointer", "button_prop"))
    if owner is None or clicked is None or owner.id_data is None:
        return ""
    name = clicked.identifier
    if name == "name":
        owner, name = _user_of(owner, context)
    elif clicked.is_readonly or clicked.type == "COLLECTION":
        return ""
    for start in _possible_paths(owner, context.scene) if owner is not None else ():
        path = start + (f".{name}" if name in owner.bl_rna.properties else _key(name))
        with suppress(FarmError):
            is_rendered = not path.startswith(_NOT_RENDERED) and ".flamenco_p2p" not in path
            if is_rendered and find(path, context.scene).owner == owner:
                return path.removeprefix("scene.") if re.match(r"scene\.\w+\.", path) else path
    return ""


def _user_of(block, context):
    """Return the owner and the name of the property that refers to a clicked data-block.

    Blender's field for choosing a data-block reports the block's `name` as the clicked property,
    and not the property that the field sets.
    """
    users = [(context.scene, "world")]
    if (active := getattr(context, "object", None)) is not None:
        slots = active.material_slots[:]
        users += [(one, "material") for one in slots[active.active_material_index :] + slots]
        users.append((active, "data"))
    return next(((one, name) for one, name in users if getattr(one, name) == block), (None, ""))


def _possible_paths(owner, scene):
    block = _block_path(owner.id_data, scene)
    yield block
    with suppress(ValueError):
        # A socket is addressed by its name, since its number differs between versions of Blender.
        if isinstance(owner, bpy.types.NodeSocket):
            yield f"{block}.{owner.node.path_from_id()}.inputs{_key(owner.name)}"
        yield f"{block}.{owner.path_from_id()}"
    # `path_from_id` fails for the following owners, so their possible paths are listed here.
    yield f"{block}.display.shading"
    for layer in getattr(owner.id_data, "view_layers", ()):
        start = f"{block}.view_layers{_key(layer.name)}"
        yield from (f"{start}.{name}" for name in ("cycles", "eevee", "freestyle_settings"))
        collections = [(f"{start}.layer_collection", layer.layer_collection)]
        # The list grows during the loop, so that all nested collections are visited.
        for path, one in collections:
            collections += [(f"{path}.children{_key(child.name)}", child) for child in one.children]
        yield from (path for path, one in collections if one == owner)


def _block_path(block, scene):
    path = repr(block).replace(repr(scene), "scene", 1).removeprefix("bpy.data.")
    # The library's path is left out if possible, since it changes when a job's files are copied.
    short = re.sub(r"""(?<=['"]), ['"].*?['"]\]""", "]", path)
    return short if block.library and find(short, scene).value == block else path


def present_value(path, scene):
    """Return a property's value for an override. Raises `FarmError`."""
    value = find(path, scene).value
    if isinstance(value, bpy.types.ID):
        # `_block_path` shortens the scene that it is given to "scene". It gets no scene here, so
        # that a value that is a scene keeps its name.
        return _block_path(value, bpy.context)
    if value is None or isinstance(value, set):
        return str(value)
    if isinstance(value, str | int | float):
        return value
    with suppress(TypeError):
        if all(isinstance(one, int | float) for one in value):
            return list(value)
    raise FarmError("A variant cannot hold this kind of value.")


def colour_of(path, value, scene):
    """Return the colour that an override sets, as three bytes for the screen, or None."""
    if not (is_path(path) and isinstance(value, list) and len(value) >= 3):
        return None
    _, owner, name, _ = find(path, scene)
    definition = owner.bl_rna.properties.get(name) if hasattr(owner, "bl_rna") else None
    gamma = {"COLOR": 2.2, "COLOR_GAMMA": 1}.get(getattr(definition, "subtype", ""))
    return gamma and tuple(round(255 * min(1, max(0, one)) ** (1 / gamma)) for one in value[:3])


def describe(path, value, scene):
    """Return an override in Blender's words: "Seat, Material: Red". Raises `FarmError`."""
    definition = None
    if is_path(path):
        _, owner, name, _ = find(path, scene)
        definition = owner.bl_rna.properties.get(name) if hasattr(owner, "bl_rna") else None
        label = owner.name if name == "default_value" else getattr(definition, "name", name)
        if isinstance(owner, bpy.types.LayerCollection):
            label = f"{owner.name}, {label}"
        elif is_in_data(path):
            block = re.match(rf"[\w.]+({_STEP.pattern})", path)[0]
            label = f"{find(block, scene).value.name}, {label}"
        path = label
    if is_in_data(value):
        value = getattr(find(value, scene).value, "name", value)
    parts = value if isinstance(value, list) else [value]
    is_angle = getattr(definition, "unit", "") == "ROTATION"
    texts = (_number_text(one, is_angle) if isinstance(one, float) else str(one) for one in parts)
    return f"{path}: {', '.join(texts)}"


def _number_text(number, is_angle):
    if is_angle:
        return f"{round(math.degrees(number), 1):g}°"
    return f"{round(number, 2):g}" if abs(number) >= 0.1 else f"{round(number, 6):.2g}"

"""Find the property that an override names, and convert its value."""

from __future__ import annotations

import ast
import glob
import math
import re
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import bpy

# Blender derives these from other properties, or they change in the course of any render.
_SET_ONCE = re.compile(
    r"dimensions|\w+_whitepoint|matrix_\w+|frame_(current|float|subframe)|cache_directory"
)
_INPUT_KEY = re.compile(r"""(\.modifiers\[.+?\])\[["'](\w+_\d+)(?:_(attribute_name))?["']\]""")
_USUAL_BLOCKS = ("materials", "images", "collections", "objects")
_COMPONENTS = {"x": 0, "y": 1, "z": 2, "w": 3, "r": 0, "g": 1, "b": 2}


HELD_OVERRIDES = "farm overrides"
"""Under this key, the namespace of drivers lists the overrides; job types read it, too."""


class Property(NamedTuple):
    """Reads and writes a property of `owner`, or one `item` of it."""

    owner: Any
    name: str
    is_custom: bool = False
    item: int | None = None

    @property
    def key(self) -> tuple[int, str, int | None]:
        """Identify the property, whichever path has led to it."""
        return self.owner.as_pointer(), self.name, self.item

    def read(self) -> Any:
        value = self.owner.get(self.name) if self.is_custom else getattr(self.owner, self.name)
        return value if self.item is None else value[self.item]

    def write(self, value: Any) -> None:
        """Set the value. Blender notices a change of a custom property only if it is told."""
        if self.item is not None:
            self._replace(item=None).read()[self.item] = value
        elif self.is_custom:
            self.owner[self.name] = value
        else:
            setattr(self.owner, self.name, value)
        if self.is_custom:
            self.owner.id_data.update_tag()

    def is_of(self, *kinds: str) -> bool:
        """Return whether the owner has one of these types of `bpy.types`."""
        return isinstance(self.owner, tuple(getattr(bpy.types, kind) for kind in kinds))


def with_moved_inputs(text: str) -> str:
    """Return a path or code for this Blender: 5.2 has moved the inputs of geometry nodes."""
    if "properties" not in bpy.types.NodesModifier.bl_rna.properties:
        return text
    return _INPUT_KEY.sub(
        lambda key: f"{key[1]}.properties.inputs.{key[2]}.{key[3] or 'value'}", text
    )


def find_property(start: Any, *steps: tuple[bool, Any]) -> Property:
    """Return the property at the end of a path.

    Each step tells whether it is a key in brackets or an attribute, and then has its name.
    """
    parent = None
    owner = start
    for is_key, name in steps[:-1]:
        parent = owner
        owner = owner[name] if is_key else getattr(owner, name)
    is_key, name = steps[-1]
    if isinstance(owner, bpy.types.bpy_struct):
        return Property(owner, name, is_key)
    item = name if is_key else _COMPONENTS.get(name)
    if not isinstance(item, int) or not isinstance(parent, bpy.types.bpy_struct):
        return Property(owner, name, is_key)  # see `is_set_once`
    if not is_key and type(owner).__name__ == "Quaternion":
        item += 1  # a quaternion begins with w
    is_custom, vector_name = steps[-2]
    return Property(parent, vector_name, is_custom, item % len(owner))


def is_set_once(target: Property) -> bool:
    """Return whether a property is only set at the start, and not held in each frame."""
    if not target.is_of("bpy_struct") or is_output_path(target):
        return True
    is_bookkeeping = target.is_of("ID") and target.name in bpy.types.ID.bl_rna.properties
    return not target.is_custom and bool(is_bookkeeping or _SET_ONCE.fullmatch(target.name))


def converted_value(target: Property, value: Any) -> list[tuple[Property, Any]]:
    """Return a value in the type of its property; of a vector, each item by itself."""
    present = target.read()
    if isinstance(present, str):
        if target.name == "value":  # before 5.2, a menu of geometry nodes took a number
            items = getattr(_definition(target), "enum_items", ())
            names = (item.identifier for item in items if str(item.value) == str(value))
            value = next(names, value)
        return [(target, str(value) if type(value) in (int, float) else value)]
    if present is None or isinstance(present, bpy.types.bpy_struct):
        if isinstance(value, str) and value != "None":
            kinds = [kind for kind in _USUAL_BLOCKS if kind.removesuffix("s") in target.name]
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
    elif not isinstance(present, set) and not is_set_once(target):
        if not isinstance(value, (list, tuple)) or len(value) != len(present):
            now = ",".join(map(value_text, present))
            raise ValueError(f"it takes {len(present)} values, such as ({now})")
        return [(target._replace(item=index), part) for index, part in enumerate(value)]
    return [(target, value)]


def is_same_value(found: Any, value: Any) -> bool:
    """Return whether a property has a value, as exactly as Blender can store it."""
    if isinstance(found, float) and isinstance(value, (int, float)):
        return math.isclose(found, value, rel_tol=1e-5, abs_tol=1e-9)  # Blender has 32 bits
    return bool(found == value)


def value_text(value: Any) -> str:
    """Return a value as messages show it; a data-block by its name."""
    return f"{value:g}" if isinstance(value, float) else repr(getattr(value, "name", value))


def evaluated_value(target: Property, depsgraph: Any) -> Any:
    """Return the value that the render engine gets, if evaluation can change it."""
    value = target.read()
    block = target.owner.id_data
    if isinstance(value, (int, float, str)) and (
        target.is_custom or getattr(_definition(target), "is_animatable", False)
    ):
        with suppress(ValueError, AttributeError):  # not everything has a path
            copy = block.evaluated_get(depsgraph)
            owner = copy if target.is_of("ID") else copy.path_resolve(target.owner.path_from_id())
            return target._replace(owner=owner).read()
    return value


def _definition(target: Property) -> Any:
    """Return Blender's description of a property, or None if it has none."""
    return target.owner.bl_rna.properties.get(target.name) if target.is_of("bpy_struct") else None


def is_output_path(target: Property) -> bool:
    """Return whether a property says where a render or a File Output node saves."""
    is_path = target.name in ("filepath", "directory", "base_path", "file_name")
    return is_path and target.is_of("RenderSettings", "CompositorNodeOutputFile")


def is_input_path(target: Property, value: Any) -> bool:
    """Return whether an override names a file or folder that the scene reads."""
    if not isinstance(value, str) or value in ("", "<builtin>") or is_output_path(target):
        return False
    is_file = getattr(_definition(target), "subtype", "") == "FILE_PATH"
    return is_file or target.name in ("filepath", "filepath_raw", "directory")


def use_file(owner: Any, path: str) -> None:
    """Make a data-block read a file instead of its packed or generated content.

    Raises `ValueError` if the file does not exist.
    """
    if not glob.glob(re.sub("<UDIM>|<UVTILE>", "*", glob.escape(path))):  # noqa: PTH207
        raise ValueError(f"the job has no file {Path(path).name}; files are copied at submission")
    if len(getattr(owner, "packed_files", ())) == 1 and owner.library:  # it cannot be unpacked
        owner.packed_files[0].filepath = path
        owner.reload()
    elif getattr(owner, "packed_file", None):
        owner.unpack(method="REMOVE")
    if getattr(owner, "source", "") == "GENERATED":
        owner.source = "FILE"

"""Find the properties that the open file reads, animates or stores."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator
from contextlib import suppress
from typing import Any

import bpy

from ..scene.animation import action_users, played_curves
from ..scene.sequencer import all_strips

_INTERFACE_DATA = ("window_managers", "screens", "workspaces", "brushes", "palettes")
_PARTS_WITH_PROPERTIES = ("bones", "collections_all", "nodes", "view_layers", "timeline_markers")
_KEY_OR_NAME = re.compile(r'"(?:\\.|[^"\\])*"|\w+')


def data_kinds() -> list[str]:
    """Return the collections of `bpy.data` that a render may use."""
    kinds = (one.identifier for one in bpy.data.bl_rna.properties if one.type == "COLLECTION")
    return [kind for kind in kinds if kind not in (*_INTERFACE_DATA, "all_ids")]


def data_blocks() -> Iterator[tuple[str, Any]]:
    """Yield the data-blocks that a render may use, each with the name that the artist knows."""
    for kind in data_kinds():
        for block in getattr(bpy.data, kind):
            yield block.name, block
            if tree := getattr(block, "node_tree", None):
                yield block.name, tree


def used_paths(block: Any) -> Iterator[tuple[Any, str]]:
    """Yield the data paths of a data-block's keyframes, drivers and Attribute nodes.

    Each comes with the data-block at which it starts, or None if the context decides that.
    """
    if isinstance(block, bpy.types.ShaderNodeTree):
        for node in block.nodes:
            if node.type == "ATTRIBUTE" and node.attribute_type != "GEOMETRY":
                yield None, node.attribute_name
    animation = getattr(block, "animation_data", None)
    if animation is None:
        return
    for user in action_users(animation):
        yield from ((block, curve.data_path) for curve in played_curves(user))
    for curve in animation.drivers:
        yield block, curve.data_path
        for variable in curve.driver.variables:
            for target in variable.targets:
                yield (None if variable.type == "CONTEXT_PROP" else target.id), target.data_path


def properties_on_path(start: Any, path: str, names: Container[str]) -> Iterator[tuple[str, Any]]:
    """Yield those of `names` that a data path leads through, each with its holder if known."""
    for step in _KEY_OR_NAME.finditer(path):
        if step[0] in names:
            before = path[: step.start()].rstrip(".")
            try:
                holder = start.path_resolve(before) if start and before else start
            except ValueError:  # Blender ignores such a path, too
                return
            yield step[0], holder


def stored_names() -> set[str]:
    """Return the names of the custom and added properties that have a value in the file."""
    found = set()
    for _, block in data_blocks():
        for holder in _holders_in(block):
            found |= {name for name, value in _stored_items(holder) if _has_value(value)}
    return found


def _holders_in(block: Any) -> Iterator[Any]:
    yield block
    for name in _PARTS_WITH_PROPERTIES:
        parts = getattr(block, name, None)
        if isinstance(parts, bpy.types.bpy_prop_collection):
            yield from parts
    if isinstance(block, bpy.types.Object) and block.pose:
        yield from block.pose.bones
    if isinstance(block, bpy.types.Scene):
        yield from all_strips(block)


def _stored_items(holder: Any) -> Iterator[tuple[str, Any]]:
    with suppress(TypeError):  # this type has no custom properties in this Blender
        yield from holder.items()
    if hasattr(holder, "bl_system_properties_get"):  # since 5.0, add-ons store theirs here
        yield from (holder.bl_system_properties_get() or {}).items()


def _has_value(stored: Any) -> bool:
    """Return False for empty groups and collections, which a panel makes just by showing them."""
    if hasattr(stored, "to_dict"):
        return any(map(_has_value, stored.values()))
    return bool(stored != [])

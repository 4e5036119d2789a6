"""What is known of a scene before a key pass changes its engine and evaluates it."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

import bpy

from .edges import reads_edges
from .files import colour_configuration
from .uv_uses import materials_without_uv, may_read_other_objects


class Survey:
    """The data-blocks that a scene uses, and what its shaders ask for by name.

    `is_earlier`: the scene was rendered already, and is only compared with a later one.
    """

    def __init__(self, scene: Any, *, is_earlier: bool = False) -> None:
        self.is_earlier = is_earlier
        self.engine: str = scene.render.engine
        self.has_freestyle: bool = scene.render.use_freestyle
        self.colours = colour_configuration()
        self.layers_with_drawings = [
            layer for layer in scene.view_layers if getattr(layer, "use_grease_pencil", False)
        ]
        self.blocks = _used_blocks(scene)
        self.objects = [block for block in self.blocks if isinstance(block, bpy.types.Object)]
        self.multiframe_modes = _multiframe_modes(scene, self.objects)
        trees = (block for block in self.blocks if isinstance(block, bpy.types.ShaderNodeTree))
        nodes = [node for tree in trees for node in tree.nodes if is_in_use(node)]
        self.reads_particles = any(node.bl_idname == "ShaderNodeParticleInfo" for node in nodes)
        self.materials_without_uv = materials_without_uv(scene, self.blocks, nodes)
        self.materials_with_edges = {
            block
            for block in self.blocks
            if isinstance(block, bpy.types.Material)
            and any(map(reads_edges, used_nodes(block.node_tree)))
        }
        overrides = {layer.material_override for layer in scene.view_layers}
        self.shows_all_edges = (
            self.has_freestyle
            or bool(overrides & self.materials_with_edges)
            or any(map(may_read_other_objects, nodes))
            or any(subdivides_adaptively(obj, one) for obj in self.objects for one in obj.modifiers)
        )
        asked = {
            (node.attribute_name, node.attribute_type)
            for node in nodes
            if node.bl_idname == "ShaderNodeAttribute" and node.attribute_name
        }
        self.geometry_names = {name for name, source in asked if source == "GEOMETRY"}
        self.instancer_names = sorted(name for name, source in asked if source == "INSTANCER")
        self.property_names = sorted({name for name, source in asked if source != "GEOMETRY"})


def is_in_use(node: Any) -> bool:
    """Return whether a node may have an effect."""
    return not node.mute and (not node.outputs or any(one.is_linked for one in node.outputs))


def subdivides_adaptively(obj: Any, modifier: Any) -> bool:
    """Return whether a modifier leaves the subdivision to Cycles."""
    if modifier.type != "SUBSURF":
        return False
    owners = modifier, getattr(obj, "cycles", None)  # the switch has moved in 5.0
    return any(getattr(owner, "use_adaptive_subdivision", False) for owner in owners)


def used_nodes(tree: Any) -> list[Any]:
    """Return the nodes that may have an effect in a tree, which may be None, and in its groups."""
    trees = [tree] if tree else []
    found = []
    for one in trees:  # the list grows by the groups that are found
        for node in filter(is_in_use, one.nodes):
            found.append(node)
            if getattr(node, "node_tree", None) not in (None, *trees):
                trees.append(node.node_tree)
    return found


def _multiframe_modes(scene: Any, objects: list[Any]) -> list[tuple[str, str]]:
    """Return the names and modes of the objects that are being edited, if Multiframe is on."""
    if not getattr(scene.tool_settings, "use_grease_pencil_multi_frame_editing", False):
        return []
    return sorted((obj.name, obj.mode) for obj in objects if obj.mode != "OBJECT")


def _used_blocks(scene: Any) -> list[Any]:
    """Return a scene and all that it leads to, including the node trees that are parts of these."""
    uses = defaultdict(list)
    for block, users in bpy.data.user_map().items():
        if not isinstance(block, bpy.types.Brush):
            for user in users:
                uses[user].append(block)
    found = [scene]
    seen = {scene, None}
    for block in found:  # the list grows by the data-blocks that are found
        for used in (*uses[block], getattr(block, "node_tree", None)):
            if used not in seen:
                seen.add(used)
                found.append(used)
    return found

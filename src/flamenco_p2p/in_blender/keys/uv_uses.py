"""Find the materials that read no UV map.

Maps only count where they may be read, as the Bevel modifier rounds them differently each time.
"""

from __future__ import annotations

from functools import cache
from typing import Any

import bpy

from ...common.tables import timeless_types

_WITHOUT_UV = timeless_types.NODES - {
    "ShaderNodeAttribute",
    "ShaderNodeNormalMap",
    "ShaderNodeTangent",
    "ShaderNodeTexImage",
    "ShaderNodeUVMap",
    "ShaderNodeVectorDisplacement",
    "ShaderNodeVertexColor",
}


def materials_without_uv(scene: Any, blocks: list[Any], shader_nodes: list[Any]) -> set[Any]:
    """Return those among a scene's data-blocks, and None for the default material."""

    @cache
    def reads_uv(tree: Any) -> bool:
        return tree is not None and any(
            node.bl_idname not in _WITHOUT_UV
            or (node.bl_idname == "ShaderNodeTexCoord" and node.outputs["UV"].is_linked)
            or reads_uv(getattr(node, "node_tree", None))
            for node in tree.nodes
        )

    if (
        scene.render.engine == "BLENDER_WORKBENCH"
        or any(layer.material_override for layer in scene.view_layers)
        or any(map(may_read_other_objects, shader_nodes))
    ):
        return set()
    materials = (block for block in blocks if isinstance(block, bpy.types.Material))
    return {None, *(material for material in materials if not reads_uv(material.node_tree))}


def may_read_other_objects(node: Any) -> bool:
    return node.bl_idname == "ShaderNodeRaycast" or node.bl_idname not in timeless_types.NODES

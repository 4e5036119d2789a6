"""Tell which inputs of a shader vary between frames, and what Cycles computes from it beforehand.

Cycles runs a shader for each sample, and so sees each change. But it also runs shaders while it
prepares a scene, in four places: for true displacement, the density of a volume, the shadow of
transparent hair, and the world's light. A kept scene keeps these results.
"""

from __future__ import annotations

from typing import Any

import bpy

from ...common.tables import timeless_types
from ..keys.persistent_data import reads_camera

_TIME = "GeometryNodeInputSceneTime"
_TRACING = ("ShaderNodeAmbientOcclusion", "ShaderNodeBevel", "ShaderNodeRaycast")
_OWNERS_OF_LAYER_ATTRIBUTES = (bpy.types.ViewLayer, bpy.types.Scene, bpy.types.World)


def is_listed(node: Any) -> bool:
    """Return whether a node is known to give the present frame's values in each sample."""
    if node.bl_idname == "ShaderNodeAttribute":
        return _is_listed_attribute(node.attribute_type, node.attribute_name)
    if node.bl_idname == "ShaderNodeParticleInfo":
        return not node.outputs["Age"].is_linked
    if getattr(node, "node_tree", None) and has_timed_input(node.node_tree):
        return False
    return node.bl_idname == _TIME or node.bl_idname in timeless_types.NODES


def has_timed_input(group: Any) -> bool:
    """Return whether an input of a node group may take the time if it has no link."""
    sources = {getattr(item, "default_input", "VALUE") for item in group.interface.items_tree}
    return not sources <= timeless_types.DEFAULT_INPUTS


def _is_listed_attribute(source: str, name: str) -> bool:
    """Cycles builds a view layer's attribute into the shader, and a path can lead anywhere.

    Custom properties remain, which `safe_scenes` lets change only if no shader reads any.
    """
    if source == "GEOMETRY":
        return True
    is_path = "." in name or "[" in name
    is_built_in = any(name in one.bl_rna.properties for one in _OWNERS_OF_LAYER_ATTRIBUTES)
    return not is_path and not (source == "VIEW_LAYER" and is_built_in)


def varies(node: Any) -> bool:
    """Return whether a listed node may give other values although its own object stands still."""
    return reads_camera(node) or node.bl_idname in (_TIME, *_TRACING)


def may_be_transparent(node: Any) -> bool:
    """Return whether a node may let shadow rays pass."""
    if node.bl_idname == "ShaderNodeBsdfPrincipled":
        alpha, thin_wall = node.inputs["Alpha"], node.inputs.get("Thin Wall")
        is_thin = thin_wall is not None and (thin_wall.is_linked or thin_wall.default_value)
        return bool(alpha.is_linked or alpha.default_value < 1 or is_thin)
    if node.bl_idname == "ShaderNodeBsdfHairPrincipled":
        return bool(node.model != "CHIANG")
    return node.bl_idname in ("ShaderNodeBsdfTransparent", "ShaderNodeBsdfRayPortal")

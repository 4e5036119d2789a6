"""Decide where the edges of a mesh may show, as a Boolean orders them differently each time.

Engines draw faces. Edges only reach those through the normals, and in the ways that are named here.
"""

from __future__ import annotations

from typing import Any

from ...common.tables import timeless_types

# Cycles calculates these in the order of the edges.
_OUTPUTS_FROM_EDGES = ("Pointiness", "Random Per Island")
_ATTRIBUTES_FROM_EDGES = ("pointiness", "random_per_island")
# Unless a shader asks for one of these, modifiers have used it up, or it acts through the normals.
_BUILT_IN = {"bevel_weight_edge", "crease_edge", "freestyle_edge", "sharp_edge", "uv_seam"}


def reads_edges(node: Any) -> bool:
    """Return whether a shader's node may depend on the edges of a mesh."""
    if node.bl_idname == "ShaderNodeNewGeometry":
        return any(node.outputs[name].is_linked for name in _OUTPUTS_FROM_EDGES)
    if node.bl_idname == "ShaderNodeAttribute":
        name = node.attribute_name
        return name in _ATTRIBUTES_FROM_EDGES or _is_built_in(name)
    return node.bl_idname not in timeless_types.NODES


def edge_attributes(mesh: Any) -> list[Any]:
    """Return the attributes that only count where edges may show; none if they always count."""
    # Old Blenders do not tell the normals. For a velocity, Cycles calculates normals of its own.
    if not hasattr(mesh, "normals_domain") or "velocity" in mesh.attributes:
        return []
    found = [one for one in mesh.attributes if one.domain == "EDGE" or one.name == ".corner_edge"]
    return found if all(_is_built_in(one.name) for one in found) else []


def _is_built_in(name: str) -> bool:
    return name in _BUILT_IN or name.startswith(".")

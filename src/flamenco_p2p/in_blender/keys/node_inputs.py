"""Decide whether a key covers all that a node of a shader or of the compositor can reach.

Numbers and colours lead nowhere. A data-block or a text may, so only known nodes may have one.
"""

from __future__ import annotations

from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from ...common.tables import timeless_types
from ...common.tables.timeless_types.common_nodes import FUNCTION_NODES, OTHER_NODES

_PLAIN_SOCKETS = {
    "BOOLEAN",
    "CUSTOM",
    "INT",
    "INT_VECTOR",
    "MATRIX",
    "MENU",
    "RGBA",
    "ROTATION",
    "SHADER",
    "VALUE",
    "VECTOR",
}
# These only calculate with their inputs, or pass them on.
_SELF_CONTAINED = {
    *FUNCTION_NODES,
    *OTHER_NODES,
    "GeometryNodeIndexSwitch",
    "GeometryNodeMenuSwitch",
    "GeometryNodeRepeatInput",
    "GeometryNodeRepeatOutput",
    "GeometryNodeSwitch",
    "GeometryNodeWarning",
}
# A key has what these read: the place of an object, its lens, its bones, a font, or attributes.
_COVERED = {
    "CompositorNodeOutputFile",
    "CompositorNodeStringToImage",
    "GeometryNodeBoneInfo",
    "GeometryNodeCameraInfo",
    "GeometryNodeInputActiveCamera",
    "GeometryNodeInputFont",
    "GeometryNodeInputObject",
    "GeometryNodeObjectInfo",
    "ShaderNodeRaycast",
    "ShaderNodeScript",
    "ShaderNodeVolumePrincipled",
}
# A key has the content of the file that the input names, unless other nodes make that name.
_READ_FILE = {"GeometryNodeImportText"}
# These are not timeless, but a key has the clip, mask or script that they name.
_WITH_COVERED_SETTINGS = {
    "CompositorNodeKeyingScreen",
    "CompositorNodeMask",
    "CompositorNodeMovieClip",
    "CompositorNodeMovieDistortion",
    "CompositorNodePlaneTrackDeform",
    "CompositorNodeStabilize",
    "CompositorNodeTrackPos",
    "ShaderNodeScript",
}


def check_inputs(node: Any) -> None:
    """Raise `NoKeys` if a node may read a file, or more of a data-block than a key has."""
    kind = node.bl_idname
    if kind in _SELF_CONTAINED or hasattr(node, "node_tree"):  # a group's nodes are checked, too
        return
    if kind in _READ_FILE:
        if any(socket.is_linked for socket in node.inputs):
            raise NoKeys(f"the file of the node “{node.name}”")
        return
    sockets = () if kind in _COVERED else (*node.inputs, *node.outputs)
    is_known = kind in timeless_types.NODES or kind in _WITH_COVERED_SETTINGS
    has_plain_sockets = all(socket.type in _PLAIN_SOCKETS for socket in sockets)
    if not has_plain_sockets or (not is_known and _names_something(node)):
        raise NoKeys(f"the node “{node.name}”")


def _names_something(node: Any) -> bool:
    """Return whether a setting of a node's own type holds a data-block or a text."""
    names = set(node.bl_rna.properties.keys()) - set(bpy.types.Node.bl_rna.properties.keys())
    return any(
        isinstance(getattr(node, name), bpy.types.ID)
        or (node.bl_rna.properties[name].type == "STRING" and getattr(node, name))
        for name in names
    )

"""Find what Cycles keeps from an earlier frame with Persistent Data, although it has changed."""

from __future__ import annotations

import re
from typing import Any

import bpy

from ...common.protocol.keys import NeedsEarlierFrames
from ..scene.animation import animated_paths
from .survey import Survey, used_nodes

_SWITCH_OF_LAYER = re.compile(r"view_layers\[.*\]\.(use_\w+)")
_SHADED = (bpy.types.Material, bpy.types.World, bpy.types.Light)


def check_persistent_data(scene: Any, survey: Survey) -> None:
    """Raise `NeedsEarlierFrames` if a picture may depend on what Cycles has rendered before."""
    if survey.engine != "CYCLES" or not scene.render.use_persistent_data:
        return
    for path in sorted(animated_paths(scene)):
        if found := _SWITCH_OF_LAYER.fullmatch(path):
            raise NeedsEarlierFrames(f"the animated setting {found[1]} with Persistent Data")
    for block in survey.blocks:
        if isinstance(block, _SHADED) and (kept := _kept_part(block)):
            raise NeedsEarlierFrames(f"{kept} of “{block.name}” with Persistent Data")


def _kept_part(block: Any) -> str:
    """Name the part of a shader that Cycles does not renew for each frame; "" if there is none."""
    if displaces(block):
        return "the displacement"
    if any(map(_shows_first_image, used_nodes(block.node_tree))):
        return "the moving image without Auto Refresh"
    return _part_that_follows_camera(block)


def displaces(block: Any) -> bool:
    """Return whether a material has true displacement, which Cycles applies to a mesh only once."""
    return _has_output(used_nodes(block.node_tree), "Displacement") and _moves_vertices(block)


def has_volume(block: Any) -> bool:
    return _has_output(used_nodes(block.node_tree), "Volume")


def _part_that_follows_camera(block: Any) -> str:
    """Name what Cycles measures only once: where a volume is dense, or the world is bright."""
    if any(map(reads_camera, used_nodes(block.node_tree))):
        if has_volume(block):
            return "the volume"
        if isinstance(block, bpy.types.World) and block.cycles.sampling_method != "NONE":
            return "the light"
    return ""


def _has_output(nodes: list[Any], name: str) -> bool:
    sockets = (node.inputs.get(name) for node in nodes if node.type.startswith("OUTPUT_"))
    return any(socket and socket.is_linked for socket in sockets)


def _moves_vertices(material: Any) -> bool:
    owner = material if hasattr(material, "displacement_method") else material.cycles  # before 4.1
    is_keyed = any(path.endswith("displacement_method") for path in animated_paths(material))
    return is_keyed or owner.displacement_method != "BUMP"


def _shows_first_image(node: Any) -> bool:
    image = getattr(node, "image", None)
    if image is None or image.source not in ("SEQUENCE", "MOVIE"):
        return False
    return not node.image_user.use_auto_refresh


def reads_camera(node: Any) -> bool:
    if node.bl_idname == "ShaderNodeTexCoord":
        return bool(node.outputs["Camera"].is_linked or node.outputs["Window"].is_linked)
    if node.bl_idname == "ShaderNodeVectorTransform":
        return "CAMERA" in (node.convert_from, node.convert_to)
    return node.bl_idname in ("ShaderNodeCameraData", "ShaderNodeScript")

"""The types whose properties do not tell everything, each with the function that adds the rest."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import footage, geometry, nodes
from .reading import Reading


def _add_block(reading: Reading, block: Any) -> None:
    animation = getattr(block, "animation_data", None)
    if animation and animation.drivers:  # Blender does not report each value that a driver sets
        reading.is_lasting = False


def _add_camera(reading: Reading, camera: Any) -> None:
    geometry.add_bone(reading, camera.dof.focus_object, getattr(camera.dof, "focus_subtarget", ""))
    if camera.type == "CUSTOM":
        reading.add_frame_number(f"the camera “{camera.name}”")
        nodes.add_osl(reading, camera, camera.custom_bytecode, camera.custom_filepath)
        reading.add_value(list(camera.cycles_custom.items()))


def _add_collection(reading: Reading, collection: Any) -> None:
    reading.add(collection.objects.keys())  # light linking and Freestyle ask who is a member


def _add_material(reading: Reading, material: Any) -> None:
    reading.add(material.name)  # for Cryptomatte


def _add_mask(reading: Reading, mask: Any) -> None:
    reading.is_lasting = False
    reading.add_frame_number(f"the mask “{mask.name}”")


READERS: dict[str, Callable[[Reading, Any], None]] = {
    "Camera": _add_camera,
    "Collection": _add_collection,
    "Curves": geometry.add_curves,
    "GPencilLayer": geometry.add_old_drawing,
    "GreasePencil": geometry.add_own_attributes,
    "GreasePencilLayer": geometry.add_drawing,
    "GreasePencilv3": geometry.add_own_attributes,
    "ID": _add_block,
    "Image": footage.add_image,
    "ImageTexture": footage.add_shown_frame,
    "Mask": _add_mask,
    "Material": _add_material,
    "MaterialGPencilStyle": footage.check_still_images,
    "Mesh": geometry.add_mesh,
    "MovieClip": footage.add_clip,
    "Node": nodes.add_node,
    "NodeSocketImage": footage.check_still_images,
    "NodeTree": nodes.add_tree,
    "NodeTreeInterfaceSocket": nodes.add_group_input,
    "PackedFile": footage.add_packed_file,
    "PointCloud": geometry.add_own_attributes,
    "SceneCompositorEffect": nodes.add_compositor_effect,
}

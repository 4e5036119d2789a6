"""Report the textures and pictures of sequences that a frame lacks, where Blender is silent."""

# A scene's paths may be anything, and `Path` refuses some.
# ruff: noqa: PTH110

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from typing import Any

import bpy

from ...common.protocol import lines
from ..console import print_lines
from ..handlers import handling
from ..overrides.properties import HELD_OVERRIDES
from ..scene import compositor
from ..scene.feedback import picture_number, picture_path
from ..scene.sequencer import top_strips

_IMAGE_NODES = ("CompositorNodeImage", "ShaderNodeTexImage", "ShaderNodeTexEnvironment")


@contextmanager
def reporting_sequence_gaps(scene: Any) -> Iterator[None]:
    """Print which pictures of a sequence the frames in this context lack; Blender may not."""

    def report(*_: Any) -> None:
        _report_gaps(scene)

    if bpy.app.driver_namespace.get(HELD_OVERRIDES):
        _report_missing_textures(scene)
    has_sequences = any(_sequence_nodes(scene)) or _image_strips(scene)
    with handling(bpy.app.handlers.render_pre, report) if has_sequences else nullcontext():
        yield


def _report_gaps(scene: Any) -> None:
    """Print the missing pictures of the sequences that nodes and strips show in this frame."""
    frame = scene.frame_current
    nodes = list(_sequence_nodes(scene))
    paths = {_picture_path(node, frame) for node in nodes}
    textures = {_picture_path(node, frame) for node in nodes if hasattr(node, "image_user")}
    for strip in _image_strips(scene):
        is_shown = strip.frame_final_start <= frame < strip.frame_final_end
        if is_shown and (element := strip.strip_elem_from_frame(frame)):
            folder = bpy.path.abspath(strip.directory, library=scene.library)
            paths.add(os.path.normpath(f"{folder}/{element.filename}"))
    for path in paths:
        if os.path.exists(path):
            continue
        if path in textures:  # newer Cycles prints the same words, so there is only one warning
            print_lines(f"Image file {path} does not exist")
        else:
            print_lines(f"{lines.SEQUENCE_GAP}{path}")


def _report_missing_textures(scene: Any) -> None:
    """Print the missing textures that the scene shows, as older Cycles does not.

    An override may show what was hidden when the file was checked.
    """
    paths = {
        image: os.path.normpath(bpy.path.abspath(image.filepath, library=image.library))
        for image in bpy.data.images
        if image.source == "FILE"
        and image.filepath
        and not (image.packed_file or image.use_multiview)
    }
    missing = {image for image, path in paths.items() if not os.path.exists(path)}
    for path in {paths[node.image] for node in _image_nodes(scene, missing)}:
        print_lines(f"Image file {path} does not exist")


def _image_strips(scene: Any) -> list[Any]:
    """Return the strips outside of meta strips that show sequences."""
    editor: Any = scene.sequence_editor if scene.render.use_sequencer else None
    channels = getattr(editor, "channels", ())
    muted = {number for number, channel in enumerate(channels) if channel.mute}
    strips = top_strips(scene) if editor is not None else ()
    return [
        strip
        for strip in strips
        if strip.type == "IMAGE" and len(strip.elements) > 1
        if not (strip.mute or strip.channel in muted or strip.use_multiview)
    ]


def _sequence_nodes(scene: Any) -> Iterator[Any]:
    """Yield the nodes that show a sequence, except where keyframes or drivers may choose in it."""
    sequences = {image for image in bpy.data.images if image.source == "SEQUENCE"}
    return (node for node in _image_nodes(scene, sequences) if node.id_data.animation_data is None)


def _image_nodes(scene: Any, images: set[Any]) -> Iterator[Any]:
    """Yield the connected nodes that show one of these images."""
    if not images:
        return
    trees = [*compositor.trees(scene), *_shader_trees(scene)]
    for tree in trees:  # the loop appends the node groups that it finds
        for node in tree.nodes:
            if node.mute or not any(socket.is_linked for socket in node.outputs):
                continue
            if node.bl_idname in _IMAGE_NODES:
                if node.image in images and _leads_to_output(node):
                    yield node
            elif (group := getattr(node, "node_tree", None)) is not None and group not in trees:
                trees.append(group)


def _leads_to_output(node: Any) -> bool:
    """Return whether a chain of links leads from a node to an output of its tree."""
    reached = [node]
    for source in reached:  # the loop appends the nodes that it reaches
        following = {link.to_node for socket in source.outputs for link in socket.links}
        if any("Output" in target.bl_idname or not target.outputs for target in following):
            return True
        reached += following.difference(reached)
    return False


def _shader_trees(scene: Any) -> set[Any]:
    """Return the node trees of the world, and of the materials on objects that are rendered."""
    objects = [obj for layer in scene.view_layers if layer.use for obj in layer.objects]
    hidden = {
        obj
        for collection in bpy.data.collections
        if collection.hide_render
        for obj in collection.all_objects
    }
    owners = {scene.world}
    instanced = set()
    for obj in objects:  # the loop appends the objects of instanced collections
        if obj.hide_render or obj in hidden:
            continue
        owners.update(slot.material for slot in obj.material_slots)
        if (collection := obj.instance_collection) is not None and collection not in instanced:
            instanced.add(collection)
            objects += collection.all_objects
    always_has_nodes = bpy.app.version >= (5, 0, 0)  # nodes can no longer be switched off
    trees = {owner.node_tree for owner in owners if owner and (always_has_nodes or owner.use_nodes)}
    return trees - {None}


def _picture_path(node: Any, frame: int) -> str:
    return picture_path(node.image, picture_number(node, frame))

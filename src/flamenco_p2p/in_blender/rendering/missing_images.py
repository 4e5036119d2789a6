"""Report the textures and pictures of sequences that a frame lacks, where Blender is silent."""

# A scene's paths may be anything, and `Path` refuses some.
# ruff: noqa: PTH110, PTH122

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from typing import Any

import bpy

from ..console import print_lines
from ..handlers import handling
from ..overrides.properties import HELD_OVERRIDES
from ..protocol import lines
from ..scene import compositor
from ..scene.sequencer import top_strips

_IMAGE_NODES = ("CompositorNodeImage", "ShaderNodeTexImage", "ShaderNodeTexEnvironment")
_NUMBER = re.compile(r"\d+(?=[^\d/\\]*$)")


@contextmanager
def reporting_sequence_gaps(scene: Any) -> Iterator[None]:
    """Print which pictures of a sequence the frames in this context lack; Blender may not."""

    def look(*_: Any) -> None:
        frame = scene.frame_current
        nodes = [*_sequence_nodes(scene)]
        paths = {_picture(node, frame) for node in nodes}
        textures = {_picture(node, frame) for node in nodes if hasattr(node, "image_user")}
        for strip in _image_strips(scene):
            if strip.frame_final_start <= frame < strip.frame_final_end and (
                element := strip.strip_elem_from_frame(frame)
            ):
                folder = bpy.path.abspath(strip.directory, library=scene.library)
                paths.add(os.path.normpath(f"{folder}/{element.filename}"))
        for path in paths:
            if os.path.exists(path):
                continue
            if path in textures:  # in the words of newer Cycles, so that there is one warning
                print_lines(f"Image file {path} does not exist")
            else:
                print_lines(f"{lines.SEQUENCE_GAP}{path}")

    if bpy.app.driver_namespace.get(HELD_OVERRIDES):
        _report_missing_textures(scene)
    has_sequences = any(_sequence_nodes(scene)) or _image_strips(scene)
    with handling(bpy.app.handlers.render_pre, look) if has_sequences else nullcontext():
        yield


def _report_missing_textures(scene: Any) -> None:
    """An override may show what was hidden when the file was checked. Older Cycles is silent."""
    paths = {
        one: os.path.normpath(bpy.path.abspath(one.filepath, library=one.library))
        for one in bpy.data.images
        if one.source == "FILE" and one.filepath and not (one.packed_file or one.use_multiview)
    }
    missing = {image for image, path in paths.items() if not os.path.exists(path)}
    for path in {paths[node.image] for node in _image_nodes(scene, missing)}:
        print_lines(f"Image file {path} does not exist")


def _image_strips(scene: Any) -> list[Any]:
    """Return the strips outside of meta strips that show sequences."""
    editor: Any = scene.sequence_editor if scene.render.use_sequencer else None
    muted = {at for at, one in enumerate(getattr(editor, "channels", ())) if one.mute}
    strips = top_strips(scene) if editor is not None else ()
    return [
        one
        for one in strips
        if one.type == "IMAGE" and len(one.elements) > 1
        if not (one.mute or one.channel in muted or one.use_multiview)
    ]


def _sequence_nodes(scene: Any) -> Iterator[Any]:
    """Yield the nodes that show a sequence, except where keyframes or drivers may choose in it."""
    sequences = {image for image in bpy.data.images if image.source == "SEQUENCE"}
    return (one for one in _image_nodes(scene, sequences) if one.id_data.animation_data is None)


def _image_nodes(scene: Any, images: set[Any]) -> Iterator[Any]:
    """Yield the connected nodes that show one of these images."""
    if not images:
        return
    trees = [*compositor.trees(scene), *_shader_trees(scene)]
    for tree in trees:  # grows meanwhile
        for node in tree.nodes:
            if node.mute or not any(socket.is_linked for socket in node.outputs):
                continue
            if node.bl_idname in _IMAGE_NODES:
                if node.image in images and _leads_to_output(node):
                    yield node
            elif (group := getattr(node, "node_tree", None)) is not None and group not in trees:
                trees.append(group)


def _leads_to_output(node: Any) -> bool:
    reached = [node]
    for one in reached:  # grows meanwhile
        following = {link.to_node for socket in one.outputs for link in socket.links}
        if any("Output" in each.bl_idname or not each.outputs for each in following):
            return True
        reached += following.difference(reached)
    return False


def _shader_trees(scene: Any) -> set[Any]:
    """Return those of the world, and of the materials on objects that are rendered."""
    objects = [one for layer in scene.view_layers if layer.use for one in layer.objects]
    hidden = {one for some in bpy.data.collections if some.hide_render for one in some.all_objects}
    owners, instanced = {scene.world}, set()
    for one in objects:  # grows meanwhile
        if one.hide_render or one in hidden:
            continue
        owners.update(slot.material for slot in one.material_slots)
        if (collection := one.instance_collection) is not None and collection not in instanced:
            instanced.add(collection)
            objects += collection.all_objects
    has_nodes = bpy.app.version >= (5, 0, 0)  # they can no longer be switched off
    return {one.node_tree for one in owners if one and (has_nodes or one.use_nodes)} - {None}


def _picture(node: Any, frame: int) -> str:
    """Return the file that a node shows in a frame, or at the nearest end of its time."""
    user = getattr(node, "image_user", node)
    count = max(1, user.frame_duration)
    position = frame - user.frame_start
    position = position % count if user.use_cyclic else min(max(0, position), count - 1)
    number = position + 1 + user.frame_offset
    path: str = bpy.path.abspath(node.image.filepath, library=node.image.library)
    stem, ending = os.path.splitext(path)
    return os.path.normpath(_NUMBER.sub(lambda old: f"{number:0{len(old[0])}d}", stem) + ending)

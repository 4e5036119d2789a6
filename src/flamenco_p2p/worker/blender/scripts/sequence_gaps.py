"""Runs inside Blender: say which picture of a sequence a frame lacks. Blender does not."""

# A scene's paths may be anything, and `Path` refuses some.
# ruff: noqa: PTH110, PTH122

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import bpy

_NUMBER = re.compile(r"\d+(?=[^\d/\\]*$)")


@contextmanager
def reported(scene: Any) -> Iterator[None]:
    """Print the missing pictures of the frames that are rendered in this context."""

    def look(*_: Any) -> None:
        frame = scene.frame_current
        paths = {_picture(node, frame) for node in _sequence_nodes(scene)}
        for strip in _image_strips(scene):
            if strip.frame_final_start <= frame < strip.frame_final_end and (
                element := strip.strip_elem_from_frame(frame)
            ):
                folder = bpy.path.abspath(strip.directory, library=scene.library)
                paths.add(os.path.normpath(f"{folder}/{element.filename}"))
        for path in paths:
            if not os.path.exists(path):
                sys.stdout.write(f"A sequence lacks the picture {path}\n")
                sys.stdout.flush()

    handlers = bpy.app.handlers.render_pre
    if any(_sequence_nodes(scene)) or _image_strips(scene):
        handlers.append(look)
    try:
        yield
    finally:
        if look in handlers:
            handlers.remove(look)


def _image_strips(scene: Any) -> list[Any]:
    """Return the strips outside of meta strips that show sequences."""
    editor: Any = scene.sequence_editor if scene.render.use_sequencer else None
    muted = {at for at, one in enumerate(getattr(editor, "channels", ())) if one.mute}
    strips = editor.strips if hasattr(editor, "strips") else getattr(editor, "sequences", ())
    return [
        one
        for one in strips
        if one.type == "IMAGE" and len(one.elements) > 1
        if not (one.mute or one.channel in muted or one.use_multiview)
    ]


def _sequence_nodes(scene: Any) -> Iterator[Any]:
    """Yield the nodes that show a sequence, except where keyframes or drivers may choose in it."""
    if hasattr(scene, "compositing_node_group"):  # since Blender 5
        first = scene.compositing_node_group
    else:
        first = scene.node_tree if scene.use_nodes else None
    trees = [first] if first is not None and scene.render.use_compositing else []
    for tree in trees:  # grows meanwhile
        for node in tree.nodes:
            if node.mute or not any(socket.is_linked for socket in node.outputs):
                continue
            if node.bl_idname == "CompositorNodeImage" and tree.animation_data is None:
                if node.image is not None and node.image.source == "SEQUENCE":
                    yield node
            elif (group := getattr(node, "node_tree", None)) is not None and group not in trees:
                trees.append(group)


def _picture(node: Any, frame: int) -> str:
    """Return the file that a node shows in a frame, or at the nearest end of its time."""
    count = max(1, node.frame_duration)
    position = frame - node.frame_start
    position = position % count if node.use_cyclic else min(max(0, position), count - 1)
    number = position + 1 + node.frame_offset
    path: str = bpy.path.abspath(node.image.filepath, library=node.image.library)
    stem, ending = os.path.splitext(path)
    return os.path.normpath(_NUMBER.sub(lambda old: f"{number:0{len(old[0])}d}", stem) + ending)

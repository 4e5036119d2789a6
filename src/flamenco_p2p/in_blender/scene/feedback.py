"""Find the image sequences from which the compositor reads what it has saved in earlier frames."""

# A scene's paths may be anything, and `Path` refuses some.
# ruff: noqa: PTH122

from __future__ import annotations

import os
import re
from typing import Any, NamedTuple

import bpy

from . import compositor
from .saved_files import node_files, node_path

_LAST_NUMBER_IN_NAME = re.compile(r"\d+(?=[^\d/\\]*$)")


class Feedback(NamedTuple):
    image: Any
    node: Any  # the File Output node that saves the sequence; None for the scene's own output
    number: int  # among the node's files


def find_feedback(scene: Any) -> list[Feedback]:
    """Call this while the output paths are still those of the file."""
    nodes = list(compositor.nodes(scene))
    images = {node.image for node in nodes if _reads_earlier_picture(scene, node)}
    if not images:
        return []
    outputs: list[tuple[str, Any, int]] = [(scene.render.filepath, None, 0)]
    for node in (one for one in nodes if one.bl_idname == "CompositorNodeOutputFile"):
        files = node_files(node, node_path(node))
        outputs += [(file.stem, node, number) for number, file in enumerate(files)]
    return [
        Feedback(image, node, number)
        for image in images
        for path, node, number in outputs
        if _is_same_sequence(os.path.splitext(image.filepath)[0], path)
    ]


def picture_number(node: Any, frame: int) -> int:
    """Return which picture a node shows in a frame, or at the nearest end of its time."""
    user = getattr(node, "image_user", node)
    count = max(1, user.frame_duration)
    position = frame - user.frame_start
    position = position % count if user.use_cyclic else min(max(0, position), count - 1)
    return int(position + 1 + user.frame_offset)


def picture_path(image: Any, number: int) -> str:
    stem, extension = os.path.splitext(bpy.path.abspath(image.filepath, library=image.library))
    stem = _LAST_NUMBER_IN_NAME.sub(lambda digits: f"{number:0{len(digits[0])}d}", stem)
    return str(os.path.normpath(stem + extension))


def _reads_earlier_picture(scene: Any, node: Any) -> bool:
    image = node.image if node.bl_idname == "CompositorNodeImage" else None
    if image is None or image.source != "SEQUENCE" or image.library:
        return False
    frames = range(scene.frame_start, scene.frame_end + 1)
    is_used = any(socket.is_linked for socket in node.outputs)
    return is_used and any(frames[0] <= picture_number(node, one) < one for one in frames)


def _is_same_sequence(read: str, saved: str) -> bool:
    """In a job's copy, an absolute input path has moved below a folder, but an output has not."""
    read, saved = (
        os.path.normcase(os.path.normpath(bpy.path.abspath(path).replace("\\", "/") + "#"))
        for path in (read, saved)
    )
    read, saved = (path.replace(":", "").rstrip("#0123456789") for path in (read, saved))
    return read == saved or read.endswith(os.sep + saved.lstrip(os.sep))

"""Runs inside Blender: save the files of File Output nodes in the job's output folder.

This is for jobs whose files the farm copies, because only files in that folder are delivered.
Unless the job names a place for it, the artist's `//passes/` becomes the folder `passes` next to
the frames; file names stay. If the script cannot change a node, the node saves to its own folder,
and the log reports it.
"""

from __future__ import annotations

import os
import re
import runpy
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import bpy

escape_braces = runpy.run_path(str(Path(__file__).with_name("scene_settings.py")))["escape_braces"]
_names = (
    runpy.run_path(str(Path(__file__).parents[3] / "rules/files/windows_names.py"))
    if os.name == "nt"
    else {}
)
valid_path = _names.get("template_with_stand_ins", str)


def redirect_file_outputs(outputs: str, node_folders: str = "") -> None:
    """Redirect the File Output nodes of every file rendered from now on.

    `outputs`: the folder for all results. After a frame, the nodes have the artist's folders again,
    so that the next call can redirect them to another one. `node_folders`: folders below `outputs`
    by the paths that nodes have, written as the query of a URL.
    """
    root = _forward_slashes(escape_braces(outputs))
    places = dict(parse_qsl(node_folders))
    folders: list[tuple[Any, str, str]] = []  # node, name and value of the property

    def move(scene: Any, *_: Any) -> None:
        frames = _forward_slashes(os.path.dirname(scene.render.filepath))  # noqa: PTH120 -- may begin with //
        frame_folder = frames if _is_inside(frames, root) else root
        taken: set[str] = set()
        for node in _file_output_nodes(scene):
            name = "directory" if hasattr(node, "directory") else "base_path"
            folders.append((node, name, getattr(node, name)))
            try:
                _redirect_node(node, root, frame_folder, taken, places.get(getattr(node, name), ""))
                for owner, key in _parts_of_names(node):
                    if (valid := valid_path(text := _forward_slashes(getattr(owner, key)))) != text:
                        folders.append((owner, key, getattr(owner, key)))
                        setattr(owner, key, valid)
            except (
                AttributeError,
                TypeError,
            ) as error:  # in a Blender that is newer than this script
                sys.stdout.write(
                    f"The files of the node “{node.name}” are not delivered: {error}\n"
                )

    def restore(*_: Any) -> None:
        while folders:
            setattr(*folders.pop())

    # Before that, scripts and arguments may still change the scene, its nodes and its path.
    _replace_handler(bpy.app.handlers.render_init, move)
    _replace_handler(bpy.app.handlers.render_complete, restore)
    _replace_handler(bpy.app.handlers.render_cancel, restore)


def _replace_handler(handlers: list[Any], function: Any) -> None:
    """Add a handler in place of the one from an earlier call."""
    handlers[:] = [
        one for one in handlers if getattr(one, "__qualname__", "") != function.__qualname__
    ]
    function.forgets_frames = True  # for frame_server: frames do not depend on earlier ones
    handlers.append(bpy.app.handlers.persistent(function))


def _file_output_nodes(first: Any) -> Iterator[Any]:
    """Yield the nodes of all scenes, those of the first scene first, as they keep their folders."""
    scenes = (getattr(scene, "node_tree", None) for scene in (first, *bpy.data.scenes))
    own = getattr(first, "compositing_node_group", None)  # since 5.0
    for tree in (own, *scenes, *bpy.data.node_groups):
        for node in () if tree is None else tree.nodes:
            if node.bl_idname == "CompositorNodeOutputFile" and not node.mute:
                yield node


def _parts_of_names(node: Any) -> list[tuple[Any, str]]:
    """Return the properties of which a node makes the names of its files, with their owners."""
    if hasattr(node, "directory"):
        return [(node, "file_name")]  # Blender makes the names of items valid, on all systems
    is_one_file = node.format.file_format == "OPEN_EXR_MULTILAYER"
    return [] if is_one_file else [(slot, "path") for slot in node.file_slots]


def _redirect_node(node: Any, root: str, frame_folder: str, taken: set[str], place: str) -> None:
    is_new = hasattr(node, "directory")  # since 5.0
    folder, name = _forward_slashes(node.directory if is_new else node.base_path), ""
    if is_new:
        name = node.file_name
        parts = [item.name for item in node.file_output_items]
    else:
        parts = [slot.path for slot in node.file_slots]
    if node.format.file_format == "OPEN_EXR_MULTILAYER":
        parts = [""]  # one file for all
        if not is_new:
            folder, _, name = folder.rpartition("/")
    if _is_inside(folder, root):
        return
    folder_names = [
        part for part in folder.split("/") if part.strip(". ") and not part.endswith(":")
    ]
    target = preferred = f"{frame_folder}/{folder_names[-1] if folder_names else 'passes'}"
    if place:
        target = root if place == "." else f"{root}/{place}"
    number = 1
    while taken & (files := {f"{target}/{name}{part}".lower() for part in parts}) and not place:
        number += 1
        target = f"{preferred} {number}"
    taken |= files
    target = root + valid_path(target[len(root) :])
    if is_new:
        node.directory = f"{target}/"
    else:
        node.base_path = f"{target}/{valid_path(name)}"


def _forward_slashes(path: str) -> str:
    return re.sub(r"[/\\]+", "/", path)


def _is_inside(path: str, folder: str) -> bool:
    return f"{path}/".startswith(f"{folder}/")

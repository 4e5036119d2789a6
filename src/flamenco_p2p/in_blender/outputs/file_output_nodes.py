"""Let File Output nodes save into a task's output folder."""

from __future__ import annotations

import re
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import suppress
from typing import Any

import bpy

from ..console import print_lines
from ..protocol import lines
from ..scene import compositor
from .paths import resolve, valid_path


class Nodes:
    """Redirects the File Output nodes of all scenes into the job's output folder.

    Unless the job names a place for it, the artist's `//passes/` becomes the folder `passes` next
    to the frames; file names stay. A node that cannot be changed keeps its folder, with a warning.

    `root`: the folder for all results; "": nodes keep their folders. `places`: folders below it, by
    the paths that nodes have. `subfolder`: is added to each folder. `saved`: the paths that are in
    the file; scripts have set the others.
    """

    def __init__(
        self, root: str, places: Mapping[str, str], subfolder: str, saved: Container[str]
    ) -> None:
        self._root, self._places, self._subfolder, self._saved = root, places, subfolder, saved
        self._changes: dict[tuple[Any, str], tuple[str, str]] = {}  # the artist's value, and ours
        self._taken: dict[Any, set[str]] = {}

    def redirect(self, scene: Any, frame_folder: str, place_of: Callable[[str], str]) -> None:
        """Redirect the nodes whose paths are new. `place_of`: for the paths of scripts."""
        for node in _file_output_nodes(scene) if self._root or self._subfolder else ():
            try:
                key = _path_property(node)
                if getattr(node, key) != self._changes.get((node, key), (None, None))[1]:
                    self._set(node, key, self._new_path(node, frame_folder, place_of))
                for owner, key in _parts_of_names(node):
                    text = _forward_slashes(getattr(owner, key))
                    if (valid := valid_path(resolve(text, node))) != text:
                        self._set(owner, key, valid)
            except (AttributeError, TypeError) as error:  # in a Blender that is newer than this
                print_lines(lines.node_not_delivered(f"“{node.name}”", str(error)))

    def keep_for_next_frame(self, scene: Any, path_of: Callable[[str], str]) -> None:
        """Put new paths below the root in the artist's terms, so that they outlast the task."""
        for node in _file_output_nodes(scene) if self._root else ():
            key = _path_property(node)
            path = getattr(node, key, "")
            is_new = path != self._changes.get((node, key), (None, None))[1]
            if is_new and self._is_in_root(path):
                self._changes[node, key] = path_of(path), path

    def restore(self, scene: Any) -> None:
        """Give the nodes the artist's paths again. Scripts may have deleted some meanwhile."""
        for node in _file_output_nodes(scene, also_muted=True) if self._changes else ():
            with suppress(AttributeError):  # it is reported
                for owner, key in ((node, _path_property(node)), *_parts_of_names(node)):
                    own, ours = self._changes.get((owner, key), (None, None))
                    if getattr(owner, key) == ours:
                        setattr(owner, key, own)
        self._changes.clear()
        self._taken.clear()

    def _is_in_root(self, path: str) -> bool:
        return f"{_forward_slashes(path)}/".startswith(f"{_forward_slashes(self._root)}/")

    def _set(self, owner: Any, key: str, value: str) -> None:
        own = getattr(owner, key)
        if self._root and own.startswith(self._root):  # a script has made it of ours
            own = self._changes.get((owner, key), (own,))[0]
        self._changes[owner, key] = own, value
        setattr(owner, key, value)

    def _new_path(self, node: Any, frame_folder: str, place_of: Callable[[str], str]) -> str:
        own: str = getattr(node, _path_property(node))
        if self._root and self._is_in_root(own):
            return own
        folder, name = resolve(own, node), ""
        if not hasattr(node, "directory") and node.format.file_format == "OPEN_EXR_MULTILAYER":
            name = _forward_slashes(folder).rpartition("/")[2]
            folder = folder.removesuffix(name)
        if place := self._root and self._places.get(own):
            folder = self._root + valid_path("/" if place == "." else f"/{place}/")
        elif self._root and own in self._saved:
            folder = self._beside_frames(node, folder, name, frame_folder)
        else:
            folder = place_of(folder if folder.endswith(("/", "\\")) else f"{folder}/")
        return f"{folder}{self._subfolder and self._subfolder + '/'}{valid_path(name)}"

    def _beside_frames(self, node: Any, folder: str, name: str, frame_folder: str) -> str:
        """Return a folder with the last name of the node's own, where no other node's files are."""
        if node.format.file_format == "OPEN_EXR_MULTILAYER":
            parts = [getattr(node, "file_name", name)]  # one file for all
        elif hasattr(node, "directory"):
            parts = [node.file_name + item.name for item in node.file_output_items]
        else:
            parts = [slot.path for slot in node.file_slots]
        names = _forward_slashes(folder).split("/")
        names = [one for one in names if one.strip(". ") and not one.endswith(":")]
        target = preferred = f"{frame_folder}/{names[-1] if names else 'passes'}"
        taken = {file for other, files in self._taken.items() if other != node for file in files}
        number = 1
        while taken & (files := {f"{target}/{part}".lower() for part in parts}):
            number += 1
            target = f"{preferred} {number}"
        self._taken[node] = files
        return f"{self._root}{valid_path(target[len(self._root) :])}/"


def paths_of_nodes(scene: Any) -> set[str]:
    nodes = _file_output_nodes(scene, also_muted=True)
    return {getattr(node, _path_property(node), "") for node in nodes}


def _path_property(node: Any) -> str:
    return "directory" if hasattr(node, "directory") else "base_path"  # since 5.0, and before


def _file_output_nodes(first: Any, *, also_muted: bool = False) -> Iterator[Any]:
    """Yield the nodes of all scenes, those of the first scene first, as they keep their folders."""
    scenes = (getattr(scene, "node_tree", None) for scene in (first, *bpy.data.scenes))
    for tree in (*compositor.trees(first), *scenes, *bpy.data.node_groups):
        for node in () if tree is None else tree.nodes:
            if node.bl_idname == "CompositorNodeOutputFile" and (also_muted or not node.mute):
                yield node


def _parts_of_names(node: Any) -> list[tuple[Any, str]]:
    """Return the properties of which a node makes the names of its files, with their owners."""
    if hasattr(node, "directory"):
        return [(node, "file_name")]  # Blender makes the names of items valid, on all systems
    is_one_file = node.format.file_format == "OPEN_EXR_MULTILAYER"
    return [] if is_one_file else [(slot, "path") for slot in node.file_slots]


def _forward_slashes(path: str) -> str:
    return re.sub(r"[/\\]+", "/", path)

"""Let File Output nodes save into a task's output folder."""

from __future__ import annotations

import re
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import bpy

from ...common.protocol import lines
from ..console import print_lines
from ..scene import compositor
from ..scene.saved_files import has_file_name, node_files, path_names_file, path_property
from .paths import folder_names, resolve, valid_path


class _Change(NamedTuple):
    """A change records the artist's value of a property, and the value that replaces it."""

    original: str
    redirected: str


class Nodes:
    """This class redirects the File Output nodes of all scenes into the job's output folder.

    Unless the job names a place for it, the artist's `//passes/` becomes the folder `passes` next
    to the frames; file names stay. A node that cannot be changed keeps its folder, with a warning.

    `root` is the folder for all results; if it is "", nodes keep their folders. `places` maps the
    paths of nodes to folders below the root. `subfolder` is added to each folder. `saved` holds the
    paths that are in the file; scripts have set the others.
    """

    def __init__(
        self, root: str, places: Mapping[str, str], subfolder: str, saved: Container[str]
    ) -> None:
        self._root = root
        self._places = places
        self._subfolder = subfolder
        self._saved = saved
        self._changes: dict[tuple[Any, str], _Change] = {}  # by owner and name of the property
        self._taken: dict[Any, set[str]] = {}  # the files of each node, in lower case

    def redirect(self, scene: Any, frame_folder: str, place_of: Callable[[str], str]) -> None:
        """Redirect the nodes whose paths are new. `place_of` maps the paths that scripts set."""
        if not (self._root or self._subfolder):
            return
        for node in file_output_nodes(scene):
            try:
                key = path_property(node)
                if not self._is_redirected(node, key, getattr(node, key)):
                    self._set(node, key, self._new_path(node, frame_folder, place_of))
                for owner, key in parts_of_names(node):
                    text = _forward_slashes(getattr(owner, key))
                    if (valid := valid_path(resolve(text, node))) != text:
                        self._set(owner, key, valid)
            except (AttributeError, TypeError) as error:  # Blender is newer than this code
                print_lines(lines.node_not_delivered(f"“{node.name}”", str(error)))

    def keep_for_next_frame(self, scene: Any, path_of: Callable[[str], str]) -> None:
        """Put new paths below the root in the artist's terms, so that they outlast the task."""
        if not self._root:
            return
        for node in file_output_nodes(scene):
            key = path_property(node)
            path = getattr(node, key, "")
            if not self._is_redirected(node, key, path) and self._is_in_root(path):
                self._changes[node, key] = _Change(path_of(path), path)

    def restore(self, scene: Any) -> None:
        """Give the nodes the artist's paths again. Scripts may have deleted some meanwhile."""
        nodes = file_output_nodes(scene, also_muted=True) if self._changes else ()
        for node in nodes:
            with suppress(AttributeError):  # `redirect` has reported the node
                for owner, key in ((node, path_property(node)), *parts_of_names(node)):
                    if self._is_redirected(owner, key, getattr(owner, key)):
                        setattr(owner, key, self._changes[owner, key].original)
        self._changes.clear()
        self._taken.clear()

    def _is_redirected(self, owner: Any, key: str, value: str) -> bool:
        """Return whether a property's value is still the one that it was redirected to."""
        change = self._changes.get((owner, key))
        return change is not None and change.redirected == value

    def _is_in_root(self, path: str) -> bool:
        return f"{_forward_slashes(path)}/".startswith(f"{_forward_slashes(self._root)}/")

    def _set(self, owner: Any, key: str, value: str) -> None:
        """Set a property, and remember the artist's value for `restore`."""
        original = getattr(owner, key)
        is_derived = self._root and original.startswith(self._root)  # a script made it of ours
        if is_derived and (owner, key) in self._changes:
            original = self._changes[owner, key].original
        self._changes[owner, key] = _Change(original, value)
        setattr(owner, key, value)

    def _new_path(self, node: Any, frame_folder: str, place_of: Callable[[str], str]) -> str:
        """Return the path to which a node is redirected.

        Before 5.0, the path of a multilayer EXR also holds the name of the file.
        """
        original: str = getattr(node, path_property(node))
        if self._root and self._is_in_root(original):
            return original
        folder = resolve(original, node)
        name = ""
        if path_names_file(node):
            name = _forward_slashes(folder).rpartition("/")[2]
            folder = folder.removesuffix(name)
        if self._root and (place := self._places.get(original)):
            folder = self._root + valid_path("/" if place == "." else f"/{place}/")
        elif self._root and original in self._saved:
            folder = self._beside_frames(node, folder, name, frame_folder)
        else:
            folder = place_of(folder if folder.endswith(("/", "\\")) else f"{folder}/")
        if self._subfolder:
            folder += f"{self._subfolder}/"
        return folder + valid_path(name)

    def _beside_frames(self, node: Any, folder: str, name: str, frame_folder: str) -> str:
        """Return a folder with the last name of the node's own, where no other node's files are."""
        file_names = [file.stem for file in node_files(node, name)]
        names = folder_names(_forward_slashes(folder))
        target = preferred = f"{frame_folder}/{names[-1] if names else 'passes'}"
        taken = {file for other, files in self._taken.items() if other != node for file in files}
        number = 1
        while taken & (files := {f"{target}/{file_name}".lower() for file_name in file_names}):
            number += 1
            target = f"{preferred} {number}"
        self._taken[node] = files
        return f"{self._root}{valid_path(target[len(self._root) :])}/"


def paths_of_nodes(scene: Any) -> set[str]:
    """Return the present paths of all File Output nodes, including muted ones."""
    nodes = file_output_nodes(scene, also_muted=True)
    return {getattr(node, path_property(node), "") for node in nodes}


def file_output_nodes(first_scene: Any, *, also_muted: bool = False) -> Iterator[Any]:
    """Yield the nodes of all scenes, those of the first scene first, as they keep their folders."""
    scene_trees = (getattr(scene, "node_tree", None) for scene in (first_scene, *bpy.data.scenes))
    for tree in (*compositor.trees(first_scene), *scene_trees, *bpy.data.node_groups):
        if tree is None:
            continue
        for node in tree.nodes:
            if node.bl_idname == "CompositorNodeOutputFile" and (also_muted or not node.mute):
                yield node


def parts_of_names(node: Any) -> list[tuple[Any, str]]:
    """Return the properties of which a node makes the names of its files, with their owners."""
    if has_file_name(node):
        return [(node, "file_name")]  # Blender makes the names of items valid, on all systems
    return [] if path_names_file(node) else [(slot, "path") for slot in node.file_slots]


def _forward_slashes(path: str) -> str:
    return re.sub(r"[/\\]+", "/", path)

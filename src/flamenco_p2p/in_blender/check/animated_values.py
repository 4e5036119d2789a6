"""Observe what keyframes and drivers set in each frame: a witness beside the frame's key."""

from __future__ import annotations

from array import array
from collections import defaultdict
from collections.abc import Iterable
from typing import Any, NamedTuple

import bpy

from ..scene.animation import animated_paths


class Channel(NamedTuple):
    """An animated property, by the name that people know its data-block by."""

    owner: str
    path: str

    def __str__(self) -> str:
        return f"{self.path} of “{self.owner}”"


class AnimatedValues:
    """Remembers a hash of each animated value, for the frames of one open file."""

    def __init__(self) -> None:
        self._paths: dict[Any, list[str]] = {}  # by data-block
        self._channels: list[Channel] = []
        self._hashes: dict[int, dict[object, array[int]]] = defaultdict(dict)  # by view layer

    def record(self, frame: int, graph: Any, blocks: Iterable[Any]) -> None:
        """Read the values from a graph that is evaluated in a frame. `blocks`: all that it uses."""
        if graph.scene not in self._paths:
            self._find_channels(blocks)
        hashes = array("q")
        for block, paths in self._paths.items():
            evaluated = block.evaluated_get(graph)
            if evaluated.is_evaluated:
                hashes.extend(_hash_of(evaluated, path) for path in paths)
            else:  # this view layer does not use it
                hashes.extend([0] * len(paths))
        self._hashes[frame][graph.scene, graph.view_layer.name] = hashes

    def differing(self, frame: int, other: int) -> set[Channel]:
        """Return the properties that have other values in two frames."""
        theirs = self._hashes[other]
        return {
            channel
            for layer, hashes in self._hashes[frame].items()
            if hashes != theirs.get(layer, hashes)
            for channel, a, b in zip(self._channels, hashes, theirs[layer], strict=False)
            if a != b
        }

    def _find_channels(self, blocks: Iterable[Any]) -> None:
        blocks = list(blocks)
        owners = {getattr(block, "node_tree", None): block for block in blocks}
        for block in blocks:
            is_animated = getattr(block, "animation_data", None) is not None
            if block in self._paths or not (is_animated or isinstance(block, bpy.types.Scene)):
                continue
            self._paths[block] = sorted(animated_paths(block))
            owner = owners.get(block, block) if block.is_embedded_data else block
            self._channels += (Channel(owner.name, path) for path in self._paths[block])


def _hash_of(block: Any, path: str) -> int:
    try:
        value = block.path_resolve(path)
        return hash(tuple(value) if hasattr(value, "__len__") else value)
    except (TypeError, ValueError):  # the property is gone, or is none that Blender animates
        return 0

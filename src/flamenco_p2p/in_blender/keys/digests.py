"""The digests of a dependency graph's data-blocks, each read again only after it has changed."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Callable
from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from .dump import active_dump
from .dump_texts import Title
from .objects import add_data, add_object
from .readers import READERS
from .reading import Reading, Walk
from .survey import Survey

_Add = Callable[[Reading, Any], None]
_Part = tuple[int, _Add]  # the address of a data-block, and the function that reads it


class Digests:
    """Follows one graph from moment to moment. Data-blocks are known by their addresses.

    A reading is dropped unless each moment uses it, as Blender neither evaluates nor reports hidden
    objects, and uses the addresses of freed geometry again.
    """

    def __init__(self, graph: Any, survey: Survey) -> None:
        self._dump = active_dump()
        if self._dump:
            self._dump.begin_layer(graph)
        self.walk = Walk(graph, survey, READERS, dump=self._dump)
        self.numbered_by = ""  # in the present moment
        self._earlier: dict[_Part, Reading] = {}
        self._readings: dict[_Part, Reading] = {}
        self._digests: dict[_Part, bytes] = {}
        self._data_of: dict[int, set[int]] = defaultdict(set)  # by the object that has made it

    def note_evaluation(self) -> None:
        """Begin a new moment. This must follow each evaluation of the graph."""
        changed = set()
        for update in self.walk.graph.updates:
            address = update.id.as_pointer()
            changed.add(address)
            if update.is_updated_geometry:
                changed |= self._data_of[address]
        self._earlier = {
            (address, add): reading
            for (address, add), reading in self._readings.items()
            if reading.is_lasting and address not in changed
        }
        self._readings = {}
        self._digests.clear()
        self._data_of.clear()
        self.numbered_by = ""
        if self._dump:
            self._dump.begin_moment()

    def note_settings(self, **values: object) -> None:
        """Tell a dump of the scene's settings that count for the key beside the digests."""
        if self._dump:
            for name, value in values.items():
                self._dump.add_value(name, value)

    def of_reading(self, reading: Reading, title: Title | None = None) -> bytes:
        """Return the digest of a reading together with all data-blocks that it leads to.

        `title`: of its data-block in a dump, unless that is the scene.
        """
        if self._dump and reading.notes:
            self._dump.add_notes(reading.notes, title)
        parts = [reading.digest(), *map(self._of_block, reading.blocks)]
        if reading.numbered_by:
            self.numbered_by = self.numbered_by or reading.numbered_by
            parts.append(b"%d" % (frame := self.walk.graph.scene.frame_current))
            if self._dump:
                self._dump.add_value(f"frame number for {reading.numbered_by}", frame, title)
        return hashlib.sha256(b"".join(parts)).digest()

    def of_object(self, obj: Any) -> bytes:
        """Return the digest of an object's own settings."""
        return self._remembered(obj.as_pointer(), add_object, obj)

    def of_data(self, shown: Any, maker: Any, add: _Add = add_data) -> bytes:
        """Return the digest of the data that an object shows, which may be a temporary instance."""
        address = shown.data.as_pointer()
        self._data_of[maker.as_pointer()].add(address)
        if self._dump:  # the title is remembered by the address
            self._dump.title(address, shown.data, maker)
        return self._remembered(address, add, shown)

    def _of_block(self, block: Any) -> bytes:
        if isinstance(block, bpy.types.Scene):  # each rendered scene has a pass of its own
            is_own = block.original == self.walk.graph.scene
            return b"own scene" if is_own else ascii(block.name).encode()
        if not block.is_evaluated:
            block = block.evaluated_get(self.walk.graph)
            if not block.is_evaluated and getattr(block, "animation_data", None):
                raise NoKeys(f"the animation of “{block.name}”")
        if isinstance(block, bpy.types.Object):
            return self._of_target(block)
        return self._remembered(block.as_pointer(), Reading.add_struct, block)

    def _of_target(self, obj: Any) -> bytes:
        """Return what counts of an object that a setting points at: its place, and its lens."""
        lens = self.of_data(obj, obj) if obj.type == "CAMERA" else b""
        if self._dump:
            self._dump.add_target(obj)
        return repr(obj.matrix_world).encode() + lens

    def _remembered(self, address: int, add: _Add, owner: Any) -> bytes:
        part = address, add
        title = self._dump.title(address, owner) if self._dump else None
        if part not in self._digests:
            self._digests[part] = b"itself"  # for data-blocks that lead back to this one
            if (reading := self._earlier.get(part)) is None:
                reading = Reading(self.walk)
                add(reading, owner)
            self._readings[part] = reading
            self._digests[part] = self.of_reading(reading, title)
        if self._dump and title:
            self._dump.name_digest(self._digests[part], title)
        return self._digests[part]

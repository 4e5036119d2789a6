"""Walk through the properties of one data-block, and add them to a digest."""

from __future__ import annotations

import hashlib
from array import array
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass, field
from typing import Any

import bpy

from .files import file_digest, path_of
from .plans import Plan, plan_for
from .survey import Survey


@dataclass
class Walk:
    """What all readings of one dependency graph share.

    `readers`: by the name of a type, the function that adds what its plain properties do not tell.
    """

    graph: Any
    survey: Survey
    readers: Mapping[str, Callable[[Reading, Any], None]]
    plans: dict[type, Plan] = field(default_factory=dict)


class Reading:
    """The digest of a data-block. Those that it points at are only listed, as they change apart."""

    def __init__(self, walk: Walk) -> None:
        self.walk = walk
        self.blocks: list[Any] = []
        self.numbered_by = ""
        self.is_lasting = True  # it is valid until Blender reports a change of the data-block
        self._hash = hashlib.sha256()
        self._seen: dict[tuple[int, type], int] = {}

    def digest(self) -> bytes:
        return self._hash.digest()

    def add(self, *values: object) -> None:
        """Add values whose `repr` is exact, as that of numbers, vectors and matrices is."""
        self._hash.update(ascii(values).encode())

    def add_bytes(self, data: Any) -> None:
        self.add(len(data))
        self._hash.update(data)

    def add_frame_number(self, reason: str) -> None:
        """Let the time count, for something that may read it after the evaluation."""
        self.numbered_by = self.numbered_by or reason

    def present_frames(self) -> list[int]:
        """Return the frame's number. With time stretching there are two, and engines use both."""
        self.is_lasting = False
        scene = self.walk.graph.scene_eval
        return list(dict.fromkeys((scene.frame_current, int(scene.frame_current_final))))

    def add_columns(self, items: Any, *names: str) -> None:
        """Add properties of all items of a long collection, as far as this Blender has them."""
        count = len(items)
        self.add(count)
        definitions = items[0].bl_rna.properties if count else {}
        for definition in filter(None, map(definitions.get, names)):
            name = definition.identifier
            if definition.type in ("FLOAT", "INT", "BOOLEAN"):
                self.add_bytes(_column(items, definition))
            else:
                self.add([getattr(item, name) for item in items])

    def add_value(self, value: Any) -> None:
        """Add the value of any property."""
        if isinstance(value, bpy.types.bpy_struct):
            self.add_pointer(value)
        elif isinstance(value, (set, frozenset)):
            self.add(sorted(value))
        elif isinstance(value, (str, bytes)) or not hasattr(value, "__len__"):
            self.add(value)
        else:
            self.add(len(value))
            for item in value:
                self.add_value(item)

    def add_pointer(self, target: Any) -> None:
        """Add a part of this data-block, or list another one."""
        if target is None:
            self.add(None)
        elif isinstance(target, bpy.types.ID) and not target.is_embedded_data:
            self.add("block")
            self.blocks.append(target)
        else:
            self.add_struct(target)

    def add_struct(self, owner: Any, without: Container[str] = ()) -> None:
        """Add all properties that count. A part that was met before counts by its position.

        `without`: plain properties and pointers that do not count here.
        """
        kind = type(owner)
        identity = owner.as_pointer(), kind
        if identity in self._seen:
            self.add(self._seen[identity])
            return
        self._seen[identity] = len(self._seen)
        if (plan := self.walk.plans.get(kind)) is None:
            plan = self.walk.plans[kind] = plan_for(owner)
        for name in plan.lineage:
            if reader := self.walk.readers.get(name):
                reader(self, owner)
        self.add(
            plan.lineage[0],
            [getattr(owner, name) for name in plan.plain if name not in without],
            [getattr(owner, name)[:] for name in plan.arrays],
            [sorted(getattr(owner, name)) for name in plan.sets],
            [file_digest(path_of(owner, getattr(owner, name))) for name in plan.files],
        )
        for name in plan.pointers:
            self.add_pointer(None if name in without else getattr(owner, name))
        for name in plan.collections:
            self.add(name)
            for item in getattr(owner, name):
                self.add_pointer(item)


def _column(items: Any, definition: Any) -> Any:
    """Return a property's values for all items. Blender is only quick if the types agree."""
    length = len(items) * max(1, definition.array_length)
    if definition.type == "BOOLEAN":
        switches = bytearray(length)
        try:
            items.foreach_get(definition.identifier, memoryview(switches).cast("?"))
        except TypeError:  # they are stored as bits or characters
            items.foreach_get(definition.identifier, switches)
        return switches
    of_integers = "I" if definition.subtype == "UNSIGNED" else "i"
    values = array("f" if definition.type == "FLOAT" else of_integers, [0]) * length
    items.foreach_get(definition.identifier, values)
    return values

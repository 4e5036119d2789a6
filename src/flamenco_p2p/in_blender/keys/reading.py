"""Walk through the properties of one data-block, and add them to a digest."""

from __future__ import annotations

import hashlib
from array import array
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass, field
from functools import cache
from itertools import chain
from typing import Any

import bpy

from .dump import Dump
from .dump_notes import TYPE
from .files import content_or_path
from .plans import Plan, plan_for
from .survey import Survey


@dataclass
class Walk:
    """What all readings of one dependency graph share.

    `readers`: by the name of a type, the function that adds what its plain properties do not tell.
    `dump`: it gets all that the readings add, if somebody has asked for that.
    """

    graph: Any
    survey: Survey
    readers: Mapping[str, Callable[[Reading, Any], None]]
    plans: dict[type, Plan] = field(default_factory=dict)
    dump: Dump | None = None


class Reading:
    """The digest of a data-block. Those that it points at are only listed, as they change apart.

    `notes` get all that the digest gets. Labels and the arguments `name` only count for them.
    """

    def __init__(self, walk: Walk) -> None:
        self.walk = walk
        self.blocks: list[Any] = []
        self.numbered_by = ""
        self.is_lasting = True  # it is valid until Blender reports a change of the data-block
        self.notes = walk.dump.new_notes() if walk.dump else None
        self._hash = hashlib.sha256()
        self._seen: dict[tuple[int, type], int] = {}

    def digest(self) -> bytes:
        return self._hash.digest()

    def add(self, *values: object) -> None:
        """Add values whose `repr` is exact, as that of numbers, vectors and matrices is."""
        self._hash.update(ascii(values).encode())
        if self.notes:
            self.notes.add(values[0] if len(values) == 1 else values)

    def add_bytes(self, data: Any) -> None:
        self._digest_bytes(data)
        if self.notes:
            self.notes.add_bytes(data)

    def label(self, obj: Any, parent: Any = None) -> None:
        """Say that the next values belong to an object, or to a parent's instances of it.

        With None, they belong to the reading's own data-block again.
        """
        if self.notes:
            self.notes.label(obj, parent)

    def add_place(self, packed: bytes, matrix: Any) -> None:
        """Add the bytes of a place, which a dump shows by its matrix."""
        self._digest_bytes(packed)
        if self.notes:
            self.notes.add_place(packed, matrix)

    def add_order(self, value: int | str) -> None:
        """Add a position or a separator. It tells people nothing, so it has no line in a dump."""
        self._hash.update(ascii((value,)).encode())
        if self.notes:
            self.notes.order.update(ascii(value).encode())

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
        self._digest(count)
        if self.notes:
            self.notes.add_column(items, "count", count)
        definitions = items[0].bl_rna.properties if count else {}
        for definition in filter(None, map(definitions.get, names)):
            name = definition.identifier
            if definition.type in ("FLOAT", "INT", "BOOLEAN"):
                self._digest_bytes(values := _column(items, definition))
            else:
                self._digest(values := [getattr(item, name) for item in items])
            if self.notes:
                self.notes.add_column(items, name, values)

    def add_value(self, value: Any, name: str = "") -> None:
        """Add the value of any property."""
        if isinstance(value, bpy.types.bpy_struct):
            self.add_pointer(value, name)
        elif isinstance(value, (set, frozenset)):
            self._add_named(sorted(value), name)
        elif isinstance(value, (str, bytes)) or not hasattr(value, "__len__"):
            self._add_named(value, name)
        else:
            self.add_order(len(value))
            for item in value:
                self.add_value(item, name)

    def add_pointer(self, target: Any, name: str = "") -> None:
        """Add a part of this data-block, or list another one."""
        if target is None:
            self._add_named(None, name)
        elif isinstance(target, bpy.types.ID) and not target.is_embedded_data:
            self._digest("block")
            self.blocks.append(target)
            if self.notes:
                self.notes.add_block(target, name)
        else:
            self.add_struct(target, name=name)

    def add_struct(self, owner: Any, without: Container[str] = (), name: str = "") -> None:
        """Add all properties that count. A part that was met before counts by its position.

        `without`: plain properties and pointers that do not count here.
        """
        kind = type(owner)
        identity = owner.as_pointer(), kind
        if identity in self._seen:
            self.add_order(self._seen[identity])
            if self.notes:
                self.notes.add_earlier_part(self._seen[identity], name)
            return
        self._seen[identity] = len(self._seen)
        if (plan := self.walk.plans.get(kind)) is None:
            plan = self.walk.plans[kind] = plan_for(owner)
        if self.notes:
            self.notes.enter(owner, name)
        self._add_properties(owner, plan, without)
        if self.notes:
            self.notes.leave()

    def _add_properties(self, owner: Any, plan: Plan, without: Container[str]) -> None:
        for name in plan.lineage:
            if reader := self.walk.readers.get(name):
                reader(self, owner)
        values = (
            [getattr(owner, name) for name in plan.plain if name not in without],
            [getattr(owner, name)[:] for name in plan.arrays],
            [sorted(getattr(owner, name)) for name in plan.sets],
            [content_or_path(owner, getattr(owner, name)) for name in plan.files],
        )
        self._digest(plan.lineage[0], *values)
        if self.notes:
            plain = [name for name in plan.plain if name not in without]
            names = TYPE, *plain, *plan.arrays, *plan.sets, *plan.files
            self.notes.add_all(zip(names, chain(plan.lineage[:1], *values), strict=True))
        for name in plan.pointers:
            self.add_pointer(None if name in without else getattr(owner, name), name)
        for name in plan.collections:
            self.add_order(name)
            for item in getattr(owner, name):
                self.add_pointer(item, _singular(name))

    def _add_named(self, value: object, name: str) -> None:
        self._hash.update(ascii((value,)).encode())
        if self.notes:
            self.notes.add(value, name)

    def _digest(self, *values: object) -> None:
        """Add values to the digest alone. The caller must give them to the notes."""
        self._hash.update(ascii(values).encode())

    def _digest_bytes(self, data: Any) -> None:
        self._hash.update(b"(%d,)" % len(data))
        self._hash.update(data)


@cache
def _singular(name: str) -> str:
    return f"{name.removesuffix('ies')}y" if name.endswith("ies") else name.removesuffix("s")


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

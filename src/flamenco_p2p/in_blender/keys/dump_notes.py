"""Note what one reading adds to its digest, each value with its place in the data-block.

Readers need not name their values: a value without a name gets that of the function that adds it.
"""

from __future__ import annotations

import hashlib
import inspect
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Any

import bpy

from .dump_texts import (
    Text,
    Title,
    digest_text,
    part_text,
    place_texts,
    quoted,
    title_of,
    value_text,
)

Place = tuple[str, ...]

TYPE = "(type)"  # the name of the line that has the type of a part

_DIGEST_BYTES = 32
_MOST_VALUES = 8  # at one place; more become a digest
_OWN_MODULES = (__name__, f"{__package__}.reading")
# The names of these functions would say too little.
_TOPICS = {
    "add_image": "content",
    "add_object": "names and material slots",
    "add_packed_file": "content",
    "add_shown_frame": "shown picture",
    "_add_look": "data",
    "_add_material": "name",
    "_add_modifier": "modifiers",
    "_add_settings": "engine and colour configuration",
    "finished_digest": "finishing",
    "rendered_digest": "camera",
}
# Artists know these arrays by other names.
_COLUMNS = {
    ("position", "vector"): "shape",
    ("position", "count"): "number of points",
    ("MeshPolygon", "count"): "number of faces",
}
# The values of these functions and properties usually change along with more telling ones.
_MINOR_READERS = ("add_attributes", "add_object", "_add_look")
_MINOR_NAMES = (TYPE, "angle_x", "angle_y", "texspace_location", "texspace_size")
_MINOR_COLUMNS = ("count", "loop_start", "undeformed_co")


class Values:
    """The values at one place, such as the locations of all instances of an object."""

    def __init__(self) -> None:
        self._first: list[Text] = []
        self._count = 0
        self._are_equal = True
        self._hash = hashlib.sha256()

    def add(self, text: Text) -> None:
        self._count += 1
        self._hash.update(f"{text.words}\n".encode())
        if self._count <= _MOST_VALUES:
            self._first.append(text)
        self._are_equal &= text == self._first[0]

    def text(self) -> Text:
        if self._are_equal:
            return self._first[0]
        is_minor = all(one.is_minor for one in self._first)
        if self._count > _MOST_VALUES:
            words = f"{self._count} values {digest_text(self._hash.digest()).words}"
            return Text(words, is_digest=True, is_minor=is_minor)
        words = "; ".join(one.words for one in self._first)
        return Text(words, any(one.is_digest for one in self._first), is_minor)


class Notes:
    """The values of a reading by their places. `order` covers all that they do not tell.

    A place has no title unless it is outside the reading's own data-block.
    `titles`: the data-blocks that have been read, by their digests.
    """

    def __init__(self, titles: Mapping[bytes, Title]) -> None:
        self.values: dict[tuple[Title | None, Place], Values] = defaultdict(Values)
        self.order = hashlib.sha256()
        self._titles = titles
        self._title: Title | None = None
        self._places: list[Place] = [()]  # of the parts that are being read
        self._entered: list[Place] = []
        self._counts: Counter[tuple[Place, str]] = Counter()

    def label(self, obj: Any, parent: Any) -> None:
        self._title = title_of(parent or obj) if obj else None
        self._places = [(f"instances of {quoted(obj.name)}",) if parent else ()]

    def enter(self, part: Any, noun: str) -> None:
        place = self._places[-1]
        if not isinstance(part, bpy.types.ID):
            step = part_text(part, noun)
            self._counts[place, step] += 1
            count = self._counts[place, step]
            place = (*place, step if count == 1 else f"{step} ({count})")
        self._places.append(place)
        self._entered.append(place)

    def leave(self) -> None:
        self._places.pop()

    def add(self, value: Any, name: str = "") -> None:
        self._note(self._named_blocks(value) or value_text(value), name)

    def add_all(self, values: Iterable[tuple[str, Any]]) -> None:
        for name, value in values:
            self._note(value_text(value), name)

    def add_bytes(self, data: Any) -> None:
        self._note(self._named_blocks(data) or digest_text(data), "")

    def add_block(self, block: Any, name: str) -> None:
        self._note(Text(title_of(block).words), name)

    def add_earlier_part(self, position: int, name: str) -> None:
        self._note(Text(" > ".join(self._entered[position]) or "itself"), name)

    def add_column(self, items: Any, name: str, values: Any) -> None:
        """`values`: their count, a list of them, or their bytes."""
        owner = getattr(items, "data", None)
        if isinstance(owner, bpy.types.Attribute):
            array, step = owner.name, part_text(owner, "attribute")
        elif len(items):
            array, step = items[0].bl_rna.identifier, items[0].bl_rna.name.lower()
        else:
            array, step = "", _topic(_reader())
        text = value_text(values) if isinstance(values, (int, list)) else digest_text(values)
        if plain_name := _COLUMNS.get((array, name)):
            self._note(text, plain_name)
        else:  # Blender hides the attributes whose names begin with a dot
            is_minor = array.startswith(".") or name in _MINOR_COLUMNS
            self._note(text._replace(is_minor=is_minor), step, name)

    def add_place(self, exact: bytes, matrix: Any) -> None:
        self.order.update(exact)
        for name, text in place_texts(matrix).items():
            self._note(text, name)

    def _note(self, text: Text, *steps: str) -> None:
        reader = "" if steps[-1] else _reader()
        if reader in _MINOR_READERS or steps[-1] in _MINOR_NAMES:
            text = text._replace(is_minor=True)
        place = self._title, (*self._places[-1], *steps[:-1], steps[-1] or _topic(reader))
        self.values[place].add(text)
        self.order.update(ascii(place).encode())

    def _named_blocks(self, data: Any) -> Text | None:
        """Name the data-blocks whose digests these are. Their own lines tell how they change."""
        if not isinstance(data, bytes) or data[:_DIGEST_BYTES] not in self._titles:
            return None
        parts = [data[at : at + _DIGEST_BYTES] for at in range(0, len(data), _DIGEST_BYTES)]
        if not all(part in self._titles for part in parts):
            return None
        return Text(", ".join(self._titles[part].words for part in parts))


def _reader() -> str:
    """Return the name of the function that adds a value now."""
    call = inspect.currentframe()
    while call and (call.f_globals["__name__"] in _OWN_MODULES or "<" in call.f_code.co_name):
        call = call.f_back
    return call.f_code.co_name if call else "value"


def _topic(reader: str) -> str:
    """Name the values of a function: `_add_layer_flags` adds "layer flags"."""
    return _TOPICS.get(reader) or reader.lstrip("_").removeprefix("add_").replace("_", " ")

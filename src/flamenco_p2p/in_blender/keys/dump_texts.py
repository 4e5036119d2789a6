"""Write values, data-blocks and their parts as short texts for a dump of a key's inputs."""

from __future__ import annotations

import hashlib
import json
import math
from array import array
from typing import Any, NamedTuple

import bpy

_DIGITS = 12  # of a digest
_MOST_CHARACTERS = 200
_FLOAT_DIGITS = range(6, 10)


class Text(NamedTuple):
    """A value as people read it. See `InputLine`."""

    words: str
    is_digest: bool = False
    is_minor: bool = False


class Title(NamedTuple):
    """A data-block as people read it."""

    kind: str
    words: str


def digest_text(data: Any) -> Text:
    return Text(f"<{hashlib.sha256(data).hexdigest()[:_DIGITS]}>", is_digest=True)


def value_text(value: Any) -> Text:
    """Return a text that differs for each value. A long one is replaced by its digest."""
    words = _words(value)
    if len(words) > _MOST_CHARACTERS:
        return digest_text(words.encode())
    return Text(words, is_digest=_has_bytes(value))


def quoted(text: str) -> str:
    """Return a text in quotes, on one line, also if it is no valid Unicode."""
    return json.dumps(text, ensure_ascii=False).encode(errors="backslashreplace").decode()


def title_of(block: Any) -> Title:
    kind = _base_type(block, below="ID")
    return Title(kind.identifier, f"{kind.name} {quoted(block.original.name_full)}")


def title_of_data(data: Any, maker: Any) -> Title:
    """Name an object's data as the file does, since the results of modifiers have no own names."""
    kind, own = _base_type(data, below="ID"), maker.original.data or data
    is_shared = own.users > 1 and not maker.modifiers
    owner = "" if is_shared or own.name == maker.name else f" of {quoted(maker.name)}"
    return Title(kind.identifier, f"{kind.name} {quoted(own.name_full)}{owner}")


def part_text(part: Any, noun: str) -> str:
    """Name a part of a data-block. `noun`: the property that leads to it, if that is known."""
    if isinstance(part, bpy.types.NodeLink):  # its position changes with each new link
        return f"link to {quoted(part.to_socket.name)} of {quoted(part.to_node.name)}"
    noun = noun or _base_type(part).name.lower()
    name = getattr(part, "name", "")
    # The name of some parts is a setting, such as that of a colour space.
    definition = part.bl_rna.properties.get("name")
    is_named = name and definition and definition.type == "STRING"
    return f"{noun} {quoted(name)}" if is_named else noun


def place_texts(matrix: Any) -> dict[str, Text]:
    """Return a place as Blender's panels show it, and so rounded."""
    location, rotation, scale = matrix.decompose()
    degrees = map(math.degrees, rotation.to_euler())
    return {
        "location": _rounded(location),
        "rotation": _rounded(degrees, "°"),
        "scale": _rounded(scale),
    }


def _rounded(numbers: Any, unit: str = "") -> Text:
    return Text(f"({', '.join(f'{round(one, 4) + 0.0:.7g}{unit}' for one in numbers)})")


def _base_type(owner: Any, below: str = "") -> Any:
    """Return the most general type: a light stays one if it becomes a sun."""
    struct = owner.bl_rna
    while struct.base and struct.base.identifier != below:
        struct = struct.base
    return struct


def _has_bytes(value: Any) -> bool:
    is_list = isinstance(value, (list, tuple))
    return any(map(_has_bytes, value)) if is_list else isinstance(value, bytes)


def _words(value: Any) -> str:
    if isinstance(value, str):
        return quoted(value)
    if isinstance(value, bytes):
        return digest_text(value).words
    if isinstance(value, float):
        return _number(value)
    if isinstance(value, (list, tuple)) or type(value).__name__ in ("Vector", "Matrix", "Color"):
        return f"({', '.join(map(_words, value))})"
    return ascii(value)


def _number(value: float) -> str:
    """Return the fewest digits that give this value in Blender's single precision."""
    for digits in _FLOAT_DIGITS:
        short = float(f"{value:.{digits}g}")
        if array("f", [short])[0] == value:
            return repr(short)
    return repr(value)

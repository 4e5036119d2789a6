"""Find what a scene has that `judged_settings.txt` does not list.

The ranges of an image rest on knowing all that a scene can do, and each Blender adds to that.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import bpy

_ANY = "*"
RENDER_SETTINGS = (
    "RenderSettings",
    "ViewLayer",
    "CyclesRenderSettings",
    "CyclesCurveRenderSettings",
    "CyclesRenderLayerSettings",
)
FULLY_LISTED = (4, 5)  # for older Blenders, the list has only the `RENDER_SETTINGS`
_BLENDERS_MODULES = ("bpy.types", "bpy_types", "_bpy_types", "cycles.properties")


class Unjudged(NamedTuple):
    """Names a property of `owner`, or its type, that the list lacks.

    `is_used`: the property is not at its default. `what`: describes it for people.
    """

    owner: Any
    name: str
    is_used: bool
    what: str

    @property
    def words(self) -> str:
        return f"the unknown {self.what} in “{self.owner.id_data.name}”"


class Gaps(NamedTuple):
    """Holds what may be unjudged in a type, with the listed values of each enum and menu."""

    defaults: dict[str, object]  # of the properties that are not listed
    enums: dict[str, set[str]]
    sockets: dict[str, tuple[object, set[str] | None]]  # with their defaults; None: not listed
    parts: dict[str, Any]  # the properties that lead to further settings, with their types


class Judged:
    """Reads the list, and finds how this Blender differs from it.

    It is a context manager, as it adds node trees to the file, which it removes at the end.
    """

    def __init__(self) -> None:
        self.words: dict[str, dict[str, set[str]]] = {}
        self._gaps: dict[type, Gaps | None] = {}
        # New nodes share these trees, as removing a tree takes long in a large file.
        self._trees: dict[str, Any] = {}
        text = Path(__file__).with_suffix(".txt").read_text("utf-8")
        words: dict[str, set[str]] = {}  # of the present type
        for word in re.sub("#.*", "", text).split():
            if word.endswith(":"):
                words = self.words.setdefault(word[:-1], defaultdict(set))
            else:
                name, _, values = word.partition("=")
                words[name].update(values.split("|"))

    def __enter__(self) -> Judged:
        return self

    def __exit__(self, *_: object) -> None:
        if self._trees:
            bpy.data.batch_remove(list(self._trees.values()))

    def find(self, blocks: Iterable[Any]) -> Iterator[Unjudged]:
        """Yield what is not listed of data-blocks and their parts."""
        is_listed = bpy.app.version >= FULLY_LISTED
        for block in blocks:
            if is_listed or isinstance(block, bpy.types.Scene):
                yield from self._find_in(block, is_listed=is_listed)

    def _find_in(self, block: Any, *, is_listed: bool) -> Iterator[Unjudged]:
        """Yield what is not listed of one data-block. `is_listed`: see `FULLY_LISTED`."""
        seen = {block}
        waiting = [(block, "")]
        while waiting:
            owner, expected = waiting.pop()
            if (kind := type(owner)) not in self._gaps:
                is_judged = kind.__module__ in _BLENDERS_MODULES and self.matters(owner.bl_rna)
                self._gaps[kind] = self.gaps_of(owner) if is_judged else None
            if (gaps := self._gaps[kind]) is None:
                continue
            name = kind.__name__
            if is_listed and name != expected and name not in self.words:
                yield Unjudged(owner, "", is_used=True, what=f"type {name}")
            has_gaps = gaps.defaults or gaps.enums or gaps.sockets
            if has_gaps and (is_listed or name in RENDER_SETTINGS):
                yield from _unjudged(owner, gaps)
            for path, definition in gaps.parts.items():
                found = getattr(owner, path)
                for part in found if definition.type == "COLLECTION" else (found,):
                    is_other_block = not getattr(part, "is_embedded_data", True)
                    if not (part is None or is_other_block or part in seen):
                        seen.add(part)
                        waiting.append((part, definition.fixed_type.identifier))

    def matters(self, struct: Any) -> bool:
        """Return whether a type may affect a render: neither it nor a base is listed with `*`."""
        return not any(_ANY in self.words.get(name, ()) for name in _lineage(struct))

    def gaps_of(self, owner: Any) -> Gaps:
        """Return the gaps of a type, given as its class or as an instance."""
        struct = owner.bl_rna
        gaps = Gaps({}, {}, {}, {})
        kind = getattr(bpy.types, struct.identifier, None)
        words = {}
        for base in _lineage(struct):
            words.update(self.words.get(base, {}))
        node = self._new_node(owner)  # only a new node shows the sockets, and the true defaults
        for definition in struct.properties:
            name = definition.identifier
            leads_on = definition.type == "POINTER" and definition.is_readonly
            leads_on |= definition.type == "COLLECTION" and "ID" not in _lineage(
                definition.fixed_type
            )
            if definition.is_runtime and hasattr(kind, name) and not name.startswith("cycles"):
                continue  # only its add-on's handlers, drivers or engine can read this property
            if leads_on and self.matters(definition.fixed_type):
                gaps.parts[name] = definition
            if name not in words and (
                definition.type == "COLLECTION" or not definition.is_readonly
            ):
                gaps.defaults[name] = _value(node, name) if node else _default(definition)
            elif (
                definition.type == "ENUM" and not definition.is_readonly and _ANY not in words[name]
            ):
                values = {*map(as_word, definition.enum_items_static.keys())}
                if not (values and values <= words[name]):  # some are only known at runtime
                    gaps.enums[name] = words[name]
        for word, socket in sockets(node).items() if node else ():
            listed = words.get(word, words.get(word[0] + _ANY))
            if listed is None or (socket.type == "MENU" and _ANY not in listed):
                gaps.sockets[word] = _value(socket, "default_value"), listed
        return gaps

    def _new_node(self, owner: Any) -> Any:
        """Return a node of the same type as it is added; None if `owner` is no node."""
        if isinstance(owner, bpy.types.Node) and bpy.app.version >= FULLY_LISTED:
            if (kind := owner.id_data.bl_idname) not in self._trees:
                self._trees[kind] = bpy.data.node_groups.new("", kind)
            with suppress(RuntimeError):  # it cannot be added to a group
                return self._trees[kind].nodes.new(owner.bl_idname)
        return None


def _unjudged(owner: Any, gaps: Gaps) -> Iterator[Unjudged]:
    """Yield the gaps of a type as one instance has them, each with whether it is used."""
    kind = type(owner).__name__
    for name, default in gaps.defaults.items():
        yield Unjudged(owner, name, _value(owner, name) != default, f"setting {kind}.{name}")
    for name, listed in gaps.enums.items():
        value = _value(owner, name)
        for choice in value if isinstance(value, set) else [value]:
            is_new = bool(choice) and as_word(choice) not in listed
            yield Unjudged(owner, name, is_new, f"value {choice} of {kind}.{name}")
    for word, socket in sockets(owner).items() if gaps.sockets else ():
        if word in gaps.sockets:
            default, menu = gaps.sockets[word]
            value = _value(socket, "default_value")
            if menu is None:
                is_used = socket.is_linked or value != default
                what = f"socket {socket.name} of {kind}"
            else:
                is_used = bool(value) and as_word(value) not in menu
                what = f"value {value} of {kind}"
            yield Unjudged(socket, "default_value", is_used, what)


def sockets(node: Any) -> dict[str, Any]:
    """Return the sockets of a node by their words."""
    real = (socket for socket in (*node.inputs, *node.outputs) if socket.identifier != "__extend__")
    return {
        (">" if socket.is_output else "<") + as_word(socket.identifier): socket for socket in real
    }


def as_word(name: str) -> str:
    """Return a name as the list spells it, without the signs that have a meaning there."""
    return re.sub(r"[\s#:=|]", "_", name)


def _lineage(struct: Any) -> list[str]:
    """Return the names of a type's bases, and at last its own."""
    return [*_lineage(struct.base), struct.identifier] if struct else []


def _value(owner: Any, name: str) -> Any:
    """Return a property's value for comparisons; that of a vector or matrix as a flat list."""
    value: Any = getattr(owner, name, None)
    if isinstance(value, (str, set)) or not hasattr(value, "__len__"):
        return value
    return [item for row in value for item in (row if hasattr(row, "__len__") else [row])]


def _default(definition: Any) -> object:
    """Return a property's default, in the form of `_value`."""
    if getattr(definition, "is_array", False) or definition.type == "COLLECTION":
        return list(getattr(definition, "default_array", ()))
    return (
        definition.default_flag if definition.is_enum_flag else getattr(definition, "default", None)
    )


def used_blocks(scene: Any) -> Iterator[Any]:
    """Yield the data-blocks of a scene, without the footage that only the viewport shows."""
    uses = defaultdict(list)
    for block, users in bpy.data.user_map().items():
        is_footage = isinstance(block, (bpy.types.Image, bpy.types.MovieClip))
        for user in users:
            is_empty = isinstance(user, bpy.types.Object) and user.type == "EMPTY"
            is_reference = is_empty or isinstance(user, bpy.types.Camera)
            if not (is_footage and is_reference) or getattr(block, "animation_data", None):
                uses[user].append(block)
    seen = {scene}
    waiting = [scene]
    while waiting:
        block = waiting.pop()
        yield block
        waiting += (used for used in uses[block] if used not in seen)
        seen.update(uses[block])

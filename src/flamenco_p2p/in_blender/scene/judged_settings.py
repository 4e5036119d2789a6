"""Find what a scene has that `judged_settings.txt` does not list.

Holds and ranges rest on knowing all that a scene can do, and each Blender adds to that.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import bpy

ANY = "*"
RENDER_SETTINGS = (
    *("RenderSettings", "ViewLayer", "CyclesRenderSettings", "CyclesCurveRenderSettings"),
    "CyclesRenderLayerSettings",
)
FULLY_LISTED = (4, 5)  # of older Blenders, only the `RENDER_SETTINGS` are
_OF_BLENDER = ("bpy.types", "bpy_types", "_bpy_types", "cycles.properties")  # classes' modules


class Unjudged(NamedTuple):
    """A property of `owner`, or its type. `is_used`: it is not at its default."""

    owner: Any
    name: str
    is_used: bool
    what: str

    @property
    def words(self) -> str:
        return f"the unknown {self.what} in “{self.owner.id_data.name}”"


class Gaps(NamedTuple):
    """What may be unjudged in a type, with the values that are listed of each enum and menu."""

    defaults: dict[str, object]  # of the properties that are not listed
    enums: dict[str, set[str]]
    sockets: dict[str, tuple[object, set[str] | None]]  # with their defaults; None: not listed
    parts: dict[str, Any]  # the properties that lead to further settings, with their types


class Judged:
    """The list, and how this Blender differs from it."""

    def __init__(self) -> None:
        self.words: dict[str, dict[str, set[str]]] = {}
        self._gaps: dict[type, Gaps | None] = {}
        self._trees: dict[str, Any] = {}  # for new nodes; to remove one takes long in a large file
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
        seen, waiting = {block}, [(block, "")]
        while waiting:
            owner, expected = waiting.pop()
            if (kind := type(owner)) not in self._gaps:
                is_judged = kind.__module__ in _OF_BLENDER and self.matters(owner.bl_rna)
                self._gaps[kind] = self.gaps_of(owner) if is_judged else None
            if (gaps := self._gaps[kind]) is None:
                continue
            name = kind.__name__
            if is_listed and name != expected and name not in self.words:
                yield Unjudged(owner, "", is_used=True, what=f"type {name}")
            if any(gaps[:3]) and (is_listed or name in RENDER_SETTINGS):
                yield from _unjudged(owner, gaps)
            for path, one in gaps.parts.items():
                found = getattr(owner, path)
                for part in found if one.type == "COLLECTION" else (found,):
                    is_other_block = not getattr(part, "is_embedded_data", True)
                    if not (part is None or is_other_block or part in seen):
                        seen.add(part)
                        waiting.append((part, one.fixed_type.identifier))

    def matters(self, struct: Any) -> bool:
        return not any(ANY in self.words.get(one, ()) for one in _lineage(struct))

    def gaps_of(self, owner: Any) -> Gaps:
        """Return the gaps of a type, given as its class or as an instance."""
        struct, gaps = owner.bl_rna, Gaps({}, {}, {}, {})
        kind = getattr(bpy.types, struct.identifier, None)
        words = {k: v for one in _lineage(struct) for k, v in self.words.get(one, {}).items()}
        node = self._new_node(owner)  # only it shows the sockets, and the true defaults
        for one in struct.properties:
            name, leads_on = one.identifier, one.type == "POINTER" and one.is_readonly
            leads_on |= one.type == "COLLECTION" and "ID" not in _lineage(one.fixed_type)
            if one.is_runtime and hasattr(kind, name) and not name.startswith("cycles"):
                continue  # an add-on's; only its handlers, drivers or engine can read it
            if leads_on and self.matters(one.fixed_type):
                gaps.parts[name] = one
            if name not in words and (one.type == "COLLECTION" or not one.is_readonly):
                gaps.defaults[name] = _value(node, name) if node else _default(one)
            elif one.type == "ENUM" and not one.is_readonly and ANY not in words[name]:
                values = {*map(as_word, one.enum_items_static.keys())}
                if not (values and values <= words[name]):  # some are only known at runtime
                    gaps.enums[name] = words[name]
        for word, socket in sockets(node).items() if node else ():
            listed = words.get(word, words.get(word[0] + ANY))
            if listed is None or (socket.type == "MENU" and ANY not in listed):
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
    kind = type(owner).__name__
    for name, default in gaps.defaults.items():
        yield Unjudged(owner, name, _value(owner, name) != default, f"setting {kind}.{name}")
    for name, listed in gaps.enums.items():
        value = _value(owner, name)
        for one in value if isinstance(value, set) else [value]:
            is_new = bool(one) and as_word(one) not in listed
            yield Unjudged(owner, name, is_new, f"value {one} of {kind}.{name}")
    for word, socket in sockets(owner).items() if gaps.sockets else ():
        if word in gaps.sockets:
            (default, menu), value = gaps.sockets[word], _value(socket, "default_value")
            is_used, what = socket.is_linked or value != default, f"socket {socket.name} of {kind}"
            if menu is not None:
                is_used, what = (
                    bool(value) and as_word(value) not in menu,
                    f"value {value} of {kind}",
                )
            yield Unjudged(socket, "default_value", is_used, what)


def sockets(node: Any) -> dict[str, Any]:
    """Return the sockets of a node by their words."""
    real = (one for one in (*node.inputs, *node.outputs) if one.identifier != "__extend__")
    return {"<>"[one.is_output] + as_word(one.identifier): one for one in real}


def as_word(name: str) -> str:
    return re.sub(r"[\s#:=|]", "_", name)


def _lineage(struct: Any) -> list[str]:
    """Return the names of a type's bases, and at last its own."""
    return [*_lineage(struct.base), struct.identifier] if struct else []


def _value(owner: Any, name: str) -> Any:
    value: Any = getattr(owner, name, None)
    if isinstance(value, (str, set)) or not hasattr(value, "__len__"):
        return value
    return [each for one in value for each in (one if hasattr(one, "__len__") else [one])]


def _default(one: Any) -> object:
    if getattr(one, "is_array", False) or one.type == "COLLECTION":
        return list(getattr(one, "default_array", ()))
    return one.default_flag if one.is_enum_flag else getattr(one, "default", None)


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
    seen, waiting = {scene}, [scene]
    while waiting:
        yield (block := waiting.pop())
        waiting += (one for one in uses[block] if one not in seen)
        seen.update(uses[block])

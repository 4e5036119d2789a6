"""Dump all that goes into a frame's key as lines of text. If keys differ, so do their dumps."""

from __future__ import annotations

import hashlib
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import bpy

from ...common.protocol.frame_inputs import ORDER, InputLine
from .dump_notes import Notes, Place, Values
from .dump_texts import Text, Title, digest_text, quoted, title_of, title_of_data, value_text

_SCENE = Title("Scene", "Scene")  # its name does not count
_active: list[Dump | None] = []


@contextmanager
def dumping(lines: list[InputLine]) -> Iterator[None]:
    """Add to a list the inputs of the key that `make_keys` makes meanwhile, for a single frame."""
    _active.append(dump := Dump())
    try:
        yield
    finally:
        _active.pop()
    lines += dump.lines()


@contextmanager
def not_dumping() -> Iterator[None]:
    """Leave out keys that are only made to be compared."""
    _active.append(None)
    try:
        yield
    finally:
        _active.pop()


def active_dump() -> Dump | None:
    return _active[-1] if _active else None


class Dump:
    """Collects the notes of all readings, for each moment of each view layer."""

    def __init__(self) -> None:
        self._moments: list[tuple[str, dict[tuple[Title, Place], Values]]] = []
        self._layers: list[str] = []
        self._step = 0
        self._order = hashlib.sha256()
        self._by_digest: dict[bytes, Title] = {}
        self._by_address: dict[int, Title] = {}
        self._counts: Counter[Title] = Counter()

    def begin_layer(self, graph: Any) -> None:
        is_own = graph.scene == bpy.context.scene
        scene = "" if is_own else f" of {title_of(graph.scene).words}"
        self._layers.append(f"view layer {quoted(graph.view_layer.name)}{scene}")
        self._step = 0

    def begin_moment(self) -> None:
        if self._step and not self._moments[-1][1]:  # a cut has made Blender evaluate it again
            return
        layer = self._layers[-1:] if self._layers[1:] else []
        step = [f"motion step {self._step}"] if self._step else []
        self._moments.append((", ".join(layer + step), defaultdict(Values)))
        self._order.update(b"moment %d" % self._step)
        self._step += 1
        self._by_address.clear()
        self._counts.clear()

    def new_notes(self) -> Notes:
        return Notes(self._by_digest)

    def title(self, address: int, block: Any, maker: Any = None) -> Title:
        """Name a data-block. `maker`: the object that shows it, or whose modifiers have made it."""
        if address not in self._by_address:
            title = title_of(block) if maker is None else title_of_data(block, maker)
            self._counts[title] += 1
            if (count := self._counts[title]) > 1:
                title = Title(title.kind, f"{title.words} ({count})")
            self._by_address[address] = title
        return self._by_address[address]

    def name_digest(self, digest: bytes, title: Title) -> None:
        """Let the next reading that adds this digest show the title instead."""
        self._by_digest[digest] = title

    def add_notes(self, notes: Notes, title: Title | None) -> None:
        self._order.update(notes.order.digest())
        for (other, place), values in notes.values.items():
            self._moments[-1][1][other or title or _SCENE, place].add(values.text())

    def add_value(self, name: str, value: object, title: Title | None = None) -> None:
        """Add something that counts for the key beside the readings."""
        self._order.update(name.encode())
        self._moments[-1][1][title or _SCENE, (name,)].add(value_text(value))

    def add_target(self, obj: Any) -> None:
        """Add the place of an object that a setting points at."""
        notes = self.new_notes()
        notes.add_place(repr(obj.matrix_world).encode(), obj.matrix_world)
        self.add_notes(notes, title_of(obj))

    def lines(self) -> list[InputLine]:
        """Return them sorted. Further moments only have lines for the values that differ there."""
        first: dict[tuple[Title, Place], Text] = {}
        lines = []
        titles = {title for _, values in self._moments for title, _ in values}
        for when, values in self._moments:
            used = {title for title, _ in values}
            texts = {at: one.text() for at, one in values.items()}
            texts |= {(title, ("in use",)): value_text(title in used) for title in titles}
            for (title, place), text in texts.items():
                if (title, place) not in first:
                    first[title, place] = text
                    lines.append(InputLine(title.kind, title.words, place, "", *text))
                elif text != first[title, place]:
                    lines.append(InputLine(title.kind, title.words, place, when, *text))
        order = InputLine(ORDER, ORDER, (), "", *digest_text(self._order.digest()))
        return [*sorted(lines), order]

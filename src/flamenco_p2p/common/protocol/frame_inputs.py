"""All that goes into a frame's key, as lines that people can read and compare."""

from __future__ import annotations

from typing import NamedTuple

STEP = " > "
ORDER = "Order"  # the kind of the last line: the order of all inputs, and the unrounded places


class InputLine(NamedTuple):
    """One input of a key. Long arrays and files have a digest as their value."""

    kind: str  # Blender's identifier for the type of the data-block, such as NodeTree
    block: str  # its kind and its name
    place: tuple[str, ...]  # the way from the data-block to the value
    when: str  # a further view layer or moment, in which the value is not that of the first
    value: str
    is_digest: bool
    is_minor: bool  # it usually follows from another line, which tells people more

    def __str__(self) -> str:
        when = f" [{self.when}]" if self.when else ""
        return f"{STEP.join((self.block, *self.place))}{when} = {self.value}"

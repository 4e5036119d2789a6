"""Move the pixels of a render pass between Blender and Python."""

from __future__ import annotations

from array import array
from typing import Any


class Pixels(array):  # type: ignore[type-arg]
    """Holds the values of a pass, row by row from the bottom, as not every Blender has NumPy."""

    per_item = 1

    def __len__(self) -> int:
        """Return the number of values; of pixels, while a Blender that counts those asks."""
        return super().__len__() // self.per_item


def transfer(render_pass: Any, function: str, pixels: Pixels) -> None:
    """Call `foreach_get` or `foreach_set` of a pass, whether Blender counts values or pixels."""
    try:
        getattr(render_pass.rect, function)(pixels)
    except TypeError:
        pixels.per_item = render_pass.channels
        getattr(render_pass.rect, function)(pixels)
        pixels.per_item = 1

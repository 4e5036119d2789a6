"""Compare pictures, with the noise that graphics cards add."""

from __future__ import annotations

import json
from array import array
from pathlib import Path

import bpy

from ..console import print_lines
from ..protocol import lines
from .conversion import flattened

# Graphics cards add up samples in any order. The limits are relative to white, or a brighter value.
_LARGEST_NOISE = 0.02
_MEAN_NOISE = 0.0005


def pixels(path: Path | str) -> array[float]:
    """Return the values of a picture; none if it has layers. Not every Blender has NumPy."""
    image = bpy.data.images.load(str(path))
    try:
        count = len(image.pixels)  # this reads the file
        values = array("f", bytes(0 if image.type == "MULTILAYER" else 4 * count))
        if values:
            image.pixels.foreach_get(values)
        return values
    finally:
        bpy.data.images.remove(image)


def differ_only_by_noise(first: array[float], second: array[float]) -> bool:
    """Return whether the values of two pictures are equal but for a graphics card's noise."""
    if len(first) != len(second):
        return False
    pairs = zip(first, second, strict=True)
    noise = array("f", (abs(a - b) / max(1, abs(a)) for a, b in pairs if a != b))
    return max(noise, default=0) <= _LARGEST_NOISE and sum(noise) <= _MEAN_NOISE * len(first)


def _main_pixels(path: str) -> array[float]:
    """Return the values of a picture; if it has layers, those of the layer that previews show."""
    if found := pixels(path):
        return found
    # Unpacking runs the generator to its end, where it removes its scene.
    (found,) = map(pixels, flattened([path], Path(bpy.app.tempdir, "flat.exr"), []))
    if not found:
        raise ValueError(f"{path} is no picture")
    return found


def compare(pairs_file: Path) -> None:
    """Print a line if all pairs of pictures that a JSON file lists look the same."""
    pairs = json.loads(pairs_file.read_bytes())
    if all(differ_only_by_noise(*map(_main_pixels, pair)) for pair in pairs):
        print_lines("", lines.SAME_PICTURES)

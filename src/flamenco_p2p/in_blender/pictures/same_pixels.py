"""Compare pictures, with the noise that graphics cards add."""

from __future__ import annotations

import json
from array import array
from pathlib import Path

import bpy

from ..console import print_lines
from ..protocol import lines
from ..protocol.pictures import ComparisonRequest
from .conversion import flattened
from .outliers import LARGEST_NOISE, MEAN_NOISE, Picture, differ_only_by_outliers


def pixels(path: Path | str) -> array[float]:
    """Return the values of a picture; none if it has layers."""
    return _read(path).values


def _read(path: Path | str) -> Picture:
    """Not every Blender has NumPy."""
    image = bpy.data.images.load(str(path))
    try:
        count = len(image.pixels)  # this reads the file
        values = array("f", bytes(0 if image.type == "MULTILAYER" else 4 * count))
        if values:
            image.pixels.foreach_get(values)
        return Picture(image.size[0], image.size[1], values)
    finally:
        bpy.data.images.remove(image)


def differ_only_by_noise(first: array[float], second: array[float]) -> bool:
    """Return whether the values of two pictures are equal but for a graphics card's noise."""
    if len(first) != len(second):
        return False
    pairs = zip(first, second, strict=True)
    noise = array("f", (abs(a - b) / max(1, abs(a)) for a, b in pairs if a != b))
    return max(noise, default=0) <= LARGEST_NOISE and sum(noise) <= MEAN_NOISE * len(first)


def _main_picture(path: str) -> Picture:
    """Return a picture; if it has layers, the layer that previews show."""
    if (found := _read(path)).values:
        return found
    # Unpacking runs the generator to its end, where it removes its scene.
    (found,) = map(_read, flattened([path], Path(bpy.app.tempdir, "flat.exr"), []))
    if not found.values:
        raise ValueError(f"{path} is no picture")
    return found


def compare(request_file: Path) -> None:
    """Print a line if all pairs of pictures of a `ComparisonRequest` look the same."""
    request: ComparisonRequest = json.loads(request_file.read_bytes())

    def look_the_same(first: Picture, second: Picture) -> bool:
        if request["across_devices"]:
            return differ_only_by_outliers(first, second)
        return differ_only_by_noise(first.values, second.values)

    if all(look_the_same(*map(_main_picture, pair)) for pair in request["pairs"]):
        print_lines("", lines.SAME_PICTURES)

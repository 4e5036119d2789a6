"""Read the files of pictures, and compare them with the tolerance of the check."""

from __future__ import annotations

import json
from array import array
from pathlib import Path
from typing import NamedTuple

import bpy

from ...common.check.tolerance import Picture, look_alike
from ...common.protocol import lines
from ...common.protocol.pictures import ComparisonRequest
from ..console import print_lines
from .conversion import flattened

_DITHER = 2 / 255  # Blender moves values so far when it stores them with 8 bits


class _Stored(NamedTuple):
    picture: Picture
    has_bytes: bool  # 8 bits for each value


def read_picture(path: Path | str) -> Picture:
    """Return the values that a file stores; none if it has layers."""
    return _read(path).picture


def _read(path: Path | str) -> _Stored:
    """Not every Blender has NumPy."""
    image = bpy.data.images.load(str(path))
    try:
        image.colorspace_settings.is_data = True  # else Blender makes 16 bits linear, but not 8
        count = len(image.pixels)  # this reads the file
        values = array("f", bytes(0 if image.type == "MULTILAYER" else 4 * count))
        if values:
            image.pixels.foreach_get(values)
        return _Stored(Picture(image.size[0], image.size[1], values), not image.is_float)
    finally:
        bpy.data.images.remove(image)


def _main_picture(path: str) -> _Stored:
    """Return a picture; if it has layers, the layer that previews show."""
    if (found := _read(path)).picture.values:
        return found
    # Unpacking runs the generator to its end, where it removes its scene.
    (found,) = map(_read, flattened([path], Path(bpy.app.tempdir, "flat.exr"), []))
    if not found.picture.values:
        raise ValueError(f"{path} is no picture")
    return found


def _files_look_alike(paths: tuple[str, str]) -> bool:
    """A video may keep frames that have more bits than its new ones."""
    first, second = map(_main_picture, paths)
    ours, theirs = first.picture, second.picture
    if first.has_bytes != second.has_bytes and len(ours.values) == len(theirs.values):
        pairs = zip(ours.values, theirs.values, strict=True)
        values = array("f", (a if abs(a - b) < _DITHER else b for a, b in pairs))
        theirs = theirs._replace(values=values)
    return look_alike(ours, theirs)


def compare(request_file: Path) -> None:
    """Print a line if all pairs of pictures of a `ComparisonRequest` look the same."""
    request: ComparisonRequest = json.loads(request_file.read_bytes())
    if all(map(_files_look_alike, request["pairs"])):
        print_lines("", lines.SAME_PICTURES)

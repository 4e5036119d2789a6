"""Compare the files of two frames in all their layers, passes and views."""

from __future__ import annotations

import json
import math
import re
import tempfile
from array import array
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import zip_longest
from operator import add, itemgetter, mul
from pathlib import Path
from typing import Any

import bpy

from ...common.check.tolerance import Picture, look_alike
from ...common.formats.exr_headers import Header, channels_of, has_plain_floats, headers_in
from ...common.formats.pixel_digests import EXR_MAGIC, pixel_digest
from ...common.protocol import lines
from ...common.protocol.pictures import ComparisonRequest
from ..console import print_lines, silence
from ..raw_passes.pass_file import Channel, Pass, PassFile, read_pass_file

_BYTE_STEP = 1 / 255
_DITHER = 2 * _BYTE_STEP  # Blender moves values so far when it stores them with 8 bits
_CRYPTOMATTE = re.compile(r"(Crypto\w+)\d\d")
_TIME = re.compile("Render ?Time")  # this pass differs in each render


def show_the_same(ours: Sequence[Path], theirs: Sequence[Path], *, is_exact: bool) -> bool:
    """Return whether each file shows the same as its counterpart, whatever their metadata.

    `is_exact`: one processor has rendered both. Raises `ValueError` and `OSError`.
    """
    return len(ours) == len(theirs) and all(
        pixel_digest(one) == pixel_digest(other) or _have_same_pixels(one, other, is_exact=is_exact)
        for one, other in zip(ours, theirs, strict=True)
    )


def answer(request_file: Path) -> None:
    """Print a line if all files of a `ComparisonRequest` show the same as their counterparts."""
    request: ComparisonRequest = json.loads(request_file.read_bytes())
    ours, theirs = ([*map(Path, paths)] for paths in zip(*request["pairs"], strict=True))
    if show_the_same(ours, theirs, is_exact=False):
        print_lines("", lines.SAME_PICTURES)


def _have_same_pixels(path: Path, other_path: Path, *, is_exact: bool) -> bool:
    with tempfile.TemporaryDirectory(dir=bpy.app.tempdir, ignore_cleanup_errors=True) as folder:
        ours = _pictures_in(path, Path(folder, "ours.exr"))
        theirs = _pictures_in(other_path, Path(folder, "theirs.exr"))
        return all(
            one and other and look_alike(one, _without_dither(one, other), is_exact=is_exact)
            for one, other in zip_longest(ours, theirs)
        )


def _without_dither(ours: Picture, theirs: Picture) -> Picture:
    """A video may keep frames that have more bits than its new ones."""
    if ours.step == theirs.step or len(ours.values) != len(theirs.values):
        return theirs
    pairs = zip(ours.values, theirs.values, strict=True)
    return theirs._replace(values=array("f", (a if abs(a - b) < _DITHER else b for a, b in pairs)))


def _pictures_in(path: Path, spare: Path) -> Iterator[Picture]:
    """Yield the passes of a file one by one, as all of them together may fill the memory."""
    with path.open("rb") as file:
        is_exr = file.read(len(EXR_MAGIC)) == EXR_MAGIC
        file.seek(0)
        headers = headers_in(file) if is_exr else []
    if len(headers) < 2 and not any(map(_has_layers_or_views, headers)):
        yield _single_picture(path)
    else:
        is_plain = all(map(has_plain_floats, headers))
        yield from _passes(read_pass_file(path if is_plain else _unpacked(path, spare)))


def _has_layers_or_views(header: Header) -> bool:
    return "multiView" in header or any("." in name for name in channels_of(header))


@contextmanager
def _loaded(path: Path) -> Iterator[Any]:
    try:
        image = bpy.data.images.load(str(path))
        try:
            image.colorspace_settings.is_data = True  # else Blender makes 16 bits linear, but not 8
            yield image
        finally:
            bpy.data.images.remove(image)
    except RuntimeError as error:
        raise ValueError(f"{path.name} cannot be read ({error})") from error


def _single_picture(path: Path) -> Picture:
    """Not every Blender has NumPy."""
    with _loaded(path) as image:
        if not (values := array("f", [0]) * len(image.pixels)):
            raise ValueError(f"{path.name} is no picture")
        image.pixels.foreach_get(values)
        return Picture(image.size[0], image.size[1], values, 0 if image.is_float else _BYTE_STEP)


def _unpacked(path: Path, target: Path) -> Path:
    """Save an EXR with layers or views again as plain floats, as Blender shows Python only one."""
    scene = bpy.data.scenes.new("")
    try:
        settings = scene.render.image_settings
        if hasattr(settings, "media_type"):
            settings.media_type = "MULTI_LAYER_IMAGE"
        settings.file_format, settings.color_depth = "OPEN_EXR_MULTILAYER", "32"
        settings.exr_codec = "NONE"
        scene.render.use_multiview, settings.views_format = True, "MULTIVIEW"
        with _loaded(path) as image, silence():  # the node would take the file for a frame
            image.use_multiview = True
            len(image.pixels)  # this reads the file
            image.save_render(str(target), scene=scene)
    finally:
        bpy.data.scenes.remove(scene)
    return target


def _passes(file: PassFile) -> Iterator[Picture]:
    for layer, view in sorted({(channel.layer, channel.view) for channel in file.planes}):
        mattes: dict[str, list[Pass]] = defaultdict(list)
        for one in sorted(file.passes_of(layer)):
            if Channel(layer, one.name, view, one.channels[0]) not in file.planes:
                continue  # a file without layers names its only pass after each view
            if (matte := _CRYPTOMATTE.fullmatch(one.name)) and len(one.channels) == 4:
                mattes[matte[1]].append(one)
            elif not _TIME.fullmatch(one.name):
                yield Picture(*file.size, file.pixels(layer, view, one))
        for parts in mattes.values():
            yield Picture(*file.size, _mixed(file.pixels(layer, view, one) for one in parts))


def _mixed(parts: Iterator[array[float]]) -> array[float]:
    """Return a Cryptomatte as one picture, in which each id has a shade of grey.

    A card lists the ids that cover equal shares of a pixel in any order.
    """
    total = array("f")
    for values in parts:
        for at in (0, 2):  # each pass has two ids, each before its share
            shades = map(itemgetter(0), map(math.frexp, values[at::4]))
            shares = map(mul, shades, values[at + 1 :: 4])
            total = array("f", map(add, total, shares) if total else shares)
    return total

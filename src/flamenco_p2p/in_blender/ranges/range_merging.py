"""Hand the ranges of an image to Blender, as if Cycles had rendered it.

The machine that finishes an image does this, and so does the add-on for *Render Result*. A range is
a multilayer OpenEXR file, whose name says all that is needed to merge it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import bpy

from ...common.formats.exr_headers import first_header, size_of
from ..rendering.pass_pixels import Pixels, transfer

SKETCH = "sketch"
SAMPLES = "samples"
ROWS = "rows"
_COMBINED = "Combined"
_NOISY = "Noisy Image"
BLENDER = "{}.{}".format(*bpy.app.version)

OF_FIRST_SAMPLE = frozenset(
    ("Depth", "Position", "IndexOB", "IndexMA", "Object Index", "Material Index")
)
"""Cycles does not average these passes."""

_NAME = re.compile(r"(\w+)-(\d+)-(\d+)-of-(\d+)-margin-(\d+)-blender-([\d.]+)\.exr")


class Range(NamedTuple):
    """Names a part of an image: the samples or rows from `first` to before `end`.

    `margin`: how many more rows are rendered at both sides.
    """

    kind: str
    first: int
    end: int
    total: int
    margin: int = 0
    blender: str = BLENDER

    @property
    def file_name(self) -> str:
        part = f"{self.kind}-{self.first}-{self.end}-of-{self.total}"
        return f"{part}-margin-{self.margin}-blender-{self.blender}.exr"

    @property
    def with_margin(self) -> range:
        """The rows in its file, from the bottom."""
        return range(max(0, self.first - self.margin), min(self.total, self.end + self.margin))


def read_name(name: str) -> Range | None:
    """Return the range that a file's name describes; None for any other file."""
    if (found := _NAME.fullmatch(name)) is None:
        return None
    kind, first, end, total, margin, blender = found.groups()
    return Range(kind, int(first), int(end), int(total), int(margin), blender)


def ranges_in(folder: Path) -> list[Range]:
    """Return the ranges whose files are in a folder."""
    return [part for path in sorted(folder.glob("*.exr")) if (part := read_name(path.name))]


def denoised_file(folder: Path, scene: Any, layer: str) -> Path:
    """Return the path of a view layer's denoised picture.

    The file has the raw values of Combined, as not every Blender lets an engine load a plain
    OpenEXR.
    """
    return folder / f"denoised-{scene.view_layers.find(layer)}.rgba"


def cover(whole: Range, ranges: Iterable[Range]) -> list[Range]:
    """Return ranges that have each sample or row once: the given ones, and those that they lack.

    Ranges may overlap after a task was rendered again.
    """
    fitting = [part for part in ranges if part._replace(first=0, end=part.total) == whole]
    chosen = []
    covered = 0
    for part in sorted(fitting, key=lambda part: (part.first, -part.end)):
        if part.first >= covered:
            chosen += [whole._replace(first=covered, end=part.first), part]
            covered = part.end
    chosen.append(whole._replace(first=covered))
    return [part for part in chosen if part.first < part.end]


def cycles_passes(scene: Any, layer: Any) -> list[tuple[str, str, str]]:
    """Return the name, the channels and the type of each pass that Cycles makes for a layer."""
    from cycles.engine import list_render_passes

    return list(list_render_passes(scene, layer))


def register_passes(engine: Any, scene: Any, layer: Any) -> None:
    """Offer the passes of Cycles, so that *Render Layers* nodes keep their sockets."""
    for name, channels, kind in cycles_passes(scene, layer):
        engine.register_pass(scene, layer, name, len(channels), channels, kind)


def read_range(
    engine: Any, layer: str, folder: Path, part: Range, names: Iterable[str]
) -> dict[str, Pixels]:
    """Return passes of a range, without its margin. Raises `ValueError` if it does not fit."""
    whole = engine.get_result()
    width = whole.resolution_x
    height = len(part.with_margin) if part.kind == ROWS else whole.resolution_y
    size = size_of(first_header(folder / part.file_name))
    has_other_height = part.kind == ROWS and part.total != whole.resolution_y
    if size != (width, height) or has_other_height:
        raise ValueError("it was rendered in another size than the scene has")
    result = engine.begin_result(0, 0, width, height, layer=layer)
    try:
        result.load_from_file(str(folder / part.file_name))
        found = {}
        for name in names:
            source = result.layers[0].passes[name]
            row = width * source.channels
            pixels = found[name] = Pixels("f", bytes(4 * row * height))
            transfer(source, "foreach_get", pixels)
            if part.kind == ROWS:
                del pixels[row * (part.end - part.with_margin.start) :]
                del pixels[: row * (part.first - part.with_margin.start)]
        return found
    finally:
        engine.end_result(result, cancel=True)


def write_rows(engine: Any, layer: str, first: int, passes: Mapping[str, Pixels]) -> None:
    """Hand in rows of passes, among them Combined.

    A Blender with a window must get all rows at once: 5.2 freezes for good if it draws
    *Render Result* just after a part of it has changed.
    """
    width = engine.get_result().resolution_x
    result = engine.begin_result(
        0, first, width, len(passes[_COMBINED]) // (4 * width), layer=layer
    )
    for name, pixels in passes.items():
        transfer(result.layers[0].passes[name], "foreach_set", pixels)
    engine.end_result(result)


def mixed(before: Pixels, new: Pixels, share: float) -> Pixels:
    """Return the mean of two passes, in which `new` has this share. It may overwrite `new`."""
    try:
        import numpy as np
    except ImportError:
        return Pixels("f", (a + share * (b - a) for a, b in zip(before, new, strict=True)))
    old = np.frombuffer(before, "f")
    values = np.frombuffer(new, "f")
    values -= old
    values *= share
    values += old
    return new


def hand_in(
    engine: Any,
    layer: str,
    folder: Path,
    ranges: Sequence[Range],
    names: Sequence[str],
    denoised: Pixels | None = None,
) -> None:
    """Hand in passes of a view layer from a `cover`. Only one range at a time is read."""
    row = 4 * engine.get_result().resolution_x
    # Single ranges of rows need less memory, but `write_rows` allows them only without a window.
    is_one_by_one = ranges[0].kind == ROWS and bpy.app.background
    groups: Sequence[Sequence[Range]] = [[part] for part in ranges] if is_one_by_one else [ranges]
    for group in groups:
        passes = _merged(engine, layer, folder, group, [name for name in names if name != _NOISY])
        first = group[0].first
        if _NOISY in names:
            passes[_NOISY] = noisy = passes[_COMBINED]
            if denoised is not None:
                passes[_COMBINED] = Pixels("f", denoised[row * first : row * first + len(noisy)])
        write_rows(engine, layer, first, passes)


def _merged(
    engine: Any, layer: str, folder: Path, ranges: Sequence[Range], names: Sequence[str]
) -> dict[str, Pixels]:
    """Return the passes of adjoining ranges: their rows together, or the mean of their samples."""
    passes = read_range(engine, layer, folder, ranges[0], names)
    for part in ranges[1:]:
        new = read_range(engine, layer, folder, part, names)
        if part.kind == ROWS:
            for name, pixels in new.items():
                passes[name].extend(pixels)
        else:
            for name in new.keys() - OF_FIRST_SAMPLE:
                passes[name] = mixed(passes[name], new[name], (part.end - part.first) / part.end)
    return passes


def hand_in_layer(
    engine: Any, scene: Any, layer: Any, folder: Path, ranges: Sequence[Range]
) -> None:
    """Hand in all that Cycles makes of a view layer."""
    names = [name for name, _, _ in cycles_passes(scene, layer)]
    file = denoised_file(folder, scene, layer.name)
    denoised = Pixels("f", file.read_bytes()) if file.exists() else None
    hand_in(engine, layer.name, folder, ranges, names, denoised)
    header = first_header(folder / ranges[0].file_name)
    samples_key = f"cycles.{layer.name}.samples"
    if ranges[0].kind == SAMPLES:
        header[samples_key] = b"%d" % ranges[0].total
    for key, text in header.items():
        if key == samples_key or key.startswith("cryptomatte/"):  # these name the mattes' objects
            engine.get_result().stamp_data_add_field(key, text.decode(errors="replace"))

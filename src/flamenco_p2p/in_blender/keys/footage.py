"""Read images and movie clips by the content of the files that they show."""

from __future__ import annotations

from array import array
from pathlib import Path
from typing import Any

from ...common.protocol.keys import NoKeys
from .files import content_or_path, number_in, path_of, with_number
from .reading import Reading
from .texture_cache import cached_files, only_reads_cache

_FIRST_TILE = 1001
_SOURCES = ("FILE", "GENERATED", "TILED", "SEQUENCE", "MOVIE")  # a Viewer shows the frame before


def add_image(reading: Reading, image: Any) -> None:
    """Add an image's pixels. Those of a sequence depend on its user; see `add_shown_frame`."""
    if image.source not in _SOURCES or image.use_multiview:
        raise NoKeys(f"the image “{image.name}”")
    _settle_colour_space(image)
    if image.is_dirty:  # a script has painted it
        pixels = array("f", [0]) * len(image.pixels)
        image.pixels.foreach_get(pixels)
        reading.add(image.size[:])
        reading.add_bytes(pixels)
    path = path_of(image, image.filepath)
    if image.source == "TILED" and len(image.packed_files) < len(image.tiles):
        for tile in image.tiles:
            _add_file(reading, image, _tile_path(path, tile.number))
    elif image.source == "MOVIE" or (image.source == "FILE" and not image.packed_file):
        _add_file(reading, image, path)


def _add_file(reading: Reading, image: Any, path: Path) -> None:
    reading.add(content_or_path(image, image.filepath, path))
    if reading.walk.survey.engine == "CYCLES" and only_reads_cache(reading.walk.graph.scene.render):
        for name in cached_files(path):
            reading.add(name)


def _settle_colour_space(image: Any) -> None:
    """Load an image whose colour space Blender would only choose in the first render."""
    if not image.colorspace_settings.name:
        image.size[:]


def _tile_path(path: Path, number: int) -> Path:
    row, column = divmod(number - _FIRST_TILE, 10)
    name = path.name.replace("<UDIM>", str(number))
    return path.parent / name.replace("<UVTILE>", f"u{column + 1}_v{row + 1}")


def add_packed_file(reading: Reading, packed: Any) -> None:
    reading.add_bytes(packed.data)


def add_shown_frame(reading: Reading, owner: Any) -> None:
    """Add the picture of a sequence or movie that a node or texture shows now."""
    image = getattr(owner, "image", None)
    if image is None or image.source not in ("SEQUENCE", "MOVIE"):
        return
    user = getattr(owner, "image_user", owner)
    for frame in reading.present_frames():
        number = _shown_number(user, frame)
        if image.source == "MOVIE":
            reading.add(number)
        else:
            _add_file(reading, image, with_number(path_of(image, image.filepath), number))


def _shown_number(user: Any, frame: int) -> int:
    length = user.frame_duration
    if not length:
        return 0
    position = frame - user.frame_start + 1
    if user.use_cyclic:
        position = position % length or length
    return int(min(max(position, 0), length) + user.frame_offset)


def check_still_images(_: Reading, owner: Any) -> None:
    """Refuse moving images where Python cannot see which of their pictures is shown."""
    for name in ("stroke_image", "fill_image", "default_value"):
        image = getattr(owner, name, None)
        if image and image.source in ("SEQUENCE", "MOVIE"):
            raise NoKeys(f"the image “{image.name}”")


def add_clip(reading: Reading, clip: Any) -> None:
    title = f"the movie clip “{clip.name}”"
    if clip.animation_data:  # stabilizing reads its curves at other times
        raise NoKeys(title)
    reading.add_frame_number(title)
    path = path_of(clip, clip.filepath)
    reading.add(content_or_path(clip, clip.filepath))
    if clip.source == "SEQUENCE":
        shift = (number_in(path) or 0) - clip.frame_start + clip.frame_offset
        for frame in reading.present_frames():
            reading.add(content_or_path(clip, clip.filepath, with_number(path, frame + shift)))

"""Read a file of raw passes, as Blender has written it for its render cache.

It has rows of uncompressed floats. Blender's own reader finds no views in such a file since 5.0,
and leaves a pass black if it does not find it.
"""

from __future__ import annotations

import hashlib
from array import array
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO, NamedTuple

from ...common.formats.exr_headers import Header, channels_of, has_plain_floats, headers_in, size_of
from ..rendering.pass_pixels import Pixels

_CHANNEL_ORDER = "RGBUVXYZWA"  # OpenEXR sorts them by the alphabet
_OF_ENGINES = ("cryptomatte/", "cycles.")  # the names of mattes, and the number of samples
_VALUE_BYTES = 4
_ROW_FACTS_BYTES = 8  # its number and its size
_PART_NUMBER_BYTES = 4
_BLOCK_BYTES = 1 << 20


class Channel(NamedTuple):
    """`view`: "" without stereoscopy."""

    layer: str
    pass_name: str
    view: str
    letter: str


class _Plane(NamedTuple):
    """The values of one channel begin `start` bytes after the position of each row."""

    rows: array[int]
    start: int


class Pass(NamedTuple):
    name: str
    channels: str

    @property
    def socket_type(self) -> str:
        if len(self.channels) == 1:
            return "VALUE"
        return "COLOR" if self.channels.upper().startswith("RGB") else "VECTOR"


class PassFile(NamedTuple):
    """`metadata`: what the engine has added to its result."""

    path: Path
    size: tuple[int, int]
    planes: dict[Channel, _Plane]
    metadata: dict[str, str]

    def passes_of(self, layer: str) -> list[Pass]:
        letters: dict[str, set[str]] = defaultdict(set)
        for channel in (one for one in self.planes if one.layer == layer):
            letters[channel.pass_name].add(channel.letter)
        return [
            Pass(name, "".join(sorted(some, key=lambda one: _CHANNEL_ORDER.find(one.upper()))))
            for name, some in letters.items()
        ]

    def pixels(self, layer: str, view: str, wanted: Pass) -> Pixels:
        """Return a pass from its lowest row on, as Blender stores it. Raises `KeyError`."""
        (width, height), step = self.size, len(wanted.channels)
        pixels = Pixels("f", bytes(_VALUE_BYTES * width * height * step))
        with self.path.open("rb", buffering=0) as file:
            for at, letter in enumerate(wanted.channels):
                plane, values = self.planes[Channel(layer, wanted.name, view, letter)], array("f")
                for position in reversed(plane.rows):
                    file.seek(position + plane.start)
                    values.fromfile(file, width)
                pixels[at::step] = values
        return pixels


def read_pass_file(path: Path) -> PassFile:
    """Raises `ValueError` for a file that Blender could not finish, and `OSError`."""
    with path.open("rb") as file:
        headers = headers_in(file)
        if not all(map(has_plain_floats, headers)):  # an empty file, too
            raise ValueError("its raw passes have an unknown format")
        planes = dict(_planes(file, headers, path.stat().st_size))
    metadata = {
        key: text.decode(errors="replace")
        for key, text in headers[0].items()
        if key.startswith(_OF_ENGINES)
    }
    return PassFile(path, size_of(headers[0]), planes, metadata)


def _planes(
    file: BinaryIO, headers: list[Header], file_bytes: int
) -> Iterator[tuple[Channel, _Plane]]:
    """Read the positions of each part's rows, which follow the headers and are written last."""
    width, height = size_of(headers[0])
    start = _ROW_FACTS_BYTES + (_PART_NUMBER_BYTES if len(headers) > 1 else 0)
    for header in headers:
        rows, names = array("Q", file.read(8 * height)), channels_of(header)
        row_bytes = start + _VALUE_BYTES * width * len(names)
        if len(rows) < height or not all(0 < row <= file_bytes - row_bytes for row in rows):
            raise ValueError("its raw passes are unfinished")
        for at, name in enumerate(names):
            yield _channel(name, header), _Plane(rows, start + _VALUE_BYTES * width * at)


def _channel(name: str, header: Header) -> Channel:
    """Of the parts of a name, only the view layer may have dots. Other files may lack some."""
    if "multiView" in header:  # before Blender 5
        return Channel(*["", "", "", *name.rsplit(".", 3)][-4:])
    layer, pass_name, letter = ["", "", *name.rsplit(".", 2)][-3:]
    return Channel(layer, pass_name, header.get("view", b"").decode(errors="replace"), letter)


def digest_of(path: Path) -> str:
    """Return the name of a file's content. It reveals damage, so no file needs to be flushed."""
    digest = hashlib.sha1(usedforsecurity=False)  # it is the fastest on most processors
    with path.open("rb", buffering=0) as file:
        while block := file.read(_BLOCK_BYTES):
            digest.update(block)
    return digest.hexdigest()

"""The files in which a submission's Blender hands the miniatures of frames to the node."""

from __future__ import annotations

import struct
from array import array
from pathlib import Path
from typing import NamedTuple, TypedDict

from ..check.tolerance import Picture

_HEADER = struct.Struct("<2I?")  # width, height, and `is_exact`; the values follow


class MiniatureRequest(TypedDict):
    """Asks for miniatures instead of keys. `is_raw`: see `check/miniatures`."""

    folder: str
    is_raw: bool


class Miniature(NamedTuple):
    picture: Picture
    is_exact: bool  # no graphics card has had a part in it


def write_miniature(folder: Path, frame: int, miniature: Miniature) -> None:
    width, height, values = miniature.picture
    header = _HEADER.pack(width, height, miniature.is_exact)
    (folder / str(frame)).write_bytes(header + values.tobytes())


def read_miniature(folder: Path, frame: int) -> Miniature:
    content = (folder / str(frame)).read_bytes()
    width, height, is_exact = _HEADER.unpack_from(content)
    return Miniature(Picture(width, height, array("f", content[_HEADER.size :])), is_exact)

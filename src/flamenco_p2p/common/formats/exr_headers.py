"""Read what an OpenEXR file says about itself."""

from __future__ import annotations

import io
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from .image_metadata import EXR_MULTIPART, exr_name

Header = dict[str, bytes]

_CHANNEL_FACTS_BYTES = 16  # its type and sampling
_FLOAT = (2).to_bytes(4, "little")
_UNCOMPRESSED = b"\0"


def first_header(path: Path) -> Header:
    with path.open("rb") as file:
        return headers_in(file)[0]


def headers_in(file: BinaryIO) -> list[Header]:
    """Read the attributes of each part from the start of a file."""
    has_parts = int.from_bytes(file.read(8)[4:], "little") & EXR_MULTIPART
    headers = [_read_header(file)]
    while has_parts and (header := _read_header(file)):
        headers.append(header)
    return headers


def _read_header(file: BinaryIO) -> Header:
    header = {}
    while name := exr_name(file):
        exr_name(file)  # the attribute's type is not needed
        header[name.decode(errors="replace")] = file.read(int.from_bytes(file.read(4), "little"))
    return header


def size_of(header: Header) -> tuple[int, int]:
    """Return the width and the height of a part."""
    left, bottom, right, top = struct.unpack("<4i", header["dataWindow"])
    return right - left + 1, top - bottom + 1


def channels_of(header: Header) -> list[str]:
    """Return the full names of a part's channels, such as `ViewLayer.Mist.Z`."""
    return [name for name, _ in _channels(header)]


def has_plain_floats(header: Header) -> bool:
    """Return whether a part consists of rows of uncompressed values of 32 bits."""
    if not {"channels", "dataWindow"} <= header.keys() or "tiles" in header:
        return False
    are_floats = all(facts.startswith(_FLOAT) for _, facts in _channels(header))
    return are_floats and header.get("compression") == _UNCOMPRESSED


def _channels(header: Header) -> Iterator[tuple[str, bytes]]:
    listed = io.BytesIO(header["channels"])
    while name := exr_name(listed):
        yield name.decode(errors="replace"), listed.read(_CHANNEL_FACTS_BYTES)

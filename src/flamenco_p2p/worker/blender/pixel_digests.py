"""Digests of saved frames without their metadata, which holds the date and the render time.

Equal digests mean equal pixels. Files of other formats than PNG, JPEG and OpenEXR count as a whole.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO, Final

_BLOCK: Final = 1 << 20
_PNG_METADATA: Final = (b"tEXt", b"zTXt", b"iTXt", b"tIME", b"eXIf")
JPEG_METADATA: Final = (*range(0xE0, 0xF0), 0xFE)
EXR_MULTIPART: Final = 0x1000

_Add = Callable[[bytes], None]


def pixel_digests(folder: str) -> dict[Path, bytes]:
    """Return the digests of all files below a folder. Blocks. Raises `OSError`."""
    return {path: pixel_digest(path) for path in Path(folder).rglob("*") if path.is_file()}


def pixel_digest(path: Path) -> bytes:
    """Return the digest of a picture. Blocks. Raises `OSError`."""
    digest = hashlib.sha256()
    with path.open("rb") as file:
        start = file.read(8)
        if start.startswith(b"\x89PNG"):
            _add_png_chunks(file, digest.update)
        elif start.startswith(b"v/1\x01"):
            _skip_exr_headers(file, int.from_bytes(start[4:], "little"))
        elif start.startswith(b"\xff\xd8"):
            _skip_jpeg_metadata(file)
        else:
            file.seek(0)
        while block := file.read(_BLOCK):
            digest.update(block)
    return digest.digest()


def _add_png_chunks(file: BinaryIO, add: _Add) -> None:
    while head := file.read(8):
        chunk = file.read(int.from_bytes(head[:4], "big") + 4)
        if head[4:] not in _PNG_METADATA:
            add(head + chunk)


def _skip_jpeg_metadata(file: BinaryIO) -> None:
    file.seek(2)
    while len(head := file.read(4)) == 4 and head[1] in JPEG_METADATA:
        file.seek(max(0, int.from_bytes(head[2:], "big") - 2), os.SEEK_CUR)


def _skip_exr_headers(file: BinaryIO, flags: int) -> None:
    """Go to the pixels: behind the headers, and behind the positions of their blocks."""
    while _skip_exr_header(file) and flags & EXR_MULTIPART:
        pass
    first = os.fstat(file.fileno()).st_size
    while file.tell() < first and (position := file.read(8)):
        first = min(first, int.from_bytes(position, "little"))


def _skip_exr_header(file: BinaryIO) -> bool:
    """Return whether the header has attributes; an empty one ends a list of headers."""
    has_attributes = False
    while read_exr_name(file):
        read_exr_name(file)  # its type
        file.seek(int.from_bytes(file.read(4), "little"), os.SEEK_CUR)
        has_attributes = True
    return has_attributes


def read_exr_name(file: BinaryIO) -> bytes:
    """Read a name in the header of an OpenEXR file."""
    return b"".join(iter(lambda: file.read(1).strip(b"\0"), b""))

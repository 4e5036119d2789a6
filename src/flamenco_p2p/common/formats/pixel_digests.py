"""Digests of pictures that two renders of the same pixels share."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Container
from pathlib import Path
from typing import BinaryIO, Final

from .image_metadata import EXR_MULTIPART, JPEG_METADATA, exr_name

EXR_MAGIC: Final = b"\x76\x2f\x31\x01"
_PNG_METADATA: Final = (b"tEXt", b"zTXt", b"iTXt", b"tIME", b"eXIf")
_PIECE_BYTES: Final = 1024**2


def pixel_digest(path: Path) -> bytes:
    """Return a digest without the metadata, which has the date and the render time.

    Formats other than PNG, JPEG and OpenEXR count as a whole. Raises `OSError`.
    """
    with path.open("rb") as file:
        start = file.read(8)
        if start.startswith(b"\x89PNG"):
            return png_digest(file, _PNG_METADATA)[0]
        if start.startswith(EXR_MAGIC):
            _skip_exr_headers(file, int.from_bytes(start[4:], "little"))
        elif start.startswith(b"\xff\xd8"):
            _skip_jpeg_metadata(file)
        else:
            file.seek(0)
        digest = hashlib.sha256()
        while piece := file.read(_PIECE_BYTES):
            digest.update(piece)
        return digest.digest()


def png_digest(file: BinaryIO, ignored: Container[bytes]) -> tuple[bytes, bool]:
    """Return the digest of the remaining chunks, and whether the file is complete."""
    digest, kind, left = hashlib.sha256(), b"", 0
    while len(head := file.read(8)) == 8:
        kind, left = head[4:], int.from_bytes(head[:4], "big") + 4  # with its checksum
        if kind in ignored:
            file.seek(left, os.SEEK_CUR)
            continue
        digest.update(head)
        while left and (piece := file.read(min(left, _PIECE_BYTES))):
            digest.update(piece)
            left -= len(piece)
    return digest.digest(), kind == b"IEND" and not left


def _skip_jpeg_metadata(file: BinaryIO) -> None:
    file.seek(2)
    while len(head := file.read(4)) == 4 and head[1] in JPEG_METADATA:
        file.seek(max(0, int.from_bytes(head[2:], "big") - 2), os.SEEK_CUR)


def _skip_exr_headers(file: BinaryIO, flags: int) -> None:
    """Go to the pixels: behind the headers, and behind the positions of their blocks."""
    while exr_header(file) and flags & EXR_MULTIPART:
        pass
    first = os.fstat(file.fileno()).st_size
    while file.tell() < first and (position := file.read(8)):
        first = min(first, int.from_bytes(position, "little"))


def exr_header(file: BinaryIO) -> dict[bytes, bytes]:
    """Return the attributes of one part; empty after the last part."""
    attributes = {}
    while name := exr_name(file):
        exr_name(file)  # its type
        attributes[name] = file.read(int.from_bytes(file.read(4), "little"))
    return attributes

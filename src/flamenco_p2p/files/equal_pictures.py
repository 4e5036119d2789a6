"""Recognise pictures that differ only in their descriptions.

Blender writes the date and the render time into each picture, so a frame that is rendered again has
other bytes.
"""

from __future__ import annotations

import hashlib
import struct
from pathlib import Path
from typing import Final

_SIGNATURE: Final = b"\x89PNG\r\n\x1a\n"
_DESCRIPTION: Final = b"tEXt"
_PIECE_BYTES: Final = 1024 * 1024


def are_equal_pictures(one: Path, other: Path) -> bool:
    """Return whether two files are PNG pictures that are equal except for their descriptions."""
    digest = _picture_digest(one)
    return digest is not None and digest == _picture_digest(other)


def _picture_digest(path: Path) -> bytes | None:
    """Return a digest of a PNG without its descriptions; None for other and incomplete files."""
    with path.open("rb") as file:
        if file.read(len(_SIGNATURE)) != _SIGNATURE:
            return None
        digest, kind = hashlib.sha256(), b""
        while len(head := file.read(8)) == 8:
            size, kind = struct.unpack(">I4s", head)
            size += 4  # its checksum
            if kind == _DESCRIPTION:
                file.seek(size, 1)
                continue
            digest.update(head)
            while size:
                if not (piece := file.read(min(size, _PIECE_BYTES))):
                    return None
                digest.update(piece)
                size -= len(piece)
        return digest.digest() if kind == b"IEND" else None

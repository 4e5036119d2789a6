"""Edit the metadata of PNG, JPEG and OpenEXR files without decoding their pixels.

Blender runs this file, too, so it uses only the standard library of Python 3.10.
"""

from __future__ import annotations

import os
import struct
import zlib
from collections.abc import Callable
from typing import BinaryIO, Final

EXR_MULTIPART: Final = 0x1000
JPEG_METADATA: Final = (*range(0xE0, 0xF0), 0xFE)
_JPEG_COMMENT: Final = b"\xff\xfe"
_MAX_BYTES: Final = 1 << 26  # of one attribute; a damaged file may claim any size

Change = Callable[[bytes, bytes], list[tuple[bytes, bytes]]]
"""Returns the keys and texts that take the place of one."""


def edited_header(file: BinaryIO, change: Change) -> bytes:
    """Read a file up to its pixels, and return that part changed; nothing for other formats."""
    readers = {
        b"\x89P": _edited_png_header,
        b"\xff\xd8": _edited_jpeg_header,
        b"v/": _edited_exr_header,
    }
    read = readers.get(file.read(2))
    file.seek(0)
    return read(file, change) if read else b""


def _read(file: BinaryIO, size: int) -> bytes:
    if not 0 <= size <= _MAX_BYTES or len(content := file.read(size)) < size:
        raise ValueError("the file is damaged")
    return content


def _edited_png_header(file: BinaryIO, change: Change) -> bytes:
    header = _read(file, 8)
    while (head := _read(file, 8))[4:] != b"IDAT":
        chunk = _read(file, int.from_bytes(head[:4], "big") + 4)
        if head[4:] != b"tEXt":
            header += head + chunk
            continue
        key, text = chunk[:-4].split(b"\0", 1)
        for new in (b"tEXt%s\0%s" % one for one in change(key, text)):
            header += (len(new) - 4).to_bytes(4, "big") + new + zlib.crc32(new).to_bytes(4, "big")
    return header + head


def _edited_jpeg_header(file: BinaryIO, change: Change) -> bytes:
    header = _read(file, 2)
    while (head := _read(file, 4))[1] in JPEG_METADATA:
        segment = _read(file, int.from_bytes(head[2:], "big") - 2)
        if head[:2] != _JPEG_COMMENT or not segment.startswith(b"Blender:"):
            header += head + segment
            continue
        _, key, text = segment.rstrip(b"\0").split(b":", 2)
        end = b"\0" * segment.endswith(b"\0")
        for new in (b"Blender:%s:%s" % one + end for one in change(key, text)):
            header += _JPEG_COMMENT + struct.pack(">H", len(new) + 2) + new
    return header + head


def _edited_exr_header(file: BinaryIO, change: Change) -> bytes:
    """Return the headers, and the positions of the pixels' blocks, which move with their size."""
    header = _read(file, 8)
    has_parts = int.from_bytes(header[4:], "little") & EXR_MULTIPART
    while True:
        start = len(header)
        while name := exr_name(file):
            kind, value = exr_name(file), _read(file, int.from_bytes(file.read(4), "little"))
            for key, text in change(name, value):
                header += b"%s\0%s\0%s%s" % (key, kind, struct.pack("<i", len(text)), text)
        header += b"\0"
        if not has_parts or len(header) == start + 1:
            break
    shift, first, positions = len(header) - file.tell(), os.fstat(file.fileno()).st_size, []
    while file.tell() < first:
        positions.append(int.from_bytes(_read(file, 8), "little"))
        first = min(first, positions[-1])
    if file.tell() != first:
        raise ValueError("the file is unfinished")
    return header + struct.pack(f"<{len(positions)}Q", *(one + shift for one in positions))


def exr_name(file: BinaryIO) -> bytes:
    return b"".join(iter(lambda: file.read(1).strip(b"\0"), b""))

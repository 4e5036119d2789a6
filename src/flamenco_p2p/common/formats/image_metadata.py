"""Edit the metadata of PNG, JPEG and OpenEXR files without decoding their pixels."""

from __future__ import annotations

import os
import struct
import zlib
from collections.abc import Callable
from typing import BinaryIO, Final

EXR_MULTIPART: Final = 0x1000
JPEG_METADATA: Final = (*range(0xE0, 0xF0), 0xFE)
_JPEG_COMMENT: Final = b"\xff\xfe"
_MAX_BYTES: Final = 1 << 26  # limits one attribute, as a damaged file may claim any size

Change = Callable[[bytes, bytes], list[tuple[bytes, bytes]]]
"""A change takes a key and its text, and returns the keys and texts that replace them."""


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
    """Read exactly `size` bytes, or raise `ValueError`."""
    if not 0 <= size <= _MAX_BYTES or len(content := file.read(size)) < size:
        raise ValueError("the file is damaged")
    return content


def _edited_png_header(file: BinaryIO, change: Change) -> bytes:
    """Return the chunks before the pixels, with the text chunks changed."""
    header = _read(file, 8)
    while (head := _read(file, 8))[4:] != b"IDAT":
        chunk = _read(file, int.from_bytes(head[:4], "big") + 4)
        if head[4:] != b"tEXt":
            header += head + chunk
            continue
        key, text = chunk[:-4].split(b"\0", 1)
        for new_key, new_text in change(key, text):
            header += _png_text_chunk(new_key, new_text)
    return header + head


def _png_text_chunk(key: bytes, text: bytes) -> bytes:
    content = b"%s\0%s" % (key, text)
    checksum = zlib.crc32(b"tEXt" + content)
    return len(content).to_bytes(4, "big") + b"tEXt" + content + checksum.to_bytes(4, "big")


def _edited_jpeg_header(file: BinaryIO, change: Change) -> bytes:
    """Return the segments with metadata, with Blender's comments changed."""
    header = _read(file, 2)
    while (head := _read(file, 4))[1] in JPEG_METADATA:
        segment = _read(file, int.from_bytes(head[2:], "big") - 2)
        if head[:2] != _JPEG_COMMENT or not segment.startswith(b"Blender:"):
            header += head + segment
            continue
        _, key, text = segment.rstrip(b"\0").split(b":", 2)
        end = b"\0" if segment.endswith(b"\0") else b""
        for new_key, new_text in change(key, text):
            comment = b"Blender:%s:%s%s" % (new_key, new_text, end)
            header += _JPEG_COMMENT + struct.pack(">H", len(comment) + 2) + comment
    return header + head


def _edited_exr_header(file: BinaryIO, change: Change) -> bytes:
    """Return the headers, and the positions of the pixels' blocks, which move with their size."""
    header = _read(file, 8)
    has_parts = int.from_bytes(header[4:], "little") & EXR_MULTIPART
    while True:
        start = len(header)
        while name := exr_name(file):
            kind = exr_name(file)
            value = _read(file, int.from_bytes(file.read(4), "little"))
            for key, text in change(name, value):
                header += b"%s\0%s\0%s%s" % (key, kind, struct.pack("<i", len(text)), text)
        header += b"\0"
        if not has_parts or len(header) == start + 1:  # an empty header follows the last part's
            break
    shift = len(header) - file.tell()
    positions = [position + shift for position in _exr_block_positions(file)]
    return header + struct.pack(f"<{len(positions)}Q", *positions)


def _exr_block_positions(file: BinaryIO) -> list[int]:
    """Read the table of the blocks' positions, which ends where the first block begins."""
    first_block = os.fstat(file.fileno()).st_size
    positions = []
    while file.tell() < first_block:
        positions.append(int.from_bytes(_read(file, 8), "little"))
        first_block = min(first_block, positions[-1])
    if file.tell() != first_block:
        raise ValueError("the file is unfinished")
    return positions


def exr_name(file: BinaryIO) -> bytes:
    """Read a name up to its closing zero byte, or to the end of the file."""
    name = bytearray()
    while (byte := file.read(1)) not in (b"\0", b""):
        name += byte
    return bytes(name)

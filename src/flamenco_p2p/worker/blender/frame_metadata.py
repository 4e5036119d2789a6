"""Edit the metadata of saved frames, and compute digests without it.

Blender always writes the path of the file that it has open. The pixels are copied as they are.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import struct
import zlib
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import BinaryIO, Final
from uuid import uuid4

from flamenco_p2p.system import disk

_LABEL: Final = b"File "
_JPEG_COMMENT: Final = b"\xff\xfe"
_MOST_BYTES: Final = 1 << 26  # of one attribute; a damaged file may claim any size

_Change = Callable[[bytes, bytes], list[tuple[bytes, bytes]]]
"""Returns the keys and texts that take the place of one."""


def name_artists_file(
    saved: Iterable[str], *, outputs: str, opened: str, shown: str, flushes: bool
) -> None:
    """Change those saved files that are in the folder `outputs`, as far as possible. Blocks.

    `opened`: the .blend on this machine. `shown`: the command's `shownFile`.
    """
    change = partial(_changed, Path(opened), shown.encode(errors="replace").removeprefix(_LABEL))
    folder = disk.real_path(outputs)
    for path in {*map(disk.real_path, saved)}:
        if not (path.is_relative_to(folder) and path.is_file()):
            continue
        part = folder.with_name(f"{uuid4()}.part")  # inside, it would count as a result
        try:
            if _copy(path, part, change):
                if flushes:
                    disk.flush(part)
                disk.replace(part, path)
        except (OSError, ValueError, struct.error):  # the picture matters more
            part.unlink(missing_ok=True)


def _changed(opened: Path, artists: bytes, key: bytes, text: bytes) -> list[tuple[bytes, bytes]]:
    if key == b"File" and Path(text.decode(errors="replace")) == opened:
        return [(key, artists)]
    first, _, note = text.partition(b"\n")
    if key == b"Note" and first.removeprefix(_LABEL) == artists:  # see `scene_settings`
        return [(b"File", artists), *([(key, note)] if note else [])]
    return [(key, text)]


def _copy(path: Path, part: Path, change: _Change) -> bool:
    """Copy a picture with other metadata; return False if it has none to change."""
    with path.open("rb") as file:
        read = {b"\x89P": _png_header, b"\xff\xd8": _jpeg_header, b"v/": _exr_header}.get(
            file.read(2)
        )
        if read is None:
            return False
        file.seek(0)
        header, size = read(file, change), file.tell()
        file.seek(0)
        if file.read(size) == header:
            return False
        with part.open("xb") as copy:
            copy.write(header)
            shutil.copyfileobj(file, copy, disk.PIECE_BYTES)
    return True


def _read(file: BinaryIO, size: int) -> bytes:
    if not 0 <= size <= _MOST_BYTES or len(content := file.read(size)) < size:
        raise ValueError("the file is damaged")
    return content


def _png_header(file: BinaryIO, change: _Change) -> bytes:
    header = _read(file, 8)
    while (head := _read(file, 8))[4:] != b"IDAT":
        chunk = _read(file, int.from_bytes(head[:4]) + 4)
        if head[4:] != b"tEXt":
            header += head + chunk
            continue
        key, text = chunk[:-4].split(b"\0", 1)
        for new in (b"tEXt%s\0%s" % one for one in change(key, text)):
            header += (len(new) - 4).to_bytes(4) + new + zlib.crc32(new).to_bytes(4)
    return header + head


def _jpeg_header(file: BinaryIO, change: _Change) -> bytes:
    header = _read(file, 2)
    while (head := _read(file, 4))[1] in JPEG_METADATA:
        segment = _read(file, int.from_bytes(head[2:]) - 2)
        if head[:2] != _JPEG_COMMENT or not segment.startswith(b"Blender:"):
            header += head + segment
            continue
        _, key, text = segment.rstrip(b"\0").split(b":", 2)
        end = b"\0" * segment.endswith(b"\0")
        for new in (b"Blender:%s:%s" % one + end for one in change(key, text)):
            header += _JPEG_COMMENT + struct.pack(">H", len(new) + 2) + new
    return header + head


def _exr_header(file: BinaryIO, change: _Change) -> bytes:
    """Return the headers, and the positions of the pixels' blocks, which move with their size."""
    header = _read(file, 8)
    has_parts = int.from_bytes(header[4:], "little") & EXR_MULTIPART
    while True:
        start = len(header)
        while name := read_exr_name(file):
            kind, value = read_exr_name(file), _read(file, int.from_bytes(file.read(4), "little"))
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


# --- Digests of saved frames without their metadata, which holds the date and the render time.
# Equal digests mean equal pixels. Files of other formats than PNG, JPEG and OpenEXR count as a
# whole.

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

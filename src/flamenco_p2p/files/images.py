"""Image files: check that they are complete, edit their metadata, and compare their pixels.

The check notices interrupted writes; it does not judge the picture. Everything here blocks.
"""

import errno
import logging
import re
import shutil
import struct
import zlib
from collections.abc import Iterable
from enum import Enum
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import BinaryIO, Final
from uuid import uuid4

from PIL import Image, UnidentifiedImageError

from flamenco_p2p.common.formats.image_metadata import EXR_MULTIPART, Change, edited_header
from flamenco_p2p.common.formats.pixel_digests import EXR_MAGIC, exr_header, png_digest
from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.system import disk

log = logging.getLogger(__name__)

TRIES: Final = 3  # A read on NFS can fail with a stale file handle, and succeed the next time.

IMAGE_FORMATS: Final = (
    *("PNG", "JPEG", "TIFF", "WEBP", "BMP", "TGA", "JPEG2000", "SGI", "GIF"),
    # Pillow reads AVIF since version 11.3.
    *(("AVIF",) if find_spec("PIL.AvifImagePlugin") else ()),
)
"""The only formats that Pillow may open: those of rendered frames.

For other formats it may start programs, such as Ghostscript for EPS.
"""

# DPX and Cineon files state their own size in their header. This maps each magic number to the
# offset and the `struct` format of that field.
_SIZES: Final = {
    b"SDPX": (16, ">I"),
    b"XPDS": (16, "<I"),
    b"\x80\x2a\x5f\xd7": (20, ">I"),
    b"\xd7\x5f\x2a\x80": (20, "<I"),
}
_HDR_SIZE: Final = re.compile(rb"\n\n-Y ([0-9]+) \+X ([0-9]+)\n")
_HDR_CODED: Final = range(8, 32768)  # Radiance pictures of these widths are run-length encoded.
_PNG_MAGIC: Final = b"\x89PNG\r\n\x1a\n"
# This is the number of rows in a chunk of an OpenEXR file, by compression method.
_EXR_ROWS: Final = (1, 1, 1, 16, 32, 16, 32, 32, 32, 256)
_EXR_TILED, _EXR_DEEP = 0x200, 0x800

_LABEL: Final = b"File "


class ImageState(Enum):
    ABSENT = "absent"
    WHOLE = "whole"
    BROKEN = "broken"  # The file is empty, cut off or damaged.
    UNKNOWN = "unknown"  # The file has a format that cannot be checked, or is unreadable for now.


def check_image(path: Path) -> ImageState:
    """Return whether an image file is complete, broken or missing. This never raises.

    A file that a network disk cannot read at the moment is `UNKNOWN`, and not `BROKEN`.
    """
    for _ in range(TRIES):
        try:
            return _check(path)
        except FileNotFoundError:
            return ImageState.ABSENT
        except OSError as error:
            if error.errno in (errno.EIO, errno.EISDIR):
                return ImageState.BROKEN
            log.debug("%s cannot be read: %s", path, error)
    return ImageState.UNKNOWN


def _check(path: Path) -> ImageState:
    with path.open("rb") as file:
        head = file.read(4)
        if not head:
            return ImageState.BROKEN
        if head == EXR_MAGIC:
            return _check_exr(file, path.stat().st_size)
        if head in _SIZES:
            return _check_size(file, *_SIZES[head])
        if head == b"#?RA":
            return _check_hdr(head + file.read())
        if head == _PNG_MAGIC[:4]:
            return _check_png(file)
        # For a video, Pillow would load all its format plugins, which take 3 MiB for good.
        if is_video(path.name):
            return ImageState.UNKNOWN
        file.seek(0)
        return _check_by_decoding(file)


def _check_by_decoding(file: BinaryIO) -> ImageState:
    try:
        with Image.open(file, formats=IMAGE_FORMATS) as image:
            image.load()
    except UnidentifiedImageError, Image.DecompressionBombError, Image.DecompressionBombWarning:
        return ImageState.UNKNOWN
    except OSError as error:
        if error.errno is not None:
            raise
        return ImageState.BROKEN
    except SyntaxError, ValueError, EOFError, struct.error:
        return ImageState.BROKEN
    return ImageState.WHOLE


def _check_png(file: BinaryIO) -> ImageState:
    """Check a PNG by its chunks' checksums, which takes a fiftieth of the time of decoding."""
    file.seek(0)
    if file.read(len(_PNG_MAGIC)) != _PNG_MAGIC:
        return ImageState.BROKEN
    has_pixels = False
    while len(head := file.read(8)) == 8:
        left, kind = struct.unpack(">I4s", head)
        checksum = zlib.crc32(kind)
        while left and (data := file.read(min(left, disk.PIECE_BYTES))):
            checksum, left = zlib.crc32(data, checksum), left - len(data)
        if left or file.read(4) != checksum.to_bytes(4, "big"):
            return ImageState.BROKEN
        has_pixels |= kind == b"IDAT"
        if kind == b"IEND":
            return ImageState.WHOLE if has_pixels else ImageState.BROKEN
    return ImageState.BROKEN


def _check_size(file: BinaryIO, offset: int, format: str) -> ImageState:
    file.seek(offset)
    stored_size = file.read(4)
    is_whole = len(stored_size) == 4 and file.seek(0, 2) >= struct.unpack(format, stored_size)[0]
    return ImageState.WHOLE if is_whole else ImageState.BROKEN


def _check_hdr(data: bytes) -> ImageState:
    """Check that a Radiance picture is complete, by following its encoding to the last row."""
    if (size := _HDR_SIZE.search(data)) is None:
        return ImageState.BROKEN
    rows, width, at = int(size[1]), int(size[2]), size.end()
    if width not in _HDR_CODED:
        return ImageState.WHOLE if at + 4 * rows * width <= len(data) else ImageState.BROKEN
    try:
        for _ in range(rows):
            # Each row has a header of four bytes, and four channels: red, green, blue and exponent.
            at, left = at + 4, 4 * width
            while left > 0:
                count = data[at]
                is_run = count > 128
                at += 2 if is_run else count + 1
                left -= count - 128 if is_run else count
    except IndexError:
        return ImageState.BROKEN
    return ImageState.WHOLE if at <= len(data) else ImageState.BROKEN


def _check_exr(file: BinaryIO, size: int) -> ImageState:
    """Check that an OpenEXR file is complete, by its table of chunks.

    OpenEXR writes this table last, and until then it is full of zeros.
    """
    try:
        flags = _number(file)
        chunks = 0
        while (header := exr_header(file)) or not chunks:
            if file.tell() >= size:  # The file is cut off within its headers.
                return ImageState.BROKEN
            count = _exr_chunks(header, tiled=bool(flags & _EXR_TILED))
            if count is None:
                return ImageState.UNKNOWN
            chunks += count
            if not flags & EXR_MULTIPART:
                break
        table = struct.unpack(f"<{chunks}Q", file.read(8 * chunks))
        if not all(file.tell() <= offset < size for offset in table):
            return ImageState.BROKEN
        if flags & (EXR_MULTIPART | _EXR_TILED | _EXR_DEEP):
            return ImageState.WHOLE
        file.seek(max(table) + 4)  # The last chunk begins with its row number; its size follows.
        return ImageState.WHOLE if file.tell() + 4 + _number(file) <= size else ImageState.BROKEN
    except struct.error, KeyError, IndexError:
        return ImageState.BROKEN


def _exr_chunks(header: dict[bytes, bytes], *, tiled: bool) -> int | None:
    """Return the number of chunks in a part of an OpenEXR file; None if it is hard to compute."""
    if b"chunkCount" in header:
        return int.from_bytes(header[b"chunkCount"], "little")
    if tiled:
        return None
    compression = header[b"compression"][0]
    if compression >= len(_EXR_ROWS):
        return None
    _, top, _, bottom = struct.unpack("<4i", header[b"dataWindow"])
    return -(-int(bottom - top + 1) // _EXR_ROWS[compression])


def _number(file: BinaryIO) -> int:
    return int(struct.unpack("<I", file.read(4))[0])


def name_artists_file(
    saved: Iterable[str], *, outputs: str, opened: str, shown: str, flushes: bool
) -> None:
    """Put the path of the artist's .blend into the metadata of saved pictures, where possible.

    Blender has written `opened` there, which is the path on this machine. It is replaced by
    `shown`, the command's `shownFile`. Only files below the folder `outputs` are changed.
    """
    change = partial(_changed, Path(opened), shown.encode(errors="replace").removeprefix(_LABEL))
    folder = disk.real_path(outputs)
    for path in {*map(disk.real_path, saved)}:
        if not (path.is_relative_to(folder) and path.is_file()):
            continue
        # The temporary file lies beside the folder of outputs, as every file inside counts as a
        # result of the task.
        part = folder.with_name(f"{uuid4()}.part")
        try:
            if _copy(path, part, change):
                if flushes:
                    disk.flush(part)
                disk.replace(part, path)
        # Wrong metadata is no reason to lose a picture.
        except OSError, ValueError, struct.error:
            part.unlink(missing_ok=True)


def _changed(opened: Path, artists: bytes, key: bytes, text: bytes) -> list[tuple[bytes, bytes]]:
    if key == b"File" and Path(text.decode(errors="replace")) == opened:
        return [(key, artists)]
    first, _, note = text.partition(b"\n")
    # `scene_settings` has put the path of the artist's .blend into the metadata field "Note". It is
    # moved to the field "File", where Blender usually writes it.
    if key == b"Note" and first.removeprefix(_LABEL) == artists:
        return [(b"File", artists), *([(key, note)] if note else [])]
    return [(key, text)]


def _copy(path: Path, part: Path, change: Change) -> bool:
    """Copy a picture to `part` with changed metadata; return False if nothing would change."""
    with path.open("rb") as file:
        header, size = edited_header(file, change), file.tell()
        file.seek(0)
        if file.read(size) == header:
            return False
        with part.open("xb") as copy:
            copy.write(header)
            shutil.copyfileobj(file, copy, disk.PIECE_BYTES)
    return True


def are_equal_pictures(one: Path, other: Path) -> bool:
    """Return whether two files are complete PNGs that differ at most in their text metadata."""
    with one.open("rb") as first, other.open("rb") as second:
        if not first.read(8) == second.read(8) == _PNG_MAGIC:
            return False
        digest, is_complete = png_digest(first, [b"tEXt"])
        return is_complete and png_digest(second, [b"tEXt"]) == (digest, True)

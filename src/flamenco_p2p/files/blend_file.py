"""Open a .blend file, and find out which Blender saved it, without starting Blender."""

from __future__ import annotations

import gzip
import os
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, cast

from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.files.missing_content import missing_content
from flamenco_p2p.rules.files.blend_header import (
    HEADER_BYTES,
    Compression,
    blender_version_of,
    compression_of,
)


def read_blender_version(path: Path) -> tuple[int, int] | None:
    """Return the Blender that saved a file, as (major, minor); None if it is not a .blend.

    Reads a few kilobytes, so call it in a thread. Raises `OSError` if the file cannot be read.
    """
    import zstandard

    try:
        with open_blend(path) as (content, _):
            return blender_version_of(content.read(HEADER_BYTES))
    except (zstandard.ZstdError, gzip.BadGzipFile, zlib.error, EOFError):
        return None


@contextmanager
def open_blend(path: Path) -> Iterator[tuple[IO[bytes], Compression | None]]:
    """Yield the content of a .blend, and the compression that was taken from it. Blocks."""
    import zstandard

    with path.open("rb") as file:
        compression = compression_of(file.read(HEADER_BYTES))
        file.seek(0)
        content: IO[bytes] = file
        if compression == "gzip":
            content = cast(IO[bytes], gzip.GzipFile(fileobj=file))
        elif compression == "zstd":
            content = zstandard.ZstdDecompressor().stream_reader(file, read_across_frames=True)
        with content:
            yield content, compression


def check_blend_file(blendfile: Path) -> tuple[Path, tuple[int, int]]:
    """Return the file's absolute path and the Blender that saved it. Raises `Refused`. Blocks."""
    path = Path(os.path.abspath(blendfile))  # noqa: PTH100 - symlinks stay as the artist knows them
    require_utf8_path(path)
    try:
        version = read_blender_version(path)
    except FileNotFoundError:
        raise Refused(f"There is no file “{path}”.", remedy="Check its name and folder.") from None
    except OSError as error:
        raise Refused(f"“{path}” cannot be read: {error.strerror}.") from error
    if version is None:
        if why := missing_content(str(path), path.stat()):
            raise Refused(f"“{path}” has no content: {why}.", remedy="Fetch or restore the file.")
        raise Refused(f"“{path}” is not a Blender file.", remedy="Give a .blend saved by Blender.")
    return path, version


def as_on_disk(path: Path) -> Path:
    """Return an absolute path in the case of its names on the disk, which Linux needs. Blocks."""
    if os.name != "nt" or not path.name:
        return path
    folder = as_on_disk(path.parent)
    with suppress(OSError):
        return next((one for one in folder.iterdir() if one == path), folder / path.name)
    return folder / path.name


def require_utf8_path(path: Path) -> None:
    """Raise `Refused` if a path is not valid UTF-8, as jobs cannot contain it."""
    try:
        str(path).encode()
    except UnicodeEncodeError:
        readable = os.fsencode(path).decode(errors="replace")
        raise Refused(
            f"The name “{readable}” is not valid UTF-8.",
            remedy="Rename the file or folder. Textures can keep their names.",
        ) from None

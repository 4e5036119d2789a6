"""Open a .blend without Blender, and recognize files whose content is missing."""

import gzip
import os
import zlib
from collections.abc import Iterator
from compression import zstd
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Final, cast

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.rules.files import blend_header
from flamenco_p2p.rules.files.blend_header import HEADER_BYTES, Compression
from flamenco_p2p.system.errors import file_error_text

_HEAD_BYTES: Final = 4096
_POINTER_BYTES: Final = 1024  # The pointer files of Git LFS and git-annex are smaller than this.
_POINTERS: Final = {
    b"version https://git-lfs.github.com/spec/": "Git LFS has not fetched it; `git lfs pull` does",
    b"/annex/objects/": "git-annex has not fetched it; `git annex get` does",
}
# With these file flags, macOS and Windows mark files whose content is only in the cloud.
_DATALESS: Final = 0x40000000
_OFFLINE: Final = 0x1000 | 0x40000 | 0x400000
_PLACEHOLDERS: Final = (".{}.icloud", "{}.nextcloud", "{}.owncloud", "{}.dvc")


def read_blender_version(path: Path) -> tuple[int, int] | None:
    """Return the Blender version (major, minor) that saved a file, or None if it is no .blend.

    Blocks. Raises `OSError`.
    """
    try:
        with open_blend(path) as (content, _):
            return blend_header.blender_version_of(content.read(HEADER_BYTES))
    except zstd.ZstdError, gzip.BadGzipFile, zlib.error, EOFError:
        return None


@contextmanager
def open_blend(path: Path) -> Iterator[tuple[IO[bytes], Compression | None]]:
    """Yield the decompressed content of a .blend, and its compression. Blocks."""
    with path.open("rb") as file:
        compression = blend_header.compression_of(file.read(HEADER_BYTES))
        file.seek(0)
        content: IO[bytes] = file
        if compression == "gzip":
            content = cast(IO[bytes], gzip.GzipFile(fileobj=file))
        elif compression == "zstd":
            content = cast(IO[bytes], zstd.open(file))
        with content:
            yield content, compression


def check_blend_file(blendfile: Path) -> tuple[Path, tuple[int, int]]:
    """Return the file's absolute path and the Blender that saved it. Raises `Refused`. Blocks."""
    path = Path(os.path.abspath(blendfile))  # noqa: PTH100 - symlinks stay as the artist knows them
    require_utf8_path(path)
    # PowerShell completes a folder as "name\", and the backslash then keeps the closing quote in
    # the path.
    if os.name == "nt" and '"' in str(path):
        remedy = "In a terminal, leave out the backslash at the end of a folder in quotes."
        raise Refused(f"“{blendfile}” contains a quotation mark.", remedy=remedy)
    try:
        version = read_blender_version(path)
    except FileNotFoundError:
        raise Refused(f"There is no file “{path}”.", remedy="Check its name and folder.") from None
    except OSError as error:
        raise Refused(f"“{path}” cannot be read: {file_error_text(error)}.") from error
    if version is None:
        if why := missing_content(str(path), path.stat()):
            raise Refused(f"“{path}” has no content: {why}.", remedy="Fetch or restore the file.")
        raise Refused(f"“{path}” is not a Blender file.", remedy="Give a .blend saved by Blender.")
    return path, version


def as_on_disk(path: Path) -> Path:
    """Return an absolute path with the upper and lower case that its names have on the disk.

    Windows ignores case, but workers on Linux need the exact names. Blocks.
    """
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


def missing_content(path: str, status: os.stat_result) -> str:
    """Return why a file has no content, as the end of a sentence, or "" if it has content. Blocks.

    Git LFS, git-annex and cloud storage leave a small or sparse file in place of one that they have
    not fetched yet. Blender reads such a file without an error, and shows nothing or a pink
    texture.
    """
    if not status.st_size:
        return "it is empty"
    flags = getattr(status, "st_flags", 0), getattr(status, "st_file_attributes", 0)
    if flags[0] & _DATALESS or flags[1] & _OFFLINE:
        return "its content is only in the cloud"
    is_hollow = getattr(status, "st_blocks", status.st_size) * 512 < status.st_size
    if status.st_size >= _POINTER_BYTES and not is_hollow:
        return ""
    try:
        with Path(path).open("rb") as file:
            head = file.read(_HEAD_BYTES)
    except OSError:
        return ""  # The code that needs the file reports this error.
    if is_hollow and not head.strip(b"\0"):
        return "it contains only zeros, as if its content were only in the cloud"
    return next((why for start, why in _POINTERS.items() if head.startswith(start)), "")


def placeholder_of(path: str) -> str:
    """Return the path of the placeholder that cloud storage keeps for a missing file, or ""."""
    folder, name = os.path.split(path)
    places = (os.path.join(folder, pattern.format(name)) for pattern in _PLACEHOLDERS)  # noqa: PTH118
    return next((place for place in places if os.path.lexists(place)), "")

"""Copy a file and detect changes made to it meanwhile.

Everything here blocks.
"""

from __future__ import annotations

import hashlib
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager

from flamenco_p2p.disk import O_BINARY, PIECE_BYTES, write_all
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.integrity_mark import ProgressCallback, ignore_progress


class Unreadable(Refused):
    """A file cannot be read, or not in a consistent state."""


class FileChanged(Unreadable):
    """Another program wrote to a file while it was read."""


def open_file(path: str) -> int:
    """Return a descriptor for reading a file.

    Raises `Unreadable`, also for folders, pipes and the like.
    """
    with _as_unreadable(path):
        if not stat.S_ISREG(os.stat(path).st_mode):  # opening a pipe would block
            raise Unreadable(f"“{path}” is not a file.", remedy="Choose a file.")
        return os.open(path, os.O_RDONLY | O_BINARY)


@contextmanager
def _as_unreadable(path: str) -> Iterator[None]:
    """Turn system errors about an artist's file into `Unreadable`."""
    try:
        yield
    except OSError as error:
        raise Unreadable(
            f"“{path}” cannot be read: {error.strerror or error}.",
            remedy="Check that the file exists and that you may read it.",
        ) from error


def copy_and_hash(
    source: int, target: int, path: str, on_progress: ProgressCallback = ignore_progress
) -> Blob:
    """Copy a file's content between two descriptors; return its digest and size.

    `path` is for messages. Raises `Unreadable`, and `FileChanged` if another program writes to the
    file meanwhile.
    """
    sha, size = hashlib.sha256(), 0
    before = os.fstat(source)
    os.lseek(source, 0, os.SEEK_SET)
    while True:
        with _as_unreadable(path):
            piece = os.read(source, PIECE_BYTES)
        if not piece:
            break
        sha.update(piece)
        size += len(piece)
        write_all(target, piece)
        on_progress(len(piece))
    if size != before.st_size or os.fstat(source).st_mtime_ns != before.st_mtime_ns:
        raise FileChanged(
            f"“{path}” changed while it was being read.",
            remedy="Wait until the program that writes the file has finished, then try again.",
        )
    return Blob(sha.hexdigest(), size)

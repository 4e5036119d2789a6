"""Detect changes to stored files without reading them.

A file's modification time is its last use, to the second; the fraction of the second is the
integrity mark. A program that changes the file sets a new time, and so breaks the mark. On disks
without fractions of seconds there are no marks: files are read more often there, and nothing else
changes. Marked files are read-only, so that programs do not change them by mistake.
"""

from __future__ import annotations

import hashlib
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from flamenco_p2p import clock

ProgressCallback = Callable[[int], None]

PIECE_BYTES: Final = 1024 * 1024
INTEGRITY_MARK_NS: Final = 370_000_000  # disks that store hundredths of seconds keep it, too
_SECOND_NS: Final = 10**9
_WRITABLE: Final = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH


def set_integrity_mark(path: str) -> None:
    """Mark a file as intact and used just now.

    Disks without permissions or times keep no mark; this is not an error.
    """
    with suppress(OSError):
        os.chmod(path, stat.S_IMODE(os.stat(path).st_mode) & ~_WRITABLE)
    with suppress(OSError):
        _set_time(path, INTEGRITY_MARK_NS)


def has_integrity_mark(status: os.stat_result) -> bool:
    """Return whether a file is unchanged since it was marked."""
    return status.st_mtime_ns % _SECOND_NS == INTEGRITY_MARK_NS


def clear_integrity_mark(path: str) -> None:
    """Mark a file as doubtful, so that it is verified before its next use."""
    with suppress(OSError):
        _set_time(path, 0)


def mark_used(path: str, status: os.stat_result) -> None:
    """Mark a file as used just now, and keep the state of its integrity mark."""
    if os.name == "nt" and status.st_mode & _WRITABLE:
        with suppress(OSError):  # deleting a hard link has made all of them writable
            os.chmod(path, stat.S_IREAD)
    try:
        _set_time(path, INTEGRITY_MARK_NS if has_integrity_mark(status) else 0)
    except OSError:  # the file of another user, or a disk without times
        if not has_integrity_mark(status):
            with suppress(OSError):
                os.utime(path)


def ignore_progress(_: int) -> None:
    """Do nothing with the progress."""


def sha256_of(path: str, on_progress: ProgressCallback = ignore_progress) -> str:
    """Return the SHA-256 of a file's content in hex. Reads the whole file.

    `on_progress` gets the size of each piece; an exception it raises ends the reading.
    """
    sha, piece = hashlib.sha256(), memoryview(bytearray(PIECE_BYTES))
    with open(path, "rb", buffering=0) as file:
        while count := file.readinto(piece):
            sha.update(piece[:count])
            on_progress(count)
    return sha.hexdigest()


def _set_time(path: str, fraction_ns: int) -> None:
    at_ns = clock.now_ms() // 1000 * _SECOND_NS + fraction_ns
    os.utime(path, ns=(at_ns, at_ns))

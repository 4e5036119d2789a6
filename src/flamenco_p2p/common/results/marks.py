"""Recognize the farm's files without reading them.

The fraction of the second in a file's modification time is a checksum of its name, size and second.
So every machine can tell, also in a moved folder, and a program that changes the file breaks the
mark. Disks with coarse times keep no marks, nor does each way of copying; see `ledger`.
"""

from __future__ import annotations

import os
import zlib
from contextlib import suppress

_SECOND_NS = 10**9
_TICK_NS = 100  # the finest time of NTFS and SMB


def set_output_mark(path: str, place: str = "") -> None:
    """Mark a complete file as written by the farm. A disk that refuses this is no error.

    `place`: the path that the file is about to get, if another.
    """
    with suppress(OSError):
        status = os.stat(path)
        os.utime(path, ns=(status.st_atime_ns, _marked_time_ns(place or path, status)))


def has_output_mark(path: str) -> bool:
    """Return whether a file is as the farm wrote it."""
    try:
        status = os.lstat(path)
    except OSError:
        return False
    return status.st_mtime_ns == _marked_time_ns(path, status)


def _marked_time_ns(path: str, status: os.stat_result) -> int:
    second = status.st_mtime_ns // _SECOND_NS
    checksum = zlib.crc32(os.fsencode(f"{os.path.basename(path)} {status.st_size} {second}"))
    return second * _SECOND_NS + checksum % (_SECOND_NS // _TICK_NS) * _TICK_NS

"""Link, rename, flush and delete files on every file system. The node uses `system/disk`.

Network drives, FUSE, exFAT and ZFS refuse some of these operations with various errors, sometimes
only briefly. So after any error, each function tries the next method, and only the last method
raises its error. `EIO` may mean a broken disk, or a server that does not support the operation.
"""

from __future__ import annotations

import errno
import logging
import os
import stat
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

log = logging.getLogger(__name__)

PIECE_BYTES: Final = 1024 * 1024
# With 1 MiB, Linux needs four times the processor time (6.18, ext4).
WRITTEN_AT_ONCE: Final = 256 * 1024
BUSY_PAUSES_S: Final = (0.05, 0.1, 0.2, 0.4)
"""How long to wait for a program that has a file open, if the file cannot be renamed meanwhile."""

O_BINARY: Final[int] = getattr(os, "O_BINARY", 0)
"""Without it, Windows changes line ends, and cuts off a last byte 0x1A when it opens a file."""


def error_numbers(*names: str) -> frozenset[int]:
    """Return the numbers of those errors that this system knows."""
    return frozenset(getattr(errno, name) for name in names if hasattr(errno, name))


_DISK_UNUSABLE: Final = error_numbers("ENOSPC", "EDQUOT", "EROFS", "ENXIO", "ENODEV", "ENOMEDIUM")
"""The disk is full, write-protected or gone: no other method can succeed."""

_DATA_LOST: Final = _DISK_UNUSABLE | error_numbers(
    "EIO", "EREMOTEIO", "EFBIG", "ENOMEM", "ESTALE", "ETIMEDOUT", "EHOSTDOWN", "ENOTCONN",
    "ECONNRESET", "ESHUTDOWN",
)  # fmt: skip
"""Written data may be lost. Other errors mean that the disk does not support flushing."""

_BUSY: Final = error_numbers(
    "EBUSY", "EACCES", "EPERM", "ETXTBSY", "EAGAIN", "EDEADLK", "ESTALE", "ETIMEDOUT", "EINTR"
)


def copy_bytes(source: int, target: int) -> None:
    """Copy the rest of an open file to another one."""
    while piece := os.read(source, PIECE_BYTES):
        write_all(target, piece)


def write_all(target: int, piece: bytes | bytearray | memoryview) -> None:
    """Write all bytes, even if the system accepts only some at a time."""
    left = memoryview(piece)
    while left:
        left = left[os.write(target, left[:WRITTEN_AT_ONCE]) :]


def flush(path: str | Path) -> None:
    """Wait until a file's content, or the names in a folder, are on the disk.

    Raises `OSError` if data was lost. Returns at once if the disk does not support this, as many
    network drives for folders.
    """
    if sys.platform == "win32" and os.path.isdir(path):
        return  # names are always durable on Windows
    try:
        descriptor = os.open(path, os.O_RDWR | O_BINARY if sys.platform == "win32" else os.O_RDONLY)
        try:
            flush_open(descriptor)
        finally:
            os.close(descriptor)
    except OSError as error:
        if error.errno in _DATA_LOST or isinstance(error, FileNotFoundError):
            raise
        log.debug("%s cannot be flushed: %s", path, error)


def flush_open(descriptor: int) -> None:
    """As `flush`, for an open file."""
    if sys.platform == "darwin":
        import fcntl

        # On macOS, fsync leaves the data in the drive's cache. Network drives have no F_FULLFSYNC.
        with suppress(OSError):
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
            return
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno in _DATA_LOST:
            raise
        log.debug("a file cannot be flushed: %s", error)


def link(source: str | Path, target: str | Path) -> bool:
    """Return False if the disk has no hard links. Raises `FileExistsError` if the name is taken."""
    try:
        os.link(source, target)
    except OSError as error:
        if not os.path.lexists(target):
            log.debug("no link: %s", error)
            return False
        if not _are_same(source, target):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(target)) from error
        # NFS may send the same request twice and return the result of the second one.
    return True


def _are_same(one: str | Path, other: str | Path) -> bool:
    try:
        return os.path.samestat(os.lstat(one), os.lstat(other))
    except OSError:
        return False


def replace(
    source: str | Path, target: str | Path, check: Callable[[], None] = lambda: None
) -> None:
    """Rename a file or folder over the target; not atomic on disks that can only copy.

    `check` is called before each try, and may raise an error to stop.
    """
    _rename(source, target, _replace_by_copy, check)


def rename_if_free(source: str | Path, target: str | Path) -> bool:
    """Rename a file; return False if the name is taken."""

    def require_free() -> None:
        if os.path.lexists(target):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(target))

    try:
        if link(source, target):
            with suppress(OSError):  # then the file keeps its old name, too
                delete_file(source)
        else:
            _rename(source, target, partial(_copy_into_place, mode_flag=os.O_EXCL), require_free)
    except FileExistsError:
        return False
    return True


def _rename(
    source: str | Path,
    target: str | Path,
    fallback: Callable[[str | Path, str | Path], None],
    check: Callable[[], None] = lambda: None,
) -> None:
    """Rename a file; wait for programs that have one of the files open."""
    before = os.lstat(source)
    for pause_s in (*BUSY_PAUSES_S, None):
        check()
        try:
            os.replace(source, target)
        except OSError as error:
            with suppress(OSError):
                if not os.path.lexists(source) and os.path.samestat(before, os.lstat(target)):
                    return  # NFS may have sent the request twice
            if error.errno in _DISK_UNUSABLE or not os.path.lexists(source):
                raise
            if error.errno in _BUSY and pause_s is not None:
                time.sleep(pause_s)
                continue
            if stat.S_ISDIR(before.st_mode):
                raise
            log.debug("no renaming: %s", error)
            check()
            fallback(source, target)
        return


def _replace_by_copy(source: str | Path, target: str | Path) -> None:
    open(source, "rb").close()  # if another program keeps the source to itself, the target stays
    with suppress(OSError):
        delete_file(target)  # some disks cannot replace a file
        os.replace(source, target)
        return
    _copy_into_place(source, target, os.O_TRUNC)


def _copy_into_place(source: str | Path, target: str | Path, mode_flag: int) -> None:
    """Copy a file to its target, then delete it."""
    flags = os.O_WRONLY | os.O_CREAT | mode_flag | getattr(os, "O_NOFOLLOW", 0)
    with open(source, "rb", buffering=0) as read:
        mode = os.fstat(read.fileno()).st_mode & 0o777
        write = os.open(target, flags | O_BINARY, mode | 0o200)
        try:
            copy_bytes(read.fileno(), write)
            flush_open(write)
        except BaseException:
            os.close(write)
            with suppress(OSError):
                os.unlink(target)  # an incomplete file must not look complete
            raise
        os.close(write)
    with suppress(OSError):
        delete_file(source)


def delete_file(path: str | Path) -> None:
    """Delete a file. Windows refuses while it is read-only, or open, as in a virus scanner."""
    for pause_s in (0, *BUSY_PAUSES_S) if os.name == "nt" else (0,):
        try:
            os.unlink(path)
        except PermissionError:
            with suppress(OSError):
                if stat.S_ISREG(mode := os.lstat(path).st_mode):
                    os.chmod(path, stat.S_IMODE(mode) | stat.S_IWUSR)
            time.sleep(pause_s)
        else:
            return
    os.unlink(path)

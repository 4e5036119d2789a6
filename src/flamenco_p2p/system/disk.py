"""File operations for every file system: clone, link, rename, copy, flush, lock.

Those that the writer of results needs come from `common/results/file_operations`.
"""

import logging
import os
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from string import ascii_uppercase
from typing import IO, Final

import msgspec
import psutil

from flamenco_p2p.common.results.file_operations import BUSY_PAUSES_S as BUSY_PAUSES_S
from flamenco_p2p.common.results.file_operations import O_BINARY as O_BINARY
from flamenco_p2p.common.results.file_operations import PIECE_BYTES as PIECE_BYTES
from flamenco_p2p.common.results.file_operations import WRITTEN_AT_ONCE as WRITTEN_AT_ONCE
from flamenco_p2p.common.results.file_operations import copy_bytes, error_numbers
from flamenco_p2p.common.results.file_operations import delete_file as delete_file
from flamenco_p2p.common.results.file_operations import flush as flush
from flamenco_p2p.common.results.file_operations import flush_open as flush_open
from flamenco_p2p.common.results.file_operations import link as link
from flamenco_p2p.common.results.file_operations import rename_if_free as rename_if_free
from flamenco_p2p.common.results.file_operations import replace as replace
from flamenco_p2p.common.results.file_operations import write_all as write_all
from flamenco_p2p.rules.files.network_filesystems import Mount

log = logging.getLogger(__name__)


SQLITE_SUFFIXES = ("-wal", "-shm")

PRIVATE_FOLDER_MODE: Final = 0o777 if sys.platform == "win32" else 0o700
"""On Windows, the data folder passes on its rights. With 0o700, Python would admit only the owner,
which is the group of administrators if it runs as one."""

_FICLONE: Final = 0x40049409  # of Linux
_DRIVE_REMOTE: Final = 4  # of Windows


_LOCKED: Final = error_numbers("EAGAIN", "EWOULDBLOCK", "EACCES", "EDEADLK", "EDEADLOCK") | {0}
"""Another process has the lock. Wine says 0."""


def clone(source: int, target: int) -> bool:
    """Make an empty file share the content of another one; return False if it cannot now.

    Both are descriptors. ZFS, for example, does not clone data that is a few seconds old.
    """
    if sys.platform == "linux":
        import fcntl

        try:
            fcntl.ioctl(target, _FICLONE, source)
            return True
        except OSError as error:
            log.debug("no clone: %s", error)
            if os.fstat(target).st_size:
                os.ftruncate(target, 0)
    return False


def copy(source: str | Path, target: str | Path) -> None:
    """Copy a file to a new one, as a clone if possible."""
    with open(source, "rb", buffering=0) as read, open(target, "xb", buffering=0) as write:
        if not clone(read.fileno(), write.fileno()):
            copy_bytes(read.fileno(), write.fileno())


def begin_flush(descriptor: int) -> None:
    """Start to write a file to the disk. If several begin, flushing them takes as long as one."""
    if sys.platform == "linux":
        with suppress(OSError):
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def read_when_free(path: Path) -> bytes:
    """Read a file that has just appeared. Windows refuses until its renaming has ended."""
    for pause_s in BUSY_PAUSES_S:
        with suppress(PermissionError):
            return path.read_bytes()
        time.sleep(pause_s)
    return path.read_bytes()


def rename_durably(source: Path, target: Path) -> None:
    """Rename a file on the same disk, replacing the target, so that it survives a power failure."""
    replace(source, target)
    flush(target.parent)
    if source.parent != target.parent:
        flush(source.parent)


def write_atomically(
    path: Path, content: bytes | Callable[[int], bytes], *, private: bool = False
) -> None:
    """Replace a small file in one step, so that it survives a power failure.

    `content`: may be a function that gets the file's inode number. `private`: only the owner can
    read the file.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    part = path.with_name(path.name + ".part")
    part.unlink(missing_ok=True)
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
    descriptor = os.open(part, flags | O_BINARY, 0o600 if private else 0o666)
    try:
        number = os.fstat(descriptor).st_ino
        write_all(descriptor, content if isinstance(content, bytes) else content(number))
        flush_open(descriptor)
    finally:
        os.close(descriptor)
    replace(part, path)


def unused_path(folder: Path, prefix: str) -> Path:
    """Return a path for a temporary file or folder in one of people's folders.

    `tempfile` does not suit these on Windows: it takes a refusal for a name that is in use, and
    tries two billion others. And files that leave its folders keep the rights of only their owner.
    """
    return folder / f"{prefix}{os.urandom(4).hex()}"


def create_private(path: Path) -> None:
    """Create an empty file that only its owner can read, unless it exists.

    An existing one is not opened: closing it would end the locks that SQLite holds on it. Errors
    are left to the code that writes the file.
    """
    with suppress(OSError):
        path.touch(0o600, exist_ok=False)


def write_quickly(path: Path, content: bytes, *, private: bool = False) -> None:
    """Replace a small file in one step, without waiting for the disk."""
    part = path.with_name(path.name + ".part")
    if private:
        create_private(part)
    part.write_bytes(content)
    replace(part, path)


def read_json[T](path: Path, kind: type[T], *, warns: bool = False) -> T | None:
    """Return the content of a small file; None if it is missing, unreadable or not of this kind."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except (OSError, ValueError, msgspec.DecodeError) as error:
        if warns and not isinstance(error, FileNotFoundError):
            log.warning("%s is ignored: %s", path, error)
        return None


def read_ids(path: Path) -> frozenset[bytes]:
    """Return what `write_ids` has written; nothing if the file is missing or damaged."""
    try:
        return frozenset(map(bytes.fromhex, path.read_text(encoding="ascii").split()))
    except OSError, ValueError:
        return frozenset()


def write_ids(path: Path, ids: Iterable[bytes]) -> None:
    path.write_text("".join(f"{one.hex()}\n" for one in sorted(ids)), encoding="ascii")


def lock(file: IO[bytes]) -> bool:
    """Return False if another process has the lock. Raises `OSError` if the disk has no locks."""
    if sys.platform == "win32":
        import msvcrt

        is_ours = _try_lock(lambda: msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1))
    else:
        import fcntl

        try:
            is_ours = _try_lock(lambda: fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB))
        except OSError as error:  # some disks only support the other kind of lock
            log.debug("no flock: %s", error)
            is_ours = _try_lock(lambda: fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB))
    return is_ours


def unlock(file: IO[bytes]) -> None:
    """Unlock and close. Closing is not enough: a starting child briefly shares the open file."""
    if sys.platform != "win32":
        import fcntl

        with suppress(OSError):  # closing releases the other kind of lock
            fcntl.flock(file, fcntl.LOCK_UN)
    file.close()


def _try_lock(take: Callable[[], object]) -> bool:
    try:
        take()
    except OSError as error:
        if error.errno in _LOCKED:
            return False
        raise
    return True


def real_path(path: str | Path) -> Path:
    """Return an absolute path without links. Some of Windows' virtual drives cannot tell it."""
    try:
        return Path(os.path.realpath(path))
    except OSError:
        return Path(os.path.abspath(path))


def is_mounted(point: Path) -> bool:
    try:  # on Windows, drives and shares count as mount points even while they are gone
        return os.path.isdir(point) and os.path.ismount(point)
    except OSError:
        return False


def mount_of(path: Path) -> Path:
    """Return the mount point of the disk for a path, which need not exist."""
    real = real_path(path)
    return next((each for each in (real, *real.parents) if is_mounted(each)), Path(real.anchor))


def mounts() -> list[Mount]:
    """Return all disks of this machine, including network drives; none if they cannot be read."""
    try:  # on Windows, psutil would ask the server of each network drive, which may hang
        disks = psutil.disk_partitions(all=sys.platform != "win32")
    except OSError, psutil.Error:
        return []
    found = [Mount(disk.mountpoint, disk.fstype, disk.opts) for disk in disks]
    if sys.platform == "win32":
        import ctypes

        roots, kind_of = (
            (f"{one}:\\" for one in ascii_uppercase),
            ctypes.windll.kernel32.GetDriveTypeW,
        )
        found += [Mount(one, "a share", "remote") for one in roots if kind_of(one) == _DRIVE_REMOTE]
    return found


def sqlite_side_files(path: Path) -> list[Path]:
    sides = [path.with_name(path.name + suffix) for suffix in SQLITE_SUFFIXES]
    return [side for side in sides if side.exists()]

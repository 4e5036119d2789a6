"""Explain errors of the operating system."""

import errno
import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.system.tools import runs_on

_DISK_FULL: Final = frozenset({errno.ENOSPC, getattr(errno, "EDQUOT", errno.ENOSPC)})
MACOS_FILE_SETTINGS: Final = "System Settings > Privacy & Security > Files & Folders"


def is_denied_by_macos(error: Exception) -> bool:
    """Return whether the node lacks the permission for a folder such as Documents, or for a drive.

    A file's own rights would give EACCES.
    """
    return runs_on("darwin") and isinstance(error, OSError) and error.errno == errno.EPERM


def is_disk_full(error: Exception) -> bool:
    """An exhausted quota counts, too."""
    return isinstance(error, OSError) and error.errno in _DISK_FULL


def has_too_many_files(folder: Path) -> bool:
    """Return whether a disk has free space, but no free inodes."""
    if sys.platform != "win32":
        with suppress(OSError):
            disk = os.statvfs(folder)
            return disk.f_files > 0 and disk.f_favail == 0 and disk.f_bavail > 0
    return False


def forbids_programs(path: Path) -> bool:
    """Return whether a file or folder is on a disk that is mounted with `noexec`."""
    if sys.platform == "linux":
        with suppress(OSError):
            return bool(os.statvfs(path).f_flag & os.ST_NOEXEC)
    return False


def file_error_text(error: Exception) -> str:
    """Return why a file cannot be used, without its path, as the end of a sentence."""
    if is_denied_by_macos(error):
        return f"macOS does not allow it; see {MACOS_FILE_SETTINGS}"
    return (getattr(error, "strerror", None) or str(error)).lower()


def connection_error_text(error: OSError) -> str:
    """Return why a connection failed, without addresses, as the end of a sentence."""
    import socket
    import ssl  # slow, and the child that scans a .blend does not need it

    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    if isinstance(error, ssl.SSLError | socket.gaierror) or getattr(error, "winerror", None):
        return (error.strerror or str(error)).lower()  # these have numbers of their own
    return os.strerror(error.errno).lower() if error.errno else str(error)

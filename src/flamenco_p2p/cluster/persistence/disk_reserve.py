"""Reserve some disk space for the time when the disk is full.

Whatever fills a disk, people must still be able to stop and delete jobs. So a file keeps some
space, and gives way to the farm's tables when they need it.
"""

import os
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Final

NAME: Final = "reserve"
SIZE_BYTES: Final = 16 * 1024**2  # This is enough for tens of thousands of changes.
START_BYTES: Final = 1024**2  # A node needs this much for the small files of its start.
_SHARE: Final = 16  # The reserve takes at most 1/16 of the free space, as disks may be small.


class DiskReserve:
    """A file that keeps space free in a folder. Its methods block."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / NAME
        self._size = 0
        self.is_released = False

    def fill(self) -> bool:
        """Create or enlarge the reserve file; return whether the disk had enough space."""
        size = min(SIZE_BYTES, shutil.disk_usage(self._path.parent).free // _SHARE)
        if size < self._size // 2:
            return False
        self._size = max(size, self._size)
        try:
            _allocate(self._path, size)
        except OSError:
            self.release()
            return False
        self.is_released = False
        return True

    def make_room_for_start(self) -> None:
        """Give up a little of the space that an earlier run has kept, if the disk is full."""
        with suppress(OSError):
            if shutil.disk_usage(self._path).free < START_BYTES:
                os.truncate(self._path, max(0, self._path.stat().st_size - START_BYTES))

    def release(self) -> bool:
        """Delete the reserve file, so the tables get its space; return whether any was freed."""
        self.is_released = True
        with suppress(OSError):
            size = self._path.stat().st_size
            self._path.unlink()
            return size > 0
        return False


def _allocate(path: Path, size: int) -> None:
    """Create or enlarge a file so that it really occupies `size` bytes of the disk."""
    with path.open("ab") as file:
        missing = size - file.tell()
        if missing > 0 and hasattr(os, "posix_fallocate"):
            os.posix_fallocate(file.fileno(), file.tell(), missing)
        elif missing > 0:
            file.write(bytes(missing))

"""A disk that tests can fill, so that SQLite meets a real write error.

As root, this is a small tmpfs; otherwise a limit on the size of this process's files.
"""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

SIZE_MIB = 8


class SmallDisk:
    """A folder on a disk that `fill` fills and `free` empties."""

    def __init__(self, folder: Path, *, mounted: bool) -> None:
        self.folder = folder
        self.is_mounted = mounted
        self._ballast = folder / "ballast"
        self._limit: tuple[int, int] | None = None

    def fill(self) -> None:
        """Fill the disk."""
        if not self.is_mounted:
            import resource

            self._limit = resource.getrlimit(resource.RLIMIT_FSIZE)
            resource.setrlimit(resource.RLIMIT_FSIZE, (4096, self._limit[1]))
            return
        with self._ballast.open("wb", buffering=0) as file:
            for size in (65536, 1):
                try:
                    while file.write(bytes(size)):
                        pass
                except OSError:
                    continue

    def leave_free(self, size: int) -> None:
        """Resize a mounted disk so that this many bytes are free."""
        total = shutil.disk_usage(self.folder).used + size
        subprocess.run(["mount", "-o", f"remount,size={total}", str(self.folder)], check=True)

    def free(self) -> None:
        """Free the space again."""
        self._ballast.unlink(missing_ok=True)
        if self._limit is not None:
            import resource

            resource.setrlimit(resource.RLIMIT_FSIZE, self._limit)
            self._limit = None


@contextmanager
def small_disk(folder: Path, size_mib: int = SIZE_MIB) -> Iterator[SmallDisk]:
    """Provide a small disk, or else limit the size of files."""
    folder.mkdir()
    size = f"size={size_mib}m"
    mount = ["mount", "-t", "tmpfs", "-o", size, "tmpfs", str(folder)]
    mounted = os.geteuid() == 0 and subprocess.run(mount, check=False).returncode == 0
    disk = SmallDisk(folder, mounted=mounted)
    try:
        yield disk
    finally:
        disk.free()
        if mounted:
            subprocess.run(["umount", str(folder)], check=True)

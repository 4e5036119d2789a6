"""The folder in which this machine's Blenders keep raw passes. Everything here blocks.

Raw passes are a render engine's lossless result, from which a frame can be composited again without
rendering. The folder is only a cache, so its files may vanish at any moment. A frame without its
passes is rendered as usual.
"""

import math
import os
import threading
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.common.machine import own_files
from flamenco_p2p.common.machine.own_folders import Contents, delete_paths, is_link
from flamenco_p2p.common.machine.own_names import DATA_FOLDER
from flamenco_p2p.common.protocol.raw_passes import INCOMING_FOLDER, SUFFIX
from flamenco_p2p.files.folders import RAW_PASSES
from flamenco_p2p.system.disk import delete_file

_LONGEST_FRAME_S: Final = 7 * 86_400


class RawPassFolder:
    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock = threading.Lock()
        # Sizes can be cached by file name, because a name always stands for the same content.
        self._sizes: dict[str, int] = {}

    def size_bytes(self) -> int:
        """Return the size of all stored passes; only new files' sizes are read from disk."""
        try:
            names = [name for name in os.listdir(self.path) if name.endswith(SUFFIX)]  # noqa: PTH208 -- there may be thousands
        except OSError:
            return 0
        with self._lock:
            known = self._sizes
            self._sizes = {name: known.get(name) or self._size_of(name) for name in names}
            return sum(self._sizes.values())

    def _size_of(self, name: str) -> int:
        try:
            return (self.path / name).stat().st_size
        except OSError:
            return 0

    def free(self, size: float = math.inf, *, unused_since_s: float = math.inf) -> None:
        """Delete passes until they have freed `size` bytes, the longest unused first."""
        files = []
        for path in own_files.files_in(self.path, RAW_PASSES):
            with suppress(OSError):
                status = path.stat()
                files.append((status.st_mtime, status.st_size, path))
        for used_s, file_bytes, path in sorted(files):
            if size <= 0 or used_s >= unused_since_s:
                break
            # On Windows, a file cannot be deleted while a Blender reads it.
            with suppress(OSError):
                delete_file(path)
                size -= file_bytes

    def delete_leftovers(self, before_s: float) -> None:
        """Delete the unfinished passes that Blenders have left before `before_s`, in Unix time.

        An empty folder is kept a week longer, since its Blender may still be rendering a long
        frame.
        """
        for folder in (self.path / INCOMING_FOLDER).glob("*"):
            with suppress(OSError):
                idle_s = 0 if any(folder.iterdir()) else _LONGEST_FRAME_S
                place = f"{RAW_PASSES}/{INCOMING_FOLDER}/{folder.name}"
                is_old = folder.stat().st_mtime < before_s - idle_s
                if is_old and DATA_FOLDER.has_folder(place) and not is_link(folder):
                    delete_paths(Contents(own_files.files_in(folder, place), [folder]))

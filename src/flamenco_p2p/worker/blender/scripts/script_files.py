"""Runs inside Blender: find the files that scripts write while frames are rendered.

Python tells of those that it opens, wherever they are. Those of Blender's own functions and of
other programs are found by looking at the job's copied files.
"""

from __future__ import annotations

import os
import re
import shutil
import stat
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

_CACHES = re.compile(r"__pycache__|blendcache_.*|fluid-\w{8}|BL_proxy")
_SETTLED_S = 0.05


class ScriptFiles:
    """Watches while `is_on`. Python keeps each instance for good.

    `extended`: files that were opened to add to them. `removed`: deleted or renamed ones.
    """

    def __init__(self) -> None:
        self.is_on = False
        self.extended: set[Path] = set()
        self.removed: set[Path] = set()
        self.checkout = ""
        self._opened: set[Path] = set()
        self._known: dict[Path, tuple[int, int]] = {}
        sys.addaudithook(self._hear)

    def begin(self) -> None:
        """Forget all that was written so far."""
        self._opened.clear()
        self.removed.clear()
        self._known = self._look()

    def take(self) -> list[Path]:
        """Return the files that were written since the last call."""
        before, self._known = self._known, self._look()
        opened, self._opened = self._opened, set()
        found = {path for path, state in self._known.items() if before.get(path) != state} - opened
        if found:  # another Blender may render the same copy, and still be writing
            with suppress(FileNotFoundError):
                found -= {Path(os.fsdecode(one)) for one in self._claims.read_bytes().split(b"\0")}
        if found:
            time.sleep(_SETTLED_S)
            found = {path for path in found if _state(path) == self._known[path]}
        return sorted(path for path in found | opened if path.is_file())

    @property
    def _claims(self) -> Path:
        """The list of files in the checkout that scripts of any Blender have opened."""
        return Path(f"{self.checkout}-written")

    def _look(self) -> dict[Path, tuple[int, int]]:
        paths = []
        for folder, folders, names in os.walk(self.checkout) if self.checkout else ():
            folders[:] = [name for name in folders if not _CACHES.fullmatch(name)]
            paths += [Path(folder, name) for name in names]
        return {path: _state(path) for path in paths}

    def _hear(self, event: str, arguments: tuple[Any, ...]) -> None:
        if not self.is_on or event not in ("open", "os.rename", "os.remove"):
            return
        with suppress(OSError, TypeError, ValueError):  # such as a descriptor for a path
            path = _absolute(arguments[0])
            if event != "open":
                self.removed.add(path)
                if os.name == "nt":  # it deletes no read-only file
                    self._make_writable(path)
                if event == "os.rename":
                    self._add(_absolute(arguments[1]))
            elif arguments[2] & (os.O_WRONLY | os.O_RDWR) and path != self._claims:
                self._add(path)
                if arguments[2] & os.O_APPEND:
                    self.extended.add(path)

    def _add(self, path: Path) -> None:
        if "__pycache__" in path.parts or path in self._opened:
            return
        self._opened.add(path)
        if self.checkout and path.is_relative_to(self.checkout):
            path.parent.mkdir(parents=True, exist_ok=True)  # only folders with inputs are copied
            with self._claims.open("ab") as claims:
                claims.write(os.fsencode(path) + b"\0")
            self._make_writable(path)

    def _make_writable(self, path: Path) -> None:
        """Replace an input, which is a read-only link to the node's cache, with a copy."""
        if not self.checkout or not path.is_file():
            return
        path = path.resolve()
        status = path.stat()
        is_own = status.st_nlink == 1 and status.st_mode & stat.S_IWUSR
        if is_own or not path.is_relative_to(Path(self.checkout).resolve()):
            return
        copy = Path(f"{self._claims}-{os.getpid()}")
        self.is_on = False
        try:
            shutil.copyfile(path, copy)
            if os.path.samestat(status, path.stat()):  # else another Blender was faster
                _replace_read_only(path, copy)
        finally:
            with suppress(OSError):
                copy.unlink()
            self.is_on = True


def _replace_read_only(path: Path, new: Path) -> None:
    if os.name == "nt":  # for all links; the node protects its file again at the next use
        path.chmod(stat.S_IWRITE)
    try:
        new.replace(path)
    except OSError:
        path.chmod(path.stat().st_mode & ~0o222)  # the script must not write to the cache
        raise


def _absolute(path: Any) -> Path:
    return Path(os.path.abspath(os.fsdecode(path)))  # noqa: PTH100 -- links stay


def _state(path: Path) -> tuple[int, int]:
    """Return a file's size and time. The node changes the time of those that it has linked."""
    try:
        status = path.lstat()
    except OSError:
        return -1, 0
    return status.st_size, status.st_mtime_ns if status.st_nlink == 1 else 0

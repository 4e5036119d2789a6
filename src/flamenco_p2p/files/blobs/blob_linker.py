"""Put blobs into folders where programs read them, without storing them twice if possible.

Each file is a clone that shares the disk's blocks, else a hard link where programs cannot write to
it, else a copy. All files get an integrity mark, which shows whether a program has changed them,
and are read-only where programs can still read them then.

Everything here blocks.
"""

from __future__ import annotations

import os
import shutil
import stat
import subprocess
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing, suppress
from functools import cached_property
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any, Final

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.files.blobs.integrity_mark import (
    has_integrity_mark,
    set_integrity_mark,
    sha256_of,
)
from flamenco_p2p.files.blobs.staging import Reservation, StagingArea
from flamenco_p2p.system.disk import clone, copy, delete_file, link
from flamenco_p2p.system.tools import user_id

_BAKED: Final = lazy_pattern(r"/meta/[^/]*[.]json\Z")


def needs_write_access(path: str) -> bool:
    """Return whether programs open a file for writing although they only read it.

    Blender does so with baked geometry nodes, and shows nothing if it may not write.
    """
    return _BAKED.search(path) is not None


class BlobLinker:
    """Puts blobs where programs read them.

    `staging` reserves disk space for copies; all paths are below `folder`.
    """

    def __init__(self, staging: StagingArea, folder: str) -> None:
        self._staging = staging
        self._folder = folder

    @cached_property
    def read_only_prefix(self) -> tuple[str, ...] | None:
        """The words with which a command line must begin there; see `find_read_only_prefix`."""
        os.makedirs(self._folder, exist_ok=True)
        return find_read_only_prefix(self._folder)

    @cached_property
    def _keeps_integrity_marks(self) -> bool:
        os.makedirs(self._folder, exist_ok=True)
        with NamedTemporaryFile(dir=self._folder) as file:
            set_integrity_mark(file.name)
            return has_integrity_mark(os.stat(file.name))

    def place_files(self, files: Iterable[tuple[str, str]]) -> None:
        """Put blobs at paths that do not exist yet. Raises `StorageFull`, `OSError`.

        `files` are pairs of a blob's path and the new path. Copies come last, and none is made
        unless there is room for all.
        """
        to_copy, clones = [], True
        for blob, path in files:
            if needs_write_access(path):
                to_copy.append((blob, path))
                continue
            clones = clones and _clone(blob, path)  # if one fails, all do
            if not clones and not self._link(blob, path):
                to_copy.append((blob, path))
        if to_copy:
            self._copy(to_copy)

    def _copy(self, files: Sequence[tuple[str, str]]) -> None:
        with closing(Reservation(self._staging)) as space:
            space.add(sum(os.path.getsize(blob) for blob, _ in files))
            for blob, path in files:
                copy(blob, path)
                set_integrity_mark(path)
                if needs_write_access(path):
                    os.chmod(path, stat.S_IRUSR | stat.S_IWUSR)
                space.release(os.path.getsize(path))

    def _link(self, blob: str, path: str) -> bool:
        """Make a hard link, unless programs could write to the blob through it."""
        return self.read_only_prefix is not None and link(blob, path)

    def is_unchanged(self, path: str, blob: Blob) -> bool:
        """Return whether a placed file still exists and is unchanged.

        On disks that cannot keep integrity marks, the file is read.
        """
        try:
            status = os.lstat(path)
            if not stat.S_ISREG(status.st_mode) or status.st_size != blob.size:
                return False
            if needs_write_access(path) and not status.st_mode & stat.S_IWUSR:
                return False  # placed by an older version
            return has_integrity_mark(status) or (
                not self._keeps_integrity_marks and sha256_of(path) == blob.sha
            )
        except (FileNotFoundError, NotADirectoryError):
            return False


def _clone(blob: str, path: str) -> bool:
    with open(blob, "rb") as source, open(path, "xb") as target:
        is_clone = clone(source.fileno(), target.fileno())
    if is_clone:
        set_integrity_mark(path)
    else:
        delete_file(path)
    return is_clone


def delete_folder(path: str) -> None:
    """Delete a folder with its content, if it exists. An interrupted call can be repeated.

    Links in it are deleted, never followed.
    """

    def retry(action: Callable[..., Any], target: str, error: Any) -> None:
        if isinstance(error[1], FileNotFoundError):
            return
        with suppress(OSError):
            if not os.path.islink(target):
                os.chmod(target, stat.S_IRWXU)  # our files are read-only; tasks may do the same
            if target != path:
                os.chmod(os.path.dirname(target), stat.S_IRWXU)
            if action in (os.unlink, os.rmdir):
                action(target)

    shutil.rmtree(path, onerror=retry)


_SETPRIV: Final = ("setpriv", "--bounding-set", "-dac_override")
_MODES_TEST: Final = 'test -w "$0" && ! test -w "$1"'


def find_read_only_prefix(folder: str) -> tuple[str, ...] | None:
    """Return the words that start a program without the right to write to read-only files.

    None: there is no way. The program can still write to `folder`. Blocks. Raises `OSError`.
    """
    if user_id() != 0:
        return ()
    with NamedTemporaryFile(dir=folder) as file:
        try:
            Path(file.name).chmod(0o444)
        except OSError:  # a disk without permissions
            return None
        command = [*_SETPRIV, "sh", "-c", _MODES_TEST, folder, file.name]
        try:
            result = subprocess.run(command, check=False, capture_output=True)  # noqa: S603 -- ours
        except OSError:
            return None
    return _SETPRIV if result.returncode == 0 else None

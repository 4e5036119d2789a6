"""The one way in which a result gets its name in a person's folder.

Just before each write, the writer looks at the file that has the name. It replaces the file only if
the farm has made exactly these bytes, and sets any other file or link aside. A retouch stays while
the picture under it is the same, and returns with that picture.
"""

from __future__ import annotations

import errno
import itertools
import os
import re
import secrets
import stat
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from ..formats.image_names import is_image
from ..formats.pixel_digests import pixel_digest
from . import file_operations
from .ledger import Ledger, digest_of, ledger_of
from .marks import has_output_mark, set_output_mark
from .places import Place, SetAside

OLD: Final = "old"
UNFINISHED: Final = "unfinished"
_PICTURE_BYTES: Final = 16
_BACKUP_NAME: Final = re.compile(rf"\.({OLD}|{UNFINISHED})[0-9]*$")


@dataclass(frozen=True)
class Version:
    """The state of a file, which differs after nearly any change."""

    mode: int
    inode: int = field(compare=False)  # some network drives make up a new one for each look
    size: int
    mtime_ns: int

    @property
    def state(self) -> str:
        """A text for records. It outlasts a rename, and is the same on each machine."""
        return f"{self.size} {self.mtime_ns // 10**6}"


class _Backup(NamedTuple):
    path: Path
    version: Version


class Changed(OSError):
    """Another program has changed the file in a result's place, after the writer's look."""


def version_of(path: str | Path, *, follow_link: bool = False) -> Version | None:
    """Return the state of a file or link; None if there is none. Raises `OSError`."""
    try:
        status = os.stat(path) if follow_link else os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return None
    return Version(stat.S_IFMT(status.st_mode), status.st_ino, status.st_size, status.st_mtime_ns)


def picture_of(file: Path) -> str:
    """Return the name by which records know the picture in a file. Raises `OSError`."""
    return pixel_digest(file)[:_PICTURE_BYTES].hex()


def is_backup(name: str) -> bool:
    """Return whether a file has a name for those that are set aside."""
    return _BACKUP_NAME.search(name) is not None


def backup_of(place: Path, retouch: SetAside) -> Path | None:
    """Return the file of a retouch that was set aside, if it is still there and unchanged."""
    ending = retouch.name.removeprefix(place.name)
    if not _BACKUP_NAME.fullmatch(ending):  # other machines write the records of a shared folder
        return None
    found = version_of(backup := place.with_name(place.name + ending))
    return backup if found and found.state == retouch.state else None


class Writer:
    """Writes results. All methods raise `OSError`.

    `ledger`: None if only marks tell the farm's files. `on_progress` is called before each change
    and while files are read, and may raise an error to stop: hours may pass if a drive hangs.
    """

    def __init__(
        self, ledger: Ledger | None, on_progress: Callable[[], None] = lambda: None
    ) -> None:
        self._ledger = ledger
        self._on_progress = on_progress

    @classmethod
    def for_shared(
        cls, folder: str | Path, on_progress: Callable[[], None] = lambda: None
    ) -> Writer:
        """Return the writer for a folder into which several machines write."""
        return cls(ledger_of(folder), on_progress)

    def put_in_place(
        self,
        new: Path,
        target: Path,
        *,
        digest: str = "",
        job: str = "",
        retouch_of: str | None = None,
    ) -> Path | None:
        """Move a complete file to its place; return the new name of a file that has made room.

        `new` should be on the same drive; it is deleted if a retouch of its picture is there.
        `digest`: its own, if known. `job`: whose it is, in a shared folder. `retouch_of`: a person
        has made it from this picture ("": an unknown one), so it must never count as the farm's.
        """
        if retouch_of is None:
            self._claim(new, target, digest)
        if self._ledger is None or not is_image(target.name):
            return self._move(new, target, is_retouched=False)
        picture = self._picture_of(new) if retouch_of is None else retouch_of
        before, written = self.place(target), version_of(new)
        is_same_picture = bool(picture) and picture == before.picture
        backup = self._move(new, target, is_retouched=is_same_picture)
        state = written.state if written and retouch_of is None else ""
        saved_ms = written.mtime_ns // 10**6 if written else 0
        place = replace(before, picture=picture, job=job, state=state, saved_ms=saved_ms)
        if backup and (moved := version_of(backup)):
            place = place.with_set_aside(SetAside(before.picture, backup.name, moved.state))
        self._ledger.set_place(target, place)
        if (retouch := place.retouch_of(picture)) and self._bring_back(retouch, target, written):
            self._ledger.set_place(target, place.without(retouch))
        return backup

    def _move(self, new: Path, target: Path, *, is_retouched: bool) -> Path | None:
        """`is_retouched`: a person's file in the place is a retouch of the new picture."""
        backup = None
        while True:
            if (seen := version_of(target)) is None:
                self._on_progress()
                if file_operations.rename_if_free(new, target):
                    return backup
            elif stat.S_ISDIR(seen.mode):
                raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(target))
            elif self.is_farms(target):
                if self._replace(new, target, {target: seen}):
                    return backup
            elif is_retouched and os.path.exists(target):
                file_operations.delete_file(new)
                return backup
            elif equal := self._equal_backup(target):
                if self._replace(new, target, {equal.path: equal.version, target: seen}):
                    return equal.path
            else:
                with suppress(FileNotFoundError):  # another machine was faster
                    backup = self.set_aside(target)

    def _bring_back(self, retouch: SetAside, target: Path, written: Version | None) -> bool:
        """Put a retouch in the place of the file that was just written; return whether it is."""
        with suppress(FileNotFoundError, PermissionError):  # then it stays where it is
            backup = backup_of(target, retouch)
            if backup and written and version_of(target) == written:
                return self._replace(backup, target, {target: written})
        return False

    def place(self, path: Path) -> Place:
        found = self._ledger.places(path.parent, [path.name]) if self._ledger else {}
        return found.get(path.name, Place())

    def is_retouch(self, path: Path) -> bool:
        """Return whether a person's file lies over a picture that the writer knows."""
        return os.path.isfile(path) and not self.is_farms(path) and bool(self.place(path).picture)

    def claim(self, file: Path, *, digest: str = "") -> None:
        """Record that the farm has made a file that a program has written in its place.

        The picture of the last result is no longer there, so no retouch can be one of it.
        """
        self._claim(file, file, digest)
        if self._ledger is not None and (place := self.place(file)).picture:
            self._ledger.set_place(file, Place(set_aside=place.set_aside))

    def _claim(self, file: Path, place: Path, digest: str) -> None:
        if self._ledger is not None:
            self._ledger.add_made(digest or digest_of(file, self._on_progress))
        set_output_mark(str(file), str(place))

    def _picture_of(self, file: Path) -> str:
        self._on_progress()
        return picture_of(file)

    def is_farms(self, path: Path) -> bool:
        """Return whether nothing of a person goes with a file. An empty one is a placeholder."""
        seen = version_of(path)
        if seen is None or not stat.S_ISREG(seen.mode):
            return False
        if not seen.size or has_output_mark(str(path)):
            return True
        if self._ledger is None:
            return False
        try:
            return self._ledger.has_made(digest_of(path, self._on_progress))
        except (PermissionError, FileNotFoundError):
            return False

    def set_aside(self, path: Path, ending: str = OLD) -> Path:
        """Give a file or link the first free name with an ending; return that name."""
        return self._move_to_backup(path, path, ending)

    def protect(self, path: Path) -> Path | None:
        """Prepare a file for a program that overwrites it in place; return its backup, if any.

        The name keeps its content, as the program may read it first, or may never write. A link
        becomes a copy, so that nothing is written through it.
        """
        if (seen := version_of(path)) is None:
            return None
        if stat.S_ISLNK(seen.mode) and not os.path.exists(path):
            return self.set_aside(path)
        if not os.path.isfile(path):
            return None
        is_link = stat.S_ISLNK(seen.mode) or os.lstat(path).st_nlink > 1
        if not is_link and self.is_farms(path):
            return None
        if not is_link and (equal := self._equal_backup(path)):
            return equal.path
        copy = path.with_name(f"{secrets.token_hex(8)}.part")
        try:
            self._copy(path, copy)
            if is_link:
                backup = self.set_aside(path)
                file_operations.rename_if_free(copy, path)
            else:
                backup = self._move_to_backup(copy, path, OLD)
        finally:
            with suppress(OSError):
                file_operations.delete_file(copy)
        return backup

    def _move_to_backup(self, file: Path, place: Path, ending: str) -> Path:
        """Give a file the first free name for the backups of a place; return that name."""
        seen = version_of(file)
        while True:
            backup = _reserve_backup(place, ending)
            try:
                file_operations.replace(file, backup, partial(self._require_empty, backup))
            except Changed:
                continue
            except BaseException:
                with suppress(OSError):  # a drive may report an error after it has renamed the file
                    if version_of(file) == seen and not os.lstat(backup).st_size:
                        os.unlink(backup)
                raise
            return backup

    def _require_empty(self, reserved: Path) -> None:
        """A person may save a file under a name that the writer has reserved."""
        self._on_progress()
        if (found := version_of(reserved)) and found.size:
            raise Changed

    def _replace(self, new: Path, target: Path, seen: Mapping[Path, Version]) -> bool:
        """Replace a file; return False if one has changed on which that decision rests."""

        def check() -> None:
            self._on_progress()
            _require_unchanged(seen)

        try:
            file_operations.replace(new, target, check)
        except Changed:
            return False
        return True

    def _equal_backup(self, path: Path) -> _Backup | None:
        """Return a file that was set aside earlier and has the same bytes."""
        seen, digest = version_of(path), ""
        if seen is None or not stat.S_ISREG(seen.mode):
            return None
        for backup in itertools.takewhile(os.path.lexists, _backup_names(path, OLD)):
            other = version_of(backup)
            if other is not None and (other.mode, other.size) == (seen.mode, seen.size):
                with suppress(PermissionError, FileNotFoundError):
                    digest = digest or digest_of(path, self._on_progress)
                    if digest_of(backup, self._on_progress) == digest:
                        return _Backup(backup, other)
        return None

    def _copy(self, source: Path, target: Path) -> None:
        with source.open("rb") as read, target.open("xb") as write:
            while piece := read.read(file_operations.PIECE_BYTES):
                write.write(piece)
                self._on_progress()
        file_operations.flush(target)


def _require_unchanged(seen: Mapping[Path, Version]) -> None:
    if any(version_of(path) != version for path, version in seen.items()):
        raise Changed


def _backup_names(path: Path, ending: str) -> Iterator[Path]:
    for number in itertools.count(1):
        yield path.with_name(f"{path.name}.{ending}{number if number > 1 else ''}")


def _reserve_backup(path: Path, ending: str) -> Path:
    """Create an empty file with the first free name, so that no other machine takes it."""
    for backup in _backup_names(path, ending):
        if not os.path.lexists(backup):
            with suppress(FileExistsError):
                backup.touch(exist_ok=False)
                return backup
    raise AssertionError("the names never end")

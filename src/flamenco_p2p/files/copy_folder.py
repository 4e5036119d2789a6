"""The folder with the copies of Blender and FFmpeg that this machine has got from others.

A copy counts as complete once it has its description file, which is written last and deleted first.
All methods block.
"""

import os
import platform
import stat
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused, TooLarge
from flamenco_p2p.common.machine.own_folders import delete_tree, is_own
from flamenco_p2p.config import os_name
from flamenco_p2p.farm import software as records
from flamenco_p2p.farm.software import FolderListing, PortableProgram
from flamenco_p2p.files.blobs.staging import has_integrity_mark, sha256_of
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.system import disk

KEPT_UNUSED_S: Final = 30 * 86_400
_DESCRIPTION: Final = "program.json"
_LISTING: Final = "listing"
_NAMES: Final = ("blender-*", "ffmpeg-*")

_PROCESSORS: Final = {"amd64": "x86_64", "aarch64": "arm64"}

MAX_FILES: Final = 100_000
MAX_BYTES: Final = 16 * 1024**3
_EXECUTABLE: Final = stat.S_IXUSR | stat.S_IXGRP | stat.S_IXOTH
_NOT_OF_PROGRAMS: Final = ("__pycache__", ".git")


class CopyFolder:
    def __init__(self, data_dir: Path) -> None:
        self._root = data_dir / "programs"
        # Maps the path of each file whose digest was found right to its modification time at that
        # check.
        self._checked: dict[str, int] = {}

    def place_of(self, program: PortableProgram) -> LocalProgram:
        folder = self._root / f"{program.title.lower().replace(' ', '-')}-{program.id}" / "files"
        return LocalProgram(program, folder, str(folder / program.start))

    def programs(self) -> list[LocalProgram]:
        """Return the complete copies that run on this system."""
        found = []
        for path in sorted(self._root.glob(f"*/{_DESCRIPTION}")):
            with suppress(OSError, ValueError, msgspec.DecodeError):
                copy = self.place_of(msgspec.json.decode(path.read_bytes(), type=PortableProgram))
                if copy.program.system == this_system() and Path(copy.path).is_file():
                    found.append(copy)
        return found

    def blenders(self) -> tuple[str, ...]:
        return tuple(one.path for one in self.programs() if one.program.kind == "blender")

    def save_listing(self, copy: LocalProgram, listing: FolderListing) -> None:
        disk.write_atomically(copy.folder.parent / _LISTING, records.encode_listing(listing))

    def is_whole(self, copy: LocalProgram) -> bool:
        """Return whether a copied program still has all its files, with their original content."""
        with suppress(OSError, Refused):
            listing = records.decode_listing((copy.folder.parent / _LISTING).read_bytes())
            has_links = all((copy.folder / one).is_symlink() for one in listing.links)
            return has_links and all(self._is_intact(copy.folder, one) for one in listing.files)
        return False

    def _is_intact(self, folder: Path, file: records.ListedFile) -> bool:
        status = (place := folder / file.path).stat()
        cannot_run = file.is_executable and not os.access(place, os.X_OK)
        if cannot_run or status.st_size != file.blob.size:
            return False
        if has_integrity_mark(status) or self._checked.get(str(place)) == status.st_mtime_ns:
            return True
        if sha256_of(str(place)) != file.blob.sha:
            return False
        self._checked[str(place)] = status.st_mtime_ns
        return True

    def keep(self, copy: LocalProgram) -> None:
        """Mark a checked copy as complete, or as recently used. Raises `OSError`."""
        disk.write_atomically(copy.folder.parent / _DESCRIPTION, msgspec.json.encode(copy.program))

    def delete(self, copy: LocalProgram) -> None:
        _delete(copy.folder.parent)

    def delete_unused(self) -> None:
        """Delete incomplete copies, and those that no job has needed for a month."""
        for folder in [one for name in _NAMES for one in self._root.glob(name)]:
            with suppress(OSError):
                if clock.now_ms() / 1000 - (folder / _DESCRIPTION).stat().st_mtime < KEPT_UNUSED_S:
                    continue
            _delete(folder)


def _delete(folder: Path) -> None:
    with suppress(OSError):
        if is_own(folder):
            (folder / _DESCRIPTION).unlink()
    delete_tree(folder, ignore_errors=True)


class LocalProgram(NamedTuple):
    program: PortableProgram
    folder: Path
    path: str  # This is the path of the program's executable.

    def files(self) -> FoundFolder:
        """Return the program's files, without people's preferences and scenes.

        Blocks. Raises `OSError` and `TooLarge`.
        """
        if self.program.kind == "ffmpeg":
            return FoundFolder([find_file(Path(self.path), self.program.start)], {}, [])
        series = "{}.{}".format(*self.program.version)
        private = ("portable", f"{series}/config")
        inside_app = (f"Contents/Resources/{one}" for one in private)
        scenes = (one.name for one in self.folder.glob("*.blend*"))
        return find_files(self.folder, {*private, *inside_app, *scenes})


def this_system() -> str:
    """Return the system and the processor, such as "linux-x86_64"."""
    processor = platform.machine().lower()
    return f"{os_name()}-{_PROCESSORS.get(processor, processor)}"


class FoundFile(NamedTuple):
    path: str  # This path is relative to the program's folder, and has slashes.
    place: str  # This is the file's full path on this machine.
    size: int
    is_executable: bool


class FoundFolder(NamedTuple):
    files: list[FoundFile]
    links: dict[str, str]  # Maps the path of each symbolic link to its relative target.
    folders: list[str]  # Only empty folders are listed.


def find_files(folder: Path, leave_out: Collection[str] = ()) -> FoundFolder:
    """Return the files, links and empty folders below a folder, except the paths in `leave_out`.

    A link that leads out of the folder is treated as the file or folder to which it leads. It is
    skipped if it leads in a circle or to the whole home folder. Raises `OSError` and `TooLarge`.
    """
    found, size, count = FoundFolder([], {}, []), 0, 0
    folder, home = disk.real_path(folder), disk.real_path(Path.home())
    folders: list[tuple[Path, tuple[Path, ...]]] = [(folder, (home, folder))]
    while folders:
        parent, around = folders.pop()
        places = sorted(parent.iterdir())
        if not places and parent != folder:
            found.folders.append(parent.relative_to(folder).as_posix())
        for place in places:
            path = place.relative_to(folder).as_posix()
            can_be_listed = path.isprintable() and records.is_inside(path)
            if place.name in _NOT_OF_PROGRAMS or path in leave_out or not can_be_listed:
                continue
            target = disk.real_path(place)
            if target != place and folder in target.parents:
                found.links[path] = Path(os.path.relpath(target, place.parent)).as_posix()
            elif place.is_file():
                found.files.append(file := find_file(place, path))
                size += file.size
            elif place.is_dir() and not any(one.is_relative_to(target) for one in around):
                folders.append((place, (*around, target)))
        count += len(places)
        if count > MAX_FILES or size > MAX_BYTES:
            raise TooLarge(
                f"The folder {folder} is too large for a program.",
                remedy="Move what does not belong to the program out of it.",
            )
    return found


def find_file(place: Path, path: str) -> FoundFile:
    status = place.stat()
    return FoundFile(path, str(place), status.st_size, bool(status.st_mode & _EXECUTABLE))


def lay_out(blobs: BlobStore, listing: FolderListing, folder: Path, *, as_links: bool) -> None:
    """Replace a folder with the files of a listing, taken from stored blobs, and flush them.

    With `as_links`, the files are hard links where possible. They then take no further space, but
    their times change with those of the blobs. Raises `OSError`.
    """
    delete_tree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for file in listing.files:
        place = folder / file.path
        place.parent.mkdir(parents=True, exist_ok=True)
        if not file.blob.size:
            place.touch()
        elif not (as_links and disk.link(blobs.path(file.blob), place)):
            disk.copy(blobs.path(file.blob), place)
            disk.flush(place)
        if file.is_executable:
            place.chmod(place.stat().st_mode | _EXECUTABLE)
    for path in listing.folders:
        (folder / path).mkdir(parents=True, exist_ok=True)
    for path, target in listing.links.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).symlink_to(target)
    for parent, _, _ in os.walk(folder):
        disk.flush(parent)

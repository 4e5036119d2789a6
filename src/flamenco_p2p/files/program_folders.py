"""Find the files of a program's folder, and make such a folder from blobs. All functions block."""

from __future__ import annotations

import os
import stat
from collections.abc import Collection
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.farm.errors import TooLarge
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.folders import delete_folder
from flamenco_p2p.system import disk
from flamenco_p2p.system.disk import real_path
from flamenco_p2p.wire.files.peers import FolderListing, is_inside

MAX_FILES: Final = 100_000
MAX_BYTES: Final = 16 * 1024**3
_EXECUTABLE: Final = stat.S_IXUSR | stat.S_IXGRP | stat.S_IXOTH
_NOT_OF_PROGRAMS: Final = ("__pycache__", ".git")


class FoundFile(NamedTuple):
    """A file. `path`: in its folder, with slashes; `place`: on this machine."""

    path: str
    place: str
    size: int
    is_executable: bool


class FoundFolder(NamedTuple):
    """The files of a folder, the relative target of each link, and its empty folders."""

    files: list[FoundFile]
    links: dict[str, str]
    folders: list[str]


def find_files(folder: Path, leave_out: Collection[str] = ()) -> FoundFolder:
    """Return what is in a folder, except below the paths `leave_out`.

    A link to a file or folder elsewhere counts as that, unless it leads in a circle or to the whole
    home folder. Raises `OSError`, `TooLarge`.
    """
    found, size, count = FoundFolder([], {}, []), 0, 0
    folder, home = real_path(folder), real_path(Path.home())
    folders: list[tuple[Path, tuple[Path, ...]]] = [(folder, (home, folder))]
    while folders:
        parent, around = folders.pop()
        places = sorted(parent.iterdir())
        if not places and parent != folder:
            found.folders.append(parent.relative_to(folder).as_posix())
        for place in places:
            path = place.relative_to(folder).as_posix()
            if place.name in _NOT_OF_PROGRAMS or path in leave_out or not _can_be_listed(path):
                continue
            target = real_path(place)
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
    """Return a file that gets this path in a folder. Raises `OSError`."""
    status = place.stat()
    return FoundFile(path, str(place), status.st_size, bool(status.st_mode & _EXECUTABLE))


def _can_be_listed(path: str) -> bool:
    return path.isprintable() and is_inside(path)


def lay_out(blobs: BlobStore, listing: FolderListing, folder: Path, *, as_links: bool) -> None:
    """Make a folder anew from stored blobs, durably. Raises `OSError`.

    `as_links`: the files take no further space, but their times change with those of the blobs.
    """
    delete_folder(str(folder))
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

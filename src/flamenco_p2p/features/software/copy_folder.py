"""The folder with the Blenders and FFmpegs that this machine has from others. All methods block.

A copy counts once it has its description, which is written last and deleted first.
"""

from __future__ import annotations

import os
import platform
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.features.software.records import PortableProgram
from flamenco_p2p.files.blobs.staging import has_integrity_mark, sha256_of
from flamenco_p2p.files.folders import delete_folder
from flamenco_p2p.files.program_folders import FoundFolder, find_file, find_files
from flamenco_p2p.system.disk import write_atomically
from flamenco_p2p.wire.files.peers import FolderListing, ListedFile, decode_listing, encode_listing

KEPT_UNUSED_S: Final = 30 * 86_400
_DESCRIPTION: Final = "program.json"
_LISTING: Final = "listing"
_NAMES: Final = ("blender-*", "ffmpeg-*")


class CopyFolder:
    """The copies in a data folder."""

    def __init__(self, data_dir: Path) -> None:
        self._root = data_dir / "programs"
        self._checked: dict[str, int] = {}  # the time of each file whose content was right

    def place_of(self, program: PortableProgram) -> LocalProgram:
        """Return where a program is, or will be."""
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
        """Return the paths of the Blenders."""
        return tuple(one.path for one in self.programs() if one.program.kind == "blender")

    def save_listing(self, copy: LocalProgram, listing: FolderListing) -> None:
        """Note with which files a copy has arrived. Raises `OSError`."""
        write_atomically(copy.folder.parent / _LISTING, encode_listing(listing))

    def is_whole(self, copy: LocalProgram) -> bool:
        """Return whether a copy still has the files with which it has arrived."""
        with suppress(OSError, Refused):
            listing = decode_listing((copy.folder.parent / _LISTING).read_bytes())
            has_links = all((copy.folder / one).is_symlink() for one in listing.links)
            return has_links and all(self._is_intact(copy.folder, one) for one in listing.files)
        return False

    def _is_intact(self, folder: Path, file: ListedFile) -> bool:
        status = (place := folder / file.path).stat()
        if status.st_size != file.blob.size or (
            file.is_executable and not os.access(place, os.X_OK)
        ):
            return False
        if has_integrity_mark(status) or self._checked.get(str(place)) == status.st_mtime_ns:
            return True
        if sha256_of(str(place)) != file.blob.sha:
            return False
        self._checked[str(place)] = status.st_mtime_ns
        return True

    def keep(self, copy: LocalProgram) -> None:
        """Let a checked copy count, or note that it is in use. Raises `OSError`."""
        write_atomically(copy.folder.parent / _DESCRIPTION, msgspec.json.encode(copy.program))

    def delete(self, copy: LocalProgram) -> None:
        """Delete a copy, also an incomplete one."""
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
        (folder / _DESCRIPTION).unlink()
    delete_folder(str(folder))


# --- A portable program on this machine, and the machines on which it runs.

_PROCESSORS: Final = {"amd64": "x86_64", "aarch64": "arm64"}


class LocalProgram(NamedTuple):
    """A program in `folder`. `path`: its executable."""

    program: PortableProgram
    folder: Path
    path: str

    def files(self) -> FoundFolder:
        """Return its files, without people's preferences. Blocks; raises `OSError`, `TooLarge`."""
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

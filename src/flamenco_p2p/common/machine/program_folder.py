"""The layout of an installed program: its Python, its version, and how it starts.

On every system, the folder `python` has the Python, and `python/packages` has the program with its
packages. All functions block.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from ..versions import Rank, version_key
from .own_folders import delete_tree, own_folders_in

INSTALL_COMMAND = "install-unpacked"
DOWNLOADS = "flamenco-p2p-*-*-*"
"""A program keeps its download for other machines, and the add-on repairs the program from it."""
SCRATCH = "unpacking-"
"""The names of the folders beside a place into which downloads are unpacked begin with this."""
COMMITTED_FILE = "committed.txt"
PYTHON_FILE = "packages-for.txt"
"""In an update: the cache tag of the installed Python, or the folder of one that was brought."""
LINUX_START = "bin/flamenco-p2p"
PYTHON = "python"
PACKAGES = f"{PYTHON}/packages"

_STARTS = (
    LINUX_START,
    "python/python.exe",
    "flamenco-p2p/python/python.exe",
    "Render Farm.app/Contents/MacOS/flamenco-p2p",
)
_TOPS = ("", "flamenco-p2p", "Render Farm.app/Contents/Resources")  # the zips have a folder on top


class Staging:
    """The installer's folder beside a program. While `ready` exists, `program` counts instead."""

    def __init__(self, place: Path) -> None:
        self.folder = place.with_name(f"{place.name}.new")
        self.program = self.folder / "files"
        self.ready = self.folder / "ready"


def start_file(folder: Path) -> Path | None:
    """Return the file that starts the program in a folder; None if there is none."""
    return next((folder / path for path in _STARTS if (folder / path).is_file()), None)


def start_command(folder: Path) -> tuple[str, ...]:
    """Return the command that starts the program in a folder; nothing if there is none."""
    if (start := start_file(folder)) is None:
        return ()
    return (str(start), "-P", "-m", "flamenco_p2p.cli") if start.suffix == ".exe" else (str(start),)


def programs_in(folder: Path) -> list[Path]:
    """Return the folders with a program that lie in a folder."""
    return sorted(filter(start_file, folder.glob("*")))


def delete_programs(folder: Path) -> bool:
    """Delete the programs and the installers' scratch folders in a folder. Raises `OSError`.

    Return whether that folder is gone, too.
    """
    for program in own_folders_in(folder):
        delete_tree(program)
    return delete_tree(folder)


def package_in(folder: Path) -> Path | None:
    places = (folder, *(folder / top / PACKAGES for top in _TOPS))  # an update has only packages
    return next(filter(Path.is_dir, (place / "flamenco_p2p" for place in places)), None)


def python_in(folder: Path) -> Path | None:
    """Return the executable of the Python in an unpacked download; None if there is none."""
    patterns = (f"{PYTHON}/python.exe", f"{PYTHON}/bin/python3.[0-9][0-9]")
    return next((path for pattern in patterns for path in folder.glob(pattern)), None)


def download_version(download: Path) -> str:
    return download.name.split("-")[2]


def version_in(package: Path) -> str:
    """Return the version of a package without importing it; "" if it cannot be read."""
    with suppress(OSError, ValueError):
        return (package / "_version.py").read_text("utf-8").rpartition("=")[2].strip(" '\"\n")
    return ""


def rank_of(folder: Path) -> Rank:
    """Return the rank of the program in a folder; the lowest rank if there is none."""
    committed_s = 0
    if (package := package_in(_latest(folder))) is not None:
        with suppress(OSError, ValueError):
            committed_s = int((package / COMMITTED_FILE).read_text("ascii"))
    return version_key(version_of(folder)), committed_s


def version_of(folder: Path) -> str:
    """Return the version of the program in a folder; "" if there is none."""
    folder = _latest(folder)
    package = package_in(folder)
    # The download's name tells the version of a program that has lost files.
    named = next(map(download_version, folder.glob(DOWNLOADS)), "")
    return (version_in(package) if package else "") or named


def _latest(folder: Path) -> Path:
    """A program that is ready to replace the one in a folder counts instead."""
    return staging.program if (staging := Staging(folder)).ready.exists() else folder

"""Where this user's embedded Blender is, and whether it may be fetched. All functions block.

`downloads/blenders.txt` pins its files for each system: the wheel `bpy` with its dependencies from
PyPI, and the Python that it needs from conda-forge. `blender_fetch` gets them.
"""

import os
import platform
import re
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.bundled_files import bundled_file
from flamenco_p2p.common.machine.node_search import user_folder
from flamenco_p2p.system.tools import runs_on

PYTHON_VARIABLE: Final = "FLAMENCO_P2P_EMBEDDED_PYTHON"
FOLDER: Final = "embedded-blender"
COMPLETE: Final = "complete"
"""The file that a fetch writes last. It has the path of the Python in its folder."""
PROGRESS: Final = "progress "
"""Begins those lines of a fetch's output that are no error."""
EXTRA: Final = frozenset({"imageio-ffmpeg", "openexr"})
"""The packages of the extra `embedded`."""


class Pin(NamedTuple):
    path: str  # below conda-forge's channel; of a wheel: its package, and its name
    size: int
    sha: str

    @property
    def is_wheel(self) -> bool:
        return self.path.endswith(".whl")


class PinnedBlender(NamedTuple):
    system: str
    version: tuple[int, int, int]
    python: str  # its series, such as "3.13"
    files: tuple[Pin, ...]

    @property
    def number(self) -> str:
        return ".".join(map(str, self.version))

    @property
    def size(self) -> int:
        return sum(one.size for one in self.files)

    @property
    def offer(self) -> str:
        return f"Blender {self.number} ({self.size / 1e6:.0f} MB)"

    @property
    def program(self) -> str:
        """The path of its Python in its own folder."""
        return "python.exe" if self.system.startswith("windows") else f"bin/python{self.python}"

    def place_below(self, folder: Path) -> Path:
        return folder / f"{self.system}-{self.number}"

    def python_below(self, folder: Path) -> Path:
        return self.place_below(folder) / self.program

    def is_in(self, folder: Path) -> bool:
        return _python_in(self.place_below(folder)) is not None


def own_system() -> str:
    if runs_on("win32"):
        return "windows-x64"  # Windows on ARM runs these programs, too
    if runs_on("darwin"):
        return f"macos-{platform.machine()}"
    return f"{'linux' if platform.libc_ver()[0] == 'glibc' else 'other'}-{platform.machine()}"


@cache
def pinned(system: str) -> PinnedBlender | None:
    """Return the Blender for a system; None if there is no wheel for it."""
    rows = map(str.split, bundled_file("downloads/blenders.txt").read_text("utf-8").splitlines())
    files = tuple(Pin(path, int(size), sha) for of, path, size, sha in rows if of == system)
    for file in files:
        if wheel := re.match(r"bpy/bpy-(\d+)\.(\d+)\.(\d+)-cp3(\d+)-", file.path):
            version = int(wheel[1]), int(wheel[2]), int(wheel[3])
            return PinnedBlender(system, version, f"3.{wheel[4]}", files)
    return None


def usual_folder() -> Path:
    """Return the folder for fetched Blenders. It is no cache, as a machine may go offline."""
    return user_folder(os.environ) / FOLDER


def _python_in(place: Path) -> Path | None:
    """Return the Python of a fetched Blender; None unless the fetch has been completed."""
    try:
        python = place / (place / COMPLETE).read_text("ascii")
        return python if python.is_file() else None
    except OSError, ValueError:
        return None


def embedded_python() -> str:
    """Return the Python with `bpy` that this machine uses; "" if it has none.

    The Blender that an earlier version of this program has fetched counts, too.
    """
    if named := os.environ.get(PYTHON_VARIABLE):
        return named
    places = usual_folder().glob(f"{own_system()}-*")
    newest_first = sorted(places, key=lambda one: _numbers(one.name), reverse=True)
    return str(next(filter(None, map(_python_in, newest_first)), ""))


def _numbers(name: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", name)]


def fetchable() -> PinnedBlender | None:
    """Return the Blender that a fetch would add to this machine, if any."""
    if os.environ.get(PYTHON_VARIABLE) or (blender := pinned(own_system())) is None:
        return None
    return None if blender.is_in(usual_folder()) else blender


@cache
def is_asked_for() -> bool:
    """Return whether this program was installed with the extra `embedded`.

    No installer records extras. But they mark each package that a person has named. So the extra
    was asked for if its packages are there, and nothing else explains why one of them is.
    """
    from importlib import metadata

    present, explained = set(), set()
    for package in metadata.distributions():
        with suppress(OSError, ValueError):  # remains of a broken installation
            name = _package_in(package.metadata.get("Name", ""))
            present.add(name)
            if package.read_text("REQUESTED") is not None:
                explained.add(name)
            if name != "flamenco-p2p":
                explained.update(map(_package_in, package.requires or ()))
    return present >= EXTRA and not explained >= EXTRA


def _package_in(requirement: str) -> str:
    return re.split(r"[^\w.-]", requirement)[0].lower().replace("_", "-")

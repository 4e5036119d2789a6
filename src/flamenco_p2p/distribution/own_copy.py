"""Reads the Python and the packages with which this process runs, to run on a bare machine.

All functions block.
"""

import re
import sys
import sysconfig
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from typing import Final

from packaging.requirements import Requirement

from flamenco_p2p.bundled_files import download_around
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution import packing
from flamenco_p2p.distribution.packing import UNNEEDED, Files, below, read_folder
from flamenco_p2p.distribution.replacing import SET_ASIDE
from flamenco_p2p.rules.requirements import applicable, package_name
from flamenco_p2p.system.disk import real_path
from flamenco_p2p.system.tools import output_of, runs_on

SERIES: Final = f"3.{sys.version_info.minor}"
# People may have put files of their own beside these.
_OF_A_DOWNLOAD: Final = re.compile(
    r"python/.+|bin/flamenco-p2p|CONTENTS\.txt|icon\.ico|(flamenco-p2p|Render.Farm)\.(exe|cmd)"
)
_NOT_OF_A_PACKAGE: Final = ("..", "__pycache__", "tests", "direct_url.json", "*.pth")
# The C library: every Linux has it, and a program must not load two versions of it.
_SYSTEM_LIBRARY: Final = re.compile(r"ld-linux|linux-vdso|lib(c|m|dl|rt|pthread|util|resolv)\.so")
_LINKED_LIBRARY: Final = re.compile(r"^\s+([^/\s]+) => (/.+) \(0x", re.MULTILINE)


def can_be_copied() -> bool:
    """Return False for a Python that only runs in its place: a Mac's, or the Microsoft Store's."""
    if download_around(Path(sys.prefix)) is not None or runs_on("linux"):
        return True
    return runs_on("win32") and "WindowsApps" not in Path(sys.base_prefix).parts


def read(system: str) -> Files:
    """Return the folder of a download for this system. Raises `OSError`, `Conflict`."""
    if (folder := download_around(Path(sys.prefix))) is not None:
        files = read_folder(folder, without=("__pycache__", "flamenco-p2p-*", f"{SET_ASIDE}-*"))
        return {path: one for path, one in files.items() if _OF_A_DOWNLOAD.fullmatch(path)}
    places = {
        path: place
        for package in _required_packages().values()
        for path, place in _files_of(package).items()
    }
    packages = {path: place.read_bytes() for path, place in places.items()}
    if runs_on("win32"):
        python = packing.windows_python(read_folder(Path(sys.base_prefix), without=UNNEEDED))
    else:
        python = linux_python(place for place in places.values() if ".so" in place.suffixes)
    return packing.laid_out(system, SERIES, python, packages)


def read_package(name: str) -> Files:
    """Return the files of a package that the program requires. Raises `OSError`, `Conflict`."""
    if (package := _required_packages().get(name)) is None:
        raise Conflict(f"Its program does not use the package {name[:80]}.")
    return {path: place.read_bytes() for path, place in _files_of(package).items()}


def _required_packages() -> dict[str, metadata.Distribution]:
    """Return the installed packages that the program requires, also indirectly, by their names."""
    packages, needs = {}, [Requirement("flamenco-p2p[mqtt]")]  # any node may come to send events
    for need in needs:  # the list grows meanwhile
        with suppress(metadata.PackageNotFoundError, ValueError):  # an optional one may be absent
            package = packages[package_name(need.name)] = metadata.distribution(need.name)
            further = applicable(package.requires or (), {}, need.extras)
            needs += [requirement for requirement in further if requirement not in needs]
    packages.pop("flamenco-p2p", None)  # an update may run in its place
    return packages


def _files_of(package: metadata.Distribution) -> dict[str, Path]:
    if not package.read_text("RECORD"):
        raise Conflict(
            f"The package {package.name} has no list of its files: pip has not installed it."
        )
    return {
        path.as_posix(): Path(str(path.locate()))
        for path in package.files or ()
        if not packing.is_among(path.as_posix(), _NOT_OF_A_PACKAGE)
    }


def linux_python(extensions: Iterable[Path] = ()) -> Files:
    """Return this Python, with the libraries that it and these modules of packages need."""
    name = f"python{SERIES}"
    program = real_path(sys._base_executable)  # type: ignore[attr-defined]
    stdlib = Path(sysconfig.get_path("stdlib", vars={"installed_base": sys.base_prefix}))
    library = f"{sys.platlibdir}/{name}"
    native = {f"bin/{name}.bin": program}
    for path in (stdlib / "lib-dynload").glob("*.so"):
        if not packing.is_among(path.name, UNNEEDED):
            native[f"{library}/lib-dynload/{path.name}"] = path
    of_packages = {real_path(path) for path in extensions}  # with the libraries of their wheels
    linked = output_of("ldd", *map(str, (*native.values(), *of_packages)), limit_s=120)
    if linked is None:
        raise Conflict("The node cannot tell which libraries its Python needs: `ldd` has failed.")
    for needed, place in dict.fromkeys(_LINKED_LIBRARY.findall(linked)):
        if not _SYSTEM_LIBRARY.match(needed) and real_path(place) not in of_packages:
            native[f"lib/{needed}"] = Path(place)
    return {
        **below(library, read_folder(stdlib, without=(*UNNEEDED, "lib-dynload"))),
        **{path: _stripped(place) for path, place in native.items()},
        f"bin/{name}": packing.script("python.sh"),
        f"lib/{name}/dist-packages/packages.pth": packing.PATH_TO_PACKAGES,  # for Debian's Python
    }


def _stripped(path: Path) -> bytes:
    """Return a program or library without its data for debuggers, if this machine has the tool."""
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder, path.name)
        has_failed = output_of("strip", "--strip-debug", "-o", str(copy), str(path)) is None
        return (path if has_failed else copy).read_bytes()

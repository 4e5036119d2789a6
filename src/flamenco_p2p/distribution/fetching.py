"""Fetches the Python and the packages for a system from the Internet. All functions block.

Only files whose hashes come with this program are used: `packages.txt` has those of the packages on
PyPI, and `pythons.txt` those of Python and its libraries on conda-forge.
"""

import hashlib
import html
import io
import posixpath
import re
import tarfile
import zipfile
from collections.abc import Iterator
from compression import zstd
from contextlib import suppress
from functools import cache
from typing import Final, NamedTuple
from urllib.parse import unquote, urljoin, urlsplit

from packaging import tags
from packaging.utils import parse_wheel_filename
from packaging.version import Version

from flamenco_p2p.bundled_files import bundled_file
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution import packing
from flamenco_p2p.distribution.mirrors import Mirror, conda_channels, package_index
from flamenco_p2p.distribution.packing import Files
from flamenco_p2p.rules.requirements import applicable


class System(NamedTuple):
    """A system for which a download can be fetched, as markers and wheels name it."""

    python: str  # the series in its download; conda-forge has no newer one for this system
    markers: dict[str, str]
    platforms: tuple[str, ...]


SYSTEMS: Final = {
    "windows-x64": System(
        "3.14",
        {
            "os_name": "nt",
            "sys_platform": "win32",
            "platform_system": "Windows",
            "platform_machine": "AMD64",
        },
        ("win_amd64",),
    ),
    "macos-arm64": System(
        "3.14",
        {
            "os_name": "posix",
            "sys_platform": "darwin",
            "platform_system": "Darwin",
            "platform_machine": "arm64",
        },
        tuple(tags.mac_platforms((11, 0), "arm64")),
    ),
    "linux-x86_64": System(
        "3.15",
        {
            "os_name": "posix",
            "sys_platform": "linux",
            "platform_system": "Linux",
            "platform_machine": "x86_64",
        },
        (
            *(f"manylinux_2_{glibc}_x86_64" for glibc in range(5, 29)),
            "manylinux1_x86_64",
            "manylinux2010_x86_64",
            "manylinux2014_x86_64",
        ),
    ),
}


def _pins(name: str) -> str:
    return bundled_file(f"downloads/{name}").read_text("utf-8")


@cache
def pins_id() -> str:
    """Return a text that changes when a version of the program needs other files."""
    return hashlib.sha256((_pins("packages.txt") + _pins("pythons.txt")).encode()).hexdigest()[:16]


def fetch(system: str) -> Files:
    """Return the folder of a download without the program. Raises `Conflict`."""
    channel, index = conda_channels(), package_index()
    python: Files = {}
    for of, path, sha in map(str.split, _pins("pythons.txt").splitlines()):
        if of == system:
            python |= conda_files(_checked(channel, f"{channel.url}/conda-forge/{path}", sha))
    packages: Files = {}
    for url, sha in _wheels(index, system):
        packages |= unzipped(_checked(index, url, sha))
    series = SYSTEMS[system].python
    return packing.laid_out(system, series, needed_of_python(python, system, series), packages)


def _wheels(index: Mirror, system: str) -> Iterator[tuple[str, str]]:
    """Yield the address and the hash of each package's wheel; a native one if there is any."""
    supported = _supported_tags(system)
    for name, pinned in _pinned_packages(system):
        wheels = [
            (link, sha)
            for link, sha in _links(index, name)
            if sha in pinned and supported & _tags_of(link)
        ]
        if not wheels:
            raise _lacking(index, name)
        yield min(wheels, key=lambda one: ("-any.whl" in one[0], one[1]))


def wheel_address(index: Mirror, package: str, name: str) -> str:
    """Return where an index has the wheel of this name. Raises `Conflict`."""
    for link, _ in _links(index, package):
        if _file_name(link) == name:
            return link
    raise _lacking(index, package)


def _links(index: Mirror, package: str) -> list[tuple[str, str]]:
    """Return the address of each file of a package, with its hash if the index tells it."""
    page = f"{index.url}/{package}/"
    text = index.read(page).decode(errors="replace")
    links = re.findall(r'href="([^"#]+)(?:#sha256=(\w{64}))?', text)
    return [(urljoin(page, html.unescape(link)), sha) for link, sha in links]


def _lacking(index: Mirror, package: str) -> Conflict:
    return Conflict(f"{urlsplit(index.url).hostname} lacks the expected file of {package}.")


def wrong_hash(url: str) -> Conflict:
    name = _file_name(url)
    return Conflict(f"{name} has arrived with another hash than expected, and was not used.")


def _file_name(url: str) -> str:
    return unquote(posixpath.basename(urlsplit(url).path))


def _pinned_packages(system: str) -> Iterator[tuple[str, list[str]]]:
    """Yield the name and the allowed hashes of each package that a system needs."""
    series, markers, _ = SYSTEMS[system]
    markers = markers | {"python_version": series, "python_full_version": f"{series}.0"}
    for line in _pins("packages.txt").replace("\\\n", "").splitlines():
        requirement, *hashes = map(str.strip, line.split("--hash=sha256:"))
        for needed in applicable([requirement], markers):
            yield needed.name, hashes


def _supported_tags(system: str) -> set[tags.Tag]:
    series, _, platforms = SYSTEMS[system]
    python, abi = Version(series).release, f"cp{series.replace('.', '')}"
    return {
        *tags.cpython_tags(python, [abi], platforms),
        *tags.compatible_tags(python, abi, platforms),
    }


def _tags_of(link: str) -> frozenset[tags.Tag]:
    try:
        return parse_wheel_filename(_file_name(link))[-1]
    except ValueError:  # the link leads to an archive of sources
        return frozenset()


def _checked(mirror: Mirror, url: str, sha: str) -> bytes:
    content = mirror.read(url)
    if hashlib.sha256(content).hexdigest() != sha:
        raise wrong_hash(url)
    return content


def unzipped(content: bytes) -> Files:
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        return {name: archive.read(name) for name in archive.namelist() if not name.endswith("/")}


def conda_files(content: bytes) -> Files:
    """Return the files of a package; a link becomes a copy."""
    (packed,) = (one for name, one in unzipped(content).items() if name.startswith("pkg-"))
    with tarfile.open(fileobj=io.BytesIO(zstd.decompress(packed)), encoding="utf-8") as archive:
        files = {}
        for entry in archive.getmembers():
            with suppress(KeyError):  # a link to a file of another package
                if (file := archive.extractfile(entry)) is not None:
                    files[entry.name] = file.read()
        return files


def needed_of_python(files: Files, system: str, series: str) -> Files:
    """Return the needed files. Of a library's names, programs ask for the one that it contains."""
    if system.startswith("windows"):
        return packing.windows_python(files)
    python = (f"bin/python{series}", f"lib/python{series}/")
    return {
        path: content
        for path, content in files.items()
        if path == python[0]
        or (path.startswith(python[1]) and not packing.is_among(path, packing.UNNEEDED))
        or (
            (library := re.fullmatch(r"lib/(lib(?!python)[^/]+\.(so[.\d]*|dylib))", path))
            and f"{library[1]}\0".encode() in content
        )
    }

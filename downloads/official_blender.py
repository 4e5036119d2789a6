"""Fetches the Blender of blender.org, verifies its checksum, and unpacks it."""

import http.client
import shutil
import subprocess
import sys
import urllib.request
from dataclasses import dataclass
from pathlib import Path
from urllib.error import HTTPError

from downloads import debian
from downloads.release_files import digest
from downloads.retries import tries

VERSION = "5.2.6"
MIRROR = "https://mirror.blender.org/release"
"""It redirects to an official mirror. download.blender.org refuses scripts at times."""
LIBRARIES_DEBIAN = (
    "libegl1", "libgl1", "libice6", "libsm6", "libx11-6", "libxfixes3", "libxi6", "libxkbcommon0",
    "libxrender1", "libxxf86vm1",
)  # fmt: skip
_SILENCE_LIMIT_S = 60


@dataclass(frozen=True)
class Build:
    archive: str
    program: str  # its path after unpacking


_NAME = f"blender-{VERSION}"
BUILDS = {
    "linux": Build(f"{_NAME}-linux-x64.tar.xz", f"{_NAME}-linux-x64/blender"),
    "win32": Build(f"{_NAME}-windows-x64.zip", f"{_NAME}-windows-x64/blender.exe"),
    "darwin": Build(f"{_NAME}-macos-arm64.dmg", "Blender.app/Contents/MacOS/Blender"),
}


def fetch(platform: str, folder: Path, mirror: str = MIRROR) -> Path:
    """Unpack the Blender for a `sys.platform` into a folder; return its program."""
    build = BUILDS[platform]
    address = f"{mirror.rstrip('/')}/Blender{VERSION.rpartition('.')[0]}"
    archive = folder / build.archive
    _download_verified(address, archive)
    if archive.suffix == ".dmg":
        _copy_app(archive, folder)
    elif archive.suffix == ".zip":
        shutil.unpack_archive(archive, folder)
    else:
        subprocess.run(("tar", "-xf", archive, "-C", folder), check=True)  # noqa: S607
    archive.unlink()
    if not (program := folder / build.program).is_file():
        sys.exit(f"{build.archive} does not contain {build.program}.")
    if platform == "linux" and _lacks_libraries(program):
        debian.install(LIBRARIES_DEBIAN)
    return program


def _download_verified(address: str, archive: Path) -> None:
    sums = archive.with_name(f"{_NAME}.sha256")
    for _ in tries():
        try:
            _download(address, sums)
            _download(address, archive)
        except (OSError, http.client.HTTPException) as error:
            if isinstance(error, urllib.request.HTTPError):
                error.close()
            reason = str(error)
            if isinstance(error, HTTPError):
                error.close()
            continue
        listed = (line.split() for line in sums.read_text("ascii", "replace").splitlines())
        if [digest(archive), archive.name] in listed:
            return
        reason = f"{sums.name} does not list its checksum"
    sys.exit(f"Cannot get {archive.name} from {address}: {reason}. --mirror names another place.")


def _download(address: str, file: Path) -> None:
    headers = {"User-Agent": "flamenco-p2p"}
    request = urllib.request.Request(f"{address}/{file.name}", headers=headers)  # noqa: S310
    with (
        urllib.request.urlopen(request, timeout=_SILENCE_LIMIT_S) as answer,  # noqa: S310
        file.open("wb") as opened,
    ):
        shutil.copyfileobj(answer, opened)


def _copy_app(image: Path, folder: Path) -> None:
    """Copy Blender out of a Mac's disk image. `ditto` keeps its signature valid."""
    volume = folder / "volume"
    attach = ("hdiutil", "attach", "-nobrowse", "-readonly", "-mountpoint", volume, image)
    copy = ("ditto", volume / "Blender.app", folder / "Blender.app")
    detach = ("hdiutil", "detach", "-force", volume)
    subprocess.run(attach, check=True)
    try:
        subprocess.run(copy, check=True)
    finally:
        subprocess.run(detach, check=False)


def _lacks_libraries(program: Path) -> bool:
    done = subprocess.run((program, "--version"), capture_output=True, check=False)
    return done.returncode == 127  # the status of the dynamic linker

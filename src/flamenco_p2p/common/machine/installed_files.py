"""Tells which files of an installed version are the program's, and deletes them.

The installer lists them in the folder's mark. Versions up to 0.4.0 have none; for them, the records
of their packages and the download in their folder count. All functions block.
"""

from __future__ import annotations

import csv
import io
import re
import zlib
from contextlib import suppress
from pathlib import Path

from . import own_folders
from .own_folders import MARK
from .program_folder import (
    COMMITTED_FILE,
    DOWNLOADS,
    PYTHON_FILE,
    download_version,
    package_in,
    version_in,
)

_FORMER_PLACE = r"current|[0-9][^-]*-[0-9a-f]{12,16}"
_FORMER_DOWNLOAD = r"flamenco-p2p-[0-9][^-]*-(linux|macos|windows)-\w+(\.zip|-setup\.exe)?"


def installed_files(place: Path) -> set[Path]:
    """Return the relative paths of the program's files in a folder."""
    listed = own_folders.listed_files(place)
    if listed is not None and all((place / one).exists() for one in listed if one.match(DOWNLOADS)):
        return listed
    return _former_files(place) | (listed or set())  # an earlier version may have replaced it


def write_list(folder: Path, files: set[Path]) -> None:
    """Replace a folder's mark in one step. Raises `OSError`."""
    part = folder / f"{MARK}.part"
    part.write_bytes(own_folders.list_text(folder.name, files))
    part.replace(folder / MARK)


def _mark_former_version(folder: Path) -> None:
    """Give a mark to a version that lies where and as an earlier installer has put it."""
    if re.fullmatch(_FORMER_PLACE, folder.name) and not own_folders.is_link(folder):
        with suppress(OSError):  # then it stays
            if not (folder / MARK).exists() and (files := _former_files(folder)):
                write_list(folder, files)


def versions_in(folder: Path) -> list[Path]:
    """Return the installed versions and the installers' scratch folders in a folder."""
    for each in folder.glob("*"):
        _mark_former_version(each)
    return own_folders.own_folders_in(folder)


def delete_versions(folder: Path) -> bool:
    """Delete all versions in a folder; return whether that is gone, too. Raises `OSError`."""
    for version in versions_in(folder):
        own_folders.delete_tree(version)
    return own_folders.delete_tree(folder)


def _former_files(place: Path) -> set[Path]:
    files: set[Path] = set()
    package = package_in(place)
    version = "" if package is None else version_in(package)
    is_damaged = not version and re.fullmatch(_FORMER_PLACE, place.name) is not None
    for download in place.glob(DOWNLOADS):
        is_download = re.fullmatch(_FORMER_DOWNLOAD, download.name) and download.is_file()
        if is_download and (is_damaged or download_version(download) == version):
            files |= {Path(download.name), *_packed_files(download)}
    if package is not None and (version or is_damaged):
        packages = package.parent.relative_to(place)
        files |= {packages / PYTHON_FILE, packages / package.name / COMMITTED_FILE}
        for record in package.parent.glob("*.dist-info/RECORD"):
            with suppress(OSError, ValueError, csv.Error):
                rows = csv.reader(record.read_text("utf-8").splitlines())
                files |= {packages / row[0] for row in rows if row}
    return {file for file in files if not file.anchor and ".." not in file.parts}


def _packed_files(download: Path) -> list[Path]:
    """Return nothing for the installer for Windows, which cannot be read."""
    import tarfile  # these are rarely needed, and every command would wait for them
    import zipfile

    with suppress(OSError, ValueError, EOFError, zipfile.BadZipFile, tarfile.TarError, zlib.error):
        if download.suffix == ".zip":
            with zipfile.ZipFile(download) as zipped:
                return [Path(one.filename) for one in zipped.infolist() if not one.is_dir()]
        if download.suffix != ".exe":
            content = download.read_bytes()
            packed = io.BytesIO(content[content.index(b"\x1f\x8b") :])  # behind its script
            with tarfile.TarFile.gzopen(None, fileobj=packed) as tar:
                return [Path(one.name).relative_to("program") for one in tar if not one.isdir()]
    return []

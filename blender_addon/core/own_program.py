"""Installs and removes the node's program, whose download the add-on may carry.

The unpacked copy in the user's folder has its own Python, so the node needs neither this Blender
nor the add-on's folder. The download installs itself, into the same place as it does without the
add-on. The functions here block.
"""

from __future__ import annotations

import functools
import io
import json
import shutil
import tarfile
import time
import uuid
import zipfile
import zlib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from flamenco_p2p.common.machine import own_files
from flamenco_p2p.common.machine.addon_notes import (
    note_addon_folder,
    note_origin,
    program_from_addon,
    programs_folder,
)
from flamenco_p2p.common.machine.blender_variables import as_without_blender
from flamenco_p2p.common.machine.node_search import FOR_ADDON, UNPACKED_FOLDER, user_folder
from flamenco_p2p.common.machine.own_folders import delete_tree, make_folder
from flamenco_p2p.common.machine.own_names import USER_FOLDER
from flamenco_p2p.common.machine.program_folder import (
    DOWNLOADS,
    INSTALL_COMMAND,
    SCRATCH,
    Staging,
    delete_programs,
    download_version,
    programs_in,
    rank_of,
    start_command,
)
from flamenco_p2p.common.versions import Rank, VersionKey, version_key

from . import processes
from .errors import FarmError
from .find_node import data_folders

CARRIED = Path(__file__).parents[1] / "node"
# Renames and deletions are retried, since Windows locks the files of a program that is still
# ending.
BUSY_TRIES, BUSY_PAUSE_S = 40, 0.25
_COMMITTED = "/flamenco_p2p/committed.txt"
_DAMAGED = (zipfile.BadZipFile, tarfile.TarError, zlib.error, EOFError, ValueError)
_noted_folders: set[Path] = set()


class NotRemoved(FarmError):
    """The node has refused its removal, as when it could not hand over all of its results."""


@dataclass(frozen=True)
class Unpacked:
    folder: Path
    command: tuple[str, ...]
    download: Path | None  # The unpacked program keeps its download, to offer it to other machines.


def carried() -> Path | None:
    """Return the node's installer that the add-on carries, even if it is for another system."""
    return max(CARRIED.glob(DOWNLOADS), key=_version, default=None)


def note_addon(environ: Mapping[str, str]) -> None:
    """Record the add-on's folder, so that a node that came with it notices the add-on's removal."""
    if (programs := programs_folder(environ)) in _noted_folders or not programs_in(programs):
        return
    # The folder is recorded only once. If it were recorded again while the node is being removed,
    # the record could be left behind.
    _noted_folders.add(programs)
    if program_from_addon(environ) is not None:
        with suppress(OSError):  # The node finds most add-on folders by itself anyway.
            note_addon_folder(environ, CARRIED.parent)


def is_unpacked(command: tuple[str, ...], environ: Mapping[str, str]) -> bool:
    return Path(command[0]).resolve().is_relative_to(programs_folder(environ).resolve())


def unpacked(environ: Mapping[str, str]) -> Unpacked | None:
    """Return the newest unpacked copy of the node's program; None if there is none to start."""
    folder = max(programs_in(programs_folder(environ)), key=rank_of, default=None)
    if folder is None or not (command := start_command(folder)):
        return None
    return Unpacked(folder, command, max(folder.glob(DOWNLOADS), key=_version, default=None))


def is_newer(download: Path, copy: Unpacked, environ: Mapping[str, str]) -> bool:
    """Return whether a download is newer than the unpacked program and its updates."""
    if copy.download is not None and _identity(download) == _identity(copy.download):
        return False
    ranks = [rank_of(copy.folder)]
    for folder in data_folders(environ):
        # This file is missing unless the node has updated itself.
        with suppress(OSError, ValueError, LookupError, TypeError):
            update = json.loads((folder / "updates" / "state.json").read_bytes())["current"]
            ranks.append((version_key(update["version"]), update["committed_s"]))
    return _rank(download) > max(ranks)


def prepare(download: Path | None, environ: Mapping[str, str]) -> Unpacked | None:
    """Return the copy of the node's program to start, after installing `download` if needed.

    A newer download replaces the unpacked copy, and stops its node. An older download never does,
    as it may be unable to read the node's data. Raises `FarmError`.
    """
    note_addon(environ)
    old = unpacked(environ)
    if old is not None and not _is_whole(old):
        download = _repairing_download(old, download)
    elif old is not None and download is not None and not is_newer(download, old, environ):
        return old
    if download is None:
        return old
    try:
        if download.suffix == ".zip":
            _install_zip(download, environ)
        else:
            _run(("/bin/sh", str(download)), "--version", environ=environ)
            _stop(old, environ)  # The installer stops only a node that runs from its own place.
        if old is None:
            note_origin(environ, is_from_addon=True)
            note_addon_folder(environ, CARRIED.parent)
    except OSError as error:
        raise FarmError(
            "The node cannot be unpacked.",
            f"{error.strerror}. It needs 400 MB in {programs_folder(environ)}.",
        ) from error
    except _DAMAGED as error:
        raise FarmError("The add-on's file is damaged.", "Download it again.") from error
    return unpacked(environ)


def _repairing_download(copy: Unpacked, carried: Path | None) -> Path | None:
    """Return the newest download that can repair a damaged copy of the program, or None.

    The download must not be older than the copy.
    """
    kept = (*copy.folder.glob(DOWNLOADS), *Staging(copy.folder).program.glob(DOWNLOADS))
    for download in sorted(filter(None, (carried, *kept)), key=_rank, reverse=True):
        is_readable = download.suffix != ".zip" or zipfile.is_zipfile(download)
        if is_readable and _rank(download) >= rank_of(copy.folder):
            return download
    return None


def _install_zip(download: Path, environ: Mapping[str, str]) -> None:
    """Unpack a zip, and let the program in it install itself."""
    place = user_folder(environ) / UNPACKED_FOLDER
    place.parent.mkdir(parents=True, exist_ok=True)
    # `mkdtemp` will not do: on Windows, its folder admits only its owner, which is the group of
    # administrators if Blender runs as an administrator.
    work = place.with_name(f"{SCRATCH}{uuid.uuid4().hex[:8]}")
    make_folder(work)
    try:
        (new := work / "new").mkdir()
        with zipfile.ZipFile(shutil.copy(download, new)) as archive:
            for entry in archive.infolist():
                path = Path(archive.extract(entry, new))
                if entry.external_attr >> 16 & 0o100:
                    path.chmod(0o755)
        if not (command := start_command(new)):
            raise zipfile.BadZipFile("it has no program")
        _run(command, INSTALL_COMMAND, str(new), str(place), environ=environ)
    finally:
        delete_tree(work, ignore_errors=True)


def _is_whole(copy: Unpacked) -> bool:
    """Return whether an unpacked copy of the program is completely installed and undamaged.

    Virus scanners take single files away, and a power failure may leave empty files.
    """
    if Staging(copy.folder).ready.exists():
        return False
    if copy.download is None or copy.download.suffix != ".zip":
        return True
    with suppress(OSError, *_DAMAGED), zipfile.ZipFile(copy.download) as archive:
        files = (one for one in archive.infolist() if not one.is_dir())
        return all((copy.folder / one.filename).stat().st_size == one.file_size for one in files)
    return False


def _stop(copy: Unpacked | None, environ: Mapping[str, str]) -> None:
    if copy is not None:
        with suppress(FarmError):  # `stop` fails if no node is running.
            _run(copy.command, "stop", environ=environ)


def remove(environ: Mapping[str, str], *, lose_results: bool) -> None:
    """Let this machine's node leave the farm, and delete the node's data and program.

    Raises `NotRemoved` if the node refuses, and `FarmError` if its program cannot be deleted.
    """
    options = ("--yes", "--lose-results") if lose_results else ("--yes",)
    if (copy := prepare(None, environ)) is not None:
        try:
            _run(copy.command, "uninstall", *options, environ={**environ, FOR_ADDON: "1"})
        except FarmError as error:
            raise NotRemoved("The node was not removed.", str(error)) from error
    folder = programs_folder(environ)
    # On Windows a program cannot delete itself, so the add-on deletes it after it has ended.
    for _ in range(BUSY_TRIES):
        with suppress(OSError):
            delete_programs(folder)
            own_files.delete(folder.parent, USER_FOLDER)
            return
        time.sleep(BUSY_PAUSE_S)
    raise FarmError("The node is gone, but its program is in use.", f"Delete {folder} later.")


def _run(command: tuple[str, ...], *arguments: str, environ: Mapping[str, str]) -> None:
    processes.run((*command, *arguments), as_without_blender(environ))


def _version(download: Path) -> VersionKey:
    return version_key(download_version(download))


def _identity(download: Path) -> tuple[str, int]:
    with suppress(OSError):
        return download.name, download.stat().st_size
    return download.name, 0


def _rank(download: Path) -> Rank:
    return _version(download), _committed_s(download, _identity(download))


@functools.lru_cache(maxsize=8)
def _committed_s(download: Path, _identity: object) -> int:
    """Return the time of the commit from which a download was built; 0 if it is unknown.

    This time orders builds of the same version.
    """
    with suppress(OSError, StopIteration, *_DAMAGED):
        if download.suffix == ".zip":
            with zipfile.ZipFile(download) as zipped:
                return int(
                    zipped.read(next(n for n in zipped.namelist() if n.endswith(_COMMITTED)))
                )
        content = download.read_bytes()
        # The gzip archive follows a shell script in the same file.
        packed = io.BytesIO(content[content.index(b"\x1f\x8b") :])
        with tarfile.TarFile.gzopen(None, fileobj=packed) as tar:
            file = tar.extractfile(next(one for one in tar if one.name.endswith(_COMMITTED)))
            return int(file.read()) if file else 0
    return 0

"""Replaces the add-on's files by those of the newer add-on that a node offers. Functions block.

Blender's installers would put it beside an add-on of the other kind or repository, and drop the
download that this one carries. In the same folder it also keeps its name, and so its preferences.
"""

from __future__ import annotations

import hashlib
import io
import shutil
import time
import zipfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from flamenco_p2p.farm.versions import version_key
from flamenco_p2p.system.own_folders import delete_tree

from . import VERSION
from .errors import FarmError, RequestRefused
from .farm_client import ADDON_REPOSITORY, FarmClient
from .find_node import ORIGIN, Node
from .own_program import BUSY_PAUSE_S, BUSY_TRIES, CARRIED

FOLDER = Path(__file__).parents[1]
_ORIGIN = ORIGIN.relative_to(FOLDER)


@dataclass(frozen=True)
class NewerAddon:
    node: Node  # which offers it
    version: str


def find_newer_addon(client: FarmClient) -> NewerAddon | None:
    with suppress(RequestRefused, LookupError):  # the farm works without its repository, too
        version = client.addon()["version"]
        if version_key(version) > version_key(VERSION):
            return NewerAddon(client.node, version)
    return None


def update(client: FarmClient, folder: Path = FOLDER) -> None:
    """Put the node's add-on into `folder`, and keep the old one for `undo`. Raises `FarmError`."""
    if folder.is_symlink():
        raise FarmError(f"The add-on's folder is a link to {folder.resolve()}.", "Update it there.")
    archive, new = _download(client), _beside(folder, "new")
    try:
        _unpack(archive, new)
        _copy_own_files(folder, new)
        discard_old(folder)
        _exchange(folder, new, _beside(folder, "old"))
    except OSError as error:
        raise FarmError(
            f"The add-on in {folder} cannot be replaced: {error.strerror or error}.",
            "Download it from the farm's page, at /get, and drag it into Blender.",
        ) from error
    finally:
        _delete(new)


def undo(folder: Path = FOLDER) -> None:
    """Bring back the add-on that `update` has replaced. Raises `OSError`."""
    _exchange(folder, _beside(folder, "old"), _beside(folder, "new"))
    _delete(_beside(folder, "new"))


def discard_old(folder: Path = FOLDER) -> None:
    _delete(_beside(folder, "old"))


def _delete(copy: Path) -> None:
    """Delete a hidden copy of the add-on. Released add-ons make it, too, and leave no mark."""
    delete_tree(copy, ignore_errors=True, has_other_record=True)


def _beside(folder: Path, kind: str) -> Path:
    """Blender takes no folder with a leading dot for an add-on."""
    return folder.with_name(f".{folder.name}.{kind}")


def _download(client: FarmClient) -> zipfile.ZipFile:
    entry, content = client.addon(), io.BytesIO()
    client.download(f"{ADDON_REPOSITORY}/{PurePosixPath(entry['archive_url']).name}", content)
    if entry["archive_hash"] != f"sha256:{hashlib.sha256(content.getvalue()).hexdigest()}":
        raise FarmError("The new add-on has arrived damaged.", "Try again.")
    return zipfile.ZipFile(content)


def _unpack(archive: zipfile.ZipFile, target: Path) -> None:
    """Unpack the content of the archive's only folder."""
    _delete(target)
    target.mkdir()
    for entry in archive.infolist():
        entry.filename = entry.filename.partition("/")[2]
        archive.extract(entry, target)


def _copy_own_files(old: Path, new: Path) -> None:
    """Keep what differs between installations: the address of the farm, and the node's download."""
    (new / _ORIGIN).unlink(missing_ok=True)
    if (old / _ORIGIN).exists():
        shutil.copy(old / _ORIGIN, new / _ORIGIN)
    if (old / CARRIED.name).exists():
        shutil.copytree(old / CARRIED.name, new / CARRIED.name)


def _exchange(folder: Path, incoming: Path, outgoing: Path) -> None:
    # A virus scanner may still read the new files. Wait for it while the add-on is in its place.
    for tries_left in reversed(range(BUSY_TRIES)):
        try:
            folder.rename(outgoing)
            try:
                incoming.rename(folder)
            except OSError:
                outgoing.rename(folder)
                raise
        except PermissionError:  # noqa: PERF203 -- renaming takes far longer
            if not tries_left:
                raise
            time.sleep(BUSY_PAUSE_S)
        else:
            return

"""Updates the add-on in its own folder, to the version that a node offers.

Blender's own installers would put the update beside this add-on if that is of the other kind
(extension or legacy add-on) or from another repository. They would also drop the node's program
that this add-on carries. In the same folder, the add-on also keeps its name, and so its
preferences. The functions here block.
"""

from __future__ import annotations

import hashlib
import io
import shutil
import time
import zipfile
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.common.versions import version_key

from . import VERSION
from .errors import FarmError
from .farm_client import ADDON_REPOSITORY, FarmClient
from .find_node import ORIGIN, Node
from .own_program import BUSY_PAUSE_S, BUSY_TRIES, CARRIED

FOLDER = Path(__file__).parents[1]
_ORIGIN = ORIGIN.relative_to(FOLDER)


@dataclass(frozen=True)
class VersionMismatch:
    """A node that refuses this add-on, because it has another `version`."""

    node: Node
    version: str

    @property
    def is_node_newer(self) -> bool:
        return version_key(self.version) > version_key(VERSION)


def update(client: FarmClient, folder: Path = FOLDER) -> None:
    """Install the node's add-on into `folder`, and keep the old add-on for `undo`.

    Raises `FarmError`.
    """
    if folder.is_symlink():
        raise FarmError(f"The add-on's folder is a link to {folder.resolve()}.", "Update it there.")
    archive, new = _download(client), _hidden_sibling(folder, "new")
    try:
        _unpack(archive, new)
        _copy_own_files(folder, new)
        discard_old(folder)
        _exchange(folder, new, _hidden_sibling(folder, "old"))
    except OSError as error:
        raise FarmError(
            f"The add-on in {folder} cannot be replaced: {error.strerror or error}.",
            "Download it from the farm's page, at /get, and drag it into Blender.",
        ) from error
    finally:
        _delete(new)


def undo(folder: Path = FOLDER) -> None:
    """Bring back the add-on that `update` has replaced. Raises `OSError`."""
    _exchange(folder, _hidden_sibling(folder, "old"), _hidden_sibling(folder, "new"))
    _delete(_hidden_sibling(folder, "new"))


def discard_old(folder: Path = FOLDER) -> None:
    _delete(_hidden_sibling(folder, "old"))


def _delete(copy: Path) -> None:
    """Delete a hidden copy of the add-on that an update has made.

    `delete_tree` usually demands a mark that the folder is this program's. It is waived here,
    because earlier releases make these copies without the mark.
    """
    delete_tree(copy, ignore_errors=True, has_other_record=True)


def _hidden_sibling(folder: Path, kind: str) -> Path:
    """Return the path for a hidden copy of the add-on, beside the add-on's folder.

    The name begins with a dot, so that Blender does not load the copy as a second add-on.
    """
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
    """Copy what belongs to this installation from the old add-on's folder into the new one.

    These are the file with the farm's address, and the node's installer if the add-on carries one.
    """
    (new / _ORIGIN).unlink(missing_ok=True)
    if (old / _ORIGIN).exists():
        shutil.copy(old / _ORIGIN, new / _ORIGIN)
    if (old / CARRIED.name).exists():
        shutil.copytree(old / CARRIED.name, new / CARRIED.name)


def _exchange(folder: Path, incoming: Path, outgoing: Path) -> None:
    # Windows refuses the rename while a virus scanner reads the new files. The old add-on is put
    # back before each pause, so that its folder is not missing meanwhile.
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

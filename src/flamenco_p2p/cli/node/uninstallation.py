"""Deletes this machine's node data and the program itself, for `uninstall`.

Delivered frames, the user's own job types and any other file of people are never deleted.
"""

from __future__ import annotations

import shlex
import subprocess
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.autostart import switch
from flamenco_p2p.bundled_files import standalone_folder
from flamenco_p2p.cli.node.own_files import is_own
from flamenco_p2p.data_folder import NODE_FILE, DataFolder, cache_folder, default_folder
from flamenco_p2p.farm.errors import InternalError
from flamenco_p2p.files.blobs.blob_linker import delete_folder
from flamenco_p2p.files.blobs.checkouts import Checkouts
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.installation import installation
from flamenco_p2p.node_search import OWN_FOLDER

_LOCK: Final = "lock"
_CACHES: Final = ("blenders", "devices", "python")


def removal_summary(data_dir: Path, blenders: Sequence[str]) -> Iterator[str]:
    """Yield what will be deleted, as lines."""
    if (data_dir / NODE_FILE).exists():
        yield f"this machine's node: its settings and its copy of the farm's data, in {data_dir}"
    if (autostart := switch.read_state()).is_on:
        yield f"what starts it by itself: {autostart.started_by}"
    for blender in blenders:
        yield f"the farm's add-on, if this Blender has it (Blender stays): {blender}"
    download = installation()
    for path in [] if download is None else download.installed_paths():
        yield f"the program: {path}"
    if (uninstaller := _uninstaller()) is not None:
        yield f"the program: {uninstaller.parent}"


def remove_data(folder: DataFolder) -> list[Path]:
    """Delete a node's data and release its folder; return the folders with files that stay."""
    path = folder.path
    storage = path / "shared-storage"
    with ThreadPoolExecutor(1) as threads:
        Checkouts(storage / "jobs", BlobStore(storage / "file-store", "", threads)).remove_all()
    _delete_own_files(path, "")
    folder.release()
    _delete(path / _LOCK)
    with suppress(OSError):
        path.rmdir()
    remaining = [each for each in path.rglob("*") if not each.is_dir() or each.is_symlink()]
    return sorted({each.parent for each in remaining})


def _delete_own_files(folder: Path, below: str) -> None:
    """Delete what this program has written in a folder, and folders that are empty then.

    `below`: the folder's path in the data folder, with a slash at its end, or "". A folder of this
    program may be a link to a larger disk.
    """
    for entry in list(folder.iterdir()):
        name = below + entry.name
        if is_own(name):
            _delete(entry)
        elif entry.is_dir() and not (below and entry.is_symlink()):
            _delete_own_files(entry, f"{name}/")
            with suppress(OSError):
                entry.rmdir()


def remove_program() -> str:
    """Delete the program as far as possible; return a message with the remaining steps."""
    done = "flamenco-p2p is removed from this machine."
    if (download := installation()) is not None:
        try:
            download.remove()
        except OSError as error:
            raise InternalError(
                f"{error.filename} could not be deleted: {error.strerror}.",
                remedy="Delete it yourself.",
            ) from None
        return f"{done} You can also delete the downloaded file."
    if (uninstaller := _uninstaller()) is not None:
        subprocess.Popen([uninstaller, "/S"], cwd=uninstaller.anchor)  # noqa: S603 -- this program's own
        return f"{done} Its folder is deleted in a moment."
    if (folder := standalone_folder()) is not None:
        app = folder.parents[1] if folder.parent.name == "Contents" else folder
        return f"To finish, delete the program: {app}"
    return f"To finish, run: {_package_command()}"


def _uninstaller() -> Path | None:
    """Return the uninstaller that the Windows installer created, if there is one."""
    folder = standalone_folder()
    path = None if folder is None else folder / "uninstall.exe"
    return path if path is not None and path.exists() else None


def _package_command() -> str:
    """Return the command that uninstalls this program's Python package."""
    above = {parent.name for parent in Path(sys.prefix).parents}
    if "pipx" in above:
        return "pipx uninstall flamenco-p2p"
    if {"uv", "tools"} <= above:
        return "uv tool uninstall flamenco-p2p"
    is_windows = sys.platform == "win32"
    if Path(sys.prefix).name == ".flamenco-p2p":  # the line of `/get` made it for this program
        remove = "Remove-Item -Recurse -LiteralPath" if is_windows else "rm -r"
        return f"{remove} {_quoted(sys.prefix)}"
    return f"{'& ' if is_windows else ''}{_quoted(sys.executable)} -m pip uninstall flamenco-p2p"


def _quoted(path: str) -> str:
    """Return a path as one word for the shell; on Windows, for PowerShell."""
    return "'" + path.replace("'", "''") + "'" if sys.platform == "win32" else shlex.quote(path)


def remove_caches() -> None:
    """Delete the caches, but not the folders of other machines' nodes beside them."""
    caches = cache_folder()
    for path in [*(caches / name for name in _CACHES), *caches.glob("*.db*")]:
        _delete(path)
    with suppress(OSError):
        caches.rmdir()
    with suppress(OSError):  # it may contain the program, or the data of other nodes
        if (shared := default_folder().parent).name == OWN_FOLDER:
            shared.rmdir()


def _delete(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        delete_folder(str(path))
    else:
        path.unlink(missing_ok=True)

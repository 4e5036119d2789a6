"""Check whether a folder can be the farm's shared storage, and mark it for other machines.

The check writes a test file and deletes it. There is one check at a time for each folder, as a disk
that hangs blocks its thread.
"""

from __future__ import annotations

import asyncio
import secrets
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.farm.files import FolderView
from flamenco_p2p.farm.ids import NodeId, format_id, parse_id
from flamenco_p2p.system.disk import real_path, write_atomically
from flamenco_p2p.system.errors import file_error_text

PROGRAM_FOLDER: Final = Path(__file__).parents[1]
_PROBE: Final = "Ελπίδα → 希望\n".encode()
DISK_S: Final = 10.0
NO_ANSWER: Final = "The disk does not answer. Check the network and the file server."


class StorageChecks:
    """The running checks, by folder. Callers that ask for the same folder share one check."""

    def __init__(self) -> None:
        self._under_way: dict[str, asyncio.Future[str]] = {}

    async def why_unusable(self, path: str) -> str:
        """Return why jobs cannot be stored in a folder, as a sentence; "" if they can."""
        if (check := self._under_way.get(path)) is None:
            check = asyncio.get_running_loop().run_in_executor(None, why_unusable, path)
            self._under_way[path] = check
            check.add_done_callback(lambda _: self._under_way.pop(path))
        try:
            async with asyncio.timeout(DISK_S):
                return await asyncio.shield(check)
        except TimeoutError:
            return NO_ANSWER


def why_unusable(path: str) -> str:
    """Return why jobs cannot be stored in a folder, as a sentence; "" if they can. Blocks."""
    folder = Path(path)
    try:
        if not folder.exists():
            return "The folder does not exist."
        if not folder.is_dir():
            return "This is not a folder."
        if real_path(folder).is_relative_to(PROGRAM_FOLDER):
            return "The program itself is in this folder. Choose another one."
    except (OSError, ValueError) as error:
        return f"The folder cannot be opened: {file_error_text(error)}."
    try:
        with tempfile.NamedTemporaryFile(
            dir=folder, prefix="flamenco-writability-test-", suffix=".txt"
        ) as probe:
            probe.write(_PROBE)
            probe.flush()
    except OSError as error:
        return f"Files cannot be written there: {file_error_text(error)}."
    return ""


# --- The marks by which machines recognize a shared folder: `.flamenco-p2p/<node id>`.
# Everything here blocks, as long as a network drive hangs.

MARKS: Final = ".flamenco-p2p"
_MARK_BYTES: Final = 16


def own_mark(folder: str, node: NodeId) -> str:
    """Return the mark that this node has left in a folder; "" if there is none."""
    try:
        return Path(folder, MARKS, format_id(node)).read_text(encoding="ascii")
    except (OSError, ValueError):
        return ""


def view_folder(
    folder: str, shared_folders: Iterable[str], node: NodeId, asking: NodeId | None = None
) -> FolderView | None:
    """Return what is in a shared folder, and leave a mark if possible; None if there is no folder.

    `asking`: a node whose mark is looked for by name, as network drives list new files later.
    """
    try:
        disk = Path(folder).stat().st_dev
        is_empty = not any(_has_files(one, disk) for one in {folder, *shared_folders})
        if not own_mark(folder, node):
            _leave_mark(folder, node)
        marks = {one: own_mark(folder, one) for one in _marked_by(folder) | {asking or node}}
    except OSError:
        return None
    return FolderView({one: mark for one, mark in marks.items() if mark}, is_empty)


def _has_files(folder: str, disk: int) -> bool:
    """Return whether a folder is on this disk and contains more than marks."""
    path = Path(folder)
    try:
        return path.stat().st_dev == disk and any(one.name != MARKS for one in path.iterdir())
    except OSError:
        return False


def _leave_mark(folder: str, node: NodeId) -> None:
    mark = secrets.token_hex(_MARK_BYTES).encode()
    with suppress(OSError):  # the folder may be read-only here
        write_atomically(Path(folder, MARKS, format_id(node)), mark)


def _marked_by(folder: str) -> set[NodeId]:
    try:
        ids = [parse_id(path.name) for path in Path(folder, MARKS).iterdir()]
    except OSError:
        return set()
    return {NodeId(id_) for id_ in ids if id_ is not None}

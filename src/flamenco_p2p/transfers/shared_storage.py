"""Check that a shared folder is usable, and that it is the one that the other machines see.

Each machine leaves a random *mark* in the folder, in the file `.flamenco-p2p/<node id>`. Before and
after each task, a machine recognizes the folder by these marks. A mark that other machines have
confirmed is remembered for the times when this machine is alone.

The functions outside `SharedStorage` block.
"""

import asyncio
import os
import secrets
import stat
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.client.peer_shared_folders import ask_for_view
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.results.ledger import MARKS
from flamenco_p2p.farm.files import FolderView, ReturnCause, StorageUnfit
from flamenco_p2p.farm.ids import NodeId, format_id, parse_id
from flamenco_p2p.rules.files.transfer_mode import folders_in, is_shared, windows_drives_in
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import read_json, real_path, unused_path, write_atomically
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.system.tools import has_no_login
from flamenco_p2p.transfers.file_locations import Peer

PROGRAM_FOLDER: Final = Path(__file__).parents[1]
_PROBE: Final = "Ελπίδα → 希望\n".encode()
ANSWER_LIMIT_S: Final = 3.0
COMPARE_EVERY_S: Final = 60.0
PROVEN_FILE: Final = "shared-folders.json"


class NotShared(StorageUnfit):
    cause = ReturnCause.NOT_SHARED

    def __init__(self, folder: str) -> None:
        super().__init__(
            f"On this machine, “{folder}” is not the folder that other machines see.",
            remedy="Check that its network drive is mounted, on all machines at the same place.",
        )


class NoNetworkDrive(StorageUnfit):
    """Windows has started the node without its user's password, which network drives need."""

    cause = ReturnCause.NOT_SHARED

    def __init__(self, drive: str) -> None:
        super().__init__(
            f"This machine cannot open “{drive}”: its node was started before a login.",
            remedy="Log in there and use “Start when I log in” or the command `autostart on`. "
            "Or let the farm copy the job's files.",
        )


class _Compared(NamedTuple):
    """This node's mark file in a shared folder, which other nodes have seen; valid until a time."""

    mark: str
    until_s: float


@dataclass(eq=False)
class SharedStorage:
    _node: NodeId
    # Returns the path on this machine for the name of each shared folder.
    _folders: Callable[[], Mapping[str, str]]
    _peers: Callable[[], Sequence[Peer]]  # Returns the other nodes that are connected now.
    _session: PeerSession
    _data_dir: Path
    _compared: dict[str, _Compared] = field(default_factory=dict)  # The keys are folders' paths.

    async def view(self, name: str, asking: NodeId) -> FolderView | None:
        """Return what this machine sees in a shared folder; None if it does not have it."""
        folders = self._folders()
        if name not in folders:
            return None
        return await drives.run(
            folders[name], view_folder, folders[name], folders.values(), self._node, asking
        )

    async def require_shared(self, texts: Iterable[str]) -> None:
        """Raise `StorageUnfit` if `texts` name a shared folder that is not really shared here."""
        texts = list(texts)
        for drive in windows_drives_in(texts) if has_no_login() else ():
            if not await drives.run(drive, os.path.isdir, drive):
                raise NoNetworkDrive(drive)
        for name, folder in folders_in(texts, self._folders()).items():
            mark = await drives.run(folder, own_mark, folder, self._node)
            known = self._compared.get(folder, _Compared("", 0.0))
            is_known = mark == known.mark and clock.steady_s() < known.until_s
            if not is_known and not await self._prove(name, folder):
                raise NotShared(folder)

    async def _prove(self, name: str, folder: str) -> bool:
        """Compare a folder with what the other nodes see in it; return whether it may be used."""
        folders = self._folders().values()
        own = await drives.run(folder, view_folder, folder, folders, self._node)
        answers = await asyncio.gather(*(self._view_of(peer, name) for peer in self._peers()))
        views = [view for view in answers if view is not None]
        if own is None:
            # If other nodes see the folder, it is unfit: programs here would create a local one.
            return not views
        file = self._data_dir / PROVEN_FILE
        proven = await asyncio.to_thread(read_json, file, dict[str, str]) or {}
        mark = own.marks.get(self._node, "")
        if not views:
            return proven.get(folder, mark) == mark
        if not is_shared(own, views):
            return False
        if mark:  # There is no mark if this machine can only read the folder.
            self._compared[folder] = _Compared(mark, clock.steady_s() + COMPARE_EVERY_S)
            if proven.get(folder) != mark:
                content = msgspec.json.encode({**proven, folder: mark})
                with suppress(OSError):
                    await asyncio.to_thread(write_atomically, file, content, private=True)
        return True

    async def _view_of(self, peer: Peer, name: str) -> FolderView | None:
        with suppress(FarmError, TimeoutError):  # A silent node is no evidence against the folder.
            async with asyncio.timeout(ANSWER_LIMIT_S):
                return await ask_for_view(self._session, peer.url, name)
        return None


def why_unusable(path: str) -> str:
    """Return why jobs cannot be stored in a folder, as a sentence; "" if they can. Blocks."""
    folder = Path(path)
    try:
        if not stat.S_ISDIR(folder.stat().st_mode):  # `is_dir` would hide the reason for a failure.
            return "This is not a folder."
        if real_path(folder).is_relative_to(PROGRAM_FOLDER):
            return "The program itself is in this folder. Choose another one."
    except FileNotFoundError, NotADirectoryError:
        return "The folder does not exist."
    except (OSError, ValueError) as error:
        return f"The folder cannot be opened: {file_error_text(error)}."
    probe = unused_path(folder, "flamenco-writability-test-")
    try:
        probe.write_bytes(_PROBE)
    except OSError as error:
        return f"Files cannot be written there: {file_error_text(error)}."
    finally:
        with suppress(OSError):
            probe.unlink()
    return ""


def own_mark(folder: str, node: NodeId) -> str:
    try:
        return Path(folder, MARKS, format_id(node)).read_text(encoding="ascii")
    except OSError, ValueError:
        return ""


def view_folder(
    folder: str, shared_folders: Iterable[str], node: NodeId, asking: NodeId | None = None
) -> FolderView | None:
    """Return the nodes' mark files in a shared folder, after writing this node's if possible.

    The result is None if the folder is missing. The mark of the `asking` node is looked for by its
    name, because network drives list new files late.
    """
    try:
        disk = Path(folder).stat().st_dev
        is_empty = not any(_has_files(one, disk) for one in {folder, *shared_folders})
        drives.progress(folder)
        if not own_mark(folder, node):
            mark = secrets.token_hex(16).encode()
            with suppress(OSError):  # The folder may be read-only on this machine.
                write_atomically(Path(folder, MARKS, format_id(node)), mark)
        marks = {one: own_mark(folder, one) for one in _marked_by(folder) | {asking or node}}
    except OSError:
        return None
    return FolderView({one: mark for one, mark in marks.items() if mark}, is_empty)


def _has_files(folder: str, disk: int) -> bool:
    """Return whether a folder is on `disk`, and contains more than the nodes' mark files."""
    path = Path(folder)
    try:
        drives.progress(path)
        return path.stat().st_dev == disk and any(one.name != MARKS for one in path.iterdir())
    except OSError, drives.NotAnswering:
        return False


def _marked_by(folder: str) -> set[NodeId]:
    try:
        ids = [parse_id(path.name) for path in Path(folder, MARKS).iterdir()]
    except OSError:
        return set()
    return {NodeId(id_) for id_ in ids if id_ is not None}

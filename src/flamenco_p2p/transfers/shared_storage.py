"""Check before and after each task that this machine's shared folders are those of the others.

What was proven is remembered by the mark in the folder, for times when this machine is alone.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.autostart.windows import has_no_login
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.client.peer_shared_folders import ask_for_view
from flamenco_p2p.disk import read_json, write_atomically
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.files import FolderView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.task_file_provider import ReturnCause, StorageUnfit
from flamenco_p2p.files.shared_folder_marks import own_mark, view_folder
from flamenco_p2p.rules.files.shared_storage import folders_in, is_shared, windows_drives_in
from flamenco_p2p.transfers.file_locations import Peer

ANSWER_LIMIT_S: Final = 3.0
COMPARE_EVERY_S: Final = 60.0
PROVEN_FILE: Final = "shared-folders.json"


class NotShared(StorageUnfit):
    """A folder that all machines should see is another one on this machine."""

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
            remedy="Log in there and use `flamenco-p2p autostart on`, or let the farm copy the "
            "job's files.",
        )


class _Compared(NamedTuple):
    """The mark in a folder that others saw, and until when this counts."""

    mark: str
    until_s: float


class SharedStorage:
    """`folders` returns the shared folders by name, as paths here; `peers` the connected nodes.

    `memory`: the folder in which proven marks are remembered.
    """

    def __init__(
        self,
        node: NodeId,
        folders: Callable[[], Mapping[str, str]],
        peers: Callable[[], Sequence[Peer]],
        session: PeerSession,
        memory: Path,
    ) -> None:
        self._node = node
        self._folders = folders
        self._peers = peers
        self._session = session
        self._memory = memory / PROVEN_FILE
        self._compared: dict[str, _Compared] = {}  # by folder

    async def view(self, name: str, asking: NodeId) -> FolderView | None:
        """Return what this machine sees in a shared folder; None if it does not have it."""
        folders = self._folders()
        if name not in folders:
            return None
        return await asyncio.to_thread(
            view_folder, folders[name], folders.values(), self._node, asking
        )

    async def require_shared(self, texts: Iterable[str]) -> None:
        """Raise `StorageUnfit` if one of these paths is not in the folder that others see."""
        texts = list(texts)
        for drive in windows_drives_in(texts) if has_no_login() else ():
            if not await asyncio.to_thread(os.path.isdir, drive):
                raise NoNetworkDrive(drive)
        for name, folder in folders_in(texts, self._folders()).items():
            mark = await asyncio.to_thread(own_mark, folder, self._node)
            known = self._compared.get(folder, _Compared("", 0.0))
            is_known = mark == known.mark and clock.steady_s() < known.until_s
            if not is_known and not await self._prove(name, folder):
                raise NotShared(folder)

    async def _prove(self, name: str, folder: str) -> bool:
        """Compare a folder with what the others see; return whether it may be used."""
        folders = self._folders().values()
        own = await asyncio.to_thread(view_folder, folder, folders, self._node)
        views = await self._views_of_others(name)
        if own is None:
            return not views  # else programs would create it on this machine's own disk
        proven = await asyncio.to_thread(self._read_proven)
        mark = own.marks.get(self._node, "")
        if not views:
            return proven.get(folder, mark) == mark
        if not is_shared(own, views):
            return False
        if mark:  # else this machine can only read the folder
            self._compared[folder] = _Compared(mark, clock.steady_s() + COMPARE_EVERY_S)
            if proven.get(folder) != mark:
                content = msgspec.json.encode({**proven, folder: mark})
                with suppress(OSError):
                    await asyncio.to_thread(write_atomically, self._memory, content, private=True)
        return True

    async def _views_of_others(self, name: str) -> list[FolderView]:
        views: list[FolderView] = []

        async def ask(peer: Peer) -> None:
            with suppress(FarmError, TimeoutError):  # then it says nothing against this folder
                async with asyncio.timeout(ANSWER_LIMIT_S):
                    view = await ask_for_view(self._session, peer.url, name)
                if view is not None:
                    views.append(view)

        async with asyncio.TaskGroup() as group:
            for peer in self._peers():
                group.create_task(ask(peer))
        return views

    def _read_proven(self) -> dict[str, str]:
        return read_json(self._memory, dict[str, str]) or {}

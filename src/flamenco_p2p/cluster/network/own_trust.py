"""Store the networks that a node trusts, apart from its farm's tables."""

import asyncio
import logging
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.system.background import ProblemLog
from flamenco_p2p.system.disk import read_json, write_atomically

log = logging.getLogger(__name__)

FIRST_NETWORKS_FILE: Final = "first-networks.json"


class OwnTrust:
    """The networks that were trusted on this node. They outlast its joining another farm.

    `network_ids` is None until the node has run on a network.
    """

    def __init__(self, folder: Path) -> None:
        self._path = folder / FIRST_NETWORKS_FILE
        self.network_ids: frozenset[str] | None = None
        self._saved: frozenset[str] | None = None
        self._saving = asyncio.Lock()

    async def load(self) -> None:
        self._saved = await asyncio.to_thread(read_json, self._path, frozenset[str], warns=True)
        self.network_ids = self._saved
        # A damaged file must not make the present network the first one.
        if self._saved is None and await asyncio.to_thread(self._path.exists):
            self.network_ids = frozenset()

    def add(self, network_ids: Iterable[str]) -> None:
        self.network_ids = frozenset(network_ids).union(self.network_ids or ())

    def withdraw(self, network_ids: Iterable[str]) -> None:
        if self.network_ids is not None:
            self.network_ids = self.network_ids.difference(network_ids)

    async def save(self) -> None:
        async with self._saving:
            if (wanted := self.network_ids) != self._saved:
                self._saved = wanted
                content = msgspec.json.encode(wanted, order="deterministic")
                with ProblemLog(log, f"Cannot write {self._path}").catching():
                    await asyncio.to_thread(write_atomically, self._path, content, private=True)

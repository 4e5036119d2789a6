"""Store what a node knows about its networks, apart from its farm's tables."""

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
FIRST_MEETINGS_FILE: Final = "first-meetings.json"


class OwnTrust:
    """The networks that were trusted on this node. They outlast its joining another farm.

    `network_ids` is None until the node has run on a network. `met_on` maps the id of each other
    node to the id of the network on which this node first met it.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.network_ids: frozenset[str] | None = None
        self.met_on: dict[str, str] = {}
        self._saved: dict[str, object] = {}
        self._saving = asyncio.Lock()

    async def load(self) -> None:
        path = self._folder / FIRST_NETWORKS_FILE
        self.network_ids = await asyncio.to_thread(read_json, path, frozenset[str], warns=True)
        # A damaged file must not make the present network the first one.
        if self.network_ids is None and await asyncio.to_thread(path.exists):
            self.network_ids = frozenset()
        path = self._folder / FIRST_MEETINGS_FILE
        met_on = await asyncio.to_thread(read_json, path, dict[str, str], warns=True)
        self.met_on = met_on or {}
        self._saved = self._by_file()

    def add(self, network_ids: Iterable[str]) -> None:
        self.network_ids = frozenset(network_ids).union(self.network_ids or ())

    def withdraw(self, network_ids: Iterable[str]) -> None:
        if self.network_ids is not None:
            self.network_ids = self.network_ids.difference(network_ids)

    def _by_file(self) -> dict[str, object]:
        return {FIRST_NETWORKS_FILE: self.network_ids, FIRST_MEETINGS_FILE: dict(self.met_on)}

    async def save(self) -> None:
        """Write the files whose content has changed."""
        async with self._saving:
            for name, value in self._by_file().items():
                if value != self._saved.get(name):
                    self._saved[name], path = value, self._folder / name
                    content = msgspec.json.encode(value, order="deterministic")
                    with ProblemLog(log, f"Cannot write {path}").catching():
                        await asyncio.to_thread(write_atomically, path, content, private=True)

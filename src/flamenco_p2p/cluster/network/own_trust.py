"""Store the networks that a node trusts by its own decision, apart from its farm's tables."""

import asyncio
import logging
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.rules.cluster.network_trust import FormerUse
from flamenco_p2p.system.background import ProblemLog
from flamenco_p2p.system.disk import read_json, write_atomically

log = logging.getLogger(__name__)

FIRST_NETWORKS_FILE: Final = "first-networks.json"
FORMER_USE_FILE: Final = "former-networks.json"


class OwnTrust:
    """The networks that this node trusts without a person's choice, kept in two files.

    `network_ids` has the networks of the node's first start, and those that stayed trusted when the
    program was updated. It is None until they are known; versions up to 0.3.0 stored no networks.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.network_ids: frozenset[str] | None = None
        self.former_use = FormerUse()
        self._saved_by_file: dict[str, object] = {}
        self._saving = asyncio.Lock()

    async def load(self, answered_at: Iterable[str]) -> None:
        """Read the files with `network_ids` and `former_use`.

        `answered_at` has the IP addresses at which members have answered so far. At the first start
        after an update of the program, they become `former_use`.
        """
        path = self._folder / FIRST_NETWORKS_FILE
        self.network_ids = await asyncio.to_thread(read_json, path, frozenset[str], warns=True)
        path = self._folder / FORMER_USE_FILE
        stored = await asyncio.to_thread(read_json, path, FormerUse, warns=True)
        self._saved_by_file = {FIRST_NETWORKS_FILE: self.network_ids, FORMER_USE_FILE: stored}
        at_update = FormerUse(frozenset(answered_at), trusted_all=self.network_ids is None)
        self.former_use = at_update if stored is None else stored

    def add(self, network_ids: Iterable[str]) -> None:
        self.network_ids = frozenset(network_ids).union(self.network_ids or ())

    def withdraw(self, network_ids: Iterable[str]) -> None:
        """Forget networks that are no longer trusted.

        The farm's tables record a withdrawal, too, but are replaced if the node joins another farm.
        """
        if self.network_ids is not None:
            self.network_ids = self.network_ids.difference(network_ids)

    async def save(self) -> None:
        """Write the files whose content has changed.

        A crash between the two writes does no harm: the networks that were trusted before an update
        of the program are then taken over once more.
        """
        async with self._saving:
            is_first = self._saved_by_file.get(FORMER_USE_FILE) is None
            # Without a stored `former_use`, `load` derives it from whether the file of network ids
            # exists. So `former_use` must be stored before that file is created.
            if is_first:
                await self._write(FORMER_USE_FILE, self.former_use)
            await self._write(FIRST_NETWORKS_FILE, self.network_ids)
            await self._write(FORMER_USE_FILE, self.former_use)

    async def _write(self, name: str, value: object) -> None:
        if value != self._saved_by_file.get(name):
            self._saved_by_file[name], path = value, self._folder / name
            content = msgspec.json.encode(value, order="deterministic")
            with ProblemLog(log, f"Cannot write {path}").catching():
                await asyncio.to_thread(write_atomically, path, content, private=True)

"""Takes the keys of temporary nodes that have left out of a locked farm's list."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.farm.decisions import ChangeAccess
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.rules.access import rows

ABSENT_ROUNDS: Final = 60
"""Of a second each. A node needs some to connect after its admission, or to a new manager."""


class TemporaryKeys(ManagerPart):
    """A node that has only fallen silent keeps its key as long as its worker is listed."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._absent: dict[bytes, int] = {}  # for how many rounds

    async def check(self) -> None:
        """Do one round."""
        access = self._settings.access
        temporary = {key: one.node for key, one in access.machines.items() if one.temporary}
        if not temporary:
            self._absent.clear()
            return
        present = {one.id for one in self._nodes() if one.online or not one.temporary}
        present |= {one.node for one in self._live_state.workers.values() if one.node}
        self._absent = {
            key: self._absent.get(key, 0) + 1
            for key, node in temporary.items()
            if parse_id(node) not in present
        }
        if gone := [key for key, rounds in self._absent.items() if rounds >= ABSENT_ROUNDS]:
            deleted = rows.admissions(access.locks, gone)
            await self._proposer.propose(ChangeAccess(rows={}, deleted=deleted))
            self._absent = {key: rounds for key, rounds in self._absent.items() if key not in gone}

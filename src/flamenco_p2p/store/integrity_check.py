"""Checks from time to time whether this node's copy of the farm's data is intact on its disk.

Without this check, a damaged page would show only when it is read, which may be after this node has
become the manager. The check reads one table at a time, so that other queries need not wait for all
of it.
"""

import logging
import sqlite3
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial

from flamenco_p2p import clock
from flamenco_p2p.common.errors import NodeRestarting
from flamenco_p2p.store.database import require_damage, table_names
from flamenco_p2p.store.reads.farm import FarmReads

log = logging.getLogger(__name__)

POLL_S = 10.0


@dataclass(eq=False)
class IntegrityCheck:
    """Checks the farm's database for damage soon after the start, and then regularly.

    `period_ms` returns the time between checks; 0 turns off all but the first. `on_damage` is
    awaited with SQLite's message, unless a query has already reported the damage. It returns
    whether the database was repaired.
    """

    reads: FarmReads
    period_ms: Callable[[], int]
    on_damage: Callable[[str], Awaitable[bool]]
    _last_check_s: float | None = None

    async def run(self) -> None:
        """Check the database regularly, until damage is found that cannot be repaired."""
        while True:
            await clock.aligned_sleep(POLL_S)
            if await self.check_if_due(clock.steady_s()):
                return

    async def check_if_due(self, now_s: float) -> bool:
        """Check the database if a check is due; return whether it is damaged beyond repair."""
        if self._last_check_s is not None:
            period_s = self.period_ms() / 1000
            if not period_s or now_s - self._last_check_s < period_s:
                return False
        self._last_check_s = now_s
        try:
            damage = await find_damage(self.reads)
        except (sqlite3.Error, OSError) as error:
            log.warning("the database could not be checked: %s", error)
            return False
        except NodeRestarting:
            return True  # A query has already reported the damage, and the node restarts.
        if damage is None:
            log.debug("the database is intact")
            return False
        log.critical("the database of this node is damaged: %s", damage)
        return not await self.on_damage(damage)


async def find_damage(reads: FarmReads) -> str | None:
    """Return SQLite's message about a damaged page, or None if the database is intact.

    Raises `sqlite3.Error` for errors other than damage.
    """
    try:
        for table in await reads.ask(table_names):
            verdict = await reads.ask(partial(_check_table, table))
            if verdict != "ok":
                return verdict
    except sqlite3.DatabaseError as error:
        return require_damage(error)
    return None


def _check_table(table: str, db: sqlite3.Connection) -> str:
    (verdict,) = db.execute(f"PRAGMA quick_check('{table}')").fetchone()
    return " ".join(str(verdict).split())

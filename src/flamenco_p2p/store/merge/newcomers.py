"""The tables' part in merging a newcomer; see `rules/access/newcomers`."""

from __future__ import annotations

import sqlite3

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.access.newcomers import NewcomerRows, record_of
from flamenco_p2p.rules.access.rows import parse_access
from flamenco_p2p.store.apply.jobs import MERGE_IN_PROGRESS
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.merge.payloads import COMPLETED_JOBS, pack, unpack

FARM = queries("farm")
MERGE = queries("merge")


def record_in(db: sqlite3.Connection, node: NodeId) -> tuple[str, ...]:
    """Return the `record_of` a node in these tables."""
    return record_of(parse_access(dict(db.execute(FARM["settings"]))), node)


def own_jobs_only(db: sqlite3.Connection, payload: bytes, node: NodeId) -> bytes:
    """Return what is merged of a payload from `node`. Its earlier payloads must be applied.

    The leader does this before it proposes, so members of all versions get the same rows. A farm
    that can be locked knows all columns of `unpack`'s rows.
    """

    def exists(table: str, key: bytes) -> bool:
        return db.execute(MERGE[f"is_in_{table}"], (key,)).fetchone() is not None

    arriving = (job for (job,) in db.execute(MERGE["arriving_jobs"], (MERGE_IN_PROGRESS,)))
    selection, sections = NewcomerRows(node, exists, arriving), []
    for table, version, rows in unpack(payload):
        if table == COMPLETED_JOBS:
            sections.append((table, version, [row for row in rows if row[0] in selection.jobs]))
        else:
            sections.append((table, version, selection.select(table, rows)))
    return pack(sections)

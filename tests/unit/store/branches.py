"""Branches of one farm's history, and merging them.

A branch continues from the state of another farm as its own node, and merges the rows of others
as a cluster would do it.
"""

from collections.abc import Collection, Sequence
from typing import Any

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import NodeId, RequestId
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.raft.types import Entry, EntryKind
from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.payloads import MAX_BYTES, collect_changes, latest_hlc
from flamenco_p2p.store.schema import TABLES
from flamenco_p2p.wire.cluster.decisions import encode_batch
from tests.unit.store.in_memory_farm import BEGINNING_MS, GID, FarmOnPaper

IDS_PER_BRANCH = 100_000
# Local values, which may differ between branches with the same data.
BOOKKEEPING = {"mod", "arrived", "slices"}

Tables = dict[str, list[tuple[Any, ...]]]


class Branch(FarmOnPaper):
    """A farm that continues from the state of another one. `number`: from 1, unique among all."""

    def __init__(self, trunk: FarmOnPaper, number: int) -> None:
        path = trunk.path.with_name(f"{trunk.path.stem}-{number}.db")
        path.write_bytes(trunk.state.db.serialize())
        super().__init__(path)
        trunk.branches.append(self)
        self.log = list(trunk.log)
        self.known = len(trunk.log)
        self.number = number
        self.node = NodeId(number.to_bytes(16, "big"))
        self._ticks = trunk._ticks
        self._last_id = number * IDS_PER_BRANCH

    def append_entry(
        self,
        *decisions: d.AnyDecision,
        request: RequestId | None = None,
        asker: Requester | None = None,
    ) -> Entry:
        """Append decisions to the log as one entry of this branch's node."""
        batch = []
        for decision in decisions:
            self._ticks += 1
            batch.append(d.Envelope((BEGINNING_MS + self._ticks) << 16, decision, request, asker))
        entry = Entry(len(self.log) + 1, GID, 1, EntryKind.WORK, encode_batch(self.node, batch))
        self.log.append(entry)
        return entry

    def payloads(self, known: int, most_bytes: int = MAX_BYTES) -> list[bytes]:
        """Return all that changed here after a log index, as it is sent."""
        return list(collect_changes(self.reader, known, most_bytes))

    def take(self, payloads: Sequence[bytes]) -> list[Event]:
        """Merge rows, none of which is refused; return the events."""
        events = []
        for payload in payloads:
            self.advance_clock_for(payload)
            self.decide(d.MergeRows(payload=payload))
            events += self.events
        return events

    def advance_clock_for(self, payload: bytes) -> None:
        """Advance the clock to the latest time in the payload."""
        self._ticks = max(self._ticks, (latest_hlc(payload) >> 16) - BEGINNING_MS)

    def advance_clock_to(self, other: Branch) -> None:
        """Make all later decisions here later than those of the other branch so far."""
        self._ticks = max(self._ticks, other._ticks)

    def join(self, other: Branch, known: int, most_bytes: int = MAX_BYTES) -> Branch:
        """Merge all that the other branch knows."""
        self.take(other.payloads(known, most_bytes))
        return self


def replicated_rows(branch: FarmOnPaper, *, without: Collection[str] = ()) -> Tables:
    """Return all replicated rows without local values and without incomplete jobs.

    `without`: columns of tasks to leave out.
    """
    rows: Tables = {}
    for table, declared in TABLES.items():
        join = layout(declared)
        left_out = {*BOOKKEEPING, *(without if table == "tasks" else ())}
        columns = [c for c in join.stored if c not in left_out]
        complete = ""
        if table != "removed_jobs" and join.key[0] == "job_id":
            complete = "WHERE job_id IN (SELECT job_id FROM jobs WHERE complete = 1)"
        sql = f"SELECT {', '.join(columns)} FROM {table} {complete} ORDER BY {', '.join(join.key)}"  # noqa: S608 -- names from the schema
        rows[table] = branch.query(sql)
    return rows

"""Packs the changed rows of one part of a split farm, so that another part can merge them.

A payload is a byte with its format, followed by a list of [table, rows] in msgpack.
Payloads must be applied in the order in which `collect_changes` yields them. An interrupted
transfer starts over.

Only jobs whose tasks are all stored ("complete") are sent. Nobody was told that an incomplete job
was accepted, so it will be submitted again. A job that became complete after the last log entry
that both parts know is sent as a whole, since the other part may have dropped its incomplete copy.
The job's row comes before its tasks and is marked as incomplete, and a later payload names the
complete jobs. So no job is ever visible without its tasks, wherever the transfer is interrupted.
"""

import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import combinations
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.farm import stamps
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.row_merge import Row
from flamenco_p2p.rules.lock import NewcomerRows, parse_access, record_of
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.fields import Clock, layout
from flamenco_p2p.store.migrations import FORMAT
from flamenco_p2p.store.schema import JOB_TABLES, MERGE_IN_PROGRESS, TABLES

FARM, MERGE = queries("farm"), queries("merge")

MAX_BYTES: Final = 200 * 1024
COMPLETED_JOBS: Final = "whole_jobs"
_COMPLETED_COLUMNS: Final = ("job_id", "n_total")

_Values = tuple[Any, ...]
_SentRow = tuple[str, _Values]  # The items are the table's name and the values.


class Section(NamedTuple):
    """The rows of one table in a merge payload."""

    table: str
    values: list[_Values]

    @property
    def columns(self) -> tuple[str, ...]:
        if self.table == COMPLETED_JOBS:
            return _COMPLETED_COLUMNS
        return tuple(layout(TABLES[self.table]).sent)

    def rows(self) -> list[Row]:
        columns = self.columns
        return [dict(zip(columns, values, strict=True)) for values in self.values]

    def clocks(self) -> list[tuple[int, Clock]]:
        """Return the position and the form of each value in a row that is a time."""
        if self.table == COMPLETED_JOBS:
            return []
        fields = layout(TABLES[self.table]).sent.values()
        return [(at, one.kind.clock) for at, one in enumerate(fields) if one.kind.clock]


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(list[Section])


def pack(sections: Iterable[tuple[str, list[Any]]]) -> bytes:
    return bytes([FORMAT]) + _encoder.encode(list(sections))


def unpack(payload: bytes) -> list[Section]:
    """Decode a merge payload into its sections of rows. Raises `InternalError` if it is damaged."""
    with suppress(msgspec.DecodeError):
        sections = _decoder.decode(payload[1:])
        if payload[0] == FORMAT and all(map(_fits_table, sections)):
            return sections
    raise InternalError("Rows of another branch of this farm are damaged.")


def _fits_table(section: Section) -> bool:
    is_known = section.table in (COMPLETED_JOBS, *TABLES)
    return is_known and {*map(len, section.values)} <= {len(section.columns)}


def collect_changes(
    db: sqlite3.Connection, known: int, most_bytes: int = MAX_BYTES
) -> Iterator[bytes]:
    """Yield payloads with everything that has changed after the log index `known`.

    The database must not change meanwhile, so `db` must be in a read transaction, or its log must
    accept no more entries. A payload is larger than `most_bytes` only if a single row is.
    """
    changed = (row for table in TABLES if table != "requests" for row in _rows(db, table, known))
    yield from _payloads(changed, most_bytes)
    whole = db.execute("SELECT job_id, n_total FROM jobs WHERE arrived > ?", (known,))
    yield from _payloads(((COMPLETED_JOBS, row) for row in whole), most_bytes)
    # The stored answers to requests come last. Otherwise an interrupted transfer could bring an
    # answer without the change that it confirms.
    yield from _payloads(_rows(db, "requests", known), most_bytes)


def _rows(db: sqlite3.Connection, table: str, known: int) -> Iterator[_SentRow]:
    shape = layout(TABLES[table])
    columns, condition = ", ".join(shape.sent), "mod > :known"
    if table == "jobs":
        columns = columns.replace("complete,", "arrived <= :known,")
        condition += " AND complete = 1"
    elif table in JOB_TABLES:
        condition = (
            "(mod > :known OR job_id IN (SELECT job_id FROM jobs WHERE arrived > :known))"
            " AND job_id NOT IN (SELECT job_id FROM jobs WHERE complete = 0)"
        )
    sql = f"SELECT {columns} FROM {table} WHERE {condition} ORDER BY {', '.join(shape.key)}"
    for values in db.execute(sql, {"known": known}):
        yield table, values


def _payloads(rows: Iterable[_SentRow], most_bytes: int) -> Iterator[bytes]:
    sections: list[tuple[str, list[msgspec.Raw]]] = []
    size = 0
    for table, row in rows:
        packed = _encoder.encode(row)
        if size + len(packed) > most_bytes and sections:
            yield pack(sections)
            sections, size = [], 0
        if not sections or sections[-1][0] != table:
            sections.append((table, []))
            size += len(table) + 16
        sections[-1][1].append(msgspec.Raw(packed))
        size += len(packed)
    if sections:
        yield pack(sections)


def clamp_timestamps(payload: bytes, latest_hlc: int) -> bytes:
    """Return the payload with each time after `latest_hlc` moved back to it, or just before it.

    The receiving leader calls this before it proposes the merge, with a limit of five minutes after
    its own clock. So a machine whose clock is years ahead cannot win every merge forever.
    """
    sections = unpack(payload)
    for section in sections:
        clocks = section.clocks()
        section.values[:] = [_clamped(values, clocks, latest_hlc) for values in section.values]
    return pack(sections)


def _clamped(sent: _Values, clocks: list[tuple[int, Clock]], latest: int) -> _Values:
    values = list(sent)
    for at, clock in clocks:
        if sent[at] is None:
            continue
        if clock is Clock.STAMP:
            values[at] = stamps.limited(sent[at], latest)
        else:
            values[at] = min(sent[at], latest if clock is Clock.HLC else latest >> 16)
    for one, other in combinations([at for at, clock in clocks if clock is Clock.ROUND], 2):
        if values[one] == values[other] and sent[one] != sent[other]:
            values[min(one, other, key=sent.__getitem__)] -= 1
    return tuple(values)


def latest_hlc(payload: bytes) -> int:
    """Return the latest time in a payload. The decision that merges it must not be any earlier."""
    return latest_hlc_in(unpack(payload))


def latest_hlc_in(sections: list[Section]) -> int:
    latest = 0
    for section in sections:
        for at, clock in section.clocks():
            if times := [values[at] for values in section.values if values[at] is not None]:
                time = stamps.place_of(max(times)) if clock is Clock.STAMP else int(max(times))
                latest = max(latest, time << 16 if clock in (Clock.MS, Clock.ROUND) else time)
    return latest


def record_in(db: sqlite3.Connection, node: NodeId) -> tuple[str, ...]:
    return record_of(parse_access(dict(db.execute(FARM["settings"]))), node)


def own_jobs_only(db: sqlite3.Connection, payload: bytes, node: NodeId) -> bytes:
    """Reduce a payload to the rows that a locked farm accepts from a newly admitted node.

    The earlier payloads of the transfer must have been applied to `db`. The leader calls this
    before it proposes the merge.
    """

    def exists(table: str, key: bytes) -> bool:
        return db.execute(MERGE[f"is_in_{table}"], (key,)).fetchone() is not None

    arriving = (job for (job,) in db.execute(MERGE["arriving_jobs"], (MERGE_IN_PROGRESS,)))
    selection, sections = NewcomerRows(node, exists, arriving), []
    for section in unpack(payload):
        kept = selection.select(section.table, section.rows())
        sections.append((section.table, [tuple(row.values()) for row in kept]))
    return pack(sections)

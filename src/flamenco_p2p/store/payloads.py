"""Packs changed rows of one branch of history, to merge them into another.

A payload is a version byte and msgpack: a list of [table, version of its columns, rows]. Payloads
must be applied in the order in which `collect_changes` yields them; an interrupted transfer starts
over.

Only complete jobs are sent: an incomplete one was acknowledged to nobody, and will be submitted
again. A job that was completed after the last entry that both branches know is sent as a whole,
since the other branch may have dropped an unfinished copy of it. Its row comes before its tasks,
still incomplete, and after all rows a last payload names the complete jobs. So no job is ever
visible without its tasks, wherever the transfer is interrupted.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from functools import cache
from itertools import combinations
from typing import Any, Final

import msgspec

from flamenco_p2p.farm import stamps
from flamenco_p2p.farm.errors import InternalError, ProgramTooOld
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.features.lock.rules import NewcomerRows, parse_access, record_of
from flamenco_p2p.rules.cluster.row_merge import JOB_TABLES, TABLE_MERGES, Row, TableMerge
from flamenco_p2p.store.apply.jobs import MERGE_IN_PROGRESS
from flamenco_p2p.store.database import known_row_version, queries

VERSION: Final = 1
MAX_BYTES: Final = 200 * 1024
COMPLETED_JOBS: Final = "whole_jobs"  # rows: (job_id, how many tasks it has)

Section = tuple[str, int, list[Row]]

_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(list[Section])

_BELOW_A_JOB: Final = JOB_TABLES - {"jobs"}
# Answers come after what they acknowledge: an interrupted transfer must not bring only the answer.
_ORDER: Final = tuple(table for table in TABLE_MERGES if table != "requests")


def pack(sections: list[Section]) -> bytes:
    """Return a payload with these rows."""
    return bytes([VERSION]) + _encoder.encode(sections)


def unpack(payload: bytes) -> list[Section]:
    """Return the rows in a payload, upgraded to this version; see `_sections_in`."""
    return [_upgraded(*section) for section in _sections_in(payload)]


def _sections_in(payload: bytes) -> list[Section]:
    """Return the rows in a payload as they were sent.

    Raises `ProgramTooOld` if a newer version wrote them, `InternalError` if they are damaged.
    """
    if payload[:1] == bytes([VERSION]):
        try:
            sections = _decoder.decode(payload[1:])
        except msgspec.DecodeError as error:
            raise InternalError(
                f"Rows of another branch of this farm are damaged: {error}."
            ) from error
        if all(_is_known(*section) for section in sections):
            return sections
    raise ProgramTooOld(
        "The rows of another branch of this farm were written by a newer version of this program."
    )


def _is_known(table: str, version: int, rows: list[Row]) -> bool:
    if table == COMPLETED_JOBS:
        return version == 1 and all(len(row) == 2 for row in rows)
    merge = TABLE_MERGES.get(table)
    if merge is None or not 0 < version <= merge.version:
        return False
    width = len(merge.columns_in_version(version))
    return all(len(row) == width for row in rows)


def _upgraded(table: str, version: int, rows: list[Row]) -> Section:
    merge = TABLE_MERGES.get(table)
    if merge is None or version == merge.version:
        return table, version, rows
    return table, merge.version, [merge.upgrade_row(row, version) for row in rows]


# --- sending


def collect_changes(
    db: sqlite3.Connection, known: int, most_bytes: int = MAX_BYTES
) -> Iterator[bytes]:
    """Yield payloads with everything that has changed after the log index `known`.

    `db` must show the same state throughout: in a read transaction, or sealed. A payload is larger
    than `most_bytes` only if a single row is.
    """
    changed = (row for table in _ORDER for row in _rows(db, TABLE_MERGES[table], known))
    yield from _payloads(changed, most_bytes)
    whole = db.execute("SELECT job_id, n_total FROM jobs WHERE arrived > ?", (known,))
    yield from _payloads(((COMPLETED_JOBS, 1, row) for row in whole), most_bytes)
    yield from _payloads(_rows(db, TABLE_MERGES["requests"], known), most_bytes)


def _rows(db: sqlite3.Connection, merge: TableMerge, known: int) -> Iterator[tuple[str, int, Row]]:
    # While the farm has members that do not know the newest columns, rows are sent without them.
    version = merge.version_until(known_row_version(db))
    columns, condition = ", ".join(merge.columns_in_version(version)), "mod > :known"
    if merge.table == "jobs":
        columns = columns.replace("complete,", "arrived <= :known,")
        condition += " AND complete = 1"
    elif merge.table in _BELOW_A_JOB:
        condition = (
            "(mod > :known OR job_id IN (SELECT job_id FROM jobs WHERE arrived > :known))"
            " AND job_id NOT IN (SELECT job_id FROM jobs WHERE complete = 0)"
        )
    order = ", ".join(merge.key)
    sql = f"SELECT {columns} FROM {merge.table} WHERE {condition} ORDER BY {order}"  # noqa: S608 -- names from rules/cluster/row_merge
    for row in db.execute(sql, {"known": known}):
        yield merge.table, version, row


def _payloads(rows: Iterator[tuple[str, int, Row]], most_bytes: int) -> Iterator[bytes]:
    sections: list[tuple[str, int, list[msgspec.Raw]]] = []
    size = 0
    for table, version, row in rows:
        packed = _encoder.encode(row)
        if size + len(packed) > most_bytes and sections:
            yield bytes([VERSION]) + _encoder.encode(sections)
            sections, size = [], 0
        if not sections or sections[-1][0] != table:
            sections.append((table, version, []))
            size += len(table) + 16
        sections[-1][2].append(msgspec.Raw(packed))
        size += len(packed)
    if sections:
        yield bytes([VERSION]) + _encoder.encode(sections)


# --- clocks

_Limit = Callable[[Any, int], Any]
# In milliseconds, like all columns "…_ms".
_TIMESTAMP_COLUMNS: Final = frozenset({"since", "given_up", "stopped"})


def _limit_stamp(value: bytes | None, most: int) -> bytes | None:
    return None if value is None else stamps.limited(value, most)


def _limit_hlc(value: int | None, most: int) -> int | None:
    return most if value is not None and value > most else value


def _limit_ms(value: int | None, most: int) -> int | None:
    return _limit_hlc(value, most >> 16)


def _limit_of(column: str) -> _Limit | None:
    """Return how to limit a column that holds a time; None for all others."""
    if column.endswith("stamp") or column == "done":
        return _limit_stamp
    if column == "hlc":
        return _limit_hlc
    return _limit_ms if column.endswith("_ms") or column in _TIMESTAMP_COLUMNS else None


@cache
def _limits(table: str, version: int) -> list[tuple[int, _Limit]]:
    """Return the positions of a table's columns that hold times, and how to limit them."""
    columns = () if table == COMPLETED_JOBS else TABLE_MERGES[table].columns_in_version(version)
    return [
        (position, limit)
        for position, column in enumerate(columns)
        if (limit := _limit_of(column)) is not None
    ]


@cache
def _competing_columns(table: str, version: int) -> tuple[int, ...]:
    """Return the positions of the times of which only the latest counts."""
    columns = () if table == COMPLETED_JOBS else TABLE_MERGES[table].columns_in_version(version)
    return tuple(
        position for position, column in enumerate(columns) if column in _TIMESTAMP_COLUMNS
    )


def clamp_timestamps(payload: bytes, latest_hlc: int) -> bytes:
    """Return the payload with each time after `latest_hlc` set to it, or to just before it.

    The receiving leader does this before it proposes; its limit is five minutes after its own
    clock. So a machine whose clock is years ahead cannot win every merge forever.
    """
    sections = []
    for table, version, rows in _sections_in(payload):
        limits, competing, limited = _limits(table, version), _competing_columns(table, version), []
        for row in rows:
            values = list(row)
            for position, limit in limits:
                values[position] = limit(values[position], latest_hlc)
            for one, other in combinations(competing, 2):
                if values[one] == values[other] and row[one] != row[other]:
                    values[min(one, other, key=row.__getitem__)] -= 1
            limited.append(tuple(values))
        sections.append((table, version, limited))
    return pack(sections)


def latest_hlc(payload: bytes) -> int:
    """Return the latest time in a payload: its decision must not be stamped earlier."""
    return latest_hlc_in(unpack(payload))


def latest_hlc_in(sections: list[Section]) -> int:
    """Return the latest time in these rows, as a hybrid timestamp."""
    latest = 0
    for table, version, rows in sections:
        for position, limit in _limits(table, version):
            values = [row[position] for row in rows if row[position] is not None]
            if values:
                latest = max(latest, _as_hlc(max(values), limit))
    return latest


def _as_hlc(value: Any, limit: _Limit) -> int:
    if limit is _limit_stamp:
        return stamps.place_of(value)
    return int(value) << 16 if limit is _limit_ms else int(value)


# --- The tables' part in merging a newcomer; see `features/lock/rules`.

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

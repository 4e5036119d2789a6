"""Recovers log entries from a damaged file.

The file is parsed without SQLite, one page at a time, so that damage on other pages does not
matter. Only entries with a valid checksum are returned. The constants are from
https://www.sqlite.org/fileformat2.html.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple

from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId
from flamenco_p2p.store.raft_log import checksum

PAGE_BYTES: Final = 4096  # All databases of this program have this page size.
_FILE_HEADER, _WAL_HEADER, _FRAME_HEADER = 100, 32, 24  # These sizes are in bytes.
_LEAF_OF_TABLE: Final = 0x0D
_MAX_IN_CELL: Final = PAGE_BYTES - 35
_MIN_IN_CELL: Final = (PAGE_BYTES - 12) * 32 // 255 - 23
_INTEGER_BYTES: Final = (0, 1, 2, 3, 4, 6, 8)
_FIRST_BLOB: Final = 12

Value = int | bytes | None
Row = tuple[Value, ...]
Read = Callable[[int], bytes]


class _InvalidRow(Exception):
    """The bytes being parsed are not a valid row of a table."""


class _PageReader(NamedTuple):
    """Reads pages by their numbers, which begin with 1."""

    read: Read
    pages: int


def recover_entries(path: Path, after: int, known: Iterable[GenerationId] = ()) -> Iterator[Entry]:
    """Yield the log entries after the index `after`, until one cannot be recovered. Blocks.

    An entry counts as lost if the file has two different ones for its index. `known` lists
    generations to which entries may belong, even if the file no longer names them.
    """
    gids = set(known)
    rows: dict[int, set[Row]] = {}
    with ExitStack() as stack:
        for reader in _page_readers(path, stack):
            for index, row in _rows(reader):
                match row:
                    case (None, bytes(gid)):
                        gids.add(GenerationId(gid))
                    case (None, _, int(), int(), bytes(), int()) if index > after:
                        rows.setdefault(index, set()).add(row[2:])
    while len(entries := _verified_entries(after + 1, rows.get(after + 1, set()), gids)) == 1:
        yield entries.pop()
        after += 1


def _verified_entries(index: int, rows: set[Row], gids: set[GenerationId]) -> set[Entry]:
    return {
        Entry(index, gid, term, EntryKind(kind), payload)
        for term, kind, payload, proof in rows
        for gid in gids
        if isinstance(term, int) and isinstance(kind, int) and isinstance(payload, bytes)
        if checksum(index, gid, term, kind, payload) == proof
        and kind in EntryKind.__members__.values()
    }


def _page_readers(path: Path, stack: ExitStack) -> Iterator[_PageReader]:
    """Yield a reader for the file, then one that includes the latest changes from its WAL."""
    file = stack.enter_context(path.open("rb"))
    pages = -(-file.seek(0, 2) // PAGE_BYTES)

    def read(number: int) -> bytes:
        return _read_at(file, (number - 1) * PAGE_BYTES, PAGE_BYTES)

    yield _PageReader(read, pages)
    wal = path.with_name(f"{path.name}-wal")
    if not wal.exists():
        return
    changes = stack.enter_context(wal.open("rb"))
    offsets: dict[int, int] = {}
    at = _WAL_HEADER
    while len(head := _read_at(changes, at, _FRAME_HEADER)) == _FRAME_HEADER:
        offsets[int.from_bytes(head[:4], "big")] = at + _FRAME_HEADER
        at += _FRAME_HEADER + PAGE_BYTES

    def read_new(number: int) -> bytes:
        offset = offsets.get(number)
        return read(number) if offset is None else _read_at(changes, offset, PAGE_BYTES)

    yield _PageReader(read_new, min(max(pages, *offsets, 0), pages + len(offsets)))


def _read_at(file: BinaryIO, at: int, size: int) -> bytes:
    file.seek(at)
    return file.read(size)


def _rows(reader: _PageReader) -> Iterator[tuple[int, Row]]:
    """Yield everything that parses as a row, with its rowid, from each readable page."""
    for number in range(1, reader.pages + 1):
        page = reader.read(number)
        head = _FILE_HEADER if number == 1 else 0
        if len(page) < PAGE_BYTES or page[head] != _LEAF_OF_TABLE:
            continue
        count = int.from_bytes(page[head + 3 : head + 5], "big")
        for offset in range(head + 8, min(head + 8 + 2 * count, PAGE_BYTES), 2):
            try:
                yield _row(reader, page, int.from_bytes(page[offset : offset + 2], "big"))
            except _InvalidRow, IndexError:
                continue


def _row(reader: _PageReader, page: bytes, at: int) -> tuple[int, Row]:
    size, at = _varint(page, at)
    rowid, at = _varint(page, at)
    if size <= _MAX_IN_CELL:
        return rowid, _record_values(page[at : at + size])
    local = _MIN_IN_CELL + (size - _MIN_IN_CELL) % (PAGE_BYTES - 4)
    if local > _MAX_IN_CELL:
        local = _MIN_IN_CELL
    if size > reader.pages * PAGE_BYTES:
        raise _InvalidRow
    record = bytearray(page[at : at + local])
    following = int.from_bytes(page[at + local : at + local + 4], "big")
    while len(record) < size:
        if not 0 < following <= reader.pages:
            raise _InvalidRow
        more = reader.read(following)
        following = int.from_bytes(more[:4], "big")
        record += more[4 : 4 + size - len(record)]
        if len(more) < PAGE_BYTES:
            raise _InvalidRow
    return rowid, _record_values(bytes(record))


def _record_values(record: bytes) -> Row:
    """Decode a record of SQLite.

    Only integers, blobs and NULL are valid, as a log has no others.
    """
    end, at = _varint(record, 0)
    values: list[Value] = []
    value_at = end
    while at < end:
        kind, at = _varint(record, at)
        if kind < len(_INTEGER_BYTES):
            size = _INTEGER_BYTES[kind]
            number = int.from_bytes(record[value_at : value_at + size], "big", signed=True)
            values.append(number if kind else None)
        elif kind in (8, 9):
            size = 0
            values.append(kind - 8)
        elif kind >= _FIRST_BLOB and kind % 2 == 0:
            size = (kind - _FIRST_BLOB) // 2
            values.append(record[value_at : value_at + size])
        else:
            raise _InvalidRow
        value_at += size
    if value_at != len(record):
        raise _InvalidRow
    return tuple(values)


def _varint(data: bytes, at: int) -> tuple[int, int]:
    """Return a variable-length integer, and the offset after it."""
    number = 0
    for _ in range(8):
        byte = data[at]
        at += 1
        number = number << 7 | byte & 0x7F
        if byte < 0x80:
            return number, at
    return number << 8 | data[at], at + 1

"""A small model of the farm's database: rows that are merged.

Each row has a key and the index of its last change. Every command is a set of rows that is merged
into the table, so commands and merges work alike. Merging a row twice or in another order must not
matter, and a lost row shows.

Rows: ("job", id) -> (1,): a latch. ("task", job, number) -> (epoch, done): the greater epoch wins,
then done. ("gone", id) -> (hlc,): a tombstone, after which all rows of the job are gone for ever.
("register", name) -> (hlc, value): the last writer wins. ("access", name, text, …) -> (1,): a latch
with rows of the real lock.
"""

from functools import lru_cache

import msgspec

from flamenco_p2p.raft.in_memory_log import apply_to_metadata
from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId, SnapshotMetadata

Key = tuple[str | int, ...]
Value = tuple[int, ...]
Rows = list[tuple[Key, Value]]

KINDS_WITH_ROWS = (EntryKind.SETUP, EntryKind.WORK)
FIVE_MINUTES_MS = 300_000

_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Rows)


def pack_rows(rows: Rows) -> bytes:
    """Return rows as the payload of an entry."""
    return _encoder.encode(rows)


@lru_cache(8192)
def unpack_rows(payload: bytes) -> Rows:
    """Return the rows of a payload; do not change them."""
    return _decoder.decode(payload) if payload else []


def clamp(payload: bytes, now_ms: int) -> bytes:
    """Return rows of another generation; timestamps in the far future become now."""
    rows = unpack_rows(payload)
    limit = now_ms + FIVE_MINUTES_MS
    return pack_rows(
        [
            (
                key,
                (now_ms, *value[1:])
                if key[0] in ("register", "gone") and value[0] > limit
                else value,
            )
            for key, value in rows
        ]
    )


def generation_of(metadata: SnapshotMetadata) -> GenerationId:
    """Return the generation to which a database belongs."""
    return metadata.lineage[-1].generation_id if metadata.lineage else GenerationId(b"")


class Farm:
    """A database at one index. `digest`: of all rows and the indices of their last changes."""

    __slots__ = ("_children", "access", "digest", "metadata", "newest", "rows", "stamps", "version")

    def __init__(self) -> None:
        self.metadata = SnapshotMetadata()
        self.rows: dict[Key, Value] = {}
        self.stamps: dict[Key, int] = {}  # index of the last change
        self.access: dict[str, str] = {}
        self.version = 0  # of the program; it leaves a trace in `digest` with each entry
        self.digest = 0
        self.newest = 0  # the greatest timestamp
        self._children: dict[int | str, tuple[Key, ...]] = {}

    def copy(self) -> Farm:
        """Return a copy."""
        copied = Farm()
        copied.metadata = self.metadata
        copied.rows = self.rows.copy()
        copied.stamps = self.stamps.copy()
        copied.access = self.access
        copied.digest, copied.version = self.digest, self.version
        copied.newest = self.newest
        copied._children = self._children.copy()
        return copied

    def apply(self, entry: Entry) -> None:
        """Apply the next entry."""
        if entry.kind in KINDS_WITH_ROWS:
            for key, value in unpack_rows(entry.payload):
                self._merge(key, value, entry.index)
        self.digest ^= hash((self.version, entry.index)) if self.version else 0
        self.metadata = apply_to_metadata(self.metadata, entry)

    def changed_after(self, known: int) -> Rows:
        """Return the rows changed after an index: the lock's, then by their changes."""
        rows = [(key, self.rows[key]) for key, index in self.stamps.items() if index > known]
        return sorted(rows, key=lambda row: row[0][0] != "access")

    def own_jobs_only(self, payload: bytes) -> bytes:
        """Return what is merged of a newcomer's rows."""
        rows = [row for row in unpack_rows(payload) if row[0][0] in ("job", "task")]
        return pack_rows([row for row in rows if ("job", row[0][1]) not in self.rows])

    def _merge(self, key: Key, value: Value, index: int) -> None:
        kind = key[0]
        if kind in ("job", "task") and ("gone", key[1]) in self.rows:
            return
        before = self.rows.get(key)
        if before is not None and before > value:
            value = before
        self._put(key, value, index)
        if kind == "gone":
            self._drop(("job", key[1]))
            for task in self._children.pop(key[1], ()):
                self._drop(task)
        elif kind == "access":
            self.access = self.access | dict(zip(key[1::2], key[2::2], strict=True))
        elif kind == "task" and before is None:
            self._children[key[1]] = (*self._children.get(key[1], ()), key)
        if kind in ("gone", "register"):
            self.newest = max(self.newest, value[0])

    def _put(self, key: Key, value: Value, index: int) -> None:
        if key in self.rows:
            self.digest ^= hash((key, self.rows[key], self.stamps[key]))
            del self.stamps[key]  # so that stamps stay in the order of their indices
        self.rows[key] = value
        self.stamps[key] = index
        self.digest ^= hash((key, value, index))

    def _drop(self, key: Key) -> None:
        if key in self.rows:
            self.digest ^= hash((key, self.rows.pop(key), self.stamps.pop(key)))

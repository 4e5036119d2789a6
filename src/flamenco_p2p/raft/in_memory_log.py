"""A node's log as the core needs it: who wrote each entry, who votes, and what is sealed.

Only the newest entries are in memory. The driver reads older ones from the disk.
"""

from collections import deque
from typing import NamedTuple

import msgspec
from msgspec import structs

from flamenco_p2p.raft.generation_order import extend_lineage, segments_up_to
from flamenco_p2p.raft.types import (
    AbsorbedPayload,
    Entry,
    EntryKind,
    GenerationId,
    GenesisPayload,
    MemberId,
    Segment,
    SnapshotMetadata,
)

MAX_CACHED_BYTES = 8 * 1024 * 1024
ENTRY_OVERHEAD = 64

_voters = msgspec.msgpack.Decoder(tuple[MemberId, ...])
_genesis = msgspec.msgpack.Decoder(GenesisPayload)
_absorbed = msgspec.msgpack.Decoder(AbsorbedPayload)
encode = msgspec.msgpack.Encoder().encode


def apply_to_metadata(metadata: SnapshotMetadata, entry: Entry) -> SnapshotMetadata:
    changes: dict[str, object] = {
        "index": entry.index,
        "segments": _extend_segments(metadata.segments, entry),
    }
    match entry.kind:
        case EntryKind.WORK:
            changes["used"] = True
        case EntryKind.VOTERS:
            changes["voters"] = voters_in(entry)
        case EntryKind.GENESIS:
            genesis = _genesis.decode(entry.payload)
            lineage = metadata.lineage
            if genesis.generation not in lineage:
                lineage = extend_lineage(lineage, genesis.generation)
            changes |= {
                "voters": genesis.voters, "lineage": lineage, "sealed": 0, "origin": genesis.origin,
            }  # fmt: skip
        case EntryKind.SEAL:
            changes["sealed"] = metadata.sealed or entry.index
        case EntryKind.ABSORBED:
            absorbed = _absorbed.decode(entry.payload)
            known = dict(metadata.absorbed_generations)
            known[absorbed.generation_id] = max(
                absorbed.sealed, known.get(absorbed.generation_id, 0)
            )
            changes["absorbed_generations"] = tuple(sorted(known.items()))
        case EntryKind.NOOP | EntryKind.SETUP:
            pass
    return structs.replace(metadata, **changes)


def voters_in(entry: Entry) -> tuple[MemberId, ...]:
    """Return the voters that a VOTERS or GENESIS entry sets."""
    if entry.kind is EntryKind.GENESIS:
        return _genesis.decode(entry.payload).voters
    return _voters.decode(entry.payload)


def _extend_segments(segments: tuple[Segment, ...], entry: Entry) -> tuple[Segment, ...]:
    run = Segment(entry.generation_id, entry.term, entry.index, entry.index)
    if segments and (segments[-1].generation_id, segments[-1].term) == (
        run.generation_id,
        run.term,
    ):
        return (*segments[:-1], Segment(run.generation_id, run.term, segments[-1].first, run.last))
    return (*segments, run)


class EntryOrigin(NamedTuple):
    generation_id: GenerationId
    term: int


LOG_START = EntryOrigin(GenerationId(b""), 0)


class InMemoryLog:
    def __init__(self, snapshot: SnapshotMetadata, entries: tuple[Entry, ...], first: int) -> None:
        self._reset(snapshot, entries, first)

    def _reset(self, snapshot: SnapshotMetadata, entries: tuple[Entry, ...], first: int) -> None:
        self.snapshot = snapshot
        self.first_index = first
        self._segments = list(snapshot.segments)
        self._cache: deque[Entry] = deque()
        self._cached_bytes = 0
        self._voters: list[tuple[int, tuple[MemberId, ...]]] = []
        self._seals: list[tuple[int, GenerationId]] = []
        self._first_work_index: int | None = None
        for entry in entries:
            self.append(entry)

    # --- reads

    @property
    def last_index(self) -> int:
        """Index of the newest entry; 0 if there never was one."""
        return self._segments[-1].last if self._segments else 0

    @property
    def segments(self) -> tuple[Segment, ...]:
        return tuple(self._segments)

    def segments_up_to(self, index: int) -> tuple[Segment, ...]:
        return segments_up_to(self.segments, index)

    def origin_of(self, index: int) -> EntryOrigin | None:
        if index == 0:
            return LOG_START
        segment = self._segment_at(index)
        return None if segment is None else EntryOrigin(segment.generation_id, segment.term)

    def _segment_at(self, index: int) -> Segment | None:
        for segment in reversed(self._segments):
            if segment.first <= index:
                return segment if index <= segment.last else None
        return None

    def segment_start(self, index: int) -> int:
        segment = self._segment_at(index)
        return 0 if segment is None else segment.first

    @property
    def voters(self) -> tuple[MemberId, ...]:
        """The newest voters in the log, committed or not."""
        return self._voters[-1][1] if self._voters else self.snapshot.voters

    @property
    def voters_index(self) -> int:
        """Index of the entry that set the voters; 0 if it is already applied."""
        return self._voters[-1][0] if self._voters else 0

    def is_sealed(self, gid: GenerationId) -> bool:
        snapshot = self.snapshot
        if snapshot.sealed > 0 and snapshot.lineage and snapshot.lineage[-1].generation_id == gid:
            return True
        return bool(self._seals) and any(gid == sealed for _, sealed in self._seals)

    @property
    def unused(self) -> bool:
        return not self.snapshot.used and self._first_work_index is None

    def entries(
        self, first: int, max_bytes: int, up_to: int | None = None
    ) -> tuple[Entry, ...] | None:
        """Return entries from `first` on, at least one if any exists; None if not in memory."""
        end = self.last_index if up_to is None else min(up_to, self.last_index)
        if first > end:
            return ()
        if not self._cache or first < self._cache[0].index:
            return None
        start = first - self._cache[0].index
        selected: list[Entry] = []
        size = 0
        for position in range(start, start + end - first + 1):
            entry = self._cache[position]
            size += len(entry.payload) + ENTRY_OVERHEAD
            if selected and size > max_bytes:
                break
            selected.append(entry)
        return tuple(selected)

    def uncommitted_bytes(self, commit: int) -> int:
        """Return about how many bytes of entries follow the commit index."""
        if self.last_index - commit > len(self._cache):
            return self._cached_bytes
        newest = (self._cache[-1 - n] for n in range(self.last_index - commit))
        return sum(len(entry.payload) + ENTRY_OVERHEAD for entry in newest)

    # --- changes

    def append(self, entry: Entry) -> None:
        self._segments[-1:] = _extend_segments(tuple(self._segments[-1:]), entry)
        self._cache.append(entry)
        self._cached_bytes += len(entry.payload) + ENTRY_OVERHEAD
        match entry.kind:
            case EntryKind.VOTERS | EntryKind.GENESIS:
                self._voters.append((entry.index, voters_in(entry)))
            case EntryKind.SEAL:
                self._seals.append((entry.index, entry.generation_id))
            case EntryKind.WORK if self._first_work_index is None:
                self._first_work_index = entry.index
            case _:
                pass

    def truncate(self, index: int) -> None:
        """Remove the entries from `index` on, with the voters and seals that they set."""
        self._segments = list(segments_up_to(self.segments, index - 1))
        while self._cache and self._cache[-1].index >= index:
            self._cached_bytes -= len(self._cache.pop().payload) + ENTRY_OVERHEAD
        self._voters = [mark for mark in self._voters if mark[0] < index]
        self._seals = [mark for mark in self._seals if mark[0] < index]
        if self._first_work_index is not None and self._first_work_index >= index:
            self._first_work_index = None

    def mark_applied(self, entry: Entry) -> None:
        self.snapshot = apply_to_metadata(self.snapshot, entry)
        if self.snapshot.used:
            self._first_work_index = None
        self._voters = [mark for mark in self._voters if mark[0] > entry.index]
        self._seals = [mark for mark in self._seals if mark[0] > entry.index]

    def shrink_cache(self) -> None:
        """Drop applied entries from memory if there are too many."""
        while (
            self._cached_bytes > MAX_CACHED_BYTES
            and self._cache
            and self._cache[0].index <= self.snapshot.index
        ):
            self._cached_bytes -= len(self._cache.popleft().payload) + ENTRY_OVERHEAD

    def reset_to(self, snapshot: SnapshotMetadata, *, keep_tail: bool) -> None:
        """Continue from another database; keep the entries after it only if `keep_tail`."""
        tail = self.entries(snapshot.index + 1, 1 << 62) if keep_tail else ()
        self._reset(snapshot, tail or (), snapshot.index + 1)

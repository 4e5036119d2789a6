"""A node's log: the origins of its entries, voters, seals, and whether the farm is unused."""

from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.raft.in_memory_log import (
    LOG_START,
    EntryOrigin,
    InMemoryLog,
    apply_to_metadata,
    encode,
)
from flamenco_p2p.raft.types import (
    AbsorbedPayload,
    Entry,
    EntryKind,
    GenerationId,
    GenesisPayload,
    SnapshotMetadata,
)
from tests.support.sweeps import FEWER_EXAMPLES
from tests.unit.raft.shorthand import GID, ROOT, log, mid, mids, work

NAMES = ("anna", "bert", "carl", "dora")


@st.composite
def logs(draw: st.DrawFn) -> tuple[Entry, ...]:
    """Return a log that begins a generation."""
    entries = [Entry(1, GID, 1, EntryKind.GENESIS, encode(GenesisPayload(ROOT, mids("anna"))))]
    term = 1
    for index in range(2, draw(st.integers(2, 14))):
        term += draw(st.integers(0, 1))
        kind = draw(
            st.sampled_from(
                [
                    EntryKind.NOOP,
                    EntryKind.SETUP,
                    EntryKind.WORK,
                    EntryKind.VOTERS,
                    EntryKind.SEAL,
                    EntryKind.ABSORBED,
                ]
            )
        )
        payload = b""
        if kind is EntryKind.VOTERS:
            names = draw(st.lists(st.sampled_from(NAMES), min_size=1, unique=True))
            payload = encode(tuple(mid(name) for name in names))
        elif kind is EntryKind.ABSORBED:
            payload = encode(AbsorbedPayload(GenerationId(b"X" * 16), draw(st.integers(1, 9))))
        entries.append(Entry(index, GID, term, kind, payload))
    return tuple(entries)


def metadata_after(entries: tuple[Entry, ...]) -> SnapshotMetadata:
    """Return the metadata of a database that has applied these entries."""
    metadata = SnapshotMetadata()
    for entry in entries:
        metadata = apply_to_metadata(metadata, entry)
    return metadata


def state_of(log_: InMemoryLog, metadata: SnapshotMetadata) -> dict[str, object]:
    """Return everything that the core reads from a log."""
    return {
        "last": log_.last_index,
        "segments": log_.segments,
        "voters": log_.voters,
        "sealed": log_.is_sealed(GID),
        "unused": log_.unused,
        "origins": [log_.origin_of(i) for i in range(log_.last_index + 2)],
        "base": metadata,
    }


@given(logs(), st.data())
def test_a_log_does_not_depend_on_how_much_is_applied(
    entries: tuple[Entry, ...], data: st.DataObject
) -> None:
    applied_count = data.draw(st.integers(1, len(entries)))
    loaded = InMemoryLog(metadata_after(entries[:applied_count]), entries[applied_count:], 1)
    grown = InMemoryLog(SnapshotMetadata(), entries, 1)
    for entry in entries[:applied_count]:
        grown.mark_applied(entry)
    assert state_of(loaded, loaded.snapshot) == state_of(grown, grown.snapshot)


@FEWER_EXAMPLES
@given(logs(), st.data())
def test_removed_entries_leave_no_trace(
    entries: tuple[Entry, ...], data: st.DataObject
) -> None:  # voters, seal and `unused` are as before
    applied_count = data.draw(st.integers(1, len(entries)))
    cut = data.draw(st.integers(applied_count + 1, len(entries) + 1))
    log_ = InMemoryLog(metadata_after(entries[:applied_count]), entries[applied_count:], 1)
    log_.truncate(cut)
    expected = InMemoryLog(
        metadata_after(entries[:applied_count]), entries[applied_count : cut - 1], 1
    )
    assert state_of(log_, log_.snapshot) == state_of(expected, expected.snapshot)
    assert log_.voters_index == expected.voters_index
    assert log_.entries(applied_count + 1, 1 << 40) == expected.entries(applied_count + 1, 1 << 40)


@FEWER_EXAMPLES
@given(logs(), st.data())
def test_a_truncated_log_grows_like_any_other(
    entries: tuple[Entry, ...], data: st.DataObject
) -> None:
    cut = data.draw(st.integers(2, len(entries) + 1))
    log_ = InMemoryLog(metadata_after(entries[:1]), entries[1:], 1)
    log_.truncate(cut)
    for entry in entries[cut - 1 :]:
        log_.append(entry)
    for entry in entries[1:]:
        log_.mark_applied(entry)
    assert state_of(log_, metadata_after(entries)) == state_of(
        InMemoryLog(metadata_after(entries), (), 1), log_.snapshot
    )


@FEWER_EXAMPLES
@given(logs(), st.integers(1, 14), st.integers(1, 2000))
def test_entries_come_in_order_and_at_least_one(
    entries: tuple[Entry, ...], first: int, max_bytes: int
) -> None:
    log_ = InMemoryLog(SnapshotMetadata(), entries, 1)
    selected = log_.entries(first, max_bytes)
    assert selected is not None
    assert selected == entries[first - 1 : first - 1 + len(selected)]
    assert bool(selected) == (first <= len(entries))


@FEWER_EXAMPLES
@given(logs(), st.data())
def test_a_snapshot_keeps_later_entries(entries: tuple[Entry, ...], data: st.DataObject) -> None:
    index = data.draw(st.integers(1, len(entries)))
    log_ = InMemoryLog(metadata_after(entries[:1]), entries[1:], 1)
    log_.reset_to(metadata_after(entries[:index]), keep_tail=True)
    assert state_of(log_, SnapshotMetadata()) == state_of(
        InMemoryLog(metadata_after(entries[:index]), entries[index:], 1), SnapshotMetadata()
    )


def test_entries_beyond_the_log_have_no_origin() -> None:
    log_ = InMemoryLog(SnapshotMetadata(), log("1 1", "anna"), 1)
    assert log_.origin_of(0) == LOG_START
    assert log_.origin_of(2) == EntryOrigin(GID, 1)
    assert log_.origin_of(3) is None
    assert log_.segment_start(3) == 0


def test_entries_that_are_not_in_memory_are_reported() -> None:
    log_ = InMemoryLog(metadata_after(log("1 1 1", "anna")), (work(4, 1),), 1)
    assert log_.entries(2, 100) is None
    assert log_.entries(5, 100) == ()


def test_the_seal_of_a_parent_does_not_seal_its_child() -> None:
    child = Entry(
        3, GenerationId(b"H" * 16), 1, EntryKind.GENESIS, encode(GenesisPayload(ROOT, mids("anna")))
    )
    log_ = InMemoryLog(SnapshotMetadata(), (*log("1 1s", "anna"), child), 1)
    assert log_.is_sealed(GID)
    assert not log_.is_sealed(GenerationId(b"H" * 16))


def test_only_work_entries_put_a_farm_in_use() -> None:
    log_ = InMemoryLog(SnapshotMetadata(), log("1 1n 1s", "anna"), 1)
    assert log_.unused
    log_.append(Entry(4, GID, 1, EntryKind.SETUP))
    assert log_.unused
    log_.append(work(5, 1))
    assert not log_.unused

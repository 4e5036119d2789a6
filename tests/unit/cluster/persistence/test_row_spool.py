"""Rows collected for another generation are read in chunks."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.cluster.persistence.writer import RowSpool
from flamenco_p2p.store import payloads
from tests.unit.store.in_memory_farm import FarmOnPaper


@pytest.fixture
def farm(tmp_path: Path) -> Iterator[FarmOnPaper]:
    """A farm with many jobs."""
    farm = FarmOnPaper(tmp_path / "farm.db")
    for number in range(30):
        farm.job(name="x" * 9000 + str(number))
    yield farm
    farm.close()


@pytest.fixture
def spool(tmp_path: Path) -> Iterator[RowSpool]:
    """An empty spool."""
    spool = RowSpool(tmp_path)
    yield spool
    spool.close()


def read_chunks(spool: RowSpool, transfer: int) -> list[bytes]:
    """Read all chunks of a transfer."""
    chunks: list[bytes] = []
    final = False
    while not final:
        chunk = spool.read_chunk(transfer, len(chunks))
        assert chunk is not None
        payload, final = chunk
        chunks.append(payload)
    return chunks


def test_the_chunks_contain_all_collected_rows(farm: FarmOnPaper, spool: RowSpool) -> None:
    spool.fill(1, farm.state.db, 0)
    collected = list(payloads.collect_changes(farm.state.db, 0))
    assert len(collected) > 1
    assert read_chunks(spool, 1) == collected
    assert read_chunks(spool, 1) == collected  # a chunk can be read again after a lost answer


def test_later_changes_are_not_included(farm: FarmOnPaper, spool: RowSpool) -> None:
    collected = list(payloads.collect_changes(farm.state.db, 0))
    spool.fill(1, farm.state.db, 0)
    farm.job()
    assert read_chunks(spool, 1) == collected


def test_without_rows_there_is_one_empty_chunk(farm: FarmOnPaper, spool: RowSpool) -> None:
    spool.fill(1, farm.state.db, farm.state.applied_index)
    assert spool.read_chunk(1, 0) == (b"", True)


def test_a_new_transfer_replaces_the_rows_of_the_previous_one(
    farm: FarmOnPaper, spool: RowSpool
) -> None:
    assert spool.read_chunk(1, 0) is None
    spool.fill(1, farm.state.db, 0)
    spool.fill(2, farm.state.db, 0)
    assert spool.read_chunk(1, 0) is None
    assert spool.read_chunk(2, 99) is None


@pytest.mark.posix
def test_the_spool_leaves_no_file(farm: FarmOnPaper, spool: RowSpool, tmp_path: Path) -> None:
    spool.fill(1, farm.state.db, 0)
    assert {path.name.partition("-")[0] for path in tmp_path.iterdir()} == {"farm.db"}

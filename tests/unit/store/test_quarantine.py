"""Databases in the quarantine are kept for a while and within a budget."""

import os
from pathlib import Path

import pytest

from flamenco_p2p.store import quarantine
from flamenco_p2p.store.quarantine import move_to_quarantine, prune, unused_name
from flamenco_p2p.system import disk

NOW_S = 1_700_000_000.0
DAY_S = 86_400.0
PLENTY = 1 << 50


def add_database(folder: Path, name: str, days: float, size: int = 10) -> Path:
    """Add a database to the quarantine as if it had been moved there so many days ago."""
    path = folder / "attic" / name
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(b"x" * size)
    os.utime(path, (NOW_S, NOW_S - days * DAY_S))
    return path


def names(folder: Path) -> set[str]:
    """Return the files in the quarantine."""
    return {path.name for path in (folder / "attic").iterdir()}


def test_a_database_is_moved_and_overwrites_no_other(tmp_path: Path) -> None:
    path = tmp_path / "farm.db"
    assert move_to_quarantine(path) is None
    for content in (b"one", b"two"):
        path.write_bytes(content)
        path.with_name("farm.db-wal").write_bytes(content + b" wal")
        target = move_to_quarantine(path)
        assert target is not None
        assert target.read_bytes() == content
        assert target.with_name(target.name + "-wal").read_bytes() == content + b" wal"
        assert not path.exists()
    assert len(list((tmp_path / "attic").iterdir())) == 4


def test_an_interrupted_move_can_be_repeated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "farm.db"
    path.write_bytes(b"rows")
    path.with_name("farm.db-wal").write_bytes(b"newer rows")
    name = unused_name(path)

    def cut_short(source: Path, target: Path) -> None:
        if source == path:
            raise OSError("the power fails")
        disk.rename_durably(source, target)

    with monkeypatch.context() as patch:
        patch.setattr(quarantine, "rename_durably", cut_short)
        with pytest.raises(OSError, match="power"):
            move_to_quarantine(path, name)
    assert path.exists()
    assert not path.with_name("farm.db-wal").exists()
    move_to_quarantine(path, name)
    assert names(tmp_path) == {"farm.db.1", "farm.db.1-wal"}
    assert move_to_quarantine(path, name) is None


def test_the_age_counts_from_the_move(tmp_path: Path) -> None:
    path = tmp_path / "farm.db"
    path.write_bytes(b"rows")
    os.utime(path, (NOW_S, NOW_S - 99 * DAY_S))
    target = move_to_quarantine(path)
    assert target is not None
    assert prune(tmp_path, target.stat().st_mtime + 13 * DAY_S, PLENTY) == []


def test_databases_are_deleted_after_two_weeks(tmp_path: Path) -> None:
    add_database(tmp_path, "farm.db.1", days=20)
    add_database(tmp_path, "farm.db.1-wal", days=3)
    add_database(tmp_path, "raft.db.1", days=15)
    add_database(tmp_path, "farm.db.2", days=13)
    assert {path.name for path in prune(tmp_path, NOW_S, PLENTY)} == {
        "farm.db.1", "farm.db.1-wal", "raft.db.1",
    }  # fmt: skip
    assert names(tmp_path) == {"farm.db.2"}
    prune(tmp_path, NOW_S + 2 * DAY_S, PLENTY)
    assert names(tmp_path) == set()


def test_the_oldest_databases_are_deleted_if_they_exceed_the_budget(tmp_path: Path) -> None:
    for days in (1, 2, 3, 4):
        add_database(tmp_path, f"farm.db.{days}", days, size=60)
        add_database(tmp_path, f"farm.db.{days}-wal", days, size=40)
    prune(tmp_path, NOW_S, free_bytes=2_200)  # a tenth of that and of the quarantine's 400: 260
    assert names(tmp_path) == {"farm.db.1", "farm.db.1-wal", "farm.db.2", "farm.db.2-wal"}


def test_the_budget_has_an_upper_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(quarantine, "MAX_BYTES", 150)
    for days in (1, 2):
        add_database(tmp_path, f"farm.db.{days}", days, size=100)
    prune(tmp_path, NOW_S, PLENTY)
    assert names(tmp_path) == {"farm.db.1"}


def test_the_newest_database_is_kept_even_on_a_full_disk(tmp_path: Path) -> None:
    add_database(tmp_path, "farm.db.1", days=1, size=100)
    assert prune(tmp_path, NOW_S, free_bytes=0) == []


def test_without_a_quarantine_nothing_is_deleted(tmp_path: Path) -> None:
    assert prune(tmp_path, NOW_S) == []

"""Some space of the disk is kept for ending and deleting jobs."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from flamenco_p2p.cluster.persistence import disk_reserve
from flamenco_p2p.cluster.persistence.disk_reserve import NAME, SIZE_BYTES, DiskReserve


@pytest.fixture
def disk(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    disk = SimpleNamespace(free=100 * SIZE_BYTES)
    monkeypatch.setattr(disk_reserve.shutil, "disk_usage", lambda _: disk)
    return disk


def test_the_reserve_takes_up_space_until_it_is_needed(
    tmp_path: Path, disk: SimpleNamespace
) -> None:
    reserve = DiskReserve(tmp_path)
    assert reserve.fill()
    file = (tmp_path / NAME).stat()
    assert (file.st_size if os.name == "nt" else file.st_blocks * 512) >= SIZE_BYTES
    assert reserve.release()
    assert not (tmp_path / NAME).exists()
    assert not reserve.release()
    disk.free = 2 * SIZE_BYTES
    assert not reserve.fill()
    disk.free = 100 * SIZE_BYTES
    assert reserve.fill()
    assert not reserve.is_released


def test_a_small_disk_has_a_small_reserve(tmp_path: Path, disk: SimpleNamespace) -> None:
    disk.free = SIZE_BYTES
    DiskReserve(tmp_path).fill()
    assert (tmp_path / NAME).stat().st_size == SIZE_BYTES // 16
    disk.free = 100 * SIZE_BYTES
    DiskReserve(tmp_path).fill()
    assert (tmp_path / NAME).stat().st_size == SIZE_BYTES, "there is space now"
    disk.free = 0
    assert DiskReserve(tmp_path).fill()
    assert (tmp_path / NAME).stat().st_size == SIZE_BYTES, "it is needed now"

"""A farm of three nodes for each test."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from flamenco_p2p.transfers import delivery, file_locations, replication
from tests.unit.manager.small_farm import SmallFarm, small_farm
from tests.unit.transfers.farm_with_transfers import Member, members


@pytest.fixture
async def farm(tmp_path: Path) -> AsyncIterator[SmallFarm]:
    """Return the shared state of the farm."""
    async with small_farm(tmp_path) as farm:
        yield farm


@pytest.fixture
async def trio(
    farm: SmallFarm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[list[Member]]:
    """Yield three nodes with short timeouts. The first one belongs to the artist."""
    monkeypatch.setattr(file_locations, "FAILURE_BACKOFF_S", 0.1)
    monkeypatch.setattr(file_locations, "FRESH_S", 0.0)
    for module in (delivery, replication):
        monkeypatch.setattr(module, "IDLE_TIMEOUT_S", 0.0)
    async with members(farm, tmp_path, "anna", "bert", "carl") as started:
        yield started

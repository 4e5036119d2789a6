"""A task's failure counts as long as the farm cannot store what the task needs."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from flamenco_p2p.api.workers import protocol
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.levels import FAIR_FAILURES, LAST_WRITE_WINS


@pytest.mark.parametrize(
    ("level", "need", "is_known"),
    [
        (LAST_WRITE_WINS, DeviceNeed(features=("WEBP",)), False),
        (LAST_WRITE_WINS, DeviceNeed(gpu=True), True),
        (FAIR_FAILURES, DeviceNeed(features=("WEBP",)), True),
    ],
)
async def test_features_are_a_need_once_all_members_know_them(
    level: int, need: DeviceNeed, is_known: bool
) -> None:
    async def the_level() -> int:
        return level

    farm: Any = SimpleNamespace(reads=SimpleNamespace(level=the_level))
    assert await protocol._storable_need(farm, need) == (need if is_known else None)

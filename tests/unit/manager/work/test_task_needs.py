"""A task's failure counts as long as the farm cannot store what the task needs."""

import pytest

from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.levels import FAIR_FAILURES, LAST_WRITE_WINS
from flamenco_p2p.manager.work.failures import can_store


@pytest.mark.parametrize(
    ("level", "need", "is_known"),
    [
        (LAST_WRITE_WINS, DeviceNeed(features=("WEBP",)), False),
        (LAST_WRITE_WINS, DeviceNeed(gpu=True), True),
        (FAIR_FAILURES, DeviceNeed(features=("WEBP",)), True),
    ],
)
def test_features_are_a_need_once_all_members_know_them(
    level: int, need: DeviceNeed, is_known: bool
) -> None:
    assert can_store(need, level) is is_known

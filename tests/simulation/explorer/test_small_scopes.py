"""Every rule holds, whatever happens to three nodes within a few moves."""

import pytest

from tests.simulation.explorer.scenes import SCENES
from tests.simulation.explorer.search import explore


@pytest.mark.parametrize("scene", SCENES)
def test_no_rule_is_broken_within_a_few_moves(scene: str) -> None:
    result = explore(scene, depth=SCENES[scene].depth)
    assert not result.broken, "\n".join([result.broken, *result.moves])
    assert result.states > 1000

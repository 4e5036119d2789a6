"""Two nodes make the same files of random scenes as Blender alone.

`python -m tests.trials.random_scenes` compares as many scenes as there is time for.
"""

from __future__ import annotations

import pytest

from tests.integration.farm.running import run_module
from tests.support.versions import embedded_version

pytestmark = [
    pytest.mark.each_wheel,
    pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes"),
]

SEEDS = {"3.4": (1, 3), "5": (2, 13, 47, 74, 40 if embedded_version() < (5, 3) else 12)}
"""Scene 13 is linked from another file. Blender 5.3 crashes by itself in scene 40."""


@pytest.mark.parametrize("blender", [pytest.param("3.4", marks=pytest.mark.blender), "5"])
def test_random_scenes_come_out_as_from_blender_alone(blender: str) -> None:
    seeds = map(str, SEEDS[blender])
    output = run_module("tests.trials.random_scenes", "--blender", blender, "--seed", *seeds)
    assert f"{len(SEEDS[blender])} equal" in output

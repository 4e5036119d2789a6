"""Two nodes make the same files of random scenes as Blender alone.

`python -m tests.trials.random_scenes` compares as many scenes as there is time for.
"""

import pytest

from tests.integration.farm.running import run_module

pytestmark = [
    pytest.mark.main_blender,
    pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes"),
]


@pytest.mark.parametrize(
    ("blender", "seeds"),
    [
        pytest.param("3.4", "1 3", marks=pytest.mark.blender),
        pytest.param("5", "13", marks=pytest.mark.each_wheel),  # it is linked from another file
        ("5", "2 40 47 74"),  # Blender 5.3 crashes by itself in scene 40
    ],
)
def test_random_scenes_come_out_as_from_blender_alone(blender: str, seeds: str) -> None:
    numbers = seeds.split()
    output = run_module("tests.trials.random_scenes", "--blender", blender, "--seed", *numbers)
    assert f"{len(numbers)} equal" in output

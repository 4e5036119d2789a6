"""The order in which workers get the frames of a job with the whole shot first."""

import pytest

from tests.unit.jobtypes.test_shipped_checks import render


@pytest.mark.parametrize(
    ("settings", "beginning"),
    [
        ({"frames": "1-40"}, "16 32 8 24 40 4"),
        ({"frames": "11-40"}, "16 32 24 40 12"),
        ({"frames": "1-70x2"}, "1 33 65 17 49 9"),
        ({"frames": "7"}, "7"),
        ({"frames": "1-50", "chunk_size": 2}, "16,32 48 8,24 40 4,12"),
        ({"frames": "1-40", "test_first": True}, "1 21 40 16 32 8 24 4"),
    ],
)
def test_every_sixteenth_frame_is_first_and_none_is_lost(settings: dict, beginning: str) -> None:
    job = render(**{"chunk_size": 1, "whole_shot_first": True} | settings)
    tasks = sorted(job.tasks, key=lambda task: -task.priority)
    chunks = [task.name.removeprefix("render-") for task in tasks if task.type == "blender"]
    assert chunks[: len(beginning.split())] == beginning.split()
    plain = render(frames=settings["frames"], chunk_size=1).tasks[:-1]
    frames = sorted(",".join(chunks).split(","), key=int)
    assert [f"render-{frame}" for frame in frames] == [task.name for task in plain]
    assert len(job.tasks[-1].waits_for) == len(chunks)

"""Which frames a worker renders in one go."""

import json

import pytest

from flamenco_p2p.rules.frames.batches import (
    MOST_FRAMES,
    following_frames,
    granted_size,
    wanted_size,
    with_frames,
)


def commands(frame: object, file: str = "a.blend", count: int = 1) -> bytes:
    parameters = {"blendfile": file, "args": ["-o", "//####", "--render-frame", frame]}
    return json.dumps([{"name": "blender-render", "parameters": parameters}] * count).encode()


@pytest.mark.parametrize(
    ("frame_s", "size"), [(0, MOST_FRAMES), (0.1, 40), (2.1, 2), (2.7, 1), (3600, 1)]
)
def test_a_batch_takes_about_four_seconds(frame_s: float, size: int) -> None:
    assert wanted_size(frame_s) == size


def test_batches_shrink_towards_the_end_of_a_job() -> None:
    sizes = [granted_size(100, waiting=waiting, others=200) for waiting in (1000, 200, 60, 4)]
    assert sizes == [100, 50, 15, 10]
    assert granted_size(4, waiting=3, others=8) == 1
    assert granted_size(10**9, waiting=10**9, others=0) == MOST_FRAMES


@pytest.mark.parametrize(
    "other",
    [
        commands("4", file="b.blend"),
        commands("4..5"),
        commands("+4"),
        commands("2"),
        commands(4),
        commands("4", count=2),
        b'[{"name": "echo", "parameters": {}}]',
    ],
)
def test_a_batch_ends_before_a_task_that_does_anything_else(other: bytes) -> None:
    others = [commands("2"), commands("3"), other, commands("9")]
    assert following_frames(commands("1"), others) == [2, 3]


def test_a_task_with_several_frames_begins_no_batch() -> None:
    assert following_frames(commands("1..2"), [commands("3")]) == []


def test_the_frames_of_a_batch_follow_those_of_its_first_task() -> None:
    assert with_frames(["-f", "7", "--", "x"], [8, 10]) == ["-f", "7,8,10", "--", "x"]

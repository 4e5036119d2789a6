"""The sentence about frames that have failed."""

import pytest

from flamenco_p2p.common.notices import said
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.job_reports import ErrorGroup, Failure
from flamenco_p2p.rules.errors import describe_failure, group_errors, tasks_to_describe
from tests.unit.wire import examples as the


def error(tasks: int) -> ErrorGroup:
    (group,) = group_errors(
        Failure(
            task=TaskKey(the.JOB_ID, no), attempt=the.ATTEMPT_ID, worker=the.WORKER_ID,
            ended_ms=the.NOON_MS, message="", error=said("A library is missing"),
        )
        for no in range(1, tasks + 1)
    )  # fmt: skip
    return group


@pytest.mark.parametrize(
    ("names", "frames", "expected"),
    [
        ([], [], ""),
        (["render-7"], ["7"], "Frame 7: A library is missing."),
        (["a", "b"], ["12", "7-9"], "Frames 7-9, 12: A library is missing."),
        (["a"] * 20, [str(no) for no in range(1, 40, 2)],
         "Frames 1, 3, 5, 7, 9, 11, 13, 15 and more: A library is missing."),
        (["bake", "clean"], ["", ""], "bake, clean: A library is missing."),
        (["a", "b", "c", "d"], [""], "a, b, c and more: A library is missing."),
    ],
)  # fmt: skip
def test_failed_frames_are_named_with_the_reason(
    names: list[str], frames: list[str], expected: str
) -> None:
    assert describe_failure(error(20), names, frames) == expected


def test_of_very_many_tasks_only_the_first_are_looked_up() -> None:
    many = error(5000)
    assert tasks_to_describe(many) == list(range(1, 101))
    assert "Frame 1 and more" in describe_failure(many, ["a"], ["1"])

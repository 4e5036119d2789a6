"""How long the steps of a job take."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.jobs import Tally
from flamenco_p2p.rules.jobs.estimates import StepEstimate, TaskDuration, estimate_step, is_reliable
from tests.support.sweeps import FEWER_EXAMPLES

SOME = st.lists(
    st.builds(TaskDuration, st.floats(0, 1e6), st.integers(1, 1000)), min_size=1, max_size=40
)


def step_time(sample: list[TaskDuration]) -> StepEstimate:
    found = estimate_step(Tally(total=10, done=5), sample)
    assert found is not None
    return found


def test_the_range_narrows_with_each_finished_frame() -> None:
    ranges = []
    for finished in (4, 16, 64, 256):
        found = step_time(
            [TaskDuration(seconds, 1) for seconds in (40, 60, 60, 80)] * (finished // 4)
        )
        assert found.usual == 60
        ranges.append(found.slow - found.quick)
    assert ranges == sorted(ranges, reverse=True)
    assert ranges[0] > 5 * ranges[-1] > 0


@pytest.mark.parametrize(
    ("done", "total", "expected"),
    [
        (4, 20_001, False), (200, 20_001, False), (201, 20_001, True),
        (2, 40, False), (3, 40, True), (1, 2, True), (0, 1, False),
    ],
)  # fmt: skip
def test_a_few_frames_of_many_are_no_sound_basis(done: int, total: int, expected: bool) -> None:
    assert is_reliable(Tally(total=total, done=done)) is expected


def test_a_single_slow_frame_does_not_change_the_estimate() -> None:
    assert step_time([TaskDuration(60, 1)] * 7 + [TaskDuration(36_000, 1)]).usual == 60


def test_chunks_are_estimated_by_their_frames() -> None:
    assert step_time([TaskDuration(100, 10)]).usual == 10


@FEWER_EXAMPLES
@given(SOME)
def test_the_usual_time_is_between_the_bounds(sample: list[TaskDuration]) -> None:
    found = step_time(sample)
    assert 0 <= found.quick <= found.usual <= found.slow


def test_the_previous_job_counts_no_longer_if_the_first_frames_are_far_quicker() -> None:
    begun, earlier = Tally(total=100, done=2), [TaskDuration(170, 10)]
    alike = estimate_step(begun, [TaskDuration(12, 1)] * 2, earlier)
    assert (alike.usual, alike.is_reliable) == (17, True)
    quicker = estimate_step(begun, [TaskDuration(1.5, 1)] * 2, earlier)
    assert (quicker.usual, quicker.is_reliable) == (1.5, False)

"""Which task counts for a frame, how long it took, and under which name it is."""

from random import Random

import pytest
from msgspec.structs import replace

from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.holds import HoldReport
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.rules.frames.frame_state import (
    FrameState,
    by_frame,
    earlier_results,
    name_in_folder,
)

OLD, NEW, OTHER = (Blob(letter * 64, 1) for letter in "abc")


def state(task=1, frames="1", **changes):
    usual = FrameState(
        task, TaskRole.FRAME, frames, len(parse_frames(frames)), TaskState.DONE, Completion(), 1,
        b"attempt", b"anna", 8000, task, False, False,
    )  # fmt: skip
    return replace(usual, **changes)


@pytest.mark.parametrize(
    ("completion", "seconds"),
    [
        (Completion(), 8),
        (Completion(times=TaskTimes(rendering=4, starting=2, copying=1)), 5),
        (Completion(skipped=2), 16),
        (Completion(skipped=4), 0),
        (Completion(skipped=1, holds=HoldReport(copied=3)), 0),
    ],
)
def test_only_rendering_counts_as_the_time_of_frames(completion, seconds):
    assert state(frames="1-4", completion=completion).seconds == seconds


@pytest.mark.parametrize(
    ("role", "frames"),
    [("frame", "1"), ("bake", ""), ("video", ""), ("test", None), ("probe", None), ("slice", None)],
)
def test_only_results_can_lack_overrides(role, frames):
    states = [state(role=TaskRole(role), is_earlier=True), state(2, "2")]
    found = earlier_results(states, names_frames=True)
    assert (found and found.frames) == frames
    assert bool(earlier_results(states, names_frames=False)) == (frames is not None)


def test_no_frames_are_named_if_their_bake_lacks_the_overrides_too():
    states = [state(role=TaskRole.BAKE, is_earlier=True), state(2, is_earlier=True)]
    assert earlier_results(states, names_frames=True).frames == ""


@pytest.mark.parametrize("seed", range(50))
def test_each_frame_has_the_state_of_its_last_render_in_any_order(seed):
    rng, expected, states = Random(seed), {}, []
    count = rng.randint(1, 12)
    changed_at = rng.randint(0, count)
    for at_ms, task in enumerate(rng.sample(range(1, 100), count)):
        frames = rng.sample(range(1, 10), rng.randint(1, 4))
        one = state(task, format_frames(frames), ended_ms=at_ms, is_earlier=at_ms < changed_at)
        if (kind := rng.random()) < 0.2:
            one = replace(one, role=rng.choice([TaskRole.TEST, TaskRole.PROBE]))
        elif kind < 0.3:
            one = replace(one, state=TaskState.WAITING, attempt=None, is_earlier=False)
        else:
            expected |= dict.fromkeys(frames, one)
        states.append(one)
    rng.shuffle(states)
    assert by_frame(states) == expected
    found = earlier_results(states, names_frames=True)
    earlier = sorted(frame for frame, one in expected.items() if one.is_earlier)
    assert (list(parse_frames(found.frames)) if found else []) == earlier


@pytest.mark.parametrize(
    ("own", "beside", "name"),
    [
        ({NEW}, {NEW}, "1.png"),
        (set(), {NEW}, "1 (farm).png"),
        ({OLD}, {NEW}, "1 (farm).png"),
        ({OTHER}, {OLD}, "1 (farm).png"),
        (set(), {OTHER}, "1.png"),
    ],
)
def test_a_result_has_the_name_with_its_content_or_with_another_attempts(own, beside, name):
    assert name_in_folder({"1.png": own, "1 (farm).png": beside}, NEW, {OLD, NEW}) == name

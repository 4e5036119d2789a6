"""The samples that are offered for a deadline, in simulated nights."""

import pytest

from flamenco_p2p.farm.deadlines import PROBE_TASKS, DeadlineOutlook, DeadlineState
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.queue.deadlines import FrameTask, next_outlook, with_machine_times
from flamenco_p2p.rules.queue.sample_search import Shot, Timing, search
from tests.simulation.queue.nights import NIGHT_S, Night, nights_with_a_choice


def test_the_offer_ends_in_time_and_uses_most_of_it_in_nine_nights_of_ten() -> None:
    outcomes = [night.accept() for night in nights_with_a_choice(20)]
    assert sum(one.is_good for one in outcomes) >= 18, outcomes


def test_an_offer_that_is_accepted_hours_later_still_ends_in_time() -> None:
    outcomes = [night.accept(NIGHT_S / 3) for night in nights_with_a_choice(10)]
    assert sum(one.is_good for one in outcomes) >= 9, outcomes


@pytest.mark.parametrize("seed", range(3))
def test_a_job_that_fits_needs_only_the_first_test_frames(seed: int) -> None:
    night = Night(seed, too_long=0.4)
    assert night.answer().state is DeadlineState.ON_TIME
    assert len(night.tried) == 1


@pytest.mark.parametrize("seed", range(3))
def test_nothing_is_offered_if_the_preparation_alone_takes_too_long(seed: int) -> None:
    night = Night(seed, too_long=2, fixed=2)
    assert night.answer().state is DeadlineState.LATE
    assert night.now_s < NIGHT_S / 2


def test_slow_first_frames_do_not_make_a_job_late_whose_offer_was_just_accepted() -> None:
    frames = range(1, 201)

    def state_after(count: int) -> DeadlineState:
        timings = [Timing(frame, 80, "anna", 0.6, False) for frame in frames[:count]]
        shot = Shot(frames, frames[count:], frames[:count], 80, timings, ["anna"], {80})
        return search(shot, lambda frame_s, _: frame_s * (200 - count), 100, was_on_time=True).state

    assert (state_after(3), state_after(20)) == (DeadlineState.ON_TIME, DeadlineState.LATE)


@pytest.mark.parametrize(
    ("remaining", "timed", "is_tried"), [([10], [], False), ([], [10], False), ([11], [10], True)]
)
def test_a_job_with_kept_frames_tries_samples_only_between_its_own(remaining, timed, is_tried):
    timings = [Timing(frame, 64, "anna", 1.0, is_probe=False) for frame in timed]
    frames = range(1, 21)
    shot = Shot(frames, remaining, {*frames} - {*remaining}, 64, timings, ["anna"], tried=())
    assert bool(search(shot, lambda *_: 1.0, 3600, was_on_time=False).probes) == is_tried


def test_frames_that_a_machine_renders_at_once_share_its_time() -> None:
    tasks = [
        FrameTask(1, [1], 0, TaskState.DONE, WorkerId(name), 4, (start_ms, start_ms + 4000))
        for name, start_ms in ((b"anna", 0), (b"anna", 0), (b"ben", 0), (b"ben", 9000))
    ]
    assert [one.seconds for one in with_machine_times(tasks)] == [2, 2, 4, 4]


def test_a_test_frame_beside_a_frame_with_other_samples_had_half_of_the_machine() -> None:
    anna = WorkerId(b"anna")
    probe = FrameTask(PROBE_TASKS[0], [1], 8, TaskState.DONE, anna, 2, (0, 2000))
    frame = FrameTask(1, [1], 0, TaskState.DONE, anna, 4, (0, 4000))
    assert [one.seconds for one in with_machine_times([probe, frame])] == [1, 3]
    assert with_machine_times([probe], [(anna, (0, 2**62))])[0].seconds == 1


def test_a_start_of_blender_within_a_batch_does_not_make_its_frames_slow() -> None:
    tasks = [
        FrameTask(no, [no], 8, TaskState.DONE, WorkerId(b"anna"), 1, (no, no + 1), rest_s)
        for no, rest_s in enumerate((-6, 4, 4, 0.5, 0.5, 0.5))
    ]
    assert {one.seconds for one in with_machine_times(tasks)} == {1.5}


@pytest.mark.parametrize(("count", "expected"), [(2, 20), (3, 13), (4, 13)])
def test_what_precedes_each_frame_is_not_taken_for_blenders_start(
    count: int, expected: int
) -> None:
    times = (b"anna", 0, 19), (b"ben", 0, 19), (b"anna", 12, 0), (b"ben", 12, 0)
    tasks = [
        FrameTask(no, [no], 0, TaskState.DONE, WorkerId(name), 1, (no, no + 1), rest_s, start_s)
        for no, (name, rest_s, start_s) in enumerate(times[:count])
    ]
    assert {one.seconds for one in with_machine_times(tasks)} == {expected}


@pytest.mark.parametrize(("start_s", "rendered"), [(300, 1), (0, 0.1)])
def test_a_value_still_fits_after_its_test_despite_slow_starts_or_holds(
    start_s: float, rendered: float
) -> None:
    frames, left_s = range(1, 401), 3600.0
    timings = [Timing(frame, 4096, "anna", 409.6, False) for frame in (1, 2)]
    timings += [Timing(frame, 8, "anna", 0.8, True) for frame in (2, 200, 400)]
    shot = Shot(frames, frames[2:], {1, 2}, 4096, timings, ["anna"], {8}, 1, start_s, rendered)
    found = search(shot, lambda frame_s, _: frame_s * 400 * rendered, left_s, was_on_time=False)
    renders = len(found.probes) + 400 * rendered
    assert 0.7 < (3 * start_s + renders * found.samples / 10) / left_s < 0.95


@pytest.mark.parametrize(("end_s", "is_stored"), [(60, True), (3600, False)])
def test_half_a_minute_is_noticed_only_near_the_end(end_s: int, *, is_stored: bool) -> None:
    late = DeadlineState.LATE
    old = DeadlineOutlook(done_by_ms=1, state=late, end_ms=1000 * end_s, told=(late,))
    new = DeadlineOutlook(done_by_ms=1, state=late, end_ms=old.end_ms + 30_000)
    assert (next_outlook(old, new, now_ms=0) != old) == is_stored

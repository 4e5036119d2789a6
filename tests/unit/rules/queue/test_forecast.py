"""Estimates from the whole queue."""

from collections.abc import Sequence
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_reports import JobEstimate
from flamenco_p2p.farm.jobs import JobDependency
from flamenco_p2p.rules.jobs.estimates import StepEstimate
from flamenco_p2p.rules.queue.forecast import (
    NO_MACHINE,
    WAITS,
    Period,
    Queue,
    Remaining,
    estimate_jobs,
)
from flamenco_p2p.rules.queue.order import JobOrder, QueuedJob
from flamenco_p2p.rules.queue.shares import Ledger

MINUTE = StepEstimate(50, 60, 70)
FOUR = (Period(0, {0: 4, 1: 1, 2: 0}),)


def job(no: int, frames: int, person: str = "ana", **more: Any) -> Remaining:
    own = {name: more.pop(name) for name in ("max_machines", "limits") if name in more}
    entry = QueuedJob(no, JobId(bytes([no])), more.pop("priority", 50), person, **own)
    return Remaining(entry, frames, frames, more.pop("step_time", MINUTE), **more)


def estimates(*jobs: Remaining, periods: Sequence[Period] = FOUR, **more: Any) -> list[JobEstimate]:
    queue = Queue.of(JobOrder(Ledger({}, 0)), jobs, periods)._replace(**more)
    return list(estimate_jobs(queue).values())


def minutes(*jobs: Remaining, **more: Any) -> list[float | None]:
    return [one.likely_s and one.likely_s / 60 for one in estimates(*jobs, **more)]


def test_people_share_the_machines_and_their_own_jobs_follow_each_other() -> None:
    jobs = job(1, 40), job(2, 40), job(3, 20, "ben")
    assert minutes(*jobs) == [15, 25, 10]
    assert minutes(*jobs, is_fair=False) == [10, 20, 25]
    assert minutes(*jobs[:2], job(3, 20, "ben", priority=70)) == [15, 25, 5]


def test_a_job_whose_only_seat_is_on_an_absent_machine_waits_until_its_frame_moves() -> None:
    assert minutes(job(1, 10, max_machines=1, stranded=[(120, 1)])) == [12]
    assert minutes(job(1, 10, max_machines=2, stranded=[(120, 1)])) == [5]


def test_a_debt_is_paid_back_first() -> None:
    assert minutes(job(1, 40), job(2, 40, "ben"), standings={"ana": 7200}) == [20, 10]


def test_a_job_uses_no_more_machines_than_it_can() -> None:
    assert minutes(job(1, 3)) == [1]
    assert minutes(job(1, 10, pool=1), job(2, 15)) == [10, 5]
    assert minutes(job(1, 10, max_machines=2)) == [5]
    limited = job(1, 10, limits=("nuke",)), job(2, 10, "ben", limits=("nuke",))
    assert minutes(*limited, limits={"nuke": 1}) == [20, 20]


def test_jobs_wait_for_others_for_their_time_and_for_the_night() -> None:
    first = job(1, 40, start_s=600)
    assert minutes(first, job(2, 40, "ben", after=[JobDependency(first.entry.id)])) == [20, 30]
    assert minutes(job(1, 40), periods=[Period(0, {0: 0}), Period(3600, {0: 2})]) == [80]


def test_a_job_without_an_end_says_why() -> None:
    found = estimates(
        job(1, 10, pool=2), job(2, 10, after=[JobDependency(JobId(b"paused"))]), job(3, 4)
    )
    assert [one.why for one in found] == [NO_MACHINE, WAITS, ""]


def test_a_job_has_only_a_range_until_it_is_measured() -> None:
    assert estimates(job(1, 10, step_time=None))[0].latest_s is None
    _, new = estimates(job(1, 10), job(2, 10, step_time=None))
    assert (new.likely_s, bool(new.why), bool(new.latest_s)) == (None, True, True)


JOBS = st.tuples(
    st.integers(0, 10**6), st.sampled_from("abc"), st.sampled_from((10, 50)), st.integers(0, 1),
    st.floats(0, 1e6), st.integers(0, 3),
)  # fmt: skip


@settings(max_examples=60)
@given(st.lists(JOBS, min_size=1, max_size=8))
def test_any_queue_ends_with_each_likely_time_in_its_range(values: list[Any]) -> None:
    jobs = [
        job(
            no,
            frames,
            who,
            priority=priority,
            pool=pool,
            step_time=StepEstimate(s, s, s),
            max_machines=most,
        )
        for no, (frames, who, priority, pool, s, most) in enumerate(values)
    ]
    for one in estimates(*jobs, standings={"a": 1e5}, used_s={"b": 1e5}):
        assert one.likely_s is not None
        assert (one.earliest_s or 0) <= one.likely_s <= (one.latest_s or 0)


def test_a_range_does_not_begin_before_the_awaited_job_may_start() -> None:
    first = job(1, 1, start_s=10_800)
    _, second = estimates(first, job(2, 1, after=[JobDependency(first.entry.id)]))
    assert (second.earliest_s or 0) >= 10_800


def test_a_range_does_not_begin_before_a_machine_wakes() -> None:
    periods = [Period(0, {0: 0}), FOUR[0]._replace(start_s=18_000)]
    (estimate,) = estimates(job(1, 4), periods=periods)
    assert (estimate.earliest_s or 0) >= 18_000


def test_quick_tasks_of_the_past_do_not_promise_an_end_at_once() -> None:
    quick = StepEstimate(0.01, 0.01, 0.01)
    running, new = estimates(job(1, 1, step_time=quick, running_s=[20]), job(2, 1, step_time=None))
    assert (running.latest_s or 0) >= 20
    assert (new.latest_s or 0) >= 60


def test_no_end_is_promised_while_the_running_frames_are_far_overdue() -> None:
    """As when Blender evaluates all earlier frames first."""
    quick = StepEstimate(1, 2, 3)
    (overdue,) = estimates(job(1, 8, step_time=quick, running_s=[40]))
    assert overdue.likely_s is None
    assert "much longer" in overdue.why
    assert minutes(job(1, 8, step_time=quick, running_s=[8])) != [None]
    assert minutes(job(1, 8000, step_time=quick, running_s=[40])) != [None]  # it hardly matters

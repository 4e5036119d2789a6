"""A worker that fails everything gets single tasks on trial, with growing pauses."""

from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.rules.activities import quoted_error
from flamenco_p2p.rules.jobs.retry_policy import NO_STREAK, FailureInARow, losing_streak

JOB = JobId(bytes(16))


def failures(count: int, **more: bool) -> list[FailureInARow]:
    """Return failures at different tasks, one each second."""
    return [
        FailureInARow(
            task=TaskKey(JOB, no),
            ended_ms=1000 * no,
            error=quoted_error(f"Failed: no library {no}"),
            **more,
        )
        for no in range(count, 0, -1)
    ]


def test_pauses_before_a_trial_grow_with_each_failure_up_to_half_an_hour() -> None:
    streaks = [losing_streak(failures(count)) for count in (2, 3, 4, 5, 20, 200)]
    pauses_s = [max(0, one.next_task_ms - one.last_ms) // 1000 for one in streaks]
    assert pauses_s == [0, 30, 60, 120, 1800, 1800]


def test_tasks_that_others_fail_too_say_nothing_about_a_worker() -> None:
    assert losing_streak(failures(9, is_shared=True)) == NO_STREAK
    mixed = losing_streak([*failures(5, is_shared=True), *failures(3)])
    assert (mixed.tasks, mixed.last_ms) == (3, 5000)


def test_repeated_failures_of_one_task_are_one_failed_task() -> None:
    assert losing_streak(failures(1) * 9).tasks == 1


def test_people_learn_which_failure_is_the_most_frequent() -> None:
    odd = FailureInARow(
        task=TaskKey(JOB, 9), ended_ms=9000, error=quoted_error("Failed: the disk is full")
    )
    streak = losing_streak([odd, *failures(3, done_by_others=True)])
    assert streak.sentence == "It failed 3 times where others succeeded: no library 3."
    assert losing_streak(failures(3)).sentence == ""

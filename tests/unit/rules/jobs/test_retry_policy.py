"""A failure counts against the task, the worker or the scene that caused it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.notices import Notice, errors, said
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.rules.jobs.retry_policy import (
    FailedTry,
    FailureFacts,
    FailureThresholds,
    is_fault_of_scene,
    judge_failure,
)

THRESHOLDS = FailureThresholds(max_tries=3, blocklist_threshold=3)
NO_CAMERA, BROKE = Notice(errors.NO_CAMERA), said("it broke")


def tries(text: str, cause: Notice = BROKE) -> tuple[FailedTry, ...]:
    """Return tries from words such as `a1`: worker a has failed task 1."""
    return tuple(
        FailedTry(task=int(word[1:]), worker=WorkerId(word[0].encode()), error=cause)
        for word in text.split()
    )


@pytest.mark.parametrize(
    ("failed", "untried", "has_failed"),
    [
        ("a1", 0, False),
        ("a1 a1", 0, False),
        ("a1 a1 a1", 0, True),
        ("a1 a1 a1", 1, False),
        ("a1 b1", 0, False),
        ("a1 b1 a1", 0, True),
        ("a1 b1 c1", 5, True),
    ],
)
def test_a_task_has_three_tries_by_other_workers_where_possible(
    failed: str, untried: int, *, has_failed: bool
) -> None:
    facts = FailureFacts(tries=tries(failed), untried=untried, others=untried)
    assert judge_failure(facts, THRESHOLDS).hard == has_failed


def test_only_two_tries_are_needed_if_only_a_new_file_can_help() -> None:
    facts = FailureFacts(tries=tries("a1 a1", NO_CAMERA), untried=0, others=0)
    assert judge_failure(facts, THRESHOLDS).hard


def test_workers_that_fail_everything_say_nothing_about_a_task() -> None:
    facts = FailureFacts(
        tries=tries("a1 b1 b1"), untried=0, others=1, doubtful=frozenset({WorkerId(b"b")})
    )
    assert not judge_failure(facts, THRESHOLDS).hard


def test_a_worker_is_blocked_at_its_third_failed_task_if_others_complete_them() -> None:
    blocked = [
        judge_failure(
            FailureFacts(tries=tries("a1"), untried=1, others=1, done_by_others=done), THRESHOLDS
        ).block
        for done in range(5)
    ]
    assert blocked == [False, False, True, True, True]


def test_a_worker_that_is_alone_is_never_blocked() -> None:
    facts = FailureFacts(tries=tries("a1"), untried=0, others=0, done_by_others=9)
    assert not judge_failure(facts, THRESHOLDS).block


@pytest.mark.parametrize(
    ("failed", "cause", "others", "is_its_fault"),
    [
        ("a1", NO_CAMERA, 0, False),
        ("a1 a1", NO_CAMERA, 0, True),
        ("a1 a2", NO_CAMERA, 1, False),
        ("a1 b2", NO_CAMERA, 1, True),
        ("a1 a1 a40", BROKE, 0, False),
        ("a1 a1 a40 a39", BROKE, 0, True),
        ("a1 a1 a2 a3", BROKE, 0, False),
        ("a1 b1 a40 b39", BROKE, 1, True),
        ("a1 a1 a40 a39", BROKE, 1, False),
    ],
)
def test_a_scene_is_at_fault_if_all_tasks_fail_alike_on_all_workers(
    failed: str, cause: str, others: int, *, is_its_fault: bool
) -> None:
    assert is_fault_of_scene(tries(failed, cause), others, 40) == is_its_fault


def test_different_failures_are_not_the_scenes_fault() -> None:
    failed = (*tries("a1 a1 b40"), *tries("b39", said("it hangs")))
    assert not is_fault_of_scene(failed, 1, 40)


@given(st.integers(1, 9), st.integers(0, 9), st.integers(1, 9))
def test_the_log_says_that_a_task_is_tried_again_if_and_only_if_it_is(
    failed: int, untried: int, limit: int
) -> None:
    thresholds = FailureThresholds(max_tries=limit, blocklist_threshold=3)
    facts = FailureFacts(tries=tries("a1 " * failed), untried=untried, others=untried)
    verdict = judge_failure(facts, thresholds)
    assert verdict.hard == (verdict.tries_left == 0)

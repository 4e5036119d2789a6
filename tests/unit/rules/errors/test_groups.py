"""Failures with the same cause are grouped."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Failure
from flamenco_p2p.rules.errors import MAX_MESSAGE_LENGTH, group_errors, normalize_message
from tests.unit.notices import error_of

ANNA, BERTA = WorkerId(b"a" * 16), WorkerId(b"b" * 16)


@pytest.mark.parametrize(
    ("message", "words"),
    [
        ("exit status 11", "exit status #"),
        ("took 12.5 s of 1,024", "took # s of #"),
        ("frame 0007: CUDA error 700", "frame #: CUDA error #"),
        ("no file /mnt/farm/shot 7.blend", "no file <path> #.blend"),
        ("Cannot open '/render/shot/0007.exr': disk full", "Cannot open '<path>': disk full"),
        (r"no file C:\farm\shot7.blend here", "no file <path> here"),
        (r"no share \\server\farm\a", "no share <path>"),
        ("not in {jobs}/shot7/a.blend", "not in <path>"),
        ("ran for 1 hour 2 minutes, not 1 second", "ran for <time>, not <time>"),
        ("at 0x7ffe1a2b3c4d", "at <hex>"),
        ("digest 9f86d081884c7d65 differs", "digest <hex> differs"),
        ("task 019c23db-8b14-7000-8000-000000000001 failed", "task <id> failed"),
        ("two\n  lines\tand tabs", "two lines and tabs"),
        ("input/output error", "input/output error"),
        ("defaced facade", "defaced facade"),
        ('no engine "BLEND4WEB"', 'no engine "BLEND4WEB"'),
        ("at 2026-01-02T03:04:05Z", "at #-#-#T#Z"),
        ("", ""),
    ],
)
def test_varying_parts_of_a_message_become_placeholders(message: str, words: str) -> None:
    assert normalize_message(message) == words


@given(st.text(max_size=500))
def test_any_message_becomes_one_line_of_limited_length(message: str) -> None:
    words = normalize_message(message)
    assert "\n" not in words
    assert len(words) <= MAX_MESSAGE_LENGTH * len("<path>")
    assert normalize_message(message + "\n") == words


def failure(no: int, why: str | Notice, worker: WorkerId = ANNA, at_ms: int = 0) -> Failure:
    error = error_of(why) if isinstance(why, str) else why
    return Failure(
        task=TaskKey(JobId(bytes(16)), no), attempt=AttemptId(bytes([no, at_ms]) * 8),
        worker=worker, ended_ms=at_ms, message=str(error), error=error,
    )  # fmt: skip


def test_similar_failures_are_one_group_with_its_workers_and_times() -> None:
    alike = [
        failure(1, "frame 1 broke", at_ms=10),
        failure(2, "frame 2 broke", at_ms=30),
        failure(2, "frame 2 broke", BERTA, at_ms=20),
    ]
    (group,) = group_errors(alike)
    assert (group.words, group.count, group.tasks) == ("frame # broke", 3, 2)
    assert group.task_numbers == "1,2"
    assert (group.first_ms, group.last_ms) == (10, 30)
    assert group.workers == ((ANNA, 2), (BERTA, 1))
    assert group.example == alike[1]


def test_the_most_frequent_group_comes_first() -> None:
    found = group_errors([failure(1, "rare"), failure(2, "usual"), failure(3, "usual")])
    assert [group.words for group in found] == ["usual", "rare"]
    assert group_errors([]) == []


CRASH = error_of("Blender crashed (signal 6: aborted).", errors.CRASHED, exit_code=-1)
LATER = [failure(no, CRASH.with_values(earlier=True)) for no in (6, 8)]


def test_a_cause_comes_before_its_consequences_and_alone_has_advice() -> None:
    cause, later = group_errors([*LATER, failure(5, CRASH)])
    assert (cause.task_numbers, cause.text) == ("5", "Blender crashed (signal 6: aborted).")
    assert (later.is_consequence, later.remedy, bool(cause.remedy)) == (True, "", True)


def test_an_error_in_an_earlier_frame_that_is_not_of_the_job_is_a_cause() -> None:
    group, _ = group_errors([*LATER, failure(9, "The disk is full.")])
    assert not group.is_consequence
    assert group.text.startswith("Blender crashed (signal 6: aborted). This happened in an earlier")


def test_the_earlier_frame_in_which_blender_crashed_is_named() -> None:
    [group] = group_errors([failure(6, LATER[0].error.with_values(frame=4))])
    assert group.text.endswith("This happened in an earlier frame that is needed: frame 4.")


def test_the_advice_for_a_crash_fits_the_machines_that_had_it() -> None:
    names, failures = {ANNA: "anna", BERTA: "berta"}, [failure(5, CRASH), failure(5, CRASH, BERTA)]
    assert group_errors(failures[:1], names.get)[0].remedy.startswith("Only anna has had this.")
    on_both = group_errors(failures, names.get)[0].remedy
    assert "anna and berta had this, the scene" in on_both
    assert "driver" not in on_both


def test_a_crash_in_an_earlier_frame_counts_for_the_machines_that_have_had_it() -> None:
    failures = [failure(5, CRASH), failure(6, LATER[0].error, BERTA)]
    cause, _ = group_errors(failures, {ANNA: "anna", BERTA: "berta"}.__getitem__)
    assert cause.remedy.startswith("As anna and berta had this")
    of_clones, _ = group_errors(failures, lambda _: "node")
    assert of_clones.remedy.startswith("As node and node had this")


def test_a_crash_at_one_frame_is_the_same_in_other_words() -> None:
    crashes = {ANNA: "Blender crashed (signal 11)", BERTA: "Blender crashed (0xc0000005)"}
    failures = [
        Failure(
            task=TaskKey(JobId(bytes(16)), 7), attempt=AttemptId(worker), worker=worker,
            ended_ms=1, message=message, error=error_of(message, errors.CRASHED),
        )
        for worker, message in crashes.items()
    ]  # fmt: skip
    groups = group_errors(failures, {ANNA: "anna", BERTA: "berta"}.get)
    assert all(one.remedy.startswith("As anna and berta had this") for one in groups)

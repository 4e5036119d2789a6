"""Ids of jobs and tasks are converted to text and back, and sort by time."""

import string
import uuid

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.ids import (
    MAX_TASK_NUMBER,
    JobId,
    TaskKey,
    format_id,
    format_task_id,
    new_job_id,
    parse_id,
    parse_task_id,
    uuid7,
)

WHEN = st.integers(0, (1 << 48) - 1)
LUCK = st.binary(min_size=10, max_size=10)
JOBS = st.builds(new_job_id, WHEN, LUCK)
TASKS = st.builds(TaskKey, JOBS, st.integers(1, MAX_TASK_NUMBER))
JOB = new_job_id(1_700_000_000_000, b"0123456789")


@given(TASKS)
def test_a_tasks_id_has_its_job_and_number(task: TaskKey) -> None:
    assert parse_task_id(format_task_id(task)) == task
    assert parse_task_id(format_task_id(task).upper()) == task


@given(TASKS)
def test_a_tasks_id_is_a_version_7_uuid(task: TaskKey) -> None:
    parsed = uuid.UUID(format_task_id(task))
    assert (parsed.version, parsed.variant) == (7, uuid.RFC_4122)
    assert format_task_id(task) != format_id(task.job)


@given(JOBS)
def test_a_job_id_has_the_task_number_zero(job: JobId) -> None:
    assert parse_task_id(format_id(job)) == TaskKey(job, 0)


def test_too_large_task_numbers_have_no_id() -> None:
    with pytest.raises(OverflowError):
        format_task_id(TaskKey(JOB, MAX_TASK_NUMBER + 1))


@given(st.binary(min_size=16, max_size=16))
def test_a_formatted_id_is_parsed_to_the_same_id(some_id: bytes) -> None:
    text = format_id(some_id)
    assert parse_id(text) == parse_id(text.upper()) == some_id
    assert text == text.lower()


@pytest.mark.parametrize(
    "text",
    [
        "",
        "jobs",
        format_id(JOB)[:-1],
        format_id(JOB) + "0",
        format_id(JOB).replace("-", ""),
        "{" + format_id(JOB)[1:-1] + "}",
        "urn:uuid:" + format_id(JOB)[9:],
        format_id(JOB).replace("-", "_"),
        format_id(JOB)[:-1] + "g",
        format_id(JOB)[:-1] + "\n",
        " " + format_id(JOB)[1:],
        format_id(JOB)[:-1] + "\u0663",  # an Arabic digit
        "-" * 36,
        format_id(JOB)[1:9] + format_id(JOB)[0] + format_id(JOB)[9:],
        format_id(JOB).replace("-", "", 1) + "-",
    ],
)
def test_other_texts_are_no_ids(text: str) -> None:
    assert parse_id(text) is None
    assert parse_task_id(text) is None


@given(st.text(alphabet=string.hexdigits + "-{}_\u0661", min_size=36, max_size=36) | st.text())
def test_any_text_is_parsed_as_an_id_or_rejected(text: str) -> None:
    found = parse_id(text)
    assert found is None or format_id(found) == text.lower()


@given(WHEN, LUCK, WHEN, LUCK)
def test_later_ids_sort_later(early: int, luck: bytes, late: int, more_luck: bytes) -> None:
    early, late = sorted((early, late))
    if early == late:
        return
    assert uuid7(early, luck) < uuid7(late, more_luck)
    assert new_job_id(early, luck) < new_job_id(late, more_luck)
    assert format_id(uuid7(early, luck)) < format_id(uuid7(late, more_luck))


def test_jobs_of_the_same_millisecond_have_different_ids() -> None:
    assert new_job_id(5, b"a" * 10) != new_job_id(5, b"b" * 10)

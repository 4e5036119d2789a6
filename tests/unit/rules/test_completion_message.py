"""The message of a completed task contains its memory use and remarks, and can be parsed."""

import pytest

from flamenco_p2p.common.notices import said
from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.rules.released_sentences import (
    add_times,
    completion_message,
    read_completion,
    reported_completion,
)

GB = 1_000_000_000


@pytest.mark.parametrize(
    ("most", "expected"), [(1_434_000_000, 1_430_000_000), (120 * GB, 120 * GB)]
)
def test_the_memory_use_is_read_from_the_message(most: int, expected: int) -> None:
    assert read_completion(completion_message(most)).peak_bytes == expected


@pytest.mark.parametrize(
    "message", ["", completion_message(0), completion_message(4_000_000), "2 GB"]
)
def test_a_message_without_memory_use_has_none(message: str) -> None:
    assert read_completion(message).peak_bytes == 0


def test_remarks_are_read_from_the_message() -> None:
    remarks = ["There is no preview video. It broke.", "Nor a poster."]
    assert read_completion(completion_message(4, remarks)).remarks == " ".join(remarks)
    assert read_completion(completion_message(2 * GB, remarks)).remarks == " ".join(remarks)
    assert read_completion(completion_message(2 * GB, remarks)).peak_bytes == 2 * GB
    assert read_completion(completion_message(2 * GB)).remarks == ""


@pytest.mark.parametrize(
    "times", [TaskTimes(), TaskTimes(rendering=3.2, saving=1), TaskTimes(1, 2, 3, 4, 5)]
)
@pytest.mark.parametrize("remarks", [(), ("A texture is missing: a (1).png.",)])
def test_times_leave_memory_and_remarks_readable(
    times: TaskTimes, remarks: tuple[str, ...]
) -> None:
    message = add_times(completion_message(2 * GB, remarks), times)
    assert read_completion(message).peak_bytes == 2 * GB
    assert read_completion(message).times == times
    assert read_completion(message).remarks == " ".join(remarks)


def test_a_message_of_another_program_stays_as_it_is() -> None:
    assert add_times("Done", TaskTimes(rendering=1)) == "Done"


def test_phases_that_took_no_time_are_left_out() -> None:
    message = add_times("Completed", TaskTimes(rendering=3.216, starting=0.001, saving=0.25))
    assert message == "Completed (rendering 3.22 s, saving 0.25 s)"
    assert add_times("Completed", TaskTimes(copying=3)) == "Completed (no rendering)"


@pytest.mark.parametrize(("seconds", "shown"), [(0.0042, "0.004"), (0.0001, "0.001")])
def test_a_very_short_frame_counts_as_rendering(seconds: float, shown: str) -> None:
    times = TaskTimes(rendering=seconds, starting=1.5)
    assert add_times("Completed", times) == f"Completed (rendering {shown} s, starting 1.50 s)"
    assert reported_completion("Completed", times, None, ()).times == TaskTimes(
        float(shown), starting=1.5
    )


def test_reported_times_are_as_exact_as_the_message_shows_them() -> None:
    message = completion_message(2 * GB, ["It is dark."])
    for times in (TaskTimes(1.234, starting=0.004, saving=0.5), TaskTimes(0.001, copying=3)):
        assert reported_completion(message, times, None, ()) == read_completion(
            add_times(message, times)
        )


def test_the_message_is_not_read_if_the_report_has_the_facts() -> None:
    message = completion_message(2 * GB, ["It is dark."])
    assert reported_completion(message, None, 0, ()) == Completion()
    both = said("A."), said("B.")
    assert reported_completion("Done", None, 7, both) == Completion(7, None, "A. B.", notices=both)


def test_an_absurd_amount_of_memory_is_unknown() -> None:
    assert read_completion(f"Completed with up to {'9' * 30}.0 GB of memory").peak_bytes == 0

"""The activity of an ended task or a failed job says in words what its notices and facts hold."""

import pytest

from flamenco_p2p.common.notices import errors, said
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.rules.activities import (
    completed_activity,
    error_text,
    failed_activity,
    quoted_error,
    rounded_times,
    scene_activity,
)
from tests.unit.notices import error_of


def test_a_completed_task_names_its_memory_times_and_remarks() -> None:
    remarks = said("It is dark."), said("It is silent.")
    assert completed_activity(1_434_000_000, TaskTimes(rendering=3), remarks) == (
        "Completed with up to 1.43 GB of memory (rendering 3.00 s). It is dark. It is silent."
    )
    assert completed_activity(4_000_000) == "Completed"


def test_phases_that_took_no_time_are_left_out() -> None:
    times = TaskTimes(rendering=3.216, starting=0.001, saving=0.25)
    assert completed_activity(0, times) == "Completed (rendering 3.22 s, saving 0.25 s)"
    assert completed_activity(0, TaskTimes(copying=3)) == "Completed (no rendering)"


@pytest.mark.parametrize(("seconds", "shown"), [(0.0042, "0.004"), (0.0001, "0.001")])
def test_a_very_short_frame_counts_as_rendering(seconds: float, shown: str) -> None:
    times = TaskTimes(rendering=seconds, starting=1.5)
    assert completed_activity(0, times) == f"Completed (rendering {shown} s, starting 1.50 s)"
    assert rounded_times(times) == TaskTimes(float(shown), starting=1.5)


def test_a_failed_task_names_its_frame_and_exit_code() -> None:
    error = error_of("Blender crashed.", errors.CRASHED, exit_code=-1, frame=7)
    assert failed_activity(error_text(error)) == (
        "Failed: Blender crashed. (command exited abnormally with code -1) (at frame 7)"
    )
    assert error_text(error.with_values(earlier=True)).startswith("An earlier frame")


def test_a_stopped_job_names_its_workers_and_their_error() -> None:
    assert scene_activity("anna and bert", said("It {broke}.")) == (
        "All frames tried so far fail alike, on anna and bert: It {broke}."
    )


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("command exited abnormally with code 1", errors.EXIT_CODE),
        ("fork/exec /opt/blender: no such file or directory", errors.MISSING_FILE),
        ("the ship sank", errors.UNKNOWN),
    ],
)
def test_the_failure_of_a_flamenco_worker_keeps_its_words(text: str, code: str) -> None:
    error = quoted_error(f"Failed: {text}")
    assert (error.code, str(error)) == (code, text)

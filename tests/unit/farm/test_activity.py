"""The activities that released versions have stored keep their meaning."""

from __future__ import annotations

import pytest

from flamenco_p2p.farm.activity import Cause, failure_message, scene_failure
from flamenco_p2p.store.released import cause_of

STOPPED = "All its tasks fail alike, on anna and bert: Error: no camera"


@pytest.mark.parametrize(
    ("activity", "cause"),
    [
        ("Its test frames are there: look at them, then let it go on", Cause.TEST_FRAMES),
        ("Paused, as a job that it waited for was deleted permanently", Cause.AWAITED_JOB_DELETED),
        ("Failed: Error: no camera", Cause.FAILED_TASK),
        (STOPPED, Cause.SCENE),
        ("3 of 5 tasks have failed", Cause.OTHER),
        ("", Cause.OTHER),
    ],
)
def test_a_stored_activity_names_its_cause(activity: str, cause: Cause) -> None:
    assert cause_of(activity) is cause


def test_the_error_of_a_task_is_found_in_the_activity_of_its_stopped_job() -> None:
    assert scene_failure("anna and bert", "Failed: Error: no camera") == STOPPED
    assert failure_message(STOPPED) == "Error: no camera"

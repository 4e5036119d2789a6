"""The progress of a job in the lines of `submit` and `jobs`."""

from __future__ import annotations

import pytest

from flamenco_p2p.cli.jobs.progress import JobProgress
from flamenco_p2p.cli.summary import progress_text
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.wire.jobs import Job


@pytest.mark.parametrize(
    ("state", "done", "expected"),
    [
        ("waiting", 3, "3 of 3 frames, later steps remain"),
        ("waiting", 2, "2 of 3 frames"),
        ("rendering", 3, "3 of 3 frames"),
    ],
)
def test_a_job_that_waits_with_all_its_frames_says_what_is_left(
    state: str, done: int, expected: str
) -> None:
    summary = {"state": state, "done": done, "total": 3, "noun": "frame", "machines": 0}
    job = as_record({"summary": summary}, Job)
    followed = JobProgress("1", "shot", "active", job.summary)
    assert followed.progress_text() == progress_text(job) == expected

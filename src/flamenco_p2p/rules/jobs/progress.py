"""Say how far a job is, and whether it renders its test frames."""

from typing import NamedTuple

from msgspec import json

from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Job
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.jobs.status import SCHEDULABLE


class Progress(NamedTuple):
    """How far a job is, counted in `noun`s such as frames.

    `failed` is how many of the `total` have failed. `failures` says that in words; if only other
    tasks have failed, it counts those.
    """

    done: int
    total: int
    noun: str
    failed: int
    failures: str


def job_progress(job: Job) -> Progress:
    frames, tally = job.frames, job.tally
    done, total, noun, failed = frames.done, frames.total, frames.noun, frames.failed
    is_in_slices = noun == "image" and tally.total > 2 * total and not job.undivided
    if not total or (is_in_slices and job.status is not JobStatus.COMPLETED):
        noun = "part" if total else "task"
        done, total, failed = tally.done, tally.total, tally.failed
    what = f"{failed:,}" if failed else count_noun(tally.failed, "step")
    return Progress(done, total, noun, failed, f"{what} failed" if tally.failed else "")


def is_in_test(job: Job) -> bool:
    return job.status in SCHEDULABLE and (job.frames.in_test or job.cause is Cause.TEST_REPEATED)


def renders_first_test(job: Job) -> bool:
    return job.epoch == FIRST_EPOCH and is_in_test(job)


def small_test_percentage(job: Job) -> float | None:
    """Return the resolution of a job's test frames in percent; None if it is not reduced."""
    size = json.decode(job.spec.settings).get("test_percentage") if job.frames.has_test else None
    return size if isinstance(size, int | float) and 0 < size < 100 else None

"""Why a job's state has last changed. Its activity says so in words."""

from enum import StrEnum

from flamenco_p2p.common.notices import Notice, causes


class Cause(StrEnum):
    TEST_FRAMES = causes.TEST_FRAMES  # they wait for approval
    TEST_REPEATED = causes.TEST_REPEATED  # they are rendered again, and the job pauses after them
    AWAITED_JOB_DELETED = "awaited-job-deleted"
    FAILED_TASK = "failed-task"
    SCENE = causes.SCENE  # it cannot be rendered, so the job was stopped
    OTHER = ""

    # People's requests.
    PAUSED = "paused"
    CANCELED = "canceled"
    MARKED_FAILED = "marked-failed"
    RESUMED = "resumed"  # or requeued, or frames were added


def worded(activity: str, why: Notice | Cause | None) -> str:
    """Return a decision's activity or, if that is empty, the wording of its notice or cause."""
    if activity:
        return activity
    if isinstance(why, Notice):
        return str(why)
    return str(Notice(why)) if why in (Cause.TEST_FRAMES, Cause.TEST_REPEATED) else ""

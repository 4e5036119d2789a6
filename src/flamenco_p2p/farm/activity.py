"""Why a job's state has last changed. Its activity says so in words."""

from enum import StrEnum

from flamenco_p2p.common.notices import causes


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

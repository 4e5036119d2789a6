"""Keep a job from replacing files before its test frames are approved.

The tasks that follow the job's task of the type `pause` are held back. They cannot depend on the
pause instead: re-rendering a test frame would then repeat the whole job, and tasks with
dependencies form no batches. While test frames are repeated, the later tasks are held back even in
a job that replaces no files.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from msgspec import json

from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.job_reports import Code, Reason
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import DesiredState, TaskState
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES

PAUSE: Final = "pause"
NOT_APPROVED: Final = Reason(
    Code.DEPENDENCIES, "The other frames wait for the approval of the test frames."
)


def holds_later_tasks(job: Job) -> bool:
    """Return whether a job's later tasks wait for approval, because the job replaces files.

    In other jobs, free machines may work ahead.
    """
    return bool(json.decode(job.spec.settings).get("overwrite"))


def is_in_review(job: Job) -> bool:
    """Return whether a job waits for approval, or repeats test frames for it."""
    waits = job.cause is Cause.TEST_FRAMES and job.desired is DesiredState.PAUSED
    return (waits or job.cause is Cause.TEST_REPEATED) and job.status not in ENDED_STATUSES


class ReviewedTask(NamedTuple):
    no: int  # The number of a task that renders test frames.
    pause: int  # The number of the pause task that depends on this task.
    frames: str


class EarlyTask(NamedTuple):
    """A job's next pause task, or an unfinished task that comes before that pause."""

    no: int
    type: str
    priority: int
    state: int
    is_ready: bool
    is_active: bool
    activity: str
    repeats_test: bool


class PendingPause(NamedTuple):
    tasks: Sequence[EarlyTask]  # The tasks are in order, so the last one is the pause.

    @property
    def no(self) -> int:
        """The number of the pause task; no task with a greater number may start."""
        return self.tasks[-1].no

    def holds(self, job: Job) -> bool:
        """Return whether the job's later tasks must wait for this pause."""
        return self.tasks[-1].repeats_test or holds_later_tasks(job)

    @property
    def is_stuck(self) -> bool:
        return not any(one.is_ready or one.is_active for one in self.tasks)


def pending_pause(tasks: Sequence[EarlyTask]) -> PendingPause | None:
    """Return the pause that holds a job's later tasks back, given the unfinished tasks up to it.

    Return None if there is no pause, or if it depends on later tasks, which must then run.
    """
    pause = PendingPause(tasks)
    is_open = pause.is_stuck and all(one.state == TaskState.WAITING for one in tasks)
    return None if is_open else pause

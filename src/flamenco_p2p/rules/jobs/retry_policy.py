"""Decide whose fault a failure is, and what follows from it.

The task is at fault if other workers fail it, too: then that task fails, and its job goes on. The
scene is at fault if no task can be completed and all fail alike, even far apart: then the job
fails. The worker is at fault if other workers complete what it has failed: if it can do other jobs,
it gets no more such tasks of this job. A worker that fails everything may have had bad luck, so it
is put on probation: it gets single tasks, with growing pauses, until it completes a task or a
person wakes it.

A failed task goes to other workers first, and to the same workers again only if there are no
others.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.common.text import end_sentence
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.rules.errors import concerns_whole_scene, needs_new_file, signature

_TRIES_WITH_THE_SAME_FILE: Final = 2
"""If only a new file can help, two tries are enough: the second confirms the first."""

_TASKS_OF_A_BROKEN_SCENE: Final = 3

_FAILURES_BEFORE_PROBATION: Final = 3
_FIRST_PAUSE_MS: Final = 30_000
_LONGEST_PAUSE_MS: Final = 30 * 60_000


class FailureThresholds(Struct, frozen=True, kw_only=True):
    max_tries: int
    blocklist_threshold: int


class FailedTry(Struct, frozen=True, kw_only=True):
    task: int
    worker: WorkerId
    error: Notice

    def is_like(self, other: FailedTry) -> bool:
        return signature(self.error) == signature(other.error)


class FailureFacts(Struct, frozen=True, kw_only=True):
    """What is known when a worker has failed a task."""

    # The task's failures since it was last queued; the present failure comes last.
    tries: tuple[FailedTry, ...]
    untried: int  # How many available workers could run the task and have not tried yet.
    others: int  # How many other available workers could run such tasks.
    # These workers fail tasks that other workers complete.
    doubtful: frozenset[WorkerId] = frozenset()
    # How many tasks of this type and job the worker has failed and other workers have completed. It
    # is 0 if the worker completes some of these tasks too, or nothing at all.
    done_by_others: int = 0


class FailureVerdict(Struct, frozen=True, kw_only=True):
    hard: bool  # True if the task fails for good.
    block: bool  # True if the worker gets no more tasks of this type in this job.
    tries_left: int  # This number only appears in the task's log.


def judge_failure(facts: FailureFacts, thresholds: FailureThresholds) -> FailureVerdict:
    block = (
        facts.others > 0 < facts.done_by_others
        and facts.done_by_others + 1 >= thresholds.blocklist_threshold
    )
    counted = [one for one in facts.tries if one.worker not in facts.doubtful]
    limit = thresholds.max_tries
    if counted and needs_new_file(counted[-1].error):
        limit = min(limit, _TRIES_WITH_THE_SAME_FILE)
    # The task fails for good once `limit` different workers have failed it. Repeated tries by the
    # same workers only count when no worker is left that has not tried.
    has_failed = (
        stops_job(facts.tries[-1].error)
        or len({one.worker for one in counted}) >= limit
        or (facts.untried == 0 and len(counted) >= limit)
    )
    tries_left = 0 if has_failed else max(1, limit - len(counted))
    return FailureVerdict(hard=has_failed, block=block, tries_left=tries_left)


def stops_job(error: Notice) -> bool:
    """Return whether an error needs no confirmation, and only the artist can let the job go on."""
    return error.code == errors.NOT_COPIED


def is_fault_of_scene(tries: tuple[FailedTry, ...], others: int, task_count: int) -> bool:
    """Return whether a job should fail at once, because all of its tasks would fail.

    `tries` are all failures of a task type of which no task was ever completed; the present failure
    comes last. `others` is how many other available workers could run such tasks, and `task_count`
    how many tasks the job has.
    """
    alike = [one for one in tries if one.is_like(tries[-1])]
    tries_of = Counter(one.task for one in alike)
    is_confirmed = len({one.worker for one in alike}) > 1 if others else len(alike) > 1
    if concerns_whole_scene(tries[-1].error):
        return is_confirmed
    # The first frames alone prove little: a simulation may begin later.
    return (
        is_confirmed
        and max(tries_of.values()) > 1
        and len(tries_of) >= _TASKS_OF_A_BROKEN_SCENE
        and max(tries_of) - min(tries_of) >= task_count // 2
    )


class FailureInARow(Struct, frozen=True, kw_only=True):
    """One of the failures that a worker has had since its last success."""

    task: TaskKey
    ended_ms: int
    error: Notice
    done_by_others: bool = False
    # True if other workers have failed this task too, so it says nothing about this worker.
    is_shared: bool = False


class LosingStreak(Struct, frozen=True, kw_only=True):
    """What a worker has failed since its last success."""

    tries: int = 0  # The number of all failed attempts.
    tasks: int = 0  # The number of failed tasks that no other worker has failed.
    done_by_others: int = 0  # How many of the failed tasks other workers have completed.
    message: str = ""  # The most frequent error message.
    last_ms: int = 0  # When the worker last failed.
    jobs: frozenset[JobId] = frozenset()

    @property
    def is_long(self) -> bool:
        """Whether it looks as if the worker could complete nothing."""
        return self.tasks >= _FAILURES_BEFORE_PROBATION

    @property
    def is_proven(self) -> bool:
        """Whether this worker is clearly at fault, as others have completed its failed tasks."""
        return self.is_long and self.done_by_others > 0

    @property
    def spans_jobs(self) -> bool:
        """Whether the worker keeps failing in several jobs, so the jobs are hardly at fault."""
        return self.is_long and len(self.jobs) > 1

    @property
    def next_task_ms(self) -> int:
        """When the worker may get its next task on probation; 0 if it need not wait."""
        if not self.is_long:
            return 0
        doublings = min(self.tries - _FAILURES_BEFORE_PROBATION, 10)
        return self.last_ms + min(_FIRST_PAUSE_MS << doublings, _LONGEST_PAUSE_MS)

    @property
    def sentence(self) -> str:
        if self.spans_jobs and not self.is_proven:
            return end_sentence(
                f"Its last attempts have all failed, in several jobs: {self.message}"
            )
        if not self.is_proven:
            return ""
        times = "once" if self.done_by_others == 1 else f"{self.done_by_others} times"
        return end_sentence(f"It failed {times} where others succeeded: {self.message}")


NO_STREAK: Final = LosingStreak()


def losing_streak(failures: Sequence[FailureInARow]) -> LosingStreak:
    """Sum up a worker's failures since its last success. `failures` begins with the latest."""
    own = [one for one in failures if not one.is_shared and not needs_new_file(one.error)]
    if not own:
        return NO_STREAK
    causes = [signature(one.error) for one in own]
    ((most_frequent, _),) = Counter(causes).most_common(1)
    return LosingStreak(
        tries=len(failures),
        tasks=len({one.task for one in own}),
        done_by_others=len({one.task for one in own if one.done_by_others}),
        message=str(own[causes.index(most_frequent)].error),
        last_ms=failures[0].ended_ms,
        jobs=frozenset(one.task.job for one in own),
    )

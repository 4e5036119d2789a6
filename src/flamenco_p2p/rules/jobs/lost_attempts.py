"""Decide what becomes of an attempt on which the farm and its worker disagree.

`manager/README.md` has a diagram of an attempt's life.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from flamenco_p2p.common.notices import Notice, causes
from flamenco_p2p.farm.ids import AttemptId, WorkerId
from flamenco_p2p.farm.job_decisions import AssignTask, HandBackTasks, ProlongAttempt
from flamenco_p2p.farm.jobs import Attempt, Job, Task
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.jobs.scheduling import is_schedulable
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES

# After two parts of a split farm have merged, an attempt without a lease stays open this long, as
# its worker asks within seconds whether it may go on.
STRAY_WAIT_MS: Final = 30_000
BEGINS_WITHIN_MS: Final = 5000  # A worker may begin a task this long after it was last heard.
_WENT_ON: Final = "It went on while the farm was split, until its machine was reached again"


class Missed(NamedTuple):
    """A worker asks for work although it has been given this task.

    It has restarted, or the answer with the task was lost.
    """

    has_restarted: bool
    is_next: bool  # True if this task is the first that the worker would begin.
    steps_done: int
    steps_total: int
    heard_ms: int


class Running(NamedTuple):
    """A worker is working on an attempt for which the farm has no lease."""

    # Since when the worker has worked without a break; None if it has slept, or does not say.
    since_ms: int | None = None


class Stray(NamedTuple):
    """An attempt is open without a worker's lease, after two parts of a split farm have merged."""

    for_ms: int


class Second(NamedTuple):
    """A worker makes a second attempt at a slow frame. Such an attempt is not stored."""

    epoch: int
    started_ms: int
    has_files: bool


Sign = Missed | Running | Stray | Second


class Case(NamedTuple):
    """What the farm knows about a disputed attempt.

    If `attempt` is None, the worker's last attempt at the task is meant.
    """

    worker: WorkerId
    attempt: AttemptId | None
    task: Task
    job: Job
    attempts: Sequence[Attempt]  # All attempts at the task, the oldest first.
    is_taken: bool  # True if any worker has the task, or is about to get it.
    leases: Collection[AttemptId]  # The attempts on which the worker holds a lease.
    is_on_node: bool  # False for one of Flamenco's own workers.


def repairs(case: Case, sign: Sign) -> Iterator[AssignTask | HandBackTasks | ProlongAttempt]:
    """Yield the decisions that would settle a disputed attempt, the best first.

    The farm may refuse a decision; the next one is then tried.
    """
    own = (one for one in reversed(case.attempts) if one.worker == case.worker)
    stored = next((one for one in own if case.attempt in (None, one.id)), None)
    match sign:
        case Second() if case.attempt and _takes_over(case, sign):
            yield _assign(case, case.attempt, started_ms=sign.started_ms)
        case _ if stored is None or (stored.id in case.leases) != isinstance(sign, Missed):
            return  # The farm and the worker no longer disagree.
        case Missed() if _begins_anew(case, sign):
            # The attempt ends when the worker was last heard. The time is at least 1, as 0 would
            # mean now; an attempt without any report then ends at the time at which it has begun.
            heard_ms, why = max(1, sign.heard_ms), Notice(causes.RESTARTED)
            yield HandBackTasks(
                worker=case.worker, attempt=stored.id, notice=why, heard_ms=heard_ms
            )
        case Missed(is_next=True):
            yield _assign(case, stored.id)
        case Running(since_ms):
            if _can_resume(case, stored):
                yield _assign(case, stored.id, resumes=True)
            if _went_on(stored, since_ms):
                job, no = case.task.key
                yield ProlongAttempt(job=job, task=no, attempt=stored.id, message=_WENT_ON)
        case Stray(for_ms) if for_ms >= STRAY_WAIT_MS or not _can_resume(case, stored):
            yield HandBackTasks(worker=case.worker, attempt=stored.id)


def _is_free(case: Case, epoch: int) -> bool:
    is_wanted = case.task.state is TaskState.WAITING and case.job.status not in ENDED_STATUSES
    return is_wanted and case.task.epoch == epoch and not case.is_taken


def _takes_over(case: Case, second: Second) -> bool:
    """Return whether a second attempt should become the task's regular attempt.

    Otherwise a task whose first attempt is gone would seem to wait, and go to a third worker. A
    second attempt that has sent files cannot take over, as the new lease would lack them.
    """
    return is_schedulable(case.job) and _is_free(case, second.epoch) and not second.has_files


def _can_resume(case: Case, lost: Attempt) -> bool:
    is_lost = lost.ended_ms is None or lost.cause.code == causes.STOPPED_REPORTING
    is_last = lost is [one for one in case.attempts if one.worker == case.worker][-1]
    return is_lost and is_last and case.is_on_node and _is_free(case, lost.epoch)


def _went_on(lost: Attempt, since_ms: int | None) -> bool:
    is_same_run = since_ms is not None and since_ms <= (lost.ended_ms or 0) + BEGINS_WITHIN_MS
    return is_same_run and lost.cause.code == causes.STOPPED_REPORTING


def _begins_anew(case: Case, lease: Missed) -> bool:
    """Return whether a restarted worker's task returns to the queue, for a fresh attempt.

    Then the time of the restart counts in no attempt. A task with saved frames does not return, as
    these belong to their attempt. The frame that the worker would render next returns only once,
    because the worker counts for each attempt how often its frame has ended the worker's program.
    """
    is_first_time = all(one.cause.code != causes.RESTARTED for one in case.attempts)
    is_short = case.is_on_node and lease.steps_total == 1
    may_return = not lease.is_next or (is_short and is_first_time)
    return lease.has_restarted and not lease.steps_done and may_return


def _assign(
    case: Case, attempt: AttemptId, *, started_ms: int = 0, resumes: bool = False
) -> AssignTask:
    return AssignTask(
        job=case.job.id, task=case.task.key.no, worker=case.worker, attempt=attempt,
        at_once=len({*case.leases, attempt}), started_ms=started_ms, resumes=resumes,
    )  # fmt: skip

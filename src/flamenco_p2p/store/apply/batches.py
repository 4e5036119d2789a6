"""How a task is completed together with its results, and with the other tasks of its batch."""

from __future__ import annotations

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.errors import Conflict, Refused
from flamenco_p2p.farm.files import TaskResult
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.store.apply.files import insert_results
from flamenco_p2p.store.apply.tasks import complete_attempt
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.rows import TaskRow

TASKS = queries("tasks")


def complete_with_results(work: UnitOfWork, decision: jd.CompleteWithResults) -> None:
    """Complete the tasks. Their attempts share the time since the first one was assigned.

    If only the first task was requeued meanwhile, the others count although this raises `Conflict`.
    """
    first = work.task(TaskKey(decision.job, decision.task))
    row = work.db.execute(TASKS["attempt_start"], (*first.key, decision.attempt)).fetchone()
    was_given = bool(decision.reserved_epoch) if row is None else row[0] == decision.worker
    if not was_given:
        raise Conflict("This task was never given to this worker.")
    if first.job.spec.checkout is None:
        raise Refused("The files of this job do not travel; its paths are real ones.")
    if row is None:
        _complete_reserved(work, first, decision)
        return
    _, epoch, started_ms = row
    others = [found for one in decision.batch if (found := _still_wanted(work, first, one))]
    each_ms = max(0, work.now_ms - started_ms) // (1 + len(others))
    ended_ms = work.now_ms - each_ms * len(others)
    insert_results(work, first, decision.attempt, decision.files)
    if epoch == first.epoch and first.state is not TaskState.DONE:
        complete_attempt(work, first, decision.worker, decision.attempt, decision, ended_ms)
    for task, result in others:
        _complete_unassigned(work, task, decision.worker, result, ended_ms, ended_ms + each_ms)
        ended_ms += each_ms
    if epoch != first.epoch:
        raise Conflict("The task was requeued meanwhile; this result is of an earlier round.")


def _complete_reserved(work: UnitOfWork, first: TaskRow, decision: jd.CompleteWithResults) -> None:
    """Complete tasks of which none was assigned, so the farm does not know when they began."""
    own = TaskResult(
        task=first.no, attempt=decision.attempt, epoch=decision.reserved_epoch or 0,
        activity=decision.activity, files=decision.files, completion=decision.completion,
    )  # fmt: skip
    for result in (own, *decision.batch):
        if found := _still_wanted(work, first, result):
            _complete_unassigned(work, found[0], decision.worker, result, work.now_ms, work.now_ms)


def _complete_unassigned(
    work: UnitOfWork, task: TaskRow, worker: WorkerId, result: TaskResult, began_ms: int,
    ended_ms: int,
) -> None:  # fmt: skip
    begun = (result.attempt, work.mod, task.epoch, worker, began_ms)
    work.db.execute(TASKS["insert_attempt"], (*task.key, *begun))
    insert_results(work, task, result.attempt, result.files)
    complete_attempt(work, task, worker, result.attempt, result, ended_ms)


def _still_wanted(
    work: UnitOfWork, first: TaskRow, result: TaskResult
) -> tuple[TaskRow, TaskResult] | None:
    """Return the task of a result, unless it has ended or was requeued meanwhile."""
    task = TaskRow.load(work.db, first.job, result.task)
    if task is None or task.state is not TaskState.WAITING or task.epoch != result.epoch:
        return None
    is_known = work.db.execute(TASKS["attempt"], (*task.key, result.attempt)).fetchone()
    return None if is_known or task.before else (task, result)

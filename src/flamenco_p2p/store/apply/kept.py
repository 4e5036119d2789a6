"""Completes tasks with frames that are kept from an earlier version of the job.

The attempt of a kept frame has no worker, and takes no time. If a check finds a difference,
`disproved` names the tasks that must be rendered after all.
"""

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.notices.remarks import FAILED_CHECKS
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.farm.files import ReplicaState
from flamenco_p2p.farm.ids import AttemptId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import FIRST_EPOCH
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.store.apply import tasks
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.rows import JobRow


def keep_frames(work: UnitOfWork, decision: jd.KeepFrames) -> None:
    job, attempt = work.job(decision.job), AttemptId(decision.job)
    if job.complete or not job.keeps:
        raise Conflict("This job cannot keep frames any more.")
    for no, source, files in decision.tasks:
        task = work.task(TaskKey(job.id, no))
        if task.state is not TaskState.WAITING:
            continue  # An earlier copy of this decision has already completed the task.
        activity = f"Kept from an earlier version of “{source.name}”"
        tasks.begin_attempt(work, task, attempt, WorkerId(b""), work.now_ms)
        facts = {
            "ended_ms": work.now_ms,
            "message": activity,
            "completion": Completion(kept=source),
        }
        tasks.end_attempt(work, task, attempt, **facts)
        tasks.insert_results(work, task, attempt, files.results)
        outputs = [(*task.key, path, work.mod, task.epoch, attempt) for path in files.paths]
        work.db.executemany(tasks.TASKS["insert_output"], outputs)
        if decision.node is not None:
            tasks.locate(work, task.key, task.epoch, decision.node, ReplicaState.HELD)
        task.state, task.done = TaskState.DONE, work.hlc.to_bytes(8, "big")
        task.set_activity(activity)
        work.write_task(task)  # The job is not visible yet, so no events are needed.
        work.release_dependents(task)
        work.db.execute(tasks.FILES["derive_away"], task.key)


def begin_delivery(work: UnitOfWork, job: JobRow) -> None:
    for no in _kept_tasks(work, job) if job.keeps and job.checkout else ():
        tasks.update_undelivered(work, work.task(TaskKey(job.id, no)))


def disproved(
    work: UnitOfWork, job: JobRow, decision: jd.CompleteTask | jd.CompleteWithResults
) -> tuple[int, ...]:
    """Return the tasks whose reused pictures must be rendered again because a check has failed.

    These are the frames that were kept from an earlier version, or made from its raw passes (the
    engine's saved output). Frames of the second kind may still be in work when the check fails. A
    failed check therefore raises the job's epoch even if no task is returned: a later call sees by
    the epoch that it must return these frames, too.
    """
    if not (job.keeps or job.check_plan):
        return ()
    results = (decision, *(decision.batch if isinstance(decision, jd.CompleteWithResults) else ()))
    completions = [one.completion for one in results if one.completion]
    differs = any(notice.code in FAILED_CHECKS for one in completions for notice in one.notices)
    is_late = job.epoch > FIRST_EPOCH and any(one.finished_again for one in completions)
    rows = work.db.execute(tasks.TASKS["finished_again"], (job.id,)) if differs or is_late else ()
    numbers = (*(no for (no,) in rows), *(_kept_tasks(work, job) if differs else ()))
    if differs and job.check_plan and not numbers and job.epoch == FIRST_EPOCH:
        job.epoch += 1
        work.mark_changed(job)
    return numbers


def _kept_tasks(work: UnitOfWork, job: JobRow) -> tuple[int, ...]:
    return tuple(no for (no,) in work.db.execute(tasks.TASKS["kept"], (job.id,)))

"""Completes tasks, and requeues a job's reused pictures if a check has found one to be wrong.

Reused pictures are copies of identical ("held") frames, frames kept from an earlier version, and
frames rendered from a kept scene. The decision that reveals a wrong picture also requeues them, so
no job is ever completed with one. Likewise, a job's last frame requeues the frames of kept scenes
that no check has confirmed, as their Blender has ended or got no further task.
"""

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.holds import HoldFinding
from flamenco_p2p.rules.frames.holds import first_epoch
from flamenco_p2p.store.apply import kept, requeueing, tasks
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.rows import JobRow


def complete(work: UnitOfWork, decision: jd.CompleteTask | jd.CompleteWithResults) -> None:
    try:
        if isinstance(decision, jd.CompleteTask):
            tasks.complete_task(work, decision)
        else:
            tasks.complete_with_results(work, decision)
    # Even a refused decision may have completed the other tasks of its batch, and found a wrong
    # copy.
    except Conflict:
        _requeue_wrong_copies(work, decision)
        raise
    _requeue_wrong_copies(work, decision)


def _requeue_wrong_copies(
    work: UnitOfWork, decision: jd.CompleteTask | jd.CompleteWithResults
) -> None:
    job = work.job(decision.job)
    why = "Rendered, as a frame that seemed unchanged had another picture"
    _requeue(work, job, kept.disproved(work, job, decision), why)
    if job.hold_finding is HoldFinding.DIFFERS:
        values = job.id, first_epoch(job.requeued, job.restarted)
        rows = work.db.execute(tasks.TASKS["may_have_shortcuts"], values)
        why = "Rendered again, as a check has found a difference"
        _requeue(work, job, tuple(no for (no,) in rows), why)
    if 0 < job.n_frames <= job.frames_done:
        values = job.id, first_epoch(job.requeued, job.restarted)
        rows = work.db.execute(tasks.TASKS["unchecked"], values)
        why = "Rendered again, as its kept scene was not checked"
        _requeue(work, job, tuple(no for (no,) in rows), why)


def _requeue(work: UnitOfWork, job: JobRow, numbers: tuple[int, ...], why: str) -> None:
    if numbers:
        job.epoch += 1
        again = jd.RequeueTasks(job=job.id, tasks=numbers, epoch=job.epoch, activity=why)
        requeueing.requeue_with_dependents(work, job, numbers, again)
        work.begin_round(job)
        work.mark_changed(job, refresh_tasks=True)

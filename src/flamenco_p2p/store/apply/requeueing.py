"""How requeueing tasks, or adding tasks to a job, changes the tables."""

from collections.abc import Iterable

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause, worded
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER, TaskKey
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus, TaskState
from flamenco_p2p.farm.tasks import PackedTask, unpack_tasks
from flamenco_p2p.rules.jobs.approval import PAUSE
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.store import schema
from flamenco_p2p.store.apply.jobs import insert_tasks
from flamenco_p2p.store.apply.tasks import (
    begin_attempt,
    complete_task,
    insert_results,
    require_copied_files,
    set_block,
)
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.rows import JobRow, TaskRow

TASKS = queries("tasks")


def choose_blender(work: UnitOfWork, decision: jd.ChooseBlender) -> None:
    job, chosen = work.job(decision.job), decision.blender
    if (
        job.blender is None
        or job.status in ENDED_STATUSES
        or chosen.epoch < job.requeued
        or (job.chosen_blender is not None and job.chosen_blender.epoch >= chosen.epoch)
    ):
        raise Conflict("The job has changed meanwhile.")
    if decision.why_again:
        _refuse_used_epoch(job, chosen.epoch)
        work.end_leases_of(job, decision.why_again)
        _rerun_all(work, job, chosen.epoch, decision.why_again)
        job.requeued = chosen.epoch
        job.set_activity(decision.why_again)
        work.begin_round(job)
    job.epoch = max(job.epoch, chosen.epoch)
    job.chosen_blender = chosen
    work.mark_changed(job, refresh_tasks=True)


def requeue_job(work: UnitOfWork, decision: jd.RequeueJob) -> None:
    job = work.job(decision.job)
    if decision.epoch <= job.requeued:
        return
    _refuse_used_epoch(job, decision.epoch)
    if job.status is JobStatus.COMPLETED:
        _rerun_all(work, job, decision.epoch, decision.activity)
    else:
        for (no,) in work.db.execute(TASKS["in_trouble"], (job.id,)).fetchall():
            task = work.task(TaskKey(job.id, no))
            _reset_task(work, task, decision.epoch)
            task.set_activity(decision.activity)
            work.save_task(task)
    job.epoch = job.requeued = decision.epoch
    work.begin_round(job)
    job.set(work.stamp, desired=DesiredState.ACTIVE)
    job.set_activity(decision.activity, Cause.RESUMED)
    work.mark_changed(job, refresh_tasks=True)


def _rerun_all(work: UnitOfWork, job: JobRow, epoch: int, activity: str) -> None:
    values = work.mod, epoch, activity, work.now_ms, job.id, work.place_ms
    work.db.execute(TASKS["rerun_all"], values)
    work.db.execute(TASKS["end_repeated_test"], (job.id,))
    (job.n_ready,) = work.db.execute(TASKS["count_ready"], (job.id,)).fetchone()
    job.n_active = job.n_done = job.n_failed = job.n_canceled = job.steps_done = 0
    job.frames_done = job.frames_failed = 0
    job.rerun_ms = max(job.rerun_ms, work.now_ms)


def _reset_task(work: UnitOfWork, task: TaskRow, epoch: int) -> None:
    task.begin_round(work.place_ms)
    task.epoch, task.state, task.done = epoch, TaskState.WAITING, None
    task.lost = task.failed_at = 0


def _refuse_used_epoch(job: JobRow, epoch: int) -> None:
    """Raise `Conflict` if another requeue has begun this epoch; its results would be lost."""
    if epoch <= job.epoch:
        raise Conflict("The job has been requeued meanwhile.", remedy="Look again, then retry.")


def _refuse_canceled(job: JobRow) -> None:
    # A job also counts as canceled if people have only canceled each of its tasks. Such tasks may
    # be requeued.
    wanted = job.desired is not DesiredState.CANCELED and not job.deleted
    if job.status is JobStatus.CANCELED and not wanted:
        raise Conflict(
            "The job is canceled, so its tasks would not run.",
            remedy="Requeue the job: finished tasks are kept.",
        )


def requeue_tasks(work: UnitOfWork, decision: jd.RequeueTasks) -> None:
    job = work.job(decision.job)
    _refuse_used_epoch(job, decision.epoch)
    _refuse_canceled(job)
    tasks = [work.task(TaskKey(job.id, no)) for no in sorted(set(decision.tasks))]
    _confirm(work, job, decision)
    is_queued = job.status not in ENDED_STATUSES and all(task.is_untried() for task in tasks)
    if decision.confirms and is_queued:
        # Another part of a split farm may have ended these tasks, and this request must overrule
        # that.
        for task in tasks:
            task.begin_round(work.place_ms)
            task.save(work.db, work.mod)
        job.since = max(job.since, work.place_ms)
        work.record_unchanged(job)
        return
    done_again = requeue_with_dependents(work, job, decision.tasks, decision)
    job.epoch = decision.epoch
    work.begin_round(job)
    work.mark_changed(job, refresh_tasks=done_again > 1)


def restart_frames(work: UnitOfWork, decision: jd.RestartFrames) -> None:
    job = work.job(decision.job)
    if job.status in ENDED_STATUSES:
        raise Conflict("The job has just ended.", remedy="Look at it again.")
    rows = work.db.execute(queries("deadlines")["restarted_frames"], (job.id,))
    frames = tuple(no for (no,) in rows)
    work.note_overrides(job, decision.overrides)
    job.set(work.stamp, overrides=decision.overrides, outlook=decision.outlook)
    job.set_activity(decision.activity)
    again = jd.RequeueTasks(job=job.id, tasks=frames, epoch=job.epoch + 1, activity=job.activity)
    job.restarted = again.epoch
    requeue_tasks(work, again)


def _confirm(work: UnitOfWork, job: JobRow, decision: jd.RequeueTasks | jd.ExtendJob) -> None:
    """Record that a person has asked for frames, to overrule an earlier cancellation in a merge."""
    if decision.by_itself:
        return
    # A completed job may still be marked as paused, and that would stop the new tasks.
    if job.status is JobStatus.COMPLETED:
        job.set(work.stamp, desired=DesiredState.ACTIVE)
    else:
        job.set(work.stamp, confirmed=job.desired)


def requeue_with_dependents(
    work: UnitOfWork, job: JobRow, numbers: Iterable[int], decision: jd.RequeueTasks | jd.ExtendJob
) -> int:
    """Requeue tasks, and the tasks that have used their results; return how many were requeued."""
    activity = worded(decision.activity, decision.cause)
    seen: set[int] = set()
    pending = sorted(numbers, reverse=True)
    while pending:
        no = pending.pop()
        if no in seen:
            continue
        seen.add(no)
        task = work.task(TaskKey(job.id, no))
        was_done = task.state is TaskState.DONE
        if task.attempt is not None:
            work.end_lease(task, AttemptOutcome.CANCELED, activity)
        _reset_task(work, task, decision.epoch)
        task.revision = _next_revision(work, task.type, task.revision)
        task.set_activity(activity, decision.cause)
        work.save_task(task)
        if was_done:
            pending.extend(work.hold_dependents(task))
    return len(seen)


def _next_revision(work: UnitOfWork, task_type: str, revision: int = 0) -> int:
    """Return a requeued or added task's new revision, which shows that older results are outdated.

    It is a time and not a counter, since two parts of a split farm must not reach the same number.
    """
    # A task that only pauses the job has no results that could be outdated.
    if task_type == PAUSE:
        return revision
    return max(revision + 1, work.place_ms)


def extend_job(work: UnitOfWork, decision: jd.ExtendJob) -> None:
    """Add tasks to a job, and requeue the tasks that must run again.

    A task that exists already, as after a repeated request, is not added twice.
    """
    job = work.job(decision.job)
    _refuse_used_epoch(job, decision.epoch)
    _refuse_canceled(job)
    if job.delete_requested_ms is not None:
        raise Conflict("The job is being deleted.", remedy="Submit it again.")
    tasks, dependencies = unpack_tasks(decision.payload)
    waiting = [
        (no, [before for first, last in ranges for before in range(first, last + 1)])
        for no, ranges in dependencies
    ]
    new = _new_tasks(work, job, tasks)
    named = {*decision.again, *(one for no, before in waiting for one in (no, *before))}
    for no in named - new.keys():
        work.task(TaskKey(job.id, no))  # This raises `Unknown` if the task does not exist.
    _confirm(work, job, decision)
    insert_tasks(work, job, [(task, 0) for task in new.values()], decision.epoch)
    for task in new.values():
        if revision := _next_revision(work, task.type):
            work.update(schema.Tasks, job_id=job.id, no=task.no, revision=revision)
    later = {no for no, predecessors in waiting if _add_dependencies(work, job, no, predecessors)}
    requeue_with_dependents(work, job, {*decision.again, *later} - new.keys(), decision)
    for no in new:
        task_row = work.task(TaskKey(job.id, no))
        if task_row.tally_key() == "ready":
            work.announce_ready(task_row)
    job.epoch = decision.epoch
    work.begin_round(job)
    job.set_activity(worded(decision.activity, decision.cause), decision.cause)
    work.mark_changed(job, refresh_tasks=True)


def _new_tasks(work: UnitOfWork, job: JobRow, tasks: list[PackedTask]) -> dict[int, PackedTask]:
    new = {}
    for task in tasks:
        no, name = task.no, task.name
        existing = work.db.execute(TASKS["name_and_state"], (job.id, no)).fetchone()
        if not 0 < no <= MAX_TASK_NUMBER or (existing is not None and existing[0] != name):
            raise Conflict(f"The number {no} is another task's.", remedy="Ask once more.")
        if existing is None:
            new[no] = task
    return new


def _add_dependencies(work: UnitOfWork, job: JobRow, no: int, predecessors: list[int]) -> bool:
    """Add dependencies to a task; return whether one of them is new."""
    task = work.task(TaskKey(job.id, no))
    new_count = 0
    for before in predecessors:
        if work.insert(schema.Dependencies, "IGNORE", job_id=job.id, before_no=before, task_no=no):
            (_, state) = work.db.execute(TASKS["name_and_state"], (job.id, before)).fetchone()
            task.before += 1
            task.unmet += state != TaskState.DONE
            new_count += 1
    work.write_task(task)
    return new_count > 0


def use_second_attempt(work: UnitOfWork, decision: jd.UseSecondAttempt) -> None:
    """Complete a task with the result of a second attempt, in place of the first attempt's.

    The decision is refused if the task was requeued meanwhile, or if the task or the worker does
    not exist.
    """
    key = TaskKey(decision.job, decision.task)
    task = work.task(key)
    if work.db.execute(TASKS["attempt"], (*key, decision.attempt)).fetchone() is not None:
        return  # An earlier copy of this decision has already stored the attempt.
    require_copied_files(task.job)
    work.worker(decision.worker)
    why = worded(decision.why, decision.notice)
    if task.state is TaskState.DONE:
        again = jd.RequeueTasks(
            job=key.job, tasks=(key.no,), epoch=decision.epoch, activity=why, by_itself=True
        )
        requeue_tasks(work, again)
    elif task.state is not TaskState.WAITING or task.epoch != decision.epoch:
        raise Conflict("The task was requeued or ended meanwhile.")
    elif task.attempt is not None:
        work.end_lease(task, AttemptOutcome.CANCELED, why, decision.heard_ms, decision.notice)
        work.save_task(task)
    begin_attempt(work, work.task(key), decision.attempt, decision.worker, decision.started_ms)
    insert_results(work, task, decision.attempt, decision.files)
    completion = jd.CompleteTask(
        job=key.job, task=key.no, worker=decision.worker, attempt=decision.attempt,
        activity=decision.activity, completion=decision.completion,
    )  # fmt: skip
    complete_task(work, completion)
    if decision.blocked is not None:
        set_block(work, task.job, decision.blocked, task.type, blocked=True)


def requeue_lost_results(work: UnitOfWork, decision: jd.RequeueLostResults) -> None:
    """Requeue tasks whose result files no node has any more.

    Tasks that have already used the results are not requeued. The field `lost` allows the results
    to be restored if they reappear before the task runs again.
    """
    job = work.job(decision.job)
    if decision.epoch <= job.epoch:
        raise Conflict("The job has been requeued meanwhile.")
    for no, epoch in decision.tasks:
        task = job.task(work.db, no)
        if task is None or task.state is not TaskState.DONE or task.epoch != epoch:
            continue
        _reset_task(work, task, decision.epoch)
        task.lost = epoch
        task.set_activity(decision.activity)
        work.save_task(task)
        work.hold_dependents(task)
    job.epoch = decision.epoch
    work.begin_round(job)
    job.set_activity(decision.activity)
    work.mark_changed(job)

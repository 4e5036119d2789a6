"""How decisions about single tasks change the tables.

The manager may have chosen from an outdated view, so every node checks the choice again here.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import UNSET, json

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.devices import CPU_ALLOWED
from flamenco_p2p.farm.errors import Conflict, Refused
from flamenco_p2p.farm.events import FileLocationChanged, ResultsUndelivered, TaskLeaseChanged
from flamenco_p2p.farm.files import JOB_INPUTS, FileLocation, OutputFile, ReplicaState, TaskResult
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, AttemptId, JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment, Tally
from flamenco_p2p.farm.levels import DEVICE_NEEDS, SEVERAL_TASKS
from flamenco_p2p.farm.statuses import AttemptOutcome, TaskState, WorkerStatus
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.rules.jobs.status import SCHEDULABLE, too_many_failed
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.rows import JobRow, TaskRow, WorkerRow

FILES = queries("files")
JOBS = queries("jobs")
TASKS = queries("tasks")

FINAL_STATES = {
    AttemptOutcome.CANCELED: TaskState.CANCELED,
    AttemptOutcome.FAILED: TaskState.FAILED,
    AttemptOutcome.COMPLETED: TaskState.DONE,
}


def assign_task(work: UnitOfWork, decision: jd.AssignTask) -> Assignment:
    """Assign a task to a worker. Raises `Conflict` if that is no longer possible."""
    worker = work.worker(decision.worker)
    task = work.task(TaskKey(decision.job, decision.task))
    job = task.job
    may_repeat = decision.again and work.fair_failures
    if task.attempt == decision.attempt and task.worker == decision.worker:
        return _assignment(work, task)
    held = work.db.execute(TASKS["held_by_worker"], (worker.id,)).fetchall()
    if (
        worker.status is not WorkerStatus.AWAKE
        or worker.open_request(last_write_wins=work.last_write_wins) is not None
        or job.status not in SCHEDULABLE
        or job.delete_requested_ms is not None
        or task.tally_key() != "ready"
        or (task.failed_at and not may_repeat and _has_failed(work, task, worker.id))
        or _is_blocked(work, task, worker.id)
        or len(held) >= (decision.at_once if work.level >= SEVERAL_TASKS else 1)
        or work.db.execute(TASKS["attempt"], (job.id, task.no, decision.attempt)).fetchone()
    ):
        raise Conflict("The task cannot be given to this worker any more.")
    # After a merge of two branches of history, attempts may be open that hold no task.
    ended_now = (work.mod, work.now_ms, AttemptOutcome.HANDED_BACK, job.id, task.no, None, "")
    work.db.execute(TASKS["end_attempts"], ended_now)
    if not held:
        work.db.execute(TASKS["end_attempts_of_worker"], (work.mod, work.now_ms, worker.id))
    task.worker, task.attempt = worker.id, decision.attempt
    task.touched_ms = work.now_ms
    work.db.execute(
        TASKS["insert_attempt"],
        (job.id, task.no, decision.attempt, work.mod, task.epoch, worker.id, work.now_ms),
    )
    job.started = max(job.started, job.requeued)
    work.save_task(task)
    work.emit(
        TaskLeaseChanged(
            worker=worker.id, task=task.key, attempt=decision.attempt, name=task.name,
            steps_total=task.steps,
        )
    )  # fmt: skip
    return _assignment(work, task)


def newest_assignment(work: UnitOfWork, worker: WorkerId) -> Assignment | None:
    """Return a worker's newest assignment as it was first given to it; None if it has no task."""
    work.read_level()  # no decision has begun
    held = work.db.execute(TASKS["held_by_worker"], (worker,)).fetchall()
    tasks = [work.task(TaskKey(*key)) for key in held]
    newest = max(tasks, key=lambda task: (task.touched_ms, task.attempt), default=None)
    return None if newest is None else _assignment(work, newest)


def _has_failed(work: UnitOfWork, task: TaskRow, worker: WorkerId) -> bool:
    cursor = work.db.execute(TASKS["has_failed"], (task.job.id, task.no, worker, task.epoch))
    return cursor.fetchone() is not None


def _is_blocked(work: UnitOfWork, task: TaskRow, worker: WorkerId) -> bool:
    cursor = work.db.execute(
        JOBS["is_blocked"], (task.job.id, worker, task.type, task.job.requeued)
    )
    return cursor.fetchone() is not None


def _assignment(work: UnitOfWork, task: TaskRow) -> Assignment:
    job = task.job
    (commands,) = work.db.execute(TASKS["commands"], (job.id, task.no)).fetchone()
    stale = ()
    if task.epoch > 1 and job.spec.checkout is None:
        outputs = work.db.execute(TASKS["outputs"], (job.id, task.no)).fetchall()
        stale = tuple(path for path, epoch in outputs if epoch < task.epoch)
    renders = task.type == BLENDER_TASK_TYPE
    blender = job.spec.blender_of_frames if renders else job.spec.blender
    assert task.attempt is not None  # noqa: S101 -- the caller has just assigned it
    return Assignment(
        task=task.key, attempt=task.attempt, epoch=task.epoch, name=task.name, type=task.type,
        priority=task.priority, steps_total=task.steps, commands=commands,
        job_priority=job.priority, job_type=job.spec.type, blender=blender,
        device=job.spec.device_of_frames if work.level >= DEVICE_NEEDS else CPU_ALLOWED,
        overrides=job.overrides,
        outputs_stale=stale,
        from_scratch=task.no >= FIRST_ADDED_TASK and job.spec.checkout is None,
        checkout=job.spec.checkout,
    )  # fmt: skip


def _attempt_of(
    work: UnitOfWork, task: TaskRow, worker: WorkerId, attempt: AttemptId | None
) -> tuple[AttemptId, int]:
    """Return the attempt that a report is about, and its epoch. Raises `Conflict`."""
    if attempt is None:
        cursor = work.db.execute(TASKS["last_attempt_of_worker"], (task.job.id, task.no, worker))
        if (row := cursor.fetchone()) is not None:
            return AttemptId(row[0]), row[1]
    else:
        cursor = work.db.execute(TASKS["attempt"], (task.job.id, task.no, attempt))
        if (row := cursor.fetchone()) is not None and row[1] == worker:
            return attempt, row[0]
    raise Conflict("This task was never given to this worker.")


def complete_task(work: UnitOfWork, decision: jd.CompleteTask) -> None:
    """Complete a task, whichever worker reports it, if the result is of the present epoch."""
    task = work.task(TaskKey(decision.job, decision.task))
    attempt, epoch = _attempt_of(work, task, decision.worker, decision.attempt)
    if epoch != task.epoch:
        raise Conflict("The task was requeued meanwhile; this result is of an earlier round.")
    if task.state is TaskState.DONE:
        return
    complete_attempt(work, task, decision.worker, attempt, decision, work.now_ms)
    work.db.executemany(
        TASKS["insert_output"],
        [(task.job.id, task.no, path, work.mod, epoch, attempt) for path in decision.outputs],
    )


def complete_attempt(
    work: UnitOfWork,
    task: TaskRow,
    worker: WorkerId,
    attempt: AttemptId,
    report: jd.CompleteTask | jd.CompleteWithResults | TaskResult,
    ended_ms: int,
) -> None:
    """Complete a task with an attempt of its present epoch, whoever has it now."""
    is_stored = work.fair_failures and report.completion is not UNSET
    completion = json.encode(report.completion).decode() if is_stored else ""
    ending = (work.mod, ended_ms, report.activity, completion)
    work.db.execute(TASKS["complete_attempt"], (*ending, *task.key, attempt))
    work.end_lease(task, AttemptOutcome.CANCELED, "Another worker had finished it")
    task.worker, task.touched_ms = worker, ended_ms
    _mark_done(work, task, report.activity, worker)
    record_new_results(work, task, worker)


def _mark_done(work: UnitOfWork, task: TaskRow, activity: str, worker: bytes) -> None:
    task.state = TaskState.DONE
    task.done = work.hlc.to_bytes(8, "big") + worker
    task.activity = activity
    work.save_task(task)
    work.release_dependents(task)


def fail_task(work: UnitOfWork, decision: jd.FailTask) -> None:
    """Record a failure, and carry out what the manager decided to do about it."""
    task = work.task(TaskKey(decision.job, decision.task))
    attempt, epoch = _attempt_of(work, task, decision.worker, decision.attempt)
    if task.attempt != attempt or epoch != task.epoch:
        raise Conflict("The task is not this worker's any more.")
    job = task.job
    outcome = AttemptOutcome.TIMED_OUT if decision.timed_out else AttemptOutcome.FAILED
    work.end_lease(task, outcome, decision.activity)
    work.db.execute(
        TASKS["insert_failure"],
        (job.id, task.no, decision.worker, work.mod, epoch, task.type),
    )
    (task.failed_at,) = work.db.execute(
        TASKS["count_failures"], (job.id, task.no, epoch)
    ).fetchone()
    task.activity = decision.activity
    if decision.hard:
        task.state = TaskState.FAILED
    work.save_task(task)
    if decision.block:
        work.db.execute(
            JOBS["insert_block"],
            (job.id, decision.worker, decision.task_type, work.mod, job.epoch, True, work.stamp),
        )
    if decision.retry:
        job.epoch = max(job.epoch, decision.epoch)
    for no in decision.retry:
        retried = work.task(TaskKey(job.id, no))
        by_hand = retried.stopped > retried.since
        if retried.state is TaskState.FAILED and retried.epoch < decision.epoch and not by_hand:
            retried.state, retried.epoch, retried.failed_at = TaskState.WAITING, decision.epoch, 0
            work.save_task(retried)
    if decision.fail_job:
        work.mark_failed(job)
        job.activity = decision.fail_job
        work.mark_changed(job, refresh_tasks=True)
    _fail_job_with_too_many_failures(work, job)


def _fail_job_with_too_many_failures(work: UnitOfWork, job: JobRow) -> None:
    """Fail a job as older members do."""
    if work.fair_failures:
        return
    if job.given_up < job.since and too_many_failed(Tally(**job.tally)):
        work.mark_failed(job)
        job.activity = f"{job.tally['failed']} of {job.tally['total']} tasks have failed"


def settle_task(work: UnitOfWork, decision: jd.SetTaskOutcome) -> None:
    """End a task on a person's request."""
    task = work.task(TaskKey(decision.job, decision.task))
    if decision.epoch != task.epoch:
        raise Conflict("The task was requeued meanwhile.", remedy="Look again, then retry.")
    if (state := FINAL_STATES.get(decision.outcome)) is None:
        raise Refused(f"A task cannot be set to “{decision.outcome}”.")
    if task.state > state or (task.state is state and not work.last_write_wins):
        raise Conflict(
            f"The task is {task.last_status} already.", remedy="Requeue it first to change that."
        )
    is_change = task.state is not state
    if state is not TaskState.DONE:
        work.stop(task, state)
    elif work.last_write_wins:
        task.begin_round(work.place_ms)  # another branch may have requeued it before
    if not is_change:
        task.save(work.db, work.mod)
        work.record_unchanged(task.job)
        return
    work.end_lease(task, AttemptOutcome.CANCELED, decision.activity)
    if state is TaskState.DONE:
        _mark_done(work, task, decision.activity, b"")
        return
    task.state, task.activity = state, decision.activity
    work.save_task(task)
    if state is TaskState.FAILED:
        _fail_job_with_too_many_failures(work, task.job)


def cancel_tasks(work: UnitOfWork, decision: jd.CancelTasks) -> None:
    """Cancel those of the tasks that have not ended."""
    tasks = [work.task(TaskKey(decision.job, no)) for no in sorted(set(decision.tasks))]
    has_more = any(task.state is TaskState.WAITING for task in tasks)
    work.has_effect = has_more or not work.last_write_wins
    for task in tasks:
        if task.state is TaskState.WAITING:
            work.end_lease(task, AttemptOutcome.CANCELED, decision.activity)
            task.state, task.activity = TaskState.CANCELED, decision.activity
            work.stop(task, task.state)
            work.save_task(task)
        elif task.state is TaskState.CANCELED and work.last_write_wins:
            work.stop(task, task.state)
            task.save(work.db, work.mod)
    if tasks and not work.has_effect:
        work.record_unchanged(tasks[0].job)


def hand_back_tasks(work: UnitOfWork, decision: jd.HandBackTasks) -> None:
    """Queue a worker's tasks again, without counting a failure."""
    return_tasks(work, decision.worker, decision.activity, decision.attempt)


def return_tasks(
    work: UnitOfWork, worker: WorkerId, activity: str, attempt: AttemptId | None = None
) -> None:
    """Take its tasks from a worker, or only the one that it has in this attempt."""
    for job_id, no in work.db.execute(TASKS["held_by_worker"], (worker,)).fetchall():
        task = work.task(TaskKey(job_id, no))
        if attempt not in (None, task.attempt):
            continue
        work.end_lease(task, AttemptOutcome.HANDED_BACK, activity)
        task.activity = activity
        work.save_task(task)
    if attempt is None:
        work.db.execute(TASKS["end_attempts_of_worker"], (work.mod, work.now_ms, worker))


# --- How a task is completed together with its results, and with the other tasks of its batch.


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


def record_new_results(work: UnitOfWork, task: TaskRow, worker: WorkerId) -> None:
    """Record that the node of the worker that finished a task has its results."""
    if task.job.spec.checkout is None:
        return
    known = WorkerRow.load(work.db, worker)
    if known is not None and known.node is not None:
        record_result_location(work, task, known.node, ReplicaState.HELD)
    update_undelivered(work, task)


def record_result_location(
    work: UnitOfWork, task: TaskRow, node: NodeId, how: ReplicaState
) -> None:
    """Record what a node has of a task's present results."""
    row = (task.job.id, task.no, node, work.mod, task.epoch, how, work.stamp)
    work.db.execute(FILES["hold"], row)


def update_undelivered(work: UnitOfWork, task: TaskRow) -> None:
    """Update whether a task has undelivered results; if so, emit an event."""
    work.db.execute(FILES["derive_away"], task.key)
    (is_undelivered,) = work.db.execute(FILES["is_away"], task.key).fetchone()
    checkout = task.job.spec.checkout
    if is_undelivered and checkout is not None:
        work.emit(ResultsUndelivered(task=task.key, checkout=checkout))


def record_results(work: UnitOfWork, decision: jd.RecordResults) -> None:
    """Record what an attempt has made; it counts if the attempt completes the task."""
    task = work.task(TaskKey(decision.job, decision.task))
    row = work.db.execute(TASKS["attempt"], (*task.key, decision.attempt)).fetchone()
    if row is None or row[1] != decision.worker:
        raise Conflict("This task was never given to this worker.")
    if task.job.spec.checkout is None:
        raise Refused("The files of this job do not travel; its paths are real ones.")
    insert_results(work, task, decision.attempt, decision.files)


def insert_results(
    work: UnitOfWork, task: TaskRow, attempt: AttemptId, files: Sequence[OutputFile]
) -> None:
    """Record files of an attempt that exists."""
    rows = [(*task.key, attempt, file.path, work.mod, file.sha, file.size) for file in files]
    work.db.executemany(FILES["insert_result"], rows)


def hold_files(work: UnitOfWork, decision: jd.UpdateFileLocations) -> None:
    """Record what a node has; ignore deleted jobs and earlier epochs."""
    for location in decision.held:
        if (job := work.find_job(location.job)) is None:
            continue
        if location.task == JOB_INPUTS:
            record_input_location(work, job.id, decision.node, location.how)
        elif (task := TaskRow.load(work.db, job, location.task)) is not None:
            _record_result_location(work, decision.node, task, location)


def record_input_location(work: UnitOfWork, job: JobId, node: NodeId, how: ReplicaState) -> None:
    """Record what a node has of the files that a job brings along."""
    work.db.execute(FILES["hold"], (job, JOB_INPUTS, node, work.mod, 0, how, work.stamp))
    work.emit(FileLocationChanged(job=job, node=node, how=how))


def _record_result_location(
    work: UnitOfWork, node: NodeId, task: TaskRow, location: FileLocation
) -> None:
    if task.state is not TaskState.DONE or task.epoch != location.epoch:
        return
    before = work.db.execute(FILES["holding"], (*task.key, node)).fetchone()
    if before == (task.epoch, ReplicaState.DELIVERED):
        return  # delivered files stay delivered, even if the node deletes its copy
    record_result_location(work, task, node, location.how)
    if location.how is ReplicaState.DELIVERED:
        update_undelivered(work, task)


def lose_results(work: UnitOfWork, decision: jd.RequeueLostResults) -> None:
    """Requeue tasks whose results no node has any more.

    Tasks that used them stay as they are. `lost` records which results these were, so that they can
    be restored if they reappear first.
    """
    job = work.job(decision.job)
    if decision.epoch <= job.epoch:
        raise Conflict("The job has been requeued meanwhile.")
    for no, epoch in decision.tasks:
        task = TaskRow.load(work.db, job, no)
        if task is None or task.state is not TaskState.DONE or task.epoch != epoch:
            continue
        task.state, task.done, task.lost = TaskState.WAITING, None, task.epoch
        task.begin_round(work.time_or_epoch(decision.epoch))
        task.epoch = decision.epoch
        task.failed_at, task.activity = 0, decision.activity
        work.save_task(task)
        work.hold_dependents(task)
    job.epoch = decision.epoch
    work.begin_round(job)
    job.activity = decision.activity
    work.mark_changed(job)


def reclaim_results(work: UnitOfWork, decision: jd.RestoreLostResults) -> None:
    """Restore lost results that have reappeared, unless a worker is making them again."""
    task = work.task(TaskKey(decision.job, decision.task))
    attempt = work.db.execute(FILES["attempt_to_reclaim"], (*task.key, decision.attempt)).fetchone()
    if (
        attempt is None
        or attempt[1] != task.lost
        or task.state is not TaskState.WAITING
        or task.attempt is not None
    ):
        raise Conflict("These results are not missed any more.")
    _, epoch, worker, started_ms = attempt
    again = (*task.key, decision.again)
    work.db.execute(TASKS["insert_attempt"], (*again, work.mod, task.epoch, worker, started_ms))
    work.db.execute(
        TASKS["complete_attempt"], (work.mod, work.now_ms, decision.activity, "", *again)
    )
    work.db.execute(FILES["copy_results"], (*task.key, decision.attempt, decision.again, work.mod))
    moved = (work.mod, task.epoch, work.stamp, *task.key, epoch)
    work.db.execute(FILES["move_holdings"], moved)
    task.state, task.activity = TaskState.DONE, decision.activity
    task.done = work.hlc.to_bytes(8, "big") + worker
    if work.fair_failures:  # older members do not
        task.worker, task.touched_ms = worker, work.now_ms
    work.save_task(task)
    work.release_dependents(task)
    update_undelivered(work, task)

"""How decisions about tasks and their results change the tables.

The manager may have chosen from an outdated view, so every node checks the choice again here.
"""

from collections.abc import Sequence
from itertools import compress

from msgspec import structs

from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm import stamps
from flamenco_p2p.farm.activity import worded
from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.farm.events import FileLocationChanged, ResultsUndelivered
from flamenco_p2p.farm.files import JOB_INPUTS, FileLocation, OutputFile, ReplicaState, TaskResult
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, AttemptId, JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Assignment
from flamenco_p2p.farm.statuses import AttemptOutcome, TaskState, WorkerStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.verdicts import join_verdicts
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE, SLICES
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.store import schema
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.frames import input_pictures
from flamenco_p2p.store.rows import JobRow, TaskRow

FILES, TASKS = queries("files"), queries("tasks")

_LONGEST_S = 1e9  # Reported times are capped, since a worker may send any number.

FINAL_STATES = {
    AttemptOutcome.CANCELED: TaskState.CANCELED,
    AttemptOutcome.FAILED: TaskState.FAILED,
    AttemptOutcome.COMPLETED: TaskState.DONE,
}


def assign_task(work: UnitOfWork, decision: jd.AssignTask) -> Assignment:
    worker = work.worker(decision.worker)
    task = work.task(TaskKey(decision.job, decision.task))
    job = task.job
    if task.attempt == decision.attempt and task.worker == decision.worker:
        return _assignment(work, task)
    held = work.db.execute(TASKS["held_by_worker"], (worker.id,)).fetchall()
    attempt = (*task.key, decision.attempt)
    request = worker.open_request()
    if (
        worker.status is not WorkerStatus.AWAKE
        or (request is not None and not (decision.resumes and request.is_lazy))
        or not task.is_assignable(while_paused=decision.resumes)
        or (task.failed_at and not decision.again and task.was_failed_by(work.db, worker.id))
        or job.blocks(work.db, worker.id, task.type)
        or len(held) >= decision.at_once
        or (not decision.resumes and work.db.execute(TASKS["attempt"], attempt).fetchone())
    ):
        raise Conflict("The task cannot be given to this worker any more.")
    resumed_ms = _start_of_resumed(work, task, decision) if decision.resumes else 0
    # After the parts of a split farm have merged, the task may have open attempts although no
    # worker has it. They end now.
    ended_now = (work.mod, work.now_ms, AttemptOutcome.HANDED_BACK, *task.key, None, "")
    work.db.execute(TASKS["end_attempts"], ended_now)
    if not (held or decision.resumes):
        _end_stray_attempts(work, worker.id)
    task.worker, task.attempt = worker.id, decision.attempt
    task.touched_ms = work.now_ms
    if decision.resumes:
        # A merge with a part of the farm in which the attempt has ended may end it again; no other
        # change can be undone in that way. The frame is then rendered from the start.
        key = {"job_id": task.job_id, "task_no": task.no, "attempt_id": decision.attempt}
        work.update(schema.Attempts, ended_ms=None, outcome="", message="", cause=None, **key)
    else:
        begin_attempt(work, task, decision.attempt, worker.id, decision.started_ms or work.now_ms)
    job.started = max(job.started, job.requeued)
    if task.before >= SLICES:
        _note_if_undivided(work, job)
    work.save_task(task)
    work.emit(task.lease_event(worker.id, decision.attempt, resumed_ms))
    return _assignment(work, task)


def _note_if_undivided(work: UnitOfWork, job: JobRow) -> None:
    if job.type == IMAGE_JOB_TYPE:
        job.undivided |= not work.db.execute(FILES["has_ranges"], (job.id,)).fetchone()


def _start_of_resumed(work: UnitOfWork, task: TaskRow, decision: jd.AssignTask) -> int:
    """Return when an attempt that is to be resumed began.

    Raises `Conflict` if the task, its overrides or its inputs have changed since then.
    """
    facts = (decision.worker, task.epoch, task.job.overridden_ms, _input_revisions(work, task))
    found = work.db.execute(TASKS["resumable_attempt"], (*task.key, decision.attempt, *facts))
    if (row := found.fetchone()) is None:
        raise Conflict("The task has changed since this attempt began.")
    return int(row[0])


def _input_revisions(work: UnitOfWork, task: TaskRow) -> int:
    if task.before and task.job.epoch > FIRST_EPOCH:
        return int(work.db.execute(TASKS["input_revisions"], task.key).fetchone()[0])
    return 0


def begin_attempt(
    work: UnitOfWork, task: TaskRow, attempt: AttemptId, worker: WorkerId, started_ms: int
) -> None:
    is_video = task.role in (TaskRole.VIDEO, TaskRole.PREVIEW)
    work.insert(
        schema.Attempts, job_id=task.job_id, task_no=task.no, attempt_id=attempt, epoch=task.epoch,
        worker_id=worker, started_ms=started_ms, overridden_ms=task.job.overridden_ms,
        input_revisions=_input_revisions(work, task),
        input_pictures=input_pictures(work.db, task.key) if is_video and task.job.checkout else b"",
    )  # fmt: skip


def end_attempt(work: UnitOfWork, task: TaskRow, attempt: AttemptId, **ending: object) -> None:
    key = {"job_id": task.job_id, "task_no": task.no, "attempt_id": attempt}
    work.update(schema.Attempts, outcome="completed", cause=None, **key, **ending)


def set_block(
    work: UnitOfWork, job: JobRow, worker: WorkerId, task_type: str, *, blocked: bool
) -> None:
    work.insert(
        schema.Blocks, "REPLACE", job_id=job.id, worker_id=worker, task_type=task_type,
        epoch=job.epoch, blocked=blocked, stamp=work.stamp,
    )  # fmt: skip


def require_copied_files(job: JobRow) -> None:
    if job.checkout is None:
        raise Refused("The files of this job do not travel; its paths are real ones.")


def newest_assignment(work: UnitOfWork, worker: WorkerId) -> Assignment | None:
    """Return a worker's newest assignment as it was first given to it; None if it has no task."""
    held = work.db.execute(TASKS["held_by_worker"], (worker,)).fetchall()
    tasks = [work.task(TaskKey(*key)) for key in held]
    newest = max(tasks, key=lambda task: (task.touched_ms, task.attempt), default=None)
    return None if newest is None else _assignment(work, newest)


def _assignment(work: UnitOfWork, task: TaskRow) -> Assignment:
    job, spec = task.job, task.job.spec
    (commands,) = work.db.execute(TASKS["commands"], task.key).fetchone()
    stale = ()
    if task.epoch > FIRST_EPOCH and job.checkout is None:
        outputs = work.db.execute(TASKS["outputs"], task.key).fetchall()
        stale = tuple(path for path, epoch in outputs if epoch < task.epoch)
    # A requeued task of these jobs must not skip existing files. With a deadline, they may have
    # other samples; with kept frames, they may be copies from an earlier version.
    is_restarted = task.epoch > FIRST_EPOCH and (job.outlook is not None or bool(job.keeps))
    is_added = task.no >= FIRST_ADDED_TASK or task.role is TaskRole.PROBE
    renders = task.type == BLENDER_TASK_TYPE
    blender = spec.blender_of_frames if renders else spec.blender
    assert task.attempt is not None  # noqa: S101 -- the caller has just assigned it
    return Assignment(
        task=task.key, attempt=task.attempt, epoch=task.epoch, name=task.name, type=task.type,
        priority=task.priority, steps_total=task.steps, commands=commands,
        job_priority=job.priority, job_type=spec.type, blender=blender,
        role=task.role, frames=task.frames,
        device=spec.device_of_frames,
        overrides=job.overrides,
        outputs_stale=stale,
        from_scratch=(is_added or is_restarted) and job.checkout is None,
        checkout=job.checkout,
    )  # fmt: skip


def _attempt_of(
    work: UnitOfWork, task: TaskRow, worker: WorkerId, attempt: AttemptId | None
) -> tuple[AttemptId, int]:
    """Return the attempt that a report is about, and its epoch. Raises `Conflict`."""
    if attempt is None:
        cursor = work.db.execute(TASKS["last_attempt_of_worker"], (*task.key, worker))
        if (row := cursor.fetchone()) is not None:
            return AttemptId(row[0]), row[1]
    else:
        cursor = work.db.execute(TASKS["attempt"], (*task.key, attempt))
        if (row := cursor.fetchone()) is not None and row[1] == worker:
            return attempt, row[0]
    raise Conflict("This task was never given to this worker.")


def complete_task(work: UnitOfWork, decision: jd.CompleteTask) -> None:
    """Complete a task with a worker's result, even if another worker has the task by now.

    Raises `Conflict` if the task was requeued after the attempt began.
    """
    task = work.task(TaskKey(decision.job, decision.task))
    attempt, epoch = _attempt_of(work, task, decision.worker, decision.attempt)
    if epoch != task.epoch:
        raise Conflict("The task was requeued meanwhile; this result is of an earlier round.")
    if task.state is TaskState.DONE:
        return
    _complete_attempt(work, task, decision.worker, attempt, decision, work.now_ms)
    work.db.executemany(
        TASKS["insert_output"],
        [(*task.key, path, work.mod, epoch, attempt) for path in decision.outputs],
    )


def _complete_attempt(
    work: UnitOfWork,
    task: TaskRow,
    worker: WorkerId,
    attempt: AttemptId,
    report: jd.CompleteTask | jd.CompleteWithResults | TaskResult,
    ended_ms: int,
) -> None:
    """Complete a task with an attempt that is not outdated, and take it from any other worker."""
    completion = report.completion or Completion()
    if completion.undivided:
        _note_if_undivided(work, task.job)
    if holds := completion.holds:
        job = task.job
        job.hold_finding = max(job.hold_finding, holds.finding)
        job.held_frames = max(job.held_frames, holds.found)
    end_attempt(
        work, task, attempt, ended_ms=ended_ms, message=report.activity, completion=completion
    )
    work.end_lease(task, AttemptOutcome.CANCELED, "Another worker had finished it")
    task.worker, task.touched_ms = worker, ended_ms
    _mark_done(work, task, report.activity, worker)
    _record_new_results(work, task, worker)


def _mark_done(work: UnitOfWork, task: TaskRow, activity: str, worker: bytes) -> None:
    task.state = TaskState.DONE
    task.done = work.hlc.to_bytes(8, "big") + worker
    task.set_activity(activity)
    work.save_task(task)
    work.release_dependents(task)


def fail_task(work: UnitOfWork, decision: jd.FailTask) -> None:
    task = work.task(TaskKey(decision.job, decision.task))
    attempt, epoch = _attempt_of(work, task, decision.worker, decision.attempt)
    if task.attempt != attempt or epoch != task.epoch:
        raise Conflict("The task is not this worker's any more.")
    job = task.job
    outcome = AttemptOutcome.TIMED_OUT if decision.timed_out else AttemptOutcome.FAILED
    activity = worded(decision.activity, decision.notice)
    work.end_lease(task, outcome, activity, cause=decision.notice)
    work.db.execute(
        TASKS["insert_failure"], (*task.key, decision.worker, work.mod, epoch, task.type)
    )
    (task.failed_at,) = work.db.execute(TASKS["count_failures"], (*task.key, epoch)).fetchone()
    task.set_activity(activity)
    if decision.hard:
        task.state = TaskState.FAILED
    work.save_task(task)
    if decision.block:
        set_block(work, job, decision.worker, decision.task_type, blocked=True)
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
        job.set_activity(decision.fail_job, decision.cause, decision.notice)
        work.mark_changed(job, refresh_tasks=True)


def set_task_outcome(work: UnitOfWork, decision: jd.SetTaskOutcome) -> None:
    task = work.task(TaskKey(decision.job, decision.task))
    if decision.epoch != task.epoch:
        raise Conflict("The task was requeued meanwhile.", remedy="Look again, then retry.")
    if (state := FINAL_STATES.get(decision.outcome)) is None:
        raise Refused(f"A task cannot be set to “{decision.outcome}”.")
    if task.state > state:
        raise Conflict(
            f"The task is {task.last_status} already.", remedy="Requeue it first to change that."
        )
    is_change = task.state is not state
    if state is not TaskState.DONE:
        work.stop(task, state)
    else:
        # The completion must overrule an earlier requeue in another part of a split farm.
        task.begin_round(work.place_ms)
    if not is_change:
        task.save(work.db, work.mod)
        work.record_unchanged(task.job)
        return
    work.end_lease(task, AttemptOutcome.CANCELED, decision.activity)
    if state is TaskState.DONE:
        _mark_done(work, task, decision.activity, b"")
        return
    task.state = state
    task.set_activity(decision.activity)
    work.save_task(task)


def cancel_tasks(work: UnitOfWork, decision: jd.CancelTasks) -> None:
    tasks = [work.task(TaskKey(decision.job, no)) for no in sorted(set(decision.tasks))]
    work.has_effect = any(task.state is TaskState.WAITING for task in tasks)
    for task in tasks:
        if task.state is TaskState.WAITING:
            work.end_lease(task, AttemptOutcome.CANCELED, decision.activity)
            task.state = TaskState.CANCELED
            task.set_activity(decision.activity)
            work.stop(task, task.state)
            work.save_task(task)
        elif task.state is TaskState.CANCELED:
            work.stop(task, task.state)
            task.save(work.db, work.mod)
    if tasks and not work.has_effect:
        work.record_unchanged(tasks[0].job)


def hand_back_tasks(work: UnitOfWork, decision: jd.HandBackTasks) -> None:
    return_tasks(
        work,
        decision.worker,
        decision.activity,
        decision.attempt,
        decision.heard_ms,
        decision.notice,
    )
    if decision.attempt is not None:
        _end_stray_attempts(work, decision.worker, decision.attempt)


def _end_stray_attempts(work: UnitOfWork, worker: WorkerId, only: AttemptId | None = None) -> None:
    """End a worker's attempts that are open although it no longer has their tasks.

    Such attempts can remain after the parts of a split farm have merged.

    If the worker has restarted since an attempt began, its duration is unknown and counts as zero.
    """
    row = work.find_worker(worker)
    signed_on_ms = stamps.time_of(row.stamp) if row else 0
    values = work.mod, work.now_ms, worker, only, signed_on_ms
    work.db.execute(TASKS["end_attempts_of_worker"], values)


def prolong_attempt(work: UnitOfWork, decision: jd.ProlongAttempt) -> None:
    key = {"job_id": decision.job, "task_no": decision.task, "attempt_id": decision.attempt}
    values = work.mod, work.now_ms, decision.message, *key.values()
    if work.db.execute(TASKS["prolong_attempt"], values).rowcount:
        work.update(schema.Attempts, cause=None, **key)
    work.mark_dirty(work.job(decision.job))


def return_tasks(
    work: UnitOfWork, worker: WorkerId, activity: str, attempt: AttemptId | None = None,
    heard_ms: int = 0, cause: Notice | None = None,
) -> None:  # fmt: skip
    """Take a worker's tasks away and queue them again; with `attempt`, only that attempt's task.

    `heard_ms` is when the worker was last heard from, if the attempts should end then and not now.
    """
    activity = worded(activity, cause)
    for job_id, no in work.db.execute(TASKS["held_by_worker"], (worker,)).fetchall():
        task = work.task(TaskKey(job_id, no))
        if attempt not in (None, task.attempt):
            continue
        work.end_lease(task, AttemptOutcome.HANDED_BACK, activity, heard_ms, cause)
        task.set_activity(activity)
        work.save_task(task)
    if attempt is None:
        _end_stray_attempts(work, worker)


def complete_with_results(work: UnitOfWork, decision: jd.CompleteWithResults) -> None:
    """Complete a task, and the other tasks of its batch, with their result files.

    The time since the first task was assigned is divided among their attempts. If only the first
    task was requeued meanwhile, the others are completed although this raises `Conflict`.
    """
    first = work.task(TaskKey(decision.job, decision.task))
    row = work.db.execute(TASKS["attempt"], (*first.key, decision.attempt)).fetchone()
    was_given = bool(decision.reserved_epoch) if row is None else row[1] == decision.worker
    if not was_given:
        raise Conflict("This task was never given to this worker.")
    require_copied_files(first.job)
    if row is None:
        _complete_reserved(work, first, decision)
        return
    epoch, _, started_ms = row
    # The attempts of the batch's other tasks are created now, with the job's present overrides. If
    # they were rendered with other overrides, their results must be dropped.
    batch = () if _lacks_overrides(work, first, decision.attempt) else decision.batch
    # A dropped result may still have shown that frames which were copied as identical do differ.
    for dropped in decision.batch[len(batch) :]:
        if dropped.completion and (holds := dropped.completion.holds):
            first.job.hold_finding = max(first.job.hold_finding, holds.finding)
            work.mark_changed(first.job)
    others = [found for one in batch if (found := _still_wanted(work, first, one))]
    weights = _weights([decision, *(result for _, result in others)])
    total_ms, whole = max(0, work.now_ms - started_ms), max(1, sum(weights))
    durations = [total_ms * weight // whole for weight in weights[1:]]
    ended_ms = work.now_ms - sum(durations)
    insert_results(work, first, decision.attempt, decision.files)
    if epoch == first.epoch and first.state is not TaskState.DONE:
        _complete_attempt(work, first, decision.worker, decision.attempt, decision, ended_ms)
    for (task, result), duration_ms in zip(others, durations, strict=True):
        began_ms, ended_ms = ended_ms, ended_ms + duration_ms
        _complete_unassigned(work, task, decision.worker, result, began_ms, ended_ms)
    if epoch != first.epoch:
        raise Conflict("The task was requeued meanwhile; this result is of an earlier round.")


def _lacks_overrides(work: UnitOfWork, task: TaskRow, attempt: AttemptId) -> bool:
    (overridden_ms,) = work.db.execute(TASKS["overridden_ms"], (*task.key, attempt)).fetchone()
    return bool(overridden_ms != task.job.overridden_ms)


def _weights(results: Sequence[jd.CompleteWithResults | TaskResult]) -> list[int]:
    """Return the proportions in which the tasks of a batch share the batch's time."""
    times = [one.completion and one.completion.times for one in results]
    seconds = [min(sum(structs.astuple(one)), _LONGEST_S) if one else 0 for one in times]
    measured = [round(1000 * one) for one in seconds]
    rendered = [int(_is_rendered(one)) for one in results]
    if not all(compress(measured, rendered)):
        return rendered
    return [ms * counts for ms, counts in zip(measured, rendered, strict=True)]


def _is_rendered(result: jd.CompleteWithResults | TaskResult) -> bool:
    return not (result.completion and result.completion.holds and result.completion.holds.copied)


def _complete_reserved(work: UnitOfWork, first: TaskRow, decision: jd.CompleteWithResults) -> None:
    """Complete tasks that a worker has rendered in advance, before any of them was assigned.

    The farm does not know when they began, so their attempts take no time.
    """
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
    begin_attempt(work, task, result.attempt, worker, began_ms)
    insert_results(work, task, result.attempt, result.files)
    _complete_attempt(work, task, worker, result.attempt, result, ended_ms)


def _still_wanted(
    work: UnitOfWork, first: TaskRow, result: TaskResult
) -> tuple[TaskRow, TaskResult] | None:
    """Return a result with its task, or None if the task has ended or was requeued meanwhile."""
    task = first.job.task(work.db, result.task)
    if task is None or task.state is not TaskState.WAITING or task.epoch != result.epoch:
        return None
    is_known = work.db.execute(TASKS["attempt"], (*task.key, result.attempt)).fetchone()
    return None if is_known or task.before else (task, result)


def _record_new_results(work: UnitOfWork, task: TaskRow, worker: WorkerId) -> None:
    if task.job.checkout is None:
        return
    known = work.find_worker(worker)
    if known is not None and known.node is not None:
        locate(work, task.key, task.epoch, known.node, ReplicaState.HELD)
    update_undelivered(work, task)


def locate(work: UnitOfWork, task: TaskKey, epoch: int, node: NodeId, how: ReplicaState) -> None:
    work.insert(
        schema.FileLocations, "REPLACE", job_id=task.job, task_no=task.no, node_id=node,
        epoch=epoch, how=how, stamp=work.stamp,
    )  # fmt: skip


def update_undelivered(work: UnitOfWork, task: TaskRow) -> None:
    work.db.execute(FILES["derive_away"], task.key)
    (is_undelivered,) = work.db.execute(FILES["is_away"], task.key).fetchone()
    checkout = task.job.checkout
    if is_undelivered and checkout is not None:
        work.emit(ResultsUndelivered(task=task.key, checkout=checkout))


def judge_frames(work: UnitOfWork, decision: jd.JudgeFrames) -> None:
    task = work.task(TaskKey(decision.job, decision.task))
    task.verdicts = join_verdicts(task.verdicts, decision.verdicts)
    work.write_task(task)


def record_results(work: UnitOfWork, decision: jd.RecordResults) -> None:
    task = work.task(TaskKey(decision.job, decision.task))
    _attempt_of(work, task, decision.worker, decision.attempt)
    require_copied_files(task.job)
    insert_results(work, task, decision.attempt, decision.files)


def insert_results(
    work: UnitOfWork, task: TaskRow, attempt: AttemptId, files: Sequence[OutputFile]
) -> None:
    key = {"job_id": task.job_id, "task_no": task.no, "attempt_id": attempt}
    for file in files:
        work.insert(schema.Results, "IGNORE", path=file.path, sha=file.sha, size=file.size, **key)


def update_file_locations(work: UnitOfWork, decision: jd.UpdateFileLocations) -> None:
    """Record which files a node has. Reports on deleted jobs or earlier epochs are ignored."""
    for location in decision.held:
        if (job := work.find_job(location.job)) is None:
            continue
        if location.task == JOB_INPUTS:
            record_input_location(work, job.id, decision.node, location.how)
        elif (task := job.task(work.db, location.task)) is not None:
            _record_result_location(work, decision.node, task, location)


def record_input_location(work: UnitOfWork, job: JobId, node: NodeId, how: ReplicaState) -> None:
    locate(work, TaskKey(job, JOB_INPUTS), 0, node, how)
    work.emit(FileLocationChanged(job=job, node=node, how=how))


def _record_result_location(
    work: UnitOfWork, node: NodeId, task: TaskRow, location: FileLocation
) -> None:
    if task.state is not TaskState.DONE or task.epoch != location.epoch:
        return
    before = work.db.execute(FILES["holding"], (*task.key, node)).fetchone()
    if before == (task.epoch, ReplicaState.DELIVERED):
        return  # Delivered files stay delivered, even if the node deletes its copy.
    locate(work, task.key, task.epoch, node, location.how)
    if location.how is ReplicaState.DELIVERED:
        update_undelivered(work, task)


def restore_lost_results(work: UnitOfWork, decision: jd.RestoreLostResults) -> None:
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
    _, epoch, worker, started_ms, ended_ms = attempt
    begin_attempt(work, task, decision.again, worker, started_ms)
    end_attempt(work, task, decision.again, ended_ms=ended_ms, message=decision.activity)
    work.db.execute(FILES["copy_results"], (*task.key, decision.attempt, decision.again, work.mod))
    moved = (work.mod, task.epoch, work.stamp, *task.key, epoch)
    work.db.execute(FILES["move_holdings"], moved)
    task.worker, task.touched_ms = worker, work.now_ms
    _mark_done(work, task, decision.activity, worker)
    update_undelivered(work, task)

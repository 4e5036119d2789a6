"""How decisions about jobs change the tables."""

import re
from collections.abc import Iterable

from msgspec import structs

from flamenco_p2p.common.errors import Conflict, Unfitting
from flamenco_p2p.common.notices import said
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm import stamps
from flamenco_p2p.farm.activity import Cause, worded
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.events import JobRemoved
from flamenco_p2p.farm.files import ReplicaState
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.jobs import FIRST_EPOCH
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from flamenco_p2p.farm.tasks import PackedTask, unpack_tasks
from flamenco_p2p.rules.jobs.blender_needs import join_device_needs
from flamenco_p2p.rules.jobs.task_roles import derive_role
from flamenco_p2p.store import schema
from flamenco_p2p.store.apply import kept
from flamenco_p2p.store.apply.requests import follow_set
from flamenco_p2p.store.apply.tasks import record_input_location, set_block
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.apply.versions import number_versions, retire_number
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.fields import insert_sql, layout
from flamenco_p2p.store.rows import JobRow
from flamenco_p2p.store.schema import JOB_TABLES, MERGE_IN_PROGRESS

JOBS, TASKS = queries("jobs"), queries("tasks")

_SERIES = re.compile(r"[0-9]{1,4}\.[0-9]{1,4}")
_INSERTED = (
    "job_id", "task_no", "mod", "name", "type", "priority", "steps", "since", "epoch", "updated_ms",
    "before", "unmet", "ready", "role", "frames",
)  # fmt: skip


def begin_job(work: UnitOfWork, decision: jd.BeginJob) -> None:
    """Create the row of a job whose tasks will follow.

    Whatever has arrived of an earlier, incomplete submission is deleted first, because the job
    type's script may make other tasks when it runs again.
    """
    if work.db.execute(JOBS["is_removed"], (decision.job,)).fetchone() is not None:
        raise Conflict("This job was deleted.", remedy="Submit it as a new one.")
    if (job := work.find_job(decision.job)) is not None:
        if job.complete:
            return
        _refuse_during_merge(job)
        _drop_rows(work, decision.job)
    spec = structs.replace(decision.spec, device=_storable(decision.spec.device))
    registers = ("desired", "priority", "worker_tag", "overrides")
    created_ms = decision.created_ms or work.now_ms
    stamped = {f"{name}_stamp": work.stamp for name in registers}
    # The desired state of a job in a set gets the earliest possible stamp. So a request to pause or
    # cancel the set also applies to a job that is submitted after that request.
    if spec.in_set:
        stamped["desired_stamp"] = bytes(stamps.LENGTH)
    work.insert(
        JobRow, id=decision.job, created_ms=created_ms, updated_ms=created_ms,
        chosen_blender=None if spec.blender is None else spec.blender.chosen,
        **structs.asdict(spec), **stamped,
    )  # fmt: skip


def _storable(device: DeviceNeed) -> DeviceNeed:
    """Return a job's hardware needs without malformed names of features and series."""

    def identifiers(features: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(sorted({one for one in features if one.isascii() and one.isidentifier()}))

    return structs.replace(
        device,
        features=identifiers(device.features),
        secondary=identifiers(device.secondary),
        unfit=tuple(sorted({one for one in device.unfit if _SERIES.fullmatch(one)})),
    )


def _refuse_during_merge(job: JobRow) -> None:
    """Raise `Conflict` if a job is still arriving in a merge.

    Deleting its rows now would lose the job for the part of the farm that sends it.
    """
    if job.slices == MERGE_IN_PROGRESS:
        raise Conflict(
            "This job is just arriving from another part of the farm.",
            remedy="Look at the list of jobs in a minute.",
        )


def add_tasks(work: UnitOfWork, decision: jd.AddTasks) -> None:
    job = work.job(decision.job)
    if decision.slice <= job.slices:
        return
    tasks, dependencies = unpack_tasks(decision.payload)
    first_no = job.n_total + 1
    numbers = range(first_no, first_no + len(tasks))
    if (
        decision.slice != job.slices + 1
        or job.complete
        or [task.no for task in tasks] != list(numbers)
        or not all(0 < no < numbers.stop for no, _ in dependencies)
    ):
        raise Conflict("A part of the job is missing.", remedy="Submit the job again.")
    waiting: dict[int, int] = {}
    pairs: list[tuple[bytes, int, int, int]] = []
    for no, ranges in dependencies:
        for first, last in ranges:
            pairs.extend((job.id, before, no, work.mod) for before in range(first, last + 1))
            waiting[no] = waiting.get(no, 0) + last + 1 - first
    insert_tasks(work, job, [(task, waiting.pop(task.no, 0)) for task in tasks])
    work.db.executemany(TASKS["insert_dependency"], pairs)
    # `waiting` now has only tasks that were stored earlier, and have got more dependencies here.
    for no, more in waiting.items():
        task = work.task(TaskKey(job.id, no))
        task.before += more
        task.unmet += more
        work.save_task(task)
    job.slices = decision.slice
    work.mark_changed(job)


def insert_tasks(
    work: UnitOfWork, job: JobRow, tasks: Iterable[tuple[PackedTask, int]], epoch: int = FIRST_EPOCH
) -> None:
    """Insert new tasks. Each comes with the number of tasks on which it depends."""
    rows, commands = [], []
    for task, before in tasks:
        declared = task.role and (task.role, task.frames)
        role, frames = declared or derive_role(job.type, task.name, task.commands)
        rows.append((
            job.id, task.no, work.mod, task.name, task.type, task.priority, task.steps, epoch,
            epoch, work.now_ms, before, before, before == 0, role, frames,
        ))  # fmt: skip
        commands.append((job.id, task.no, work.mod, task.commands))
        job.steps_total += task.steps
        job.n_ready += before == 0
    job.n_total += len(rows)
    work.db.executemany(insert_sql(layout(schema.Tasks), _INSERTED), rows)
    work.db.executemany(TASKS["insert_commands"], commands)


def complete_job(work: UnitOfWork, decision: jd.CompleteJob) -> None:
    job = work.job(decision.job)
    if job.complete:
        return
    _refuse_during_merge(job)
    if job.n_total != decision.task_count:
        raise Conflict("A part of the job is missing.", remedy="Submit the job again.")
    job.complete, job.arrived = True, work.mod
    work.mark_changed(job)
    number_versions(work, job)
    follow_set(work, job, [job])
    kept.begin_delivery(work, job)
    checkout = job.checkout
    if checkout is not None and checkout.submitting_node is not None:
        record_input_location(work, job.id, checkout.submitting_node, ReplicaState.HELD)


def abandon_job(work: UnitOfWork, decision: jd.AbandonJob) -> None:
    job = work.find_job(decision.job)
    if job is not None and not job.complete and job.slices != MERGE_IN_PROGRESS:
        _drop_rows(work, job.id)


def remove_job(work: UnitOfWork, decision: jd.RemoveJob) -> None:
    work.insert(schema.RemovedJobs, "IGNORE", job_id=decision.job, hlc=work.hlc)
    retire_number(work, decision.job)
    drop_job(work, decision.job)


def drop_job(work: UnitOfWork, job: JobId) -> None:
    if (row := work.find_job(job)) is None:
        return
    _pause_waiting_jobs(work, row)
    work.end_leases_of(row)
    _drop_rows(work, job)
    work.emit(JobRemoved(job=job))


def _drop_rows(work: UnitOfWork, job: JobId) -> None:
    for table in JOB_TABLES:
        work.db.execute(f"DELETE FROM {table} WHERE job_id = ?", (job,))  # noqa: S608 -- our names
    work.evict_job(job)


def request_deletion(work: UnitOfWork, decision: jd.RequestDeletion) -> None:
    """Mark a job for deletion, so that no more tasks are assigned. The manager removes it later."""
    job = work.job(decision.job)
    if job.delete_requested_ms is not None:
        work.record_unchanged(job)
        return
    job.delete_requested_ms = work.now_ms
    work.mark_changed(job, refresh_tasks=True)


def set_deleted(work: UnitOfWork, decision: jd.SetDeleted) -> None:
    job = work.job(decision.job)
    if job.delete_requested_ms is not None:
        raise Conflict("The job is being deleted for good.", remedy="Submit it again.")
    is_change = job.deleted is not decision.deleted
    job.set(work.stamp, deleted=decision.deleted)
    if is_change:
        work.mark_changed(job, refresh_tasks=True)
    elif job.deleted:
        work.has_effect = False
        work.mark_dirty(job)  # The new stamp changes the time of deletion that people see.
    else:
        work.record_unchanged(job)


def set_desired(work: UnitOfWork, decision: jd.SetDesiredState) -> None:
    job = work.job(decision.job)
    if job.status is JobStatus.COMPLETED:
        raise Unfitting("The job has just completed.", remedy="Requeue it to render it again.")
    is_change = job.desired is not decision.desired
    stamp = work.derived_stamp(job.stamp_of("desired")) if decision.by_itself else work.stamp
    job.set(stamp, desired=decision.desired)
    wanted = job.desired is DesiredState.ACTIVE and job.status is not JobStatus.FAILED
    if wanted and not decision.by_itself:
        # Dating the request to run makes it win, when the parts of a split farm merge, over an
        # earlier failure in the other part.
        job.since = max(job.since, work.place_ms)
    if is_change:
        job.set_activity(worded(decision.activity, decision.cause), decision.cause)
    work.save_job(job, is_change=is_change, refresh_tasks=True)


def set_priority(work: UnitOfWork, decision: jd.SetPriority) -> None:
    job = work.job(decision.job)
    stamp = work.derived_stamp(job.stamp_of("priority")) if decision.by_itself else work.stamp
    _set_registers(work, job, stamp, priority=decision.priority)


def edit_job(work: UnitOfWork, decision: jd.EditJob) -> None:
    _set_registers(work, work.job(decision.job), work.stamp, **decision.edit.values)


def set_job_tag(work: UnitOfWork, decision: jd.SetJobTag) -> None:
    _set_registers(work, work.job(decision.job), work.stamp, worker_tag=decision.tag)


def set_overrides(work: UnitOfWork, decision: jd.SetOverrides) -> None:
    job = work.job(decision.job)
    work.note_overrides(job, decision.overrides)
    _set_registers(work, job, work.stamp, overrides=decision.overrides)


def set_outlook(work: UnitOfWork, decision: jd.SetOutlook) -> None:
    _set_registers(work, work.job(decision.job), work.stamp, outlook=decision.outlook)


def _set_registers(work: UnitOfWork, job: JobRow, stamp: bytes, **values: object) -> None:
    is_change = job.set(stamp, **values)
    work.save_job(job, is_change=is_change, refresh_tasks="worker_tag" in values)


def set_conditions(work: UnitOfWork, decision: jd.SetConditions) -> None:
    """Change what a job waits for, or its limits. This also works while it is being submitted."""
    job = work.job(decision.job)
    values = {name: new for name, new in structs.asdict(decision.change).items() if new is not None}
    work.save_job(job, is_change=job.set(work.stamp, **values) and job.complete, refresh_tasks=True)


def add_device_need(work: UnitOfWork, decision: jd.AddDeviceNeed) -> None:
    job = work.job(decision.job)
    device = join_device_needs(job.device, _storable(decision.device))
    if is_change := job.device != device:
        job.device = device
    work.save_job(job, is_change=is_change, refresh_tasks=True)


def dismiss_failure(work: UnitOfWork, decision: jd.DismissFailure) -> None:
    job = work.job(decision.job)
    is_change = job.dismissed < job.epoch
    job.dismissed = job.epoch
    work.save_job(job, is_change=is_change, refresh_tasks=True)


def fail_job(work: UnitOfWork, decision: jd.FailJob) -> None:
    job = work.job(decision.job)
    if job.status is JobStatus.COMPLETED:
        raise Unfitting("The job has just completed.", remedy="Requeue it to render it again.")
    if decision.epoch < job.epoch:
        raise Conflict("The job has been requeued meanwhile.", remedy="Look again, then retry.")
    is_change = job.status is not JobStatus.FAILED
    work.mark_failed(job)
    if is_change:
        activity = worded(decision.activity, decision.notice)
        error = decision.notice or (said(activity) if activity else None)
        job.set_activity(activity, decision.cause, error)
    work.save_job(job, is_change=is_change, refresh_tasks=True)


def clear_block(work: UnitOfWork, decision: jd.ClearBlock) -> None:
    job = work.job(decision.job)
    is_change = job.blocks(work.db, decision.worker, decision.task_type)
    set_block(work, job, decision.worker, decision.task_type, blocked=False)
    work.save_job(job, is_change=is_change, refresh_tasks=True)


def _pause_waiting_jobs(work: UnitOfWork, removed: JobRow) -> None:
    """Pause the jobs that wait for an unfinished job that is being removed.

    Otherwise they would start without its results.
    """
    if not removed.complete or removed.status is JobStatus.COMPLETED:
        return
    for (job_id,) in work.db.execute(JOBS["waiting_for"], (removed.id,)).fetchall():
        job = work.job(JobId(job_id))
        job.set(work.derived_stamp(job.stamp_of("desired")), desired=DesiredState.PAUSED)
        activity = "Paused, as a job that it waited for was deleted permanently"
        job.set_activity(activity, Cause.AWAITED_JOB_DELETED)
        work.mark_changed(job, refresh_tasks=True)

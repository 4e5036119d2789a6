"""Handles what workers report about tasks: progress, logs and results.

How a task ended is replicated, its log goes into a file, and its progress is only published.

A report may arrive twice, for instance because the manager has changed, but takes effect once. A
repeated failure is recognized by its request id, and a repeated log by `redelivered`. Repeating a
completion changes nothing.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple

from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.notices import Notice, remarks
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.events import TaskChanged, TaskLeaseChanged
from flamenco_p2p.farm.files import OutputFile, ReturnCause, TaskResult
from flamenco_p2p.farm.ids import AttemptId, JobId, RequestId, TaskKey, WorkerId, parse_id
from flamenco_p2p.farm.jobs import Task
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.files.artifacts.task_logs import attempt_marker
from flamenco_p2p.manager.context import ManagerPart, find_task
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.manager.work.failures import Failures
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.activities import completed_activity, quoted_error, rounded_times
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, reserved_epoch
from flamenco_p2p.rules.jobs.worker_commands import is_automatic_preview
from flamenco_p2p.wire import tasks as wire


class _Attempt(NamedTuple):
    """The attempt that a report is about.

    An `id` of None means the worker's last attempt at the task.
    """

    worker: WorkerId
    task: TaskKey
    id: AttemptId | None
    # For an attempt that was only reserved and never assigned, this is the task's epoch at the
    # reservation. Otherwise it is 0.
    reserved_epoch: int = 0


@dataclass(eq=False)
class TaskUpdates(ManagerPart):
    _workers: CapableWorkers
    _failures: Failures

    async def report(
        self, lease: Claim, update: wire.TaskUpdate, request: RequestId | None
    ) -> None:
        # This must precede every `await`, during which the lease may end.
        self._show_progress(lease, update)
        await self._append_log(lease.worker, lease.task, update)
        attempt = _Attempt(lease.worker, lease.task, lease.attempt)
        await self._record_outcome(attempt, update, request)

    async def report_without_lease(
        self, worker: WorkerId, key: TaskKey, update: wire.TaskUpdate, request: RequestId | None
    ) -> None:
        """Accept results and last log lines of a task that a worker has lost or only reserved."""
        epoch = await self._reserved_epoch(worker, key, update.attempt_id)
        if update.task_status in (TaskStatus.COMPLETED, TaskStatus.FAILED) or update.files:
            # No check is needed here: the farm refuses the outcome if the worker never had the
            # task, or if the attempt no longer counts.
            attempt = _Attempt(worker, key, update.attempt_id, epoch)
            await self._record_outcome(attempt, update, request)
        else:
            task, _, _ = await find_task(self._reads, key)
            if not epoch and not _is_late_log(update, task, worker):
                raise Conflict("This task is not assigned to this worker.")
        await self._append_log(worker, key, update)

    async def _reserved_epoch(
        self, worker: WorkerId, key: TaskKey, attempt: AttemptId | None
    ) -> int:
        """Return the task's epoch in which an attempt was reserved; 0 if it was ever assigned.

        The result is also 0 for an attempt that was never reserved. A worker may render frames of a
        reserved task that is then not assigned, for example because the job was paused.
        """
        if attempt is None or (found := await self._reads.task(key)) is None:
            return 0
        if any(one.id == attempt for one in await self._history.attempts(key)):
            return 0
        return reserved_epoch(attempt, worker, key, found[0].epoch, found[1])

    def _show_progress(self, lease: Claim, update: wire.TaskUpdate) -> None:
        lease.note_report(update)
        if update.activity is not UNSET:
            lease.activity = update.activity
        if update.frame is not UNSET:
            lease.frame, lease.frame_ms = update.frame, clock.now_ms()
            self._bus.publish(self._live_state.progress_events(lease, clock.now_ms())[:1])
        if update.steps_completed is not UNSET and update.steps_completed != lease.steps_done:
            steps = min(max(0, update.steps_completed), lease.steps_total)
            self._live_state.update_steps(lease, steps)
            self._bus.publish(self._live_state.progress_events(lease, clock.now_ms()))

    async def _append_log(self, worker_id: WorkerId, key: TaskKey, update: wire.TaskUpdate) -> None:
        if update.batch_logs:
            name = self._live_state.worker(worker_id).name
            texts = {
                TaskKey(key.job, one.task): _with_assignment_note(one, name)
                for one in update.batch_logs
            }
            await self._logs.append_each(texts, skip_duplicate=update.redelivered)
        if update.log:
            lease = self._claims.leases.get(key)
            if lease and lease.worker == worker_id and lease.is_interrupted_in_log:
                lease.is_interrupted_in_log = False
                name = self._live_state.worker(worker_id).name
                self._logs.append_buffered(key, continuation_note(name, lease.attempt))
            await self._logs.append(key, update.log, skip_duplicate=update.redelivered)

    async def _record_outcome(
        self, attempt: _Attempt, update: wire.TaskUpdate, request: RequestId | None
    ) -> None:
        if update.task_status is TaskStatus.COMPLETED:
            await self._complete(attempt, update)
            self._workers.probation.record_success(attempt.worker)
            # A job's need for memory is learned only from a task that has freshly opened the
            # .blend, as a Blender that stays open keeps more data than a frame needs.
            if not update.times or update.times.starting or update.times.reopening:
                await self._learn_memory(attempt.task, completion_of(update).peak_bytes)
            return
        await self._record_results(attempt, update)
        if update.task_status is TaskStatus.FAILED:
            activity = update.activity or ""
            error = update.error or quoted_error(activity)
            await self._failures.record(
                attempt.worker, attempt.task, attempt.id, error, activity,
                needs=update.needs or None, request=request,
            )  # fmt: skip
        elif update.task_status in (TaskStatus.QUEUED, TaskStatus.PAUSED, TaskStatus.CANCELED):
            await self._take_back(attempt, update, request)

    async def _take_back(
        self, attempt: _Attempt, update: wire.TaskUpdate, request: RequestId | None
    ) -> None:
        worker, key, activity = attempt.worker, attempt.task, update.activity or ""
        job = self._live_state.jobs.get(key.job)
        cause = update.cause or None
        # A task that is handed back without a cause may have given way to a person at the machine.
        # Its worker then reports the machine as unavailable, too.
        gives_way = cause is None and self._live_state.availability_of(worker).reason
        # A worker that cannot reach the shared drive is kept from the job only briefly each time,
        # since the drive can be mounted at any moment.
        if job and cause is ReturnCause.NOT_SHARED:
            self._workers.files.record_decline(job, worker, activity, is_growing=False)
        elif job and job.spec.checkout and not gives_way:
            if cause is not ReturnCause.NO_DISK_SPACE:
                await self._workers.files.record_needed_results(job, key)
            self._workers.files.record_decline(job, worker, activity)
        if cause is ReturnCause.NO_DISK_SPACE and await self._is_impossible_preview(worker, key):
            why = f"“{self._live_state.worker(worker).name}” says: {activity}"
            remark = Notice(remarks.NO_PREVIEW, {"why": why})
            message = completed_activity(remarks=[remark])
            await self._complete(attempt, wire.TaskUpdate(activity=message, notices=(remark,)))
        else:
            activity = activity or "Handed back by its machine"
            decision = jd.HandBackTasks(worker=worker, attempt=attempt.id, activity=activity)
            await self._proposer.propose(decision, request=request)

    async def _record_results(self, attempt: _Attempt, update: wire.TaskUpdate) -> None:
        worker, (job, no), id_, _ = attempt
        if update.files and id_ is not None:
            await self._proposer.propose(
                jd.RecordResults(
                    job=job, task=no, worker=worker, attempt=id_, files=files_of(update)
                )
            )

    async def _complete(self, attempt: _Attempt, update: wire.TaskUpdate) -> None:
        worker, (job, no), id_, epoch = attempt
        activity = update.activity or ""
        if (update.files or update.batch) and id_ is not None:
            others = {one.task: _task_result(one) for one in update.batch if one.task != no}
            await self._proposer.propose(
                jd.CompleteWithResults(
                    job=job, task=no, worker=worker, attempt=id_, activity=activity,
                    files=files_of(update), batch=tuple(others.values()),
                    completion=completion_of(update), reserved_epoch=epoch or UNSET,
                )
            )  # fmt: skip
            return
        await self._record_results(attempt, update)
        await self._proposer.propose(
            jd.CompleteTask(
                job=job, task=no, worker=worker, attempt=id_, activity=activity,
                outputs=update.outputs, completion=completion_of(update),
            )
        )  # fmt: skip

    async def _learn_memory(self, key: TaskKey, peak_bytes: int) -> None:
        """Keep a job from machines with less memory than one of its tasks has used."""
        job, peak_mib = self._live_state.jobs.get(key.job), peak_bytes >> 20
        if job is None or peak_mib <= job.spec.device.memory_over_mib:
            return
        sizes = (
            one.devices.memory_mib
            for worker in self._live_state.workers.values()
            for one in worker.blenders
            if one.devices is not UNSET
        )
        # The need is rounded to the memory of an actual machine, so that it changes rarely.
        too_small = max((size for size in sizes if size <= peak_mib), default=0)
        if (
            too_small > job.spec.device.memory_over_mib
            and (await find_task(self._reads, key))[0].type == BLENDER_TASK_TYPE
        ):
            need = DeviceNeed(memory_over_mib=too_small)
            await self._proposer.propose(jd.AddDeviceNeed(job=key.job, device=need))

    async def _is_impossible_preview(self, worker: WorkerId, key: TaskKey) -> bool:
        """Return whether a task is an automatic preview video that no other worker can try.

        The job would otherwise wait forever for a video that nobody has requested.
        """
        if (details := await self._reads.task(key)) is None:
            return False
        task = details[0]
        is_preview = is_automatic_preview(task.role, task.commands)
        return is_preview and not await self._workers.untried(key, worker)


def completion_of(report: wire.TaskUpdate | wire.BatchResult) -> Completion:
    completion = Completion(
        peak_bytes=report.memory_bytes,
        times=rounded_times(report.times) if report.times else None,
        notices=tuple(one.worded() for one in report.notices),
        holds=report.holds.without_frames() if report.holds else None,
        keys=report.keys,
        raw_passes=report.raw_passes or None,
        kept_scene=report.kept_scene or None,
    )
    if isinstance(report, wire.BatchResult):
        return completion
    return structs.replace(
        completion,
        skipped=report.skipped,
        undivided=report.undivided,
        reads=report.reads,
        opened=report.opened,
    )


def files_of(report: wire.TaskUpdate | wire.BatchResult) -> tuple[OutputFile, ...]:
    return tuple(OutputFile(one.path, one.sha, one.size) for one in report.files)


def _task_result(result: wire.BatchResult) -> TaskResult:
    return TaskResult(
        task=result.task,
        attempt=AttemptId(parse_id(result.attempt) or b""),
        epoch=result.epoch,
        activity=result.activity,
        completion=completion_of(result),
        files=files_of(result),
    )


def _is_late_log(update: wire.TaskUpdate, task: Task, worker: WorkerId) -> bool:
    """Return whether an update only brings the last log lines of a task that has ended.

    Only Flamenco's workers send such updates, which name no attempt.
    """
    has_ended = task.status not in (TaskStatus.QUEUED, TaskStatus.PAUSED, TaskStatus.ACTIVE)
    is_only_log = bool(update.log) and not update.task_status and not update.attempt
    return is_only_log and has_ended and task.worker == worker


def _with_assignment_note(part: wire.BatchLog, worker_name: str) -> str:
    """Return a piece of a batch task's log; the first piece gets an "assigned to" line."""
    if (attempt := parse_id(part.attempt)) is None:
        return part.log
    return f"{assignment_note(worker_name, AttemptId(attempt))}\n{part.log}"


@dataclass(eq=False)
class TaskLogNotes(ManagerPart):
    """Writes the manager's own lines into task logs: who got a task, and how its status changed."""

    _left_out: list[JobId] = field(default_factory=list)

    @contextmanager
    def leaving_out(self, job: JobId) -> Iterator[None]:
        """Write no lines into a job's task logs within this context.

        This is for imported jobs, whose tasks have ended long ago in another farm.
        """
        self._left_out.append(job)
        try:
            yield
        finally:
            self._left_out.remove(job)

    def note_inherited_leases(self) -> None:
        """Write into each running task's log which worker's lines follow.

        In a split farm, the former manager may go on writing its own part of the same logs.
        """
        for lease in self._claims.leases.values():
            self._note_lease(lease.worker, lease.task, lease.attempt, " (continued)")

    def _note_lease(self, id_: WorkerId, task: TaskKey, attempt: AttemptId, more: str = "") -> None:
        worker = self._live_state.workers.get(id_)
        name = worker.name if worker is not None else "?"
        self._logs.append_buffered(task, assignment_note(name + more, attempt))

    def on_event(self, event: TaskLeaseChanged | TaskChanged) -> None:
        match event:
            case TaskLeaseChanged(worker=worker, task=task, attempt=attempt) if attempt:
                self._note_lease(worker, task, attempt)
            case TaskChanged(key=key) if key.job in self._left_out:
                pass
            case TaskChanged(key=key, status=status, previous=before) if (
                before is not None and status is not TaskStatus.ACTIVE and status is not before
            ):
                # The next attempt replaces the activity, so only the log keeps the reason.
                is_redone = before is TaskStatus.COMPLETED and event.activity
                why = f": {event.activity}" if is_redone else ""
                self._logs.append_buffered(key, log_note(f"{before} → {status}{why}"))
            case _:
                pass


def assignment_note(worker_name: str, attempt: AttemptId) -> str:
    """Return the first line of an attempt, by which `TaskLogs` finds its part of the log."""
    return log_note(f"assigned to worker {worker_name} {attempt_marker(attempt)}")


def continuation_note(worker_name: str, attempt: AttemptId) -> str:
    return assignment_note(f"{worker_name} (continued)", attempt)


def log_note(text: str) -> str:
    return f"{clock.local_now().isoformat(timespec='seconds')} {text}"

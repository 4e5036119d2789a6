"""Handles what workers report about tasks: progress, logs and results.

How a task ended is replicated, its log goes into a file, and its progress is only published.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from msgspec import UNSET, Struct, structs

from flamenco_p2p import clock
from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.errors import Conflict
from flamenco_p2p.farm.events import TaskChanged, TaskLeaseChanged
from flamenco_p2p.farm.files import OutputFile, ReturnCause, TaskResult
from flamenco_p2p.farm.ids import AttemptId, JobId, RequestId, TaskKey, WorkerId, parse_id
from flamenco_p2p.farm.job_decisions import (
    AddDeviceNeed,
    CompleteTask,
    CompleteWithResults,
    HandBackTasks,
    RecordResults,
)
from flamenco_p2p.farm.job_reports import Preparation
from flamenco_p2p.farm.jobs import FrameProgress, Task
from flamenco_p2p.farm.levels import BATCHES, DEVICE_NEEDS, TASK_TIMES
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.files.artifacts.task_logs import attempt_marker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart, find_task
from flamenco_p2p.manager.live_state import Lease
from flamenco_p2p.manager.work.failures import Failures
from flamenco_p2p.manager.workers.availability import CapableWorkers, FileAvailability, Trials
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.rules.jobs.worker_commands import is_automatic_preview
from flamenco_p2p.wire.jobs.tasks import (
    BatchLog,
    add_times,
    completion_message,
    reported_completion,
)


class TaskUpdate(Struct, frozen=True, kw_only=True):
    """A worker's report about a task; all fields are optional.

    `needs`: the devices that the scene needs and the worker lacks, for which the task failed.
    `times`, `memory_bytes`, `remarks`: of a completed task. `frame`: how far the present frame is.
    `batch`, `batch_logs`: results and logs of the tasks that were rendered with this one.
    `cause`: why the task is returned. `preparation`, `gain`: see `persistent_data`.
    """

    status: TaskStatus | None = None
    activity: str | None = None
    log: str | None = None
    steps_done: int | None = None
    attempt: AttemptId | None = None
    reserved_epoch: int = 0  # see `Reservations.reserved_epoch`
    outputs: tuple[str, ...] = ()
    files: tuple[OutputFile, ...] = ()
    redelivered: bool = False
    needs: DeviceNeed | None = None
    times: TaskTimes | None = None
    memory_bytes: int | None = None
    remarks: tuple[str, ...] = ()
    frame: FrameProgress | None = None
    batch: tuple[TaskResult, ...] = ()
    batch_logs: tuple[BatchLog, ...] = ()
    cause: ReturnCause | None = None
    preparation: Preparation | None = None
    gain: float | None = None

    def shows_progress(self, steps_before: int) -> bool:
        """Return whether the task's program has done something; its worker also reports if not."""
        has_output = bool(self.log) or self.frame is not None
        return has_output or self.steps_done not in (None, steps_before)

    @property
    def message(self) -> str:
        """The activity, with how the time was used."""
        activity = self.activity or ""
        return activity if self.times is None else add_times(activity, self.times)

    @property
    def completion(self) -> Completion:
        """What a completed task has measured."""
        return reported_completion(self.activity or "", self.times, self.memory_bytes, self.remarks)


class TaskUpdates(ManagerPart):
    """Handles task updates."""

    def __init__(
        self,
        context: ManagerContext,
        file_availability: FileAvailability,
        capable_workers: CapableWorkers,
        failures: Failures,
        trials: Trials,
    ) -> None:
        super().__init__(context)
        self._capable_workers = capable_workers
        self._failures = failures
        self._trials = trials
        self._file_availability = file_availability

    async def handle(
        self,
        worker_id: WorkerId,
        key: TaskKey,
        update: TaskUpdate,
        request: RequestId | None = None,
    ) -> None:
        """Handle a report; when this returns, its outcome is durable.

        A report that arrives twice, for instance because the manager changed, takes effect once: a
        failure by its `request`, a log by `redelivered`; repeating a completion changes nothing.
        Raises `Unknown` if there is no such task, `Conflict` if it is not this worker's.
        """
        now_ms = clock.now_ms()
        self._live_state.mark_seen(worker_id, now_ms)
        lease = self._live_state.lease_of(worker_id, key)
        if lease is None or update.attempt not in (None, lease.attempt):
            ended = update.status in (TaskStatus.COMPLETED, TaskStatus.FAILED)
            if not ended and not update.files:
                task, _, _ = await find_task(self._reads, key)
                if not update.reserved_epoch and not _is_late_log(update, task, worker_id):
                    raise Conflict("This task is not assigned to this worker.")
                await self._append_log(worker_id, key, update)
                return
            # Refused if the worker never had the task, or has it no more.
            await self._record_outcome(worker_id, key, update, request)
            await self._append_log(worker_id, key, update)
            return
        lease.last_report_ms = now_ms
        if update.shows_progress(lease.steps_done):
            lease.last_progress_ms = now_ms
        # Before anything is awaited: the lease may end meanwhile.
        self._update_lease(lease, update)
        await self._append_log(worker_id, key, update)
        await self._record_outcome(
            worker_id, key, structs.replace(update, attempt=lease.attempt), request
        )

    async def _append_log(self, worker_id: WorkerId, key: TaskKey, update: TaskUpdate) -> None:
        if update.batch_logs:
            name = self._live_state.worker(worker_id).name
            texts = {
                TaskKey(key.job, one.task): _with_assignment_note(one, name)
                for one in update.batch_logs
            }
            await self._logs.append_each(texts, skip_duplicate=update.redelivered)
        if update.log:
            await self._logs.append(key, update.log, skip_duplicate=update.redelivered)

    def _update_lease(self, lease: Lease, update: TaskUpdate) -> None:
        """Update the lease, and publish the progress."""
        if update.activity is not None:
            lease.activity = update.activity
        if update.frame is not None:
            lease.frame = update.frame
            self._bus.publish(self._live_state.progress_events(lease, clock.now_ms())[:1])
        if update.steps_done is None or update.steps_done == lease.steps_done:
            return
        steps = min(max(0, update.steps_done), lease.steps_total)
        self._live_state.update_steps(lease, steps)
        self._bus.publish(self._live_state.progress_events(lease, clock.now_ms()))

    async def _record_outcome(
        self, worker: WorkerId, key: TaskKey, update: TaskUpdate, request: RequestId | None
    ) -> None:
        activity = update.activity or ""
        if update.status is not TaskStatus.COMPLETED:
            await self._record_results(worker, key, update)
        match update.status:
            case TaskStatus.COMPLETED:
                await self._complete(worker, key, update)
                self._trials.record_success(worker)
                # An open Blender keeps more data than a frame needs.
                if update.times is None or update.times.starting or update.times.reopening:
                    await self._learn_memory(key, update.completion.peak_bytes)
            case TaskStatus.FAILED:
                await self._failures.record(
                    worker, key, update.attempt, activity, needs=update.needs, request=request
                )
            case TaskStatus.QUEUED | TaskStatus.PAUSED | TaskStatus.CANCELED:
                availability = self._live_state.availability.get(worker)
                is_in_use = availability is not None and bool(availability.reason)
                job = self._live_state.jobs.get(key.job)
                is_unshared = update.cause is ReturnCause.NOT_SHARED
                if job is not None and (
                    is_unshared or (not is_in_use and job.spec.checkout is not None)
                ):
                    # A drive can be mounted at any moment.
                    self._file_availability.record_decline(
                        job, worker, activity, is_growing=not is_unshared
                    )
                is_full = update.cause is ReturnCause.NO_DISK_SPACE
                if is_full and await self._is_impossible_preview(worker, key):
                    name = f"“{self._live_state.worker(worker).name}”"
                    remark = f"There is no preview video. {activity.replace('This machine', name)}"
                    await self._proposer.propose(
                        CompleteTask(
                            job=key.job, task=key.no, worker=worker, attempt=update.attempt,
                            activity=completion_message(0, [remark]),
                            completion=Completion(remarks=remark),
                        )
                    )  # fmt: skip
                    return
                await self._proposer.propose(
                    HandBackTasks(
                        worker=worker, attempt=update.attempt,
                        activity=activity or "Handed back by its machine",
                    ),
                    request=request,
                )  # fmt: skip
            case _:
                pass

    async def _record_results(self, worker: WorkerId, key: TaskKey, update: TaskUpdate) -> None:
        if update.files and update.attempt is not None:
            await self._proposer.propose(
                RecordResults(
                    job=key.job, task=key.no, worker=worker, attempt=update.attempt,
                    files=update.files,
                )
            )  # fmt: skip

    async def _complete(self, worker: WorkerId, key: TaskKey, update: TaskUpdate) -> None:
        level = await self._reads.level()
        if (update.files or update.batch) and update.attempt is not None and level >= BATCHES:
            others = {one.task: one for one in update.batch if one.task != key.no}
            await self._proposer.propose(
                CompleteWithResults(
                    job=key.job, task=key.no, worker=worker, attempt=update.attempt,
                    activity=update.message, files=update.files, batch=tuple(others.values()),
                    completion=update.completion, reserved_epoch=update.reserved_epoch or UNSET,
                )
            )  # fmt: skip
            return
        await self._record_results(worker, key, update)
        # Older members find the memory only in messages without times.
        activity = update.message if level >= TASK_TIMES else update.activity or ""
        await self._proposer.propose(
            CompleteTask(
                job=key.job, task=key.no, worker=worker, attempt=update.attempt,
                activity=activity, outputs=update.outputs, completion=update.completion,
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
        # Only the sizes of machines count, so that few tasks change the job.
        too_small = max((size for size in sizes if size <= peak_mib), default=0)
        if (
            too_small > job.spec.device.memory_over_mib
            and await self._reads.level() >= DEVICE_NEEDS
            and (await find_task(self._reads, key))[0].type == BLENDER_TASK_TYPE
        ):
            need = DeviceNeed(memory_over_mib=too_small)
            await self._proposer.propose(AddDeviceNeed(job=key.job, device=need))

    async def _is_impossible_preview(self, worker: WorkerId, key: TaskKey) -> bool:
        """Return whether a job would wait forever for a video that nobody requested."""
        if (details := await self._reads.task(key)) is None:
            return False
        task = details[0]
        if not is_automatic_preview(task.name, task.commands):
            return False
        return not await self._capable_workers.untried(key, worker)


def _is_late_log(update: TaskUpdate, task: Task, worker: WorkerId) -> bool:
    """Return whether an update has last lines of Flamenco's worker, which names no attempt."""
    has_ended = task.status not in (TaskStatus.QUEUED, TaskStatus.PAUSED, TaskStatus.ACTIVE)
    is_only_log = bool(update.log) and update.status is None and update.attempt is None
    return is_only_log and has_ended and task.worker == worker


def _with_assignment_note(part: BatchLog, worker_name: str) -> str:
    """Return a part of a log; the first one begins as if its task had been assigned."""
    if (attempt := parse_id(part.attempt)) is None:
        return part.log
    return f"{assignment_note(worker_name, AttemptId(attempt))}\n{part.log}"


# --- The manager's own lines in task logs: which worker got a task, and how its status changed.
# The first line of each attempt names it, so that files/artifacts/task_logs finds its part.


class TaskLogNotes(ManagerPart):
    """Writes these lines while `is_managing`."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._left_out: list[JobId] = []

    @contextmanager
    def leaving_out(self, job: JobId) -> Iterator[None]:
        """Write no lines about a job meanwhile: its tasks have ended long ago, in another farm."""
        self._left_out.append(job)
        try:
            yield
        finally:
            self._left_out.remove(job)

    def on_event(self, event: TaskLeaseChanged | TaskChanged) -> None:
        """Write a line if the event belongs into a task's log."""
        if not self.is_managing:
            return  # only the manager writes logs
        match event:
            case TaskLeaseChanged(worker=worker_id, task=task, attempt=attempt) if attempt:
                worker = self._live_state.workers.get(worker_id)
                name = worker.name if worker is not None else "?"
                self._logs.append_buffered(task, assignment_note(name, attempt))
            case TaskChanged(key=key) if key.job in self._left_out:
                pass
            case TaskChanged(key=key, status=status, previous=before) if (
                before is not None and status is not TaskStatus.ACTIVE and status is not before
            ):
                self._logs.append_buffered(key, f"{_timestamp()} {before} → {status}")
            case _:
                pass


def assignment_note(worker_name: str, attempt: AttemptId) -> str:
    """Return the first line of an attempt."""
    return f"{_timestamp()} assigned to worker {worker_name} {attempt_marker(attempt)}"


def _timestamp() -> str:
    return clock.local_now().isoformat(timespec="seconds")

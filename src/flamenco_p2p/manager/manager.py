"""Puts the manager's parts together, and starts and stops managing.

They exist on every node and follow the events, so that any node can take over at once.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import Protocol

from flamenco_p2p import clock
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.cluster import NetworkCard, NodeView
from flamenco_p2p.farm.decisions import Proposer
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.workers import Availability
from flamenco_p2p.features.hooks.manager import Hooks
from flamenco_p2p.features.lock.manager import AccessChanges, TemporaryKeys, WaitingRoom
from flamenco_p2p.features.migration.manager import JobImports
from flamenco_p2p.features.provider.manager import ProviderRequests, QueueDemand
from flamenco_p2p.files.artifacts.previews import Thumbnails
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.manager.context import ManagerContext
from flamenco_p2p.manager.ephemeral_state import EphemeralState
from flamenco_p2p.manager.files.output_tracking import OutputTracking
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage
from flamenco_p2p.manager.housekeeping import Housekeeping
from flamenco_p2p.manager.jobs.control import JobControl, JobRemoval
from flamenco_p2p.manager.jobs.reports import JobReports, Repairs
from flamenco_p2p.manager.jobs.rerendering import Rerendering
from flamenco_p2p.manager.jobs.submission import JobSubmitter
from flamenco_p2p.manager.live_state import WORK_AVAILABLE, LiveState, WakeUps
from flamenco_p2p.manager.queue.condition_changes import ConditionChanges
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.queue.forecast import Forecast, MachinePools
from flamenco_p2p.manager.queue.pause_tasks import PauseTasks
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.manager.state_sync import StateSync
from flamenco_p2p.manager.work.comparisons import Comparisons
from flamenco_p2p.manager.work.dispatch import Batches, Dispatch, RunPermissions
from flamenco_p2p.manager.work.failures import Failures
from flamenco_p2p.manager.work.frame_checks import FrameChecks
from flamenco_p2p.manager.work.holds import Reservations
from flamenco_p2p.manager.work.images import ImageRanges, WholeImages
from flamenco_p2p.manager.work.one_blender import OneBlender, allow_processors
from flamenco_p2p.manager.work.ready_tasks import FrameLinks, ReadyTasks
from flamenco_p2p.manager.work.second_attempts import SecondAttempts
from flamenco_p2p.manager.work.timeouts import HeldTasks, TaskTimeouts
from flamenco_p2p.manager.work.updates import TaskLogNotes, TaskUpdates
from flamenco_p2p.manager.workers.availability import (
    CapableWorkers,
    FileAvailability,
    Trials,
    WorkerAvailability,
)
from flamenco_p2p.manager.workers.machines import Machines
from flamenco_p2p.manager.workers.presence import PresenceWatch, WorkerHistory
from flamenco_p2p.manager.workers.sessions import WorkerAdministration, WorkerSessions
from flamenco_p2p.manager.workers.sleep_scheduler import MachineWaker, SleepScheduler
from flamenco_p2p.rules.files.placement import ExpectedJob, would_render
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.files import FileReads


class ManagerDuty(Protocol):
    """Work of the node outside the manager that only the elected one does, such as sending mail."""

    def start_managing(self) -> None:
        """Begin this work."""

    def stop_managing(self) -> None:
        """Leave it to the new manager."""


class Manager:
    """All parts of the manager. Implements `cluster.manager_role.ManagerRole`.

    `publish` sends a batch of ephemeral state to the members, which give it to
    `ephemeral_state.receive`. `nodes`: the members, and whether they are up. `cards_of`: a
    node's network cards; `wake_machines` wakes machines by theirs.
    """

    def __init__(
        self,
        *,
        proposer: Proposer,
        reads: FarmReads,
        bus: EventBus,
        logs: TaskLogs,
        thumbnails: Thumbnails,
        compiler: JobCompiler,
        settings: Settings,
        shaman: ShamanStorage,
        publish: Callable[[bytes], None],
        nodes: Callable[[], Sequence[NodeView]],
        cards_of: Callable[[NodeId], tuple[NetworkCard, ...]] = lambda _: (),
        wake_machines: Callable[[tuple[NetworkCard, ...]], None] = lambda _: None,
        is_provisional: Callable[[], bool] = lambda: False,
    ) -> None:
        self._bus = bus
        self.duties: Sequence[ManagerDuty] = ()
        self.settings = settings
        self.wake_ups = WakeUps()
        self.wake_ups.suspend()
        self.live_state = LiveState(reads, self.wake_ups)
        self.files = FileReads(reads)
        self.context = context = ManagerContext(
            proposer=proposer, reads=reads, files=self.files, live_state=self.live_state,
            settings=settings, nodes=nodes, wake_ups=self.wake_ups, bus=bus, logs=logs,
        )  # fmt: skip
        self.file_availability = FileAvailability(context)
        self.worker_availability = WorkerAvailability(context)
        self.presence = PresenceWatch(context)
        self.trials = Trials(context, self.worker_availability)
        capable_workers = CapableWorkers(
            context, self.file_availability, self.worker_availability, self.trials
        )
        image_ranges = ImageRanges(context)
        self.fair_queue = FairQueue(context)
        self.ready_tasks = ReadyTasks(
            reads, capable_workers, image_ranges,
            WholeImages(context, capable_workers, image_ranges),
            self.fair_queue, FrameLinks(context),
        )  # fmt: skip
        self.condition_changes = ConditionChanges(context)
        self.job_submission = JobSubmitter(context, compiler, self.condition_changes)
        self.sleep_scheduler = SleepScheduler(context)
        self.worker_sessions = WorkerSessions(context, self.sleep_scheduler)
        self.worker_administration = WorkerAdministration(context, self.sleep_scheduler)
        self.machines = Machines(context)
        self.hooks = Hooks(context)
        self.access, self.waiting_room = AccessChanges(context), WaitingRoom()
        self.frame_checks = FrameChecks(thumbnails)
        self.reservations = Reservations(context, self.ready_tasks, image_ranges.is_image)
        self.second_attempts = SecondAttempts(
            context, self.frame_checks, thumbnails, capable_workers, self.worker_availability,
            self.reservations,
        )  # fmt: skip
        one_blender = OneBlender(context, self.file_availability, self.worker_availability)
        batches = Batches(context, self.ready_tasks, image_ranges, self.reservations)
        self.comparisons = Comparisons(context, self.worker_availability)
        self.dispatch = Dispatch(
            context, self.ready_tasks, self.second_attempts, self.trials, one_blender,
            batches, self.reservations, self.comparisons,
        )  # fmt: skip
        self.permissions = RunPermissions(context, self.second_attempts, self.comparisons)
        self.failures = Failures(
            context, self.file_availability, capable_workers, self.ready_tasks, self.trials
        )
        self.task_updates = TaskUpdates(
            context, self.file_availability, capable_workers, self.failures, self.trials
        )
        self.rerendering = Rerendering(context, compiler)
        self.job_control = JobControl(context)
        self.shaman = shaman
        pools = MachinePools(self.live_state, self.worker_availability, self.sleep_scheduler)
        self.forecast = Forecast(context, self.fair_queue, pools)
        self.provider = ProviderRequests(
            context, QueueDemand(context, self.forecast, self.file_availability), is_provisional
        )
        self.job_reports = JobReports(
            context, self.ready_tasks, self.file_availability, self.sleep_scheduler,
            self.worker_availability, self.fair_queue, self.forecast, self.provider,
        )  # fmt: skip
        self.repairs = Repairs(context, self.job_control, self.job_reports)
        self.worker_history = WorkerHistory(self.live_state)
        self.state_sync = StateSync(context)
        self.task_timeouts = TaskTimeouts(context, self.failures)
        self.output_tracking = OutputTracking(context, self.file_availability)
        self.pause_tasks = PauseTasks(context)
        removal = JobRemoval(context, shaman)
        temporary_keys = TemporaryKeys(context)
        checks: tuple[Callable[[int], Awaitable[None]], ...] = (
            self.worker_sessions.fail_silent_workers,
            self.provider.check,
            self.machines.remove_temporary_workers,
            lambda _: temporary_keys.check(),
            self.sleep_scheduler.apply_all_schedules,
            self.task_timeouts.check,
            HeldTasks(context, capable_workers, self.fair_queue.has_room).check,
            self.second_attempts.check,
            self.comparisons.check,
            self.trials.check,
            self.pause_tasks.check,
            lambda _: self.fair_queue.check(),
            lambda _: allow_processors(proposer, reads, self.live_state),
            lambda _: one_blender.check(),
            lambda _: self.output_tracking.check(clock.steady_s()),
        )
        self.housekeeping = Housekeeping(context, removal, self.machines, checks)
        self.ephemeral_state = EphemeralState(
            context, self.housekeeping, self.presence, publish, wake_machines
        )
        self.machine_waker = MachineWaker(
            context, self.file_availability, self.sleep_scheduler, self.worker_availability,
            cards_of, call=self.ephemeral_state.wake, has_room=self.fair_queue.has_room,
        )  # fmt: skip
        task_log_notes = TaskLogNotes(context)
        self.job_imports = JobImports(context, task_log_notes)
        self._hold: asyncio.TimerHandle | None = None  # of the inherited jobs
        # The order matters: `live_state` wakes waiting workers, which need the updated index.
        bus.subscribe(self.settings.on_event)
        bus.subscribe(self.file_availability.on_event)
        bus.subscribe(self.worker_availability.on_event)
        bus.subscribe(self.presence.on_event)
        bus.subscribe(self.trials.on_event)
        bus.subscribe(self.fair_queue.on_event)
        bus.subscribe(self.ready_tasks.on_event)
        bus.subscribe(self.reservations.on_event)
        bus.subscribe(image_ranges.on_event)
        bus.subscribe(self.machine_waker.on_event)
        bus.subscribe(self.live_state.on_event)
        bus.subscribe(task_log_notes.on_event)
        bus.subscribe(self.worker_history.on_event)
        bus.subscribe(self.shaman.on_event)
        bus.subscribe(self.pause_tasks.on_event)
        bus.subscribe(self.frame_checks.on_event)
        bus.subscribe(self.second_attempts.on_event)
        bus.subscribe(self.comparisons.on_event)
        bus.subscribe(removal.on_event)
        bus.subscribe(self.provider.on_event)
        bus.subscribe(self.ephemeral_state.on_event)

    async def run(self) -> None:
        """Run the periodic work of all parts until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self.presence.run())
            group.create_task(self.housekeeping.run())
            group.create_task(self.ephemeral_state.run())
            group.create_task(self.machine_waker.run())
            group.create_task(self.shaman.run())
            group.create_task(self.file_availability.run())

    def upcoming(self, node: NodeId) -> Iterator[Job]:
        """Yield the jobs of which a node's workers may get their next tasks."""
        for worker in list(self.live_state.workers.values()):
            if worker.node == node and self.live_state.leases_of(worker.id):
                yield from self.ready_tasks.upcoming(worker)

    def would_begin(self, node: NodeId, job: ExpectedJob) -> bool:
        """Return whether a node's worker would probably begin a job at once."""
        live_state = self.live_state
        return any(
            would_render(job, worker, live_state.availability.get(worker.id, Availability()))
            for worker in live_state.workers.values()
            if worker.node == node and not live_state.leases_of(worker.id)
        )

    async def reload(self) -> None:
        """Load the farm's state again: at the start, and when all of it was replaced.

        Nothing may be applied meanwhile: its events would be taken for older ones.
        """
        await self.settings.load()
        await self.file_availability.load()
        await self.live_state.load(clock.now_ms())
        await self.worker_availability.load()
        await self.fair_queue.load()
        self.worker_history.load()
        self.pause_tasks.load()
        self.reservations.reset()
        self._rebuild_ready_tasks()
        self._bus.close()  # subscribers have missed events and must start over

    async def start_managing(self, inherited_wait_s: float = 0) -> None:
        """Start managing. All earlier decisions must have been applied here.

        Leases stay as they are, with full timeouts. No task of the existing jobs is given out for
        `inherited_wait_s`: nodes that cannot be seen may still work on them.
        """
        for duty in self.duties:
            duty.start_managing()
        self._rebuild_ready_tasks()
        self.release_inherited_jobs()  # of an earlier time as manager
        if inherited_wait_s:
            self.ready_tasks.hold_back(self.live_state.jobs)
            loop = asyncio.get_running_loop()
            self._hold = loop.call_later(inherited_wait_s, self.release_inherited_jobs)
        self.live_state.reset_timeouts(clock.now_ms())
        self.file_availability.reset_timeouts()
        self.frame_checks.reset()
        self.second_attempts.reset()
        self.comparisons.reset()
        self.trials.reset()
        if self.settings.access.locks:
            self.waiting_room.take_over()
        self._set_managing(managing=True)
        self.wake_ups.resume()
        self.wake_ups.wake(WORK_AVAILABLE)

    def release_inherited_jobs(self) -> None:
        """Give out tasks of the inherited jobs now: no other node works on them."""
        if self._hold is not None:
            self._hold.cancel()
            self.ready_tasks.hold_back(())
            self.wake_ups.wake(WORK_AVAILABLE)

    async def stop_managing(self) -> None:
        """Stop managing; requests that wait here end with `NotManager`."""
        for duty in self.duties:
            duty.stop_managing()
        self._set_managing(managing=False)
        self.wake_ups.suspend()
        self._rebuild_ready_tasks()

    def _set_managing(self, *, managing: bool) -> None:
        self.shaman.set_managing(managing=managing)
        self.ephemeral_state.resend_all()

    def _rebuild_ready_tasks(self) -> None:
        """Reload the index: without a manager that takes tasks out, it becomes outdated."""
        self.ready_tasks.load(list(self.live_state.jobs.values()))

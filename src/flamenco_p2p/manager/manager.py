"""Puts the manager's parts together, and starts and stops managing.

`Management` lasts as long as its node, and follows the farm, so that any node can take over at
once. All other state is in a `Manager`, which lasts for one *term*: until this node begins or
ceases to manage.
"""

import asyncio
from collections.abc import Callable, Coroutine, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from flamenco_p2p import clock
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.cluster import NetworkCard, NodeView
from flamenco_p2p.farm.decisions import Proposer
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.features.migration.manager import JobImports
from flamenco_p2p.features.provider.manager import ProviderRequests, QueueDemand
from flamenco_p2p.files.artifacts.previews import Thumbnails
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.manager.context import ManagerContext
from flamenco_p2p.manager.ephemeral_state import EphemeralState
from flamenco_p2p.manager.files.check_copies import CheckCopies
from flamenco_p2p.manager.files.output_tracking import OutputTracking
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage
from flamenco_p2p.manager.files.transfer_watch import TransferWatch
from flamenco_p2p.manager.housekeeping import Check, Housekeeping
from flamenco_p2p.manager.jobs.control import JobControl, JobRemoval
from flamenco_p2p.manager.jobs.final_video import FinalVideos
from flamenco_p2p.manager.jobs.kept_frames import Keeping
from flamenco_p2p.manager.jobs.kept_thumbnails import KeptThumbnails
from flamenco_p2p.manager.jobs.outdated_results import OutdatedResults
from flamenco_p2p.manager.jobs.reports import JobReports, Repairs
from flamenco_p2p.manager.jobs.rerendering import Rerendering
from flamenco_p2p.manager.jobs.submission import JobSubmitter
from flamenco_p2p.manager.live_state import WORK_AVAILABLE, LiveState, WakeUps
from flamenco_p2p.manager.lock import AccessChanges, WaitingRoom
from flamenco_p2p.manager.queue.condition_changes import ConditionChanges
from flamenco_p2p.manager.queue.deadlines import Deadlines
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.queue.forecast import Forecast
from flamenco_p2p.manager.queue.pause_tasks import PauseTasks
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.manager.state_sync import StateSync
from flamenco_p2p.manager.work.dispatch import Dispatch
from flamenco_p2p.manager.work.failures import Failures
from flamenco_p2p.manager.work.file_protection import FileProtection
from flamenco_p2p.manager.work.frame_checks import FrameChecks
from flamenco_p2p.manager.work.frame_gates import FrameGates
from flamenco_p2p.manager.work.frame_plans import FramePlans
from flamenco_p2p.manager.work.held_frames import HeldFrames
from flamenco_p2p.manager.work.images import Images
from flamenco_p2p.manager.work.kept_waiting import KeptWaiting
from flamenco_p2p.manager.work.lost_attempts import LostAttempts
from flamenco_p2p.manager.work.one_blender import OneBlender
from flamenco_p2p.manager.work.preview_videos import PreviewVideos
from flamenco_p2p.manager.work.raw_passes import RawPasses
from flamenco_p2p.manager.work.ready_tasks import ReadyTasks
from flamenco_p2p.manager.work.second_attempts import SecondAttempts
from flamenco_p2p.manager.work.timeouts import TaskTimeouts
from flamenco_p2p.manager.work.updates import TaskLogNotes, TaskUpdates
from flamenco_p2p.manager.workers.availability import (
    CapableWorkers,
    FileLocations,
    WorkerAvailability,
)
from flamenco_p2p.manager.workers.machines import Machines
from flamenco_p2p.manager.workers.presence import PresenceWatch, WorkerHistory
from flamenco_p2p.manager.workers.sessions import WorkerAdministration, WorkerSessions
from flamenco_p2p.manager.workers.sleep_scheduler import MachineWaker, SleepScheduler
from flamenco_p2p.rules.files.placement import ExpectedJob, would_render
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.system.background import background

STALL_CHECK_S = 30.0


class ManagerDuty(Protocol):
    """A service outside the manager that runs only on the elected node, such as sending mail."""

    def start_managing(self) -> None: ...

    def stop_managing(self) -> None: ...


class _Listener(Protocol):
    def on_event(self, event: Any) -> None: ...


@dataclass(eq=False, kw_only=True)
class Management:
    """Follows the farm on every node, and replaces `manager` when the node's role changes.

    It implements `ManagerRole`. `publish` sends a message of ephemeral state to the members, which
    pass it to `receive`. `nodes` returns the members, and whether they are up. `cards_of` returns a
    node's network cards, and `wake_machines` wakes the machines with such cards. `node` is this
    node.
    """

    proposer: Proposer
    reads: FarmReads
    bus: EventBus
    logs: TaskLogs
    thumbnails: Thumbnails
    compiler: JobCompiler
    settings: Settings
    shaman: ShamanStorage
    publish: Callable[[bytes], None]
    nodes: Callable[[], Sequence[NodeView]]
    cards_of: Callable[[NodeId], tuple[NetworkCard, ...]] = lambda _: ()
    wake_machines: Callable[[tuple[NetworkCard, ...]], None] = lambda _: None
    is_provisional: Callable[[], bool] = lambda: False
    duties: Sequence[ManagerDuty] = ()

    def __post_init__(self) -> None:
        settings, reads = self.settings, self.reads
        self.wake_ups = WakeUps()
        self.live_state = LiveState(reads, self.wake_ups, lambda: settings.now.is_paused)
        self.context = context = ManagerContext(
            proposer=self.proposer, reads=reads, files=FileReads(reads), live_state=self.live_state,
            settings=settings, nodes=self.nodes, wake_ups=self.wake_ups, bus=self.bus,
            logs=self.logs,
        )  # fmt: skip
        self.locations, self._use = FileLocations(context), WorkerAvailability(context)
        self.presence, self.worker_history = PresenceWatch(context), WorkerHistory(self.live_state)
        self.fair_queue = FairQueue(context)
        self.transfer_watch = TransferWatch(context)
        self.housekeeping = Housekeeping(context)
        self._check_copies = CheckCopies(context)
        # A new manager gives out no tasks of existing jobs while unreachable nodes may still work
        # on them. This timer ends that wait.
        self._inherited: asyncio.TimerHandle | None = None
        self._term_begun = asyncio.Event()
        self._begin_term(is_elected=False)
        # The listeners before `live_state` must stay there, as they compare events with its old
        # state. The order of the others does not matter.
        listeners: tuple[_Listener, ...] = (
            settings, self._use, self.fair_queue, self.live_state, self.locations, self.presence,
            self.worker_history, self.live_state.claims, self.transfer_watch, self.housekeeping,
            self._check_copies, self,
        )  # fmt: skip
        for listener in listeners:
            self.bus.subscribe(listener.on_event)

    def on_event(self, event: Event) -> None:
        self.manager.events.publish((event,))

    def receive(self, ephemeral_state: bytes) -> None:
        self.manager.ephemeral_state.receive(ephemeral_state)

    async def run(self) -> None:
        async with background(self.presence.run(), self.housekeeping.run()):
            while True:
                self._term_begun.clear()
                async with background(*(work() for work in self.manager.work)):
                    await self._term_begun.wait()

    def would_begin(self, node: NodeId, job: ExpectedJob) -> bool:
        """Return whether a node's worker would probably begin a job at once."""
        live_state = self.live_state
        return any(
            would_render(job, worker, live_state.availability_of(worker.id))
            for worker in live_state.workers.values()
            if worker.node == node and not live_state.claims.leases_of(worker.id)
        )

    async def reload(self) -> None:
        """Load the farm's state again: at the start, and when all of it was replaced.

        No decision may be applied meanwhile, as its events would be taken for older than the loaded
        state.
        """
        await self.settings.load()
        await self.locations.load()
        await self.live_state.load(clock.now_ms())
        await self._use.load()
        await self.fair_queue.load()
        self.worker_history.load()
        self.transfer_watch.on_tables_replaced()
        held_back = self.manager.ready_tasks.held_back
        self._begin_term(is_elected=not self.wake_ups.is_suspended)
        self.manager.ready_tasks.held_back = held_back
        self.bus.close()  # Subscribers have missed events, so they must start over.

    async def start_managing(
        self, inherited_wait_s: float = 0, waits_longer: Callable[[], bool] = lambda: False
    ) -> None:
        """Start managing. All earlier decisions must have been applied on this node.

        Running tasks stay with their workers, and their timeouts restart. No task of the existing
        jobs is given out for `inherited_wait_s` seconds, and then while `waits_longer`, since
        another part of the farm may still work on them.
        """
        for duty in self.duties:
            duty.start_managing()
        self._begin_term(is_elected=True)
        self.manager.take_over()
        # This cancels a timer that is left from an earlier time as the manager.
        self.release_inherited_jobs()
        if inherited_wait_s:
            self.manager.ready_tasks.held_back = frozenset(self.live_state.jobs)
            self._release_later(inherited_wait_s, waits_longer)

    def _release_later(self, wait_s: float, waits_longer: Callable[[], bool]) -> None:
        def release() -> None:
            if waits_longer():
                self._release_later(1.0, waits_longer)
            else:
                self.release_inherited_jobs()

        self._inherited = asyncio.get_running_loop().call_later(wait_s, release)

    def release_inherited_jobs(self) -> None:
        """Give out tasks of the former manager's jobs again, as no unreachable node has any."""
        if self._inherited is not None:
            self._inherited.cancel()
            self.manager.ready_tasks.held_back = frozenset()
            self.wake_ups.wake(WORK_AVAILABLE)

    async def stop_managing(self) -> None:
        for duty in self.duties:
            duty.stop_managing()
        self._begin_term(is_elected=False)

    def _begin_term(self, *, is_elected: bool) -> None:
        """Replace all parts of the manager, as this node begins or ceases to manage.

        Requests that wait in the former parts end with `NotManager`.
        """
        self.wake_ups.suspend()
        if is_elected:
            self.wake_ups.resume()
        self.manager = manager = Manager(self, is_elected=is_elected)
        self.housekeeping.begin_term([*manager.checks(), Check(self._check_copies.delete_unneeded)])
        # The table of which worker has which tasks outlasts a change of manager, as the workers go
        # on with those tasks. Its entries end by events or by their timers.
        claims = self.live_state.claims
        claims.put_back, claims.extra_changed = manager.ready_tasks.put_back, self._use.show_extra
        # Second attempts end, as only the former manager could use their results.
        for extra in list(claims.extras.values()):
            claims.end(extra)
        self._term_begun.set()


class Manager:
    """All parts of the manager, which last until this node begins or ceases to manage.

    While another node is elected, they only answer questions.

    Do not keep this object, but ask `Management` for it each time. `events` is the parts' own event
    bus, and `work` lists the coroutines that run for as long as this object lasts.
    """

    def __init__(self, node: Management, *, is_elected: bool) -> None:
        self._is_elected = is_elected
        self.context = context = node.context
        self.settings, self.live_state, self.files = node.settings, node.live_state, context.files
        self.shaman, self.housekeeping = node.shaman, node.housekeeping
        self.fair_queue = queue = node.fair_queue
        self.worker_history = node.worker_history
        self.transfer_watch = node.transfer_watch

        # Workers and their machines.
        self.workers = workers = CapableWorkers(context, node.locations)
        self.sleep_scheduler = sleep = SleepScheduler(context)
        self.worker_sessions = WorkerSessions(context, sleep)
        self.worker_administration = WorkerAdministration(context, sleep)
        self.machines = Machines(context)
        self.access = AccessChanges(context)
        self.waiting_room = WaitingRoom(takes_over=is_elected and bool(node.settings.access.locks))
        self.ephemeral_state = EphemeralState(
            context, node.housekeeping, node.presence, node.publish, node.wake_machines
        )
        wake = self.ephemeral_state.wake
        self.machine_waker = MachineWaker(context, workers, sleep, queue, node.cards_of, wake)

        # Work.
        waiting = KeptWaiting(context)
        previews = PreviewVideos(context, workers, waiting)
        images, thumbnails = Images(context, workers, waiting), node.thumbnails
        self._one_blender = OneBlender(context, workers)
        self._log_notes = TaskLogNotes(context)
        self.raw_passes = RawPasses(context, workers)
        self.ready_tasks = ReadyTasks(
            context, workers, images, previews, queue, FrameGates(context), self.raw_passes
        )
        self.failures = Failures(context, workers, self.ready_tasks)
        self.task_updates = TaskUpdates(context, workers, self.failures)
        self.file_protection = FileProtection(context, self.task_updates)
        self.task_timeouts = TaskTimeouts(context, workers, self.failures, queue)
        self.frame_checks = FrameChecks(context, thumbnails)
        self.lost_attempts = lost = LostAttempts(context, choosing := asyncio.Lock())
        self.second_attempts = SecondAttempts(context, workers, self.frame_checks, thumbnails, lost)
        self.output_tracking = OutputTracking(context, workers.files)
        self.held_frames = HeldFrames(context, self.ready_tasks)
        self.frame_plans = FramePlans(context, workers, self.ready_tasks, self.raw_passes)
        self.dispatch = Dispatch(
            context, workers, self.ready_tasks, self._one_blender, images, self.task_updates,
            self.second_attempts, self.held_frames, self.frame_plans, lost,
            choosing,
        )  # fmt: skip

        # The queue.
        self.forecast = Forecast(context, queue, workers, sleep, self.held_frames)
        self.condition_changes = ConditionChanges(context)
        self.pause_tasks = PauseTasks(context)
        self.deadlines = Deadlines(context, self.forecast)

        # Features.
        demand = QueueDemand(context, self.forecast, workers.files)
        self.provider = ProviderRequests(context, demand, node.is_provisional)
        self.job_imports = JobImports(context, self._log_notes)

        # Jobs.
        self.job_control = control = JobControl(context)
        self.keeping = keeping = Keeping(context, thumbnails)
        self.kept_thumbnails = KeptThumbnails(context, thumbnails)
        self.job_submission = JobSubmitter(context, node.compiler, self.condition_changes, keeping)
        self.job_removal = JobRemoval(context, node.shaman)
        self.rerendering = Rerendering(context, node.compiler)
        self.final_videos = FinalVideos(context)
        self.outdated_results = OutdatedResults(context)
        self.job_reports = JobReports(
            context, self.ready_tasks, workers, sleep, queue, self.forecast, self.provider, keeping
        )
        self.repairs = Repairs(context, control, self.job_reports)
        self.state_sync = StateSync(context)

        listeners: list[_Listener] = [workers.files, self.ready_tasks, self.frame_checks]
        self.work: Sequence[Callable[[], Coroutine[None, None, None]]] = ()
        if is_elected:
            listeners += (
                workers.probation, images, self._log_notes, self.second_attempts,
                self.pause_tasks, self.provider, self.outdated_results, self.ephemeral_state,
                self.file_protection,
            )  # fmt: skip
            self.work = self.ephemeral_state.run, self.outdated_results.run, node.shaman.run
        self.events = EventBus()
        for listener in listeners:
            self.events.subscribe(listener.on_event)

    def checks(self) -> list[Check]:
        nodes = Check(self.workers.files.check, every_s=2)
        transfers = Check(self.transfer_watch.check, rest=20)
        if not self._is_elected:
            return [nodes, transfers]
        return [
            nodes,
            Check(self.worker_sessions.fail_silent_workers),
            Check(self.provider.check),
            Check(self.machines.remove_temporary_workers),
            Check(lambda _: self.access.expire_temporary_keys()),
            Check(self.sleep_scheduler.apply_all_schedules),
            Check(self.task_timeouts.check),
            Check(self.task_timeouts.end_stalled, every_s=STALL_CHECK_S),
            Check(self.lost_attempts.close_strays),
            Check(self.task_timeouts.move_waiting_tasks),
            Check(self.second_attempts.check),
            Check(self.held_frames.check),
            Check(self.frame_plans.check),
            Check(self.workers.probation.check, every_s=5),
            Check(self.pause_tasks.check),
            Check(lambda _: self.fair_queue.check()),
            Check(lambda _: self._one_blender.allow_processors()),
            Check(lambda _: self.repairs.replace_missing_denoisers()),
            Check(lambda _: self._one_blender.check()),
            Check(self.deadlines.check),
            Check(lambda _: self.machine_waker.check(clock.steady_s()), every_s=5),
            Check(lambda _: self.job_removal.check()),
            Check(self.job_removal.release_checkouts),
            # The following checks run rarely, as they may read all undelivered results, which are
            # many while the artists are away.
            Check(lambda _: self.output_tracking.check(clock.steady_s()), every_s=5, rest=10),
            Check(lambda _: self.machines.check(), every_s=15),
            transfers,
        ]

    def take_over(self) -> None:
        """Go on with the work that the former manager has given out."""
        self.live_state.reset_timeouts(clock.now_ms())
        # The former manager's second attempts have ended with it, so they are no longer shown.
        for worker in self.live_state.availability:
            self.workers.use.show(worker, second_attempt=None)
        self._log_notes.note_inherited_leases()

    def upcoming(self, node: NodeId) -> Iterator[Job]:
        """Yield the jobs of which a node's workers may get their next tasks."""
        for worker in list(self.live_state.workers.values()):
            if worker.node == node and self.live_state.claims.leases_of(worker.id):
                yield from (queue.job for queue in self.ready_tasks.queues_for(worker))

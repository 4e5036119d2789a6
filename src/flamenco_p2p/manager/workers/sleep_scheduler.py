"""Let workers sleep and wake by their schedules, and wake machines for waiting tasks.

A schedule requests a status when it is set, and at each *boundary* between sleep and work. A later
request, such as a person's, holds until the next boundary. The worker's row stores when the last
request was made and when the schedule was set (`requested_ms`, `sleep_set_ms`). So a new manager
neither repeats nor forgets a request.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from datetime import datetime, timedelta, tzinfo
from typing import Final

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.decisions import ChangeSettings, RequestWorkerStatus
from flamenco_p2p.farm.ids import NodeId, WorkerId
from flamenco_p2p.farm.job_reports import InactivePeriod
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.journal import requested_by
from flamenco_p2p.farm.power import WAKE_CALL_PREFIX
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import SleepSchedule, StatusRequest, Takes, Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types, job_sort_key
from flamenco_p2p.rules.workers import sleep as rules

log = logging.getLogger(__name__)

STATUSES_BEFORE_SIGN_ON: Final = frozenset(
    {WorkerStatus.NEW, WorkerStatus.OFFLINE, WorkerStatus.STARTING}
)
A_WEEK_MS: Final = 7 * 24 * 3_600_000
MAX_NIGHT: Final = timedelta(hours=22)
SHUTDOWN_STATUSES: Final = frozenset({WorkerStatus.OFFLINE, WorkerStatus.RESTART})

# Machines are woken only for the first jobs of the queue, as later jobs must wait anyway.
MAX_JOBS: Final = 20


class SleepScheduler(ManagerPart):
    """Asks workers to sleep or wake by their schedules.

    It looks every second, and when a worker signs on, reports or leaves.
    """

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._zones: dict[str, tzinfo] = {}
        self._periods: dict[WorkerId, tuple[SleepSchedule, rules.SchedulePeriod]] = {}

    async def scheduled_status(self, worker: Worker, now_ms: int) -> WorkerStatus:
        """Return the status that a worker's schedule wants now, ignoring people's requests."""
        period = await self._current_period(worker, now_ms)
        return WorkerStatus.AWAKE if period is None else period.status

    async def is_kept_asleep(self, worker: Worker, now_ms: int) -> bool:
        """Return whether a worker sleeps, or is asked to, while its schedule wants it asleep."""
        status = worker.status if worker.requested is None else worker.requested.status
        return status is await self.scheduled_status(worker, now_ms) is WorkerStatus.ASLEEP

    async def missed_request(self, worker: Worker, now_ms: int) -> StatusRequest | None:
        """Return the status that a worker's schedule must still request; None if nothing is due.

        Any request since the schedule's last change between sleep and work takes precedence.
        """
        period = await self._current_period(worker, now_ms)
        if period is None or worker.sleep is None:
            return None
        since_ms = max(_to_ms(period.since), worker.sleep_set_ms)
        if worker.requested_ms > since_ms:
            return None
        wanted, requested = period.status, worker.requested
        is_lazy = worker.sleep.is_lazy and wanted is WorkerStatus.ASLEEP
        if requested is None:
            done = worker.status is wanted or worker.status in STATUSES_BEFORE_SIGN_ON
        else:
            done = requested.status is wanted and (is_lazy or not requested.is_lazy)
        return None if done else StatusRequest(status=wanted, is_lazy=is_lazy)

    async def apply_all_schedules(self, now_ms: int) -> None:
        for worker_id in list(self._live_state.workers):
            try:
                await self.apply_schedule(worker_id, now_ms)
            except Refused as error:
                log.info("a worker could not be asked to sleep or to wake: %s", error)

    async def apply_schedule(self, worker_id: WorkerId, now_ms: int) -> None:
        worker = self._live_state.workers.get(worker_id)
        if worker is None or worker.status is WorkerStatus.ERROR or is_shutting_down(worker):
            return  # The worker gets the schedule's request when it is back.
        missed = await self.missed_request(worker, now_ms)
        if missed is None or (worker.requested is not None and worker.status is missed.status):
            # The worker may be carrying out another request, so the schedule's request waits for
            # its report.
            return
        # Otherwise the journal would name the person who has changed the schedule.
        with requested_by(None):
            await self.request_status(worker.id, missed)

    async def repeat_missed_request(
        self, worker_id: WorkerId, wanted: StatusRequest | None
    ) -> None:
        """Request the status that a worker's schedule wanted before it reported or signed off.

        The report moves the time of the worker's last status request to the present, so the
        schedule's request would otherwise no longer seem due.
        """
        worker = self._live_state.workers.get(worker_id)
        if wanted and worker and worker.status != wanted.status and not is_shutting_down(worker):
            await self.request_status(worker_id, wanted)

    async def request_status(self, worker_id: WorkerId, wanted: StatusRequest) -> None:
        await self._proposer.propose(
            RequestWorkerStatus(worker=worker_id, status=wanted.status, is_lazy=wanted.is_lazy)
        )

    async def wake_times(self, workers: Iterable[Worker], now_ms: int) -> dict[WorkerId, int]:
        """Return when each of the workers that sleep by their schedules will wake."""
        times = {}
        for worker in workers:
            if worker.status is not WorkerStatus.ASLEEP:
                continue
            period = await self._current_period(worker, now_ms)
            if period is None or period.status is not WorkerStatus.ASLEEP:
                continue
            end_ms = _to_ms(period.until)
            # A sleep of a whole day may be followed directly by the next day's sleep.
            if period.until - period.since > MAX_NIGHT:
                end_ms = (await self.planned_sleep([worker], now_ms, now_ms + A_WEEK_MS))[0].end_ms
            if end_ms < now_ms + A_WEEK_MS:
                times[worker.id] = end_ms
        return times

    async def planned_sleep(
        self, workers: Iterable[Worker], now_ms: int, until_ms: int
    ) -> list[InactivePeriod]:
        nights: list[InactivePeriod] = []
        for worker in workers:
            period, begin_ms = await self._current_period(worker, now_ms), now_ms
            while period is not None and worker.sleep is not None and begin_ms < until_ms:
                end_ms = min(until_ms, _to_ms(period.until))
                if period.status is WorkerStatus.ASLEEP:
                    night = InactivePeriod(worker.id, begin_ms, end_ms, asleep=True)
                    if nights and (nights[-1].worker, nights[-1].end_ms) == (worker.id, begin_ms):
                        night = nights.pop()._replace(end_ms=end_ms)
                    nights.append(night)
                begin_ms = end_ms
                zone = await self._zone(worker.sleep.time_zone)
                period = rules.period_at(worker.sleep, zone, period.until)
        return nights

    async def preview(self, schedule: SleepSchedule, now_ms: int) -> tuple[str, str]:
        """Return two texts for people: what a schedule means, and what it wants now.

        Raises `Refused` for an unknown time zone.
        """
        zone = await self.find_zone(schedule.time_zone)
        return rules.describe_schedule(schedule), rules.describe_current_period(
            schedule, zone, clock.utc_datetime(now_ms)
        )

    async def _current_period(self, worker: Worker, now_ms: int) -> rules.SchedulePeriod | None:
        schedule = worker.sleep
        if schedule is None or not schedule.is_active:
            return None
        instant = clock.utc_datetime(now_ms)
        known, period = self._periods.get(worker.id, (None, None))
        if known != schedule or period is None or not period.since <= instant < period.until:
            period = rules.period_at(schedule, await self._zone(schedule.time_zone), instant)
            self._periods[worker.id] = schedule, period
        return period

    async def _zone(self, name: str) -> tzinfo:
        try:
            return await self.find_zone(name)
        except Refused:
            log.warning("this machine does not know the time zone %s and uses its own", name)
            return clock.LOCAL_ZONE

    async def find_zone(self, name: str) -> tzinfo:
        """Return a time zone by name, reading it from disk only once.

        Raises `Refused` if unknown.
        """
        if not name:
            return clock.LOCAL_ZONE
        if name not in self._zones:
            self._zones[name] = await asyncio.to_thread(rules.find_zone, name)
        return self._zones[name]


def is_shutting_down(worker: Worker) -> bool:
    return worker.requested is not None and worker.requested.status in SHUTDOWN_STATUSES


def _to_ms(instant: datetime) -> int:
    return round(instant.timestamp() * 1000)


@dataclass(eq=False)
class MachineWaker(ManagerPart):
    """Wakes sleeping machines over the network for tasks that no awake machine takes.

    All members send the wake-up call, since only members on a machine's own network can reach it.
    """

    _workers: CapableWorkers
    _sleep_scheduler: SleepScheduler
    _fair_queue: FairQueue
    _cards_of: Callable[[NodeId], tuple[NetworkCard, ...]]
    _call: Callable[[tuple[NetworkCard, ...]], None]
    # This keeps each sleeping worker's earlier reason for being unavailable, to restore it later.
    _reasons: dict[WorkerId, str] = field(default_factory=dict)
    _calls: dict[WorkerId, rules.WakeCalls] = field(default_factory=dict)

    async def check(self, now_s: float) -> None:
        for worker_id, calls in list(self._calls.items()):
            if self._claims.leases_of(worker_id) or calls.have_expired(now_s):
                del self._calls[worker_id]
        asleep = await self._sleeping(now_s)
        # Behind a firewall, silence is no sign of sleep. Waking is still worth a try.
        self._show_sleep(() if self._live_state.is_firewalled else asleep)
        jobs = self._live_state.jobs.values() if asleep and not self._settings.now.is_paused else ()
        urgent = sorted(filter(self._fair_queue.may_grow, jobs), key=job_sort_key)[:MAX_JOBS]
        waiting = [await self._ready_work(job, asleep.values()) for job in urgent]
        rested = {
            worker_id
            for worker_id, worker in asleep.items()
            if worker.node is not None
            and self._workers.files.all_down_for((worker.node,), rules.REST_S, now_s)
        }
        needed = rules.workers_to_wake(waiting, rested)
        self._calls = {id_: one for id_, one in self._calls.items() if one.sent or id_ in needed}
        for worker_id in needed:
            calls = self._calls.setdefault(worker_id, rules.WakeCalls(now_s))
            if calls.is_due(now_s):
                log.info("waking the machine of %s", asleep[worker_id].name)
                self._call(self._cards(asleep[worker_id]))
                self._calls[worker_id] = structs.replace(calls, sent=calls.sent + 1, sent_s=now_s)
                # The call is recorded, so that the machine knows that it may go back to sleep
                # afterwards.
                if (node := asleep[worker_id].node) is not None:
                    key, now = WAKE_CALL_PREFIX + node.hex(), str(clock.now_ms())
                    await self._proposer.propose(ChangeSettings(values={key: now}))

    def _show_sleep(self, asleep: Collection[WorkerId]) -> None:
        """Show which machines sleep and can be woken, in place of their last reported reasons."""
        for worker_id in [one for one in self._reasons if one not in asleep]:
            before = self._reasons.pop(worker_id)
            # The earlier reason why the worker is unavailable is restored, unless the worker has
            # reported a new one, and so no longer shows as asleep.
            if self._live_state.availability_of(worker_id).is_asleep:
                self._workers.use.set_reason(worker_id, before)
        for worker_id in asleep:
            present = self._live_state.availability_of(worker_id)
            # The shown reason is saved and replaced if this manager has not done so yet, or if the
            # worker has reported a new reason since.
            if worker_id not in self._reasons or not present.is_asleep:
                self._reasons[worker_id] = present.reason
                reason = "asleep, wakes when needed"
                self._workers.use.set_reason(worker_id, reason, is_asleep=True)

    async def _ready_work(self, job: Job, workers: Iterable[Worker]) -> rules.ReadyWork:
        """Return how many tasks of a job are waiting, and which of these workers could run some."""
        types = {*await self._history.ready_types(job.id)}
        blocked = {*await self._reads.blocked_workers(job.id)}
        able = frozenset(
            worker.id
            for worker in workers
            for one in types.intersection(allowed_task_types(job, worker))
            if (worker.id, one) not in blocked and self._workers.files.can_access_files(job, worker)
        )
        return rules.ReadyWork(job.tally.ready, able)

    async def _sleeping(self, now_s: float) -> dict[WorkerId, Worker]:
        """Return the workers whose machines sleep and can be woken."""
        if self._live_state.is_disconnected:
            return {}
        online = {node.id for node in self._nodes() if node.online}
        now_ms = clock.now_ms()
        found = {}
        for worker in list(self._live_state.workers.values()):
            calls = self._calls.get(worker.id)
            if (
                worker.node not in online
                and self._cards(worker)
                and self._live_state.availability_of(worker.id).takes is not Takes.NOTHING
                and not (calls is not None and calls.have_failed(now_s))
                and rules.may_be_woken(
                    worker,
                    await self._sleep_scheduler.scheduled_status(worker, now_ms),
                    was_asleep=worker.id in self._live_state.were_asleep,
                    turned_off=self._live_state.turned_off.get(worker.node),
                )
            ):
                found[worker.id] = worker
        return found

    def _cards(self, worker: Worker) -> tuple[NetworkCard, ...]:
        return () if worker.node is None else self._cards_of(worker.node)

"""Workers register, sign on and off, or fall silent; people set their status, tags and schedule."""

import hashlib
import hmac
import logging
from collections.abc import Sequence
from dataclasses import dataclass

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, NotAllowed, Outdated, Unfitting, Unknown
from flamenco_p2p.common.notices import Notice, causes
from flamenco_p2p.farm import decisions
from flamenco_p2p.farm.ids import RequestId, TagId, WorkerId, parse_id
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import SleepSchedule, StatusRequest, Tag, Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.manager.workers.imported import ImportedWorkers
from flamenco_p2p.manager.workers.sleep_scheduler import SleepScheduler
from flamenco_p2p.rules.workers.worker_status import can_be_requested, status_at_sign_on

log = logging.getLogger(__name__)

TIMEOUT_EXEMPT_STATUSES = frozenset({WorkerStatus.ERROR, WorkerStatus.OFFLINE, WorkerStatus.NEW})


def secret_digest(worker: WorkerId, secret: str) -> bytes:
    """Return the hash that is stored instead of a worker's password.

    A fast salted hash is enough for a password of 32 random bytes, and every request must compute
    it.
    """
    return hashlib.sha256(worker + secret.encode("utf-8", "surrogateescape")).digest()


class WorkerSessions(ManagerPart):
    def __init__(self, context: ManagerContext, sleep_scheduler: SleepScheduler) -> None:
        super().__init__(context)
        self._sleep_scheduler = sleep_scheduler
        self.imported = ImportedWorkers(context)

    async def fail_silent_workers(self, now_ms: int) -> None:
        """Mark workers that have not reported for too long as failed, and take their tasks back."""
        if not (timeout_ms := self._settings.now.worker_timeout_ms):
            return
        for worker in list(self._live_state.workers.values()):
            silent_ms = now_ms - self._live_state.seen_ms.get(worker.id, now_ms)
            if worker.status in TIMEOUT_EXEMPT_STATUSES or silent_ms < timeout_ms:
                continue
            if self._settings.power_plan(worker.node).is_down:
                await self._proposer.propose(
                    decisions.SignOffWorker(worker=worker.id, activity="Its machine turned off")
                )
                continue
            log.warning("worker %s has not reported for too long", worker.name)
            await self._proposer.propose(
                decisions.SetWorkerStatus(
                    worker=worker.id,
                    status=WorkerStatus.ERROR,
                    # This notice is shown with the task that the worker loses.
                    notice=Notice(causes.STOPPED_REPORTING),
                    heard_ms=self._last_heard(worker, now_ms - silent_ms),
                )
            )

    def _last_heard(self, worker: Worker, reported_ms: int) -> int:
        """Return the last instant at which a silent worker was known to be there.

        For a node's worker this may be later than its last report, as a node's loss is noticed
        within seconds.
        """
        noticed_ms = self._live_state.absent_since_ms.get(worker.id, 0) if worker.node else 0
        # This node has never had a report from the worker, so `reported_ms` means nothing.
        if noticed_ms and worker.id in self._live_state.unheard:
            return noticed_ms
        return max(reported_ms, noticed_ms)

    def authenticate(self, name: str, password: str) -> WorkerId:
        raw = parse_id(name)
        worker = self._live_state.workers.get(WorkerId(raw)) if raw is not None else None
        known = worker.secret_digest if worker is not None else bytes(32)
        given = secret_digest(WorkerId(raw or bytes(16)), password)
        if worker is None or not hmac.compare_digest(known, given):
            raise NotAllowed(
                "The worker's id or password is wrong.",
                remedy="Restart the worker; it registers again.",
            )
        return worker.id

    async def register(
        self,
        *,
        name: str,
        secret: str,
        platform: str,
        address: str,
        task_types: tuple[str, ...],
        request: RequestId,
    ) -> Worker:
        """Register a worker.

        It gets the request's id, so a repeated request adds no second worker.
        """
        worker = WorkerId(request)
        await self._proposer.propose(
            decisions.RegisterWorker(
                worker=worker, name=name, secret_digest=secret_digest(worker, secret),
                platform=platform, address=address, task_types=task_types,
            ),
            request=request,
        )  # fmt: skip
        self._live_state.mark_seen(worker, clock.now_ms())
        return self._live_state.worker(worker)

    async def sign_on(self, decision: decisions.SignOnWorker, request: RequestId) -> WorkerStatus:
        """Sign a worker on; return the status that it must take.

        Raises `NotAllowed` if the worker's data folder was copied from a machine that is online,
        too.
        """
        worker, node = decision.worker, decision.node
        before = self._live_state.worker(worker).node
        is_up = any(one.id == before and one.online for one in self._nodes())
        if node not in (None, before) and is_up:
            raise NotAllowed(
                "Another machine uses this worker's identity: its data folder was copied.",
                remedy="Register as a new worker.",
            )
        await self._proposer.propose(decision, request=request)
        now_ms = clock.now_ms()
        self._live_state.mark_seen(worker, now_ms)
        for lease in self._claims.leases_of(worker):
            lease.has_seen_sign_on = True
        await self.imported.hand_over(worker)
        await self._sleep_scheduler.apply_schedule(worker, clock.now_ms())
        known = self._live_state.worker(worker)
        return status_at_sign_on(
            known.requested, await self._sleep_scheduler.scheduled_status(known, now_ms)
        )

    async def record_status(
        self, worker: WorkerId, status: WorkerStatus, request: RequestId
    ) -> None:
        activity = f"Its machine changed to “{status}”"
        await self._record(
            decisions.SetWorkerStatus(worker=worker, status=status, activity=activity), request
        )

    async def sign_off(self, worker: WorkerId, request: RequestId) -> None:
        await self._record(
            decisions.SignOffWorker(worker=worker, activity="Its machine signed off"), request
        )

    async def _record(
        self, report: decisions.SetWorkerStatus | decisions.SignOffWorker, request: RequestId
    ) -> None:
        worker, now_ms = report.worker, clock.now_ms()
        self._live_state.mark_seen(worker, now_ms)
        missed = await self._sleep_scheduler.missed_request(self._live_state.worker(worker), now_ms)
        await self._proposer.propose(report, request=request)
        await self._sleep_scheduler.repeat_missed_request(worker, missed)

    async def wait_for_requested_status(
        self, worker: WorkerId, wait_s: float
    ) -> StatusRequest | None:
        """Wait up to `wait_s` seconds for a request that a worker changes its status.

        Only sleeping workers call this; awake workers get such requests when they ask for a task.
        """
        self._live_state.mark_seen(worker, clock.now_ms())
        deadline = clock.steady_s() + wait_s
        with self._wake_ups.subscribe((worker,)) as waiter:
            while True:
                known = self._live_state.worker(worker)
                if known.requested is not None:
                    return known.requested
                if known.status is WorkerStatus.ERROR:
                    # The worker was given up as silent, but is here. Nothing would ever wake it
                    # unless it counts as asleep again.
                    await self._proposer.propose(
                        decisions.SetWorkerStatus(worker=worker, status=WorkerStatus.ASLEEP)
                    )
                if not await waiter.wait_until(deadline):
                    return None


@dataclass(eq=False)
class WorkerAdministration(ManagerPart):
    _sleep_scheduler: SleepScheduler

    def worker(self, worker_id: WorkerId) -> Worker:
        if (worker := self._live_state.workers.get(worker_id)) is None:
            raise Unknown("There is no such worker.", remedy="Look at the list of workers.")
        return worker

    async def request_status(
        self, worker_id: WorkerId, wanted: StatusRequest, request: RequestId
    ) -> None:
        """Ask a worker to wake, sleep, shut down or restart.

        Raises `Unknown`, `Unfitting` for an invalid status, and `Outdated` if the worker cannot
        restart.
        """
        worker = self.worker(worker_id)
        if not can_be_requested(worker.status, wanted.status):
            raise Unfitting(
                f"A machine cannot be set to “{wanted.status}”.",
                remedy="Choose awake, asleep, offline or restart.",
            )
        decision = decisions.RequestWorkerStatus(
            worker=worker_id, status=wanted.status, is_lazy=wanted.is_lazy
        )
        try:
            await self._proposer.propose(decision, request=request)
        # The worker cannot restart. Flamenco answers that with the status 412, as `Outdated` does.
        except Unfitting as error:
            raise Outdated(error.problem, remedy=error.remedy) from None

    async def set_tags(
        self, worker_id: WorkerId, tags: Sequence[TagId], request: RequestId
    ) -> None:
        """Replace the tags of a worker. Raises `Unknown`."""
        await self._proposer.propose(
            decisions.SetWorkerTags(worker=worker_id, tags=tuple(tags)), request=request
        )

    async def set_schedule(
        self, worker_id: WorkerId, schedule: SleepSchedule, request: RequestId
    ) -> None:
        """Set the sleep schedule of a worker. Raises `Unknown` and `Refused`.

        Switching a schedule off wakes a worker that sleeps by it, since nothing else would.
        """
        worker = self.worker(worker_id)
        await self._sleep_scheduler.find_zone(schedule.time_zone)
        if not schedule.is_active and await self._sleep_scheduler.is_kept_asleep(
            worker, clock.now_ms()
        ):
            # The worker is woken before the schedule is stored, so that a retry still finds the old
            # schedule active.
            wake = decisions.RequestWorkerStatus(
                worker=worker_id, status=WorkerStatus.AWAKE, is_lazy=False
            )
            await self._proposer.propose(wake, request=derive_request_id(request))
        await self._proposer.propose(
            decisions.SetSleepSchedule(worker=worker_id, schedule=schedule), request=request
        )
        await self._sleep_scheduler.apply_schedule(worker_id, clock.now_ms())

    def tag(self, tag_id: TagId) -> Tag:
        if (tag := self._live_state.tags.get(tag_id)) is None:
            raise Unknown("There is no such tag.", remedy="Look at the list of tags.")
        return tag

    async def create_tag(self, tag: Tag, request: RequestId) -> None:
        """Create a worker tag. Raises `Conflict` if another tag has its name or id."""
        if self._live_state.tags.get(tag.id, tag) != tag:
            raise Conflict(
                "There is another tag with this id.", remedy="Leave the id out to get a new one."
            )
        await self._save_tag(tag, request)

    async def update_tag(
        self, tag_id: TagId, name: str, description: str | None, request: RequestId
    ) -> None:
        """Rename a tag and change its description; None keeps the description.

        Raises `Unknown`, and `Conflict` if the name is taken.
        """
        known = self.tag(tag_id)
        new_description = known.description if description is None else description
        await self._save_tag(Tag(id=tag_id, name=name, description=new_description), request)

    async def _save_tag(self, tag: Tag, request: RequestId) -> None:
        decision = decisions.SaveTag(tag=tag.id, name=tag.name, description=tag.description)
        await self._proposer.propose(decision, request=request)

    async def remove_tag(self, tag_id: TagId, request: RequestId) -> None:
        """Delete a tag. Raises `Unknown`."""
        await self._proposer.propose(decisions.RemoveTag(tag=tag_id), request=request)

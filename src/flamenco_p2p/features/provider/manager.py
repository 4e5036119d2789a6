"""Decides on requests for machines, and keeps their ledger. `service` sends them.

Only one machine calls the provider, so the parts of a split farm cannot both do it. It gets a
request only after the ledger with it is committed, so no later manager makes it again.
"""

import asyncio
import hashlib
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, time, timedelta
from functools import partial
from typing import Final
from urllib.parse import urlsplit

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, Refused, Unknown
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm import decisions
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.events import TaskChanged, WorkerChanged
from flamenco_p2p.farm.hooks import HOOK_PREFIX, PROVIDER, Hook
from flamenco_p2p.farm.ids import JobId, RequestId, WorkerId, format_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.features.provider import rules
from flamenco_p2p.features.provider.rules import Demand, Ledger, rough_duration
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.queue.forecast import Forecast
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.manager.workers.availability import FileAvailability
from flamenco_p2p.manager.workers.machines import TEMPORARY_SILENCE_MS
from flamenco_p2p.rules.hooks import check_hook
from flamenco_p2p.rules.jobs.scheduling import can_work_on, is_schedulable
from flamenco_p2p.rules.queue.shares import parse_amounts
from flamenco_p2p.rules.secrets import without_quotes
from flamenco_p2p.rules.settings.farm_settings import PROVIDER_HOURS
from flamenco_p2p.rules.settings.validation import MAX_COUNT
from flamenco_p2p.store.reads.hooks import progress_text
from flamenco_p2p.wire import provider as wire
from flamenco_p2p.wire.json import rfc3339

log = logging.getLogger(__name__)

PATIENCE_S = 10.0
"""How long tasks wait for the farm's own machines, which also measure them meanwhile."""
CLAIM_WITHIN_S = 10.0
"""While tasks wait, the provider's machine asks more often, unless a call holds it up."""
PROVEN_AFTER_MS: Final = 60_000
"""A machine that cannot work returns its task sooner. So long frames hold up no further request;
`rules.updated_results` sees whether they are finished."""
MAX_JOBS: Final = 20  # in a request
_SETTING_MS: Final = 2000  # `provider set` has steps, and the first may already cause a request
_LINK_HINT: Final = "The farm is locked, so each machine needs a link in FLAMENCO_P2P_CODE."
_KEY: Final = HOOK_PREFIX + PROVIDER


@dataclass(eq=False)
class ProviderRequests(ManagerPart):
    demand: QueueDemand
    _is_provisional: Callable[[], bool]  # the tables may lack changes that only absent nodes have

    def __post_init__(self) -> None:
        super().__post_init__()
        self._lock = asyncio.Lock()
        self._waiting_since_s: float | None = None
        self._unclaimed_since_s = clock.steady_s()
        self._counts_machines = False
        self._have_completed: set[WorkerId] = set()

    def provider(self) -> Hook | None:
        try:
            return msgspec.json.decode(self._settings.stored(_KEY) or "null", type=Hook | None)
        except msgspec.DecodeError:
            return None

    async def ledger(self) -> Ledger:
        """Return the ledger, as this node's tables have it."""
        return rules.parse_ledger(await self._ledger_text())

    def on_event(self, event: TaskChanged | WorkerChanged) -> None:
        if isinstance(event, TaskChanged) and event.status is TaskStatus.COMPLETED:
            worker = None if event.worker is None else self._live_state.workers.get(event.worker)
            if worker is not None and worker.is_temporary:
                self._have_completed.add(worker.id)
        elif isinstance(event, WorkerChanged) and event.worker.deleted_ms is not None:
            self._have_completed.discard(event.worker.id)

    async def save(self, hook: Hook, request: RequestId) -> None:
        hook, looked_ms = check_hook(hook), clock.now_ms() - _SETTING_MS
        if (node := self._node_of(hook)) is None or node.temporary:
            raise Refused(
                "A permanent machine of the farm has to call the provider.",
                remedy="Choose one of `flamenco-p2p nodes`.",
            )
        if not self._settings.has_provider and not self._settings.is_set(PROVIDER_HOURS):
            limit = {PROVIDER_HOURS: rules.DEFAULT_HOURS}
            await self._settings.change(limit, derive_request_id(request))
        values: dict[str, str | None] = {_KEY: msgspec.json.encode(hook).decode()}
        await self._proposer.propose(decisions.ChangeSettings(values=values), request=request)
        await self._change(partial(rules.resumed, looked_ms=looked_ms))
        self._unclaimed_since_s = clock.steady_s()

    async def delete(self, request: RequestId) -> None:
        """Ask for no more machines. The ledger stays, as requested ones may still come."""
        await self._proposer.propose(decisions.ChangeSettings(values={_KEY: None}), request=request)

    async def resume(self) -> None:
        """Go on after failed requests, and count silent or missing machines no longer."""
        looked_ms = clock.now_ms()
        removals = (decisions.RemoveWorker(worker=one.id) for one in self.demand.gone_workers())
        await asyncio.gather(*map(self._proposer.propose, removals))
        await self._change(partial(rules.resumed, looked_ms=looked_ms))

    async def status(self) -> wire.ProviderStatus:
        hook, ledger, settings = self.provider(), await self.ledger(), self._settings.now
        node = None if hook is None else self._node_of(hook)
        demand, _ = await self.demand.now(MAX_COUNT)
        summary = demand.reason
        if demand.machines:
            summary += f" The queue could use {count_noun(demand.machines, 'more machine')}."
        if hook is not None and (demand.machines or ledger.open):
            outlook = "A request follows."
            if clock.steady_s() - self._unclaimed_since_s > CLAIM_WITHIN_S:
                outlook = (
                    "The provider's last call has not ended. Setting the provider again ends it."
                )
            summary += f" {self._reason_to_wait(hook, ledger) or outlook}"
        trouble = "\n".join(filter(None, (self.trouble(ledger) if hook else "", self._silence())))
        is_said = hook is not None and self._has_lacked_link(ledger)
        if ledger.open and self._may_lack_link(ledger.open) and not is_said:
            summary += f" {_LINK_HINT}"
        return wire.ProviderStatus(
            is_set=hook is not None, host=urlsplit(hook.address if hook else "").hostname or "",
            machine="" if node is None else node.name, node=hook.node if hook else "",
            running=len(self.demand.temporary_workers()),
            silent=[format_id(one.id) for one in self.demand.gone_workers()],
            max_machines=settings.provider_max_machines, wanted=demand.machines, summary=summary,
            trouble=trouble, hours_per_day=settings.provider_hours,
            hours_today=round(ledger.hours.today_ms(clock.now_ms()) / rules.HOUR_MS, 2),
            can_resume=bool(self._silence()) or ledger.is_stopped
            or bool(trouble and not self._is_spent(ledger)),
            requests=[
                wire.ShownRequest(
                    id=one.id, time=rfc3339(one.at_ms), machines=one.machines, reason=one.reason,
                    duration_s=one.duration_s, joined=one.joined, is_open=one.is_open,
                    outcome=rules.outcome_of(one),
                )
                for one in ledger.requests
            ],
        )  # fmt: skip

    def trouble(self, ledger: Ledger) -> str:
        """Return what a person should know about the last requests, or ""."""
        hint = f"\n{_LINK_HINT}" if self._has_lacked_link(ledger) else ""
        if stop := self._stop(ledger):
            return f"No more machines are requested: {stop}{hint}"
        return rules.trouble_of(ledger, is_needed=bool(self.demand.waiting_jobs())) + hint

    def _has_lacked_link(self, ledger: Ledger) -> bool:
        last = next((one for one in ledger.requests if not one.is_open), None)
        return bool(last and ledger.failures and self._may_lack_link(last))

    def _may_lack_link(self, request: rules.Request) -> bool:
        return bool(self._settings.access.locks) and not (request.joined or request.trouble)

    async def trouble_for(self, job: JobId) -> str:
        """Return the trouble, if this job waits for the provider's machines."""
        if self._settings.has_provider and any(one.id == job for one in self.demand.waiting_jobs()):
            return without_quotes(self.trouble(await self.ledger()))  # everybody may read it
        return ""

    def _stop(self, ledger: Ledger) -> str:
        until = _local(ledger.hours.ends_ms) if self._is_spent(ledger) else None
        return rules.stop_of(ledger, until)

    def _is_spent(self, ledger: Ledger) -> bool:
        return ledger.hours.has_reached(self._settings.now.provider_hours, clock.now_ms())

    def _silence(self) -> str:
        seen_ms = [
            self._live_state.seen_ms.get(one.id, clock.now_ms())
            for one in self.demand.gone_workers()
            if one.status is not WorkerStatus.OFFLINE  # it has left, and is removed in a moment
        ]
        if not seen_ms:
            return ""
        return rules.silence_of(len(seen_ms), until=_local(max(seen_ms) + TEMPORARY_SILENCE_MS))

    async def claim(self, node: str) -> wire.MachineRequest | None:
        """Record a request and return it, if one is due and this node is to send it."""
        self._unclaimed_since_s = clock.steady_s()
        async with self._lock:
            hook, text = self.provider(), await self._ledger_text()
            ledger = rules.parse_ledger(text)
            if hook is None or hook.node != node or self._reason_to_wait(hook, ledger):
                return None
            room = 1 if ledger.failures else self._room()  # one is enough to fail again
            demand, jobs = await self.demand.now(room)
            present = [_short(one.id) for one in self.demand.temporary_workers()]
            # A machine that has just left is judged first: it may be one too many.
            alive = {*present}.difference(map(_short, self.demand.ended_workers()))
            if not demand.machines or ledger.results.begun - alive:
                return None
            request = rules.Request(
                id=format_id(clock.fresh_request_id()), at_ms=clock.now_ms(),
                machines=demand.machines, reason=demand.reason, duration_s=demand.duration_s,
            )  # fmt: skip
            machines = count_noun(demand.machines, "machine")
            duration = rough_duration(demand.duration_s)
            note = f"requested {machines} for about {duration}: {demand.reason}"
            await self._store(text, rules.with_request(ledger, request, present), note)
        waiting = [
            wire.WaitingJob(id=format_id(job.id), name=job.spec.name, tasks=job.tally.ready)
            for job in jobs[:MAX_JOBS]
        ]
        return wire.MachineRequest(
            id=request.id, machines=request.machines, reason=request.reason,
            duration_s=request.duration_s, running=len(present), jobs=waiting,
        )  # fmt: skip

    async def record_failure(self, id_: str, call: wire.FailedCall) -> None:
        change = partial(
            rules.with_failed_call, id_=id_, trouble=call.trouble, started_none=call.started_none
        )
        await self._change(change, f"could not request machines: {call.trouble}")

    def _room(self) -> int:
        return self._settings.now.provider_max_machines - len(self.demand.temporary_workers())

    def _reason_to_wait(self, hook: Hook, ledger: Ledger) -> str:
        settings, node = self._settings.now, self._node_of(hook)
        if node is None:
            return "The machine that called the provider has left. Set the provider again."
        if not node.online:
            return f"{node.name}, which calls the provider, cannot be reached."
        if self._is_provisional():
            return "Nothing is requested while the farm is provisional."
        if self._is_spent(ledger):
            return "The limit of hours is reached."
        is_full = self._room() <= 0  # then the end of the cooling time brings no request
        cooling_ms = 0 if is_full else settings.provider_cooling_ms
        start_ms, most = settings.provider_start_ms, settings.provider_max_machines
        if why := rules.reason_to_wait(ledger, clock.now_ms(), cooling_ms, start_ms):
            return why
        if is_full:
            return f"The limit of {count_noun(most, 'machine')} is reached."
        since_s = self._waiting_since_s
        if since_s is None or clock.steady_s() - since_s < PATIENCE_S:
            return "The farm's own machines come first, for some seconds."
        return ""

    def _node_of(self, hook: Hook) -> NodeView | None:
        return next((one for one in self._nodes() if format_id(one.id) == hook.node), None)

    async def check(self, now_ms: int) -> None:
        """Note since when tasks wait, and what has become of the open request and the machines."""
        is_set, workers = self.provider() is not None, self.demand.temporary_workers()
        is_needed = is_set and bool(self.demand.waiting_jobs())
        self._waiting_since_s = (self._waiting_since_s or clock.steady_s()) if is_needed else None
        if self._lock.locked():  # an estimate must not hold up the other checks
            return
        if not (is_set or workers or self._counts_machines):
            return
        with suppress(Conflict, Unknown):
            ledger = await self._change(partial(self._observed, now_ms, is_needed=is_needed))
            self._counts_machines = bool(ledger.hours.running)
            if not is_needed:
                self._unclaimed_since_s = clock.steady_s()
            if ledger.hours.is_spent:
                await self._send_away(workers)

    async def _send_away(self, workers: list[Worker]) -> None:
        """Let machines leave after their tasks; they would stay for as long as there is work."""
        requests = (
            decisions.RequestWorkerStatus(worker=one.id, status=WorkerStatus.OFFLINE, is_lazy=True)
            for one in workers
            if one.status is WorkerStatus.AWAKE and one.requested is None
        )
        await asyncio.gather(*map(self._proposer.propose, requests))

    def _observed(self, now_ms: int, ledger: Ledger, *, is_needed: bool) -> Ledger:
        is_set = self._settings.has_provider
        if not (is_set or ledger.hours.running or ledger.open):
            return ledger  # after `provider off`, only its last machines still count
        leases = {one.id: self._claims.leases_of(one.id) for one in self.demand.temporary_workers()}
        present, busy = [*map(_short, leases)], [_short(one) for one in leases if leases[one]]
        midnight = datetime.combine(_local(now_ms).date() + timedelta(days=1), time()).timestamp()
        hours = rules.updated_hours(
            ledger.hours, now_ms, running=len(present), midnight_ms=int(midnight) * 1000,
            limit=self._settings.now.provider_hours if is_set else 0,
        )  # fmt: skip
        results = rules.updated_results(
            ledger.results, present=present, busy=busy, is_needed=is_needed,
            finished=[_short(one) for one in leases if one in self._have_completed],
            ended=[*map(_short, self.demand.ended_workers())],
            has_work=is_set and self.demand.has_work(),
        )  # fmt: skip
        ledger = rules.with_usage(ledger, hours, results)
        if (request := ledger.open) is None:
            return ledger
        proven = [
            _short(worker)
            for worker, own in leases.items()
            if worker in self._have_completed
            or any(now_ms - lease.started_ms > PROVEN_AFTER_MS for lease in own)
            or not (is_needed or own)
        ]
        return rules.with_machines(
            ledger, present=present, proven=proven, busy=busy,
            is_expired=abs(now_ms - request.at_ms) >= self._settings.now.provider_start_ms,
        )  # fmt: skip

    async def _change(self, change: Callable[[Ledger], Ledger], note: str = "") -> Ledger:
        async with self._lock:
            text = await self._ledger_text()
            before = rules.parse_ledger(text)
            if (after := change(before)) != before:
                has_run_out = after.hours.is_spent and not before.hours.is_spent
                stops = has_run_out or (after.is_stopped and not before.is_stopped)
                if stops:
                    note = f"stopped requesting machines: {without_quotes(self._stop(after))}"
                elif after.failures > before.failures:
                    outcome = rules.outcome_of(after.requests[0])
                    note = f"got no work from requested machines: {outcome}"
                await self._store(text, after, note, stops=stops)
            return after

    async def _ledger_text(self) -> str:
        return await self._reads.ask(partial(progress_text, hook=PROVIDER))

    async def _store(
        self, previous: str, ledger: Ledger, note: str, *, stops: bool = False
    ) -> None:
        """Raises `Conflict` if the ledger has changed since it was read."""
        await self._proposer.propose(
            decisions.SaveHookProgress(
                hook=PROVIDER, progress=msgspec.json.encode(ledger).decode(),
                previous=hashlib.sha256(previous.encode()).digest(), note=note,
                stops_requests=stops,
            )
        )  # fmt: skip
        if note:
            log.info("the farm %s", note)


def _local(at_ms: int) -> datetime:
    return clock.utc_datetime(at_ms).astimezone()


def _short(worker: WorkerId) -> str:
    """Return the random end of an id: the ledger may list hundreds."""
    return worker[-6:].hex()


@dataclass(eq=False)
class QueueDemand(ManagerPart):
    _forecast: Forecast
    _file_availability: FileAvailability

    def temporary_workers(self) -> list[Worker]:
        """Return the workers of temporary machines, also silent ones: they may still run."""
        return [one for one in self._live_state.workers.values() if one.is_temporary]

    def gone_workers(self) -> list[Worker]:
        """Return the workers of temporary machines that are off or do not respond."""
        return [one for one in self.temporary_workers() if self._live_state.presence(one).is_gone]

    def ended_workers(self) -> set[WorkerId]:
        return {one.id for one in self.gone_workers() if not self._claims.leases_of(one.id)}

    def has_work(self) -> bool:
        jobs = self._live_state.jobs.values()
        return not self._settings.now.is_paused and any(map(is_schedulable, jobs))

    def waiting_jobs(self) -> list[Job]:
        """Return the jobs with tasks that a new machine, which has no tags, might begin."""
        if self._settings.now.is_paused:
            return []
        waiting = self._live_state.waiting_jobs
        return [
            job
            for job in self._live_state.jobs.values()
            if is_schedulable(job)
            and job.tally.ready
            and job.spec.worker_tag is None
            and job.id not in waiting.held
            and not waiting.unmet_dependencies(job)
            and not self._file_availability.unavailable_reason(job)
        ]

    async def now(self, room: int) -> tuple[Demand, list[Job]]:
        """Return the demand for at most `room` machines, and the jobs that have it."""
        settings = self._settings.now
        if settings.is_paused:
            return Demand(0, "The farm is paused."), []
        remaining = await self._forecast.remaining() if self.waiting_jobs() else []
        awake = [one for one in self.temporary_workers() if self._live_state.is_awake(one.id)]
        has_files = self._file_availability.can_access_files
        jobs = {
            job.id: job
            for job in self.waiting_jobs()
            if not awake or any(can_work_on(job, one) and has_files(job, one) for one in awake)
        }
        at_work = self._live_state.at_work(clock.now_ms())
        waiting = [
            rules.Waiting(one, jobs[id_].tally.ready, len(at_work.get(id_, ())))
            for one in remaining
            if (id_ := one.entry.id) in jobs
        ]
        busy = {worker for some in at_work.values() for worker in some}
        if waiting and any(one.id not in busy for one in awake):
            return Demand(0, "Tasks wait, but a temporary machine is idle."), []
        elsewhere = {job.id for job in self._live_state.jobs.values() if job.tally.ready} - {*jobs}
        if not settings.provider_finish_ms:  # no task is to wait until another job ends
            elsewhere = {*at_work} - {*jobs}
        working = {one for job, some in at_work.items() if job not in elsewhere for one in some}
        demand = rules.demand_of(
            waiting, working=len(working), finish_within_s=settings.provider_finish_ms / 1000,
            room=room, limits=parse_amounts(settings.limits),
        )  # fmt: skip
        return demand, [jobs[one.job.entry.id] for one in waiting]

"""Let this machine sleep or shut down when the queue is done, and tell the farm of its plan."""

import asyncio
import logging
import math
import os
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Final

from flamenco_p2p import clock, routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.cluster.service import ClusterService
from flamenco_p2p.common.errors import Conflict, FarmError
from flamenco_p2p.common.units import parse_duration
from flamenco_p2p.config import Config, save_settings
from flamenco_p2p.farm import power as records
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.events import TaskLeaseChanged
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.power import PowerChange, PowerPlan, PowerState, WhenDone
from flamenco_p2p.features.power import rules
from flamenco_p2p.manager.context import ManagerContext
from flamenco_p2p.rules.jobs.job_sets import ARRIVAL_MS
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.store.reads.lists import Lists
from flamenco_p2p.system.background import repeat
from flamenco_p2p.system.power import MIN_SLEEP_S

if TYPE_CHECKING:
    from flamenco_p2p.features.power.machine import Machine

log = logging.getLogger(__name__)

ROUND_S: Final = 2.0
WARNING_S: Final = 60
HAND_OVER_S: Final = 10.0
GOES_WITHIN_S: Final = 60.0  # after the system has accepted
FROZEN_S: Final = 30.0  # Modern Standby stops programs, but no clock
WAKES_WITHIN_MS: Final = 90_000  # of a call, by two machines' clocks
WAKING_INPUT_S: Final = 10.0  # desktops count waking as input
_MACHINE: Final = f"{__package__}.machine"
_NOT_GONE: Final = "the system has accepted, but not acted. A program may have unsaved work"


@dataclass(eq=False)
class PowerService:
    """`_config`: the present settings. `_unsent`: names a hook or channel with pending events."""

    _node: NodeId
    _folder: Path
    _config: Config
    _cluster: ClusterService
    _farm: ManagerContext
    _url: Callable[[], str]
    _is_submitting: Callable[[], bool]
    _unsent: Callable[[], Awaitable[str]]

    def __post_init__(self) -> None:
        self._setting, self._once = WhenDone(self._config.when_done), WhenDone.AUTO
        self._machine: Machine | None = None
        self._lock = asyncio.Lock()
        self._suspended_s, self._looked_s = clock.suspended_s(), math.inf
        self._start_over(woke_ms=0)

    def _start_over(self, woke_ms: int) -> None:
        """Forget the last queue: the machine was switched on, or has woken."""
        self._on_s, self._woke_ms = clock.steady_s(), woke_ms
        self._is_due = False  # there was work since
        self._has_caught_up = False  # with the farm's log
        self._state, self._since_s, self._why = PowerState.ON, self._on_s, ""
        self._spares = False  # an open Blender: it sleeps instead of shutting down

    @property
    def plan(self) -> PowerPlan:
        action = rules.action_of(self._setting, self._once, was_woken=self._was_woken())
        is_due = action is not WhenDone.STAY_ON and (self._is_due or self._was_woken())
        text = rules.plan_text(action, self._state, self._why, is_due=is_due, spares=self._spares)
        return PowerPlan(
            setting=self._setting, once=self._once, action=action, state=self._state,
            text=text, is_due=is_due,
        )  # fmt: skip

    def plan_of(self, node: NodeId) -> PowerPlan:
        return self.plan if node == self._node else self._farm.settings.power_plan(node)

    def on_event(self, event: TaskLeaseChanged) -> None:
        """Note jobs that begin and end between two rounds."""
        self._is_due |= self._has_caught_up

    async def change(self, change: PowerChange) -> PowerPlan:
        """Raises `Conflict`, and `FarmError` if the farm cannot store the plan."""
        if self._config.temporary:
            raise Conflict("This machine is temporary.", remedy="It leaves the farm by itself.")
        async with self._lock:
            if self._state is PowerState.DOWN:
                raise Conflict("This machine is already turning off.", remedy="Switch it on again.")
            self._is_due |= self._has_work()
            before = self._setting, self._once
            self._setting, self._once = change.setting or self._setting, change.once or self._once
            self._enter(PowerState.ON)
            try:
                await self._store(change)
            except FarmError, OSError:
                self._setting, self._once = before
                raise
            if change.once:
                self._has_caught_up, self._on_s = True, -math.inf
            if self.plan.action is WhenDone.SHUT_DOWN:
                (await asyncio.to_thread(import_module, _MACHINE)).prepare_shutdown()
            return self.plan

    async def _store(self, change: PowerChange) -> None:
        try:
            await self._publish()
        except FarmError:
            if self.plan.action is not WhenDone.STAY_ON:  # that needs no manager
                raise
        if change.setting:
            values = {"when_done": change.setting.value}
            await asyncio.to_thread(save_settings, self._folder, os.environ, values)

    async def run(self) -> None:
        try:
            if not self._config.temporary:
                async with asyncio.TaskGroup() as self._tasks:
                    await repeat(self._round, ROUND_S, "checking whether the queue is done")
        finally:
            if self._machine is not None:
                await self._machine.close()

    async def _round(self) -> None:
        before_s, self._suspended_s = self._suspended_s, clock.suspended_s()
        was_frozen = clock.steady_s() - self._looked_s > FROZEN_S
        async with self._lock:
            try:
                if was_frozen or self._suspended_s - before_s > MIN_SLEEP_S:
                    self._enter(PowerState.ON)
                    self._start_over(clock.now_ms())
                    await asyncio.sleep(ROUND_S)  # until then, its old data may pass for fresh
                else:
                    await self._step()
            except FarmError as error:
                if self._state is not PowerState.REFUSED:
                    self._enter(PowerState.ON, str(error).rstrip("."))
            finally:
                self._looked_s = clock.steady_s()

    async def _step(self) -> None:
        status = self._cluster.status
        if self._state is PowerState.DOWN:
            if clock.steady_s() - self._since_s > GOES_WITHIN_S:
                self._stay_on(_NOT_GONE)
        elif status.manager() is None:
            if self._state is PowerState.WARNING:
                self._enter(PowerState.ON, "the farm has no manager")
        elif self._has_caught_up or status.is_fresh():
            if not self._has_caught_up:
                self._has_caught_up, stored = True, self._stored_plan()
                is_same_queue = self._has_work() and not stored.is_down
                self._once = stored.once if is_same_queue else WhenDone.AUTO
            await self._decide()
            if not self._cluster.replica.unused:  # or it would no longer join another farm
                await self._publish()

    async def _notice_person(self) -> None:
        if self._was_woken():
            idle_s = (await (await self._own_machine()).presence()).idle_s
            awake_s = (clock.now_ms() - self._woke_ms) / 1000
            if idle_s is not None and idle_s < awake_s - WAKING_INPUT_S:
                self._woke_ms = 0  # a person has taken it over

    async def _decide(self) -> None:
        await self._notice_person()
        action = self.plan.action
        if self._has_work():
            self._is_due = True
            self._enter(PowerState.ON, self._later_reason())
            if self._why and action is not WhenDone.STAY_ON:
                await (await self._own_machine()).stay_awake()
        elif not (self._is_due or self._was_woken()):
            return
        elif (why := await self._submission_reason()) or self._has_work():  # it has just arrived
            self._enter(PowerState.ON, why)
        elif action is WhenDone.STAY_ON:
            self._stay_on()
        elif why := await self._farm_reason():
            self._enter(PowerState.ON, why)
            await (await self._own_machine()).stay_awake()
        else:
            await self._leave_unless_needed(action)

    async def _leave_unless_needed(self, action: WhenDone) -> None:
        why, is_used = await self._machine_reason(action)
        if is_used and self._state is PowerState.WARNING:
            self._stay_on()
        elif why:
            self._enter(PowerState.ON, why)
        elif self._state is not PowerState.WARNING:
            await self._warn(action)
        elif clock.steady_s() - self._since_s >= WARNING_S and not self._must_go_last():
            await self._turn_off(action)

    async def _warn(self, action: WhenDone) -> None:
        machine = await self._own_machine()
        spares = action is WhenDone.SHUT_DOWN and await asyncio.to_thread(machine.has_open_blender)
        self._enter(PowerState.WARNING, spares=spares)
        await self._publish()
        text = f"This machine {self.plan.text}. To keep it on, move the mouse."
        log.warning("%s Or run: flamenco-p2p when-done --cancel", text)
        await machine.system.warn(text, WARNING_S)

    async def _turn_off(self, action: WhenDone) -> None:
        if self._spares:
            action = WhenDone.SLEEP  # not in its plan, or another machine would stay on to wake it
        self._enter(PowerState.DOWN, spares=self._spares)
        await self._publish()
        await self._cluster.departure.leave(HAND_OVER_S)
        if self._has_work():
            self._enter(PowerState.ON)
        elif refusal := await (await self._own_machine()).system.turn_off(action):
            self._stay_on(refusal)

    def _stay_on(self, refusal: str = "") -> None:
        """Do nothing more until there was work again."""
        self._is_due, self._once, self._woke_ms = False, WhenDone.AUTO, 0
        self._enter(PowerState.REFUSED if refusal else PowerState.ON, refusal)
        if refusal:
            log.warning("This machine %s.", self.plan.text)

    def _enter(self, state: PowerState, why: str = "", *, spares: bool = False) -> None:
        if self._state is PowerState.DOWN:
            self._cluster.departure.cancel_leave()
        if self._machine is not None:
            self._machine.keep_awake.set_needed(is_needed=False)
        self._state, self._since_s, self._why = state, clock.steady_s(), why
        self._spares = spares

    async def _publish(self) -> None:
        if self.plan == self._stored_plan():
            return
        async with FarmClient(self._url(), "the node") as farm:
            await farm.call(routes.REPORT_POWER_PLAN, format_id(self._node), body=self.plan)

    def _stored_plan(self) -> PowerPlan:
        return self._farm.settings.power_plan(self._node)

    def _was_woken(self) -> bool:
        called_ms = self._farm.settings.stored(records.WAKE_CALL_PREFIX + self._node.hex())
        return called_ms is not None and abs(int(called_ms) - self._woke_ms) < WAKES_WITHIN_MS

    def _has_work(self) -> bool:
        """A machine that the farm woke can be woken again, so it need not wait for a later job."""
        if self._was_woken() and self.plan.action is WhenDone.SLEEP and self._later_reason():
            return not rules.staying_nodes(*self._own_and_others())
        return bool(self._farm.live_state.claims.leases) or any(self._open_jobs())

    def _later_reason(self) -> str:
        state, jobs = self._farm.live_state, self._open_jobs()
        if state.claims.leases or any(job.id not in state.waiting_jobs.held for job in jobs):
            return ""
        return next((f"“{self._title(job)}” starts later" for job in self._open_jobs()), "")

    def _title(self, job: Job) -> str:
        return self._farm.live_state.title(job.id, job.spec.name)

    def _open_jobs(self) -> Iterator[Job]:
        """Paused and failed jobs wait for a person, and so do the jobs that only follow them."""
        state = self._farm.live_state
        for job in state.jobs.values():
            if _is_open(job) and not state.waiting_jobs.unmet_dependencies(job):
                yield job

    def _must_go_last(self) -> bool:
        """The manager stays until the other machines that go have handed over their votes."""
        status = self._cluster.status
        others = status.other_nodes() if status.is_manager else ()
        return any(
            one.role == "voter" or not one.power.is_down
            for one in others
            if one.responds and one.power.is_leaving
        )

    def _own_and_others(self) -> tuple[NodeView, list[NodeView]]:
        nodes = {one.id: one for one in self._cluster.status.nodes()}
        return nodes.pop(self._node), [*nodes.values()]

    async def _submission_reason(self) -> str:
        sets = await Lists(self._cluster.reads).sets_changed_since(clock.now_ms() - ARRIVAL_MS)
        # The tables show a new job a moment before the live state hears of it.
        waiting = {job.id for jobs in sets for job in jobs if _is_open(job)}
        if self._is_submitting() or waiting - self._farm.live_state.jobs.keys():
            return "a job is being submitted"
        return rules.set_reason(sets, clock.now_ms())

    async def _farm_reason(self) -> str:
        own, others = self._own_and_others()
        membership = self._cluster.membership
        cards = {one.id: membership.address_book.cards(one.id) for one in others}
        cards[own.id] = membership.greeting().cards
        networks = {node: {card.network for card in its} for node, its in cards.items()}
        with_workers = {one.node for one in self._farm.live_state.workers.values()}
        if why := rules.waking_reason(own, others, networks, with_workers):
            return why
        now_ms = clock.now_ms()
        async for page in self._farm.files.undelivered_pages():
            places = {(one.task.job, one.checkout.submitting_node, one.holders) for one in page}
            needed = {one[0] for one in places if rules.holds_up_delivery(own, others, *one[1:])}
            for job_id in sorted(needed):
                if (job := await self._cluster.reads.job(job_id)) and rules.is_awaited(job, now_ms):
                    return f"results of “{self._title(job)}” are not delivered yet"
        receiver = await self._unsent()
        return receiver and f"messages to “{receiver}” are not delivered yet"

    async def _machine_reason(self, action: WhenDone) -> tuple[str, bool]:
        away_after_s = parse_duration(self._config.away_after) / 1000
        if clock.steady_s() - self._on_s < away_after_s and not self._was_woken():
            return "it was just switched on", False  # its person may be at the login screen
        machine = await self._own_machine()
        why, is_used = rules.person_reason(await machine.presence(), max(away_after_s, WARNING_S))
        return why or await machine.program_reason(action), is_used

    async def _own_machine(self) -> Machine:
        if self._machine is None:  # most nodes never need it
            module = await asyncio.to_thread(import_module, _MACHINE)
            self._machine = module.Machine()
            self._tasks.create_task(self._machine.keep_awake.run())
        return self._machine


def _is_open(job: Job) -> bool:
    return job_state(job, 0) is JobState.WAITING and not job.is_deleted

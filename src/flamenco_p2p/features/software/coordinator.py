"""Lead the update of the farm, and report how far it is."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from flamenco_p2p import __version__, clock
from flamenco_p2p.client.errors import optional_request
from flamenco_p2p.client.peer_software import ask_for_software, order_undo, order_update
from flamenco_p2p.common.errors import Conflict, FarmError, Unknown
from flamenco_p2p.common.versions import version_key
from flamenco_p2p.farm import software as records
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import RequestId, WorkerId, format_id
from flamenco_p2p.farm.software import STOPPED, MachineSoftware, UpdateOrder, UpdateStep
from flamenco_p2p.features.software import rules
from flamenco_p2p.features.software.context import SoftwareContext
from flamenco_p2p.features.software.updater import Updater
from flamenco_p2p.rules.settings.farm_settings import UPDATE_TO

log = logging.getLogger(__name__)

COORDINATE_EVERY_S: Final = 1.0
LOOK_AGAIN_S: Final = 300.0  # while no machine waits, comes or goes
IDLE_S: Final = 5.0
ANSWER_WITHIN_S: Final = 4.0
INTERACTIVE_TIMEOUT_S: Final = 2.0
AWAY_LIMIT_S: Final = 240.0  # for a restart, and a rollback


@dataclass(eq=False)
class Coordinator:
    """Leads the update while this node is the manager of the newest version; `rules` decides.

    Only a person's request is stored, as the setting `update_to`. The machines themselves know how
    far they are, so the next manager continues where this one stops.

    `awaits_other_versions`: machines that render with another version are about to switch.
    """

    context: SoftwareContext
    updater: Updater
    own_software: Callable[[], Awaitable[MachineSoftware]]

    def __post_init__(self) -> None:
        self._updating: dict[str, tuple[float, MachineSoftware]] = {}  # as they last answered
        self._wake = asyncio.Event()
        self.awaits_other_versions = False

    async def newer_node(self) -> NodeView | None:
        """Return the node that takes the requests about updates instead of this one, if any.

        It has the newest version, and is the manager of that version if there is one.
        """
        nodes = self._newer_nodes()
        answers = await asyncio.gather(*(self._ask(one, INTERACTIVE_TIMEOUT_S) for one in nodes))
        managers = {one.node for one in answers if one is not None and one.is_manager}

        def rank(node: NodeView) -> tuple[object, bool]:
            return version_key(node.version), format_id(node.id) in managers

        return max(nodes, key=rank, default=None)

    async def report(self) -> records.FarmUpdate:
        machines = await self._survey()
        known = {one.node for one in machines}
        nodes = self.context.cluster.nodes()
        off = [one for one in nodes if format_id(one.id) not in known and not one.temporary]
        last = {  # a node that has restarted has not met them, but their workers are stored
            one.node: one.software.split(" ")[1]
            for one in self.context.live_state.workers.values()
            if one.software.startswith("flamenco-p2p ")
        }
        off = [replace(one, version=one.version or last.get(one.id, "")) for one in off]
        return rules.farm_update(machines, off, self._target())

    async def software_of(self, worker_id: WorkerId) -> MachineSoftware | None:
        """Return the programs of a worker's machine; None if its node does not answer soon."""
        context = self.context
        if (worker := context.live_state.workers.get(worker_id)) is None:
            return None
        if worker.node == context.node:
            return await self.own_software()
        node = next((one for one in context.neighbours() if one.id == worker.node), None)
        return None if node is None else await self._ask(node, INTERACTIVE_TIMEOUT_S)

    async def start(self, source: str, request: RequestId) -> None:
        """Update all machines to the version of `source`; "": to the newest. Raises `FarmError`."""
        machines = await self._survey()
        target = self._target()
        if target is not None and rules.farm_update(machines, (), target).is_running:
            if not source:
                return
            raise Conflict("An update is running.", remedy="Wait for its end, or cancel it.")
        build, is_chosen = _build_of(source, machines), bool(source)
        needing = [one for one in machines if rules.needs(one, build, is_chosen=is_chosen)]
        if all(one.by_hand for one in needing):
            raise Conflict(
                f"No machine can be updated to {build.version}.",
                remedy="“Machines” and `flamenco-p2p versions` show what each one has.",
            )
        attempt = max(clock.now_ms(), 0 if target is None else target.attempt + 1)
        proven = len(rules.holders(build.id, machines))
        target = rules.UpdateTarget(build.version, build.id, attempt, proven, is_chosen)
        await self.context.settings.change({UPDATE_TO: str(target)}, request)
        self._wake.set()

    async def cancel(self, request: RequestId) -> None:
        """Stop the update before further machines switch. Raises `FarmError`."""
        if self._target() is not None:
            await self.context.settings.change({UPDATE_TO: STOPPED}, request)

    async def undo(self, request: RequestId) -> None:
        """Let the machines of the last update go back, this one last. Raises `FarmError`."""
        machines = await self._survey()
        if any(one.is_going_back for one in machines):
            return
        if why := rules.why_no_undo(machines):
            raise Conflict(why)
        await self.cancel(request)  # else they would be updated again
        machines = await self._survey()  # further machines may have been told to switch meanwhile
        own, urls = format_id(self.context.node), {format_id(n.id): n.url for n in self._members()}
        failures = []
        for machine in sorted(rules.last_updated(machines), key=lambda one: one.node == own):
            try:
                if machine.node == own:
                    await self.updater.go_back()
                else:
                    peers = self.context.transfers.peers
                    self._remember(await order_undo(peers, urls.get(machine.node, "")))
            except FarmError as error:
                failures.append(f"{machine.name} keeps its version: {error}")
        if failures:
            raise Conflict(" ".join(failures))

    async def run(self) -> None:
        seen: object = None
        looked_s, is_running = float("-inf"), False
        while True:
            await clock.aligned_wait(self._wake, COORDINATE_EVERY_S if is_running else IDLE_S)
            self._wake.clear()
            manager = self.context.cluster.manager()
            leads = manager is not None and manager.here
            if (target := self._target()) is None or not leads or self._newer_nodes():
                seen, is_running, self.awaits_other_versions = None, False, False
                continue
            now = (target, [(one.id, one.version) for one in self._members()])
            if is_running or now != seen or clock.steady_s() - looked_s > LOOK_AGAIN_S:
                seen, looked_s, is_running = now, clock.steady_s(), True
                try:
                    is_running = await self._advance(target)
                except FarmError as error:
                    log.info("the update waits: %s", error)

    async def _advance(self, target: rules.UpdateTarget) -> bool:
        """Take the next step, if it is due; return whether more follow."""
        context, machines = self.context, await self._survey()
        if target != self._target():
            return True
        if rules.must_stop(target, machines):
            log.warning("the update to %s stops, as a machine went back", target.version)
            await self.cancel(clock.fresh_request_id())
            return False
        others = {format_id(one.id) for one in context.cluster.other_versions()}
        self.awaits_other_versions = rules.awaits_other_versions(target, machines, others)
        state = context.live_state
        working = (one for one in state.workers.values() if state.claims.leases_of(one.id))
        busy = {format_id(one.node) for one in working if one.node}
        if copying := rules.next_to_copy(target, machines):
            await self._order(copying, self._order_for(target, machines, only_copy=True))
        elif switching := rules.next_to_switch(target, machines, busy):
            log.info("updating %s to %s", ", ".join(one.name for one in switching), target.version)
            for one in switching:
                self._remember(replace(one, step=UpdateStep.FINISHING))  # its answer may get lost
            await self._order(switching, self._order_for(target, machines, only_copy=False))
        answered = {one.node for one in machines}
        is_complete = all(format_id(one.id) in answered for one in self._members())
        if not is_complete or rules.farm_update(machines, (), target).is_running:
            return True
        if target.is_chosen:  # else it would replace the next build that a person installs
            lasting = str(target._replace(is_chosen=False))
            await context.settings.change({UPDATE_TO: lasting}, clock.fresh_request_id())
        return False

    def _order_for(
        self, target: rules.UpdateTarget, machines: Sequence[MachineSoftware], *, only_copy: bool
    ) -> UpdateOrder:
        source = rules.holders(target.build, machines)[0]
        assert source.build is not None  # noqa: S101 -- it has the build
        return UpdateOrder(
            build=source.build, source=source.node, attempt=target.attempt,
            trial_s=self.context.settings.now.canary_ms / 1000, only_copy=only_copy,
        )  # fmt: skip

    async def _order(self, machines: Sequence[MachineSoftware], order: UpdateOrder) -> None:
        """Send an order to machines. This one comes last, as it may end at once."""

        async def send(node: NodeView) -> None:
            with optional_request(f"{node.name} has not taken the order to update.", log.info):
                await order_update(self.context.transfers.peers, node.url, order)

        ids = {one.node for one in machines}
        await asyncio.gather(*(send(one) for one in self._members() if format_id(one.id) in ids))
        if format_id(self.context.node) in ids:
            self.updater.begin(order)

    def _members(self) -> list[NodeView]:
        """Return the connected machines; temporary ones keep the version of their image."""
        return [one for one in self.context.connected_nodes() if not one.temporary]

    def _newer_nodes(self) -> list[NodeView]:
        own = version_key(__version__)
        return [one for one in self._members() if version_key(one.version) > own]

    def _target(self) -> rules.UpdateTarget | None:
        return rules.parse_target(self.context.settings.now.update_to)

    async def _survey(self) -> list[MachineSoftware]:
        """Return the machines that answer, and those that are away for their update."""
        answers = await asyncio.gather(self.own_software(), *map(self._ask, self._members()))
        machines = {one.node: one for one in answers if one is not None}
        for one in machines.values():
            self._remember(one)
        away = {
            node: replace(one, step=UpdateStep.STARTING)
            for node, (seen_s, one) in self._updating.items()
            if clock.steady_s() - seen_s < AWAY_LIMIT_S
        }
        return [*(away | machines).values()]

    def _remember(self, machine: MachineSoftware) -> None:
        if machine.step not in (UpdateStep.NONE, UpdateStep.COPYING):
            self._updating[machine.node] = clock.steady_s(), machine
        else:
            self._updating.pop(machine.node, None)

    async def _ask(
        self, node: NodeView, within_s: float = ANSWER_WITHIN_S
    ) -> MachineSoftware | None:
        with suppress(FarmError, TimeoutError):
            async with asyncio.timeout(within_s):
                return await ask_for_software(self.context.transfers.peers, node.url)
        return None


def _build_of(source: str, machines: list[MachineSoftware]) -> records.Build:
    """Return the build of a machine; for "" the newest one. Raises `Unknown`, `Conflict`."""
    if source:
        machines = [one for one in machines if source in (one.name, one.node)]
    if not machines:
        raise Unknown(
            f"No machine “{source[:80]}” is on.",
            remedy="“Machines” and `flamenco-p2p versions` list them.",
        )
    if (build := rules.newest_build(machines)) is None:
        raise Conflict(
            "The version cannot be copied from there now.",
            remedy="“Machines” and `flamenco-p2p versions` say why.",
        )
    return build

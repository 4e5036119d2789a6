"""Update this machine, and lead the update of the farm while this node is the manager.

`features/software/supervisor` starts the new version, and rolls back if it fails.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from flamenco_p2p import __version__, clock
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.peer_software import ask_for_software, order_undo, order_update
from flamenco_p2p.common.errors import Conflict, FarmError, Unknown
from flamenco_p2p.common.machine.own_folders import delete_tree, make_folder
from flamenco_p2p.farm import software as records
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import RequestId, WorkerId, format_id
from flamenco_p2p.farm.software import STOPPED, MachineSoftware, UpdateOrder, UpdateStep
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.features.software import rules, updates
from flamenco_p2p.features.software.context import SoftwareContext
from flamenco_p2p.features.software.offers import FolderCopies
from flamenco_p2p.rules.settings.farm_settings import UPDATE_TO
from flamenco_p2p.store.tables import FORMAT
from flamenco_p2p.system.background import background
from flamenco_p2p.system.disk import unused_path

log = logging.getLogger(__name__)

LOOK_EVERY_S: Final = 0.5
CUT_OFF_LIMIT_S: Final = 75.0  # a machine that was long away is dialled once a minute
_SIGNED_ON: Final = (WorkerStatus.AWAKE, WorkerStatus.ASLEEP)

COORDINATE_EVERY_S: Final = 1.0
LOOK_AGAIN_S: Final = 300.0  # while no machine waits, comes or goes
IDLE_S: Final = 5.0
ANSWER_WITHIN_S: Final = 4.0
INTERACTIVE_TIMEOUT_S: Final = 2.0
AWAY_LIMIT_S: Final = 240.0  # for a restart, and a rollback


class Updater:
    """Call `load`, then `run`. `ready` is set when the node should end for another version.

    It gets the order of an update, or None if the node goes back to its former version.
    """

    def __init__(self, context: SoftwareContext) -> None:
        self._context = context
        self._orders: asyncio.Queue[UpdateOrder] = asyncio.Queue()
        self._canary: updates.Canary | None = None
        self.step = UpdateStep.NONE
        self.failure: records.UpdateFailure | None = None
        self.former_version = ""  # before the last update; "": it is gone
        self.is_going_back = False
        self._way_back: updates.WayBack | None = None
        self._saving = asyncio.Lock()
        loop = asyncio.get_running_loop()
        self._chosen: asyncio.Future[UpdateOrder | None] = loop.create_future()
        self.ready: asyncio.Future[UpdateOrder | None] = loop.create_future()

    async def load(self) -> None:
        state = await asyncio.to_thread(updates.read_state, self._context.data_dir)
        self.failure, canary = state.failure, state.canary
        if canary and updates.is_running(canary.order.build):
            self._canary = canary
            self.step = UpdateStep.CANARY if canary.has_joined else UpdateStep.STARTING
            self._way_back = updates.WayBack(build=state.current, level=FORMAT)
        elif state.current and updates.is_running(state.current):
            self._way_back = state.way_back
        if self._canary is None:
            await self._context.cluster.way_back.close()
        if self._way_back is not None:
            self.former_version = await asyncio.to_thread(updates.former_version, self._way_back)

    @property
    def can_go_back(self) -> bool:
        way_back = self._way_back
        return way_back is not None and way_back.level >= FORMAT

    async def go_back(self) -> None:
        """Start the former version after the present task, or after a crash. Raises `Conflict`."""
        async with self._saving:
            if self.is_going_back:
                return
            is_settled = self.step in rules.SETTLED_STEPS
            if self._way_back is None or not self.can_go_back or not is_settled:
                raise Conflict("It cannot go back to its former version now.")
            before, self.step = self.step, UpdateStep.FINISHING
            state = updates.UpdateState(current=self._way_back.build)
            try:
                await asyncio.to_thread(updates.write_state, self._context.data_dir, state)
            except OSError as error:
                self.step = before
                raise Conflict(f"Its data folder cannot be written: {error.strerror}.") from error
            self.is_going_back = True
            self._chosen.set_result(None)
        log.info("going back to version %s after this task", self.former_version)

    def begin(self, order: UpdateOrder) -> None:
        if self.step is UpdateStep.NONE:
            self.step, self.failure = UpdateStep.COPYING, None
            self._orders.put_nowait(order)

    async def run(self) -> None:
        async with background(self._follow_orders()):
            order = await self._chosen
        self.step = UpdateStep.FINISHING
        if (worker := self._context.worker()) is not None:
            await worker.finish()
        while self._context.is_submitting():  # noqa: ASYNC110 -- rare, and in no hurry
            await asyncio.sleep(LOOK_EVERY_S)
        self.step = UpdateStep.STARTING
        self.ready.set_result(order)

    async def _follow_orders(self) -> None:
        if self._canary is not None:
            await self._pass_canary(self._canary)
        while not await self._prepare(order := await self._orders.get()):
            self.step = UpdateStep.NONE
        self._chosen.set_result(order)

    async def _prepare(self, order: UpdateOrder) -> bool:
        """Copy and check a version; return whether it may be started."""
        try:
            await self._fetch(order)
        except (FarmError, OSError) as error:
            log.warning("not updating to %s: %s", order.build.version, error)
            self.failure = records.UpdateFailure(
                build=order.build.id, attempt=order.attempt, why=str(error)
            )
            return False
        log.info("version %s has arrived; restarting after this task", order.build.version)
        return True

    async def _fetch(self, order: UpdateOrder) -> None:
        context = self._context
        source = next((n for n in context.neighbours() if format_id(n.id) == order.source), None)
        if source is None:
            raise Conflict("It is not connected to the machine with the new version.")
        running = await asyncio.to_thread(updates.running_build)
        if why := await asyncio.to_thread(updates.how_to_update, context.config, source):
            raise Conflict(why)
        if running is None or running.id == order.build.id:
            raise Conflict(updates.RESTART if running is None else "It has this version.")
        by_hand = await asyncio.to_thread(updates.install_by_hand, updates.url_for_people(source))
        if running.formats != order.build.formats:
            raise Conflict("The new version converts the data, with no way back.", remedy=by_hand)
        folder = updates.build_folder(context.data_dir, order.build)
        if updates.is_running(order.build):
            raise Conflict("Its program was changed by hand.", remedy=by_hand)
        await asyncio.to_thread(import_module, f"{__package__}.pythons")  # the import is slow
        from flamenco_p2p.features.software.pythons import make_runnable

        scratch, copies = unused_path(folder.parent, f"{folder.name}."), FolderCopies(context)
        unpacked = scratch / "files"
        try:
            await asyncio.to_thread(make_folder, scratch)
            await copies.fetch(source, order.build.id, unpacked, as_links=False)
            source_first = sorted(context.neighbours(), key=lambda node: node.id != source.id)
            await make_runnable(
                unpacked, order.build, context.data_dir, source_first, copies, by_hand
            )
            await asyncio.to_thread(_install, unpacked, folder, context.data_dir)
        finally:
            await asyncio.to_thread(delete_tree, scratch, ignore_errors=True)

    async def _pass_canary(self, canary: updates.Canary) -> None:
        """The supervisor rolls back if `has_joined` is false once its limit has passed."""
        while True:
            while not canary.has_joined:
                await asyncio.sleep(LOOK_EVERY_S)
                if self._is_working() and not await self._is_cut_off():
                    await self._save(canary=(canary := replace(canary, has_joined=True)))
            self.step = UpdateStep.CANARY
            if await self._lasts(canary.order.trial_s):
                break
            await self._save(canary=(canary := replace(canary, has_joined=False)))
        await self._save(current=canary.order.build, canary=None, way_back=self._way_back)
        self.step = UpdateStep.NONE
        log.info("version %s has passed its canary period", __version__)

    async def _lasts(self, trial_s: float) -> bool:
        """Return True after this time; False if a machine appears to which it cannot connect."""
        worker = self._context.worker()
        began_s = well_s = clock.steady_s()
        while clock.steady_s() - well_s < CUT_OFF_LIMIT_S:
            if worker is not None:
                worker.end_node_if_failed()  # a node that cannot render is as bad as none
            if not await self._is_cut_off():
                well_s = clock.steady_s()
                if well_s - began_s >= trial_s and not (worker is not None and worker.has_failed):
                    return True
            await asyncio.sleep(LOOK_EVERY_S)
        return False

    async def _is_cut_off(self) -> bool:
        """Being alone is no fault. Being alone although a member is there is one."""
        return not self._context.neighbours() and await self._context.cluster.finds_member()

    def _is_working(self) -> bool:
        context = self._context
        worker = context.worker()
        is_signed_on = worker is None or (
            worker.has_signed_on and any(one.status in _SIGNED_ON for one in context.own_workers())
        )
        has_farm = context.cluster.manager() is not None and context.cluster.is_fresh()
        return has_farm and is_signed_on

    async def _save(self, **changes: object) -> None:
        """Change the state on disk. If the disk stays full, the supervisor rolls back."""
        data_dir = self._context.data_dir
        while True:
            with suppress(OSError):
                async with self._saving:
                    if not self.is_going_back:
                        state = await asyncio.to_thread(updates.read_state, data_dir)
                        changed = replace(state, **changes)
                        await asyncio.to_thread(updates.write_state, data_dir, changed)
                    return
            await clock.aligned_sleep(5.0)


def _install(unpacked: Path, folder: Path, data_dir: Path) -> None:
    from flamenco_p2p.distribution.installer import install  # a node rarely needs it

    delete_tree(folder, ignore_errors=True)  # a failed attempt may have left other packages
    command_for = partial(updates.command_for, data_dir)
    install(unpacked, folder, others=[updates.PACKAGE.parent], command_for=command_for)


@dataclass(eq=False)
class Coordinator:
    """Leads the update of the farm while this node manages it; `rules` decides.

    Only a person's request is stored, as the setting `update_to`. The machines themselves know how
    far they are, so the next manager continues where this one stops.
    """

    context: SoftwareContext
    updater: Updater
    own_software: Callable[[], Awaitable[MachineSoftware]]

    def __post_init__(self) -> None:
        self._updating: dict[str, tuple[float, MachineSoftware]] = {}  # as they last answered
        self._wake = asyncio.Event()

    async def report(self) -> records.FarmUpdate:
        machines = await self._survey()
        known = {one.node for one in machines}
        nodes = self.context.cluster.nodes()
        off = [one for one in nodes if format_id(one.id) not in known and not one.temporary]
        listed = known | {format_id(one.id) for one in nodes}
        off += [  # a node that is too old for the farm never becomes a member
            NodeView(id=one.node, name=one.name)
            for one in self.context.live_state.workers.values()
            if one.node and format_id(one.node) not in listed and not one.is_temporary
        ]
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
        if all(rules.by_hand(one, build) for one in needing):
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
        """Stop the update before the next machine. Raises `FarmError`."""
        if self._target() is not None:
            await self.context.settings.change({UPDATE_TO: STOPPED}, request)

    async def undo(self, request: RequestId) -> None:
        """Let the machines of the last update go back, this one last. Raises `FarmError`."""
        await self.cancel(request)  # else they would be updated again
        machines = await self._survey()
        if any(one.is_going_back for one in machines):
            return
        if why := rules.why_no_undo(machines):
            raise Conflict(why)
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

    async def may_raise_level(self) -> bool:
        """The level must not rise while a machine may still roll back."""
        if not self.context.settings.now.update_to:
            return True
        # A machine may be restarting to go back, which only the manager of that moment has seen.
        machines = await self._survey()
        has_just_gone = self.context.cluster.has_lost_member(within_s=AWAY_LIMIT_S)
        return not has_just_gone and not any(one.step for one in machines)

    async def run(self) -> None:
        seen: object = None
        looked_s, is_running = float("-inf"), False
        while True:
            await clock.aligned_wait(self._wake, COORDINATE_EVERY_S if is_running else IDLE_S)
            self._wake.clear()
            manager = self.context.cluster.manager()
            if (target := self._target()) is None or manager is None or not manager.here:
                seen, is_running = None, False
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
        state, own = context.live_state, format_id(context.node)
        working = (one for one in state.workers.values() if state.claims.leases_of(one.id))
        busy = {format_id(one.node) for one in working if one.node}
        if (machine := rules.next_machine(target, machines, own, busy)) is not None:
            source = rules.holders(target.build, machines)[0]
            assert source.build is not None  # noqa: S101 -- it has the build
            trial_s = context.settings.now.canary_ms / 1000
            order = UpdateOrder(
                build=source.build, source=source.node, attempt=target.attempt, trial_s=trial_s
            )
            log.info("updating %s to %s", machine.name, target.version)
            await self._order(machine, order)
        answered = {one.node for one in machines}
        is_complete = all(format_id(one.id) in answered for one in self._members())
        if not is_complete or rules.farm_update(machines, (), target).is_running:
            return True
        if target.is_chosen:  # else it would replace the next build that a person installs
            lasting = str(target._replace(is_chosen=False))
            await context.settings.change({UPDATE_TO: lasting}, clock.fresh_request_id())
        return False

    async def _order(self, machine: MachineSoftware, order: UpdateOrder) -> None:
        self._remember(replace(machine, step=UpdateStep.COPYING))  # the answer may get lost
        if machine.node == format_id(self.context.node):
            self.updater.begin(order)
        for node in self._members():
            if format_id(node.id) == machine.node:
                await order_update(self.context.transfers.peers, node.url, order)

    def _members(self) -> list[NodeView]:
        """Return the connected machines; temporary ones keep the version of their image."""
        return [one for one in self.context.neighbours() if not one.temporary]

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
        if machine.step:
            self._updating[machine.node] = clock.steady_s(), machine
        else:
            self._updating.pop(machine.node, None)

    async def _ask(
        self, node: NodeView, within_s: float = ANSWER_WITHIN_S
    ) -> MachineSoftware | None:
        with suppress(FarmError, TimeoutError):
            try:
                async with asyncio.timeout(within_s):
                    return await ask_for_software(self.context.transfers.peers, node.url)
            except FarmSaid as error:
                if error.answered == Unknown.status:
                    return MachineSoftware(
                        node=format_id(node.id), name=node.name, version=node.version,
                        by_hand=rules.TOO_OLD,
                    )  # fmt: skip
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

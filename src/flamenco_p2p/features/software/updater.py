"""Update this machine as the coordinator orders.

`features/software/supervisor` starts the new version, and rolls back if it fails.
"""

import asyncio
import logging
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from flamenco_p2p import __version__, clock
from flamenco_p2p.common.errors import Conflict, FarmError
from flamenco_p2p.common.machine.own_folders import delete_tree, make_folder
from flamenco_p2p.farm import software as records
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.software import UpdateOrder, UpdateStep
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.features.software import rules, updates
from flamenco_p2p.features.software.context import SoftwareContext
from flamenco_p2p.features.software.offers import FolderCopies
from flamenco_p2p.system.background import background
from flamenco_p2p.system.disk import unused_path

log = logging.getLogger(__name__)

LOOK_EVERY_S: Final = 0.5
CUT_OFF_LIMIT_S: Final = 75.0  # a machine that was long away is dialled once a minute
_SIGNED_ON: Final = (WorkerStatus.AWAKE, WorkerStatus.ASLEEP)


class Updater:
    """Call `load`, then `run`. `ready` is set when the node should end for another version.

    It gets the order of an update, or None if the node goes back to its former version.
    """

    def __init__(self, context: SoftwareContext) -> None:
        self._context = context
        self._orders: asyncio.Queue[UpdateOrder] = asyncio.Queue()
        self._canary: updates.Canary | None = None
        self.step = UpdateStep.NONE
        self.copied_build = ""
        self.failure: records.UpdateFailure | None = None
        self.former_version = ""  # before the last update; "": it is gone
        self.is_going_back = False
        self._former: updates.FormerVersion | None = None
        self._has_former_formats = False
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
            self._former = updates.FormerVersion(build=state.current, formats=canary.former_formats)
        else:
            await self._context.cluster.way_back.close()
            if state.current and updates.is_running(state.current):
                self._former = state.former
        if self._former is not None:
            self.former_version = await asyncio.to_thread(updates.former_version, self._former)
            formats = await asyncio.to_thread(updates.data_formats)
            self._has_former_formats = formats == self._former.formats

    @property
    def can_go_back(self) -> bool:
        """Whether the former version can read the present data, or its own data is still kept."""
        is_data_kept = self._context.cluster.way_back.is_open
        return self._former is not None and (self._has_former_formats or is_data_kept)

    async def go_back(self) -> None:
        """Start the former version after the present task, or after a crash. Raises `Conflict`."""
        async with self._saving:
            if self.is_going_back:
                return
            is_settled = self.step in rules.SETTLED_STEPS
            if self._former is None or not self.can_go_back or not is_settled:
                raise Conflict("It cannot go back to its former version now.")
            before, self.step = self.step, UpdateStep.FINISHING
            state = updates.UpdateState(current=self._former.build)
            try:
                await asyncio.to_thread(updates.write_state, self._context.data_dir, state)
            except OSError as error:
                self.step = before
                raise Conflict(f"Its data folder cannot be written: {error.strerror}.") from error
            self.is_going_back = True
            self._chosen.set_result(None)
        log.info("going back to version %s after this task", self.former_version)

    def begin(self, order: UpdateOrder) -> None:
        """Copy a build, or switch to the copied one. The coordinator repeats an ignored order."""
        if self.step is not UpdateStep.NONE:
            return
        if order.only_copy and self.copied_build != order.build.id:
            self.step, self.copied_build = UpdateStep.COPYING, ""
            self._orders.put_nowait(order)
        elif not order.only_copy and self.copied_build == order.build.id:
            self.step, self.failure = UpdateStep.FINISHING, None
            self._chosen.set_result(order)
            log.info("restarting with version %s after this task", order.build.version)

    async def run(self) -> None:
        async with background(self._follow_orders()):
            order = await self._chosen
        if (worker := self._context.worker()) is not None:
            await worker.finish()
        while self._context.is_submitting():  # noqa: ASYNC110 -- rare, and in no hurry
            await asyncio.sleep(LOOK_EVERY_S)
        self.step = UpdateStep.STARTING
        self.ready.set_result(order)

    async def _follow_orders(self) -> None:
        if self._canary is not None:
            await self._pass_canary(self._canary)
        while True:
            await self._prepare(await self._orders.get())
            self.step = UpdateStep.NONE

    async def _prepare(self, order: UpdateOrder) -> None:
        """Copy and check a version, and record the outcome."""
        try:
            await self._fetch(order)
        except (FarmError, OSError) as error:
            log.warning("not updating to %s: %s", order.build.version, error)
            self.failure = records.UpdateFailure(
                build=order.build.id, attempt=order.attempt, why=str(error)
            )
        else:
            log.info("version %s has arrived", order.build.version)
            self.copied_build = order.build.id
            if self.failure is not None and not self.failure.went_back:
                self.failure = None

    async def _fetch(self, order: UpdateOrder) -> None:
        context, nodes = self._context, self._context.connected_nodes()
        source = next((n for n in nodes if format_id(n.id) == order.source), None)
        if source is None:
            raise Conflict("It is not connected to the machine with the new version.")
        running = await asyncio.to_thread(updates.running_build)
        if why := await asyncio.to_thread(updates.how_to_update, context.config, source):
            raise Conflict(why)
        if running is None or running.id == order.build.id:
            raise Conflict(updates.RESTART if running is None else "It has this version.")
        by_hand = await asyncio.to_thread(updates.install_by_hand, updates.url_for_people(source))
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
            source_first = sorted(nodes, key=lambda node: node.id != source.id)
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
            if not self.is_going_back:
                self.step = UpdateStep.CANARY
            if await self._lasts(canary.order.trial_s):
                break
            await self._save(canary=(canary := replace(canary, has_joined=False)))
        await self._save(current=canary.order.build, canary=None, former=self._former)
        async with self._saving:
            if self.is_going_back:  # the former version needs its data
                return
            await self._context.cluster.way_back.close()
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
        return not self._context.connected_nodes() and await self._context.cluster.finds_member()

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

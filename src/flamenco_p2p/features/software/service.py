"""Run all that copies programs between this node and others as one service."""

import asyncio
from functools import cached_property
from typing import TYPE_CHECKING

from flamenco_p2p import __version__
from flamenco_p2p.common.errors import NODE_LOG
from flamenco_p2p.common.versions import version_key
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.software import MachineSoftware
from flamenco_p2p.features.software import updates
from flamenco_p2p.features.software.context import SoftwareContext
from flamenco_p2p.features.software.coordinator import Coordinator
from flamenco_p2p.features.software.copies import Copies
from flamenco_p2p.features.software.offers import Offers
from flamenco_p2p.features.software.updater import Updater
from flamenco_p2p.files.copy_folder import CopyFolder
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE

if TYPE_CHECKING:
    from flamenco_p2p.features.software.giving import Giving


class SoftwareService:
    """Call `load` and `copies.load`, then `run`."""

    def __init__(self, context: SoftwareContext) -> None:
        self._context = context
        folder = CopyFolder(context.data_dir)
        self.offers = Offers(context, folder)
        self.copies = Copies(context, folder, self.offers)
        self.updater = Updater(context)
        self.coordinator = Coordinator(context, self.updater, self.own_software)

    @cached_property
    def giving(self) -> Giving:
        """Blocks at first: few nodes need its modules."""
        from flamenco_p2p.features.software.giving import Giving

        return Giving(self._context.data_dir)

    async def downloads(self) -> dict[str, str]:
        return await asyncio.to_thread(lambda: self.giving.downloads())

    async def load(self, bus: EventBus) -> None:
        await self.updater.load()
        bus.subscribe(self.copies.on_event)

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            for part in (self.offers, self.copies, self.updater, self.coordinator):
                group.create_task(part.run())

    async def own_software(self) -> MachineSoftware:
        config, nodes = self._context.config, self._context.connected_nodes()
        newest = max(nodes, key=lambda one: version_key(one.version), default=None)
        build = await asyncio.to_thread(updates.running_build)
        by_hand = await asyncio.to_thread(updates.how_to_update, config, newest)
        return MachineSoftware(
            node=format_id(self._context.node), name=config.name, version=__version__, build=build,
            is_manager=self._context.cluster.is_manager,
            by_hand=updates.RESTART if build is None else by_hand, step=self.updater.step,
            copied_build=self.updater.copied_build,
            failure=self.updater.failure, copies=self.copies.titles, notes=self.copies.notes,
            blender_offer=self.copies.embedded.offer,
            why_no_worker=self._why_no_worker(), why_no_tasks=self._why_no_tasks(),
            former_version=self.updater.former_version, can_go_back=self.updater.can_go_back,
            is_going_back=self.updater.is_going_back,
        )  # fmt: skip

    def _why_no_worker(self) -> str:
        config, worker = self._context.config, self._context.worker()
        if not config.worker:
            return f"{config.name} was started with --no-worker, or the setting `worker = false`."
        if worker is None or not worker.has_ended:
            return ""
        how = f"has failed (see {NODE_LOG})" if worker.has_failed else "was stopped"
        return f"The worker of {config.name} {how}: restart flamenco-p2p there."

    def _why_no_tasks(self) -> str:
        config, worker = self._context.config, self._context.worker()
        if worker is None or (found := worker.found_programs) is None:
            return ""
        offered = {kind for one in self._context.own_workers() for kind in one.task_types}
        if offered != set(found.runnable_task_types(config.task_types)):
            return ""  # the farm learns of a new program between two tasks
        if found.blenders or BLENDER_TASK_TYPE not in config.task_types:
            allowed = ", ".join(config.task_types) or "nothing"
            return f"The setting `task_types` of {config.name} allows only: {allowed}."
        copying = (
            "it copies one once a machine with the same system has a portable one"
            if self._context.settings.now.copy_programs
            else "the setting “Copy Blender and FFmpeg” (`copy_programs`) is off"
        )
        return " ".join((f"{config.name} has no working Blender; {copying}.", *found.missing))

"""Watches for the end of the add-on that this node came with, and takes its user's answer."""

import asyncio
import logging
import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.machine import addon_notes
from flamenco_p2p.distribution.addon_search import is_in_any_blender
from flamenco_p2p.distribution.installation import runs_from
from flamenco_p2p.features.removal.rules import RemovalOrder, Stage, after_search, may_open_page
from flamenco_p2p.system.browser import open_in_browser
from flamenco_p2p.system.drives import NoThread, OwnThreads

log = logging.getLogger(__name__)

SEARCH_EVERY_S: Final = 300.0
WHILE_ASKING_EVERY_S: Final = 60.0
STAGE_NOTE: Final = "addon-question"


class RemovalService:
    """`url`: this node's address on this machine. `stop` stops the node."""

    def __init__(self, url: Callable[[], str], stop: Callable[[], None]) -> None:
        self._url, self._stop = url, stop
        self._stage = Stage.HAS_ADDON
        self._changing_stage = asyncio.Lock()
        self._leaving = asyncio.Lock()
        self._order: RemovalOrder | None = None

    @property
    def is_asking(self) -> bool:
        return self._stage.is_asking

    async def run(self) -> None:
        """Search for the add-on now and then; end once the node has no reason to."""
        async with self._changing_stage:
            self._stage = await asyncio.to_thread(self._read_stage)
        if self._stage is Stage.MISSED_ONCE:  # that may have been a second ago
            self._stage = Stage.HAS_ADDON
        while self._stage is not Stage.KEPT:
            with suppress(NoThread):
                await self._search()
            await asyncio.sleep(WHILE_ASKING_EVERY_S if self.is_asking else SEARCH_EVERY_S)

    async def keep(self) -> None:
        """Never ask again. Raises `Refused`."""
        async with self._changing_stage:
            try:
                await asyncio.to_thread(addon_notes.write_note, os.environ, STAGE_NOTE, Stage.KEPT)
            except OSError as error:
                raise Refused(
                    f"The answer cannot be saved: {error.strerror}.",
                    remedy="Free some space on this machine's disk, then try again.",
                ) from error
            self._stage = Stage.KEPT

    async def remove(self, leave: Callable[[], Awaitable[None]], order: RemovalOrder) -> str:
        """Leave the farm, and stop the node for its removal; return the path of the report."""
        async with self._leaving:
            if self._order is None:
                await leave()
                self._order = order
                self._stop()
            return self._order.report_path

    async def order(self) -> RemovalOrder | None:
        """Return whether the node, which is ending, is to be deleted.

        Leaving the farm ends a node, too, so this waits for a removal that has begun.
        """
        async with self._leaving:
            return self._order

    def _read_stage(self) -> Stage:
        """Blocks."""
        program = addon_notes.program_from_addon(os.environ)
        if program is None or not runs_from(program):
            return Stage.KEPT
        stored = addon_notes.read_note(os.environ, STAGE_NOTE)
        return next((stage for stage in Stage if stage == stored), Stage.HAS_ADDON)

    async def _search(self) -> None:
        # A drive that hangs only delays the question: the thread keeps nothing else waiting.
        loop = asyncio.get_running_loop()
        has_addon = await loop.run_in_executor(OwnThreads(), is_in_any_blender)
        await self._change(lambda stage: after_search(stage, has_addon=has_addon))
        if self._stage is not Stage.ON_PAGE or has_addon is None or not await _is_user_here():
            return
        if await loop.run_in_executor(OwnThreads(), open_in_browser, self._url()):
            await self._change(lambda stage: Stage.SHOWN if stage.is_asking else stage)

    async def _change(self, next_stage: Callable[[Stage], Stage]) -> None:
        async with self._changing_stage:
            if (stage := next_stage(self._stage)) is self._stage:
                return
            if stage is Stage.ON_PAGE:
                log.info("no Blender has the add-on: the page asks whether this node stays")
            with suppress(OSError):  # on a full disk, the node asks again after its next start
                await asyncio.to_thread(addon_notes.write_note, os.environ, STAGE_NOTE, stage)
            self._stage = stage


async def _is_user_here() -> bool:
    from flamenco_p2p.presence.sensor import PresenceSensor  # a node without a worker has none

    sensor = await asyncio.to_thread(PresenceSensor)
    try:
        return may_open_page(await sensor.look(()))
    finally:
        await sensor.close()

"""Offers the embedded Blender where a Blender is lacking, and fetches it once that is asked for."""

import asyncio
import logging
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution import blender_wheel
from flamenco_p2p.distribution.blender_wheel import PinnedBlender

log = logging.getLogger(__name__)

FIRST_RETRY_S: Final = 60.0
LAST_RETRY_S: Final = 6 * 3600.0


class Embedded:
    """`offer`: its name and size while people can ask for it. `note`: its progress or failure.

    `news`: the beginning of a fetch and the arrival, for the terminal; the log shows a failure.
    """

    def __init__(self, machine: str) -> None:
        self.offer = self.note = ""
        self.is_clicked = self.has_arrived = False
        self.news = asyncio.Queue[str]()
        self._machine = machine
        self._retry_s, self._pause_s = 0.0, FIRST_RETRY_S

    async def provide(self, blender: PinnedBlender | None, *, is_needed: bool) -> None:
        """Fetch or offer the Blender that the worker has not found."""
        if blender is None or not (is_needed or self.is_clicked):
            self.offer = self.note = ""
        elif await asyncio.to_thread(blender_wheel.fetchable) is None:  # another program has got it
            self._note_arrival(blender)
        elif self.is_clicked or await self._may_fetch():
            await self._fetch(blender)
        else:
            self.offer = blender.offer

    async def _may_fetch(self) -> bool:
        is_due = clock.steady_s() >= self._retry_s
        return is_due and await asyncio.to_thread(blender_wheel.is_asked_for)

    async def _fetch(self, blender: PinnedBlender) -> None:
        from flamenco_p2p.worker.embedded import fetch_blender  # only nodes that render need it

        log.info("fetching %s", blender.offer)
        self.offer = ""
        self._show(f"Fetching {blender.offer}.")
        self.news.put_nowait(f"Fetching {blender.offer}; the farm's page shows the progress.")
        try:
            await fetch_blender(self._show)
        except Conflict as error:
            log.warning("%s", error)
            self._show(str(error))
            self.offer = blender.offer
            self._retry_s = clock.steady_s() + self._pause_s
            self._pause_s = min(2 * self._pause_s, LAST_RETRY_S)
        else:
            self._note_arrival(blender)
        self.is_clicked = False

    def _note_arrival(self, blender: PinnedBlender) -> None:
        if not self.has_arrived:
            log.info("Blender %s has arrived", blender.number)
            self.news.put_nowait(f"Blender {blender.number} is ready.")
        self.offer, self.note, self.has_arrived = "", "", True

    def _show(self, text: str) -> None:
        self.note = f"On {self._machine}: {text}"

"""A Blender that starts before its job exists, and then opens the job's file.

It starts while a job is being submitted, and again after that job: people who look at their frames
often send the next version soon.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender.open_blender import OnProcess, OpenBlender, Setup
from flamenco_p2p.worker.memory_use import free_memory_share

UNUSED_LIMIT_S: Final = 180.0
"""After this time without a job, Blender is closed: people may need the memory."""

SPARE_AFTER_S: Final = 1.0
"""A worker without a task for so long has probably finished its job."""

ENOUGH_MEMORY: Final = 0.25  # of the machine's memory, as a submission reads the scene meanwhile


class EarlyBlender:
    """At most one Blender that has no file yet."""

    def __init__(self, on_start: OnProcess, on_end: OnProcess) -> None:
        """`on_start` and `on_end` get the id of each Blender's process."""
        self._on_start = on_start
        self._on_end = on_end
        self._blender: OpenBlender | None = None
        self._spare: Sequence[str] = ()
        self._starting = asyncio.Lock()
        self._closing: asyncio.Task[None] | None = None

    @property
    def pid(self) -> int:
        """Its process id; 0: there is none."""
        return 0 if self._blender is None else self._blender.pid

    def fits(self, setup: Setup) -> bool:
        """Return whether a running Blender can open the file of this setup now."""
        return self._has(setup) and self._blender is not None and not self._blender.is_called

    def waiting(self, program: Sequence[str]) -> OpenBlender | None:
        """Return the Blender, if it is this program and has nothing to do."""
        blender = self._blender
        if blender is None or not blender.is_running or blender.is_called:
            return None
        if process.is_suspended(blender.pid):  # with a task, as a person needs the machine
            return None
        # Other programs may come first, to limit its rights.
        return blender if "\0".join([*program, ""]) in "\0".join(blender.setup.argv) else None

    def _has(self, setup: Setup) -> bool:
        blender = self._blender
        return (
            blender is not None
            and blender.is_running
            and blender.setup.argv == setup.without_file
            and not setup.variables
        )

    async def start(self, argv: Sequence[str], *, is_awaited: bool = True) -> None:
        """Start a Blender with `Setup.without_file`; keep one that was started in the same way."""
        setup = Setup(tuple(argv), without_file=tuple(argv))
        async with self._starting:
            if not self._has(setup):
                await self.close()
                if await asyncio.to_thread(free_memory_share) < ENOUGH_MEMORY:
                    return
                self._blender = OpenBlender(setup, self._on_start, self._on_end)
                self._blender.start(is_awaited=is_awaited)
            self._stop_closing()
            # It outlives the caller, and nothing waits for it.
            self._closing = asyncio.create_task(self._close_unused())  # noqa: TID251

    def want_spare(self, argv: Sequence[str]) -> None:
        """Let `start_spare` start such a Blender, until one has waited in vain; (): none."""
        self._spare = argv

    async def start_spare(self) -> None:
        """Start the wanted Blender after a while. Cancel this when a task comes."""
        if self._spare:
            await asyncio.sleep(SPARE_AFTER_S)
        if self._spare:  # still
            await self.start(self._spare, is_awaited=False)

    def take(self, setup: Setup) -> OpenBlender | None:
        """Return the Blender for this setup, if there is one; it then belongs to the caller."""
        if not self.fits(setup):
            return None
        self._stop_closing()
        blender, self._blender = self._blender, None
        if blender is not None:
            blender.setup = setup
        return blender

    async def close(self) -> None:
        """End Blender, if no task has taken it."""
        self._stop_closing()
        blender, self._blender = self._blender, None
        if blender is not None:
            await blender.close()

    def _stop_closing(self) -> None:
        if self._closing is not None:
            self._closing.cancel()
            self._closing = None

    async def _close_unused(self) -> None:
        await asyncio.sleep(UNUSED_LIMIT_S)
        self._closing, self._spare = None, ()
        await self.close()

"""Keep the Blender of the last frame open for the next ones, while that is useful.

Starting Blender and loading the file often take longer than the frame itself.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Mapping
from typing import Any, Final

from flamenco_p2p.worker.blender.early_blender import EarlyBlender
from flamenco_p2p.worker.blender.frames_at_once import FrameCost
from flamenco_p2p.worker.blender.idle_cores import IdleCores
from flamenco_p2p.worker.blender.open_blender import OnLine, OnProcess, OpenBlender, Setup
from flamenco_p2p.worker.memory_use import (
    FrameMemory,
    free_memory_share,
    memory_bytes,
    room_for_more,
)

IDLE_LIMIT_S: Final = 180.0
"""After this time without a frame, Blender is closed: people may need the memory."""


class ResidentBlender:
    """At most one open Blender.

    Hold `lock` while rendering in it, and while another program runs for a task: so the programs of
    a task wait for those of the one before.

    `pid`: the process id of the newest one. `used_bytes`: its memory, 0 while it is closed. `cost`:
    of its last frame, if that is known. `room_for_more`: how many more Blenders like it fit into
    the machine's memory. `idle_cores`: how many cores nothing used lately.
    `warnings_of_file`: what Blender reported when it opened the file. `early`: the Blender that
    waits for a job that is being submitted.
    """

    def __init__(self, on_start: OnProcess, on_end: OnProcess) -> None:
        """`on_start` and `on_end` get the id of each Blender's process."""
        self._on_start = on_start
        self._on_end = on_end
        self.lock = asyncio.Lock()
        self.early = EarlyBlender(on_start, on_end)
        self.pid = 0
        self.cost: FrameCost | None = None
        self.used_bytes = self.room_for_more = 0
        self.idle_cores = math.inf
        self.warnings_of_file: list[str] = []
        self._idle: OpenBlender | None = None
        self.rendering: OpenBlender | None = None
        self._memory = FrameMemory()
        self._idle_cores = IdleCores()
        self._measuring: asyncio.Task[None] | None = None
        self._housekeeping: asyncio.Task[None] | None = None

    def is_open_for(self, setup: Setup) -> bool:
        """Return whether a Blender with this setup waits for requests."""
        idle = self._idle
        return idle is not None and idle.is_running and idle.setup == setup

    def waiting_pids(self) -> set[int]:
        """Return the process ids of the Blenders that no task uses."""
        return {self.early.pid} if self._idle is None else {self.early.pid, self._idle.pid}

    async def render(self, setup: Setup, request: Mapping[str, Any], on_line: OnLine) -> int:
        """Render frames in the open Blender, or in a new one that then stays open.

        Returns the exit status of a Blender that renders only these frames. Cancelling ends
        Blender. `request`, `on_line` and errors: see `OpenBlender.render`.
        """
        if not self.is_open_for(setup) or self._memory.is_too_large:
            await self._close_idle()
            self._memory = FrameMemory()
            self.warnings_of_file = []
        self.cost = None
        blender = (
            self._take()
            or self.early.take(setup)
            or OpenBlender(setup, self._handle_start, self._on_end)
        )
        self.pid, self.rendering = blender.pid, blender
        try:
            status = await blender.render(request, on_line)
        except BaseException:
            await blender.close()
            raise
        finally:
            self.rendering = None
        if status is not None:
            return status
        self._idle, self.cost = blender, blender.cost
        # These outlive the worker's task. The next frame ends the second one, but not the first.
        if self._measuring is None or self._measuring.done():
            self._measuring = asyncio.create_task(self._measure(blender.pid))  # noqa: TID251
        self._housekeeping = asyncio.create_task(self._look_after(self._measuring))  # noqa: TID251
        return 0

    async def close(self) -> None:
        """End all Blenders that no task uses."""
        await self.early.close()
        await self._close_idle()

    async def _close_idle(self) -> None:
        if self._measuring is not None:
            self._measuring.cancel()
        if (blender := self._take()) is not None:
            self.used_bytes = 0
            await blender.close()

    def _take(self) -> OpenBlender | None:
        """Return the open Blender, which then belongs to the caller."""
        if self._housekeeping is not None:
            self._housekeeping.cancel()
            self._housekeeping = None
        blender, self._idle = self._idle, None
        return blender

    def _handle_start(self, pid: int) -> None:
        self.pid = pid
        self._on_start(pid)

    async def _measure(self, pid: int) -> None:
        """Measure how much of the machine Blender needs, and how much is free."""
        used_bytes, free_share, room = await asyncio.to_thread(_measure_memory, pid)
        self.idle_cores = await asyncio.to_thread(self._idle_cores.measure)
        self._memory.add(used_bytes, free_share)
        self.used_bytes, self.room_for_more = used_bytes, room

    async def _look_after(self, measuring: asyncio.Task[None]) -> None:
        """Close Blender if it needs too much memory, or when it has been idle for long."""
        await asyncio.wait([measuring])
        if not self._memory.is_too_large:
            await asyncio.sleep(IDLE_LIMIT_S)
        self._housekeeping = None
        await self._close_idle()


def _measure_memory(pid: int) -> tuple[int, float, int]:
    """Return a program's memory, the free share, and how many more such programs fit. Blocks."""
    used_bytes = memory_bytes(pid)
    return used_bytes, free_memory_share(), room_for_more(used_bytes)

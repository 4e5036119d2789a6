"""The load of this machine in the last minutes, and what the handlers for machines share."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import aiohttp
from aiohttp import web

from flamenco_p2p import clock, hardware
from flamenco_p2p.api.request_context import FARM
from flamenco_p2p.background import background
from flamenco_p2p.wire.workers.machines import Busy, Hardware, Load, MachinePast

SAMPLE_INTERVAL_S: Final = 15
MAX_SAMPLES: Final = 80  # twenty minutes
GPU_SAMPLING_S: Final = 120.0  # how long the GPU is measured after a request for the history


class LoadHistory:
    """The load of this machine in the last minutes. `folder`: on the disk to measure."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._loads: deque[Load] = deque(maxlen=MAX_SAMPLES)
        self._sample_gpu_until_s = 0.0

    async def run(self) -> None:
        """Measure the load at regular intervals, until cancelled."""
        while True:
            await clock.aligned_sleep(SAMPLE_INTERVAL_S)
            with suppress(OSError):  # a disk that does not answer must not end the node
                self._loads.append(await self._sample())

    async def current(self) -> Load:
        """Return the latest load."""
        if not self._loads:
            self._loads.append(await self._sample())
        return self._loads[-1]

    async def _sample(self) -> Load:
        with_gpu = clock.steady_s() < self._sample_gpu_until_s
        return await asyncio.to_thread(hardware.load, self._folder, of_graphics=with_gpu)

    def history(self, machine_hardware: Hardware) -> MachinePast:
        """Return the load of the last minutes, and measure the GPU for a while."""
        self._sample_gpu_until_s = clock.steady_s() + GPU_SAMPLING_S
        return MachinePast(
            pace_s=SAMPLE_INTERVAL_S,
            busy=[_render_sample(load, machine_hardware) for load in self._loads],
        )


def _render_sample(load: Load, machine_hardware: Hardware) -> Busy:
    return Busy(
        round(load.processor),
        round(100 - 100 * load.memory_free_bytes / machine_hardware.memory_bytes),
        round(100 - 100 * load.disk_free_bytes / machine_hardware.disk_bytes),
        _rounded_percent(load.graphics),
        _rounded_percent(load.graphics_memory),
    )


def _rounded_percent(percent: float | None) -> int:
    return -1 if percent is None else round(percent)


COMMAND_LOCK: Final[web.AppKey[asyncio.Lock]] = web.AppKey("command_lock", asyncio.Lock)
NODE_CLIENT: Final[web.AppKey[aiohttp.ClientSession]] = web.AppKey(
    "node_client", aiohttp.ClientSession
)
LOAD_HISTORY: Final[web.AppKey[LoadHistory]] = web.AppKey("load_history", LoadHistory)


async def monitoring_context(app: web.Application) -> AsyncIterator[None]:
    """Measure this machine's load and hold a client for other nodes while the application runs."""
    app[COMMAND_LOCK] = asyncio.Lock()
    app[LOAD_HISTORY] = LoadHistory(app[FARM].files.root.parent)
    async with (
        aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(socket_factory=app[FARM].lock.lines.new_socket),
            cookie_jar=aiohttp.DummyCookieJar(),
        ) as app[NODE_CLIENT],
        background(app[LOAD_HISTORY].run()),
    ):
        yield

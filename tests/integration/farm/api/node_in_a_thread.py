"""A node with its own event loop in its own thread, so that tests use it only over HTTP.

Tests can also run its housekeeping at a chosen time. It has no worker: the tests are the workers.
"""

import asyncio
import threading
from collections.abc import Coroutine
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import pytest
from aiohttp import web

import flamenco_p2p.node
from flamenco_p2p.api.app import make_app
from flamenco_p2p.api.request_context import Farm as BehindTheDoors
from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import DataFolder

JOB_TYPES = Path(__file__).parent / "job_types"
LIMIT_S = 60.0


class NodeInAThread:
    """A node that runs while the context lasts."""

    def __init__(self, folder: Path, **settings: Any) -> None:
        usual: dict[str, Any] = {
            "worker": False,
            "port": 0,
            "host": "127.0.0.1",
            "solo": True,
            "job_types": str(JOB_TYPES),
        }
        self.config = Config(**(usual | settings))
        self._folder = folder
        self._thread = threading.Thread(target=self._run, name="node under test")
        self._ready = threading.Event()
        self._failure: BaseException | None = None
        self._loop: asyncio.AbstractEventLoop
        self._stop: asyncio.Event
        self.url = ""
        self.farm: BehindTheDoors
        self.app: web.Application

    def __enter__(self) -> Self:
        self._thread.start()
        self._ready.wait(LIMIT_S)
        if not self.url:
            self._thread.join(LIMIT_S)
            raise self._failure or TimeoutError("the node did not start")
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._loop.call_soon_threadsafe(self._stop.set)
        self._thread.join(LIMIT_S)
        if self._failure is not None:
            raise self._failure
        if self._thread.is_alive():
            raise TimeoutError("the node did not stop")

    def do[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine on the node's event loop."""
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(LIMIT_S)

    def look(self, now_ms: int) -> None:
        """Run the housekeeping, which runs every second, as if it were this time."""
        self.do(self.farm.manager.housekeeping.run_once(now_ms))

    def _run(self) -> None:
        try:
            asyncio.run(self._serve())
        except BaseException as error:  # raised in the test's thread
            self._failure = error
        finally:
            self._ready.set()

    async def _serve(self) -> None:
        self._loop, self._stop = asyncio.get_running_loop(), asyncio.Event()
        folder = await asyncio.to_thread(DataFolder, self._folder)
        try:
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr(flamenco_p2p.node, "make_app", self._make_app)
                async with flamenco_p2p.node.running_node(self.config, folder) as running:
                    self.url = running.url
                    self._ready.set()
                    await self._stop.wait()
        finally:
            await asyncio.to_thread(folder.release)

    def _make_app(self, farm: BehindTheDoors) -> web.Application:
        self.farm, self.app = farm, make_app(farm)
        return self.app

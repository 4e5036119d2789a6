"""Serves an aiohttp application on a free port of the loopback interface."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from aiohttp import web

HOME = "127.0.0.1"


@asynccontextmanager
async def served(app: web.Application, *, handler_cancellation: bool = False) -> AsyncIterator[str]:
    """Serve an application while the context is open; yield its URL.

    `handler_cancellation`: cancel a handler when its client disconnects.
    """
    runner = web.AppRunner(
        app, access_log=None, handler_cancellation=handler_cancellation, shutdown_timeout=0.1
    )
    await runner.setup()
    try:
        await web.TCPSite(runner, HOME, 0).start()
        yield f"http://{HOME}:{runner.addresses[0][1]}"
    finally:
        await runner.cleanup()

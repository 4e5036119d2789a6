"""Stream the farm's events to pages, add-ons and scripts.

The stream has server-sent events with Flamenco's topics and payloads. It has no history: after a
lost connection, a client reads the present state and then follows the events again.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Set
from typing import Final

from aiohttp import hdrs, web

from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.api.streaming import send_chunks
from flamenco_p2p.event_bus import EventStream
from flamenco_p2p.farm.events import Event
from flamenco_p2p.manager.event_payloads import event_payloads

EVENT_STREAM_TYPE: Final = "text/event-stream"
ALWAYS_SENT_TOPICS = frozenset({"/lifecycle", "/status"})
KEEP_ALIVE_S = 15.0  # proxies close a silent connection, most after a minute
WRITE_TIMEOUT_S = 20.0
GATHER_S = 0.05
"""Events of this time are sent together: a frame causes several."""


async def disable_proxy_buffering(request: web.Request, response: web.StreamResponse) -> None:
    """Tell proxies not to buffer event streams and long polls."""
    if (
        response.content_type == EVENT_STREAM_TYPE
        or "wait" in request.headers.get("Prefer", "").lower()
    ):
        response.headers["X-Accel-Buffering"] = "no"  # nginx
    if response.content_type == EVENT_STREAM_TYPE:
        # Compression would buffer, too.
        response.headers[hdrs.CACHE_CONTROL] = "no-store, no-transform"


async def stream_events(request: web.Request) -> web.StreamResponse:
    """GET /api/p2p/v1/events?topics=/jobs,/jobs/{id},/tasklog/{id},/workers,…; default: all."""
    farm = request.app[FARM]
    requested = {topic for topic in request.query.get("topics", "").split(",") if topic}
    topics = ALWAYS_SENT_TOPICS | requested if requested else None
    response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: EVENT_STREAM_TYPE})
    with farm.bus.stream() as stream:
        # Unread events would fill the memory.
        await send_chunks(request, response, _lines(farm, stream, topics), WRITE_TIMEOUT_S)
    return response


async def _lines(farm: Farm, stream: EventStream, topics: Set[str] | None) -> AsyncIterator[bytes]:
    yield b"retry: 1000\n: hello\n\n"
    while (batch := await _next_batch(stream)) is not None:
        lines = b"".join(
            b"event: %s\ndata: %s\n\n" % (message.name.encode(), message.payload)
            for event in batch
            for message in event_payloads(event, farm.manager.live_state)
            if topics is None or message.topic in topics
        )
        yield lines or b": still here\n\n"


async def _next_batch(stream: EventStream) -> list[Event] | None:
    """Return the next events; empty if there are none for a while, None when the stream ends."""
    try:
        async with asyncio.timeout(KEEP_ALIVE_S):
            first = await stream.next()
    except TimeoutError:
        return []
    if first is None:
        return None
    await asyncio.sleep(GATHER_S)
    return [first, *stream.drain()]

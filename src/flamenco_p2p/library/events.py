"""Listens to a farm's events, through restarts of its nodes."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from typing import Any, Final, NamedTuple

from flamenco_p2p.background import background
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.library.target import Connectable

NO_NODE_NOTICE: Final = "No connection; waiting for the farm to come back. The job will continue."
FINAL_STATUSES: Final = frozenset({"completed", "failed", "canceled", "deleted"})

_RETRY_S: Final = 0.5
_MAX_POLLING_SHARE: Final = 0.05  # of the time, so that large answers are requested less often
_MAX_PAUSE_S: Final = 10.0  # a request also takes long if its node or this process was frozen


def polling_pause_s(usual_s: float, took_s: float) -> float:
    """Return the pause after a poll that took this long."""
    return max(usual_s, min(took_s / _MAX_POLLING_SHARE, _MAX_PAUSE_S))


class Event(NamedTuple):
    """An event of the farm. After the one named "connected", earlier ones may be missing."""

    name: str
    data: dict[str, Any]


async def all_events(target: Connectable, topics: Sequence[str]) -> AsyncGenerator[Event, None]:
    """Yield events without an end."""
    while True:
        with suppress(FarmError):  # requests for the present state report it
            async with (
                target.connect() as farm,
                aclosing(farm.events(topics, first="connected")) as events,
            ):
                async for event in events:
                    yield Event(*event)
        await asyncio.sleep(_RETRY_S)


@asynccontextmanager
async def event_queue(
    target: Connectable, topics: Sequence[str]
) -> AsyncIterator[asyncio.Queue[Event]]:
    """Yield a queue of events, also after restarts of the node; some events may be missing."""
    queue: asyncio.Queue[Event] = asyncio.Queue()

    async def listen() -> None:
        async with aclosing(all_events(target, topics)) as events:
            async for event in events:
                queue.put_nowait(event)

    async with background(listen()):
        yield queue

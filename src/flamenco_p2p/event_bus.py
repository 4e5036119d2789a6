"""Pass the farm's events to listeners in this process.

Quick listeners are called at once and in order. Slow ones get a queue of limited length; if it
overflows, their stream ends and they have to start again.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any, get_args, get_type_hints

from flamenco_p2p.farm.events import Event

STREAM_LIMIT = 10_000


class EventStream:
    """Events for a slow listener, such as a browser."""

    def __init__(self, limit: int) -> None:
        self._queue: asyncio.Queue[Event | None] = asyncio.Queue(limit)
        self.overflowed = False
        self._is_closed = False

    @property
    def is_ending(self) -> bool:
        """Whether it ends after the queued events, which may not be all that happened."""
        return self._is_closed or self.overflowed

    def put(self, event: Event | None) -> None:
        """Add an event. If the queue is full, the stream ends instead of slowing down the farm."""
        self.overflowed |= self._queue.full()
        if not self.overflowed:
            self._queue.put_nowait(event)

    def close(self) -> None:
        """End the stream after the queued events."""
        self._is_closed = True
        self.put(None)

    async def next(self) -> Event | None:
        """Return the next event; None at the end of the stream."""
        if self.overflowed and self._queue.empty():
            return None
        return await self._queue.get()

    def drain(self) -> list[Event]:
        """Return all queued events; the end of the stream stays in the queue."""
        events: list[Event] = []
        while not self._queue.empty():
            event = self._queue.get_nowait()
            if event is None:
                self._queue.put_nowait(None)
                break
            events.append(event)
        return events


class EventBus:
    """Publishes each event once, on the event loop."""

    def __init__(self) -> None:
        self._listeners: dict[type, list[Callable[[Any], None]]] = {
            kind: [] for kind in get_args(Event)
        }
        self._streams: set[EventStream] = set()

    def subscribe[SomeEvents: Event](self, listener: Callable[[SomeEvents], None]) -> None:
        """It gets the events that its parameter `event` accepts, else all. It must not raise."""
        accepted = get_type_hints(listener).get("event", Event)
        for kind in get_args(accepted) or (accepted,):
            self._listeners[kind].append(listener)

    @contextmanager
    def stream(self, limit: int = STREAM_LIMIT) -> Iterator[EventStream]:
        stream = EventStream(limit)
        self._streams.add(stream)
        try:
            yield stream
        finally:
            self._streams.discard(stream)

    def publish(self, events: Iterable[Event]) -> None:
        for event in events:
            for listener in self._listeners[type(event)]:
                listener(event)
            for stream in self._streams:
                stream.put(event)

    def close(self) -> None:
        for stream in list(self._streams):
            stream.close()

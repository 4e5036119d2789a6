"""Wakes requests that wait for something to change; each then looks for itself what did."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator
from contextlib import contextmanager

from flamenco_p2p.clock import wait_for
from flamenco_p2p.farm.errors import NotManager


class WakeUps:
    """Lets requests wait for one of several names."""

    def __init__(self) -> None:
        self._waiting: defaultdict[Hashable, set[asyncio.Event]] = defaultdict(set)
        self.is_shut_down = False
        self.is_suspended = False

    def wake(self, name: Hashable) -> None:
        """Wake everyone who waits for this name."""
        for event in self._waiting.get(name, ()):
            event.set()

    def shut_down(self) -> None:
        """End all waiting, now and later: the node stops."""
        self.is_shut_down = True
        self._wake_all()

    def suspend(self) -> None:
        """End all waiting with `NotManager`, now and until `resume`: another node manages."""
        self.is_suspended = True
        self._wake_all()

    def resume(self) -> None:
        """Allow waiting again."""
        self.is_suspended = False

    def _wake_all(self) -> None:
        for events in self._waiting.values():
            for event in events:
                event.set()

    @contextmanager
    def subscribe(self, names: Collection[Hashable]) -> Iterator[Waiter]:
        """Yield a waiter that misses no wake-up from now on."""
        event = asyncio.Event()
        for name in names:
            self._waiting[name].add(event)
        try:
            yield Waiter(self, event)
        finally:
            for name in names:
                self._waiting[name].discard(event)
                if not self._waiting[name]:
                    del self._waiting[name]


class Waiter:
    """One waiting request."""

    def __init__(self, wake_ups: WakeUps, event: asyncio.Event) -> None:
        self._wake_ups = wake_ups
        self._event = event

    async def wait(self, seconds: float) -> bool:
        """Return True when woken, False after so many seconds; can be called again.

        False at once when the node stops. Raises `NotManager` when another node manages.
        """
        if not self._wake_ups.is_shut_down and not self._wake_ups.is_suspended:
            if not await wait_for(self._event, seconds):
                return False
            self._event.clear()
        if self._wake_ups.is_shut_down:
            return False
        if self._wake_ups.is_suspended:
            raise NotManager
        return True

"""Let several Blenders draw on one graphics card, and give it to one alone after a failure."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from flamenco_p2p.worker.blender.resident_blender import ResidentBlender


class SharedCard:
    """The Blenders of a worker's slots. Each renders inside `together` or `alone`."""

    def __init__(self, step_back: Callable[[int], None] = lambda _: None) -> None:
        """`step_back` takes the number of Blenders that were too many."""
        self.step_back = step_back
        self._blenders: set[ResidentBlender] = set()
        self._at_work: list[ResidentBlender] = []
        self._entrance = asyncio.Lock()
        self._is_free = asyncio.Event()
        self._is_free.set()

    def users(self) -> list[ResidentBlender]:
        """Return the Blenders that may hold memory of the card."""
        return [one for one in self._blenders if one.is_open or one in self._at_work]

    @asynccontextmanager
    async def together(self, blender: ResidentBlender) -> AsyncIterator[None]:
        """Render beside the others, and note in `on_card` of each how many they are."""
        async with self._entrance:
            self._blenders.add(blender)
            self._at_work.append(blender)
            self._is_free.clear()
        blender.on_card = 1
        users = self.users()
        if any(one.draws or one.card_assists for one in users):
            for one in users:
                one.on_card = max(one.on_card, len(users))
        try:
            yield
        finally:
            self._at_work.remove(blender)
            if not self._at_work:
                self._is_free.set()

    @asynccontextmanager
    async def alone(self, blender: ResidentBlender) -> AsyncIterator[None]:
        """Wait for the frames of the others, close their Blenders, and let none of them begin."""
        async with self._entrance:
            await self._is_free.wait()
            for other in self._blenders - {blender}:
                await other.close()
            blender.on_card = 1
            yield
            await blender.close()  # the others begin next, and need the room

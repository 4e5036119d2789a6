"""Let several Blenders work on one graphics card, and give it to one alone after a failure."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from flamenco_p2p.worker.blender.resident_blender import ResidentBlender


class SharedCard:
    """Coordinates the Blenders of a worker's slots, which render inside `together` or `alone`."""

    def __init__(self, step_back: Callable[[int], None] = lambda _: None) -> None:
        """`step_back` is called with a number of Blenders that has proved too many for a card."""
        self.step_back = step_back
        self._cards: dict[ResidentBlender, int] = {}  # The values are the indexes of the cards.
        self._at_work: list[ResidentBlender] = []
        self._entrance = asyncio.Lock()
        self._is_free = asyncio.Event()
        self._is_free.set()

    def users(self) -> list[ResidentBlender]:
        """Return the Blenders that may hold memory of the card."""
        return [one for one in self._cards if one.is_open or one in self._at_work]

    @asynccontextmanager
    async def together(
        self, blender: ResidentBlender, card: int | None = None
    ) -> AsyncIterator[None]:
        """Let a Blender render at the same time as the other Blenders.

        If it shares its graphics card, `on_card` of each Blender on that card is raised to the
        number of Blenders in `users`.
        """
        async with self._entrance:
            self._cards[blender] = card or 0
            self._at_work.append(blender)
            self._is_free.clear()
        blender.on_card = 1
        users = self.users()
        neighbours = [one for one in users if self._cards[one] == self._cards[blender]]
        if len(neighbours) > 1 and any(one.uses_card for one in users):
            for one in neighbours:
                one.on_card = max(one.on_card, len(users))
        try:
            yield
        finally:
            self._at_work.remove(blender)
            if not self._at_work:
                self._is_free.set()

    @asynccontextmanager
    async def alone(self, blender: ResidentBlender) -> AsyncIterator[None]:
        """Let a Blender render alone: wait for the others, close them, and let none begin."""
        async with self._entrance:
            await self._is_free.wait()
            for other in self._cards.keys() - {blender}:
                await other.close()
            blender.on_card = 1
            yield
            await blender.close()  # The other Blenders begin next, and need the card's memory.

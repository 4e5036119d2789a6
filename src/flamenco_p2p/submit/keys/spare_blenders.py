"""Hold the Blenders that were started ahead of a submission, until it needs them for keys."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.common.protocol.shot_keys import LONGEST_WAIT_S


class Launch(NamedTuple):
    """The command and environment of a Blender. They cannot be changed once it runs."""

    argv: Sequence[str]
    variables: Mapping[str, str]


class StartedBlender(NamedTuple):
    process: asyncio.subprocess.Process
    folder: Path  # It has Blender's request, answer and log.
    began_s: float


@dataclass(eq=False)
class _Spare:
    launch: Launch
    blender: StartedBlender
    cleanup: AsyncExitStack
    released: asyncio.Event = field(default_factory=asyncio.Event)


class SpareBlenders:
    """Each spare Blender has opened no file yet, and serves one request."""

    def __init__(self) -> None:
        self._spares: list[_Spare] = []

    async def keep(
        self, launch: Launch, running: AbstractAsyncContextManager[StartedBlender]
    ) -> None:
        """Start a Blender, and end it again unless it is taken in time."""
        async with AsyncExitStack() as cleanup:
            spare = _Spare(launch, await cleanup.enter_async_context(running), cleanup)
            self._spares.append(spare)
            try:
                # The other half is a margin, so that no Blender gives up just as it is taken.
                await clock.wait_for(spare.released, LONGEST_WAIT_S / 2)
            finally:
                self._spares.remove(spare)

    @asynccontextmanager
    async def take(
        self, launch: Launch, otherwise: AbstractAsyncContextManager[StartedBlender]
    ) -> AsyncIterator[StartedBlender]:
        """Yield a spare Blender that was launched in this way, or else a new one; then end it."""
        waiting = (one for one in self._spares if not one.released.is_set())
        running = (one for one in waiting if one.blender.process.returncode is None)
        if spare := next((one for one in running if one.launch == launch), None):
            spare.released.set()
            async with spare.cleanup.pop_all():
                yield spare.blender
        else:
            async with otherwise as blender:
                yield blender

    def dismiss(self) -> None:
        """End the Blenders that nobody has taken."""
        for spare in self._spares:
            spare.released.set()

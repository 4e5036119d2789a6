"""Tasks that run beside a block of code."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager


@asynccontextmanager
async def background(
    *coroutines: Coroutine[None, None, object],
) -> AsyncIterator[asyncio.TaskGroup]:
    """Run tasks inside this context; cancel them at its end, and wait for them.

    Errors come in a group. Tasks that are added to the yielded group are only waited for.
    """
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(coroutine) for coroutine in coroutines]
        try:
            yield group
        finally:
            for task in tasks:
                task.cancel()

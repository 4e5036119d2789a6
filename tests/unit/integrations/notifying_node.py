"""A manager that sends notifications through a given channel, with short delays."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.integrations import notifier
from flamenco_p2p.integrations.notifier import Channel, Notifier
from tests.unit.manager.small_farm import SmallFarm


@asynccontextmanager
async def speaking(
    farm: SmallFarm, channel: Channel, picture: bytes = b""
) -> AsyncIterator[Notifier]:
    """Run a notifier that waits and retries only for a moment."""

    async def find_picture(_: JobId) -> bytes:
        return picture

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(notifier, "GATHER_S", 0.05)
        patch.setattr(notifier, "CHECK_INTERVAL_S", 0.1)
        job_notifier = Notifier(
            channel,
            farm.bus,
            farm.manager.settings,
            farm.reads,
            farm.replica,
            lambda: "http://anna",
            find_picture,
        )
        async with asyncio.TaskGroup() as group:
            work = group.create_task(job_notifier.run())
            job_notifier.start_managing()
            yield job_notifier
            work.cancel()


async def until(condition: Callable[[], bool]) -> None:
    """Wait until a condition is true."""
    while not condition():  # noqa: ASYNC110 -- there is no event
        await asyncio.sleep(0.01)

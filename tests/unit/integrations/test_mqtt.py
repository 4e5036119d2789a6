"""The connection to an MQTT broker; tests/integration/farm/test_mqtt uses a real broker."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from flamenco_p2p.integrations import mqtt as module
from flamenco_p2p.integrations.mqtt import Mqtt
from tests.unit.manager.small_farm import small_farm


class BreaksAtTheEnd:
    """A connection that breaks at the moment it is closed; a real one cannot be made to."""

    def __init__(self) -> None:
        self.is_open = asyncio.Event()

    @asynccontextmanager
    async def connect(self, _settings: object) -> AsyncIterator[BreaksAtTheEnd]:
        """Replace the connection."""
        yield self

    async def publish(self, *_: object, **__: object) -> None:
        """Accept an event."""

    async def listen(self, _client: object) -> None:
        """Break when cancelled."""
        self.is_open.set()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            raise ConnectionError("the connection broke") from None


async def test_a_node_stops_even_if_the_connection_breaks_at_that_moment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    connection = BreaksAtTheEnd()
    monkeypatch.setattr(module, "_connection", connection.connect)
    monkeypatch.setattr(module, "_watch_connection", connection.listen)
    async with small_farm(tmp_path) as farm, asyncio.timeout(30), asyncio.TaskGroup() as group:
        await farm.set(**{"mqtt.client.enabled": True})
        mqtt = Mqtt(farm.bus, farm.manager.settings, farm.manager.live_state)
        group.create_task(mqtt.run())
        mqtt.start_managing()
        await connection.is_open.wait()
        await mqtt.close()

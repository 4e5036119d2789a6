"""Send the farm's events to an MQTT broker, with Flamenco's topics and payloads.

Events are not stored: most events are lost while the broker is unreachable. Lines of task logs are
never sent.
"""

import asyncio
import logging
import random
import ssl
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from importlib import import_module
from typing import TYPE_CHECKING, Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import Event, LifeCycle, TaskLogged
from flamenco_p2p.integrations.delivery import Duty
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.manager.state_sync import event_payloads
from flamenco_p2p.rules.errors import explain_connection_error
from flamenco_p2p.rules.notifications import parse_mqtt_address
from flamenco_p2p.wire.events import Message

if TYPE_CHECKING:
    import aiomqtt

log = logging.getLogger(__name__)

KEEP_ALIVE_S: Final = 30
RETRY_S: Final = (8.0, 12.0)  # random, so that not all clients reconnect at the same moment
DISCONNECT_TIMEOUT_S: Final = 1.0
MAX_QUEUED_OFFLINE: Final = 10
MAX_QUEUED_ONLINE: Final = 10_000
AT_LEAST_ONCE: Final = 1


class _ConnectionSettings(NamedTuple):
    broker: str
    client_id: str
    topic_prefix: str
    username: str
    password: str


class Mqtt(Duty):
    """Runs on the manager. Subscribers see one manager, whichever machine it is."""

    def __init__(self, bus: EventBus, settings: Settings, live_state: LiveState) -> None:
        super().__init__()
        self._settings = settings
        self._live_state = live_state
        self._disconnecting = False
        self._connected = False
        self._connection_task: asyncio.Task[None] | None = None
        self._current_settings: _ConnectionSettings | None = None
        self._settings_version = 0  # each event is sent with the settings of its time
        self._queue: deque[tuple[int, Message]] = deque()
        self._filled, self._emptied = asyncio.Event(), asyncio.Event()
        self._closing, self._ended = asyncio.Event(), asyncio.Event()
        self._dropped = 0
        self.problem = ""  # why events do not reach the broker, as a sentence
        bus.subscribe(self.on_event)
        settings.listen(self.wake)

    def start_managing(self) -> None:
        super().start_managing()
        self._enqueue(LifeCycle(starting=True))

    def stop_managing(self) -> None:
        self._enqueue(LifeCycle(starting=False))
        super().stop_managing()

    def on_event(self, event: Event) -> None:
        """Queue an event. The start and stop of this node are not events of the farm."""
        if not isinstance(event, TaskLogged | LifeCycle):
            self._enqueue(event)

    async def run(self) -> None:
        """Connect and disconnect as required, until closed or cancelled."""
        running_version = -1
        try:
            async with asyncio.TaskGroup() as group:
                while not self._closing.is_set():
                    self._wake.clear()
                    if (version := self._refresh_settings()) != running_version:
                        running_version, settings = version, self._current_settings
                        await self._disconnect()
                        if settings is None:
                            self._queue.clear()
                        else:
                            connecting = self._stay_connected(settings, version)
                            self._connection_task = group.create_task(connecting)
                    await self._wake.wait()
                await self._disconnect()
        finally:
            self._ended.set()

    async def close(self) -> None:
        """Disconnect from the broker and end `run`; takes little more than a second at most."""
        if self._is_managing:
            self.stop_managing()
        self._closing.set()
        self.wake()
        await self._ended.wait()

    def _refresh_settings(self) -> int:
        """Return the version of the current settings."""
        now, settings = self._settings.now, None
        if self._is_managing and now.mqtt_enabled:
            settings = _ConnectionSettings(
                now.mqtt_broker, now.mqtt_client_id, now.mqtt_topic_prefix,
                now.mqtt_username, now.mqtt_password,
            )  # fmt: skip
        if settings != self._current_settings:
            self._current_settings, self._settings_version = settings, self._settings_version + 1
        return self._settings_version

    def _enqueue(self, event: Event) -> None:
        if not (self._is_managing and self._settings.now.mqtt_enabled):
            return
        version = self._refresh_settings()
        max_queued = MAX_QUEUED_ONLINE if self._connected else MAX_QUEUED_OFFLINE
        for message in event_payloads(event, self._live_state):
            if len(self._queue) < max_queued:
                self._queue.append((version, message))
                self._emptied.clear()
                self._filled.set()
                continue
            if self._dropped == 0:
                log.warning("the MQTT broker does not accept events; new events are dropped")
            self._dropped += 1

    async def _stay_connected(self, settings: _ConnectionSettings, version: int) -> None:
        while True:
            try:
                await self._connect_once(settings, version)
            except* Exception as broken:  # must not stop the node
                self._report_problem(broken.exceptions[0])
            if self._disconnecting:
                return  # if it breaks while being cancelled, a task group raises only the error
            self._connected = False
            await asyncio.sleep(random.uniform(*RETRY_S))  # noqa: S311 -- no secret

    async def _connect_once(self, settings: _ConnectionSettings, version: int) -> None:
        """Connect and send events until the connection breaks. Raises the cause."""
        async with _connection(settings) as client:
            self._connected, self.problem = True, ""
            log.info("events go to the MQTT broker; %d were dropped before", self._dropped)
            self._dropped = 0
            async with asyncio.TaskGroup() as group:
                group.create_task(_watch_connection(client))
                group.create_task(self._send(client, settings.topic_prefix, version))

    async def _send(self, client: aiomqtt.Client, prefix: str, version: int) -> None:
        """Send the queued events."""
        while True:
            while self._queue and self._queue[0][0] <= version:
                topic, _, payload = self._queue[0][1]
                await client.publish(prefix + topic, payload, qos=AT_LEAST_ONCE)
                self._queue.popleft()  # only now, so that a lost event is sent again
            self._filled.clear()
            self._emptied.set()
            await self._filled.wait()

    async def _disconnect(self) -> None:
        """End the connection after the queued events are sent."""
        if self._connection_task is None:
            return
        if self._connected:
            await clock.wait_for(self._emptied, DISCONNECT_TIMEOUT_S)
        self._disconnecting = True
        self._connection_task.cancel()
        await asyncio.wait([self._connection_task])
        self._disconnecting = False
        self._connection_task, self._connected, self.problem = None, False, ""

    def _report_problem(self, reason: Exception) -> None:
        explanation = explain_connection_error(str(reason)) or type(reason).__name__
        problem = f"Events do not reach the MQTT broker: {explanation}"
        if problem != self.problem:
            self.problem = problem
            log.warning("%s", problem)


@asynccontextmanager
async def _connection(settings: _ConnectionSettings) -> AsyncIterator[aiomqtt.Client]:
    """Connect to the broker. Raises the library's errors, and others with a text for people."""
    if not settings.broker:
        raise ValueError("no broker is set. Set mqtt.client.broker")
    broker = parse_mqtt_address(settings.broker)
    if isinstance(asyncio.get_running_loop(), getattr(asyncio, "ProactorEventLoop", ())):
        raise ValueError(
            "a manager on Windows cannot send them. Make a node on another system the manager."
        )
    try:
        await asyncio.to_thread(import_module, "aiomqtt")
    except ImportError:
        raise ImportError(
            "the library aiomqtt is not installed on the machine that manages the farm. "
            "Install it there: pip install 'aiomqtt<3'"
        ) from None
    import aiomqtt

    tls = await asyncio.to_thread(ssl.create_default_context) if broker.encrypted else None
    async with aiomqtt.Client(
        broker.host,
        broker.port,
        protocol=aiomqtt.ProtocolVersion.V5,
        identifier=settings.client_id or None,
        username=settings.username or None,
        password=settings.password or None,
        keepalive=KEEP_ALIVE_S,
        transport="websockets" if broker.websocket else "tcp",
        websocket_path=broker.path or None,
        tls_context=tls,
    ) as client:
        yield client


async def _watch_connection(client: aiomqtt.Client) -> None:
    """Notice a broken connection even if nothing is sent. There are no subscriptions."""
    import aiomqtt

    try:
        async for _ in client.messages:
            pass
    except aiomqtt.MqttError as error:
        raise ConnectionError("the connection broke") from error

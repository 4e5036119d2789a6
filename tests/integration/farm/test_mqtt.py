"""Events for an MQTT broker: mosquitto, or none at all."""

import json
import logging
import queue
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import paho.mqtt.client as paho
import pytest
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.subscribeoptions import SubscribeOptions

import flamenco_p2p.integrations.mqtt
from flamenco_p2p import clock
from tests.integration.farm.api import shapes
from tests.integration.farm.api.files.test_logs_and_pictures import hand_in, picture
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Farm, eventually
from tests.integration.farm.api.shapes import fits

LIMIT_S = 60.0
SBIN = "/usr/sbin:/usr/local/sbin:/opt/homebrew/sbin"
SECRET = "s3same"  # noqa: S105 -- of a broker that lives as long as a test

broker_needed = pytest.mark.mosquitto


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


class Broker:
    """A mosquitto broker over TCP and WebSocket; with `password`, only for its user."""

    def __init__(self, folder: Path, *, password: bool = False) -> None:
        self.port, self.web_port = free_port(), free_port()
        access = "allow_anonymous true\n"
        if password:
            users = folder / "users"
            # A salted hash of the password above, as `mosquitto_passwd` writes it.
            users.write_text(f"farm:{SECRET}\n", encoding="utf-8")
            subprocess.run([tool("mosquitto_passwd"), "-U", str(users)], check=True)
            access = f"allow_anonymous false\npassword_file {users}\n"
        self._settings = folder / "mosquitto.conf"
        self._settings.write_text(
            "user root\n"  # keep the user that started it
            f"listener {self.port} 127.0.0.1\n"
            f"listener {self.web_port} 127.0.0.1\nprotocol websockets\n{access}",
            encoding="utf-8",
        )
        self._program: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        """Start the broker."""
        self._program = subprocess.Popen(
            [tool("mosquitto"), "-c", str(self._settings)],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        )  # fmt: skip
        eventually(lambda: is_open(self.port) and is_open(self.web_port))

    def stop(self) -> None:
        """Kill the broker."""
        if self._program is not None:
            self._program.kill()
            self._program.wait()
            self._program = None


def tool(name: str) -> str:
    found = shutil.which(name) or shutil.which(name, path=SBIN)
    assert found is not None
    return found


def is_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Subscriber:
    """A client that receives all messages of a broker."""

    def __init__(self, port: int, *, user: str = "") -> None:
        self._port = port
        self._messages: queue.Queue[paho.MQTTMessage] = queue.Queue()
        self._client = paho.Client(CallbackAPIVersion.VERSION2, protocol=paho.MQTTv5)
        if user:
            self._client.username_pw_set(user, SECRET)
        self._client.on_message = lambda _client, _data, message: self._messages.put(message)
        self._subscribed: queue.Queue[None] = queue.Queue()
        self._client.on_connect = lambda client, *_: client.subscribe(
            "#", options=SubscribeOptions(qos=2, retainAsPublished=True)
        )
        self._client.on_subscribe = lambda *_: self._subscribed.put(None)

    def __enter__(self) -> Self:
        self._client.connect("127.0.0.1", self._port)
        self._client.loop_start()
        self._subscribed.get(timeout=LIMIT_S)
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._client.disconnect()
        self._client.loop_stop()

    def next(self) -> tuple[str, Any]:
        """Return the next message's topic and payload."""
        message = self._messages.get(timeout=LIMIT_S)
        assert message.qos == 1
        assert not message.retain
        return message.topic, json.loads(message.payload)

    def until(self, topic: str, **fields: Any) -> list[tuple[str, Any]]:
        """Return all messages up to the first of this topic with these fields."""
        messages = []
        while True:
            messages.append(self.next())
            last, payload = messages[-1]
            if last == topic and all(payload.get(key) == fields[key] for key in fields):
                return messages


@pytest.fixture(autouse=True)
def soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Retry connections at once."""
    monkeypatch.setattr(flamenco_p2p.integrations.mqtt, "RETRY_S", (0.05, 0.1))


@pytest.fixture
def broker(tmp_path: Path) -> Iterator[Broker]:
    with Broker(tmp_path) as broker:
        yield broker


@pytest.fixture
def subscriber(broker: Broker) -> Iterator[Subscriber]:
    with Subscriber(broker.port) as subscriber:
        yield subscriber


@pytest.fixture
def node(tmp_path: Path) -> Iterator[NodeInAThread]:
    with NodeInAThread(tmp_path / "node") as node:
        yield node


@pytest.fixture
def farm(node: NodeInAThread) -> Iterator[Farm]:
    farm = Farm(node.url)
    yield farm
    farm.close()


def change(node: NodeInAThread, **values: object) -> None:
    """Change settings of the farm's MQTT client."""
    named = {f"mqtt.client.{key}": value for key, value in values.items()}
    node.do(node.farm.manager.settings.change(named, clock.fresh_request_id()))


def send_to(node: NodeInAThread, broker: Broker) -> None:
    change(node, enabled=True, broker=f"tcp://127.0.0.1:{broker.port}")


def notes(farm: Farm) -> list[str]:
    answer = farm.ask("GET", "/api/p2p/v1/cluster").says(200).json()
    return [note for note in answer["notes"] if "MQTT" in note]


def reports(farm: Farm, words: str) -> Callable[[], bool]:
    return lambda: any(words in note for note in notes(farm))


@broker_needed
def test_events_have_flamencos_topics_and_payloads(
    node: NodeInAThread, farm: Farm, broker: Broker, subscriber: Subscriber
) -> None:
    send_to(node, broker)
    worker = farm.worker()
    subscriber.until("flamenco/workers", status="awake", previous_status="starting")
    job = farm.submit()["id"]
    new = subscriber.until("flamenco/jobs", id=job)[-1][1]
    assert fits(new, shapes.EVENT_JOB)["status"] == "queued"
    task = worker.gets()["uuid"]
    given = subscriber.until(f"flamenco/jobs/{job}", id=task)[-1][1]
    assert fits(given, shapes.EVENT_TASK)["worker"] == {"name": "anna", "uuid": worker.id}
    hand_in(worker, task, picture(20, 10)).says(202)
    (topic, first), (_, second) = subscriber.until("flamenco/last-rendered")[-2:]
    assert topic == f"flamenco/jobs/{job}/last-rendered"
    assert fits(first, shapes.EVENT_RENDERED) == second
    worker.report(task, log="a line\n").says(204)
    worker.completes(task)
    messages = subscriber.until(f"flamenco/jobs/{job}", status="completed")
    farm.ask("DELETE", f"{V3}/jobs/{job}").says(204)
    messages += subscriber.until("flamenco/jobs", id=job, was_deleted=True)
    assert not any("tasklog" in topic for topic, _ in messages)
    assert not notes(farm)


@broker_needed
def test_a_manager_publishes_its_start_and_its_stop(tmp_path: Path) -> None:
    with Broker(tmp_path) as broker, Subscriber(broker.port) as subscriber:
        with NodeInAThread(tmp_path / "node") as node:
            send_to(node, broker)
            change(node, topic_prefix="studio/farm")
        with NodeInAThread(tmp_path / "node"):
            subscriber.until("studio/farm/lifecycle", type="manager-startup")
        subscriber.until("studio/farm/lifecycle", type="manager-shutdown")


@broker_needed
def test_events_are_published_over_a_websocket(
    node: NodeInAThread, farm: Farm, broker: Broker, subscriber: Subscriber
) -> None:
    change(node, enabled=True, broker=f"ws://127.0.0.1:{broker.web_port}/mqtt")
    farm.registered()
    worker = farm.worker("bert")
    subscriber.until("flamenco/workers", id=worker.id)


@broker_needed
def test_the_password_is_sent_to_the_broker_and_never_logged(
    node: NodeInAThread, farm: Farm, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    with (
        Broker(tmp_path, password=True) as broker,
        Subscriber(broker.port, user="farm") as subscriber,
    ):
        send_to(node, broker)
        eventually(reports(farm, "Not authorized"))
        change(node, username="farm", password=SECRET)
        eventually(lambda: not notes(farm))
        worker = farm.worker()
        subscriber.until("flamenco/workers", id=worker.id)
    assert SECRET not in caplog.text


@broker_needed
def test_settings_take_effect_at_once(
    node: NodeInAThread, farm: Farm, broker: Broker, subscriber: Subscriber
) -> None:
    send_to(node, broker)
    first = farm.worker("anna")
    subscriber.until("flamenco/workers", id=first.id, status="awake")
    change(node, topic_prefix="elsewhere")
    second = farm.worker("bert")
    subscriber.until("elsewhere/workers", id=second.id, status="awake")
    change(node, enabled=False)
    third = farm.worker("carl")
    change(node, enabled=True)
    fourth = farm.worker("dora")
    messages = subscriber.until("elsewhere/workers", id=fourth.id)
    assert third.id not in {payload.get("id") for _, payload in messages}


@broker_needed
def test_publishing_continues_when_the_broker_is_back(
    node: NodeInAThread, farm: Farm, broker: Broker
) -> None:
    send_to(node, broker)
    worker = farm.worker()
    broker.stop()
    eventually(lambda: bool(notes(farm)))
    broker.start()
    eventually(lambda: not notes(farm))
    with Subscriber(broker.port) as subscriber:
        worker.becomes("asleep").says(204)
        subscriber.until("flamenco/workers", id=worker.id, status="asleep")


@broker_needed
def test_without_a_broker_ten_events_are_queued_and_the_rest_dropped_with_a_warning(
    node: NodeInAThread,
    farm: Farm,
    broker: Broker,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    monkeypatch.setattr(flamenco_p2p.integrations.mqtt, "RETRY_S", (3600.0, 3600.0))
    broker.stop()
    send_to(node, broker)
    eventually(lambda: bool(notes(farm)))
    workers = [farm.worker(f"worker {number}") for number in range(10)]
    broker.start()
    with Subscriber(broker.port) as subscriber:
        change(node, clientID="another try")
        messages = [subscriber.next()]  # until the node is connected, its queue is full
        assert not notes(farm)
        last = farm.worker("the last")
        messages += subscriber.until("flamenco/workers", id=last.id, status="awake")
    reported = [payload["id"] for topic, payload in messages if topic == "flamenco/workers"]
    assert reported[0] == workers[0].id
    assert workers[-1].id not in reported
    assert len([each for each in reported if each != last.id]) <= 10
    assert "new events are dropped" in caplog.text


# --- without a broker


def test_a_missing_library_is_reported_with_its_install_command(
    node: NodeInAThread, farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "aiomqtt", None)
    change(node, enabled=True, broker="tcp://127.0.0.1:1")
    eventually(reports(farm, "pip install 'aiomqtt<3'"))
    change(node, enabled=False)
    eventually(lambda: not notes(farm))


@pytest.mark.parametrize(
    ("address", "words"),
    [("", "no broker is set"), ("tcp://127.0.0.1:1", "refused"), ("ws://127.0.0.1:1", "refused")],
)
def test_an_unreachable_broker_is_logged_once_and_stops_nothing(
    node: NodeInAThread,
    farm: Farm,
    caplog: pytest.LogCaptureFixture,
    address: str,
    words: str,
) -> None:
    change(node, enabled=True, broker=address)
    eventually(reports(farm, words))
    began = time.monotonic()
    eventually(lambda: time.monotonic() - began > 0.5)  # several further tries
    assert len([r for r in caplog.records if "MQTT" in r.message and "reach" in r.message]) == 1
    farm.worker()


@broker_needed
def test_an_invalid_topic_prefix_is_reported(
    node: NodeInAThread, farm: Farm, broker: Broker
) -> None:
    send_to(node, broker)
    change(node, topic_prefix="farm/#")
    farm.worker()
    eventually(reports(farm, "topic"))

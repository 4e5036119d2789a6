"""The address of an MQTT broker is parsed."""

import pytest

from flamenco_p2p.rules.notifications import MqttAddress, parse_mqtt_address


@pytest.mark.parametrize(
    ("text", "broker"),
    [
        ("tcp://broker.lan", MqttAddress("broker.lan", 1883)),
        (" mqtt://10.0.0.1:99/ ", MqttAddress("10.0.0.1", 99)),
        ("ssl://broker.lan", MqttAddress("broker.lan", 8883, encrypted=True)),
        ("tcp://[2001:db8::1]:1883", MqttAddress("2001:db8::1", 1883)),
        ("ws://broker.lan", MqttAddress("broker.lan", 80, websocket=True, path="/")),
        (
            "wss://broker.lan:9001/mqtt?x=1",
            MqttAddress("broker.lan", 9001, websocket=True, encrypted=True, path="/mqtt?x=1"),
        ),
    ],
)
def test_valid_addresses_are_parsed(text: str, broker: MqttAddress) -> None:
    assert parse_mqtt_address(text) == broker


@pytest.mark.parametrize(
    "text", ["", "broker.lan", "broker.lan:1883", "http://x", "tcp://", "tcp://a:b", "tcp://["]
)
def test_invalid_addresses_are_rejected(text: str) -> None:
    with pytest.raises(ValueError):  # noqa: PT011 -- some messages are the standard library's
        parse_mqtt_address(text)


def test_an_address_with_a_password_is_rejected() -> None:
    with pytest.raises(ValueError, match="separate settings"):
        parse_mqtt_address("tcp://me:secret@broker.lan")

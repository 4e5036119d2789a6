"""Flamenco's configuration file is rendered from the settings, and changes them."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import json

from flamenco_p2p.rules.settings.farm_settings import FarmSettings, encode_value, parse_settings
from flamenco_p2p.rules.settings.flamenco_configuration import (
    changed_settings,
    render_configuration,
    setting_keys_in,
    settings_from_setup_assistant,
)
from flamenco_p2p.rules.settings.validation import InvalidSetting
from tests.support.sweeps import FEWER_EXAMPLES

MACHINE = {"listen": ":8080"}
SECRET = FarmSettings(mqtt_username="anna", mqtt_password="Passwort!")  # noqa: S106 -- of a test
SHARE = {"values": [{"platform": "all", "value": "/farm"}], "is_twoway": True}


def file_of(now: FarmSettings) -> dict[str, Any]:
    """Return the file as a client gets it."""
    return dict(
        json.decode(json.encode(render_configuration(now, farm_name="Studio", machine=MACHINE)))
    )


def changes(file: dict[str, Any], now: FarmSettings, *set_variables: str) -> dict[str, object]:
    return changed_settings(file, now, farm_name="Studio", set_variables=set_variables)


@FEWER_EXAMPLES
@given(
    st.builds(
        FarmSettings,
        manager_name=st.sampled_from(["", "Studio", "Atelier"]),
        shaman_enabled=st.booleans(),
        task_timeout_ms=st.integers(0, 10**9),
        max_failed_workers=st.integers(1, 100),
        mqtt_password=st.sampled_from(["", "Passwort!"]),
    )
)
def test_an_unchanged_file_changes_nothing(now: FarmSettings) -> None:
    assert changes(file_of(now), now) == {}


def test_settings_missing_in_the_file_do_not_change() -> None:
    assert changes({}, SECRET, "farm") == {}
    assert changes({"tries": 7, "callers": ["0.0.0.0/0"], "mqtt": {}}, SECRET) == {}


def test_the_keys_in_a_file_exclude_secrets_and_settings_of_single_machines() -> None:
    file = {"listen": ":8080", "worker_timeout": "5m", "mqtt": {"client": {"password": ""}}}
    file["variables"] = {"farm": SHARE, "jobs": SHARE}
    assert setting_keys_in(file) == {"worker_timeout", "variables.farm"}


def test_the_default_name_is_the_one_given_at_the_farms_founding() -> None:
    assert file_of(FarmSettings())["manager_name"] == "Studio"
    assert file_of(FarmSettings(manager_name="Atelier"))["manager_name"] == "Atelier"


def test_only_different_values_are_changed() -> None:
    file = file_of(SECRET) | {"worker_timeout": "60s", "task_timeout": "1h"}
    assert changes(file, SECRET) == {"task_timeout": "1h"}


@pytest.mark.parametrize(
    ("client", "changed"),
    [
        ({}, {}),
        ({"password": ""}, {}),
        ({"password": "Passwort!"}, {}),
        ({"password": "new"}, {"mqtt.client.password": "new"}),
        ({"username": ""}, {"mqtt.client.username": "", "mqtt.client.password": None}),
        (
            {"username": "", "password": ""},
            {"mqtt.client.username": "", "mqtt.client.password": None},
        ),
        (
            {"username": "bert", "password": ""},
            {"mqtt.client.username": "bert"},
        ),
    ],
)
def test_an_empty_password_does_not_change_the_stored_one(
    client: dict[str, str], changed: dict[str, object]
) -> None:
    assert changes({"mqtt": {"client": client}}, SECRET) == changed


def test_missing_variables_are_reset_if_they_were_set() -> None:
    now = parse_settings({"variables.farm": encode_value("variables.farm", SHARE)})
    file = file_of(now)
    assert changes(file, now, "farm") == {}
    del file["variables"]["farm"]
    del file["variables"]["blender"]  # a default
    file["variables"]["new"] = SHARE
    assert changes(file, now, "farm") == {"variables.farm": None, "variables.new": SHARE}


def choice(**changed: Any) -> dict[str, object]:
    usual: dict[str, Any] = {
        "storage": "/farm", "usable": True, "source": "path_envvar", "path": "/usr/bin/blender",
        "input_": "blender",
    }  # fmt: skip
    return settings_from_setup_assistant(**(usual | changed))


@pytest.mark.parametrize(
    ("source", "blender"),
    [
        ("file_association", "blender"),
        ("default", "blender"),
        ("path_envvar", "b"),
        ("input_path", "/opt/blender (new)/blender"),
        ("system_location", "/opt/blender (new)/blender"),
    ],
)
def test_the_chosen_blender_is_set_for_all_platforms(source: str, blender: str) -> None:
    chosen = choice(source=source, path="/opt/blender (new)/blender", input_="b")
    for key, value in chosen.items():
        encode_value(key, value)
    values = chosen["variables.blender"]["values"]  # type: ignore[index]
    assert values == [
        {"platform": platform, "value": blender} for platform in ("linux", "windows", "darwin")
    ]


@pytest.mark.parametrize(
    "changed",
    [
        {"storage": ""},
        {"usable": False},
        {"path": ""},
        {"input_": ""},
        {"source": "file_association", "path": ""},
        {"source": "input_path", "path": ""},
        {"source": "system_location", "input_": ""},
    ],
)
def test_an_incomplete_choice_is_rejected(changed: dict[str, object]) -> None:
    with pytest.raises(InvalidSetting):
        choice(**changed)


def test_the_default_blender_needs_no_path() -> None:
    assert choice(source="default", path="", input_="")["shared_storage_path"] == "/farm"

"""Settings of the whole farm are validated, stored and parsed."""

import re
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import json

from flamenco_p2p import __file__ as package
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.units import MAX_DURATION_MS, format_duration, parse_duration
from flamenco_p2p.rules.settings.farm_settings import (
    SETTINGS,
    FarmSettings,
    encode_value,
    parse_settings,
    setting_value,
)
from flamenco_p2p.rules.settings.validation import SettingKind, shared_storage_problem
from flamenco_p2p.rules.settings.variables import DEFAULT_VARIABLES, parse_variable, render_variable
from tests.support.sweeps import FEWER_EXAMPLES

DEFAULTS = FarmSettings()
TEXTS = st.text(st.characters(min_codepoint=32, exclude_categories=["Cs"]), max_size=50)
VALUES: dict[SettingKind, st.SearchStrategy[object]] = {
    SettingKind.TEXT: TEXTS,
    SettingKind.FOLDER: st.sampled_from(["", "/farm", "F:\\farm", "f:/", "F:", "{share}/jobs"]),
    SettingKind.BROKER: st.sampled_from(["", "tcp://broker.lan:1883", "wss://broker/mqtt"]),
    SettingKind.WEBHOOK: st.sampled_from(["", "https://chat.lan/hooks/x"]),
    SettingKind.AMOUNTS: st.sampled_from(["", "denoiser 3, nas 10"]),
    SettingKind.HOURS: st.sampled_from(["", "22:00-07:00"]),
    SettingKind.MAIL_SERVER: st.sampled_from(
        ["", "smtp://mail.lan", "smtps://ana:a%2Fb@mail.lan:465"]
    ),
    SettingKind.ADDRESS: st.sampled_from(["", "farm@studio.example"]),
    SettingKind.ADDRESSES: st.sampled_from(["", "ana@studio.example, bert@studio.example"]),
    SettingKind.FLAG: st.booleans(),
    SettingKind.COUNT: st.integers(1, 1_000_000),
    SettingKind.DURATION: st.integers(0, MAX_DURATION_MS).map(format_duration),
    SettingKind.NETWORKS: st.lists(st.ip_addresses().map(str), max_size=5, unique=True),
}
VARIABLE_VALUES = st.fixed_dictionaries(
    {"value": TEXTS.filter(str.strip)},
    optional={"audience": st.sampled_from(["", "all", "workers", "users"])},
).flatmap(
    lambda value: st.one_of(
        TEXTS.filter(bool).map(lambda platform: {**value, "platform": platform}),
        st.lists(TEXTS.filter(bool), min_size=1, max_size=3).map(
            lambda platforms: {**value, "platforms": platforms}
        ),
    )
)


@pytest.mark.parametrize("key", SETTINGS)
def test_every_default_is_a_valid_value(key: str) -> None:
    assert parse_settings({key: encode_value(key, setting_value(DEFAULTS, key))}) == DEFAULTS


@pytest.mark.parametrize("key", SETTINGS)
def test_every_setting_is_documented(key: str) -> None:
    text = (Path(package).parent / "docs/generated/settings.md").read_text(encoding="utf-8")
    star = " \\*" if SETTINGS[key].is_extension else ""
    assert re.search(rf"^\| .*`{re.escape(key)}`{star}[ ,]", text, re.MULTILINE)


@given(st.data())
def test_a_stored_value_is_parsed_to_the_same_value(data: st.DataObject) -> None:
    key = data.draw(st.sampled_from(sorted(SETTINGS)))
    kept = encode_value(key, data.draw(VALUES[SETTINGS[key].kind]))
    settings = parse_settings({key: kept})
    assert encode_value(key, setting_value(settings, key)) == kept


@given(
    st.text(max_size=20),
    st.none() | st.booleans() | st.integers() | st.floats() | st.text() | st.lists(st.text()),
)
def test_any_value_is_encoded_as_json_or_rejected(key: str, value: Any) -> None:
    for one in (key, f"variables.{key}", *SETTINGS):
        try:
            json.decode(encode_value(one, value))
        except Refused as error:
            said = str(error)
        else:
            said = ""
        assert "\n" not in said
        assert len(said) < 500


@FEWER_EXAMPLES
@given(st.dictionaries(st.sampled_from([*SETTINGS, "x", "variables.y"]), st.none() | st.text()))
def test_any_stored_values_give_valid_settings(kept: dict[str, str | None]) -> None:
    assert parse_settings(kept).max_failed_workers >= 1


def test_unknown_and_invalid_stored_values_are_ignored() -> None:
    kept: dict[str, str | None] = {
        "colour": '"red"',
        "worker_timeout": "12",
        "task_timeout": "{",
        "blocklist_threshold": "0",
        "variables.jobs": '{"values":[{"platform":"all","value":"/"}]}',
        "variables.x": "[]",
    }
    assert parse_settings(kept | {"manager_name": '"Studio"'}) == FarmSettings(
        manager_name="Studio"
    )


def test_whole_numbers_may_have_a_decimal_point() -> None:
    assert encode_value("task_fail_after_softfail_count", 5.0) == "5"


def test_networks_are_normalized() -> None:
    wanted = ["10.1.2.3/16", " 10.1.0.0/16 ", "fd00::1/64", "192.168.7.20"]
    assert json.decode(encode_value("callers", wanted)) == [
        "10.1.0.0/16",
        "fd00::/64",
        "192.168.7.20/32",
    ]


@pytest.mark.parametrize(
    ("key", "value", "why"),
    [
        ("colour", "red", "There is no setting “colour”"),
        ("", "red", "There is no setting “”"),
        ("mqtt.client.enabled", "yes", "must be true or false"),
        ("mqtt.client.broker", "tcp://anna:secret@broker", "separate settings"),
        ("mqtt.client.broker", "broker", "tcp://broker.lan:1883"),
        ("worker_timeout", 60, "must be a duration like"),
        ("worker_timeout", "one hour", "“one hour” is not a duration"),
        ("worker_timeout", "-1s", "is not a duration"),
        ("worker_timeout", "9" * 5000 + "h", "is not a duration"),
        ("blocklist_threshold", 0, "must be between 1 and"),
        ("blocklist_threshold", 2.5, "must be a whole number"),
        ("blocklist_threshold", True, "must be a whole number"),
        ("manager_name", None, "must be text"),
        ("manager_name", "x" * 5000, "longer than"),
        ("manager_name", "x\0y", "invalid ones"),
        ("shared_storage_path", "render", "not an absolute path"),
        ("shared_storage_path", "F:render", "not an absolute path"),
        ("shared_storage_path", "\\\\server\\share", "drive letter"),
        ("callers", "10.0.0.0/8", "a list of networks"),
        ("callers", ["10.0.0.0/99"], "“10.0.0.0/99” is not a network"),
        ("callers", ["10.0.0.1"] * 101, "can have at most 100"),
        ("variables.jobs", {"values": []}, "{jobs} is reserved for"),
        ("variables.x", {"values": []}, "between 1 and 100 values"),
        ("variables.x", "text", "variable “x” is invalid"),
        ("variables.x", {"values": [{"value": "a"}]}, "must name its `platform`"),
        (
            "variables.x",
            {"values": [{"value": "a", "platform": "linux", "platforms": ["all"]}]},
            "must name its `platform`",
        ),
        (
            "variables.x",
            {"values": [{"value": "a", "platform": "all", "audience": "nobody"}]},
            "variable “x” is invalid",
        ),
        ("variables.a}b", {"values": [{"value": "a", "platform": "all"}]}, "curly braces"),
        (
            "variables.",
            {"values": [{"value": "a", "platform": "all"}]},
            "is not a valid variable name",
        ),
        (
            "variables.x",
            {"is_twoway": True, "values": [{"value": " ", "platform": "all"}]},
            "empty value",
        ),
    ],
)
def test_invalid_values_are_rejected_with_a_reason(key: str, value: object, why: str) -> None:
    with pytest.raises(Refused) as refused:
        encode_value(key, value)
    assert why in str(refused.value)


@FEWER_EXAMPLES
@given(st.lists(VARIABLE_VALUES, min_size=1, max_size=3), st.booleans())
def test_a_rendered_variable_is_parsed_to_the_same_variable(
    values: list[dict[str, object]], is_twoway: bool
) -> None:
    variable = parse_variable("render", {"values": values, "is_twoway": is_twoway})
    written = json.decode(json.encode(render_variable(variable)))
    assert parse_variable("render", written) == variable


def test_default_variables_can_be_overridden() -> None:
    assert parse_settings({}).variables == DEFAULT_VARIABLES
    kept = encode_value(
        "variables.blender", {"values": [{"platform": "all", "value": "/opt/blender"}]}
    )
    first, *rest = parse_settings({"variables.blender": kept}).variables
    assert [value.value for value in first.values] == ["/opt/blender"]
    assert rest == [*DEFAULT_VARIABLES[1:]]


@given(st.integers(0, MAX_DURATION_MS))
def test_a_formatted_duration_is_parsed_to_the_same_value(milliseconds: int) -> None:
    assert parse_duration(format_duration(milliseconds)) == milliseconds


@pytest.mark.parametrize(
    ("text", "milliseconds"),
    [
        ("0", 0), ("0s", 0), ("1h30m", 5_400_000), ("1h30m0s", 5_400_000), ("90s", 90_000),
        ("1.5s", 1500), (".5m", 30_000), ("500ms", 500), ("744h0m0s", 744 * 3_600_000),
        (" 10m0s ", 600_000), ("1500us", 2), ("999ns", 0),
    ],
)  # fmt: skip
def test_durations_have_gos_notation(text: str, milliseconds: int) -> None:
    assert parse_duration(text) == milliseconds


@pytest.mark.parametrize("text", ["", "5", "h", "1 hm", "1h-3m", "1d", "1e3s", "٣s", "1.2.3s"])
def test_invalid_durations_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="not a duration"):
        parse_duration(text)


def test_a_duration_is_at_most_a_hundred_years() -> None:
    with pytest.raises(ValueError, match="hundred years"):
        parse_duration("1000000h")


def test_the_shared_storage_needs_an_absolute_path() -> None:
    for path in ("/", "/farm", "C:\\", "c:/farm", "F:", "{share}"):
        assert shared_storage_problem(path) == ""
    for path in ("", "farm", "./farm", "\\\\server\\share", "\\farm", "CC:\\"):
        assert shared_storage_problem(path).endswith(".")

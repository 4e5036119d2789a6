"""`settings` and `variables`, with a fake farm."""

import json
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner, Result

from flamenco_p2p import routes
from flamenco_p2p.cli.program import program
from flamenco_p2p.cli.settings import changed_variable
from flamenco_p2p.client.base_client import as_plain, as_record
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.wire.configuration import ShownVariable
from flamenco_p2p.wire.route import Route

KINDS = {
    "worker_timeout": ("duration", "1m0s"), "tries": ("count", 3), "shaman.enabled": ("flag", True),
    "callers": ("networks", []), "manager_name": ("text", ""), "password": ("text", ""),
}  # fmt: skip


class FakeSettings:
    """The farm's settings, in memory."""

    def __init__(self) -> None:
        self.kept: dict[str, Any] = {}

    def settings(self) -> list[dict[str, Any]]:
        return [
            {
                "key": key, "value": self.kept.get(key, default), "default": default,
                "kind": kind, "words": f"About {key}.", "is_set": key in self.kept,
                "secret": key == "password", "ours": False,
            }
            for key, (kind, default) in KINDS.items()
        ]  # fmt: skip

    def variables(self) -> list[dict[str, Any]]:
        given = {"blender": {"is_twoway": False, "values": [{"platform": "all", "value": "b"}]}}
        kept = {
            key.removeprefix("variables."): value
            for key, value in self.kept.items()
            if key.startswith("variables.")
        }
        return [
            {"name": name, "is_set": name in kept, **value}
            for name, value in (given | kept).items()
        ]

    def change_settings(self, values: dict[str, Any]) -> None:
        if values.get("manager_name") == "bad":
            raise FarmSaid(400, "It cannot be this.")
        for key, value in values.items():
            self.kept.pop(key, None)
            if value is not None:
                self.kept[key] = value


@pytest.fixture
def fake(monkeypatch: pytest.MonkeyPatch) -> FakeSettings:
    fake = FakeSettings()

    async def send(_: FarmClient, route: Route[Any, Any], body: Any = None) -> Any:
        if route is routes.CHANGE_SETTINGS:
            fake.change_settings(body)
            return SimpleNamespace(record=None)
        answer = {"version": "1", "settings": fake.settings(), "variables": fake.variables()}
        record = as_record(answer, route.answers[200])
        return SimpleNamespace(record=record, json=as_plain(record))

    monkeypatch.setattr(FarmClient, "send", send)
    return fake


def run_command(*words: str, given: str = "", expect: int = 0) -> Result:
    result = CliRunner().invoke(program, words, input=given)
    assert result.exit_code == expect, result.output
    return result


def test_all_settings_are_listed(fake: FakeSettings) -> None:
    fake.kept = {"worker_timeout": "2m0s", "password": "secret"}
    output = run_command("settings").stdout
    for key in KINDS:
        assert key in output
    assert "2m0s" in output
    assert "1m0s" in output
    assert "secret" not in output
    listed = json.loads(run_command("settings", "--json").stdout)["settings"]
    assert [one["key"] for one in listed] == [*KINDS]


def test_one_setting_is_shown(fake: FakeSettings) -> None:
    assert run_command("settings", "tries").stdout == "tries is 3, the default. About tries.\n"
    fake.kept = {"password": "secret"}
    assert run_command("settings", "password").stdout == "password is set. About password.\n"
    assert json.loads(run_command("settings", "tries", "--json").stdout)["value"] == 3


@pytest.mark.parametrize(
    ("words", "value"),
    [
        (("worker_timeout", "2m"), "2m"),
        (("tries", "5"), 5),
        (("shaman.enabled", "no"), False),
        (("callers", "10.1.0.0/16", "10.2.0.0/16"), ["10.1.0.0/16", "10.2.0.0/16"]),
        (("callers", ""), []),
        (("manager_name", ""), ""),
        (("manager_name", "Our Studio"), "Our Studio"),
    ],
)
def test_a_typed_value_is_stored_with_the_type_of_the_setting(
    fake: FakeSettings, words: tuple[str, ...], value: object
) -> None:
    output = run_command("settings", *words).stdout
    assert output.startswith(f"{words[0]} is ")
    assert fake.kept[words[0]] == value


def test_a_change_shows_the_previous_value(fake: FakeSettings) -> None:
    assert run_command("settings", "tries", "5").stdout == "tries is 5 (was 3).\n"
    assert run_command("settings", "tries", "5").stdout == "tries is 5.\n"
    assert (
        run_command("settings", "--reset", "tries").stdout == "tries is 3, the default (was 5).\n"
    )


def test_a_password_is_read_from_standard_input(fake: FakeSettings) -> None:
    output = run_command("settings", "password", "-", given="Passwort!\n").output
    assert fake.kept == {"password": "Passwort!"}
    assert "Passwort!" not in output


@pytest.mark.parametrize(
    ("words", "why"),
    [
        (("colour",), "There is no setting “colour”"),
        (("colour", "red"), "There is no setting “colour”"),
        (("--reset", "colour"), "There is no setting “colour”"),
        (("tries", "many"), "must be a whole number"),
        (("tries", "1", "2"), "takes one value"),
        (("shaman.enabled", "perhaps"), "must be true or false"),
        (("variables.x", "y"), "their own command"),
        (("manager_name", "bad"), "It cannot be this."),
        (("tries", "--reset", "tries"), "Either KEY or --reset KEY"),
    ],
)
def test_wrong_input_prints_one_sentence_and_exits_with_2(
    fake: FakeSettings, words: tuple[str, ...], why: str
) -> None:
    assert why in run_command("settings", *words, expect=2).stderr
    assert fake.kept == {}


def test_a_variable_is_set_listed_and_removed(fake: FakeSettings) -> None:
    words = ("--linux", "/farm", "--windows", "F:", "--two-way")
    output = run_command("variables", "set", "farm", *words).stdout
    assert output == "{farm} is /farm on linux.\n{farm} is F: on windows.\n"
    run_command("variables", "set", "farm", "--darwin", "/Volumes/farm")
    output = run_command("variables").stdout
    for word in ("two-way", "/farm", "F:", "/Volumes/farm", "blender"):
        assert word in output
    assert len(json.loads(run_command("variables", "--json").stdout)["variables"]) == 2
    assert run_command("variables", "remove", "farm").stdout == "{farm} is removed.\n"
    assert (
        "The variable “farm” is not set"
        in run_command("variables", "remove", "farm", expect=2).stderr
    )
    run_command("variables", "set", "blender", "--all", "/opt/blender")
    assert (
        run_command("variables", "remove", "blender").stdout
        == "{blender} is reset to its default.\n"
    )


def test_values_that_are_not_given_are_kept() -> None:
    stored = {
        "is_twoway": True,
        "values": [
            {"platforms": ["linux", "darwin"], "value": "a"},
            {"platform": "linux", "value": "b", "audience": "users"},
        ],
    }
    known = as_record(stored, ShownVariable)
    nothing = dict.fromkeys(("linux", "windows", "darwin", "all"))
    linux_a = {"platform": "linux", "value": "a", "audience": "all"}
    linux_b = {"platform": "linux", "value": "b", "audience": "users"}
    darwin = {"platform": "darwin", "value": "a", "audience": "all"}
    kept = changed_variable(known, nothing, "all")
    assert kept == {"is_twoway": True, "values": [linux_a, darwin, linux_b]}
    for_all = changed_variable(known, {**nothing, "linux": "c"}, "all")
    assert for_all["values"] == [darwin, {"platform": "linux", "value": "c", "audience": "all"}]
    for_users = changed_variable(known, {**nothing, "linux": "c"}, "users")
    assert for_users["values"] == [
        linux_a, darwin, {"platform": "linux", "value": "c", "audience": "users"},
    ]  # fmt: skip

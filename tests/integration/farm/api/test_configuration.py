"""The settings of the farm: Flamenco's configuration, and our own operations."""

import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import flamenco_p2p
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Answer, Farm
from tests.integration.farm.api.shapes import Shape, fits
from tests.support.hanging_drive import hanging

OURS = "/api/p2p/v1"
CONFIGURATION = f"{V3}/configuration"
FILE = f"{CONFIGURATION}/file"
SHARE = {
    "is_twoway": True,
    "values": [
        {"platform": "linux", "value": "/farm"},
        {"platform": "windows", "value": "F:"},
        {"platform": "darwin", "value": "/Volumes/farm"},
    ],
}
BLENDER: Shape = {"input": str, "path": str, "source": str, "is_usable": bool, "cause": str}
KEYS = {"key", "value", "default", "kind", "words", "is_set", "ours", "secret"}


@pytest.fixture(autouse=True)
def _reset_settings(farm: Farm) -> Iterator[None]:
    """Reset all settings after the test."""
    yield
    values = {one["key"]: None for one in settings(farm) if one["is_set"]}
    values |= {f"variables.{one['name']}": None for one in variables(farm) if one["is_set"]}
    change(farm, **values).says(204)


def settings(farm: Farm) -> list[Any]:
    return list(farm.ask("GET", f"{OURS}/settings").says(200).json()["settings"])


def setting(farm: Farm, key: str) -> Any:
    return next(one for one in settings(farm) if one["key"] == key)


def variables(farm: Farm) -> list[Any]:
    return list(farm.ask("GET", f"{OURS}/variables").says(200).json()["variables"])


def change(farm: Farm, **values: object) -> Answer:
    return farm.ask("PATCH", f"{OURS}/settings", values)


def file_of(farm: Farm) -> dict[str, Any]:
    return dict(farm.ask("GET", FILE).says(200).json())


def put(farm: Farm, file: object) -> Answer:
    return farm.ask("PUT", FILE, file)


# --- our own operations


def test_all_settings_are_listed_with_descriptions(farm: Farm) -> None:
    listed = settings(farm)
    for one in listed:
        assert {*one} == KEYS - ({"value"} if one["secret"] else set())
        assert one["words"].endswith(".")
        assert not one["is_set"]
        if not one["secret"]:
            assert one["value"] == one["default"]
    assert len({one["key"] for one in listed}) == len(listed)


def test_a_setting_is_changed_and_reset_to_the_default(farm: Farm) -> None:
    change(farm, worker_timeout="90s", blocklist_threshold=5.0).says(204)
    shown = setting(farm, "worker_timeout")
    assert (shown["value"], shown["default"], shown["is_set"]) == ("1m30s", "1m0s", True)
    assert setting(farm, "blocklist_threshold")["value"] == 5
    change(farm, worker_timeout=None).says(204)
    shown = setting(farm, "worker_timeout")
    assert (shown["value"], shown["is_set"]) == ("1m0s", False)


@pytest.mark.parametrize(
    ("values", "why"),
    [
        ({"manager_name": "Studio", "worker_timeout": "soon"}, "“soon” is not a duration"),
        ({"manager_name": "Studio", "colour": "red"}, "There is no setting “colour”"),
        ({"manager_name": "Studio", "variables.jobs": SHARE}, "{jobs} is reserved for"),
        ({"manager_name": ["Studio"]}, "must be text"),
    ],
)
def test_one_invalid_value_prevents_all_changes(
    farm: Farm, values: dict[str, object], why: str
) -> None:
    assert why in change(farm, **values).says(400).message
    assert not setting(farm, "manager_name")["is_set"]


def test_a_variable_is_set_on_its_own(farm: Farm) -> None:
    change(farm, **{"variables.farm": SHARE}).says(204)
    change(farm, **{"variables.other": {"values": [{"platform": "all", "value": "x"}]}}).says(204)
    names = {one["name"]: one for one in variables(farm)}
    assert {*names} == {"blender", "blenderArgs", "farm", "other"}
    assert names["farm"]["is_set"]
    assert names["farm"]["is_twoway"]
    assert names["farm"]["values"][1] == {"platform": "windows", "value": "F:", "audience": "all"}
    assert not names["blender"]["is_set"]
    change(farm, **{"variables.farm": None}).says(204)
    assert "farm" not in {one["name"] for one in variables(farm)}


def test_a_repeated_change_is_made_once(farm: Farm) -> None:
    headers = {"Idempotency-Key": str(uuid.uuid4())}
    path = f"{OURS}/settings"
    farm.ask("PATCH", path, {"manager_name": "Studio"}, headers=headers).says(204)
    change(farm, manager_name="Atelier").says(204)
    farm.ask("PATCH", path, {"manager_name": "Studio"}, headers=headers).says(204)
    assert farm.get("/version")["name"] == "Atelier"


@pytest.mark.parametrize("path", [FILE, f"{OURS}/settings"])
@pytest.mark.parametrize("raw", [b"", b"[]", b"null", b"{", b'"x"', b'{"a":' * 5000])
def test_a_body_that_is_not_an_object_is_refused(farm: Farm, path: str, raw: bytes) -> None:
    method = "PUT" if path == FILE else "PATCH"
    farm.ask(method, path, raw=raw, headers={"Content-Type": "application/json"}).says(400)
    farm.ask(method, path, raw=b"{}", headers={"Content-Type": "text/plain"}).says(400)


# --- Flamenco's configuration file


def test_the_file_has_flamencos_keys(farm: Farm) -> None:
    change(farm, manager_name="Studio").says(204)
    file = file_of(farm)
    assert file["_meta"] == {"version": 3}
    assert file["manager_name"] == "Studio"
    assert file["database_check_period"] == "10m0s"
    assert file["listen"].startswith(":")
    assert {"database", "local_manager_storage_path", "shared_storage_path"} <= {*file}
    assert file["shaman"] == {
        "enabled": True,
        "garbageCollect": {"period": "24h0m0s", "maxAge": "744h0m0s"},
    }
    assert file["task_fail_after_softfail_count"] == file["blocklist_threshold"] == 3
    assert {*file["mqtt"]["client"]} == {
        "enabled", "broker", "clientID", "topic_prefix", "username", "password",
    }  # fmt: skip
    assert file["variables"]["blenderArgs"] == {
        "values": [{"value": "-b -y", "platform": "all", "audience": "all"}]
    }
    assert not {"callers", "task_run_limit"} & {*file}


def test_writing_the_unchanged_file_sets_nothing(farm: Farm) -> None:
    put(farm, file_of(farm)).says(204)
    assert not any(one["is_set"] for one in settings(farm) + variables(farm))


def test_settings_missing_in_the_file_are_unchanged(farm: Farm) -> None:
    change(farm, manager_name="Studio", **{"variables.farm": SHARE}).says(204)
    put(farm, {"worker_timeout": "2m"}).says(204)
    file = file_of(farm)
    assert (file["worker_timeout"], file["task_timeout"]) == ("2m0s", "10m0s")
    assert file["manager_name"] == "Studio"
    assert "farm" in file["variables"]


def test_a_variable_missing_in_the_file_is_removed(farm: Farm) -> None:
    change(farm, **{"variables.farm": SHARE}).says(204)
    file = file_of(farm)
    del file["variables"]["farm"]
    file["variables"]["jobs"] = SHARE  # set by the farm itself, ignored as in Flamenco
    file["variables"]["blender"] = {"values": [{"platforms": ["linux", "darwin"], "value": "b"}]}
    put(farm, file).says(204)
    assert {one["name"]: one["is_set"] for one in variables(farm)} == {
        "blender": True,
        "blenderArgs": False,
    }


def test_settings_of_one_machine_are_not_changed_by_the_file(farm: Farm) -> None:
    before = file_of(farm)
    changed = {"listen": ":1", "database": "x", "local_manager_storage_path": "/", "colour": 1}
    put(farm, before | changed).says(204)
    assert file_of(farm) == before


@pytest.mark.parametrize(
    ("changed", "why"),
    [
        ({"_meta": {"version": 4}}, "`_meta.version` must be 3"),
        ({"mqtt": []}, "`mqtt` must be an object"),
        ({"mqtt": {"client": None}}, "`client` must be an object"),
        ({"variables": []}, "`variables` must be an object"),
        ({"variables": {"x": 5}}, "The variable “x” is invalid"),
        ({"worker_timeout": "soon"}, "is not a duration"),
        ({"shared_storage_path": "render"}, "not an absolute path"),
        ({"blocklist_threshold": -1}, "must be between 1"),
    ],
)
def test_an_invalid_file_changes_nothing(farm: Farm, changed: dict[str, object], why: str) -> None:
    before = file_of(farm)
    assert why in put(farm, {"manager_name": "Studio", **changed}).says(400).message
    assert file_of(farm) == before


def test_the_brokers_password_is_never_shown(farm: Farm) -> None:
    client = {"broker": "tcp://broker.lan:1883", "username": "anna", "password": "Passwort!"}
    put(farm, {"mqtt": {"client": client}}).says(204)
    put(farm, file_of(farm)).says(204)
    shown = setting(farm, "mqtt.client.password")
    assert shown["is_set"]
    assert "value" not in shown
    for path in (FILE, f"{OURS}/settings", f"{OURS}/variables", CONFIGURATION):
        assert b"Passwort!" not in farm.ask("GET", path).says(200).body
    file = file_of(farm)
    file["mqtt"]["client"]["username"] = ""
    put(farm, file).says(204)
    assert not setting(farm, "mqtt.client.password")["is_set"]


# --- where jobs are stored


def test_a_farm_needs_no_setup(farm: Farm) -> None:
    shown = farm.ask("GET", CONFIGURATION).says(200).json()
    assert {*shown} == {"storageLocation", "shamanEnabled", "isFirstRun"}
    assert shown["isFirstRun"] is False
    assert shown["storageLocation"].endswith("/jobs")


@pytest.mark.parametrize(
    ("audience", "platform", "location"),
    [
        ("users", "linux", "/farm/render/jobs"),
        ("users", "windows", "F:\\render\\jobs"),
        ("workers", "darwin", "/Volumes/farm/render/jobs"),
        ("users", "beos", "/farm/render/jobs"),
        ("nobody", "windows", "/farm/render/jobs"),
    ],
)
def test_the_shared_storage_has_a_path_for_each_platform(
    farm: Farm, audience: str, platform: str, location: str
) -> None:
    change(farm, shared_storage_path="F:\\render", **{"variables.farm": SHARE}).says(204)
    path = f"{CONFIGURATION}/shared-storage/{audience}/{platform}"
    assert farm.ask("GET", path).says(200).json() == {
        "location": location, "audience": audience, "platform": platform, "shamanEnabled": True,
    }  # fmt: skip


def test_a_windows_drive_is_an_absolute_path(farm: Farm) -> None:
    values = {"shaman.enabled": False, "shared_storage_path": "/farm", "variables.farm": SHARE}
    change(farm, **values).says(204)
    path = f"{CONFIGURATION}/shared-storage/users/windows"
    assert farm.ask("GET", path).says(200).json()["location"] == "F:\\"


def test_variables_have_values_for_each_audience_and_platform(farm: Farm) -> None:
    change(farm, shared_storage_path="/farm", **{"variables.farm": SHARE}).says(204)
    path = f"{CONFIGURATION}/variables"
    assert farm.ask("GET", f"{path}/workers/windows").says(200).json() == {
        "blender": {"value": "blender.exe", "is_twoway": False},
        "blenderArgs": {"value": "-b -y", "is_twoway": False},
        "farm": {"value": "F:", "is_twoway": True},
        "jobs": {"value": "/farm/jobs", "is_twoway": False},
    }
    assert {*farm.ask("GET", f"{path}/users/beos").says(200).json()} == {"blenderArgs", "jobs"}
    assert farm.ask("GET", f"{path}/nobody/linux").says(200).json() == {}


def test_workers_get_a_changed_storage_path_at_once(farm: Farm) -> None:
    change(farm, shared_storage_path="/farm").says(204)
    farm.submit(settings={"message": "in {jobs}", "sleep_duration_seconds": 1, "sleep_repeats": 1})
    [command] = farm.worker().gets()["commands"]
    assert command["parameters"]["message"] == "in /farm/jobs"


# --- checks on this machine


@pytest.mark.linux
def test_the_check_of_a_folder_that_hangs_names_it(own_farm: Farm, tmp_path: Path) -> None:
    (nas := tmp_path / "nas").mkdir()
    change(own_farm, shared_storage_path=str(nas)).says(204)
    with hanging(nas):
        found = check_storage(own_farm, str(nas)).says(200).json()
    assert not found["is_usable"]
    assert str(nas) in found["cause"]


def test_other_users_can_only_check_known_folders(farm: Farm, tmp_path: Path) -> None:
    change(farm, shared_storage_path="/farm").says(204)
    known = check_storage(farm, "/farm").says(200).json()
    assert "this machine's user" not in known["cause"]
    checked = check_storage(farm, str(tmp_path)).says(200).json()
    assert not checked["is_usable"]
    assert "this machine's user" in checked["cause"]
    assert list(tmp_path.iterdir()) == []


def check_storage(farm: Farm, path: str, **headers: str) -> Answer:
    body = {"path": path}
    return farm.ask("POST", f"{CONFIGURATION}/check/shared-storage", body, headers=headers)


def test_this_machines_user_may_check_any_folder(
    node: NodeInAThread, own_farm: Farm, tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    proof = {"Authorization": f"Bearer {node.farm.token}"}
    for path, usable, words in (
        (str(tmp_path), True, "can be stored"),
        (str(tmp_path / "none"), False, "does not exist"),
        (str(tmp_path / "file"), False, "not a folder"),
        (str(Path(flamenco_p2p.__file__).parent), False, "The program itself"),
        ("/proc", False, "Files cannot be written"),
        ("\\\\server\\share", False, "drive letter"),
        ("", False, "No folder"),
        ("render", False, "not an absolute path"),
    ):  # fmt: skip
        checked = check_storage(own_farm, path, **proof).says(200).json()
        assert (checked["path"], checked["is_usable"]) == (path, usable)
        assert words in checked["cause"]
    assert not list(tmp_path.glob("flamenco-*"))
    path = f"{CONFIGURATION}/check/shared-storage"
    assert not own_farm.ask("POST", path).says(200).json()["is_usable"]


def test_the_setup_assistants_choice_becomes_a_farm_setting(farm: Farm) -> None:
    blender = {"input": "blender", "path": "/usr/bin/blender", "source": "path_envvar",
               "is_usable": True, "cause": "Blender 4.2.0"}  # fmt: skip
    path = f"{CONFIGURATION}/setup-assistant"
    chosen = {"storageLocation": "/farm", "blenderExecutable": blender}
    farm.ask("POST", path, chosen).says(204)
    assert setting(farm, "shared_storage_path")["value"] == "/farm"
    names = {one["name"]: one["values"] for one in variables(farm)}
    assert {value["value"] for value in names["blender"]} == {"blender"}
    parts: list[dict[str, Any]] = [
        {"storageLocation": " "},
        {"storageLocation": "farm"},
        {"blenderExecutable": blender | {"is_usable": False}},
        {"blenderExecutable": blender | {"input": ""}},
        {"blenderExecutable": blender | {"source": "file_association", "path": ""}},
        {"blenderExecutable": blender | {"source": ""}},
        {"blenderExecutable": {}},
    ]
    for part in parts:
        farm.ask("POST", path, chosen | {"storageLocation": "/else"} | part).says(400)
    assert setting(farm, "shared_storage_path")["value"] == "/farm"


def test_a_node_without_worker_finds_no_blender(farm: Farm) -> None:
    path = f"{CONFIGURATION}/check/blender"
    for one in farm.ask("GET", path).says(200).json():
        fits(one, BLENDER)
    checked = farm.ask("POST", path, {"path": "/no/such/blender"}).says(200).json()
    fits(checked, BLENDER)
    assert (checked["is_usable"], checked["path"]) == (False, "")

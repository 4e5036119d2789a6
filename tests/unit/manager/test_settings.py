"""The farm's settings on one node."""

from pathlib import Path
from typing import Any, cast

import pytest
from msgspec import json

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.decisions import Applied
from flamenco_p2p.farm.events import SettingsChanged
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.rules.settings.farm_settings import encode_value
from tests.unit.manager.small_farm import SmallFarm, small_farm

SHARED = {
    "is_twoway": True,
    "values": [
        {"platform": "linux", "value": "/farm"},
        {"platform": "windows", "value": "F:"},
        {"platform": "darwin", "value": "/Volumes/farm"},
    ],
}


class RecordingProposer:
    """A proposer that only records decisions."""

    def __init__(self) -> None:
        self.noted: list[dict[str, str | None]] = []

    async def propose(self, decision: d.AnyDecision, **_: object) -> Applied:
        assert isinstance(decision, d.ChangeSettings)
        self.noted.append(decision.values)
        return Applied(len(self.noted))


def settings(platform: str = "linux", own: str = "/data/own", /, **values: object) -> Settings:
    made = Settings(RecordingProposer(), cast(Any, None), platform=platform, own_storage=own)
    kept: dict[str, str | None] = {key: encode_value(key, value) for key, value in values.items()}
    made.on_event(SettingsChanged(values=kept))
    return made


def test_without_a_shared_storage_each_node_stores_jobs_in_its_own_folder() -> None:
    assert settings().storage == "/data/own"
    assert settings().jobs_folder == "/data/own/jobs"
    assert settings("windows", "C:\\data\\own").jobs_folder == "C:\\data\\own\\jobs"


@pytest.mark.parametrize("path", ["/farm", "/farm/", "//farm", "F:", "f:/", "/Volumes/farm"])
@pytest.mark.parametrize(
    ("platform", "storage", "jobs"),
    [
        ("linux", "/farm", "/farm/jobs"),
        ("windows", "F:\\", "F:\\jobs"),
        ("darwin", "/Volumes/farm", "/Volumes/farm/jobs"),
    ],
)
def test_the_shared_storage_has_the_path_of_the_nodes_platform(
    path: str, platform: str, storage: str, jobs: str
) -> None:
    made = settings(platform, **{"shared_storage_path": path}, **{"variables.farm": SHARED})
    if path != "//farm":  # no path begins with two slashes
        assert made.storage == storage
        assert made.jobs_folder == jobs
    assert made.now.shared_storage_path == path


@pytest.mark.parametrize(
    ("platform", "path", "jobs"),
    [
        ("linux", "/", "/jobs"),
        ("linux", "/farm//", "/farm/jobs"),
        ("windows", "F:", "F:\\jobs"),
        ("windows", "F:/farm/", "F:\\farm\\jobs"),
    ],
)
def test_separators_are_single_and_those_of_the_platform(
    platform: str, path: str, jobs: str
) -> None:
    assert settings(platform, shared_storage_path=path).jobs_folder == jobs


def test_without_shaman_jobs_are_in_the_storage_itself() -> None:
    made = settings(**{"shaman.enabled": False, "shared_storage_path": "/farm"})
    assert made.jobs_folder == "/farm"
    assert made.variables.values_for("workers", "linux")["jobs"].value == "/farm"


def test_addresses_in_allowed_networks_may_call() -> None:
    made = settings(callers=["10.1.0.0/16", "fd00::/64"])
    for address in ("10.1.2.3", "::ffff:10.1.2.3", "fd00::7", "fd00::7%eth0"):
        assert made.allows_caller(address)
    for address in ("10.2.0.1", "fd01::7", "::1"):
        assert not made.allows_caller(address)


async def test_one_invalid_value_prevents_all_changes() -> None:
    made = settings()
    with pytest.raises(Refused, match="must be between 1"):
        await made.change(
            {"manager_name": "Studio", "blocklist_threshold": 0}, clock.fresh_request_id()
        )
    with pytest.raises(Refused, match="no setting"):
        await made.change({"colour": None}, clock.fresh_request_id())
    assert made._proposer.noted == []  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    ("values", "known"),
    [
        ({"mqtt.client.broker": "tcp://elsewhere"}, False),
        ({"mqtt.client.broker": "tcp://here", "manager_name": "x"}, True),
        ({"mqtt.client.broker": "tcp://elsewhere", "mqtt.client.password": "new"}, True),
        ({"mqtt.client.broker": None}, False),
        ({"mqtt.client.enabled": True}, True),
    ],
)
async def test_a_new_broker_does_not_get_the_password_of_the_previous_one(
    values: dict[str, object], *, known: bool
) -> None:
    made = settings(**{"mqtt.client.broker": "tcp://here", "mqtt.client.password": "secret"})
    await made.change(values, clock.fresh_request_id())
    for noted in made._proposer.noted:  # type: ignore[attr-defined]
        made.on_event(SettingsChanged(values=noted))
    assert bool(made.now.mqtt_password) is known


async def test_settings_are_stored_and_can_be_reset(tmp_path: Path) -> None:
    def set_now(farm: SmallFarm) -> tuple[str, frozenset[str], bool]:
        made = farm.manager.settings
        return made.now.manager_name, made.set_variables(), made.is_set("manager_name")

    async with small_farm(tmp_path) as farm:
        changes = []
        farm.manager.settings.listen(lambda: changes.append(set_now(farm)))
        await farm.set(manager_name="Studio", **{"variables.farm": SHARED})
        assert changes == [("Studio", frozenset({"farm"}), True)]
    async with small_farm(tmp_path) as farm:
        assert set_now(farm) == ("Studio", frozenset({"farm"}), True)
        assert farm.manager.settings.variables.expand("{farm}/x", platform="windows") == "F:\\x"
        await farm.set(manager_name=None, **{"variables.farm": None})
        assert set_now(farm) == ("", frozenset(), False)
        kept = await farm.reads.settings()
        assert kept == {"manager_name": None, "variables.farm": None}


async def test_a_variable_is_stored_under_the_name_that_its_preview_shows() -> None:
    made = settings()
    change = {"variables. my  farm ": SHARED}
    assert "my farm" in made.variables_with_changes(change).values_for("workers", "linux")
    await made.change(change, clock.fresh_request_id())
    (noted,) = made._proposer.noted  # type: ignore[attr-defined]
    assert [*noted] == ["variables.my farm"]


async def test_changing_nothing_makes_no_decision() -> None:
    made = settings()
    await made.change({}, clock.fresh_request_id())
    assert made._proposer.noted == []  # type: ignore[attr-defined]


async def test_settings_of_a_newer_version_can_be_reset() -> None:
    made = settings()
    made.on_event(SettingsChanged(values={"colour": json.encode("red").decode()}))
    await made.change({"colour": None}, clock.fresh_request_id())
    assert made._proposer.noted == [{"colour": None}]  # type: ignore[attr-defined]

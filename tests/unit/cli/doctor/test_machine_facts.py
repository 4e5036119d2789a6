"""The doctor's facts about this machine."""

from pathlib import Path

import pytest

from flamenco_p2p.cli import doctor
from flamenco_p2p.cli.doctor import inspect_machine


def test_the_facts_need_neither_root_nor_an_existing_data_folder(tmp_path: Path) -> None:
    machine, _ = inspect_machine(tmp_path / "not there yet", 8080)
    assert machine.farm_interfaces
    assert {echo.interface for echo in machine.multicast} == set(machine.farm_interfaces)
    assert machine.disk is not None
    assert machine.disk.free > 0


def test_the_network_is_left_alone_if_only_the_farm_may_be_contacted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for probe in ("probe_multicast", "probe_broadcast", "_gateway_answers"):
        monkeypatch.delattr(doctor, probe)
    machine, _ = inspect_machine(tmp_path, 8080, asks_network=False)
    assert machine.farm_interfaces
    assert (machine.multicast, machine.broadcast, machine.gateway_answers) == ((), (), None)


@pytest.mark.parametrize(("name", "value"), [("HOST", "127.0.0.1"), ("DISCOVERY", "false")])
def test_the_network_is_not_asked_if_the_node_would_not(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, value: str
) -> None:
    monkeypatch.setenv(f"FLAMENCO_P2P_{name}", value)
    for probe in ("probe_multicast", "probe_broadcast", "_gateway_answers"):
        monkeypatch.delattr(doctor, probe)
    machine, _ = inspect_machine(tmp_path, 8080)
    assert not machine.searches

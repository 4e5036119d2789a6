"""Hardware and load of this machine."""

from pathlib import Path

import pytest

from flamenco_p2p.system import hardware
from flamenco_p2p.wire.machines import Graphics


def test_the_hardware_of_this_machine_is_found(tmp_path: Path) -> None:
    found, load = hardware.hardware(tmp_path), hardware.load(tmp_path)
    assert found.system
    assert found.processor
    assert found.cores >= 1
    assert 0 < load.memory_free_bytes <= found.memory_bytes
    assert 0 < load.disk_free_bytes <= found.disk_bytes
    assert 0 <= load.processor <= 100


def test_graphics_cards_have_a_name_and_memory() -> None:
    output = "NVIDIA GeForce RTX 4090, 24564\nNVIDIA RTX A6000, 49140\nNo devices were found\n"
    assert hardware.parse_nvidia_cards(output) == (
        Graphics(name="NVIDIA GeForce RTX 4090", memory_bytes=24564 << 20),
        Graphics(name="NVIDIA RTX A6000", memory_bytes=49140 << 20),
    )
    assert hardware.parse_nvidia_cards("") == ()


def test_the_load_of_graphics_cards_is_read() -> None:
    output = "12, 1024, 4096, RTX\n97, 2048, 8192, RTX\n[N/A], 1, 2, GT\nno such device\n"
    assert max(hardware.parse_nvidia_load(output)) == (97, 25)
    assert hardware.parse_nvidia_load(output, unused=["RTX #2"]) == [(12, 25)]
    assert hardware.parse_nvidia_load("") == []


MOUSE = {"type": "Battery", "scope": "Device", "status": "Discharging", "present": "1"}
MAINS, NO_MAINS = {"type": "Mains", "online": "1"}, {"type": "Mains", "online": "0"}
CHARGER = {"type": "USB", "online": "1"}


def battery(status: str, **more: str) -> dict[str, str]:
    """Return what Linux reports about a laptop's battery."""
    return {"type": "Battery", "present": "1", "status": status, **more}


@pytest.mark.linux
@pytest.mark.parametrize(
    ("supplies", "fed"),
    [
        ([], None),
        ([MOUSE], None),
        ([MOUSE, MAINS], None),
        ([battery("Full"), MAINS, MOUSE], True),
        ([battery("Discharging"), NO_MAINS], False),
        ([battery("Full"), NO_MAINS], False),
        ([battery("Full")], True),
        ([battery("Discharging")], False),
        ([battery("Charging"), NO_MAINS], True),
        ([battery("Not charging"), NO_MAINS, CHARGER], True),
        ([battery("Unknown"), battery("Discharging"), NO_MAINS], False),
        ([battery("Unknown", present="0"), MAINS], None),
        ([{"type": "UPS", "status": "Full"}], None),
        ([{"type": "UPS", "status": "Discharging"}], False),
    ],
)
def test_only_the_machines_own_battery_counts(
    tmp_path: Path, supplies: list[dict[str, str]], fed: bool | None
) -> None:
    for number, supply in enumerate(supplies):
        (tmp_path / f"battery_{number}").mkdir()
        for name, text in supply.items():
            (tmp_path / f"battery_{number}" / name).write_text(f"{text}\n")
    assert hardware.is_plugged_in(tmp_path) is fed

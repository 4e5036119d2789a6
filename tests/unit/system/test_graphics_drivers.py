"""Files tell whether there may be a card to render with, and when cards or drivers change."""

import sys
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import ClassVar

import pytest

from flamenco_p2p.system.hardware import card_memory_mib, graphics_drivers

NVIDIA, AMD, SERVER = "0x10de", "0x1002", "0x1a03"


def add_card(root: Path, address: str, vendor: str, kind: str = "0x030000") -> Path:
    folder = root / "sys/bus/pci/devices" / address
    folder.mkdir(parents=True)
    for name, text in (("class", kind), ("vendor", vendor), ("device", "0x2204")):
        (folder / name).write_text(f"{text}\n")
    return folder


def add_library(root: Path, name: str, content: str) -> None:
    folder = root / "usr/lib/x86_64-linux-gnu"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / name).write_text(content)


@pytest.mark.linux
def test_only_cards_of_makers_that_cycles_supports_count(tmp_path: Path) -> None:
    assert not graphics_drivers(tmp_path).may_render
    add_card(tmp_path, "0000:00:02.0", SERVER)
    add_card(tmp_path, "0000:00:03.0", NVIDIA, kind="0x040300")  # a sound card
    assert not graphics_drivers(tmp_path).may_render
    add_card(tmp_path, "0000:01:00.0", NVIDIA)
    assert graphics_drivers(tmp_path).may_render


@pytest.mark.linux
def test_a_container_may_only_see_device_files(tmp_path: Path) -> None:
    (tmp_path / "dev").mkdir()
    (tmp_path / "dev/nvidiactl").touch()
    assert graphics_drivers(tmp_path).may_render


@pytest.mark.linux
def test_the_identity_changes_with_cards_drivers_and_hidden_cards(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen = [graphics_drivers(tmp_path).identity]
    assert graphics_drivers(tmp_path).identity == seen[0]
    add_card(tmp_path, "0000:01:00.0", NVIDIA)
    seen.append(graphics_drivers(tmp_path).identity)
    add_library(tmp_path, "libcuda.so.1", "535")
    seen.append(graphics_drivers(tmp_path).identity)
    add_library(tmp_path, "libcuda.so.1", "535.1")
    seen.append(graphics_drivers(tmp_path).identity)
    add_library(tmp_path, "libvulkan_radeon.so", "25.0")  # Blender 5.3 prefers it to OpenGL
    seen.append(graphics_drivers(tmp_path).identity)
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    seen.append(graphics_drivers(tmp_path).identity)
    assert len(set(seen)) == len(seen)


class Registry:
    """Windows' registry with one NVIDIA card, and a key that only the system may read."""

    HKEY_LOCAL_MACHINE = "machine"
    VALUES: ClassVar = {
        "DriverDesc": "NVIDIA GeForce RTX 3080", "DriverVersion": "31.0.15.3623",
        "MatchingDeviceId": r"PCI\VEN_10DE&DEV_2206",
        "HardwareInformation.qwMemorySize": (10 << 30).to_bytes(8, "little"),
    }  # fmt: skip

    def OpenKey(self, _parent: object, name: str) -> AbstractContextManager[str]:  # noqa: N802
        if name == "Properties":
            raise PermissionError
        return nullcontext(name)

    def QueryInfoKey(self, _key: object) -> tuple[int]:  # noqa: N802
        return (2,)

    def EnumKey(self, _key: object, number: int) -> str:  # noqa: N802
        return ("0000", "Properties")[number]

    def QueryValueEx(self, _key: object, name: str) -> tuple[object]:  # noqa: N802
        return (self.VALUES[name],)


def test_on_windows_the_registry_knows_cards_and_their_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sys, "platform", "win32")
    monkeypatch.setitem(sys.modules, "winreg", Registry())  # type: ignore[arg-type]
    found = graphics_drivers()
    assert found.may_render
    assert "31.0.15.3623" in found.identity
    assert card_memory_mib("NVIDIA GeForce RTX 3080", "") == 10 << 10
    assert card_memory_mib("another", "") == 0


@pytest.mark.linux
def test_the_memory_of_a_card_with_amds_driver_is_found_by_either_id(tmp_path: Path) -> None:
    card = add_card(tmp_path, "0000:03:00.0", AMD)
    (card / "mem_info_vram_total").write_text(f"{16 << 30}\n")
    assert card_memory_mib("AMD Radeon", "HIP_AMD Radeon_0000:03:00", tmp_path) == 16 << 10
    assert card_memory_mib("AMD Radeon", "HIP_AMD Radeon_0000:04:00", tmp_path) == 0
    assert card_memory_mib("AMD Radeon", "1002/2204/0", tmp_path) == 16 << 10
    assert card_memory_mib("AMD Radeon", "1002/220/0", tmp_path) == 0
    assert card_memory_mib("Apple M3", "METAL_Apple M3", tmp_path) == 0

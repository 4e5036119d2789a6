"""Tell whether this machine may have a graphics card to render with, and whether it has changed.

No program is started and no driver is loaded, so this takes a moment and cannot crash. All
functions block.
"""

from __future__ import annotations

import fnmatch
import os
import platform
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

from flamenco_p2p.system_tools import runs_on, text_of

_VENDORS: Final = frozenset({"10de", "1002", "8086"})  # NVIDIA, AMD, Intel
_DISPLAY_CLASS: Final = "0x03"
_DEVICE_FILES: Final = ("nvidiactl", "kfd", "dxg")  # a container may see only these
_MODULES: Final = ("nvidia", "amdgpu", "i915", "xe")
_LIBRARY_FOLDERS: Final = (
    "usr/lib", "usr/lib64", "usr/lib/x86_64-linux-gnu", "usr/lib/aarch64-linux-gnu",
    "usr/lib/wsl/lib", "run/opengl-driver/lib", "opt/rocm/lib",
)  # fmt: skip
_LIBRARIES: Final = (
    "libcuda.so*", "libnvoptix.so*", "libamdhip64.so*", "libze_loader.so*", "libze_intel_gpu.so*",
    "libEGL_*.so*",
)  # fmt: skip
_HIDING_VARIABLES: Final = (
    "CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES",
    "ROCR_VISIBLE_DEVICES", "ONEAPI_DEVICE_SELECTOR",
)  # fmt: skip
_DISPLAY_DRIVERS: Final = (
    r"SYSTEM\CurrentControlSet\Control\Class\{4d36e968-e325-11ce-bfc1-08002be10318}"
)
_MEMORY_VALUE: Final = "HardwareInformation.qwMemorySize"


class GraphicsDrivers(NamedTuple):
    """The graphics cards and drivers of this machine, as far as files tell.

    `may_render`: whether there may be a card that Cycles can use. `identity`: a text that changes
    with cards and drivers.
    """

    may_render: bool
    identity: str


def graphics_drivers(root: Path = Path("/")) -> GraphicsDrivers:
    """Return this machine's graphics cards and drivers. `root`: of the file system, on Linux."""
    hidden = [os.environ.get(name) for name in _HIDING_VARIABLES]
    if runs_on("darwin"):  # its drivers come with the system
        return GraphicsDrivers(
            may_render=True, identity=repr((platform.mac_ver()[0], platform.machine(), hidden))
        )
    if runs_on("win32"):
        drivers = list(_windows_drivers())
        may_render = any(f"ven_{vendor}" in one[2] for one in drivers for vendor in _VENDORS)
        return GraphicsDrivers(may_render=may_render, identity=repr((drivers, hidden)))
    cards = sorted(_pci_cards(root))
    devices = [name for name in _DEVICE_FILES if (root / "dev" / name).exists()]
    may_render = bool(devices) or any(card[1] in _VENDORS for card in cards)
    facts = (platform.release(), cards, devices, sorted(_linux_drivers(root)), hidden)
    return GraphicsDrivers(may_render=may_render, identity=repr(facts))


def card_memory_mib(name: str, device_id: str, root: Path = Path("/")) -> int:
    """Return the memory of a card with AMD's driver on Linux, or on Windows; 0: unknown.

    `device_id`: as Cycles writes it, with the card's PCI address such as `0000:03:00`.
    """
    if runs_on("win32"):
        return next((size >> 20 for card, _, _, size in _windows_drivers() if card == name), 0)
    if (address := re.search(r"[0-9a-f]{4}:[0-9a-f]{2}:[0-9a-f]{2}", device_id)) is None:
        return 0
    file = root / "sys/bus/pci/devices" / f"{address[0]}.0" / "mem_info_vram_total"
    text = text_of(file)
    return int(text) >> 20 if text.isdecimal() else 0


def _pci_cards(root: Path) -> Iterator[tuple[str, str, str]]:
    """Yield address, vendor and model of the graphics cards."""
    for folder in (root / "sys/bus/pci/devices").glob("*"):
        if text_of(folder / "class").startswith(_DISPLAY_CLASS):
            vendor, model = (
                text_of(folder / part).removeprefix("0x") for part in ("vendor", "device")
            )
            yield folder.name, vendor, model


def _linux_drivers(root: Path) -> Iterator[tuple[str, object]]:
    for name in _MODULES:
        module = root / "sys/module" / name
        if module.exists():
            yield name, text_of(module / "version") or text_of(module / "srcversion")
    for folder in _LIBRARY_FOLDERS:
        try:
            names = os.listdir(root / folder)  # noqa: PTH208 -- paths of thousands of files are slow
        except OSError:
            continue
        for pattern in _LIBRARIES:
            for name in fnmatch.filter(names, pattern):
                path = root / folder / name
                try:
                    file = path.stat()
                except OSError:
                    continue  # a link to a driver that was removed
                yield str(path), (file.st_size, file.st_mtime_ns)


def _windows_drivers() -> Iterator[tuple[str, str, str, int]]:
    """Yield name, driver version, PCI id and memory in bytes of the display adapters."""
    if sys.platform != "win32":
        yield from ()
    else:
        import winreg

        def value(key: Any, name: str) -> object:
            try:
                return winreg.QueryValueEx(key, name)[0]
            except OSError:
                return ""

        try:
            drivers = winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, _DISPLAY_DRIVERS)
        except OSError:
            return  # no display adapter was ever installed
        with drivers:
            for number in range(winreg.QueryInfoKey(drivers)[0]):
                try:
                    key = winreg.OpenKey(drivers, winreg.EnumKey(drivers, number))
                except OSError:
                    continue  # such as “Properties”, which only the system may read
                with key:
                    memory = value(key, _MEMORY_VALUE)
                    if isinstance(memory, bytes):  # some drivers write it this way
                        memory = int.from_bytes(memory, "little")
                    yield (
                        str(value(key, "DriverDesc")),
                        str(value(key, "DriverVersion")),
                        str(value(key, "MatchingDeviceId")).lower(),
                        memory if isinstance(memory, int) else 0,
                    )

"""This machine's hardware, load and graphics drivers. All functions block."""

import fnmatch
import json
import os
import platform
import re
import shutil
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, NamedTuple

import psutil

from flamenco_p2p.common.protocol.devices import numbered, plain_name
from flamenco_p2p.farm.devices import CardLoad
from flamenco_p2p.rules.cluster.members import MachineTraits
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.system import resources
from flamenco_p2p.system.tools import answer_of, output_of, runs_on, text_of
from flamenco_p2p.wire.machines import Graphics, Hardware, Load

_NVIDIA: Final = ("nvidia-smi", "--query-gpu=name,memory.total", "--format=csv,noheader,nounits")
_NVIDIA_LOAD: Final = (
    "nvidia-smi", "--query-gpu=utilization.gpu,memory.used,memory.total,name",
    "--format=csv,noheader,nounits",
)  # fmt: skip
_AMD_LOAD: Final = ("gpu_busy_percent", "mem_info_vram_used", "mem_info_vram_total")
_WINDOWS: Final = (
    "powershell", "-NoProfile", "-Command",
    "Get-CimInstance Win32_VideoController | Select-Object Name | ConvertTo-Json",
)  # fmt: skip
_MAC: Final = ("system_profiler", "SPDisplaysDataType", "-json")
_MAC_LOAD: Final = ("ioreg", "-r", "-d", "1", "-w", "0", "-c", "IOAccelerator")
_WINDOWS_LOAD: Final = (  # unlike the names of the counters, this one is not translated
    "powershell", "-NoProfile", "-Command",
    "(Get-CimInstance Win32_PerfFormattedData_GPUPerformanceCounters_GPUEngine)"
    ".UtilizationPercentage",
)  # fmt: skip
_SUPPLIES: Final = Path("/sys/class/power_supply")
_PCI: Final = re.compile(r'"(?:VGA compatible|3D|Display) controller" "[^"]*" "([^"]*)"')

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
    "libEGL_*.so*", "libvulkan*.so*", "libGLX_nvidia.so*",
)  # fmt: skip
_HIDING_VARIABLES: Final = (
    "CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES",
    "ROCR_VISIBLE_DEVICES", "ONEAPI_DEVICE_SELECTOR",
)  # fmt: skip
_DISPLAY_DRIVERS: Final = (
    r"SYSTEM\CurrentControlSet\Control\Class\{4d36e968-e325-11ce-bfc1-08002be10318}"
)
_MEMORY_VALUE: Final = "HardwareInformation.qwMemorySize"
_IDLE_CORES: Final = resources.IdleCores()


@lru_cache(maxsize=1)
def hardware(data_dir: Path) -> Hardware:
    return Hardware(
        system=_system(),
        processor=_processor(),
        cores=resources.cores(),
        memory_bytes=resources.memory().total,
        disk_bytes=shutil.disk_usage(data_dir).total,
        graphics=graphics(),
    )


def load(data_dir: Path, *, of_graphics: bool = False) -> Load:
    """The processor's load is since the last call. `of_graphics` wakes idle graphics cards."""
    busy, memory = graphics_load() if of_graphics else (None, None)
    return Load(
        processor=_IDLE_CORES.busy_percent(),
        memory_free_bytes=resources.memory().available,
        disk_free_bytes=shutil.disk_usage(data_dir).free,
        graphics=busy,
        graphics_memory=memory,
    )


def graphics_load() -> tuple[float | None, float | None]:
    """Return the load and the memory use of the busiest graphics card, in percent."""
    return max(_loads_in_percent(), default=(None, None))


def card_loads(unused: Collection[str]) -> list[CardLoad]:
    """Return the state of each card whose driver tells it: NVIDIA's, and AMD's on Linux.

    NVIDIA's cards with the plain names in `unused` are left out.
    """
    return [CardLoad(busy / 100, memory / 100) for busy, memory in _loads_in_percent(unused)]


def _loads_in_percent(unused: Collection[str] = ()) -> list[tuple[float, float]]:
    cards = parse_nvidia_load(answer_of(*_NVIDIA_LOAD), unused)
    for device in Path("/sys/class/drm").glob("card?/device"):  # AMD's driver on Linux
        busy, used, total = (text_of(device / name) for name in _AMD_LOAD)
        if all(number.isdecimal() for number in (busy, used, total)) and int(total):
            cards.append((float(busy), 100 * int(used) / int(total)))
    return cards


def any_graphics_load() -> int:
    """Return the percent of the busiest card of any maker on Windows or a Mac. Takes seconds."""
    if runs_on("darwin"):
        found = re.findall(r'"Device Utilization %"=(\d+)', answer_of(*_MAC_LOAD))
    else:
        found = (output_of(*_WINDOWS_LOAD) or "").split() if runs_on("win32") else []
    return max((int(one) for one in found if one.isdecimal()), default=0)


def parse_nvidia_load(output: str, unused: Collection[str] = ()) -> list[tuple[float, float]]:
    """Return load and memory use in percent from `nvidia-smi`'s output: %, MiB, MiB, name."""
    rows = [[part.strip() for part in line.split(",")] for line in output.splitlines()]
    names = map(plain_name, numbered(row[-1] for row in rows))
    return [
        (float(row[0]), 100 * int(row[1]) / int(row[2]))
        for row, name in zip(rows, names, strict=True)
        if len(row) == 4 and all(map(str.isdecimal, row[:3])) and int(row[2]) and name not in unused
    ]


def is_plugged_in(supplies: Path = _SUPPLIES) -> bool | None:
    """Return whether this machine runs on mains power; None if it has no battery.

    `supplies`: Linux' list of power supplies, which also contains those of mice. A UPS only counts
    as a battery while the machine runs on it.
    """
    if not runs_on("linux"):
        try:
            battery = psutil.sensors_battery()
        except OSError, AttributeError, RuntimeError, ValueError:  # unsupported on some systems
            return None
        return None if battery is None else battery.power_plugged is not False
    own = [folder for folder in supplies.glob("*") if text_of(folder / "scope") != "Device"]
    kinds = {folder: text_of(folder / "type") for folder in own}
    batteries = {
        text_of(folder / "status")
        for folder in own
        if kinds[folder] == "Battery" and text_of(folder / "present") != "0"
    }
    if not batteries:
        on_ups = any(text_of(f / "status") == "Discharging" for f in own if kinds[f] == "UPS")
        return False if on_ups else None
    feeds = {text_of(f / "online") for f in own if kinds[f] not in ("Battery", "UPS")} - {""}
    if "Charging" in batteries or feeds - {"0"}:
        return True
    return not feeds and "Discharging" not in batteries  # a full battery may be unplugged


def _system() -> str:
    try:
        return platform.freedesktop_os_release()["PRETTY_NAME"]
    except OSError, KeyError:
        names = {"Darwin": f"macOS {platform.mac_ver()[0]}"}
        return names.get(platform.system(), f"{platform.system()} {platform.release()}")


def _processor() -> str:
    if model := re.search(r"(?m)^model name.*?:(.*)", text_of("/proc/cpuinfo")):
        return model[1].strip()
    if runs_on("darwin"):
        return answer_of("sysctl", "-n", "machdep.cpu.brand_string").strip()
    return platform.processor() or platform.machine()


def graphics() -> tuple[Graphics, ...]:
    """Return the graphics cards; those of NVIDIA with their memory."""
    if cards := parse_nvidia_cards(answer_of(*_NVIDIA)):
        return cards
    if runs_on("win32"):
        return _cards_from_json(answer_of(*_WINDOWS), "Name")
    if runs_on("darwin"):
        return _cards_from_json(answer_of(*_MAC), "sppci_model")
    return tuple(Graphics(name=name) for name in _PCI.findall(answer_of("lspci", "-mm")))


def parse_nvidia_cards(output: str) -> tuple[Graphics, ...]:
    """Return the cards in `nvidia-smi`'s output: a name and MiB in each line."""
    cards = []
    for line in output.splitlines():
        name, _, memory = line.rpartition(",")
        if name and memory.strip().isdecimal():
            cards.append(Graphics(name=name.strip(), memory_bytes=int(memory) << 20))
    return tuple(cards)


def _cards_from_json(text: str, key: str) -> tuple[Graphics, ...]:
    """Return the cards in JSON text, at any depth."""
    objects: list[dict[str, object]] = []
    try:
        json.loads(text, object_hook=objects.append)
    except ValueError:
        return ()
    return tuple(Graphics(name=str(one[key])) for one in objects if key in one)


class GraphicsDrivers(NamedTuple):
    """What files tell. No program or driver is started, so this is quick and cannot crash."""

    may_render: bool  # there may be a card that Cycles can use
    identity: str  # changes with cards and drivers


def graphics_drivers(root: Path = Path("/")) -> GraphicsDrivers:
    """Return this machine's graphics cards and drivers. `root`: of the file system, on Linux."""
    hidden = [os.environ.get(name) for name in _HIDING_VARIABLES]
    if runs_on("darwin"):  # its drivers come with the system
        return GraphicsDrivers(True, repr((platform.mac_ver()[0], platform.machine(), hidden)))
    if runs_on("win32"):
        drivers = list(_windows_drivers())
        may_render = any(f"ven_{vendor}" in one[2] for one in drivers for vendor in _VENDORS)
        return GraphicsDrivers(may_render, repr((drivers, hidden)))
    cards = sorted(_pci_cards(root))
    devices = [name for name in _DEVICE_FILES if (root / "dev" / name).exists()]
    may_render = bool(devices) or any(card[1] in _VENDORS for card in cards)
    facts = (platform.release(), cards, devices, sorted(_linux_drivers(root)), hidden)
    return GraphicsDrivers(may_render, repr(facts))


def card_memory_mib(name: str, device_id: str, root: Path = Path("/")) -> int:
    """Return the memory of a card with AMD's driver on Linux, or on Windows; 0: unknown.

    `device_id`: as Cycles writes it, with the card's PCI address such as `0000:03:00`, or as for
    Vulkan, with maker and model such as `1002/744c/0`.
    """
    if runs_on("win32"):
        return next((size >> 20 for card, _, _, size in _windows_drivers() if card == name), 0)
    for address, vendor, model in _pci_cards(root):
        vulkan_id = f"{vendor.lstrip('0')}/{model.lstrip('0')}/"
        if address.partition(".")[0] in device_id or device_id.startswith(vulkan_id):
            text = text_of(root / "sys/bus/pci/devices" / address / "mem_info_vram_total")
            return int(text) >> 20 if text.isdecimal() else 0
    return 0


def _pci_cards(root: Path) -> Iterator[tuple[str, str, str]]:
    """Yield address, vendor and model of the graphics cards."""
    for folder in (root / "sys/bus/pci/devices").glob("*"):
        if text_of(folder / "class").startswith(_DISPLAY_CLASS):
            vendor, model = text_of(folder / "vendor"), text_of(folder / "device")
            yield folder.name, vendor.removeprefix("0x"), model.removeprefix("0x")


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
                with suppress(OSError):  # a link to a driver that was removed
                    file = (path := root / folder / name).stat()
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


def machine_facts(folder: Path, interfaces: Sequence[Interface]) -> MachineTraits:
    chassis, free_bytes = text_of("/sys/class/dmi/id/chassis_type"), None
    with suppress(OSError):
        free_bytes = shutil.disk_usage(folder).free
    cards = [*filter(Path.exists, (Path("/sys/class/net", each.name) for each in interfaces))]
    return MachineTraits(
        chassis=int(chassis) if chassis.isdecimal() else None,
        on_mains_power=is_plugged_in(),
        wired=any(not (card / "wireless").exists() for card in cards) if cards else None,
        free_bytes=free_bytes,
    )

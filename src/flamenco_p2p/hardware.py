"""Find out this machine's hardware and load. All functions block; unknown values are left out."""

from __future__ import annotations

import json
import platform
import shutil
import sys
from functools import lru_cache
from pathlib import Path
from typing import Final

import psutil

from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.system_tools import answer_of, runs_on, text_of
from flamenco_p2p.wire.workers.machines import Graphics, Hardware, Load

_NVIDIA: Final = ("nvidia-smi", "--query-gpu=name,memory.total", "--format=csv,noheader,nounits")
_NVIDIA_LOAD: Final = (
    "nvidia-smi", "--query-gpu=utilization.gpu,memory.used,memory.total",
    "--format=csv,noheader,nounits",
)  # fmt: skip
_AMD_LOAD: Final = ("gpu_busy_percent", "mem_info_vram_used", "mem_info_vram_total")
_WINDOWS: Final = (
    "powershell", "-NoProfile", "-Command",
    "Get-CimInstance Win32_VideoController | Select-Object Name | ConvertTo-Json",
)  # fmt: skip
_MAC: Final = ("system_profiler", "SPDisplaysDataType", "-json")
_SUPPLIES: Final = Path("/sys/class/power_supply")
_PCI: Final = lazy_pattern(r'"(?:VGA compatible|3D|Display) controller" "[^"]*" "([^"]*)"')


@lru_cache(maxsize=1)
def hardware(data_dir: Path) -> Hardware:
    """Return this machine's hardware. It is determined only once."""
    return Hardware(
        system=_system(),
        processor=_processor(),
        cores=psutil.cpu_count() or 1,
        memory_bytes=psutil.virtual_memory().total,
        disk_bytes=shutil.disk_usage(data_dir).total,
        graphics=graphics(),
    )


def load(data_dir: Path, *, of_graphics: bool = False) -> Load:
    """Return the machine's load; for the processor, since the last call.

    Graphics cards are only queried with `of_graphics`, because this wakes idle ones.
    """
    busy, memory = graphics_load() if of_graphics else (None, None)
    return Load(
        processor=psutil.cpu_percent(),
        memory_free_bytes=psutil.virtual_memory().available,
        disk_free_bytes=shutil.disk_usage(data_dir).free,
        graphics=busy,
        graphics_memory=memory,
    )


def graphics_load() -> tuple[float | None, float | None]:
    """Return the load and the memory use of the busiest graphics card, in percent."""
    cards = parse_nvidia_load(answer_of(*_NVIDIA_LOAD))
    for device in Path("/sys/class/drm").glob("card?/device"):  # AMD's driver on Linux
        busy, used, total = (text_of(device / name) for name in _AMD_LOAD)
        if all(number.isdecimal() for number in (busy, used, total)) and int(total):
            cards.append((float(busy), 100 * int(used) / int(total)))
    return max(cards, default=(None, None))


def parse_nvidia_load(output: str) -> list[tuple[float, float]]:
    """Return load and memory use in percent from `nvidia-smi`'s output: %, MiB, MiB."""
    numbers = [[part.strip() for part in line.split(",")] for line in output.splitlines()]
    return [
        (float(each[0]), 100 * int(each[1]) / int(each[2]))
        for each in numbers
        if len(each) == 3 and all(part.isdecimal() for part in each) and int(each[2])
    ]


def is_plugged_in(supplies: Path = _SUPPLIES) -> bool | None:
    """Return whether this machine runs on mains power; None if it has no battery.

    `supplies`: Linux' list of power supplies, which also contains those of mice. A UPS only counts
    as a battery while the machine runs on it.
    """
    if not runs_on("linux"):
        try:
            battery = psutil.sensors_battery()
        except (OSError, AttributeError, RuntimeError, ValueError):  # unsupported on some systems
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
    except (OSError, KeyError):
        names = {"Darwin": f"macOS {platform.mac_ver()[0]}"}
        return names.get(platform.system(), f"{platform.system()} {platform.release()}")


def _processor() -> str:
    if sys.platform == "linux":
        for line in text_of("/proc/cpuinfo").splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    if runs_on("darwin"):
        return answer_of("sysctl", "-n", "machdep.cpu.brand_string").strip()
    return platform.processor() or platform.machine()


def graphics() -> tuple[Graphics, ...]:
    """Return the graphics cards; those of NVIDIA with their memory."""
    if cards := parse_nvidia_cards(answer_of(*_NVIDIA)):
        return cards
    match sys.platform:
        case "win32":
            return _cards_from_json(answer_of(*_WINDOWS), "Name")
        case "darwin":
            return _cards_from_json(answer_of(*_MAC), "sppci_model")
        case _:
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

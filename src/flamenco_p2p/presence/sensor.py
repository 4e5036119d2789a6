"""Find out whether a person uses this machine, or another program needs it, as for a render."""

import asyncio
import logging
import math
import os
import sys
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple, Protocol

import psutil
from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse
from flamenco_p2p.system import hardware, resources
from flamenco_p2p.system.tools import runs_on

_log = logging.getLogger(__name__)

_POWER_S: Final = 10.0
_LEFT_ALONE_S: Final = 20.0
"""With more recent input the machine is in use, and no other sign matters."""

OTHER_LOAD: Final = "another program's load"

MACHINE_SHARE: Final = 0.25
BUSY_CORES: Final = 1.5
"""Somebody who renders or compiles uses all cores, an open Blender none. Less than both limits is
mostly upkeep: an index, an update or a virus scan keeps one core busy, a film a part of some."""

_MOST_WANTED: Final = 3
"""A program that shares the processor with the farm wants at most this multiple of what it gets."""

_MIN_WAITING_CORES: Final = 0.1  # cores that a program uses if it waits for more
_WAITING_PERIOD_S: Final = 1.0

GRAPHICS_PERCENT: Final = 50.0
"""A render uses the whole card, a desktop or film rarely a third."""

PERIOD_S: Final = 10.0
REMEMBERED_S: Final = 60.0
"""The load pauses between frames, and while files are saved."""

GRAPHICS_PERIOD_S: Final = 30.0
GRAPHICS_IDLE_LIMIT_S: Final = 900.0
"""Nobody has begun to render on the card later than this after the last input."""

_IDLE_PROCESS: Final = 0  # Windows counts unused time as this process's
_METAL_COMPILER: Final = "MTLCompiler"  # works for the farm's Blender, but as a child of launchd
_DRIVERS: Final = Path("/sys/bus/pci/drivers")


class SystemPresence(Protocol):
    async def look(self, own_pids: Collection[int], /) -> Presence: ...

    async def close(self) -> None: ...


class PresenceSensor:
    def __init__(self, system: SystemPresence | None = None) -> None:
        self._system = system
        self._load = OtherLoad()
        self._next_power_s = 0.0
        self._is_on_battery = False
        self._has_failed = False

    async def look(self, own_pids: Collection[int]) -> Presence:
        """Return who uses this machine. `own_pids`: the farm's programs. Raises nothing."""
        try:
            presence = await self._look(own_pids)
        except Exception:
            if not self._has_failed:
                _log.exception("Cannot tell whether somebody uses this machine.")
            self._has_failed = True
            presence = Presence(idle_s=None, unknown=UnknownUse.SYSTEM)
        return replace(presence, on_battery=self._is_on_battery)

    async def close(self) -> None:
        if self._system is not None:
            await self._system.close()

    async def _look(self, own_pids: Collection[int]) -> Presence:
        now_s = clock.steady_s()
        if now_s >= self._next_power_s:
            self._next_power_s = now_s + _POWER_S
            is_plugged_in = await asyncio.to_thread(hardware.is_plugged_in)
            self._is_on_battery = is_plugged_in is False
        if self._system is None:
            self._system = _system_presence()
        presence = await self._system.look(own_pids)
        idle_s = presence.idle_s
        is_here = idle_s is not None and idle_s < _LEFT_ALONE_S
        if presence.occupied_by or is_here or idle_s == math.inf:
            return presence
        is_high = await self._load.is_high(own_pids, idle_s)
        return replace(presence, occupied_by=OTHER_LOAD) if is_high else presence


def _system_presence() -> SystemPresence:
    """Return what asks this system. Only its own module is imported."""
    if runs_on("win32"):
        from flamenco_p2p.presence.windows import WindowsPresence

        return WindowsPresence()
    if runs_on("darwin"):
        from flamenco_p2p.presence.macos import MacPresence

        return MacPresence()
    from flamenco_p2p.presence.linux import LinuxPresence

    return LinuxPresence()


class Program(NamedTuple):
    """A process: its parent, and the processor time of it and of its children that have ended."""

    parent: int
    used_s: float


class Sample(NamedTuple):
    at_s: float
    programs: Mapping[int, Program]


def cores_by_program(before: Sample, now: Sample, own: Collection[int]) -> dict[int, float]:
    """Return how many cores each program used, without `own` and their descendants."""
    ended_s: dict[int, float] = defaultdict(float)  # a parent takes over their time
    for pid, program in before.programs.items():
        if pid not in now.programs:
            ended_s[program.parent] += program.used_s
    between_s = max(now.at_s - before.at_s, 0.001)
    return {
        pid: max(0.0, program.used_s - before.programs[pid].used_s - ended_s[pid]) / between_s
        for pid, program in now.programs.items()
        if pid in before.programs and not _descends(pid, now.programs, own)
    }


def _descends(pid: int, programs: Mapping[int, Program], own: Collection[int]) -> bool:
    seen: set[int] = set()
    while pid in programs and pid not in seen and pid not in own:
        seen.add(pid)
        pid = programs[pid].parent
    return pid in own


def is_high(cores: float, all_cores: int) -> bool:
    return cores >= max(BUSY_CORES, MACHINE_SHARE * all_cores)


class OtherLoad:
    """Measures the load of programs that are not the farm's, at most every ten seconds."""

    def __init__(self) -> None:
        self._next_look_s = self._next_graphics_s = 0.0
        self._busy_until_s = 0.0
        self._cores = resources.host_cores()  # people's programs are not confined with the farm
        self._total: tuple[float, float] | None = None
        self._sample: Sample | None = None

    async def is_high(self, own_pids: Collection[int], idle_s: float | None) -> bool:
        """Return whether another program needs the machine. `idle_s`: since the last input."""
        now_s = clock.steady_s()
        if now_s >= self._next_look_s:
            self._next_look_s = now_s + PERIOD_S
            own = {os.getpid(), *own_pids}
            if await asyncio.to_thread(self._is_processor_busy, own):
                self._busy_until_s = now_s + REMEMBERED_S
        was_high = now_s < self._busy_until_s
        may_render = was_high or idle_s is None or idle_s < GRAPHICS_IDLE_LIMIT_S
        # A card does not tell whose load it has. But while a person is here, the farm leaves it.
        if may_render and not own_pids and now_s >= self._next_graphics_s:
            self._next_graphics_s = now_s + GRAPHICS_PERIOD_S
            if await asyncio.to_thread(is_graphics_card_busy):
                self._busy_until_s = now_s + REMEMBERED_S
        return now_s < self._busy_until_s

    def _is_processor_busy(self, own: Collection[int]) -> bool:
        """Since the last call. The many processes are only read while the total load is high."""
        total_s, at_s = resources.host_busy_s(), clock.steady_s()
        last, self._total = self._total, (at_s, total_s)
        if last is None or not is_high((total_s - last[1]) / (at_s - last[0]), self._cores):
            self._sample = None
            return False
        before, self._sample = self._sample, sample()
        if before is None:
            return False
        by_program = cores_by_program(before, self._sample, own)
        cores = sum(by_program.values())
        if not is_high(cores, self._cores) and is_high(_MOST_WANTED * cores, self._cores):
            active = [pid for pid, used in by_program.items() if used > _MIN_WAITING_CORES]
            cores += waiting_cores(active)
        return is_high(cores, self._cores)


def sample() -> Sample:
    programs = dict(_programs())
    return Sample(clock.steady_s(), programs)


def _programs() -> Iterator[tuple[int, Program]]:
    if sys.platform == "linux":  # `psutil` takes several times as long
        ticks = os.sysconf("SC_CLK_TCK")
        for folder in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                # The name before the last bracket may hold anything.
                fields = (folder / "stat").read_bytes().rpartition(b")")[2].split()
                used_s = sum(map(int, fields[11:15])) / ticks
                yield int(folder.name), Program(int(fields[1]), used_s)
    if runs_on("linux"):
        return
    for process in psutil.process_iter():
        with suppress(psutil.Error), process.oneshot():  # it has ended, or is another user's
            is_metal = runs_on("darwin") and process.name().startswith(_METAL_COMPILER)
            if process.pid != _IDLE_PROCESS and not is_metal:
                times = process.cpu_times()
                yield process.pid, Program(process.ppid(), times.user + times.system)


def waiting_cores(pids: Collection[int]) -> float:
    """Return how many more cores programs would use without the farm, on Linux. Takes a second."""
    if not runs_on("linux"):
        return 0.0
    began_s, before_s = clock.steady_s(), _waited_s(pids)
    time.sleep(_WAITING_PERIOD_S)
    return max(0.0, _waited_s(pids) - before_s) / (clock.steady_s() - began_s)


def _waited_s(pids: Collection[int]) -> float:
    """Return how long the threads of programs have waited for a processor."""
    waited_ns = 0
    for pid in pids:
        for path in Path(f"/proc/{pid}/task").glob("*/schedstat"):
            with suppress(OSError):  # it has ended
                waited_ns += int(path.read_bytes().split()[1])
    return waited_ns / 1e9


def is_graphics_card_busy() -> bool:
    if runs_on("darwin"):
        return False  # it does not tell
    if sys.platform == "linux":  # a sleeping card renders nothing, and asking would wake it
        states = [
            state.read_text().strip()
            for driver in ("nvidia", "amdgpu")
            for state in (_DRIVERS / driver).glob("*:*/power/runtime_status")
        ]
        if not set(states) - {"suspended"}:
            return False
    busy, _ = hardware.graphics_load()
    return busy is not None and busy >= GRAPHICS_PERCENT

"""The cores and the memory that this program may use. All functions block briefly.

psutil reports the host. Slurm, Kubernetes, Docker and systemd grant a part of it, by the affinity
and by control groups, of which each one above the program's own may have a limit.
"""

import ctypes
import math
import os
import sys
from contextlib import suppress
from functools import cache
from pathlib import Path, PurePosixPath
from typing import Final, NamedTuple

import psutil

from flamenco_p2p.clock import steady_s
from flamenco_p2p.system.tools import text_of

OWN_PROCESS: Final = Path("/proc/self")
_M_ARENA_MAX: Final = -8  # of malloc.h
_MEMORY_LIMITS: Final = ("memory.max", "memory.high", "memory.limit_in_bytes")


class Memory(NamedTuple):
    total: int
    available: int


def memory() -> Memory:
    """Return bytes. Cached files count as available, as the system drops them when it must."""
    host = psutil.virtual_memory()
    total, available = host.total, host.available
    for group in _groups(OWN_PROCESS, "memory"):
        if (limit := min([host.total, *_numbers(group, *_MEMORY_LIMITS)])) < host.total:
            used = sum(_numbers(group, "memory.current", "memory.usage_in_bytes"))
            counts = _counts(group / "memory.stat")  # in version 1, `total_` includes lower groups
            kinds = ("active_file", "inactive_file")
            cached = sum(counts.get(f"total_{kind}", counts.get(kind, 0)) for kind in kinds)
            total, available = min(total, limit), min(available, limit - max(0, used - cached))
    return Memory(total, max(0, available))


def share_one_heap() -> None:
    """Call this before threads start. glibc gives each its own heap, which keeps what was freed."""
    if sys.platform == "linux":
        with suppress(AttributeError):  # musl
            _c_library().mallopt(_M_ARENA_MAX, 1)


def return_free_memory() -> None:
    """Give the heap's free pages back to the system. By itself, glibc only shortens its end."""
    if sys.platform == "linux":
        with suppress(AttributeError):  # musl
            _c_library().malloc_trim(0)


@cache
def _c_library() -> ctypes.CDLL:
    return ctypes.CDLL(None)


def host_cores() -> int:
    return psutil.cpu_count() or 1


def host_busy_s() -> float:
    """Return the processor time of all programs on the host, since its start."""
    times = psutil.cpu_times()
    return float(times.user + times.system + getattr(times, "nice", 0.0))  # not on Windows


def cores() -> int:
    return math.ceil(_granted_cores())


def _granted_cores() -> float:
    return min(count for count, _ in _grants().values())


class IdleCores:
    """Measures how many of the cores that this program may use no program has used."""

    def __init__(self) -> None:
        self._before_s, self._before = 0.0, dict[Path | None, float]()

    def measure(self) -> float:
        """Return the idle cores since the last call; infinite at the first one."""
        now_s, before_s, before = steady_s(), self._before_s, self._before
        self._before_s, self._before = now_s, {key: s for key, (_, s) in _grants(now_s).items()}
        idle = [s - before[key] for key, s in self._before.items() if key in before]
        return max(0.0, min(idle) / (now_s - before_s)) if idle and now_s > before_s else math.inf

    def busy_percent(self) -> float:
        return round(max(0.0, 100 * (1 - self.measure() / _granted_cores())), 1)


def _grants(now_s: float = 0.0) -> dict[Path | None, tuple[float, float]]:
    """Return cores and a counter of their idle seconds: of the affinity, and of each quota."""
    count, times = host_cores(), [psutil.cpu_times()]
    if sys.platform == "linux" and len(own := os.sched_getaffinity(0)) < count:
        count, each = len(own), psutil.cpu_times(percpu=True)  # a container may list only its own
        times = [each[at] for at in own] if max(own) < len(each) else each
    idle_s = sum(one.idle + getattr(one, "iowait", 0.0) for one in times)  # only on Linux
    found: dict[Path | None, tuple[float, float]] = {None: (count, idle_s)}
    for group in _groups(OWN_PROCESS, "cpu"):
        quota = _numbers(group, "cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us")
        if len(quota) == 2:  # "max" and -1 are no numbers
            used_s = _counts(group / "cpu.stat").get("usage_usec", 0) / 1e6
            used_s += sum(_numbers(group, "cpuacct.usage")) / 1e9
            found[group] = quota[0] / quota[1], quota[0] / quota[1] * now_s - used_s
    return found


@cache
def _groups(process: Path, controller: str) -> list[Path]:
    """Return the folders of a process's control group and of those above it, in both versions."""
    lines = (line.split(":", 2) for line in text_of(process / "cgroup").splitlines())
    paths = {name: PurePosixPath(path) for _, names, path in lines for name in names.split(",")}
    folders: list[Path] = []
    for mount in map(str.split, text_of(process / "mountinfo").splitlines()):
        root, place, options = mount[3], mount[4], mount[-1].split(",")
        is_first_version = "cgroup" in mount and controller in options
        own = paths.get(controller if is_first_version else "")
        if own and (is_first_version or "cgroup2" in mount):  # a container sees only from `root` on
            seen = (one for one in (own, *own.parents) if one.is_relative_to(root))
            folders += [Path(place, one.relative_to(root)) for one in seen]
    return folders


def _numbers(group: Path, *files: str) -> list[int]:
    return [int(one) for file in files for one in text_of(group / file).split() if one.isdecimal()]


def _counts(file: Path) -> dict[str, int]:
    words = text_of(file).split()
    return {name: int(n) for name, n in zip(words[::2], words[1::2], strict=False) if n.isdecimal()}


# As at the start: for the event loop, and for command lines that must stay the same.
CORES: Final = cores()
MEMORY_BYTES: Final = memory().total
IS_CONFINED: Final = host_cores() > CORES

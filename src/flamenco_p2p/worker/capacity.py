"""Measure the memory that tasks use, and decide whether the machine has room for more Blenders."""

import asyncio
import sys
from collections.abc import Callable, Collection, Sequence
from typing import Final

import psutil

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.rules.errors import is_out_of_memory
from flamenco_p2p.system import resources

_FIRST_PAUSE_S: Final = 0.1  # Memory is measured early, as a small frame takes less than a second.
_MAX_PAUSE_S: Final = 1.0
_LAUNCHER_BYTES: Final = 32_000_000
_LARGE_SHARE: Final = 0.6

_ROOMY_SHARE: Final = 0.25
_SCARCE_SHARE: Final = 0.1
_GROWTH_BYTES: Final = 1_000_000_000  # Later frames may need this much more even without a leak.

IS_SUPPORTED: Final = sys.platform == "linux"

# A shell sets its own out-of-memory score and then becomes the program. So all programs that it
# starts inherit the score, and this process never has it.
_SET_SCORE_AND_EXEC: Final = 'echo "$0" > /proc/self/oom_score_adj; exec "$@"'


class MemoryMonitor:
    """Measures the peak memory of the processes whose ids the function `running` returns."""

    def __init__(self, running: Callable[[], Collection[int]]) -> None:
        self.peak_bytes = 0
        self.running = running

    def add(self, used_bytes: int) -> None:
        self.peak_bytes = max(self.peak_bytes, used_bytes)

    async def run(self, *, is_open: bool = False) -> None:
        """Measure until cancelled; less often if Blender `is_open` and has loaded its scene."""
        pause_s = _MAX_PAUSE_S if is_open else _FIRST_PAUSE_S
        while True:
            await asyncio.sleep(pause_s)
            if pids := self.running():
                self.add(await asyncio.to_thread(lambda: sum(map(memory_bytes, pids))))
            pause_s = min(1.2 * pause_s, _MAX_PAUSE_S)


def memory_bytes(pid: int) -> int:
    """Return the memory of a program, including its children if it is only a launcher. Blocks."""
    try:
        program = psutil.Process(pid)
        used_bytes: int = program.memory_info().rss
        # Children are only counted for launchers, because finding them searches all processes.
        if used_bytes < _LAUNCHER_BYTES:
            used_bytes += sum(child.memory_info().rss for child in program.children(recursive=True))
    except psutil.Error:
        return 0  # The program has ended.
    return used_bytes


def missing_memory(why: Sequence[Notice], peak_bytes: int) -> DeviceNeed | None:
    """Return the need for a machine with more memory, if a task has failed for lack of memory.

    `peak_bytes` is the most that the task's programs have used. If that is little, other programs
    have filled the memory, and the task may succeed here later.
    """
    installed_bytes = resources.MEMORY_BYTES
    if not is_out_of_memory(why) or peak_bytes < _LARGE_SHARE * installed_bytes:
        return None
    return DeviceNeed(memory_over_mib=installed_bytes >> 20)


def free_memory_share() -> float:
    """Return which part of this machine's memory is free, from 0 to 1. Blocks briefly."""
    memory = resources.memory()
    return memory.available / memory.total


def has_roomy_memory() -> bool:
    """Return whether enough memory is free for the people at this machine. Blocks briefly."""
    return free_memory_share() > _ROOMY_SHARE


def room_for_more(used_bytes: int) -> int:
    """Return how many more programs of this size fit into this machine's memory. Blocks briefly."""
    memory = resources.memory()
    spare_bytes = memory.available - _ROOMY_SHARE * memory.total
    return max(0, int(spare_bytes / used_bytes)) if used_bytes else 0


class FrameMemory:
    """Tracks a Blender's memory after each frame, to decide whether it may stay open."""

    def __init__(self) -> None:
        self.is_too_large = False  # True if Blender keeps growing, or little memory is left.
        self.is_scene_too_large = False  # True if Blender got too large while it kept the scene.
        # This has the first measurement with the scene kept between frames (True), and without.
        self._first_bytes: dict[bool, int] = {}

    def add(self, used_bytes: int, free_share: float, *, keeps_scene: bool = False) -> None:
        first_bytes = self._first_bytes.get(keeps_scene) or used_bytes
        self._first_bytes[keeps_scene] = first_bytes
        has_grown = used_bytes > 2 * first_bytes + _GROWTH_BYTES
        self.is_too_large = free_share < _SCARCE_SHARE or has_grown
        self.is_scene_too_large = self.is_too_large and keeps_scene


def with_oom_score(argv: Sequence[str], score: int | None) -> Sequence[str]:
    """Wrap `argv` so that Linux kills this program first when memory runs out.

    `score` is the OOM score, from 0 to 1000; with None, `argv` is returned unchanged. If Linux
    killed the node instead, the node would get the same task after its restart, and die again.
    """
    if score is None or not IS_SUPPORTED:
        return argv
    return ("/bin/sh", "-c", _SET_SCORE_AND_EXEC, str(score), *argv)

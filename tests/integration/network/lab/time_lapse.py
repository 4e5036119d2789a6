"""Lets time pass quickly for real nodes, by skipping the moments in which all of them only wait.

No limit, pause or interval of the program is changed. Work takes as long as it does.
"""

import os
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from tests.integration.network.lab.forked import Forked
from tests.integration.network.lab.lapsed_clock import SECOND_NS, LapsedClock

DAY_S = 86_400
FIRST_DAY = 10  # so that no clock shows the real time, not even a wrong one
FIRST_POLL_S, LAST_POLL_S = 0.001, 0.008  # while nodes work
MIN_SKIP_NS = SECOND_NS // 20


class TimeLapse:
    """The time of some machines. It stands in for the module `time`."""

    def __init__(self, folder: Path, names: Iterable[str]) -> None:
        self._files = {name: folder / f"{name}.clock" for name in names}
        self._clocks = {name: LapsedClock(file) for name, file in self._files.items()}
        self._wrong_s = dict.fromkeys(self._clocks, 0)
        self._skipped_ns = 0
        self.running: dict[str, LapsedNode] = {}
        self.skip(FIRST_DAY * DAY_S * SECOND_NS)

    def close(self) -> None:
        """Close the clocks."""
        for clock in self._clocks.values():
            os.close(clock.alarm)

    def start(self, name: str, *arguments: Any) -> LapsedNode:
        """Start a machine's node, with the arguments of `Forked`."""
        node = self.running[name] = LapsedNode(*arguments, clock_file=str(self._files[name]))
        node.clock, node.name = self, name
        return node

    def set_wrong(self, name: str, ahead_s: int) -> None:
        """Let a machine's time of day be wrong; 0 corrects it."""
        self._wrong_s[name] = ahead_s
        self.skip(0)

    def monotonic(self) -> float:
        """Return the steady time of all machines, in seconds."""
        return time.monotonic() + self._skipped_ns / SECOND_NS

    def sleep(self, seconds: float) -> None:
        """Let time pass."""
        until_ns = int((self.monotonic() + seconds) * SECOND_NS)
        poll_s = FIRST_POLL_S
        while (now_ns := time.monotonic_ns() + self._skipped_ns) < until_ns:
            if _any_is_busy([node.pid for node in self.running.values()]):
                time.sleep(poll_s)
                poll_s = min(2 * poll_s, LAST_POLL_S)
                continue
            poll_s = FIRST_POLL_S
            due_ns = min([until_ns, *(self._clocks[name].due_ns for name in self.running)])
            self.skip(max(MIN_SKIP_NS, due_ns - now_ns))

    def skip(self, nanoseconds: int) -> None:
        """Set all clocks forward, and wake the nodes that have something to do by then."""
        self._skipped_ns += nanoseconds
        for name, clock in self._clocks.items():
            clock.set(self._skipped_ns, self._skipped_ns + self._wrong_s[name] * SECOND_NS)
        for name in self.running:
            if self._clocks[name].due_ns <= self._clocks[name].steady_ns():
                os.write(self._clocks[name].alarm, b".")


class LapsedNode(Forked):
    """A node for whose end time passes quickly."""

    clock: TimeLapse
    name: str

    def wait(self, timeout: float = 60.0) -> int:
        """Let time pass until the node has ended; return its exit status."""
        status = super().wait(timeout)
        del self.clock.running[self.name]
        return status


def _any_is_busy(pids: list[int]) -> bool:
    """Return whether a thread of these processes or their descendants works, or waits for a disk.

    Looking takes much time, so it begins with the likeliest ones: main threads, then children.
    """
    try:
        if any(_works(pid, pid) for pid in pids):
            return True
        for pid in pids:
            if _any_is_busy([*map(int, _read(f"/proc/{pid}/task/{pid}/children").split())]):
                return True
        for pid in pids:
            threads = os.listdir(f"/proc/{pid}/task")  # noqa: PTH208 -- paths are too slow here
            if any(_works(pid, int(thread)) for thread in threads):
                return True
    except OSError:  # it has just ended
        return True
    return False


def _works(pid: int, thread: int) -> bool:
    return _read(f"/proc/{pid}/task/{thread}/stat").rpartition(b") ")[2][:1] in b"RD"


def _read(path: str) -> bytes:
    file = os.open(path, os.O_RDONLY)
    try:
        return os.read(file, 4096)
    finally:
        os.close(file)

"""How long something would have taken on an idle machine, for promises such as "within 2 s"."""

import time
from contextlib import suppress
from pathlib import Path

import psutil


class IdleStopwatch:
    """Counts the time in which no thread of this test's programs waits for a processor."""

    def __init__(self) -> None:
        self.counted_s = 0.0
        self._waits_s = _waits_for_processor_s()
        self._read_at_s = time.monotonic()

    @property
    def uncounted_s(self) -> float:
        """The real time since the last reading."""
        return time.monotonic() - self._read_at_s

    def read_s(self) -> float:
        """Return the time since the start.

        Threads wait side by side. Read a long time in steps, so that a busy second does not make
        up for a stalled one.
        """
        passed_s = self.uncounted_s
        before, self._waits_s = self._waits_s, _waits_for_processor_s()
        waited_s = sum(wait_s - before.get(one, 0) for one, wait_s in self._waits_s.items())
        self.counted_s += max(0, passed_s - waited_s)
        self._read_at_s = time.monotonic()
        return self.counted_s


def _waits_for_processor_s() -> dict[str, float]:
    waits_s = {}
    for process in (psutil.Process(), *psutil.Process().children(recursive=True)):
        with suppress(OSError):
            for thread in Path(f"/proc/{process.pid}/task").iterdir():
                waits_s[thread.name] = int((thread / "schedstat").read_bytes().split()[1]) / 1e9
    return waits_s

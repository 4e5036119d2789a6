"""The clocks of a machine in a time lapse: a file that the test sets and the machine's node reads.

Time passes as usual, and the test may skip some. The system stamps files with the real time, so the
file keeps all settings: the node sees the time that its clock showed when a file was written.
"""

import asyncio
import mmap
import os
import selectors
import time
from bisect import bisect_right
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Self

SECOND_NS = 10**9
NEVER_NS = 2**62
MAX_SETTINGS = 2**23  # the file is sparse
_SKIPPED, _DUE, _COUNT, _HEAD = range(4)

_real_ns, _real_steady_ns = time.time_ns, time.monotonic_ns


class LapsedClock:
    """The steady clock and the time of day of a machine. The file is created if it is missing."""

    def __init__(self, path: Path) -> None:
        with path.open("a+b") as file:
            file.truncate(8 * (_HEAD + 2 * MAX_SETTINGS))
            self._numbers = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self._set_at_ns = self._numbers[_HEAD : _HEAD + MAX_SETTINGS]
        self._ahead_ns = self._numbers[_HEAD + MAX_SETTINGS :]
        with suppress(FileExistsError):
            os.mkfifo(path.with_suffix(".alarm"))
        self.alarm = os.open(path.with_suffix(".alarm"), os.O_RDWR | os.O_NONBLOCK)

    def set(self, skipped_ns: int, ahead_ns: int) -> None:
        """Set how far the steady clock and the time of day are ahead of the real ones."""
        count = self._numbers[_COUNT]
        self._set_at_ns[count], self._ahead_ns[count] = _real_ns(), ahead_ns
        self._numbers[_COUNT], self._numbers[_SKIPPED] = count + 1, skipped_ns

    @property
    def due_ns(self) -> int:
        """When the node's event loop has something to do, by the steady clock."""
        return self._numbers[_DUE]

    def steady_ns(self) -> int:
        """Return the steady time."""
        return _real_steady_ns() + self._numbers[_SKIPPED]

    def now_ns(self) -> int:
        """Return the time of day."""
        return _real_ns() + self._ahead_ns[self._numbers[_COUNT] - 1]

    def install(self) -> None:
        """Let this process see only these clocks."""
        clock, numbers, read_clock = self, self._numbers, time.clock_gettime

        class Selector(selectors.EpollSelector):
            def select(self, timeout: float | None = None) -> Any:
                wait_ns = NEVER_NS if timeout is None else int(timeout * SECOND_NS)
                numbers[_DUE] = clock.steady_ns() + wait_ns
                return super().select(timeout)

        class Policy(asyncio.DefaultEventLoopPolicy):
            def new_event_loop(self) -> asyncio.AbstractEventLoop:
                loop = asyncio.SelectorEventLoop(Selector())
                loop.add_reader(clock.alarm, os.read, clock.alarm, 4096)
                return loop

        asyncio.set_event_loop_policy(Policy())
        vars(time).update(
            monotonic=lambda: self.steady_ns() / SECOND_NS,
            time=lambda: self.now_ns() / SECOND_NS,
            time_ns=self.now_ns,
            # The program reads only the clock that also runs during sleep.
            clock_gettime=lambda which: read_clock(which) + numbers[_SKIPPED] / SECOND_NS,
        )
        scandir = os.scandir
        vars(os).update(
            {name: self._with_file_times(getattr(os, name)) for name in ("stat", "lstat", "fstat")},
            scandir=lambda path=".": _Entries(scandir(path), self._with_file_times),
        )

    def _with_file_times(self, stat: Callable[..., os.stat_result]) -> Callable[..., Any]:
        def lapsed(*arguments: Any, **options: Any) -> os.stat_result:
            status = stat(*arguments, **options)
            if not self._set_at_ns[0] < status.st_mtime_ns < _real_ns() + SECOND_NS:
                return status  # from before the time lapse, or set by a node
            at = bisect_right(self._set_at_ns, status.st_mtime_ns, 0, self._numbers[_COUNT])
            changed_ns = status.st_mtime_ns + self._ahead_ns[at - 1]
            _, (fields, named) = status.__reduce__()  # type: ignore[misc,str-unpack]
            changed = {"st_mtime": changed_ns / SECOND_NS, "st_mtime_ns": changed_ns}
            return os.stat_result(fields, named | changed)

        return lapsed


class _Entries:
    """The result of `os.scandir`, with another `stat` for each entry."""

    def __init__(self, entries: Any, wrap: Callable[[Any], Any]) -> None:
        self._entries, self._wrap = entries, wrap
        self.close = entries.close

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[_Entry]:
        return self

    def __next__(self) -> _Entry:
        entry = next(self._entries)
        return _Entry(entry, self._wrap(entry.stat))


class _Entry:
    def __init__(self, entry: os.DirEntry[str], stat: Callable[..., os.stat_result]) -> None:
        self._entry, self.stat = entry, stat

    def __getattr__(self, name: str) -> Any:
        return getattr(self._entry, name)

    def __fspath__(self) -> str:
        return self._entry.path

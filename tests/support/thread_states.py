"""What the other threads of this process are doing, as Linux tells it."""

import platform
import re
import threading
from contextlib import suppress
from enum import Enum, auto
from io import FileIO

_FUTEX = {"x86_64": b"202", "aarch64": b"98"}.get(platform.machine())
_STATUS = re.compile(rb"State:\t(\w).*\nvoluntary_ctxt_switches:\t(\d+)", re.DOTALL)


class Threads(Enum):
    WORKING = auto()  # one computes, or waits for the processor
    WAITING = auto()  # one waits for the real clock, a drive or another program
    IDLE = auto()  # only another thread can wake them


def can_observe() -> bool:
    return _FUTEX is not None and bool(_read(threading.get_native_id(), "syscall"))


def observe() -> Threads:
    before = _states()
    if any(state == b"R" for state, _ in before.values()):
        return Threads.WORKING
    are_idle = all(map(_waits_without_limit, before))
    if _states() != before:  # one has run meanwhile, and may have woken another
        return Threads.WORKING
    return Threads.IDLE if are_idle else Threads.WAITING


def _states() -> dict[int, tuple[bytes, bytes]]:
    """Return each thread's state, and how often it has gone to sleep."""
    # The threads of pytest-xdist and of C libraries are not listed, and wake nobody here.
    others = {one.native_id for one in threading.enumerate()} - {threading.get_native_id()}
    found = {thread: _STATUS.search(_read(thread, "status")) for thread in others}
    return {thread: match.groups() for thread, match in found.items() if match}


def _waits_without_limit(thread: int) -> bool:
    call, *arguments = _read(thread, "syscall").split() or [b""]
    return call == _FUTEX and arguments[3] == b"0x0"


def _read(thread: int, name: str) -> bytes:
    with suppress(OSError), FileIO(f"/proc/self/task/{thread}/{name}") as file:  # it may have ended
        return file.readall()
    return b""

"""Find the threads, children and listening sockets that a test has left running."""

import ctypes
import gc
import os
import socket
import stat
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from io import FileIO

import psutil

from tests.support import forks

IN_WINE = sys.platform == "win32" and hasattr(ctypes.windll.ntdll, "wine_get_version")
TIME_TO_END_S = 30.0


def own_children() -> set[int]:
    """Return this process's children, but for the servers of forks."""
    return _children() - forks.servers.keys()


def _children() -> set[int]:
    if sys.platform != "linux":
        return {child.pid for child in psutil.Process().children()}
    found = set()
    for task in os.listdir("/proc/self/task"):  # noqa: PTH208 -- paths are slow for 20,000 calls
        # The thread may just have ended.
        with suppress(OSError), FileIO(f"/proc/self/task/{task}/children") as file:
            found.update(map(int, file.readall().split()))
    return found


def _listening() -> set[tuple[str, int]]:
    if IN_WINE:  # asking would take longer than most tests
        return set()
    if sys.platform != "linux":
        connections = psutil.Process().net_connections(kind="inet")
        return {(c.laddr.ip, c.laddr.port) for c in connections if c.status == psutil.CONN_LISTEN}
    found = set()  # `psutil` reads all connections of the machine, thousands after many tests
    for number in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208 -- as above
        try:
            if not stat.S_ISSOCK(os.fstat(number).st_mode):
                continue
            opened = socket.socket(fileno=number)
        except OSError:
            continue  # it was closed just now
        if opened.family in (socket.AF_INET, socket.AF_INET6):
            with suppress(OSError):
                if opened.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
                    found.add(opened.getsockname()[:2])
        opened.detach()  # or it would be closed
    return found


def _running() -> set[object]:
    own = [t for t in threading.enumerate() if not t.name.startswith("pytest_timeout")]
    threads = {f"thread {t.name} {t.ident}" for t in own}
    children = {f"child process {pid}" for pid in own_children()}
    return threads | children | {f"listening socket {address}" for address in _listening()}


@contextmanager
def leaving_nothing_behind() -> Iterator[None]:
    """Fail if a thread, child process or listening socket is new and does not end."""
    before = _running()
    yield
    gc.unfreeze()  # a node hides its objects from the garbage collector
    deadline = time.monotonic() + TIME_TO_END_S
    while (left := _running() - before) and time.monotonic() < deadline:
        time.sleep(0.01)
    assert not left, f"left behind: {sorted(map(str, left))}"

"""A drive on which every call waits, as on a hard mount whose server is away."""

import ctypes
import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

_FORCE_AND_DETACH = 3


@contextmanager
def hanging(folder: Path) -> Iterator[None]:
    """Cover a folder with a FUSE mount that nobody serves. At the end, waiting calls fail.

    It needs root on Linux. If root cannot mount it in CI, the test fails.
    """
    libc = ctypes.CDLL(None, use_errno=True)
    try:
        device = os.open("/dev/fuse", os.O_RDWR)
        options = b"fd=%d,rootmode=40000,user_id=0,group_id=0" % device
        if libc.mount(b"away", bytes(folder), b"fuse", 0, options):
            os.close(device)
            raise OSError(os.strerror(ctypes.get_errno()))
    except OSError as error:
        is_required = os.environ.get("CI") == "true" and os.geteuid() == 0
        (pytest.fail if is_required else pytest.skip)(f"no drive can be made to hang: {error}")
    try:
        yield
    finally:
        libc.umount2(bytes(folder), _FORCE_AND_DETACH)
        os.close(device)


def drive_threads() -> int:
    return sum(one.name == "drive" for one in threading.enumerate())

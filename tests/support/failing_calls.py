"""Make system calls for files fail, as they do on other disks.

In one thread, the kernel itself returns an error of the test's choice for these calls (seccomp).
All other calls work. Only on Linux.
"""

import ctypes
import os
import platform
import struct
import threading
from collections.abc import Callable
from typing import Final

FICLONE: Final = 0x40049409

# For each operation: the numbers of its system calls on x86-64 and 64-bit ARM.
_CALLS: Final = {
    "clone": {"x86_64": (16,), "aarch64": (29,)},  # ioctl with FICLONE
    "link": {"x86_64": (86, 265), "aarch64": (37,)},
    "symlink": {"x86_64": (88, 266), "aarch64": (36,)},
    "rename": {"x86_64": (82, 264, 316), "aarch64": (38, 276)},
    "fsync": {"x86_64": (74,), "aarch64": (82,)},  # SQLite calls fdatasync
    "chmod": {"x86_64": (90, 91, 268, 452), "aarch64": (52, 53, 452)},
    "utime": {"x86_64": (132, 235, 261, 280), "aarch64": (88,)},
    "sendfile": {"x86_64": (40, 326), "aarch64": (71, 285)},  # and copy_file_range
    "flock": {"x86_64": (73,), "aarch64": (32,)},
}
ACTS: Final = tuple(_CALLS)

_LOAD, _IS, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _ERRNO = 0x7FFF0000, 0x00050000
_NUMBER, _SECOND_ARGUMENT = 0, 24
_PR_SET_NO_NEW_PRIVS, _PR_SET_SECCOMP, _MODE_FILTER = 38, 22, 2


class _Program(ctypes.Structure):
    _fields_ = (("len", ctypes.c_ushort), ("filter", ctypes.c_void_p))


def _filter(acts: tuple[str, ...], error: int) -> bytes:
    steps = [(_LOAD, 0, 0, _NUMBER)]
    for act in acts:
        for number in _CALLS[act][platform.machine()]:
            if act == "clone":
                steps += [
                    (_IS, 0, 4, number),
                    (_LOAD, 0, 0, _SECOND_ARGUMENT),
                    (_IS, 0, 1, FICLONE),
                    (_RETURN, 0, 0, _ERRNO | error),
                    (_LOAD, 0, 0, _NUMBER),
                ]
            else:
                steps += [(_IS, 0, 1, number), (_RETURN, 0, 0, _ERRNO | error)]
    steps.append((_RETURN, 0, 0, _ALLOW))
    return b"".join(struct.pack("HBBI", *step) for step in steps)


def _fail_from_now_on(acts: tuple[str, ...], error: int) -> None:
    """Make these calls fail in this thread and in those that it starts, permanently."""
    code = _filter(acts, error)
    memory = ctypes.create_string_buffer(code, len(code))
    program = _Program(len(code) // 8, ctypes.cast(memory, ctypes.c_void_p).value)
    libc = ctypes.CDLL(None, use_errno=True)
    for words in (
        (_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0),
        (_PR_SET_SECCOMP, _MODE_FILTER, ctypes.byref(program), 0, 0),
    ):
        if libc.prctl(*words):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def where_calls_fail[T](acts: tuple[str, ...], error: int, do: Callable[[], T]) -> T:
    """Run `do` in a thread in which these operations fail with an error; return its result."""
    ended: list[Callable[[], T]] = []

    def run() -> None:
        try:
            _fail_from_now_on(acts, error)
            result = do()
        except BaseException as fault:
            ended.append(lambda fault=fault: _raise(fault))
        else:
            ended.append(lambda: result)

    thread = threading.Thread(target=run)
    thread.start()
    thread.join()
    return ended[0]()


def _raise[T](fault: BaseException) -> T:
    raise fault

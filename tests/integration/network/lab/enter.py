"""Runs a program as on a machine of its own: `enter.py NAMESPACE NAME MACHINE_ID HIDDEN PROGRAM …`.

The program gets the network namespace, host name and machine id. The folders HIDDEN, separated by
colons, are empty for it, because they are on other machines' disks. If POWER_SUPPLIES is among
them, the machine has a battery instead. The program replaces this process, and is killed when its
parent dies. Only the standard library is imported, for a fast start.
"""

import ctypes
import os
import signal
import socket
import sys
import tempfile
from pathlib import Path

CLONE_NEWNS, CLONE_NEWUTS, CLONE_NEWNET = 0x00020000, 0x04000000, 0x40000000
MS_BIND, MS_REC, MS_PRIVATE = 4096, 16384, 1 << 18
PR_SET_PDEATHSIG = 1
MACHINE_ID = Path("/etc/machine-id")
POWER_SUPPLIES = Path("/sys/class/power_supply")

_libc = ctypes.CDLL(None, use_errno=True)


def call(name: str, *arguments: object) -> None:
    """Call a function of the C library. Raises `OSError`."""
    if getattr(_libc, name)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")


def mount(source: bytes, target: bytes, kind: bytes | None, flags: int) -> None:
    """Mount a file system in this process's mount namespace."""
    call("mount", source, target, kind, ctypes.c_ulong(flags), None)


def enter(namespace: str, name: str, machine_id: str, hidden: str) -> None:
    """Move this process onto a machine."""
    call("prctl", PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    descriptor = os.open(namespace, os.O_RDONLY)
    call("setns", descriptor, CLONE_NEWNET)
    os.close(descriptor)
    call("unshare", CLONE_NEWNS | CLONE_NEWUTS)
    socket.sethostname(name)
    mount(b"none", b"/", None, MS_REC | MS_PRIVATE)
    mount(b"sysfs", b"/sys", b"sysfs", 0)
    if MACHINE_ID.is_file():  # otherwise nodes identify the machine by its network address
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(machine_id + "\n")
            file.flush()
            mount(os.fsencode(file.name), bytes(MACHINE_ID), None, MS_BIND)
    for folder in filter(None, hidden.split(":")):
        mount(b"tmpfs", os.fsencode(folder), b"tmpfs", 0)
        if Path(folder) == POWER_SUPPLIES:
            (battery := POWER_SUPPLIES / "BAT0").mkdir()
            (battery / "type").write_text("Battery")
            (battery / "status").write_text("Charging")


if __name__ == "__main__":
    enter(*sys.argv[1:5])
    os.execvp(sys.argv[5], sys.argv[5:])  # noqa: S606 -- the purpose of this script

"""Creates, enters and removes network namespaces.

Their names contain the process id, so that the next run removes what a killed run left behind.
"""

import ctypes
import itertools
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import cache
from pathlib import Path

import psutil

ROOT = Path(__file__).parents[4]
NAMED = Path("/run/netns")
OURS = re.compile(r"fp2p(\d+)-")
CLONE_NEWNET = 0x40000000
NEEDED = ("ip", "nft", "unshare")
# Without root: a folder for the names of namespaces, and the loopback interface.
PREPARE = 'mount -t tmpfs tmpfs /run && ip link set lo up && exec "$@"'

_numbers = itertools.count()


@cache
def can_make_networks() -> bool:
    """Return whether this process can create network namespaces."""
    if sys.platform != "linux" or not all(map(shutil.which, NEEDED)) or os.geteuid() != 0:
        return False
    return _works("unshare", "-nm", "nft", "list", "ruleset") and _works("ip", "netns", "list")


def privileged(*command: str) -> list[str] | None:
    """Return a command line that runs `command` as root of a user namespace.

    None if this is unnecessary or impossible.
    """
    if can_make_networks() or not all(map(shutil.which, NEEDED)):
        return None
    prefix = ["unshare", "-Urnm", "sh", "-c", PREPARE, "sh"]
    return [*prefix, *command] if _works(*prefix, "nft", "list", "ruleset") else None


def _works(*command: str) -> bool:
    return subprocess.run(command, check=False, capture_output=True).returncode == 0


def run(*command: str, stdin: str | Iterable[str] = "") -> str:
    """Run a program with this input; return its output. Fails if the program fails."""
    text = stdin if isinstance(stdin, str) else "\n".join(stdin)
    result = subprocess.run(command, input=text, text=True, capture_output=True, check=False)
    assert result.returncode == 0, f"{' '.join(command)}\n{text}\n{result.stdout}{result.stderr}"
    return result.stdout


def make(kinds: Iterable[str]) -> list[str]:
    """Create a namespace of each kind; return their names. Removes those of dead processes."""
    for name in _left_behind():
        with suppress(AssertionError):  # another run removes it at the same time
            remove([name])
    number = next(_numbers)
    names = [f"fp2p{os.getpid()}-{number}-{kind}" for kind in kinds]
    for name in names:
        run("ip", "netns", "add", name)
    return names


def remove(names: Iterable[str]) -> None:
    """Remove namespaces, and kill the processes in them."""
    for name in names:
        for pid in run("ip", "netns", "pids", name).split():
            with suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        run("ip", "netns", "del", name)


def _left_behind() -> Iterator[str]:
    for path in sorted(NAMED.glob("fp2p*")):
        owner = OURS.match(path.name)
        if owner is not None and not psutil.pid_exists(int(owner[1])):
            yield path.name


def leave_the_machines_network() -> None:
    """Move this thread, and all that it starts, into a new network with only a loopback interface.

    Does nothing where that is not allowed.
    """
    is_possible = sys.platform == "linux" and shutil.which("ip")
    if is_possible and ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
        run("ip", "link", "set", "lo", "up")


def in_the_machines_network() -> AbstractContextManager[None]:
    """Move this thread for a moment into the network of the process that has started this one."""
    own, parents = (Path(f"/proc/{pid}/ns/net") for pid in (os.getpid(), os.getppid()))
    has_left = os.access(parents, os.R_OK) and not own.samefile(parents)
    is_parallel = "PYTEST_XDIST_WORKER" in os.environ
    return inside(parents) if has_left and is_parallel else nullcontext()


def move_into(descriptor: int) -> None:
    """Move this thread, and no other, into an opened network namespace."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.setns(descriptor, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")


@contextmanager
def inside(name: str | Path) -> Iterator[None]:
    """Move this thread into a namespace for a moment. Sockets created there stay in it."""
    here = os.open(f"/proc/self/task/{threading.get_native_id()}/ns/net", os.O_RDONLY)
    there = os.open(NAMED / name, os.O_RDONLY)  # a path takes the place of the folder
    try:
        move_into(there)
        try:
            yield
        finally:
            move_into(here)
    finally:
        os.close(there)
        os.close(here)


def new_socket(name: str, kind: socket.SocketKind = socket.SOCK_STREAM) -> socket.socket:
    """Return an IPv4 socket in a namespace."""
    with inside(name):
        return socket.socket(socket.AF_INET, kind)

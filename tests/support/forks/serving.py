"""The server's side: a fork for each client, until stdin ends. It also runs inside Blender.

A client sends its three streams, and `[arguments, folder, variables]` as a literal of Python. It
gets the process id of its fork, and later the exit status. If it leaves, the fork is killed.
"""

from __future__ import annotations

import ast
import atexit
import ctypes
import gc
import os
import select
import signal
import socket
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

if sys.platform == "linux":
    import fcntl

SIOCGSKNS = 0x894C  # asks for the network namespace of a socket
TIMES = "TESTS_FORK_TIMES"
"""A fork's variable with a file, to which the server adds the fork's processor time in seconds."""

Refusal = Callable[[list[str], dict[str, str]], Sequence[str]]


def serve(address: str, instead: Refusal = lambda words, variables: ()) -> list[str] | None:
    """Return the arguments in each fork, and at last None in the server.

    `instead` may name a program for the client to start, if a fork cannot stand in. The client then
    gets its words, each with a zero byte after it.
    """
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    listener.bind(address)
    listener.listen()
    gc.freeze()  # a collection would copy the memory of each fork
    os.write(1, b"ready\n")
    asking: list[socket.socket] = []  # a test may suspend a client before it has asked
    forks: dict[int, tuple[int, socket.socket, str]] = {}  # by a descriptor that shows their end
    while True:
        sockets = [listener, *asking, *(client for _, client, _ in forks.values())]
        ready = select.select([0, *sockets, *forks], [], [])[0]
        for descriptor in [*forks]:
            if {0, descriptor, forks[descriptor][1]}.intersection(ready):
                _end(*forks.pop(descriptor))
                os.close(descriptor)
        if 0 in ready:
            return None
        if listener in ready:
            asking.append(listener.accept()[0])
        elif client := next((one for one in asking if one in ready), None):
            asking.remove(client)
            request, streams, *_ = socket.recv_fds(client, 200_000, 3)
            if (start := _start_for_a_fork(client, request, instead)) is None:
                client.close()
            elif pid := os.fork():
                forks[_pidfd_open(pid)] = pid, client, start[2].get(TIMES, os.devnull)
                _tell(client, b"%d" % pid)
            else:
                _enter_network_of(client)
                for one in sockets:
                    one.close()
                _close(forks)
                return _take_over(streams, *start)
            _close(streams)


def _pidfd_open(pid: int) -> int:
    """Call the kernel itself: conda-forge's Python lacks `os.pidfd_open`."""
    if (descriptor := ctypes.CDLL(None, use_errno=True).syscall(434, pid, 0)) < 0:
        raise OSError(ctypes.get_errno(), "pidfd_open")
    return descriptor


def _enter_network_of(client: socket.socket) -> None:
    """Test processes have networks of their own, if they are root."""
    with suppress(OSError):
        network = fcntl.ioctl(client, SIOCGSKNS)
        ctypes.CDLL(None).setns(network, 0)
        os.close(network)


def _close(descriptors: Iterable[int]) -> None:
    for descriptor in descriptors:
        os.close(descriptor)


def _start_for_a_fork(
    client: socket.socket, request: bytes, instead: Refusal
) -> tuple[list[str], str, dict[str, str]] | None:
    if not request:  # it was ended at once
        return None
    words, folder, variables = ast.literal_eval(request.decode())
    variables = {os.fsdecode(name): os.fsdecode(value) for name, value in variables.items()}
    if program := instead(words, variables):
        _tell(client, os.fsencode("\0".join([*program, ""])))
        return None
    return words, folder, variables


def _tell(client: socket.socket, message: bytes) -> None:
    with suppress(OSError):
        client.send(message, socket.MSG_NOSIGNAL)


def _end(pid: int, client: socket.socket, times: str) -> None:
    """End a fork if it still runs, and tell its client the status."""
    os.kill(pid, signal.SIGKILL)
    _, status, usage = os.wait4(pid, 0)
    with suppress(OSError), Path(times).open("ab") as file:  # its process of pytest may have ended
        file.write(b"%f\n" % (usage.ru_utime + usage.ru_stime))
    with client:
        _tell(client, b"%d" % os.waitstatus_to_exitcode(status))


def _take_over(
    streams: list[int], words: list[str], folder: str, variables: dict[str, str]
) -> list[str]:
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables, PWD=folder)
    time.tzset()
    return words


def serve_python(prepare: Callable[[], object], run: Callable[[str], object]) -> None:
    """Be a `python_server`: call `prepare` once, and in each fork `run` with the module's name."""
    statuses: list[int] = []

    @atexit.register  # the first handler is called last
    def end_at_once() -> None:
        """Spare Python from freeing all modules, which takes longer than most commands."""
        if statuses:
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(statuses[0])

    gc.disable()
    prepare()
    if (words := serve(sys.argv[1])) is None:
        os._exit(0)
    gc.enable()
    sys.argv[:] = words
    # The former object remembers whether the server's stream can seek.
    sys.stderr = open(2, "w", 1, sys.stderr.encoding, sys.stderr.errors, closefd=False)  # noqa: SIM115
    try:
        run(words[0])
    except SystemExit as ended:
        if isinstance(ended.code, int):
            statuses.append(ended.code)
        raise
    statuses.append(0)

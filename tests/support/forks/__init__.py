"""Programs as forks of a server that has started already; only on Linux.

This is what `tests.support.forked_blender`, `tests.support.forked_nodes` and
`tests.support.forked_children` share. A fork has its own process id, streams, folder, network and
environment, and gets signals as usual. It differs from a new process in that it is no child of its
caller, `ps` shows the server's command line, and it ignores Python's own variables.
"""

import atexit
import hashlib
import os
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final

ROOT: Final = Path(__file__).parents[3]
CLIENT: Final = Path(__file__).with_name("client.py")
"""A script that stands for a fork, for callers that start a program by themselves."""
_FOLDER: Final = "TESTS_FORK_SERVERS"

servers: Final[dict[int, subprocess.Popen[bytes]]] = {}
"""These children outlive the test that started them."""


@cache
def prepare_servers() -> tuple[Path, int]:
    """Return the servers' folder, and their stdin. Both last until the run of tests ends.

    The workers of pytest-xdist share the servers of the process that has started them.
    """
    if "PYTEST_XDIST_WORKER" in os.environ:
        atexit.register(_leave_servers)
        folder = Path(os.environ[_FOLDER])
        return folder, _open_for_reading(folder / "stdin")
    folder = Path(tempfile.mkdtemp())
    os.environ[_FOLDER] = str(folder)
    os.mkfifo(folder / "stdin")
    reading, writing = _open_for_reading(folder / "stdin"), os.open(folder / "stdin", os.O_WRONLY)

    @atexit.register
    def end() -> None:
        os.close(writing)
        for server in servers.values():
            server.communicate()
        shutil.rmtree(folder, ignore_errors=True)

    return folder, reading


def _leave_servers() -> None:
    """Forget the servers that this worker has started; the other workers still need them."""
    for server in servers.values():
        server.stdout.close()
        server.returncode = 0


def _open_for_reading(fifo: Path) -> int:
    return os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)  # without waiting for a writer


def lasting_folder() -> Path:
    """Return a new folder, which is removed after all tests."""
    return Path(tempfile.mkdtemp(dir=prepare_servers()[0]))


def start_server(argv: Sequence[str], variables: Mapping[str, str] | None = None) -> str:
    """Start a program that calls `serving.serve` with its last argument; return that address.

    It is started only once. It ends after all tests, and its forks with it.
    """
    import fcntl  # not on Windows

    folder, stdin = prepare_servers()
    address = folder / hashlib.sha256(ascii(argv).encode()).hexdigest()[:12]
    with address.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not address.exists():
            server = subprocess.Popen(
                [*argv, address], env=variables, stdin=stdin,
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            )  # fmt: skip
            servers[server.pid], output = server, b""
            while not output.endswith(b"ready\n"):
                line = server.stdout.readline()
                assert line, output.decode(errors="replace")
                output += line
    return str(address)


@cache
def python_server(module: str) -> str:
    """Return the address of a server that is a module of the tests. It is started once."""
    paths = os.pathsep.join([str(ROOT), str(ROOT / "src")])
    return start_server([sys.executable, "-P", "-m", module], os.environ | {"PYTHONPATH": paths})


class Fork(subprocess.Popen[Any]):
    """A run of `python -m MODULE …` as a fork of the server at `address`."""

    def __init__(self, address: str, argv: Sequence[str], **options: Any) -> None:
        self._address = address
        self._receiving = threading.Lock()
        super().__init__(argv, **options)

    def _execute_child(self, argv: Sequence[str], *more: Any) -> None:
        folder, variables, pipes = more[4], more[5], more[9:15]
        given = pipes[0], pipes[3], pipes[5]
        streams = [number if one == -1 else one for number, one in enumerate(given)]
        variables = os.environ if variables is None else variables
        request = [
            [*map(str, argv[2:])],
            str(Path(folder or ".").absolute()),
            {name: str(value) for name, value in variables.items()},
        ]
        self._server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._server.connect(self._address)
        socket.send_fds(self._server, [ascii(request).encode()], streams)
        self.pid = int(self._server.recv(16))
        self._close_pipe_fds(*pipes)

    def poll(self) -> int | None:
        if self._receiving.acquire(blocking=False):  # otherwise another thread waits
            try:
                self._receive_status(0)
            finally:
                self._receiving.release()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        with self._receiving:
            self._receive_status(None if timeout is None else max(0, timeout))
        if self.returncode is None:
            raise subprocess.TimeoutExpired(self.args, timeout or 0)
        return self.returncode

    def _receive_status(self, within_s: float | None) -> None:
        if self.returncode is None:
            answer = select.poll()
            answer.register(self._server, select.POLLIN)
            if answer.poll(None if within_s is None else 1000 * within_s):
                with self._server:
                    self.returncode = int(self._server.recv(16))

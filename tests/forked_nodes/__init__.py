"""Nodes and commands as forks of a process that has imported the program.

Importing takes most of the time of a start. A fork has its own process id, streams, folder and
environment, and gets signals as usual. It differs from a new process in that it is no child of the
test, `ps` shows the starter's command line, and it ignores Python's own variables.
"""

from __future__ import annotations

import json
import os
import select
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

ROOT: Final = Path(__file__).parents[2]
STARTER: Final = "TESTS_NODE_STARTER"
"""The variable with the address that `starter` yields. Without it, nothing is forked."""
EMBEDDED_SCRIPT: Final = "TESTS_EMBEDDED_SCRIPT"
"""The variable with the script that forks start in place of the embedded Blender."""
MODULES: Final = ("flamenco_p2p.cli", "tests.bench.serve")


@contextmanager
def starter() -> Iterator[str]:
    """Run the process that forks; yield its address. Its forks end with it."""
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(ROOT), str(ROOT / "src")])}
    with tempfile.TemporaryDirectory() as folder:
        address = str(Path(folder, "socket"))
        argv, pipe = [sys.executable, "-P", "-m", f"{__name__}.starter", address], subprocess.PIPE
        with subprocess.Popen(argv, env=environment, stdin=pipe, stdout=pipe) as process:
            assert process.stdout is not None
            assert process.stdout.readline() == b"ready\n"
            yield address


def start_process(argv: Sequence[str], **options: Any) -> subprocess.Popen[Any]:
    """Do what `Popen` does; with a fork, if there is a starter that knows the program."""
    is_known = any([*argv[:3]] == [sys.executable, "-m", module] for module in MODULES)
    return (_Fork if is_known and STARTER in os.environ else subprocess.Popen)(argv, **options)


class _Fork(subprocess.Popen[Any]):
    """The starter sends the process id, and later the exit status."""

    def _execute_child(self, argv: Sequence[str], *more: Any) -> None:
        folder, variables, pipes = more[4], more[5], more[9:15]
        given = pipes[0], pipes[3], pipes[5]
        streams = [number if one == -1 else one for number, one in enumerate(given)]
        variables = os.environ if variables is None else variables
        request = [argv[2:], Path(folder or ".").absolute(), dict(variables)]
        self._receiving = threading.Lock()
        self._starter = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._starter.connect(os.environ[STARTER])
        socket.send_fds(self._starter, [json.dumps(request, default=str).encode()], streams)
        self.pid = int(self._starter.recv(16))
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
            answer.register(self._starter, select.POLLIN)
            if answer.poll(None if within_s is None else 1000 * within_s):
                with self._starter:
                    self.returncode = int(self._starter.recv(16))

"""Nodes and commands that `node_starter` has started, which saves most of the time of a start."""

from __future__ import annotations

import atexit
import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import IO, Any

from tests.network.lab.namespaces import ROOT

_one_request = threading.Lock()


@cache
def node_starter() -> subprocess.Popen[str]:
    """Return the starter of this process. It ends with this process, and its nodes with it."""
    starter = subprocess.Popen(
        [sys.executable, "-m", "tests.network.lab.node_starter"],
        cwd=ROOT, env=os.environ | {"PYTHONPATH": str(ROOT / "src")},
        text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
    )  # fmt: skip
    atexit.register(starter.communicate)
    return starter


def _ask(request: object) -> Any:
    starter = node_starter()
    with _one_request:
        starter.stdin.write(json.dumps(request) + "\n")
        starter.stdin.flush()
        return json.loads(starter.stdout.readline())


class Forked:
    """A run of `flamenco-p2p`, with the methods of `Popen` that machines use."""

    clock: Any = time

    def __init__(
        self, where: Sequence[str], words: Sequence[str], environ: Mapping[str, str],
        folder: Path, output: IO[bytes], clock_file: str = "",
    ) -> None:  # fmt: skip
        """`where`: the arguments of `enter`. `clock_file`: of a `LapsedClock`."""
        self._status: int | None = None
        self.pid: int = _ask(
            {
                "where": where, "words": words, "environ": environ, "folder": str(folder),
                "output": f"/proc/{os.getpid()}/fd/{output.fileno()}", "clock": clock_file,
            }
        )  # fmt: skip

    def poll(self) -> int | None:
        """Return the exit status; None while it runs."""
        if self._status is None:
            self._status = _ask(self.pid)
        return self._status

    def send_signal(self, number: int) -> None:
        """Send a signal, unless it has ended."""
        if self.poll() is None:
            os.kill(self.pid, number)

    def kill(self) -> None:
        """Send SIGKILL."""
        self.send_signal(signal.SIGKILL)

    def wait(self, timeout: float = 60.0) -> int:
        """Return the exit status, once it has ended."""
        until_s = self.clock.monotonic() + timeout
        while (status := self.poll()) is None:
            assert self.clock.monotonic() < until_s, f"process {self.pid} does not end"
            self.clock.sleep(0.05)
        return status

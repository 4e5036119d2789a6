"""Nodes and commands on a machine, as forks (`support.forked_nodes`). A fork runs this module."""

import json
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import IO, Any

from flamenco_p2p import cli
from tests.integration.network.lab.enter import enter
from tests.integration.network.lab.lapsed_clock import LapsedClock
from tests.support.forked_children import COMPILER, fork_children
from tests.support.forked_nodes import node_starter
from tests.support.forks import Fork


class Forked(Fork):
    """A run of `flamenco-p2p`."""

    clock: Any = time

    def __init__(
        self, where: Sequence[str], words: Sequence[str], environ: Mapping[str, str],
        folder: Path, output: IO[bytes], clock_file: str = "",
    ) -> None:  # fmt: skip
        """`where`: the arguments of `enter`. `clock_file`: of a `LapsedClock`."""
        super().__init__(
            node_starter(), [sys.executable, "-m", __name__, json.dumps(where), clock_file, *words],
            env=environ, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
        )  # fmt: skip

    def wait(self, timeout: float = 60.0) -> int:
        """Return the exit status, once it has ended."""
        until_s = self.clock.monotonic() + timeout
        while (status := self.poll()) is None:
            assert self.clock.monotonic() < until_s, f"process {self.pid} does not end"
            self.clock.sleep(0.05)
        return status


def main() -> None:
    """Enter the machine, and run the program."""
    where, clock_file = sys.argv[1:3]
    del sys.argv[1:3]
    enter(*json.loads(where))
    # A forked scan would see the disks of other machines. A time lapse waits only for descendants.
    fork_children(() if clock_file else (COMPILER,))
    if clock_file:
        LapsedClock(Path(clock_file)).install()
    cli.main(prog_name="flamenco-p2p")


if __name__ == "__main__":
    main()

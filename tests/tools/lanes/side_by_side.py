"""Runs several lanes at a time, so that one has the processor while another one waits.

Each lane has phases that leave cores idle: its downloads, tests that wait, and its last tests.
"""

import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from tempfile import TemporaryFile
from typing import NamedTuple

from tests.tools.lanes import costs
from tests.tools.lanes.running import ROOT, in_parallel

AT_ONCE = 2 if sys.platform == "linux" else 1  # only Linux gives each a network of its own
PROCESSES = 3
"""Of each lane. More would waste time, as each running node needs some even while it waits."""
REPEATED = 4000  # characters


class Ended(NamedTuple):
    lane: str
    failed: bool
    elapsed_s: float
    end_of_failure: str = ""
    """The last lines of a lane that has failed, to repeat at the end of a long log."""


def run(lanes: Sequence[str], options: Sequence[str]) -> list[Ended]:
    """Begin the lanes in this order, and show each when it ends."""
    executor, ended = ThreadPoolExecutor(AT_ONCE), []
    try:
        for future in as_completed([executor.submit(_run_lane, one, options) for one in lanes]):
            lane, output = future.result()
            ended.append(lane)
            sys.stdout.buffer.write(output)
            sys.stdout.flush()
    finally:
        executor.shutdown(cancel_futures=True)  # after Ctrl+C, no further lane begins
    return ended


def _run_lane(lane: str, options: Sequence[str]) -> tuple[Ended, bytes]:
    began_s = time.monotonic()
    command = [sys.executable, "-m", "tests", lane, *in_parallel(PROCESSES), *options]
    with TemporaryFile() as output:  # a program that is left behind would keep a pipe open
        status = subprocess.call(command, cwd=ROOT, stdout=output, stderr=subprocess.STDOUT)
        output.seek(0)
        written = output.read()
    end = (
        f"{lane} ended with status {status}:\n{_without_costs(written)[-REPEATED:]}"
        if status
        else ""
    )
    return Ended(lane, bool(status), time.monotonic() - began_s, end), written


def _without_costs(output: bytes) -> str:
    return output.decode(errors="replace").partition(costs.FILES_HEADING)[0]

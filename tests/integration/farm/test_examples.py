"""The example scripts work."""

import json
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm

EXAMPLES = Path(__file__).parents[3] / "examples"
LIMIT_S = 60.0


def until(program: subprocess.Popen[str], matches: Callable[[str], bool]) -> str:
    """Return the first printed line that matches; fail if there is none."""
    assert program.stdout is not None
    timer = threading.Timer(LIMIT_S, program.kill)
    timer.start()
    try:
        for line in program.stdout:
            if matches(line):
                return line
    finally:
        timer.cancel()
        timer.join()
    raise AssertionError("the line was not printed")


def test_watching_events_continues_after_a_restart_of_the_node(tmp_path: Path) -> None:
    with NodeInAThread(tmp_path) as node:
        port = int(node.url.rpartition(":")[2])
        program = subprocess.Popen(
            [sys.executable, str(EXAMPLES / "watch_events.py"), node.url, "/jobs"],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
        )  # fmt: skip
        until(program, lambda line: line == "0 jobs\n")
        farm = Farm(node.url)
        job = farm.submit(name="first")["id"]
        line = until(program, lambda line: line.startswith("jobs "))
        assert json.loads(line.removeprefix("jobs "))["id"] == job
        farm.jobs.clear()
        farm.close()
    try:
        with NodeInAThread(tmp_path, port=port) as node:
            until(program, lambda line: line == "first is queued\n")
            farm = Farm(node.url)
            second = farm.submit(name="second")["id"]
            until(program, lambda line: second in line)
            farm.close()
    finally:
        program.kill()
        program.communicate()

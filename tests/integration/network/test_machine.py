"""Each simulated machine has its own name, address, machine id and node."""

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.integration.network.lab.machine import ENTER, NoAnswer
from tests.integration.network.lab.namespaces import NAMED
from tests.integration.network.lab.studio import Studio

WHO = """
import os, pathlib, socket
ids = pathlib.Path("/etc/machine-id")
print(socket.gethostname(), ids.read_text().strip() if ids.is_file() else "1" * 32, os.getppid())
print(*sorted(path.name for path in pathlib.Path("/sys/class/net").iterdir()))
"""


def test_a_program_sees_only_the_name_id_and_network_of_its_machine(
    make_studio: Callable[..., Studio],
) -> None:
    lan = make_studio(1).lan
    there = [str(NAMED / lan.namespaces[0]), "anna", "1" * 32, ""]
    enter = [sys.executable, "-S", str(ENTER), *there]
    said = subprocess.check_output([*enter, sys.executable, "-c", WHO], text=True)
    name, machine_id, parent, *interfaces = said.split()
    assert (name, machine_id) == ("anna", "1" * 32)
    assert int(parent) == _own_pid(), "signals would go to something between us and the program"
    assert interfaces == ["eth0", "lo"]


def _own_pid() -> int:
    return int(Path("/proc/self").readlink().name)


def test_a_node_answers_until_it_is_paused_killed_or_stopped(
    make_studio: Callable[..., Studio],
) -> None:
    studio = make_studio(2)
    anna = studio.machines[0]

    def answers() -> bool:
        return "name" in anna.get("/api/v3/version")

    for end in (anna.kill, anna.stop):
        anna.start()
        studio.wait(answers, "anna answers")
        anna.pause()
        with pytest.raises(NoAnswer):
            anna.ask("GET", "/api/v3/version", within_s=0.3)
        anna.resume()
        studio.wait(answers, "anna answers again")
        end()
        with pytest.raises(NoAnswer):
            answers()
    assert "The node has stopped." in anna.log_tail()


def test_a_failed_wait_shows_the_state_of_every_machine(make_studio: Callable[..., Studio]) -> None:
    studio = make_studio(1)
    with pytest.raises(AssertionError, match=r"not within 0 s: the moon is ours\n--- anna .* off"):
        studio.wait(lambda: False, "the moon is ours", 0)

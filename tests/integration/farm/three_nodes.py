"""A farm of three nodes as separate processes, whose manager can be killed."""

import json
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from flamenco_p2p.common.machine.node_search import read_address
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.terminal import LIMIT_S, command, environment
from tests.support.forked_nodes import start_process

NAMES = ("anna", "ben", "cleo")


class ThreeNodes:
    """Anna's node is the first manager."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, name: str, *options: str) -> None:
        (self.folder / name / "address").unlink(missing_ok=True)
        usual = ("--host", "127.0.0.1", "--port", "0", "--no-discovery", "--name", name)
        self.processes[name] = start_process(
            command(*usual, *options), env=environment(self.folder / name),
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        )  # fmt: skip

    def url(self, name: str) -> str:
        eventually(lambda: read_address(self.folder / name), LIMIT_S)
        return read_address(self.folder / name) or ""

    def cluster(self, name: str) -> Any:
        with urllib.request.urlopen(f"{self.url(name)}/api/p2p/v1/cluster") as answer:  # noqa: S310
            return json.load(answer)

    def manager(self) -> str:
        return str(self.cluster(next(iter(self.processes)))["manager"]["name"])

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()


@contextmanager
def three_nodes(folder: Path, *, rendering: tuple[str, ...] = ()) -> Iterator[ThreeNodes]:
    """Yield the farm once all three vote. `rendering`: the nodes with a worker."""
    farm = ThreeNodes(folder)
    try:
        for name in NAMES:
            join = () if name == "anna" else ("--join", farm.url("anna").removeprefix("http://"))
            farm.start(name, *join, *(() if name in rendering else ("--no-worker",)))

        def all_vote(name: str) -> bool:
            roles = sorted(node["role"] for node in farm.cluster(name)["nodes"])
            return roles == ["leader", "voter", "voter"]

        eventually(lambda: all(map(all_vote, NAMES)), LIMIT_S)
        yield farm
    finally:
        for process in farm.processes.values():
            process.terminate()
        for process in farm.processes.values():
            process.wait(LIMIT_S)

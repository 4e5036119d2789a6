"""Fixtures of the container tests. They need root, and build the image once."""

import platform
import shutil
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from downloads import conda_forge
from tests.integration.container.podman import Podman
from tests.integration.container.server import IMAGE, Server
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.namespaces import can_make_networks, in_the_machines_network
from tests.integration.network.lab.studio import Studio
from tests.tools.lanes.table import PACKAGES


@pytest.fixture(scope="module")
def podman() -> Iterator[Podman]:
    """Yield a podman that has the image."""
    if not can_make_networks() or platform.machine() != "x86_64":
        pytest.skip("Containers are tested only as root, on Linux with an Intel or AMD processor")
    if missing := [one for one in PACKAGES["container"] if shutil.which(one) is None]:
        pytest.skip(f"{missing[0]} is not installed; `python -m tests container` installs it")
    with TemporaryDirectory() as folder:  # podman refuses paths as long as those of pytest
        podman = Podman(Path(folder))
        with in_the_machines_network():
            podman.build_example(IMAGE)
        yield podman


@pytest.fixture(scope="module")
def compose(podman: Podman) -> Path:
    """Return the program that `docker compose` starts."""
    with in_the_machines_network():
        conda_forge.install(["docker-compose"], podman.folder / "compose")
    return podman.folder / "compose" / "bin" / "docker-compose"


@pytest.fixture
def studio(tmp_path: Path, podman: Podman) -> Iterator[Studio]:
    with Studio(tmp_path, 2, slowest_poll_s=0.5) as studio:
        yield studio


@pytest.fixture
def anna(studio: Studio) -> Machine:
    """Return a machine with an ordinary node, which has a farm and does not render."""
    studio.start(studio.machines[:1])
    return studio.machines[0]


@pytest.fixture
def server(studio: Studio, podman: Podman, compose: Path) -> Iterator[Server]:
    server = Server(studio, podman, compose)
    with server.running():
        yield server

"""The tests of a file share a new Windows. The lane prepares it, and the wheel."""

import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.windows.farms.machines import Machine, Shot, on_linux
from tests.integration.windows.wine import LIMIT_S, Windows, new_windows
from tests.support.leftovers import leaving_nothing_behind


@pytest.fixture(scope="module", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    with leaving_nothing_behind():
        yield


@pytest.fixture(scope="session")
def wheel() -> Path:
    return Path(os.environ["TESTS_WHEEL"])


@pytest.fixture(scope="session")
def shot(tmp_path_factory: pytest.TempPathFactory) -> Shot:
    return Shot(tmp_path_factory.mktemp("shot"))


@pytest.fixture(scope="module")
def windows(nothing_left_behind, tmp_path_factory) -> Iterator[Windows]:
    folder = tmp_path_factory.mktemp("wine") / "windows"
    with new_windows(folder, lists_drives=False) as windows:
        yield windows


@pytest.fixture
def linux_program() -> list[object]:
    return [sys.executable, "-m", "flamenco_p2p.cli"]


@pytest.fixture
def linux(tmp_path: Path, linux_program: list[object]) -> Iterator[Machine]:
    machine = on_linux(tmp_path, linux_program)
    yield machine
    if machine.node is not None:
        machine.node.terminate()
        machine.node.wait(LIMIT_S)
    assert "Traceback" not in machine.log()

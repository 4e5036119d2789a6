"""A node that all tests of a module share."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import DATA_DIR, own_node
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.support.forked_farm import forking_farms
from tests.support.leftovers import leaving_nothing_behind


@pytest.fixture(scope="module", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Check once per module, since its tests share a node."""
    with leaving_nothing_behind():
        yield


@pytest.fixture
def forked_farm() -> Iterator[None]:
    """Let nodes and Blenders start at once."""
    with forking_farms():
        yield


@pytest.fixture(scope="module")
def node(nothing_left_behind: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of this machine's node."""
    folder = tmp_path_factory.mktemp("node")
    with pytest.MonkeyPatch.context() as patch, NodeInAThread(folder, name="anna") as running:
        patch.setitem(os.environ, DATA_DIR, str(folder))
        yield running.url


@pytest.fixture
def farm(node: str) -> Iterator[Farm]:
    """A client for the same farm that does not use the add-on."""
    farm = Farm(node)
    yield farm
    farm.close()


@pytest.fixture
def client(node: str) -> FarmClient:
    """The add-on's client for the node."""
    found = own_node()
    assert found is not None
    return FarmClient(found)


@pytest.fixture
def scene(tmp_path: Path) -> Path:
    """A copy of the example scene."""
    from tests.integration.farm.terminal import ORRERY

    copy = tmp_path / "shot 010.blend"
    copy.write_bytes(ORRERY.read_bytes())
    return copy

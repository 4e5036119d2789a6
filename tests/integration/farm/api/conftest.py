"""The farm under test: one that all tests share, or a node of the test's own.

With `FLAMENCO_TEST_URL`, the shared farm is the one at that address, whichever of its nodes that
is. Nobody else should use it meanwhile, and tests that need their own node are skipped.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.support.leftovers import leaving_nothing_behind
from tests.unit.cluster.replicas import create_databases_if_empty

EXTERNAL_URL = os.environ.get("FLAMENCO_TEST_URL", "")
HERE = Path(__file__).parent


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Skip tests that need their own node or folder, or patch the node."""
    if not EXTERNAL_URL:
        return
    only_here = {"tmp_path", "monkeypatch"}
    needing = [item for item in items if only_here & {*getattr(item, "fixturenames", ())}]
    skipped = [item for item in needing if HERE in item.path.parents]
    config.hook.pytest_deselected(items=skipped)
    items[:] = [item for item in items if item not in skipped]


@pytest.fixture(scope="package", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Check once for all tests: the threads of the shared node start when they are first needed."""
    with leaving_nothing_behind():
        yield


@pytest.fixture(scope="package")
def farm_url(nothing_left_behind: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of the shared farm."""
    if EXTERNAL_URL:
        yield EXTERNAL_URL.rstrip("/")
        return
    with NodeInAThread(tmp_path_factory.mktemp("shared-farm")) as node:
        yield node.url


@pytest.fixture
def farm(farm_url: str) -> Iterator[Farm]:
    """The shared farm; the test's jobs and workers are removed afterwards."""
    farm = Farm(farm_url)
    yield farm
    farm.close()


@pytest.fixture
def node(nothing_left_behind: None, tmp_path: Path) -> Iterator[NodeInAThread]:
    """The test's own node, alone in its farm."""
    create_databases_if_empty(tmp_path / "node")
    with NodeInAThread(tmp_path / "node") as node:
        yield node


@pytest.fixture
def own_farm(node: NodeInAThread) -> Iterator[Farm]:
    """The farm of the test's own node."""
    farm = Farm(node.url)
    yield farm
    farm.close()

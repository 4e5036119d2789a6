"""Fixtures of the network tests, and whether they can run here.

Without root, `pytest tests/integration/network` restarts itself in namespaces where it is root.
"""

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.integration.network.lab.namespaces import can_make_networks, privileged
from tests.integration.network.lab.studio import Studio

HERE = Path(__file__).parent
LIMIT_S = 900
SLOWEST_POLL_S = 0.5  # answers take processor time


def pytest_cmdline_main(config: pytest.Config) -> int | None:
    """Restart as root of a user namespace, if only network tests are selected."""
    selected = [Path(argument.partition("::")[0]).resolve() for argument in config.args]
    if not all(path == HERE or HERE in path.parents for path in selected):
        return None
    command = privileged(sys.executable, "-m", "pytest", *config.invocation_params.args)
    if command is None:
        return None
    capture: Any = config.pluginmanager.getplugin("capturemanager")
    capture.suspend(in_=True)
    return subprocess.run(command, cwd=config.invocation_params.dir, check=False).returncode


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Give these tests a long time limit; skip them where no network can be created."""
    ours = [item for item in items if item.nodeid.startswith("tests/integration/network/")]
    for item in ours:
        item.add_marker(pytest.mark.timeout(LIMIT_S))
        if not can_make_networks():
            item.add_marker(pytest.mark.skip(reason="Network namespaces cannot be created here"))


@pytest.fixture
def make_studio(tmp_path: Path) -> Iterator[Callable[..., Studio]]:
    """Return a factory of studios, which are removed after the test."""
    with ExitStack() as stack:
        yield lambda size, **options: stack.enter_context(
            Studio(tmp_path, size, slowest_poll_s=SLOWEST_POLL_S, **options)
        )

"""A plugin that notes each test's processor time in the JUnit report.

Children and forks count for the test in which they end, so only the sum of a file is reliable.
Programs that nobody waits for are missing: orphans, those of Wine, and containers.
"""

import os
from collections.abc import Generator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.support.forks.serving import TIMES
from tests.tools.lanes.results import PROCESSOR_TIME

_FORK_TIMES = pytest.StashKey[Path]()
_BEFORE_S = pytest.StashKey[float]()


def pytest_configure(config: pytest.Config) -> None:
    folder = TemporaryDirectory()
    config.add_cleanup(folder.cleanup)
    file = config.stash[_FORK_TIMES] = Path(folder.name, "fork times")
    file.touch()
    os.environ[TIMES] = str(file)


def pytest_runtest_protocol(item: pytest.Item) -> None:
    item.stash[_BEFORE_S] = _used_s(item.config)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    try:
        return (yield)
    finally:
        used_s = _used_s(item.config) - item.stash[_BEFORE_S]
        item.user_properties.append((PROCESSOR_TIME, f"{used_s:.2f}"))


def _used_s(config: pytest.Config) -> float:
    own = os.times()
    forks = map(float, config.stash[_FORK_TIMES].read_bytes().split())
    return own.user + own.system + own.children_user + own.children_system + sum(forks)

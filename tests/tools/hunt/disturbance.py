"""A plugin of pytest that shuffles the tests, and makes the threads of their process irregular."""

import os
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

SEED = "TESTS_HUNT_SEED"
SWITCH_INTERVALS_S = (0.00005, 0.005, 0.02)
LATE_SHARE, MAX_LATE_S = 0.05, 0.01  # of the calls in other threads

_sleep = time.sleep  # tests may replace it


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Shuffle the files, and the functions of each. Parameters stay together for speed."""

    def place(item: pytest.Item) -> tuple[float, float]:
        function = item.nodeid.partition("[")[0]
        in_file = 0 if item.get_closest_marker("in_order") else _chance(function).random()
        return _chance(function.partition("::")[0]).random(), in_file

    items.sort(key=place)


@pytest.fixture(autouse=True)
def _irregular_threads(request: pytest.FixtureRequest) -> Iterator[None]:
    """Let threads switch at another rate, and let some calls in them begin or end late."""
    chance, submit = _chance(request.node.nodeid), ThreadPoolExecutor.submit

    def submit_late(executor: ThreadPoolExecutor, work: Callable, /, *args, **named):
        before_s, after_s = (chance.uniform(0, MAX_LATE_S) for _ in range(2))
        if chance.random() > LATE_SHARE:
            return submit(executor, work, *args, **named)

        def late() -> object:
            _sleep(before_s)
            try:
                return work(*args, **named)
            finally:
                _sleep(after_s)

        return submit(executor, late)

    usual_s = sys.getswitchinterval()
    sys.setswitchinterval(chance.choice(SWITCH_INTERVALS_S))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ThreadPoolExecutor, "submit", submit_late)
        yield
    sys.setswitchinterval(usual_s)


def _chance(name: str) -> Random:
    return Random(f"{os.environ[SEED]} {name}")

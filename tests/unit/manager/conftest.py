"""A farm for each test, and a way to let time pass."""

from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from flamenco_p2p import clock
from tests.unit.manager.small_farm import SmallFarm, small_farm


@pytest.fixture
async def farm(tmp_path: Path) -> AsyncIterator[SmallFarm]:
    """A manager without jobs and workers."""
    async with small_farm(tmp_path) as farm:
        yield farm


@pytest.fixture(params=[2, 7, 1000])
def window(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> int:
    """How many tasks the scheduler reads at a time: fewer than there are, or more."""
    monkeypatch.setattr("flamenco_p2p.manager.work.task_window.WINDOW", request.param)
    return int(request.param)


@pytest.fixture
def wait(monkeypatch: pytest.MonkeyPatch) -> Callable[[int], None]:
    """Lets seconds pass."""

    def wait(seconds: int) -> None:
        now_ms, steady_s = clock.now_ms, clock.steady_s
        monkeypatch.setattr(clock, "now_ms", lambda: now_ms() + 1000 * seconds)
        monkeypatch.setattr(clock, "steady_s", lambda: steady_s() + seconds)

    return wait

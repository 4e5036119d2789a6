"""The cache for responses that many clients request."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.api.streaming import ResponseCache


class Source:
    """Counts its calls, and returns the count once it may."""

    def __init__(self) -> None:
        self.calls = 0
        self.may_return = asyncio.Event()

    async def compute(self) -> int:
        self.calls += 1
        await self.may_return.wait()
        return self.calls


async def test_simultaneous_requests_share_one_computation() -> None:
    source, shared = Source(), ResponseCache[int]()
    async with asyncio.TaskGroup() as group:
        given_up, *others = [
            group.create_task(shared.get_or_compute("all", source.compute, 60)) for _ in range(4)
        ]
        await asyncio.sleep(0)
        given_up.cancel()  # the first client disconnects; the others still get the value
        source.may_return.set()
    assert len({other.result() for other in others}) == 1
    assert await shared.get_or_compute("another thing", source.compute, 60) == source.calls


async def test_a_slow_computation_does_not_block_other_keys() -> None:
    silent, other, shared = Source(), Source(), ResponseCache[int]()
    other.may_return.set()
    async with asyncio.TaskGroup() as group:
        waits = group.create_task(shared.get_or_compute("machines", silent.compute, 60))
        await asyncio.sleep(0)
        assert await shared.get_or_compute("timeline", other.compute, 60) == 1
        assert not waits.done()
        silent.may_return.set()


async def test_an_expired_value_is_computed_again(monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = 100.0
    monkeypatch.setattr(clock, "steady_s", lambda: now_s)
    source, shared = Source(), ResponseCache[int]()
    source.may_return.set()
    assert [await shared.get_or_compute("all", source.compute, 5) for _ in range(2)] == [1, 1]
    now_s += 5
    assert await shared.get_or_compute("all", source.compute, 5) == 2

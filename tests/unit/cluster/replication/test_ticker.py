"""Ticks come when they are planned, and late ones are measured."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.cluster.replication.replica import RARE_DELAYS, Ticker


async def test_a_tick_comes_when_it_is_planned_and_an_earlier_plan_wins() -> None:
    ticks: list[float] = []

    def tick() -> None:
        ticks.append(clock.steady_s())
        ticker.plan(clock.steady_s() + 60)
        if len(ticks) == 2:
            ticker.stop()

    ticker = Ticker(tick)
    running = asyncio.ensure_future(ticker.run())
    await asyncio.sleep(0)
    due_s = clock.steady_s() + 0.05
    ticker.plan(due_s)
    await running
    assert len(ticks) == 2
    assert ticks[1] >= due_s - 0.001


@pytest.mark.parametrize(("stalls", "is_slow"), [(RARE_DELAYS, False), (RARE_DELAYS + 1, True)])
async def test_a_few_stalls_are_no_slow_event_loop(stalls: int, is_slow: bool) -> None:
    ticks = 0

    def tick() -> None:
        nonlocal ticks
        ticks += 1
        if ticks > 10:
            ticker.stop()
        ticker.plan(clock.steady_s() + 0.001)
        until_s = clock.steady_s() + (0.1 if ticks <= stalls else 0.0)
        while clock.steady_s() < until_s:
            pass

    ticker = Ticker(tick)
    await ticker.run()
    assert (ticker.event_loop_delay_s > 0.05) is is_slow

"""Waking requests that wait."""

import pytest

from flamenco_p2p.common.errors import NotManager
from flamenco_p2p.manager.live_state import Waiter, WakeUps
from tests.unit.manager.small_farm import all_at_once

LONG_S = 30.0


async def test_a_wake_up_between_subscribing_and_waiting_is_not_missed() -> None:
    wake_ups = WakeUps()
    with wake_ups.subscribe(("work", "anna")) as waiter:
        wake_ups.wake("anna")
        assert await waiter.wait(LONG_S)
        assert not await waiter.wait(0.001)


async def test_other_names_wake_nobody() -> None:
    wake_ups = WakeUps()
    with wake_ups.subscribe(("work",)) as waiter:
        wake_ups.wake("anna")
        assert not await waiter.wait(0.001)


async def test_one_wake_up_reaches_all_who_wait_for_the_name() -> None:
    wake_ups = WakeUps()
    with wake_ups.subscribe(("work",)) as first, wake_ups.subscribe(("work", "anna")) as second:
        wake_ups.wake("work")
        assert await all_at_once(first.wait(LONG_S), second.wait(LONG_S)) == [True, True]


async def test_nobody_waits_any_more_when_the_node_stops() -> None:
    wake_ups = WakeUps()
    with wake_ups.subscribe(("work",)) as waiter:
        wake_ups.shut_down()
        assert not await waiter.wait(LONG_S)
    with wake_ups.subscribe(("later",)) as late:
        assert not await late.wait(LONG_S)


async def test_everybody_is_sent_to_the_next_manager() -> None:
    wake_ups = WakeUps()

    async def is_sent_away(waiter: Waiter) -> None:
        with pytest.raises(NotManager):
            await waiter.wait(LONG_S)

    async def dismiss() -> None:
        wake_ups.suspend()

    with wake_ups.subscribe(("work",)) as waiter:
        await all_at_once(is_sent_away(waiter), dismiss())
        await is_sent_away(waiter)
        wake_ups.resume()
        assert not await waiter.wait(0.001)

"""Times, stamps and random ids."""

import asyncio
import time
import uuid
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import format_id


def test_stamps_grow_even_if_the_wall_clock_goes_back(monkeypatch: pytest.MonkeyPatch) -> None:
    stamps = clock.HybridClock()
    times = iter([1000, 1000, 400, 400, 1001])
    monkeypatch.setattr(clock, "now_ms", lambda: next(times))
    made = [stamps.stamp() for _ in range(5)]
    assert made == sorted(set(made))
    assert [stamp >> 16 for stamp in made] == [1000, 1000, 1000, 1000, 1001]


def test_stamps_continue_after_a_restart() -> None:
    later = (clock.now_ms() + 1_000_000) << 16
    stamps = clock.HybridClock(later)
    assert stamps.stamp() == later + 1
    stamps.observe(later + 50)
    stamps.observe(later)
    assert stamps.stamp() == later + 51


def test_more_stamps_than_fit_into_a_millisecond_are_still_unique() -> None:
    stamps = clock.HybridClock()
    made = [stamps.stamp() for _ in range(70_000)]
    assert len({*made}) == 70_000
    assert made == sorted(made)


@pytest.mark.posix
@pytest.mark.parametrize("name", ["Europe/Amsterdam", "Asia/Kathmandu", "UTC"])
def test_the_local_time_zone_is_that_of_this_machine(
    monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setenv("TZ", name)
    time.tzset()
    try:
        zone = ZoneInfo(name)
        at = datetime(2026, 3, 28, tzinfo=UTC)
        while at < datetime(2026, 10, 26, tzinfo=UTC):
            here, there = at.astimezone(clock.LOCAL_ZONE), at.astimezone(zone)
            assert (here.replace(tzinfo=None), here.fold) == (
                there.replace(tzinfo=None),
                there.fold,
            )
            assert here.utcoffset() == there.utcoffset()
            assert here.astimezone(UTC) == at
            at += timedelta(minutes=30)
    finally:
        monkeypatch.undo()
        time.tzset()


def test_times_are_aware() -> None:
    assert clock.utc_datetime(1_700_000_000_123) == datetime(2023, 11, 14, 22, 13, 20, 123_000, UTC)
    assert clock.local_now().tzinfo is not None


@pytest.mark.parametrize("mint", [clock.fresh_job_id, clock.fresh_attempt_id])
def test_new_ids_are_unique_and_contain_their_time(mint: type[bytes]) -> None:
    before = clock.now_ms()
    ids = [mint() for _ in range(100)]
    assert len({*ids}) == 100
    for each in ids:
        assert uuid.UUID(format_id(each)).version == 7
        assert before <= int.from_bytes(each[:6], "big") <= clock.now_ms()


def test_steady_time_is_the_monotonic_clock_in_seconds() -> None:
    assert time.monotonic() <= clock.steady_s() <= time.monotonic()


def test_request_ids_are_unique() -> None:
    assert clock.fresh_request_id() != clock.fresh_request_id()


def test_a_running_machine_has_no_time_asleep() -> None:
    before = clock.suspended_s()
    assert abs(clock.suspended_s() - before) < 0.5


def test_periodic_tasks_wake_together(monkeypatch: pytest.MonkeyPatch) -> None:
    ends = set()
    for now_s in (1000.0, 1000.2, 1000.9):
        monkeypatch.setattr(clock, "steady_s", lambda now_s=now_s: now_s)
        ends.add(clock.aligned_end_s(1.0))
    assert ends == {1001.0}


async def test_an_aligned_wait_ends_with_the_event_or_the_interval() -> None:
    event = asyncio.Event()
    assert not await clock.aligned_wait(event, 0.01)
    event.set()
    assert await clock.aligned_wait(event, 60.0)


@pytest.mark.parametrize(("within_s", "end_s"), [(10.0, 1010.0), (0.5, 1001.25), (0.125, 1000.875)])
def test_a_long_pause_ends_with_the_periodic_tasks_and_a_short_one_is_kept(
    monkeypatch: pytest.MonkeyPatch, within_s: float, end_s: float
) -> None:
    monkeypatch.setattr(clock, "steady_s", lambda: 1000.75)
    assert clock.aligned_within_s(within_s) == end_s

"""Handling of sleep, wake-up and shutdown of the machine."""

import asyncio
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import psutil
import pytest

from flamenco_p2p import clock
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.system import power as power_events
from flamenco_p2p.system.background import background
from flamenco_p2p.system.hardware import machine_facts
from flamenco_p2p.system.power import parse_warning, watch_power

TIMEOUT_S = 60.0
SLEEP = "/org/freedesktop/login1: org.freedesktop.login1.Manager.PrepareForSleep (true,)"
AWAKE = "/org/freedesktop/login1: org.freedesktop.login1.Manager.PrepareForSleep (false,)"
SHUTDOWN = "/org/freedesktop/login1: org.freedesktop.login1.Manager.PrepareForShutdown (true,)"


class EventLog:
    """Records the events in order."""

    def __init__(self) -> None:
        self.recorded: list[str] = []
        self._more = asyncio.Event()

    async def sleep(self) -> None:
        self._record("sleep")

    async def wake(self, slept_s: float) -> None:
        self._record(f"woke after {slept_s:.0f} s")

    async def shutdown(self) -> None:
        self._record("shutdown")

    def _record(self, event: str) -> None:
        self.recorded.append(event)
        self._more.set()

    async def wait_for(self, *expected: str) -> None:
        async with asyncio.timeout(TIMEOUT_S):
            while self.recorded[: len(expected)] != [*expected]:
                self._more.clear()
                await self._more.wait()


def fake_monitor(*lines: str) -> list[str]:
    """Return a command that prints lines and then runs until it is killed."""
    script = "import sys, time; print(*sys.argv[1:], sep='\\n', flush=True); time.sleep(1000)"
    return [sys.executable, "-c", script, *lines]


@asynccontextmanager
async def running(warning_command: Sequence[str], events: EventLog) -> AsyncIterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(power_events, "_warning_command", lambda: warning_command)
        async with background(watch_power(events.sleep, events.wake, events.shutdown)):
            yield


async def test_sleep_is_reported_before_the_machine_sleeps() -> None:
    events = EventLog()
    async with running(fake_monitor("Monitoring signals", AWAKE, SLEEP), events):
        await events.wait_for("sleep")


async def test_shutdown_is_delayed_until_the_callback_returns() -> None:
    before, child_processes = await asyncio.to_thread(_children), set[int]()

    async def on_shutdown() -> None:
        child_processes.update(await asyncio.to_thread(_children) - before)

    async with asyncio.timeout(TIMEOUT_S):
        assert (
            await power_events._wait_for_warning(fake_monitor(SHUTDOWN), {"shutdown": on_shutdown})
            == "shutdown"
        )
    assert len(child_processes) == 1
    assert await asyncio.to_thread(_children) <= before


def _children() -> set[int]:
    return {child.pid for child in psutil.Process().children()}


async def test_sleep_is_reported_again_after_waking(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    slept_s = 0.0
    monkeypatch.setattr(clock, "suspended_s", lambda: slept_s)
    monkeypatch.setattr(power_events, "CLOCK_POLL_S", 0.01)
    events = EventLog()
    async with running(fake_monitor(SLEEP), events):
        await events.wait_for("sleep")
        slept_s = 3600.0
        await events.wait_for("sleep", "woke after 3600 s", "sleep")


async def test_waking_is_noticed_without_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    times = iter([10.0, 10.001, 10.001, 99.0])
    monkeypatch.setattr(clock, "suspended_s", lambda: next(times, 99.0))
    monkeypatch.setattr(power_events, "CLOCK_POLL_S", 0.001)
    events = EventLog()
    async with running((), events):
        await events.wait_for("woke after 89 s")
    assert events.recorded == ["woke after 89 s"]


@pytest.mark.parametrize("command", [["/nowhere/at/all"], [sys.executable, "-c", ""]])
async def test_a_system_without_warnings_is_not_retried_for_ever(
    command: list[str], monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(power_events, "RETRY_S", 0.0)
    monkeypatch.setattr(power_events, "MAX_FAILED_WARNINGS", 2)
    events = EventLog()
    monkeypatch.setattr(power_events, "_warning_command", lambda: command)
    callbacks: dict[str, power_events.PowerCallback] = {
        "sleep": events.sleep,
        "shutdown": events.shutdown,
    }
    with caplog.at_level("INFO"):
        await power_events._watch_warnings(callbacks, asyncio.Event())
    assert "this system does not warn before it sleeps" in caplog.text
    assert events.recorded == []


@pytest.mark.parametrize(
    ("line", "event"),
    [(SLEEP, "sleep"), (SHUTDOWN, "shutdown"), (AWAKE, None), ("Monitoring signals", None)],
)
def test_only_warnings_are_parsed_as_events(line: str, event: str | None) -> None:
    assert parse_warning(line) == event


def test_machine_facts_are_available(tmp_path: Path) -> None:
    machine = machine_facts(tmp_path, [Interface("lo", "127.0.0.1", 8)])
    assert machine.free_bytes is not None
    assert machine_facts(tmp_path / "nowhere", []).wired is None

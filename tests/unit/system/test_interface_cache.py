"""The interfaces are read anew whenever the last reading may be outdated."""

from itertools import count
from unittest.mock import Mock

import pytest

from flamenco_p2p.system import interface_cache
from flamenco_p2p.system.interface_cache import InterfaceCache


@pytest.fixture
def announcements(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """A socket on which nothing is announced."""
    quiet = Mock(recv=Mock(side_effect=BlockingIOError))
    monkeypatch.setattr(interface_cache, "_subscribe", lambda: quiet)
    return quiet


async def test_a_system_without_announcements_is_asked_each_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(interface_cache, "_subscribe", lambda: None)
    with InterfaceCache(count().__next__) as cache:
        assert [await cache.get(), await cache.get()] == [0, 1]


async def test_dropped_announcements_count_as_a_change(announcements: Mock) -> None:
    with InterfaceCache(count().__next__) as cache:
        assert [await cache.get(), await cache.get()] == [0, 0]
        announcements.recv.side_effect = OSError("No buffer space available")
        assert await cache.get() == 1


@pytest.mark.usefixtures("announcements")
async def test_a_failed_reading_is_repeated() -> None:
    with InterfaceCache(Mock(side_effect=["old", OSError, "new"])) as cache:
        await cache.get()
        cache.forget()
        with pytest.raises(OSError):  # noqa: PT011 -- any
            await cache.get()
        assert await cache.get() == "new"

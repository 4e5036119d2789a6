"""A Blender waits for the next job for as long as jobs keep coming."""

import sys
from collections.abc import AsyncIterator

import psutil
import pytest

from flamenco_p2p.worker.blender import resident_blender
from flamenco_p2p.worker.blender.resident_blender import EarlyBlender
from tests.unit.worker.test_process import until

WAITS = (sys.executable, "-ISc", "input()")


@pytest.fixture
async def early(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[EarlyBlender]:
    monkeypatch.setattr(resident_blender, "SPARE_AFTER_S", 0)
    monkeypatch.setattr(resident_blender, "ENOUGH_MEMORY", 0)
    early = EarlyBlender(lambda _: None, lambda _: None)
    early.want_spare(WAITS)
    await early.start_spare()
    await until(lambda: early.pid)
    yield early
    await early.close()


async def test_it_starts_again_after_it_has_made_room_for_a_video(early: EarlyBlender) -> None:
    await early.close()
    await early.start_spare()
    assert early.waiting(WAITS[:1])
    await until(lambda: early.pid)


async def test_none_starts_after_one_has_waited_in_vain(
    early: EarlyBlender, monkeypatch: pytest.MonkeyPatch
) -> None:
    pid = early.pid
    monkeypatch.setattr(resident_blender, "UNUSED_LIMIT_S", 0)
    await early.start_spare()
    await until(lambda: not psutil.pid_exists(pid))
    await early.start_spare()
    assert not early.waiting(WAITS[:1])

"""A Blender for which a person waits starts as quickly as other programs, and renders politely."""

import asyncio
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import psutil
import pytest

from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender.resident_blender import OpenBlender, Setup

pytestmark = pytest.mark.posix

ARGV = (sys.executable, "-IS", str(Path(__file__).parents[3] / "support/stand_in_blender.py"))
USUAL = psutil.Process().nice()
LOWER = min(USUAL + process.NICE_INCREMENT, process.LOWEST_NICE_INCREMENT)


@pytest.fixture
async def awaited() -> AsyncIterator[OpenBlender]:
    started = asyncio.Event()
    blender = OpenBlender(Setup(ARGV), lambda _: started.set(), lambda _: None)
    blender.start(is_awaited=True)
    await started.wait()
    yield blender
    await blender.close()


async def nice_after_rendering(blender: OpenBlender, folder: Path) -> int:
    (folder / "scene").write_text("{}")
    request = {"file": str(folder / "scene"), "frames": []}
    assert await blender.render(request, lambda _: asyncio.sleep(0)) is None
    return psutil.Process(blender.pid).nice()


async def test_its_priority_is_lowered_when_it_renders(
    awaited: OpenBlender, tmp_path: Path
) -> None:
    assert psutil.Process(awaited.pid).nice() == USUAL
    assert await nice_after_rendering(awaited, tmp_path) == LOWER


async def test_it_keeps_giving_way(awaited: OpenBlender, tmp_path: Path) -> None:
    process.give_way(awaited.pid)
    assert await nice_after_rendering(awaited, tmp_path) == process.LOWEST_NICE_INCREMENT


async def test_another_blender_has_the_lower_priority(tmp_path: Path) -> None:
    blender = OpenBlender(Setup(ARGV), lambda _: None, lambda _: None)
    try:
        assert await nice_after_rendering(blender, tmp_path) == LOWER
    finally:
        await blender.close()

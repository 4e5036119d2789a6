"""Programs that do nothing are given up, but not those that have to wait for people."""

import asyncio
import sys

import pytest

from flamenco_p2p.system import process_activity
from flamenco_p2p.system.process_activity import idle_timeout

IDLE_S = 0.3


@pytest.fixture(autouse=True)
def _quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(process_activity, "POLL_INTERVAL_S", 0.1)


async def wait_while_active(program: asyncio.subprocess.Process) -> None:
    async with idle_timeout(IDLE_S) as watch:
        watch(program.pid)
        await program.wait()


@pytest.mark.not_in_wine("it tells the caller's processor time for every process")
async def test_a_suspended_program_is_not_stuck() -> None:
    program = await asyncio.create_subprocess_exec(
        sys.executable, "-c", "import time; time.sleep(600)"
    )
    try:
        async with idle_timeout(IDLE_S, is_suspended=lambda: True) as watch:
            watch(program.pid)
            await asyncio.sleep(5 * IDLE_S)
        with pytest.raises(TimeoutError):
            await wait_while_active(program)
    finally:
        program.kill()
        await program.wait()

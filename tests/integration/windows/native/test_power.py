"""The calls of Windows that only read or warn."""

import pytest

from flamenco_p2p.farm.power import WhenDone
from flamenco_p2p.features.power.machine import Machine, Windows

pytestmark = pytest.mark.on_windows


async def test_windows_accepts_the_calls_before_a_machine_turns_off() -> None:
    windows, machine = Windows(), Machine()
    await windows.warn("This is only a test.", 1)
    await windows.inhibitor(WhenDone.SLEEP)
    windows.has_modern_standby()
    machine.has_open_blender()
    assert "checks whether" in machine._measure()
    assert windows._dlls.ntdll.RtlAdjustPrivilege  # not called
    await machine.presence()
    await machine.close()

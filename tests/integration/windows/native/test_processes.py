"""Programs on Windows: their priority, suspending them, and the system's own tools."""

import asyncio
import ctypes
import subprocess
import sys
from collections.abc import AsyncIterator

import psutil
import pytest

from flamenco_p2p.autostart import windows
from flamenco_p2p.worker import process
from tests.unit.worker.test_process import LineCollector, until

pytestmark = pytest.mark.on_windows


@pytest.fixture
async def program() -> AsyncIterator[LineCollector]:
    """A program that prints lines all the time."""
    collector = LineCollector()
    script = "import time\nwhile True: print(); time.sleep(0.01)"
    running = asyncio.Task(collector.run(sys.executable, "-Suc", script))
    await collector.enough.wait()
    yield collector
    running.cancel()
    await asyncio.wait([running])


async def test_a_program_that_was_suspended_twice_resumes(program: LineCollector) -> None:
    (pid,) = program.started
    process.suspend(pid)
    process.suspend(pid)
    while program.lines:  # until it is silent
        program.lines.clear()
        await asyncio.sleep(0.2)
    process.resume(pid)
    await asyncio.wait_for(until(lambda: bool(program.lines)), 20)


async def test_a_program_has_a_low_priority_but_is_not_throttled(
    program: LineCollector, monkeypatch: pytest.MonkeyPatch
) -> None:
    (pid,) = program.started
    kernel, calls = ctypes.windll.kernel32, []

    def record(handle: ctypes.c_void_p, kind: int, state: ctypes.Array, size: int) -> None:
        calls.append((kind, [*state], size))  # only Windows 11 tells this state afterwards

    monkeypatch.setattr(kernel, "SetProcessInformation", record)
    process.lower_priority(pid)
    assert (4, [1, 1, 0], 12) in calls
    process.give_way(pid)
    assert psutil.Process(pid).nice() == psutil.IDLE_PRIORITY_CLASS


def test_the_systems_tools_tell_whether_the_node_starts_by_itself() -> None:
    state = windows.read_state()
    assert state.is_on == bool(state.started_by)


_IN_A_JOB = """
import ctypes, struct, sys, tempfile
from flamenco_p2p.system.tools import start_apart
kernel = ctypes.windll.kernel32
kernel.CreateJobObjectW.restype = ctypes.c_void_p
job = ctypes.c_void_p(kernel.CreateJobObjectW(None, None))
limits = struct.pack("16xI124x", int(sys.argv[1]))  # JOBOBJECT_EXTENDED_LIMIT_INFORMATION
assert kernel.SetInformationJobObject(job, 9, limits, len(limits))
assert kernel.AssignProcessToJobObject(job, ctypes.c_void_p(-1))
sleeping = (sys._base_executable, "-c", "import time; time.sleep(60)")
child = start_apart(sleeping, tempfile.TemporaryFile())
is_inside = ctypes.c_int()
assert kernel.IsProcessInJob(ctypes.c_void_p(int(child._handle)), job, ctypes.byref(is_inside))
child.kill()
print(bool(is_inside.value))
"""
_BREAKAWAY_OK = 0x800


@pytest.mark.parametrize(("limits", "stays"), [(_BREAKAWAY_OK, "False"), (0, "True")])
def test_a_node_leaves_the_job_object_of_ssh_and_still_starts_in_a_stricter_one(
    limits: int, stays: str
) -> None:
    command = (sys.executable, "-c", _IN_A_JOB, str(limits))
    assert subprocess.check_output(command, text=True).strip() == stays

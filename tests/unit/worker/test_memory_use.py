"""An open Blender is closed when it grows, or when the machine has little memory left."""

import os

import pytest

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.system import resources
from flamenco_p2p.worker.capacity import FrameMemory, memory_bytes, missing_memory

GB = 1_000_000_000


def memory_after(*measurements: tuple[float, float]) -> FrameMemory:
    """Return the memory after frames that used so many GB and left this share free."""
    memory = FrameMemory()
    for used, free_share in measurements:
        memory.add(round(used * GB), free_share)
    return memory


def test_a_blender_whose_memory_stays_the_same_stays_open() -> None:
    assert not memory_after((4, 0.5), (4.5, 0.5), (4.2, 0.2)).is_too_large


@pytest.mark.parametrize("measurements", [[(4, 0.5), (9.5, 0.4)], [(4, 0.05)]])
def test_a_leak_or_a_full_machine_closes_it(measurements: list[tuple[float, float]]) -> None:
    assert memory_after(*measurements).is_too_large


@pytest.mark.parametrize(
    ("why", "share", "is_missing"),
    [
        (errors.OUT_OF_MEMORY, 0.9, True),
        (errors.OUT_OF_MEMORY, 0.1, False),  # other programs filled it
        (errors.CRASHED, 0.9, False),
    ],
)
def test_a_task_that_filled_the_memory_needs_a_larger_machine(
    why: str, share: float, is_missing: bool
) -> None:
    installed = resources.MEMORY_BYTES
    needs = DeviceNeed(memory_over_mib=installed >> 20) if is_missing else None
    assert missing_memory([Notice(why)], round(share * installed)) == needs


def test_the_memory_of_a_process_is_measured() -> None:
    assert memory_bytes(os.getpid()) > 10_000_000

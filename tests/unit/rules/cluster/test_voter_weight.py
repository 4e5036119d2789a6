"""Machines that are always on weigh more as voters."""

import pytest

from flamenco_p2p.rules.cluster.members import MIN_FREE_BYTES, MachineTraits, voter_weight

DESKTOP, LAPTOP, RACK = 3, 10, 23


@pytest.mark.parametrize(
    ("machine", "expected"),
    [
        (MachineTraits(), 2),
        (MachineTraits(chassis=DESKTOP, wired=True), 2),
        (MachineTraits(chassis=DESKTOP, wired=False), 1),
        (MachineTraits(chassis=LAPTOP, on_mains_power=True, wired=True), 1),
        (MachineTraits(chassis=LAPTOP), 1),  # the battery's state is unknown
        (MachineTraits(on_mains_power=True), 1),
        (MachineTraits(chassis=LAPTOP, on_mains_power=False), 0),
        (MachineTraits(chassis=RACK), 3),
        (MachineTraits(chassis=RACK, on_mains_power=False), 3),  # it runs on its emergency supply
        (MachineTraits(chassis=RACK, free_bytes=MIN_FREE_BYTES - 1), 0),
        (MachineTraits(free_bytes=MIN_FREE_BYTES), 2),
    ],
)
def test_machines_that_stay_on_weigh_more(machine: MachineTraits, expected: int) -> None:
    assert voter_weight(machine) == expected


def test_a_laptop_that_can_be_dialled_weighs_more_than_a_server_behind_a_firewall() -> None:
    laptop, server = MachineTraits(chassis=LAPTOP), MachineTraits(chassis=RACK)
    assert voter_weight(laptop, [True]) > voter_weight(server, [False, None])
    assert voter_weight(server, [False, True]) == voter_weight(server)

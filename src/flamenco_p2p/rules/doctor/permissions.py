"""The doctor's checks of what the system has to allow the node."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from flamenco_p2p.farm.cluster import Finding
from flamenco_p2p.rules.doctor.facts import DoctorFacts
from flamenco_p2p.rules.workers.sleep_inhibitors import ALLOW_AWAKE, MAY_FALL_ASLEEP

_FIRST_MACOS_THAT_ASKS: Final = 15


def check_sleep(facts: DoctorFacts) -> Iterator[Finding]:
    """Say whether the machine stays awake while it renders."""
    if facts.may_stay_awake:
        yield Finding("sleep", "ok", "The node may keep this machine awake while it renders.")
    elif facts.may_stay_awake is not None:
        yield Finding("sleep", "warning", MAY_FALL_ASLEEP, ALLOW_AWAKE)


def check_local_network(facts: DoctorFacts) -> Iterator[Finding]:
    """Name the permission that a Mac's node may lack, unless it is connected to another one.

    Programs in a terminal need none, so the doctor's own tests of the network say nothing about it.
    """
    if facts.macos >= _FIRST_MACOS_THAT_ASKS and not any(one.online for one in facts.other_nodes):
        yield Finding(
            "local network", "warning",
            "macOS lets the node find other machines only if it may use the local network.",
            "In System Settings > Privacy & Security > Local Network, switch on “Render Farm” or "
            "“Python”, or “Blender” if the add-on starts the node. Then start the node again.",
        )  # fmt: skip

"""Judge nodes: which belong together, suit as voters, were replaced or have a wrong clock.

A farm's name alone decides nothing: every unconfigured farm has the same. The identity card is only
a claim of the other node.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from statistics import median, median_low
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.units import describe_duration

DIRECT_LINK: Final = "direct"
MIN_FREE_BYTES: Final = 1024**3

# Chassis types of the DMI standard.
_LAPTOPS: Final = frozenset({8, 9, 10, 14, 30, 31, 32})
_SERVERS: Final = frozenset({17, 22, 23, 25, 28, 29})

TOLERANCE_S: Final = 60.0  # of clocks; less than people notice in times and schedules


class FarmRelation(Enum):
    SAME_FARM = "kin"  # of the same farm, now or before: they always reunite
    MAY_JOIN = "newcomer"  # one may join the other's farm
    FOREIGN = "stranger"  # they see each other, but stay apart


class FarmIdentityCard(Struct, frozen=True, kw_only=True):
    """What a node reports about its farm.

    `farms`: the ids of its farm and of all farms that were merged into it; empty if it never
    belonged to one. `unused`: the farm never had a job or a setting. `is_non_member`: the node has
    no complete copy of the farm's data, and so does not know whether the farm is unused.
    """

    farms: frozenset[bytes]
    name: str
    unused: bool
    is_non_member: bool = False

    @property
    def may_change_farm(self) -> bool:
        """Whether the node loses nothing if it joins another farm."""
        return not self.farms or (self.unused and not self.is_non_member)


def relation_between(
    own: FarmIdentityCard,
    other: FarmIdentityCard,
    *,
    on_trusted_network: bool,
    requested_by_person: bool = False,
) -> FarmRelation:
    """Return how two nodes are related; both of them come to the same result.

    `on_trusted_network`: they meet on a network where the farm accepts new nodes.
    `requested_by_person`: a person connected these two, which overrides the other rules.
    """
    if own.farms & other.farms:
        return FarmRelation.SAME_FARM
    may_change = own.may_change_farm or other.may_change_farm
    invited = on_trusted_network and own.name == other.name and may_change
    return FarmRelation.MAY_JOIN if requested_by_person or invited else FarmRelation.FOREIGN


def is_trusted_network(network_id: str | None, trusted_networks: frozenset[str]) -> bool:
    """Return whether the farm accepts new nodes on a network; None: an unknown one."""
    return network_id == DIRECT_LINK or network_id in trusted_networks


class MachineTraits(Struct, frozen=True, kw_only=True):
    """Properties of a machine; None: unknown.

    `chassis`: its DMI type. `on_mains_power`: None also if it has no battery. `wired`: whether a
    network cable is in use. `free_bytes`: free on the node's disk.
    """

    chassis: int | None = None
    on_mains_power: bool | None = None
    wired: bool | None = None
    free_bytes: int | None = None


def voter_weight(machine: MachineTraits, dialled_by: Sequence[bool | None] = ()) -> int:
    """Return how well a machine suits as a voter, from 0 (a last resort) to 3 (a server).

    `dialled_by`: whether each of the other machines can dial it; None: unknown.
    """
    if dialled_by.count(False) > dialled_by.count(True):
        return 0
    if machine.free_bytes is not None and machine.free_bytes < MIN_FREE_BYTES:
        return 0
    if machine.chassis in _SERVERS:
        return 3
    if machine.on_mains_power is False:
        return 0
    if machine.on_mains_power is not None or machine.chassis in _LAPTOPS or machine.wired is False:
        return 1
    return 2


def replaced_machines(
    nodes: Sequence[NodeView], with_workers: Container[NodeId | None]
) -> list[tuple[NodeId, NodeId]]:
    """Return nodes whose data folder was deleted, each with the one that has its place.

    Only one node can have a port of an address, and another machine would have another name. The
    manager knows no address of its own old self: that is its own address now. Nor does it know
    those of nodes that it never met: their name is enough if they have no worker to lose.
    """
    places = {(one.name, one.public_url): one.id for one in nodes if one.online and one.public_url}
    places |= {(one.name, ""): one.id for one in nodes if one.role == "leader"}
    by_name = {(one.name, ""): one.id for one in nodes if one.online} | places
    return [
        (one.id, new)
        for one in nodes
        if not one.online
        and (new := (places if one.id in with_workers else by_name).get((one.name, one.public_url)))
    ]


def wrong_clocks(ahead_s: Mapping[str, float]) -> Iterator[str]:
    """Yield a sentence about each wrong clock.

    `ahead_s`: how far the clocks of the machines with these names are ahead, compared with any one
    of them. What most machines say is true. Of two, nobody knows which one is wrong.
    """
    if len(ahead_s) == 2:
        (one, one_s), (other, other_s) = sorted(ahead_s.items())
        if abs(one_s - other_s) > TOLERANCE_S:
            yield (
                f"The clocks of “{one}” and “{other}” differ by {_text(one_s - other_s)}. "
                "Set the wrong one, so that times and schedules are right."
            )
        return
    for name, seconds in sorted(ahead_s.items()):
        off_s = seconds - median(ahead_s.values())
        if abs(off_s) > TOLERANCE_S:
            direction = "ahead of" if off_s > 0 else "behind"
            yield (
                f"The clock of “{name}” is {_text(off_s)} {direction} those of the other machines. "
                "Set it, so that times and schedules are right."
            )


def agreed_time_ms(now_ms: int, others_ahead_s: Iterable[float]) -> int:
    """Return the time that most machines have reached; never later than this one's."""
    return now_ms + round(1000 * min(0.0, median_low([0.0, *others_ahead_s])))


def _text(seconds: float) -> str:
    return describe_duration(60_000 * round(abs(seconds) / 60))

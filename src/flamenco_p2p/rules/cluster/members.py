"""Judge nodes: which belong together, suit as voters, were replaced or have a wrong clock.

A farm's name alone decides nothing, as every unconfigured farm has the same name. What another node
reports about its farm (its identity card) is not proved.
"""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from statistics import median, median_low
from typing import Final

from msgspec import Struct

from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId

MIN_FREE_BYTES: Final = 1024**3

# Chassis types of the DMI standard.
_LAPTOPS: Final = frozenset({8, 9, 10, 14, 30, 31, 32})
_SERVERS: Final = frozenset({17, 22, 23, 25, 28, 29})

# Clocks may differ by this much, as people do not notice smaller errors in times and schedules.
TOLERANCE_S: Final = 60.0


class FarmRelation(Enum):
    SAME_FARM = "kin"  # The nodes are or were in the same farm, so they always reunite.
    MAY_JOIN = "newcomer"  # One of the two nodes may join the other's farm.
    FOREIGN = "stranger"  # The nodes see each other, but stay apart.


class FarmIdentityCard(Struct, frozen=True, kw_only=True):
    """What a node reports about its farm.

    `farms` has the ids of the farm and of all farms that were merged into it; it is empty if the
    node never belonged to a farm. An `unused` farm never had a job or a setting. With
    `is_non_member`, the node has no complete copy of the farm's data, and so does not know whether
    the farm is unused.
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
    """Return how the farms of two nodes are related; both nodes come to the same result.

    `on_trusted_network` says that they meet on a network where the farm accepts new nodes.
    `requested_by_person` says that a person has connected them, which overrides the other rules.
    """
    if own.farms & other.farms:
        return FarmRelation.SAME_FARM
    may_change = own.may_change_farm or other.may_change_farm
    invited = on_trusted_network and own.name == other.name and may_change
    return FarmRelation.MAY_JOIN if requested_by_person or invited else FarmRelation.FOREIGN


class MachineTraits(Struct, frozen=True, kw_only=True):
    """The properties of a machine that make it a good or a bad voter; None means unknown.

    `chassis` is its DMI chassis type. `on_mains_power` is also None if it has no battery. `wired`
    says whether a network cable is in use, and `free_bytes` is the free space on the node's disk.
    """

    chassis: int | None = None
    on_mains_power: bool | None = None
    wired: bool | None = None
    free_bytes: int | None = None

    @property
    def can_travel(self) -> bool:
        return self.on_mains_power is not None or self.chassis in _LAPTOPS


def voter_weight(machine: MachineTraits, dialled_by: Sequence[bool | None] = ()) -> int:
    """Return how well a machine suits as a voter, from 0 (a last resort) to 3 (a server).

    `dialled_by` says for each other machine whether it can dial this one; None means unknown.
    """
    if dialled_by.count(False) > dialled_by.count(True):
        return 0
    if machine.free_bytes is not None and machine.free_bytes < MIN_FREE_BYTES:
        return 0
    if machine.chassis in _SERVERS:
        return 3
    if machine.on_mains_power is False:
        return 0
    if machine.can_travel or machine.wired is False:
        return 1
    return 2


def replaced_machines(
    nodes: Sequence[NodeView], with_workers: Container[NodeId | None]
) -> list[tuple[NodeId, NodeId]]:
    """Return pairs of an old node whose data folder was deleted, and the node that replaces it.

    An offline node is replaced if an online node has its name, address and port: only one node can
    have a port, and another machine would have another name. The manager knows no address for its
    own former node, as that address is now its own. Nor does it know the addresses of nodes that it
    never met; for these the name is enough, unless they have a worker to lose.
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

    `ahead_s` maps the name of each machine to how far its clock is ahead of a common reference. The
    majority's time counts as right. With only two machines, nobody knows which clock is wrong.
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
    """Return the time that most machines' clocks have reached, but at most `now_ms`."""
    return now_ms + round(1000 * min(0.0, median_low([0.0, *others_ahead_s])))


def _text(seconds: float) -> str:
    return describe_duration(60_000 * round(abs(seconds) / 60))

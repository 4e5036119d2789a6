"""Decide on which adapters a firewall matters, and whether it is why this machine is alone."""

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from msgspec import Struct

from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.network_interfaces import Interface, parse_ip, private_network_of
from flamenco_p2p.rules.cluster.network_links import names_router
from flamenco_p2p.rules.firewalls.state import Firewall


def farm_adapters(
    seen: Sequence[tuple[Interface, str]],
    tunnels: Collection[Interface],
    hosts: Collection[str],
    foreign: Collection[str] = (),
) -> tuple[str, ...]:
    """Return the names of the network adapters through which the farm's other machines connect.

    `seen` has the node's interfaces with their network ids, and `hosts` the known addresses of the
    other machines. `foreign` names the adapters on untrusted networks: a machine that has only
    these is away from the farm, and expects no connections.
    """
    outside = [one for one, _ in seen if not one.loopback]
    cards = [one for one in outside if one not in tunnels] or outside
    with_members = [one for one in cards if _leads_to(one, hosts)]
    with_router = [one for one, network_id in seen if one in cards and names_router(network_id)]
    used = [one for one in with_members or with_router or cards if one.name not in foreign]
    if used:
        used += [one for one in tunnels if _leads_to(one, hosts)]
    return tuple(sorted({one.name for one in used}))


def _leads_to(interface: Interface, hosts: Iterable[str]) -> bool:
    """Return whether one of these hosts is in the network of an interface.

    A tunnel often has a single address; its network is then taken to have the usual size.
    """
    usual = private_network_of(interface.address) if interface.network.num_addresses == 1 else ""
    for host in hosts:
        with suppress(ValueError):  # A host name is no IP address, and is skipped.
            if parse_ip(host) in interface.network or (usual and usual == private_network_of(host)):
                return True
    return False


class Evidence(Struct, frozen=True):
    """What connections have shown since the networks or the firewall last changed."""

    is_open: bool = False  # True if another machine has dialled this machine.
    # The nodes that this machine has reached directly, without asking them to call back.
    dialled: frozenset[NodeId] = frozenset()

    def updated(self, others: Iterable[NodeView], *, is_reachable: bool | None) -> Evidence:
        connected = [one for one in others if one.responds]
        if not connected:
            return self
        direct = {one.id for one in connected if not one.relayed}
        return Evidence(
            is_open=self.is_open if is_reachable is None else is_reachable,
            dialled=self.dialled.difference(one.id for one in connected) | direct,
        )


def is_to_blame(
    firewall: Firewall, others: Sequence[NodeView], evidence: Evidence, *, joins: bool
) -> bool:
    """Return whether to tell people that a firewall probably cuts this machine off from the farm.

    One connection is enough for the farm to work. A member that this machine could dial is missing
    for another reason. A firewall with unknown rules is only named if another machine is expected:
    a member, or with `joins` a machine whose address the node was given.
    """
    if firewall.allows or evidence.is_open or any(one.online for one in others):
        return False
    if others:
        return any(one.id not in evidence.dialled and not one.power.is_down for one in others)
    return joins or firewall.allows is False

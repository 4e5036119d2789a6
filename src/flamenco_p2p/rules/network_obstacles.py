"""Word what keeps other machines from this machine, and choose the button that helps."""

from collections.abc import Sequence
from typing import Final

from flamenco_p2p.common.notices import Notice, network, words
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.cluster import NearbyNetwork, Neighbour
from flamenco_p2p.farm.network_obstacle import NetworkObstacle, ObstacleAction, TrustQuestion
from flamenco_p2p.rules.firewalls.state import Firewall

_BUTTONS: Final[dict[ObstacleAction, str]] = {
    "trust": "Trust This Network",
    "allow": "Allow in Firewall",
    "open-settings": "Open Settings",
    "explain": "Show the Fix",
}


def for_foreign_networks(foreign: Sequence[NearbyNetwork]) -> NetworkObstacle | None:
    """Return the offer to trust the networks of one adapter; None if no network is foreign.

    Only one adapter is offered at a time: a click for the cable must not trust a guest Wi-Fi, too.
    """
    offered = [one for one in foreign if one.interface == foreign[0].interface]
    if not offered:
        return None
    return _obstacle(_about(network.FOREIGN_NETWORK, offered), "trust", _network_ids(offered))


def adapter_word(adapter: str) -> str:
    """Return an adapter's name as it is typed in a command."""
    return f'"{adapter}"' if " " in adapter else adapter


def trust_question(neighbour: Neighbour) -> TrustQuestion:
    name, address, on = neighbour.name, neighbour.address, neighbour.network
    values: dict[str, str | int | float | bool] = {
        "short": f"“{name}”" if name else address,
        "machine": f"“{name}” at {address}" if name else f"the machine at {address}",
        "adapter": on.interface,
        "word": adapter_word(on.interface),
    }
    said = words(Notice(network.TRUST_QUESTION, values))
    return TrustQuestion(
        line=said.line, details=said.details, remedy=said.remedy, fingerprints=(on.network_id,)
    )


def _about(code: str, networks: Sequence[NearbyNetwork]) -> Notice:
    names = join_names([f"{one.network} ({one.interface})" for one in networks])
    adapters = join_names([*dict.fromkeys(one.interface for one in networks)])
    why = network.AMBIGUOUS_NETWORK if any(one.is_ambiguous for one in networks) else ""
    if any(one.is_public for one in networks):
        why = network.PUBLIC_SUBNET
    word = adapter_word(networks[0].interface)
    return Notice(code, {"networks": names, "adapter": adapters, "why": why, "word": word})


def _network_ids(networks: Sequence[NearbyNetwork]) -> tuple[str, ...]:
    return tuple(sorted({one.network_id for one in networks}))


def for_local_network() -> NetworkObstacle:
    return _obstacle(Notice(network.NO_LOCAL_NETWORK), "open-settings")


def for_firewall(firewall: Firewall, remedy: str, action: ObstacleAction) -> NetworkObstacle:
    code = network.FIREWALL_MAY_BLOCK if firewall.allows is None else network.FIREWALL_BLOCKS
    return _obstacle(Notice(code, {"kind": firewall.name, "remedy": remedy}), action)


def _obstacle(
    notice: Notice, action: ObstacleAction, network_ids: tuple[str, ...] = ()
) -> NetworkObstacle:
    said = words(notice)
    return NetworkObstacle(
        code=notice.code,
        line=said.line,
        details=said.details,
        remedy=said.remedy,
        action=action,
        button=_BUTTONS[action],
        fingerprints=network_ids,
    )

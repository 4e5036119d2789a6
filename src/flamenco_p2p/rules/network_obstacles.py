"""Word what keeps other machines away from this one, and choose its button."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from flamenco_p2p.farm.cluster import ForeignNetwork
from flamenco_p2p.farm.network_obstacle import NetworkObstacle, ObstacleAction
from flamenco_p2p.farm.notices import Notice, network, words
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.rules.firewalls.state import Firewall

_BUTTONS: Final[dict[ObstacleAction, str]] = {
    "trust": "Trust This Network",
    "allow": "Allow in Firewall",
    "open-settings": "Open Settings",
    "explain": "Show the Fix",
}


def for_foreign_networks(foreign: Sequence[ForeignNetwork]) -> NetworkObstacle | None:
    """Offer one adapter at a time: a click for the cable must not trust a guest Wi-Fi, too."""
    offered = [one for one in foreign if one.interface == foreign[0].interface]
    if not offered:
        return None
    names = join_names([f"{one.network} ({one.interface})" for one in offered])
    fingerprints = tuple(sorted({one.fingerprint for one in offered}))
    notice = Notice(network.FOREIGN_NETWORK, {"networks": names, "adapter": offered[0].interface})
    return _obstacle(notice, "trust", fingerprints)


def for_local_network() -> NetworkObstacle:
    return _obstacle(Notice(network.NO_LOCAL_NETWORK), "open-settings")


def for_firewall(firewall: Firewall, remedy: str, action: ObstacleAction) -> NetworkObstacle:
    code = network.FIREWALL_MAY_BLOCK if firewall.allows is None else network.FIREWALL_BLOCKS
    return _obstacle(Notice(code, {"kind": firewall.kind, "remedy": remedy}), action)


def _obstacle(
    notice: Notice, action: ObstacleAction, fingerprints: tuple[str, ...] = ()
) -> NetworkObstacle:
    said = words(notice)
    return NetworkObstacle(
        code=notice.code,
        line=said.line,
        details=said.details,
        remedy=said.remedy,
        action=action,
        button=_BUTTONS[action],
        fingerprints=fingerprints,
    )

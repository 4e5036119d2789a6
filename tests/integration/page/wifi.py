"""Shows a node a network that the machine of the tests does not have."""

import pytest

from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_links import describe_adapters
from flamenco_p2p.rules.cluster.routers import Router
from flamenco_p2p.system import networks
from tests.integration.farm.api.node_in_a_thread import NodeInAThread


def travel(node: NodeInAThread, monkeypatch: pytest.MonkeyPatch, router: str) -> str:
    """Move a node into the Wi-Fi of the router with this hardware address; return its id."""
    card = Interface("Wi-Fi", "192.168.7.20", 24, medium=Medium.WIFI)
    adapters = describe_adapters([card], {Router("Wi-Fi", "192.168.7.1"): router})
    network_id = adapters[0].links[0].network_id
    nearby = networks.NearbyNetworks(((card, network_id),), adapters=adapters)
    monkeypatch.setattr(networks, "find_nearby_networks", lambda **_: nearby)
    monkeypatch.setattr(node.farm.cluster.networks, "_host", card.address)
    node.do(node.farm.cluster.networks.look())
    return network_id

"""A firewall matters only on the adapters at which the farm's machines arrive."""

from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_links import DIRECT_LINK
from flamenco_p2p.rules.firewalls.blame import farm_adapters

WIREGUARD = Interface("home", "10.8.0.2", 32)
TUNNELS = WIREGUARD, Interface("Tailscale", "100.101.7.2", 32)
SEEN = (
    (Interface("Wi-Fi", "192.168.1.7", 24), "a router"),
    (Interface("Ethernet 2", "192.168.56.1", 24), DIRECT_LINK),
    (WIREGUARD, DIRECT_LINK),
)


def test_new_machines_are_expected_where_the_router_is() -> None:
    assert farm_adapters(SEEN, TUNNELS, ["a-name"]) == ("Wi-Fi",)


def test_members_are_expected_where_they_were() -> None:
    assert farm_adapters(SEEN, TUNNELS, ["192.168.56.2"]) == ("Ethernet 2",)


def test_a_tunnel_counts_once_a_member_is_in_it() -> None:
    assert farm_adapters(SEEN, TUNNELS, ["10.8.0.1"]) == ("Wi-Fi", "home")
    assert farm_adapters(SEEN, TUNNELS, ["100.90.0.1"]) == ("Tailscale", "Wi-Fi")


def test_nobody_is_expected_on_a_foreign_network() -> None:
    assert farm_adapters(SEEN, TUNNELS, ["10.8.0.1"], foreign=["Wi-Fi"]) == ()

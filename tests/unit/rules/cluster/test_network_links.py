"""Networks are known by their routers."""

import pytest

from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_links import Link, describe_adapters
from flamenco_p2p.rules.cluster.routers import Router

WIRE = Interface("eth0", "192.168.7.20", 24)
CABLE = Interface("eth1", "169.254.3.4", 16)
IPV6 = Interface("eth0", "2001:db8:7::20", 64)
LINK_LOCAL = Interface("eth0", "fe80::20", 64)
WIFI = Interface("wlan0", "192.168.7.20", 24, medium=Medium.WIFI)
VPN = Interface("utun4", "10.8.0.2", 24, medium=Medium.TUNNEL)
ROUTER = Router("eth0", "192.168.7.1")
AT_HOME = {ROUTER: "02:fc:00:00:00:05"}
HOME = "02:fc:00:00:00:05 192.168.7.0/24"
PUBLIC = "public 02:fc:00:00:00:05 203.0.113.0/24"


@pytest.mark.parametrize(
    ("interfaces", "routers", "expected"),
    [
        ([WIRE, CABLE], AT_HOME, [[HOME], ["? 169.254.0.0/16"]]),
        ([WIRE], {ROUTER: ""}, [["192.168.7.1 192.168.7.0/24"]]),
        ([WIRE], None, [["? 192.168.7.0/24"]]),
        ([WIRE, Interface("wlan0", "192.168.7.21", 24)], AT_HOME, [[HOME], [HOME]]),
        ([WIRE, IPV6, LINK_LOCAL], AT_HOME | {Router("eth0", "fe80::1"): ""}, [[HOME]]),
        ([WIRE, IPV6], {Router("eth0", "fe80::1"): ""}, [["public fe80::1 2001:db8:7::/64"]]),
        ([IPV6, LINK_LOCAL], {}, [["public ? 2001:db8:7::/64"]]),
        ([LINK_LOCAL, CABLE], {}, [[], ["? 169.254.0.0/16"]]),
        ([LINK_LOCAL], {}, [["? fe80::/64"]]),
        ([WIFI], {}, [["? 192.168.7.0/24"]]),
        ([Interface("eth2", "26.3.4.5", 8)], {}, [["public ? 26.0.0.0/8"]]),
        ([WIRE, Interface("eth0", "203.0.113.9", 24)], AT_HOME, [[f"public {HOME}", PUBLIC]]),
        ([VPN], {}, [["vpn utun 10.8.0.2/24"]]),
    ],
    ids=[
        "router and cable",
        "silent router",
        "unknown routes",
        "two cards in one network",
        "both protocols",
        "only an IPv6 router",
        "public IPv6 on Windows",
        "before DHCP",
        "only a link-local address",
        "Wi-Fi without a router",
        "public addresses without a router",
        "a private address beside a public one",
        "VPN",
    ],
)
def test_a_card_is_known_by_its_router(interfaces, routers, expected) -> None:
    adapters = describe_adapters(interfaces, routers)
    assert [[link.network_id for link in one.links] for one in adapters] == expected
    assert {ip for one in adapters for ip in one.addresses} == {one.address for one in interfaces}


def link_with(routers, interface=WIRE) -> Link:
    return describe_adapters([interface], routers)[0].links[0]


@pytest.mark.parametrize("routers", [{}, {ROUTER: ""}], ids=["none", "silent"])
def test_only_a_network_without_an_identified_router_has_to_settle(routers) -> None:
    assert link_with({}, LINK_LOCAL).settling_s > link_with(routers).settling_s > 0
    assert link_with(AT_HOME).settling_s == 0

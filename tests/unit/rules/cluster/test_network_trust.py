"""Networks are known by their routers, and an open farm is open only on trusted ones."""

from __future__ import annotations

import pytest

from flamenco_p2p.rules.cluster.members import DIRECT_LINK
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_trust import (
    SETTLING_S,
    Hosting,
    Link,
    describe_adapters,
    is_open,
    networks_in_use,
)
from flamenco_p2p.rules.cluster.routers import Router

WIRE = Interface("eth0", "192.168.7.20", 24)
CABLE = Interface("eth1", "169.254.3.4", 16)
IPV6 = Interface("eth0", "2001:db8:7::20", 64)
LINK_LOCAL = Interface("eth0", "fe80::20", 64)
ROUTER = Router("eth0", "192.168.7.1")
AT_HOME = {ROUTER: "02:fc:00:00:00:05"}
HOME = "02:fc:00:00:00:05 192.168.7.0/24"


@pytest.mark.parametrize(
    ("interfaces", "routers", "expected"),
    [
        ([WIRE, CABLE], AT_HOME, [[HOME], [DIRECT_LINK]]),
        ([WIRE], {ROUTER: ""}, [["192.168.7.1 192.168.7.0/24"]]),
        ([WIRE], None, [["? 192.168.7.0/24"]]),
        ([WIRE, Interface("wlan0", "192.168.7.21", 24)], AT_HOME, [[HOME], [HOME]]),
        ([WIRE, IPV6, LINK_LOCAL], AT_HOME | {Router("eth0", "fe80::1"): ""}, [[HOME]]),
        ([WIRE, IPV6], {Router("eth0", "fe80::1"): ""}, [["fe80::1 2001:db8:7::/64"]]),
        ([IPV6, LINK_LOCAL], {}, [["? 2001:db8:7::/64"]]),
        ([LINK_LOCAL], {}, [[]]),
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
    ],
)
def test_a_card_is_known_by_its_router(interfaces, routers, expected) -> None:
    adapters = describe_adapters(interfaces, routers)
    assert [[link.fingerprint for link in one.links] for one in adapters] == expected
    assert {ip for one in adapters for ip in one.addresses} == {one.address for one in interfaces}


def link_with(routers) -> Link:
    return describe_adapters([WIRE], routers)[0].links[0]


def test_a_network_with_the_addresses_of_home_and_another_router_is_closed() -> None:
    trusted = {HOME, "? 192.168.7.0/24"}
    assert is_open(link_with(AT_HOME), trusted, 0)
    assert not is_open(link_with({ROUTER: "02:fc:00:00:00:06"}), trusted, 1000)
    assert not is_open(link_with({ROUTER: ""}), trusted, 1000)


@pytest.mark.parametrize("routers", [{}, {ROUTER: ""}], ids=["none", "silent"])
def test_a_network_without_an_identified_router_opens_only_when_it_has_settled(routers) -> None:
    link = link_with(routers)
    assert not is_open(link, {link.fingerprint}, SETTLING_S - 0.1)
    assert is_open(link, {link.fingerprint}, SETTLING_S)


def test_an_updated_laptop_keeps_only_a_network_that_its_farm_has_used() -> None:
    links = [link_with(AT_HOME)]
    assert [*networks_in_use(links, {"? 192.168.7.0/24"}, set())] == links
    assert [*networks_in_use(links, set(), {"192.168.7.9", "fd00::9"})] == links
    assert [*networks_in_use(links, {"? 10.0.0.0/24"}, {"10.0.0.9"})] == []


@pytest.mark.parametrize(
    ("hosting", "may_travel"),
    [
        (Hosting(), True),
        (Hosting(starts_at_boot=True), False),
        (Hosting(starts_at_boot=True, has_battery=True), True),
        (Hosting(has_fixed_host=True, has_battery=True), False),
        (Hosting(is_temporary=True), False),
        (Hosting(in_container=True), False),
        (Hosting(in_container=True, has_battery=True, has_network_card=False), False),
        (Hosting(in_container=True, has_battery=True), True),  # in the laptop's own network
    ],
)
def test_servers_and_containers_never_close(hosting: Hosting, may_travel: bool) -> None:
    assert hosting.may_travel is may_travel

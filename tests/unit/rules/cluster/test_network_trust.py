"""Networks are known by their routers, and an open farm is open only on trusted ones."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.members import DIRECT_LINK
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_trust import (
    FormerUse,
    Hosting,
    Link,
    describe_adapters,
    is_trusted,
)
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
        ([LINK_LOCAL, CABLE], {}, [[], [DIRECT_LINK]]),
        ([LINK_LOCAL], {}, [[DIRECT_LINK]]),
        ([WIFI], {}, [["? 192.168.7.0/24"]]),
        ([Interface("eth2", "26.3.4.5", 8)], {}, [["? 26.0.0.0/8"]]),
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
        "VPN",
    ],
)
def test_a_card_is_known_by_its_router(interfaces, routers, expected) -> None:
    adapters = describe_adapters(interfaces, routers)
    assert [[link.network_id for link in one.links] for one in adapters] == expected
    assert {ip for one in adapters for ip in one.addresses} == {one.address for one in interfaces}


def link_with(routers, interface=WIRE) -> Link:
    return describe_adapters([interface], routers)[0].links[0]


def test_a_network_with_the_addresses_of_home_and_another_router_is_closed() -> None:
    trusted = {HOME, "? 192.168.7.0/24"}
    assert is_trusted(link_with(AT_HOME), trusted, set(), is_confirmed=False)
    cafe = link_with({ROUTER: "02:fc:00:00:00:06"})
    assert not is_trusted(cafe, trusted, set(), is_confirmed=True)


def test_home_is_recognised_by_its_members_once_the_system_hides_its_router() -> None:
    link = link_with({ROUTER: ""})
    assert is_trusted(link, {HOME}, set(), is_confirmed=True)
    assert not is_trusted(link, {HOME}, {link.network_id}, is_confirmed=True)
    assert not is_trusted(link, {"02:fc:00:00:00:05 10.0.0.0/24"}, set(), is_confirmed=True)


LINKS = st.builds(
    link_with,
    st.sampled_from([None, {}, {ROUTER: ""}, AT_HOME, {ROUTER: "02:fc:00:00:00:06"}]),
    st.builds(
        Interface,
        name=st.just("eth0"),
        address=st.sampled_from(["192.168.7.20", "169.254.3.4", "26.3.4.5", "100.64.0.2"]),
        prefix=st.sampled_from([8, 24, 32]),
        medium=st.sampled_from(Medium),
    ),
)


@given(LINKS, st.lists(LINKS))
def test_no_network_but_a_private_cable_is_trusted_for_its_addresses_or_its_kind(link, earlier):
    chosen = {one.network_id for one in earlier}
    if is_trusted(link, chosen, set(), is_confirmed=False):
        interface = link.interface
        is_cable = interface.medium is Medium.CABLE and not link.has_router
        is_private = interface.address.startswith(("192.168.", "169.254."))
        was_chosen = link.network_id in chosen and (link.is_identified or interface.is_tunnel)
        assert was_chosen or (is_cable and is_private)


@pytest.mark.parametrize("routers", [{}, {ROUTER: ""}], ids=["none", "silent"])
def test_only_a_network_without_an_identified_router_has_to_settle(routers) -> None:
    assert link_with({}, LINK_LOCAL).settling_s > link_with(routers).settling_s > 0
    assert link_with(AT_HOME).settling_s == 0


def test_an_update_keeps_a_network_once_and_only_where_its_version_trusted_it() -> None:
    addresses = frozenset({"192.168.7.9", "10.8.0.1", "fd00::9"})
    routed, tunnel = link_with(AT_HOME), link_with({}, VPN)
    before = FormerUse(addresses)
    assert before.after_answer(routed, "192.168.7.9") == before
    assert before.after_answer(tunnel, "10.8.0.7") == before
    assert before.after_answer(tunnel, "10.8.0.1").addresses == addresses - {"10.8.0.1"}
    wifi = link_with({}, WIFI)
    assert before.after_answer(wifi, "192.168.7.10").addresses == addresses - {"192.168.7.9"}
    after = FormerUse(addresses, trusted_all=True).after_answer(routed, "192.168.7.10")
    assert after.addresses == addresses - {"192.168.7.9"}
    assert after.after_answer(routed, "192.168.7.10") == after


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


def test_a_server_closes_its_vpns_unless_it_has_only_one_way_in() -> None:
    assert Hosting(starts_at_boot=True).closes_vpns
    assert not Hosting(has_fixed_host=True).closes_vpns
    assert not Hosting(in_container=True, has_network_card=False).closes_vpns

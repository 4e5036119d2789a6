"""The networks of this machine."""

import socket
from typing import NamedTuple

import psutil
import pytest

from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_links import DIRECT_LINK, describe_adapters
from flamenco_p2p.system.networks import (
    NearbyNetworks,
    Networks,
    addresses,
    find_nearby_networks,
    interfaces,
    own_networks,
    url_for_others,
)

pytestmark = pytest.mark.on_windows


class Address(NamedTuple):
    """An address as psutil returns it."""

    family: int
    address: str
    netmask: str | None


@pytest.fixture
def networks(monkeypatch: pytest.MonkeyPatch) -> Networks:
    """Return the networks of a machine with one network of each kind."""
    found = {
        "eth0": [
            Address(socket.AF_INET, "192.168.7.20", "255.255.255.0"),
            Address(socket.AF_INET6, "2001:db8:7::20", "ffff:ffff:ffff:ffff::"),
            Address(socket.AF_INET6, "fe80::1%eth0", "ffff:ffff:ffff:ffff::"),
            Address(psutil.AF_LINK, "00:11:22:33:44:55", None),
        ],
        "tun0": [Address(socket.AF_INET, "10.8.0.2", None)],
    }
    monkeypatch.setattr(psutil, "net_if_addrs", lambda: found)
    return Networks()


def test_this_machines_own_addresses_are_recognised(networks: Networks) -> None:
    assert networks.is_own("192.168.7.20")
    assert not networks.is_own("192.168.7.21")
    assert not networks.is_own("no address")


def test_the_loopback_address_is_listed() -> None:
    assert "127.0.0.1" in {address for _, address in addresses()}


@pytest.mark.parametrize(
    "caller",
    [
        "127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1", "192.168.7.99", "::ffff:192.168.7.99",
        "2001:db8:7::99", "fe80::99%eth0", "fe80::99", "169.254.3.4",
    ],
)  # fmt: skip
def test_addresses_on_this_machines_networks_are_near(networks: Networks, caller: str) -> None:
    assert networks.has(caller)
    assert networks.has(caller)


@pytest.mark.parametrize(
    "caller",
    ["192.168.8.1", "8.8.8.8", "::ffff:8.8.8.8", "2001:db8:8::1", "10.8.0.3", "0.0.0.0"],  # noqa: S104
)
def test_other_addresses_are_not_near(networks: Networks, caller: str) -> None:
    assert not networks.has(caller)


def test_networks_are_updated_after_a_while(
    networks: Networks, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s = 1000.0
    monkeypatch.setattr("flamenco_p2p.clock.steady_s", lambda: now_s)
    assert networks.has("192.168.7.99")
    monkeypatch.setattr(psutil, "net_if_addrs", dict)
    assert networks.has("192.168.7.99")
    now_s += 11
    assert not networks.has("192.168.7.99")


def test_the_real_networks_of_this_machine_can_be_read() -> None:
    assert own_networks()


WIRE = Interface("eth0", "192.168.7.20", 24)
CABLE = Interface("eth1", "169.254.3.4", 16)


def test_the_network_of_an_address_is_found() -> None:
    nearby = NearbyNetworks(((WIRE, "studio"), (CABLE, DIRECT_LINK)))
    assert nearby.network_id_for("192.168.7.99") == "studio"
    assert nearby.network_id_for("::ffff:192.168.7.99") == "studio"
    assert nearby.network_id_for("169.254.9.9") == DIRECT_LINK
    assert nearby.network_id_for("127.0.0.1") == DIRECT_LINK
    assert nearby.network_id_for("192.168.7.20") == DIRECT_LINK  # this machine itself
    assert nearby.network_id_for("8.8.8.8") is None
    assert nearby.network_id_for("fe80::1%eth0") is None


def test_the_network_of_a_vm_is_known_though_it_is_not_searched() -> None:
    adapters = describe_adapters([Interface("virbr0", "192.168.122.1", 24)], {})
    nearby = NearbyNetworks(((WIRE, "studio"),), adapters=adapters)
    assert nearby.network_id_for("192.168.122.9") == "? 192.168.122.0/24"


def test_the_networks_nearby_this_machine_are_found() -> None:
    assert any(each.loopback for each in interfaces())
    assert [name for _, name in find_nearby_networks("127.0.0.1").seen] == [DIRECT_LINK]
    assert find_nearby_networks().seen


@pytest.mark.parametrize(("host", "shown"), [("", "10.39.0.2"), ("127.0.0.1", "127.0.0.1")])
def test_links_name_the_address_on_the_network(
    host: str, shown: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = (Interface("lo", "127.0.0.1", 8), Interface("eth0", "10.39.0.2", 24))
    monkeypatch.setattr("flamenco_p2p.system.networks.interfaces", lambda: found)
    monkeypatch.setattr(
        "flamenco_p2p.system.networks.addresses", lambda: [(one.name, one.address) for one in found]
    )
    assert url_for_others(host, "http://127.0.0.1:8081") == f"http://{shown}:8081"

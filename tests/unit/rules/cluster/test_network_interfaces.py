"""The farm uses the interfaces that lead to other machines."""

import pytest

from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.network_interfaces import (
    Interface,
    private_network_of,
    select_interfaces,
    usable_addresses,
)

LO = Interface("lo", "127.0.0.1", 8)
WIRE = Interface("enp3s0", "192.168.7.20", 24)
WIFI = Interface("wlan0", "192.168.9.20", 24)
DOCKER = Interface("docker0", "172.17.0.1", 16)
VETH = Interface("veth1", "10.0.0.2", 24)
VPN = Interface("tun0", "10.8.0.2", 24, medium=Medium.TUNNEL)
WIRE_6 = Interface("enp3s0", "fd00:77::1", 64)
LINK_6 = Interface("enp3s0", "fe80::1", 64)
LO_6 = Interface("lo", "::1", 128)


@pytest.mark.parametrize(
    ("found", "host", "chosen"),
    [
        ([LO, WIRE, WIFI, DOCKER, VPN], "0.0.0.0", [WIRE, WIFI]),  # noqa: S104 -- only compared
        ([LO, WIRE, WIFI, DOCKER], "", [WIRE, WIFI]),
        ([LO, WIRE, WIFI], "::", [WIRE, WIFI]),
        ([LO, WIRE, WIFI], "192.168.9.20", [WIFI]),
        ([LO, WIRE], "127.0.0.1", [LO]),
        ([LO, WIRE], "localhost", [LO]),
        ([LO, WIRE, VPN], "10.8.0.2", [VPN]),  # the user's own choice
        ([LO, WIRE], "10.1.2.3", [WIRE]),  # an address that the machine has lost
        ([LO, VETH], "", [VETH]),  # inside a container or a test's network
        ([LO, VPN], "", [LO]),
        ([LO], "", [LO]),
        ([], "", []),
    ],
)
def test_interfaces_to_other_machines_are_selected(
    found: list[Interface], host: str, chosen: list[Interface]
) -> None:
    assert select_interfaces(found, host) == tuple(chosen)


@pytest.mark.parametrize(
    "name",
    [
        "docker0", "br-0123456789ab", "veth12ab", "virbr0", "vmnet8", "vboxnet0", "lxdbr0", "cni0",
        "podman0", "tap0", "bridge100",
        "vEthernet (WSL (Hyper-V firewall))", "vEthernet (Default Switch)",
    ],
)  # fmt: skip
def test_virtual_networks_are_ignored(name: str) -> None:
    assert select_interfaces([WIRE, Interface(name, "172.18.0.1", 16)], "") == (WIRE,)


@pytest.mark.parametrize(
    "name",
    ["eth0", "eno1", "wlp2s0", "br0", "bridge0", "bond0", "Ethernet 2", "vEthernet (External)"],
)
def test_ordinary_interfaces_are_selected(name: str) -> None:
    own = Interface(name, "172.18.0.1", 16)
    assert select_interfaces([LO, own], "") == (own,)


def test_an_interface_that_is_down_is_ignored() -> None:
    assert select_interfaces([LO, Interface("eth0", "192.168.7.20", 24, up=False)], "") == (LO,)


def test_networks_of_two_machines_have_no_broadcast_address() -> None:
    assert WIRE.broadcast == "192.168.7.255"
    assert Interface("eth0", "192.168.7.20", 31).broadcast is None
    assert Interface("eth0", "192.168.7.20", 32).broadcast is None


@pytest.mark.parametrize(
    ("found", "usable"),
    [
        ([LO, LO_6, WIRE, WIRE_6, LINK_6], [LO, WIRE]),
        ([LO, LO_6, WIRE_6, LINK_6], [LO, WIRE_6]),
        ([LO, LO_6, LINK_6], [LO, LINK_6]),
    ],
)
def test_ipv6_is_used_where_there_is_nothing_else(
    found: list[Interface], usable: list[Interface]
) -> None:
    assert usable_addresses(found) == tuple(usable)
    assert select_interfaces(usable, "")[0] == usable[-1]


@pytest.mark.parametrize(
    ("address", "network"),
    [
        ("100.102.7.2", "100.64.0.0/10"),
        ("::ffff:10.8.0.2", "10.8.0.0/24"),
        ("fd7a:115c:a1e0::2", "fd7a:115c:a1e0::/64"),
        ("8.8.8.8", ""),
        ("2a00::1", ""),
    ],
)
def test_only_private_networks_can_be_offered(address: str, network: str) -> None:
    assert private_network_of(address) == network

"""This machine's network cards, and packets that never leave it."""

import socket
from types import SimpleNamespace

import psutil
import pytest

from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.system import networks
from flamenco_p2p.system.power import magic_packet, own_cards, send_magic_packets

MAC = "02:f2:00:00:00:01"


def test_a_node_for_its_own_machine_only_sends_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    def no_socket(*_: object) -> None:
        raise AssertionError("a packet would be sent")

    loopback = next(str(one.network) for one in networks.interfaces() if one.loopback)
    monkeypatch.setattr(socket, "socket", no_socket)
    assert own_cards("127.0.0.1") == ()
    send_magic_packets([NetworkCard(MAC, loopback)], "127.0.0.1")


def test_cards_are_named_by_hardware_address_and_network(monkeypatch: pytest.MonkeyPatch) -> None:
    link = SimpleNamespace(family=psutil.AF_LINK, address="02-F2-00-00-00-01")  # as on Windows
    monkeypatch.setattr(psutil, "net_if_addrs", lambda: {"eth0": [link]})
    monkeypatch.setattr(networks, "interfaces", lambda: (Interface("eth0", "10.77.0.1", 24),))
    assert own_cards("") == (NetworkCard(MAC, "10.77.0.0/24"),)


def test_a_magic_packet_repeats_the_hardware_address() -> None:
    assert magic_packet(MAC) == b"\xff" * 6 + b"\x02\xf2\x00\x00\x00\x01" * 16


def test_the_address_behind_which_macos_hides_cards_is_no_card(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    link = SimpleNamespace(family=psutil.AF_LINK, address="02:00:00:00:00:00")
    monkeypatch.setattr(psutil, "net_if_addrs", lambda: {"en0": [link]})
    monkeypatch.setattr(networks, "interfaces", lambda: (Interface("en0", "10.77.0.1", 24),))
    assert own_cards("") == ()

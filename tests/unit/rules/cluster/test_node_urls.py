"""The URLs of a node, the best first."""

import pytest

from flamenco_p2p.rules.cluster.network_interfaces import Interface, node_urls, urls_for_caller

STUDIO = Interface("eth0", "10.1.0.5", 24)
OFFICE = Interface("wlan0", "192.168.7.20", 24)
LOOPBACK = Interface("lo", "127.0.0.1", 8)
FOUND = [
    ("lo", "127.0.0.1"),
    ("lo", "::1"),
    ("wlan0", "192.168.7.20"),
    ("wlan0", "169.254.3.4"),
    ("eth0", "fe80::1%eth0"),
    ("eth0", "2001:db8::5"),
    ("eth0", "10.1.0.5"),
    ("docker0", "172.17.0.1"),
]


def test_urls_are_on_the_farms_networks_with_ipv4_first() -> None:
    assert node_urls(FOUND, [STUDIO, OFFICE], "", 8080) == (
        "http://10.1.0.5:8080/",
        "http://192.168.7.20:8080/",
        "http://[2001:db8::5]:8080/",
    )


def test_a_machine_without_a_network_has_loopback_urls() -> None:
    urls = node_urls(FOUND, [LOOPBACK], "", 80)
    assert urls == ("http://127.0.0.1:80/", "http://[::1]:80/")


def test_a_link_local_address_is_the_last_resort() -> None:
    direct = [("eth0", "169.254.3.4"), ("eth0", "fe80::1")]
    assert node_urls(direct, [Interface("eth0", "169.254.3.4", 16)], "", 8080) == (
        "http://169.254.3.4:8080/",
    )


@pytest.mark.parametrize(
    ("host", "url"),
    [("10.1.0.5", "http://10.1.0.5:81/"), ("2001:db8::5", "http://[2001:db8::5]:81/"),
     ("anna.lan", "http://anna.lan:81/")],
)  # fmt: skip
def test_a_node_that_listens_on_one_address_has_one_url(host: str, url: str) -> None:
    assert node_urls(FOUND, [STUDIO, OFFICE], host, 81) == (url,)


def test_urls_on_the_callers_network_come_first() -> None:
    urls = ("http://10.1.0.5:8080/", "http://192.168.7.20:8080/")
    assert urls_for_caller("192.168.7.99", urls, [STUDIO, OFFICE]) == urls[::-1]
    assert urls_for_caller("10.1.0.99", urls, [STUDIO, OFFICE]) == urls


def test_only_callers_on_this_machine_get_loopback_urls() -> None:
    urls = ("http://127.0.0.1:8080/",)
    assert urls_for_caller("10.1.0.99", urls, [STUDIO]) == ()
    assert urls_for_caller("127.0.0.1", urls, [LOOPBACK]) == urls
    assert urls_for_caller("10.1.0.99", ("http://localhost:8080/",), [STUDIO]) == ()


def test_the_private_address_with_the_router_comes_first() -> None:
    found = [("game", "26.3.4.5"), ("vm", "192.168.56.1"), ("eth0", "192.168.178.20")]
    interfaces = [Interface(name, address, 24) for name, address in found]
    urls = node_urls(found, interfaces, "", 80, routed="192.168.178.20")
    assert urls == tuple(f"http://{address}:80/" for _, address in reversed(found))

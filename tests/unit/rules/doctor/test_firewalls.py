"""Firewall rules are read from texts like those of real systems."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.rules.firewalls import (
    Firewall,
    iptables_drops_input,
    nftables_drops_input,
    read_macos_firewall,
    read_windows_firewall,
)

NFT = """table inet filter {
    chain input {
        type filter hook input priority filter; policy %s;
        tcp dport 22 accept
        %s
    }
    chain output {
        type filter hook output priority filter; policy drop;
    }
}"""


@pytest.mark.parametrize(
    ("policy", "rule", "drops"),
    [
        ("drop", "", True),
        ("accept", "counter packets 5 bytes 300 drop", True),
        ("accept", "reject with icmpx admin-prohibited", True),
        ("accept", "counter accept", False),
        ("accept", "ip saddr @banned reject", False),
    ],
)
def test_nftables_rules_that_drop_incoming_packets_are_recognized(
    policy: str, rule: str, *, drops: bool
) -> None:
    assert nftables_drops_input(NFT % (policy, rule)) is drops


@pytest.mark.parametrize(
    ("rules", "drops"),
    [
        ("-P INPUT ACCEPT", False),
        ("-P INPUT DROP", True),
        ("-P INPUT ACCEPT\n-A INPUT -p tcp -m tcp --dport 22 -j ACCEPT\n-A INPUT -j REJECT", True),
        ("-P INPUT ACCEPT\n-A INPUT -s 10.0.0.9/32 -j DROP", False),
        ("", False),
    ],
)
def test_iptables_rules_that_drop_incoming_packets_are_recognized(
    rules: str, *, drops: bool
) -> None:
    assert iptables_drops_input(rules) is drops


PYTHON = r"C:\Users\anna\AppData\Local\Programs\flamenco-p2p\python\python.exe"
ON = {"EnableFirewall": 1, "DoNotAllowExceptions": 0}
HOME = {"Domain": ON, "Private": ON, "Public": ON}
DOMAIN, PRIVATE, PUBLIC = 1, 2, 4
INSTALLED = (
    f"v2.31|Action=Allow|Active=TRUE|Dir=In|Profile=Domain|Profile=Private|App={PYTHON}"
    "|Name=flamenco-p2p|"
)
CANCELLED = (
    f"v2.31|Action=Block|Active=TRUE|Dir=In|Protocol=6|Profile=Private|Profile=Public|App={PYTHON}"
    "|Name=python.exe|Desc=python.exe|Defer=User|"
)
OF_OTHERS = (
    r"v2.31|Action=Allow|Active=TRUE|Dir=In|Protocol=17|LPort=5353|App=C:\WINDOWS\system32"
    r"\svchost.exe|Svc=dnscache|Name=@FirewallAPI.dll,-37303|EmbedCtxt=@FirewallAPI.dll,-37302|",
    r"v2.31|Action=Allow|Active=TRUE|Dir=In|Protocol=6|LPort=RPC|App=C:\WINDOWS\system32"
    r"\svchost.exe|Svc=schedule|Name=@FirewallAPI.dll,-33253|",
    "v2.31|Action=Allow|Active=TRUE|Dir=In|AppPkgId=S-1-15-2-1|Name=@{Microsoft.Photos}|",
    r"v2.31|Action=Block|Active=TRUE|Dir=In|App=C:\Games\game.exe|Name=game|",
)


def on_windows(
    *rules: str, in_use: int = PRIVATE, settings: Any = HOME, port: int = 8080
) -> Firewall:
    (firewall,) = read_windows_firewall(settings, (*OF_OTHERS, *rules), in_use, PYTHON, port) or ()
    return firewall


@pytest.mark.parametrize(
    "rule",
    [
        INSTALLED,
        INSTALLED.replace(PYTHON, PYTHON.upper()),
        "v2.31|Action=Allow|Active=TRUE|Dir=In|Protocol=6|LPort=8080|Name=mine|",
        "v2.31|Action=Allow|Active=TRUE|Dir=In|Protocol=6|LPort2_10=8000-8100|Name=mine|",
        "v2.31|Action=Allow|Active=TRUE|Dir=In|Protocol=6|LPort=80|LPort=8080|Name=mine|",
    ],
)
def test_a_windows_rule_allows_the_program_or_its_port(rule: str) -> None:
    assert on_windows(rule).allows


@pytest.mark.parametrize(
    "rule",
    [
        INSTALLED.replace("TRUE", "FALSE"),
        INSTALLED.replace("Dir=In", "Dir=Out"),
        INSTALLED.replace("Dir=In", "Dir=In|Protocol=17"),
        INSTALLED.replace("Dir=In", "Dir=In|LPort=9000"),
        INSTALLED.replace("|Profile=Private", ""),
        INSTALLED.replace("python.exe", "pythonw.exe"),
        "",
    ],
)
def test_windows_blocks_a_program_without_a_matching_rule(rule: str) -> None:
    assert on_windows(rule).obstacles == ("program not allowed",)


@given(st.permutations([INSTALLED, CANCELLED, *OF_OTHERS]))
def test_a_blocking_windows_rule_has_priority_in_any_order(rules: list[str]) -> None:
    (firewall,) = read_windows_firewall(HOME, rules, PRIVATE, PYTHON, 8080) or ()
    assert firewall.obstacles == ("program blocked",)


@given(st.integers(1, 65535), st.integers(1, 65535), st.integers(1, 65535))
def test_a_port_range_includes_both_ends(first: int, last: int, port: int) -> None:
    rule = f"v2.31|Action=Allow|Active=TRUE|Dir=In|Protocol=6|LPort2_10={first}-{last}|Name=x|"
    assert on_windows(rule, port=port).allows is (first <= port <= last)


def test_a_public_network_is_the_first_obstacle_on_windows() -> None:
    assert on_windows(INSTALLED, in_use=PUBLIC).obstacles == ("public network",)
    assert on_windows(in_use=PUBLIC).obstacles == ("public network", "program not allowed")
    assert on_windows(INSTALLED, in_use=PUBLIC | PRIVATE).allows
    assert on_windows(CANCELLED, in_use=DOMAIN | PRIVATE).obstacles == ("program not allowed",)
    assert on_windows(INSTALLED, in_use=DOMAIN).allows
    assert on_windows(INSTALLED, in_use=0).allows  # not known


def test_windows_firewall_may_block_everything_or_be_off() -> None:
    shut = HOME | {"Private": ON | {"DoNotAllowExceptions": 1}}
    assert on_windows(INSTALLED, settings=shut).obstacles == ("all is blocked",)
    off = HOME | {"Private": {"EnableFirewall": 0}}
    assert read_windows_firewall(off, (), PRIVATE, PYTHON, 8080) == ()
    assert on_windows(settings=off, in_use=PUBLIC).obstacles == ("public network",)


def test_an_unreadable_registry_gives_an_unknown_state() -> None:
    assert (
        read_windows_firewall({"Domain": {}, "Private": {}, "Public": {}}, (), 0, PYTHON, 8080)
        is None
    )


IN_APP = "/Library/Frameworks/Python.framework/Versions/3.13/Resources/Python.app"
APPS = (
    "ALF: total number of apps = 3 \n\n"
    "1 :  /usr/libexec/rapportd \n \t ( Allow incoming connections ) \n\n"
    f"2 :  {IN_APP} \n \t ( Allow incoming connections ) \n\n"
    "3 :  /opt/farm/bin/python3.13 \n \t ( Block incoming connections ) \n\n"
)


@pytest.mark.parametrize(
    ("program", "obstacles"),
    [
        (f"{IN_APP}/Contents/MacOS/Python", ()),
        ("/usr/libexec/rapportd", ()),
        ("/opt/farm/bin/python3.13", ("program not allowed",)),
        ("/opt/farm/bin/python3", ("program not allowed",)),
    ],
)
def test_macos_allows_the_apps_that_it_lists_as_allowed(program: str, obstacles: Any) -> None:
    (firewall,) = read_macos_firewall("Firewall is enabled. (State = 1)", APPS, program) or ()
    assert firewall.obstacles == obstacles
    assert firewall.allows is not bool(obstacles)


def test_macos_firewall_may_block_everything_or_be_off() -> None:
    shut = "Firewall is blocking all non-essential incoming connections. (State = 2)"
    (firewall,) = read_macos_firewall(shut, APPS, "/usr/libexec/rapportd") or ()
    assert firewall.obstacles == ("all is blocked",)
    assert read_macos_firewall("Firewall is disabled. (State = 0)", APPS, "/x") == ()
    assert read_macos_firewall("", "", "/x") is None

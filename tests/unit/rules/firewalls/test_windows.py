"""Windows' firewall is judged for the farm's adapter. None of this has run on a real Windows.

`RECORDED` is output that a user posted. The other listings follow its format, and the rules are
written after published exports of the registry.
"""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.rules.firewalls.remedies import firewall_remedy
from flamenco_p2p.rules.firewalls.windows import (
    firewall_on,
    other_firewalls,
    parse_profiles,
    read_profile,
)

# https://github.com/PowerShell/PowerShell/issues/13654
RECORDED = """
Name             : Andromeda
InterfaceAlias   : Wi-Fi
InterfaceIndex   : 3
NetworkCategory  : Private
IPv4Connectivity : Internet
IPv6Connectivity : NoTraffic
"""
OTHERS = """
InterfaceAlias  : Tailscale
NetworkCategory : Private

InterfaceAlias  : WLAN 2
NetworkCategory : Public

InterfaceAlias  : Büro
NetworkCategory : DomainAuthenticated

InterfaceAlias  : wg-home
NetworkCategory : Public
"""
PROFILES = parse_profiles((RECORDED + OTHERS).replace("\n", "\r\n"))
PYTHON = r"C:\Users\anna\AppData\Local\Programs\flamenco-p2p\python\python.exe"
ON = {"EnableFirewall": 1, "DoNotAllowExceptions": 0}
HOME = {"Domain": ON, "Private": ON, "Public": ON}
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


def on_windows(*rules: str, adapters=("Wi-Fi",), settings: Any = HOME, port: int = 8080) -> Any:
    by_profile = {
        name: read_profile(name, values, (*OF_OTHERS, *rules), PYTHON, port)
        for name, values in settings.items()
    }
    return firewall_on(adapters, PROFILES, by_profile)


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
    assert on_windows(rule).cause == "program not allowed"


@given(st.permutations([INSTALLED, CANCELLED, *OF_OTHERS]))
def test_a_blocking_windows_rule_has_priority_in_any_order(rules: list[str]) -> None:
    assert on_windows(*rules).cause == "program blocked"


@given(st.integers(1, 65535), st.integers(1, 65535), st.integers(1, 65535))
def test_a_port_range_includes_both_ends(first: int, last: int, port: int) -> None:
    rule = f"v2.31|Action=Allow|Active=TRUE|Dir=In|Protocol=6|LPort2_10={first}-{last}|Name=x|"
    assert on_windows(rule, port=port).allows is (first <= port <= last)


@pytest.mark.parametrize(
    ("adapters", "allows"),
    [
        (["Wi-Fi"], True),
        (["Büro"], True),
        (["WLAN 2"], False),
        (["Tailscale", "WLAN 2"], False),
        (["Wi-Fi", "wg-home"], False),
        (["not listed"], None),
    ],
)
def test_each_adapter_is_judged_by_its_own_profile(adapters, allows) -> None:
    assert on_windows(INSTALLED, adapters=adapters).allows is allows


def test_the_profile_need_not_be_known_if_private_and_public_agree() -> None:
    everywhere = INSTALLED.replace("|Profile=Domain|Profile=Private", "")
    assert on_windows(everywhere, adapters=["not listed"]).allows
    assert on_windows(CANCELLED, adapters=["not listed"]).allows is False


def test_windows_firewall_may_block_everything_allow_everything_or_be_off() -> None:
    shut = HOME | {"Private": ON | {"DoNotAllowExceptions": 1}}
    assert on_windows(INSTALLED, settings=shut).cause == "all is blocked"
    assert on_windows(settings=HOME | {"Private": ON | {"DefaultInboundAction": 0}}).allows
    off = HOME | {"Private": {"EnableFirewall": 0}}
    assert on_windows(settings=off) is None
    assert on_windows(settings=off, adapters=["WLAN 2"]).allows is False


def test_a_firewall_without_the_setting_is_on() -> None:
    assert on_windows(settings=HOME | {"Private": {}}).allows is False


def test_the_active_firewall_of_another_maker_is_named() -> None:
    listing = (
        "\r\ndisplayName  : Norton 360\r\nproductState : 331776\r\n"
        "\r\ndisplayName  : Pare-feu expiré\r\nproductState : 262144\r\n"
    )
    (firewall,) = other_firewalls(listing, PYTHON)
    assert (firewall.name, firewall.allows) == ("Norton 360", None)
    remedy = firewall_remedy(firewall, 8080, [5353])
    assert "“Norton 360”" in remedy
    assert remedy.endswith(f"{PYTHON}.")

"""Judge Windows' firewall by its registry values, since the output of netsh is localised."""

import re
from collections.abc import Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from flamenco_p2p.rules.firewalls.state import Firewall, FirewallCause, port_in_range, strictest

_TCP: Final = "6"
_PROFILE_OF_ADAPTER: Final = re.compile(
    r"InterfaceAlias *: ([^\r\n]+).*?NetworkCategory *: (Domain|Private|Public)", re.DOTALL
)
_PRODUCT: Final = re.compile(r"displayName *: ([^\r\n]+)\s+productState *: (\d+)")
_PRODUCT_IS_ON: Final = 0x1000


def other_firewalls(listing: str, program: str) -> list[Firewall]:
    """Return the active firewalls of other makers that Windows Security lists.

    Such a product takes over from Windows' own firewall, and its rules cannot be read.
    """
    return [
        Firewall(kind="other", product=name.strip(), program=program)
        for name, state in _PRODUCT.findall(listing)
        if int(state) & _PRODUCT_IS_ON
    ]


def parse_profiles(listing: str) -> dict[str, str]:
    """Return the profile of each adapter, from what `Get-NetConnectionProfile` prints."""
    return {name.strip(): profile for name, profile in _PROFILE_OF_ADAPTER.findall(listing)}


def read_profile(
    profile: str, settings: Mapping[str, object], rules: Iterable[str], program: str, port: int
) -> Firewall | None:
    """Judge Windows' firewall for one profile (Domain, Private or Public); None if it is off.

    `settings` and `rules` are as in the registry, with environment variables replaced.
    """
    if not settings.get("EnableFirewall", 1):
        return None
    actions = {
        rule.action
        for rule in map(_Rule, rules)
        if rule.allows_or_blocks(program, port) and rule.applies_to_network(profile)
    }
    cause: FirewallCause | None = None
    if settings.get("DoNotAllowExceptions"):
        cause = "all is blocked"
    elif "Block" in actions:  # A rule that blocks has priority over one that allows.
        cause = "program blocked"
    elif "Allow" not in actions and settings.get("DefaultInboundAction", 1):
        cause = "program not allowed"
    return Firewall(kind="Windows Firewall", allows=cause is None, program=program, cause=cause)


def firewall_on(
    adapters: Iterable[str], profiles: Mapping[str, str], by_profile: Mapping[str, Firewall | None]
) -> Firewall | None:
    """Return the strictest firewall on any of these adapters; None if it is off on all.

    `profiles` maps adapters to their profiles. An unlisted adapter may be private or public.
    """
    found = [
        by_profile[profiles[name]] if name in profiles else _on_unknown_profile(by_profile)
        for name in adapters
    ]
    return strictest(found)


def _on_unknown_profile(by_profile: Mapping[str, Firewall | None]) -> Firewall | None:
    possible = by_profile["Private"], by_profile["Public"]
    worst = strictest(possible)
    if worst is None or worst.allows or all(one and not one.allows for one in possible):
        return worst
    return replace(worst, allows=None)


class _Rule:
    """A rule of Windows' firewall: `v2.31|Action=Allow|Dir=In|…`. A missing field matches all."""

    def __init__(self, text: str) -> None:
        self._fields: dict[str, list[str]] = {}
        for word in text.split("|"):
            name, _, value = word.partition("=")
            self._fields.setdefault("LPort" if name.startswith("LPort") else name, []).append(value)
        self.action = self._fields.get("Action", [""])[0]

    def applies_to_network(self, network: str) -> bool:
        return network in self._fields.get("Profile", [network])

    def allows_or_blocks(self, program: str, port: int) -> bool:
        """Return whether the rule is active and applies to incoming TCP for the program or port."""
        fields = self._fields
        apps, ports = fields.get("App", []), fields.get("LPort", [])
        return (
            fields.get("Active") == ["TRUE"]
            and fields.get("Dir") == ["In"]
            and fields.get("Protocol", [_TCP]) == [_TCP]
            and bool(apps or ports)
            and all(app.casefold() == program.casefold() for app in apps)
            and (not ports or any(port_in_range(each, port) for each in ports))
        )

"""What is known about an active firewall, on any system."""

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

FirewallKind = Literal[
    "ufw", "firewalld", "nftables", "iptables", "Windows Firewall", "macOS Firewall", "other"
]
FirewallCause = Literal["all is blocked", "program blocked", "program not allowed"]


class Firewall(Struct, frozen=True, kw_only=True):
    kind: FirewallKind
    # Whether connections to the farm's port get in; None if the rules do not tell.
    allows: bool | None = None
    program: str = ""  # The path of this program, as Windows and macOS have rules for programs.
    cause: FirewallCause | None = None  # Why this program is blocked.
    zone: str = ""  # The zone of firewalld for the farm's adapter; "" means its default zone.
    product: str = ""  # The name of the firewall, if it comes from another maker than the system's.

    @property
    def name(self) -> str:
        return self.product or self.kind


def strictest(firewalls: Iterable[Firewall | None]) -> Firewall | None:
    """Return the strictest firewall: one that blocks, else one that may block, else any."""
    order = (False, None, True)
    return min(filter(None, firewalls), key=lambda one: order.index(one.allows), default=None)


def port_in_range(ports: str, port: int) -> bool:
    """Return whether a text such as `8080` or `8000-8100` includes a port; `http` never does."""
    first, _, last = ports.partition("-")
    ends = (first, last or first)
    return all(end.isdecimal() for end in ends) and int(ends[0]) <= port <= int(ends[1])

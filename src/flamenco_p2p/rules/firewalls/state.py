"""What is known about an active firewall, on any system."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

FirewallKind = Literal[
    "ufw", "firewalld", "nftables", "iptables", "Windows Firewall", "macOS Firewall", "other"
]
FirewallCause = Literal["all is blocked", "program blocked", "program not allowed"]


class Firewall(Struct, frozen=True, kw_only=True):
    kind: FirewallKind
    allows: bool | None = None  # connections to the farm's port; None: its rules do not tell
    program: str = ""  # ours: Windows and macOS have rules for programs
    cause: FirewallCause | None = None  # why the program is blocked
    zone: str = ""  # of firewalld, for the farm's adapter; "" is its default zone
    product: str = ""  # the name of another maker's firewall

    @property
    def name(self) -> str:
        return self.product or self.kind


def strictest(firewalls: Iterable[Firewall | None]) -> Firewall | None:
    """Return a firewall that blocks, else one that may block, else any that is active."""
    order = (False, None, True)
    return min(filter(None, firewalls), key=lambda one: order.index(one.allows), default=None)


def port_in_range(ports: str, port: int) -> bool:
    """Return whether `8080` or `8000-8100` includes a port; names of ports never do."""
    first, _, last = ports.partition("-")
    ends = (first, last or first)
    return all(end.isdecimal() for end in ends) and int(ends[0]) <= port <= int(ends[1])

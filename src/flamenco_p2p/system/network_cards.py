"""The addresses of this computer's network cards: it has them under another system, too."""

from __future__ import annotations

import re
from typing import Final

_ETHERNET: Final = "[0-9a-f]{2}(:[0-9a-f]{2}){5}"
_VIRTUAL: Final = (  # VirtualBox, VMware, Hyper-V, Xen, Parallels: copied machines may share them
    "08:00:27", "00:05:69", "00:0c:29", "00:1c:14", "00:50:56", "00:15:5d", "00:16:3e", "00:1c:42",
)  # fmt: skip


def unique_addresses() -> tuple[str, ...]:
    """Return the addresses that no other computer has. Blocks."""
    import psutil  # slow to import, and commands rarely need it

    found = (one for each in psutil.net_if_addrs().values() for one in each)
    cards = {one.address.replace("-", ":").lower() for one in found if one.family == psutil.AF_LINK}
    return tuple(sorted(filter(is_unique, cards)))


def is_unique(address: str) -> bool:
    """Return whether a maker gave an address to a single card."""
    if re.fullmatch(_ETHERNET, address) is None or address.startswith(_VIRTUAL):
        return False
    is_group_or_local = int(address[:2], 16) & 3
    return not is_group_or_local and address != "00:00:00:00:00:00"


def is_same_computer(before: tuple[str, ...], now: tuple[str, ...]) -> bool:
    """Return whether two lists of addresses are of one computer.

    Adapters move between computers, so one common address proves nothing.
    """
    return bool(before and now) and (set(before) <= set(now) or set(now) <= set(before))

"""When and by whom a value was set: of two branches of history, the later stamp counts.

A stamp is the decision's place in time (milliseconds << 16 | count) and a node's id. Places never
go back, not even after a machine with a wrong clock has managed the farm. If a place is ahead of
the time of day, the stamp ends with how far.
"""

from typing import Final

from flamenco_p2p.farm.ids import NodeId

_HLC_BYTES: Final = 8
_AHEAD_BYTES: Final = 6
LENGTH: Final = _HLC_BYTES + 16
"""Without an end; what was never set has a shorter one."""


def new_stamp(hlc: int, node: NodeId, ahead_ms: int) -> bytes:
    end = ahead_ms.to_bytes(_AHEAD_BYTES, "big") if ahead_ms else b""
    return hlc.to_bytes(_HLC_BYTES, "big") + node + end


def place_of(stamp: bytes) -> int:
    return int.from_bytes(stamp[:_HLC_BYTES], "big")


def time_of(stamp: bytes) -> int:
    """Return the time of day, in milliseconds since 1970."""
    return (place_of(stamp) >> 16) - int.from_bytes(stamp[LENGTH:], "big")


def just_after(stamp: bytes) -> bytes:
    """Return the earliest stamp that is later; of the same node, at the same time."""
    return (place_of(stamp) + 1).to_bytes(_HLC_BYTES, "big") + stamp[_HLC_BYTES:]


def limited(stamp: bytes, latest: int) -> bytes:
    """Return the stamp, moved to the place `latest` if it is later."""
    if place_of(stamp) <= latest:
        return stamp
    ahead_ms = max(0, (latest >> 16) - time_of(stamp))
    return new_stamp(latest, NodeId(stamp[_HLC_BYTES:LENGTH]), ahead_ms)

"""Positions in the farm's log, as text that any node understands.

Each event of the state stream has one. A client sends it with its next request, which is then
answered by a node that has at least the same changes.
"""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.query_parameters import parse_number
from flamenco_p2p.cluster.status import ClusterStatus

LOG_POSITION_HEADER: Final = "X-Farm-Known"


def format_log_position(cluster: ClusterStatus, index: int) -> str:
    """Return the text for an index in the log."""
    return f"{cluster.view().generation.hex()}-{index}"


def parse_log_position(cluster: ClusterStatus, text: str) -> int | None:
    """Return the index; None if the text is invalid or from another generation."""
    generation, _, index = text.rpartition("-")
    return parse_number(index) if generation == cluster.view().generation.hex() else None

"""Reads the node's messages about firewalls and network trust, which the panel shows."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class NetworkObstacle:
    line: str
    details: str
    remedy: str
    action: str
    button: str
    network_ids: tuple[str, ...] = ()


def read_obstacle(cluster: Mapping[str, Any]) -> NetworkObstacle | None:
    raw = cluster.get("obstacle")
    return _read(raw) if raw else None


def read_first_network(cluster: Mapping[str, Any]) -> NetworkObstacle | None:
    """Return the message about the network that a new node has trusted without asking, if any."""
    raw = cluster.get("first_network")
    return _read({**raw, "action": "distrust"}) if raw else None


def _read(raw: Mapping[str, Any]) -> NetworkObstacle:
    return NetworkObstacle(
        line=raw["line"],
        details=raw["details"],
        remedy=raw["remedy"].replace("`", ""),
        action=raw["action"],
        button=raw["button"],
        network_ids=tuple(raw.get("fingerprints") or ()),
    )

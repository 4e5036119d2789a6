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


def read_trust_question(cluster: Mapping[str, Any]) -> NetworkObstacle | None:
    """Return the question whether to trust the network on which another node has appeared."""
    raw = cluster.get("trust_question")
    return _read({**raw, "action": "answer", "button": "Trust This Network"}) if raw else None


def _read(raw: Mapping[str, Any]) -> NetworkObstacle:
    return NetworkObstacle(
        line=raw["line"],
        details=raw["details"],
        remedy=raw["remedy"].replace("`", ""),
        action=raw["action"],
        button=raw["button"],
        network_ids=tuple(raw.get("fingerprints") or ()),
    )

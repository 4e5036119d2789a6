"""What keeps other machines away from this one, as its node words it."""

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
    fingerprints: tuple[str, ...] = ()


def read_obstacle(cluster: Mapping[str, Any]) -> NetworkObstacle | None:
    if not (raw := cluster.get("obstacle")):
        return None
    return NetworkObstacle(
        line=raw["line"],
        details=raw["details"],
        remedy=raw["remedy"].replace("`", ""),
        action=raw["action"],
        button=raw["button"],
        fingerprints=tuple(raw.get("fingerprints") or ()),
    )

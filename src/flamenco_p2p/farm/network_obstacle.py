"""The line and the button with which panel, page and `status` explain a closed network."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

ObstacleAction = Literal["trust", "allow", "open-settings", "explain"]


class NetworkObstacle(Struct, frozen=True, kw_only=True):
    """What keeps other machines away from this one: in a short `line`, and in `details`.

    `remedy`: a line of advice, then one for each command. `button`: the label for the `action`.
    "trust" sends the `fingerprints` to `addHomes`; "allow" and "open-settings" call
    `allowConnections`; "explain" shows the remedy.
    """

    code: str
    line: str
    details: str
    remedy: str
    action: ObstacleAction
    button: str
    fingerprints: tuple[str, ...] = ()

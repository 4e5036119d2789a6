"""The lines and buttons with which panel, page and `status` explain a closed or open network."""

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


class TrustQuestion(Struct, frozen=True, kw_only=True):
    """Asks whether to trust the network of another node: in a `line`, and in `details`.

    The answer sends the `fingerprints` to `addHomes` or to `distrustNetworks`. `remedy` names the
    commands for both.
    """

    line: str
    details: str
    remedy: str
    fingerprints: tuple[str, ...]

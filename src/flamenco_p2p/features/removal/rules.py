"""Decides when a node that came with the add-on asks whether it stays."""

from enum import StrEnum
from typing import Final

from msgspec import Struct

from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse

RECENT_INPUT_S: Final = 60.0


class Stage(StrEnum):
    """How far the question is. The values are stored."""

    HAS_ADDON = "has-addon"
    MISSED_ONCE = "missed-once"  # an update may be replacing the add-on
    ON_PAGE = "on-page"
    SHOWN = "shown"  # the node has opened its page
    KEPT = "kept"

    @property
    def is_asking(self) -> bool:
        return self in (Stage.ON_PAGE, Stage.SHOWN)


class RemovalOrder(Struct, frozen=True):
    """The node is to be deleted. Its page expects the outcome at this address and path."""

    host: str
    port: int
    report_path: str


def after_search(stage: Stage, *, has_addon: bool | None) -> Stage:
    """Return the stage after a search for the add-on. `has_addon`: None if that is unknown."""
    if stage is Stage.KEPT:
        return stage
    if has_addon:
        return Stage.HAS_ADDON
    if stage.is_asking:
        return stage
    if has_addon is None:
        return Stage.HAS_ADDON
    return Stage.MISSED_ONCE if stage is Stage.HAS_ADDON else Stage.ON_PAGE


def may_open_page(presence: Presence) -> bool:
    """Return whether the node's user would see a new window, and is not in a film or a game."""
    if presence.idle_s is None:  # on a desktop that does not tell, the window waits for its user
        return presence.unknown not in (UnknownUse.OTHER_USER, UnknownUse.SERVICE)
    return presence.idle_s < RECENT_INPUT_S and not presence.occupied_by

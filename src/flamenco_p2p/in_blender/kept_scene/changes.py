"""Find the properties that change from frame to frame, and the data-blocks that follow them."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

import bpy

from ..scene.animation import action_users, played_curves

_READS_FRAME = re.compile(r"\bframe\b")


class ChangingPaths:
    """Tells which animated properties really change.

    Animators key all controls of a rig, and rigs drive visibility and detail from switches that
    stay as they are for a whole shot. Neither is a change.
    """

    def __init__(self) -> None:
        self._keyed: dict[Any, set[str]] = {}  # by data-block
        self._switched: dict[Any, set[str]] = {}  # likewise

    def of(self, block: Any) -> set[str]:
        """Return the paths of a data-block's properties that may differ between frames."""
        drivers = _drivers_of(block)
        driven = {curve.data_path for curve in drivers if not self._is_constant(curve.driver)}
        return self._keyed_in(block) | driven

    def _keyed_in(self, block: Any) -> set[str]:
        if block not in self._keyed:
            animation = getattr(block, "animation_data", None)
            users = action_users(animation) if animation else []
            is_mixed = len(users) > 1  # strips may switch between curves that are each constant
            curves = (curve for user in users for curve in played_curves(user))
            self._keyed[block] = {one.data_path for one in curves if is_mixed or not _is_flat(one)}
        return self._keyed[block]

    def _is_constant(self, driver: Any) -> bool:
        if driver.type == "SCRIPTED" and _READS_FRAME.search(driver.expression):
            return False
        return all(map(self._is_fixed_switch, driver.variables))

    def _is_fixed_switch(self, variable: Any) -> bool:
        """Return whether a driver's variable is a custom property that nothing changes."""
        target = variable.targets[0]
        if variable.type != "SINGLE_PROP" or target.id is None:
            return False
        place, bracket, name = target.data_path.rpartition('["')
        try:
            owner = target.id.path_resolve(place) if place else target.id
        except ValueError:
            return False
        if not (bracket and name.endswith('"]') and isinstance(owner, bpy.types.bpy_struct)):
            return False
        return name not in self._switched_in(owner.id_data)

    def _switched_in(self, block: Any) -> set[str]:
        """Return the ends of the animated paths, as a whole path can be spelled in several ways."""
        if block not in self._switched:
            paths = self._keyed_in(block) | {curve.data_path for curve in _drivers_of(block)}
            self._switched[block] = {path.rpartition('["')[2] for path in paths}
        return self._switched[block]


def _drivers_of(block: Any) -> list[Any]:
    animation = getattr(block, "animation_data", None)
    return list(animation.drivers) if animation else []


def _is_flat(curve: Any) -> bool:
    points = curve.keyframe_points
    if curve.modifiers or not points:
        return False
    height = points[0].co.y
    return all(
        one.co.y == one.handle_left.y == one.handle_right.y == height
        and one.interpolation != "ELASTIC"  # it swings by its amplitude
        for one in points
    )


def with_users(blocks: Iterable[Any], users: dict[Any, set[Any]]) -> set[Any]:
    """Return data-blocks and all that use them, directly or not. `users`: Blender's `user_map`."""
    found = list(dict.fromkeys(blocks))
    seen = set(found)
    for block in found:  # the list grows by the users that are found
        if not isinstance(block, bpy.types.Scene):  # a scene uses everything in it
            found += (new := users.get(block, set()) - seen)
            seen |= new
    return seen

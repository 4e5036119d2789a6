"""Find the F-curves that animate a data-block, in whichever way this Blender stores actions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any


def played_curves(user: Any) -> list[Any]:
    """Return the F-curves that animation data or an NLA strip plays, also the muted ones.

    Since Blender 4.4, several data-blocks can share an action, in which each plays one slot.
    """
    action = user.action
    if not getattr(action, "layers", None):
        return list(getattr(action, "fcurves", ()))
    return [
        curve
        for bag in channelbags(action)
        if bag.slot_handle == user.action_slot_handle
        for curve in bag.fcurves
    ]


def channelbags(action: Any) -> Iterator[Any]:
    """Yield the groups of F-curves that an action has for its slots, since Blender 4.4."""
    for layer in action.layers:
        for strip in layer.strips:
            yield from strip.channelbags


def action_users(animation: Any) -> list[Any]:
    """Return animation data and all its NLA strips, each of which may play an action."""
    users = [animation, *(strip for track in animation.nla_tracks for strip in track.strips)]
    for user in users:  # the list grows by the strips in meta strips
        users += getattr(user, "strips", ())
    return users


def animated_paths(block: Any) -> set[str]:
    """Return the paths of a data-block's properties that have keyframes or a driver."""
    animation = block.animation_data
    if animation is None:
        return set()
    keyed = [curve for user in action_users(animation) for curve in played_curves(user)]
    return {curve.data_path for curve in (*animation.drivers, *keyed)}


def is_animated(block: Any, path: str) -> bool:
    """Return whether a property of a data-block has keyframes or a driver."""
    return path in animated_paths(block)

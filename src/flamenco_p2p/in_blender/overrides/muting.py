"""Mute the keyframes and drivers of an overridden property."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import bpy

from ..scene.animation import action_users, played_curves
from .properties import Property


def mute_animation(target: Property) -> bool:
    """Mute a property's drivers and keyframes; return whether it had any."""
    block = target.owner.id_data
    if (animation := getattr(block, "animation_data", None)) is None:
        return False
    path_end = (
        f'["{bpy.utils.escape_identifier(target.name)}"]' if target.is_custom else target.name
    )

    def animates_target(curve: Any) -> bool:
        if curve.data_path.endswith(path_end) and target.item in (None, curve.array_index):
            path = curve.data_path.removesuffix(path_end).removesuffix(".")
            with suppress(ValueError):
                owner = block.path_resolve(path) if path else block
                return owner == target.owner and not curve.mute
        return False

    curves = list(filter(animates_target, animation.drivers))
    for user in action_users(animation):
        if any(map(animates_target, played_curves(user))):
            if user.action.users - user.action.use_fake_user > 1:
                _copy_action(user)
            curves += filter(animates_target, played_curves(user))
    for curve in curves:
        curve.mute = True
    return bool(curves)


def _copy_action(user: Any) -> None:
    """Give animation data or a strip an action of its own, so that the other users still move."""
    shared = user.action
    slot = getattr(user, "action_slot", None)
    with suppress(AttributeError, RuntimeError):
        user.action = shared.copy()
    if user.action == shared:
        raise ValueError(f"it has keyframes in “{shared.name}”, which others use; make it single")
    if slot is not None:
        user.action_slot = user.action.slots[slot.identifier]

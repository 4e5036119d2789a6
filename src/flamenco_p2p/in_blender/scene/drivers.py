"""Find the drivers of a file, and keep those steady that read their own values."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

import bpy

from ..handlers import forgets_frames

_TRANSFORMS = ("location", "rotation_euler", "rotation_quaternion", "scale")


def find_drivers() -> Iterator[tuple[Any, Any]]:
    """Yield the curve of each driver in the file, with the data-block that has it."""
    for name in dir(bpy.data):
        collection = getattr(bpy.data, name)
        if not isinstance(collection, bpy.types.bpy_prop_collection):
            continue
        for block in collection:
            for owner in (block, getattr(block, "node_tree", None)):
                if animation := getattr(owner, "animation_data", None):
                    yield from ((owner, curve) for curve in animation.drivers)


def keep_driver_values(drivers: Sequence[tuple[Any, Any]]) -> None:
    """Set the present values again before each frame, where a driver reads its own.

    An animation evaluates a copy of the scene, but an operator also the scene itself, so the value
    would grow with each call. The same goes for its neighbours in the data-block: Blender may use
    them before it drives them.
    """
    owners = {owner for owner, curve in drivers if _reads_itself(owner, curve)}
    values = []
    for owner, curve in drivers:
        if owner in owners:
            with suppress(ValueError, IndexError):  # Blender ignores a driver without a property
                value = owner.path_resolve(curve.data_path)
                if not isinstance(value, (bool, int, float, str)):
                    value = value[curve.array_index]
                values.append((owner, curve.data_path, curve.array_index, value))
    if not values:
        return

    @forgets_frames
    def set_again(*_: Any) -> None:
        for value in values:
            _set(*value)

    bpy.app.handlers.frame_change_pre.insert(0, set_again)


def _reads_itself(owner: Any, curve: Any) -> bool:
    """Return whether a driver may read the property that it drives."""
    if curve.driver.use_self:
        return True
    return any(
        target.id == owner and _is_driven_property(curve, variable.type, target)
        for variable in curve.driver.variables
        for target in variable.targets
    )


def _is_driven_property(curve: Any, variable_type: str, target: Any) -> bool:
    """Return whether the target of a driver's variable is the property that the curve drives."""
    if variable_type == "TRANSFORMS":
        return not target.bone_target and curve.data_path in _TRANSFORMS
    return variable_type == "SINGLE_PROP" and target.data_path.startswith(curve.data_path)


def _set(owner: Any, path: str, index: int, value: Any) -> None:
    """Set a property, or an item of it. Custom properties have paths such as `["size"]`."""
    is_custom = path.endswith('"]')
    place, _, name = path[:-2].rpartition('["') if is_custom else path.rpartition(".")
    holder = owner.path_resolve(place) if place else owner
    if is_custom:
        name = bpy.utils.unescape_identifier(name)
    present = holder[name] if is_custom else getattr(holder, name)
    if not isinstance(present, (bool, int, float, str)):
        present[index] = value
    elif is_custom:
        holder[name] = value
    else:
        setattr(holder, name, value)

"""Sets and animates random properties of anything in Blender, as its own descriptions allow."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from random import Random
from typing import Any

# Names of data, of the user interface, and of what belongs to the machine.
_NEVER = {
    *("name", "use_fake_user", "use_extra_user", "tag", "select", "hide", "is_active", "parent"),
    *("location", "width", "height", "label", "use_custom_color", "color_tag", "mute", "warning"),
    *("filepath", "file_path", "directory", "show_viewport", "show_in_editmode", "show_on_cage"),
}
# Only an eyedropper sets it. With keyframes, its value depends on how often Blender evaluated it.
_NEVER_ANIMATED = {"white_balance_whitepoint"}
_MOST = 3  # so that nothing becomes large, and no frame takes long
_LEAST = -2.0


class Pool:
    """What properties may refer to, by the type's name. Nothing in it refers to other objects."""

    def __init__(self) -> None:
        self._members: dict[str, list[Any]] = {}

    def add(self, kind: str, member: Any) -> Any:
        self._members.setdefault(kind, []).append(member)
        return member

    def choose(self, kind: str, random: Random) -> Any:
        """Return a member; None if there is none."""
        members = self._members.get(kind)
        return random.choice(members) if members else None


def change_some(
    owner: Any, random: Random, share: float, pool: Pool, without: Collection[str] = ()
) -> None:
    """Set about `share` of an owner's properties to random values."""
    for one in _writable(owner, without):
        if random.random() >= share:
            continue
        try:
            setattr(owner, one.identifier, _value(one, random, pool))
        except (AttributeError, IndexError, TypeError, ValueError, RuntimeError):
            continue  # this Blender, or the other settings, do not allow it


def animate_some(
    owner: Any, random: Random, count: int, frames: Sequence[int], without: Collection[str] = ()
) -> None:
    """Give up to `count` numbers of an owner other values at the first and at the last frame."""
    numbers = [
        one
        for one in _writable(owner, {*without, *_NEVER_ANIMATED})
        if one.is_animatable and one.type in ("FLOAT", "INT", "BOOLEAN")
    ]
    for one in random.sample(numbers, min(count, len(numbers))):
        for frame in (frames[0], frames[-1]):
            try:
                setattr(owner, one.identifier, _value(one, random, Pool()))
                owner.keyframe_insert(one.identifier, frame=frame)
            except (AttributeError, IndexError, TypeError, ValueError, RuntimeError):
                break


def _writable(owner: Any, without: Collection[str]) -> Iterator[Any]:
    for one in owner.bl_rna.properties:
        if one.is_readonly or one.identifier in _NEVER or one.identifier in without:
            continue
        if not one.identifier.startswith(("show_", "bl_")):
            yield one


def _value(description: Any, random: Random, pool: Pool) -> Any:
    kind = description.type
    if kind == "POINTER":
        return pool.choose(description.fixed_type.identifier, random)
    if getattr(description, "array_length", 0):
        return [_number(description, random) for _ in range(description.array_length)]
    if kind == "ENUM":
        choices = [one.identifier for one in description.enum_items]
        if description.is_enum_flag:
            return {one for one in choices if random.random() < 0.5}
        return random.choice(choices)
    if kind == "STRING":
        raise TypeError("names are not random")
    return _number(description, random)


def _number(description: Any, random: Random) -> float | int | bool:
    if description.type == "BOOLEAN":
        return random.random() < 0.5
    low = max(description.soft_min, _LEAST)
    if description.type == "INT":
        return random.randint(int(low), max(int(low), int(min(description.soft_max, low + _MOST))))
    return random.uniform(low, max(low, min(description.soft_max, low + _MOST + 1)))

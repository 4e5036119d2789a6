"""Change settings of the artist's scene for a while, and verify that they return.

Setting one property may change others: another file format also chooses another depth and colour
space. So `changed` observes what a change has touched, and does not rely on a list of that.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

import bpy

from .giving_up import give_up
from .scene import compositor

_WATCHED = ("render", "view_settings", "display_settings", "sequencer_colorspace_settings")
_NOT_FOLLOWED = ("rna_type", "bake")
_ROUNDS = 3  # restoring a setting may change an earlier one again


class _Setting(NamedTuple):
    owner: Any
    name: str


_Values = dict[_Setting, Any]


class _Properties(NamedTuple):
    """The names of a type's properties, by how they are read."""

    values: list[str]
    pointers: list[str]
    collections: list[str]


_properties_by_type: dict[type, _Properties] = {}


@contextmanager
def changed(owner: Any, **values: Any) -> Iterator[None]:
    """Give properties of a scene, its parts or nodes other values, as far as this Blender has them.

    Afterwards these properties and all that have changed with them are as before, or Blender gives
    up. Other changes, such as those of keyframes and scripts, stay.
    """
    scene = owner.id_data if isinstance(owner.id_data, bpy.types.Scene) else bpy.context.scene
    wanted = {_Setting(owner, name): one for name, one in values.items() if hasattr(owner, name)}
    settings = [*dict.fromkeys([*wanted, *_watched_settings(scene)])]
    before, links_before = _read(settings), _compositor_links(scene)
    touched, lost_links = before, set()
    try:
        for setting, value in wanted.items():
            if _value_of(setting) != value:
                setattr(setting.owner, setting.name, value)
        touched = {one: before[one] for one in (*wanted, *_differing(before))}
        lost_links = links_before - _compositor_links(scene)
        yield
    finally:
        expected_links = _compositor_links(scene) | lost_links
        _restore(_read(settings) | touched)
        if _compositor_links(scene) != expected_links:
            give_up("the links of the compositor cannot be restored")


def _restore(expected: _Values) -> None:
    for _ in range(_ROUNDS):
        if not (left := _differing(expected)):
            return
        for setting in left:
            # Blender refuses a value that does not fit the other settings yet.
            with suppress(TypeError):
                if _value_of(setting) != expected[setting]:
                    setattr(setting.owner, setting.name, expected[setting])
    if left := _differing(expected):
        give_up(f"the scene's setting {left[0].name} cannot be restored")


def _differing(expected: Mapping[_Setting, Any]) -> list[_Setting]:
    return [setting for setting, value in expected.items() if _value_of(setting) != value]


def _read(settings: Iterable[_Setting]) -> _Values:
    return {setting: _value_of(setting) for setting in settings}


def _value_of(setting: _Setting) -> Any:
    """Return a value that does not follow later changes, as Blender's arrays would."""
    value = getattr(setting.owner, setting.name)
    is_array = hasattr(value, "__len__") and not isinstance(value, (str, set, bpy.types.ID))
    return value[:] if is_array else value


def _watched_settings(scene: Any) -> Iterator[_Setting]:
    """Yield the settings of a scene's output, metadata and colour management."""
    owners = [getattr(scene, name) for name in _WATCHED]
    for owner in owners:  # the list grows by the parts that are found
        properties = _properties_of(owner)
        yield from (_Setting(owner, name) for name in properties.values)
        parts = (getattr(owner, name) for name in properties.pointers if _is_used(owner, name))
        owners += (part for part in parts if part is not None)
        for name in properties.collections:
            owners += getattr(owner, name)


def _is_used(owner: Any, pointer: str) -> bool:
    """Without an override, a format's colour space may be empty, which Python cannot restore."""
    return pointer != "linear_colorspace_settings" or owner.color_management == "OVERRIDE"


def _properties_of(owner: Any) -> _Properties:
    if (found := _properties_by_type.get(type(owner))) is not None:
        return found
    found = _properties_by_type[type(owner)] = _Properties([], [], [])
    for name, definition in owner.bl_rna.properties.items():
        if name in _NOT_FOLLOWED or definition.is_runtime:  # reading could run an add-on's code
            continue
        if definition.type == "COLLECTION":
            found.collections.append(name)
        elif not definition.is_readonly:
            found.values.append(name)
        elif definition.type == "POINTER":
            found.pointers.append(name)
    return found


def _compositor_links(scene: Any) -> set[tuple[str, ...]]:
    """Return the links of *Render Layers* nodes, whose sockets depend on the engine."""
    layers = {node for node in compositor.nodes(scene) if node.type == "R_LAYERS"}
    return {
        (tree.name, link.from_socket.name, link.to_node.name, link.to_socket.identifier)
        for tree in {node.id_data for node in layers}
        for link in tree.links
        if link.from_node in layers
    }

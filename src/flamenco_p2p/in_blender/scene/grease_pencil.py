"""Find out whether a render of a scene draws Grease Pencil."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import bpy

_TYPES = ("GPENCIL", "GREASEPENCIL")


def is_shown(scene: Any) -> bool:
    """Return whether a view layer draws Grease Pencil, and an object of it is not hidden."""
    # Most files have no drawings, which saves a look at all their objects after each frame.
    if not (bpy.data.grease_pencils or getattr(bpy.data, "grease_pencils_v3", ())):
        return False
    layers = (layer for layer in scene.view_layers if layer.use)
    if not any(getattr(layer, "use_grease_pencil", True) for layer in layers):
        return False
    return any(obj.type in _TYPES for obj in _rendered_objects(scene))


def _rendered_objects(scene: Any) -> Iterator[Any]:
    """Yield the objects that are not hidden in renders, also those of instanced collections."""
    waiting, seen = [scene.collection], set()
    while waiting:
        collection = waiting.pop()
        if collection is None or collection in seen:
            continue
        seen.add(collection)
        waiting += [child for child in collection.children if not child.hide_render]
        for obj in collection.objects:
            if not obj.hide_render:
                waiting.append(obj.instance_collection)
                yield obj

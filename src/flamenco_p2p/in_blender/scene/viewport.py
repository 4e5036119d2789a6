"""Open a file without evaluating its modifiers for the viewport, which nobody sees here.

Blender does that even in the background, and for a heavy set it takes as long as for a picture.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

import bpy

from ...common.tables.simulation_kinds import SimulationKind
from ..handlers import handling, is_ours
from ..scripts.script_memory import handlers_only_read_the_frame
from ..scripts.script_reads import has_import_nodes
from .drivers import find_drivers
from .simulations import simulates

_OF_GEOMETRY = re.compile("modifier|evaluated|dimensions|bound_box|matrix_|ray_cast|closest_point")


def may_read_geometry(scripts: Iterable[str]) -> bool:
    """Return whether any of some short scripts may read what modifiers make in the viewport."""
    return any(map(_OF_GEOMETRY.search, scripts))


def pictures_ignore_viewport() -> bool:
    """Return whether nothing in the open file carries the viewport's geometry into a picture.

    Simulations do so through their caches, and Python through whatever it reads. Nodes that import
    files carry their warnings.
    """
    physics = {kind.modifier for kind in SimulationKind if kind is not SimulationKind.ZONE}
    modifiers = (modifier for obj in bpy.data.objects for modifier in obj.modifiers)
    drivers = (curve.driver for _, curve in find_drivers())
    return (
        handlers_only_read_the_frame()
        and not any(
            scene.rigidbody_world or scene.render.use_freestyle for scene in bpy.data.scenes
        )
        and not any(modifier.type in physics for modifier in modifiers)
        and not (simulates() or has_import_nodes())
        and all(driver.type != "SCRIPTED" or driver.is_simple_expression for driver in drivers)
    )


@contextmanager
def without_modifiers(applies: Callable[[], bool] = lambda: True) -> Iterator[None]:
    """Turn off the viewport's modifiers of a file that is opened in this context, if it `applies`.

    Neither change counts as an edit, which would clear caches on disk, or evaluate the modifiers.
    """
    handlers = bpy.app.handlers.load_post
    switches: list[tuple[Any, list[bool]]] = []

    def turn_off(*_: Any) -> None:
        later = handlers[handlers.index(turn_off) :]  # they would see the change
        objects = bpy.data.objects if all(map(is_ours, later)) and applies() else ()
        switches[:] = [(obj, [one.show_viewport for one in obj.modifiers]) for obj in objects]
        for obj, values in switches:
            obj.modifiers.foreach_set("show_viewport", [False] * len(values))

    with handling(handlers, bpy.app.handlers.persistent(turn_off)):
        yield
    for obj, values in switches:
        obj.modifiers.foreach_set("show_viewport", values)

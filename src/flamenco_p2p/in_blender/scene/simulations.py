"""Find the simulations that were not baked, and so need the frames before."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import bpy

from .simulation_zones import simulated_by_nodes


def simulates() -> bool:
    """Return whether anything moves by a simulation that was not baked."""
    if any(moves_bodies(scene.rigidbody_world) for scene in bpy.data.scenes):
        return True
    if simulated_by_nodes(bpy.data.objects):
        return True
    return not all(one for obj in bpy.data.objects for one in _bakes(obj))


def moves_bodies(world: Any) -> bool:
    """Return whether a rigid body simulation that was not baked moves anything."""
    if world is None or not world.enabled or world.point_cache.is_baked or not world.collection:
        return False
    bodies = (obj.rigid_body for obj in world.collection.all_objects)
    return any(body and body.type == "ACTIVE" for body in bodies)


def _bakes(obj: Any) -> Iterator[bool]:
    """Yield for each simulation of an object whether it was baked."""
    if obj.pose and obj.pose.ik_solver == "ITASC":
        yield obj.pose.ik_param.mode != "SIMULATION"
    for modifier in obj.modifiers:
        if not modifier.show_render:
            continue
        if modifier.type in ("CLOTH", "SOFT_BODY"):
            yield modifier.point_cache.is_baked
        elif modifier.type == "DYNAMIC_PAINT" and modifier.canvas_settings:
            for surface in modifier.canvas_settings.canvas_surfaces:
                yield surface.point_cache.is_baked
        elif modifier.type == "FLUID" and modifier.domain_settings:
            yield modifier.domain_settings.has_cache_baked_data
        elif modifier.type == "PARTICLE_SYSTEM":
            system = modifier.particle_system
            if system.settings.type == "EMITTER" or system.use_hair_dynamics:
                yield system.point_cache.is_baked

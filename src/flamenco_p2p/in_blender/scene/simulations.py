"""Find the simulations that were not baked, for the worker and for the add-on's warnings."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import bpy

from ...common.tables.simulation_kinds import PHYSICS_WITHOUT_BAKE, SimulationKind
from .animation import is_animated
from .simulation_zones import simulated_by_nodes

_KINDS_BY_MODIFIER = {kind.modifier: kind for kind in SimulationKind}


class Unbaked(NamedTuple):
    """A simulation without a bake, for which a worker evaluates the earlier frames.

    `should_bake`: the artist is warned, too. That is not so if the simulation is hidden, reads an
    external cache, or cannot be baked. The worker makes no such exception, as a hidden cloth may
    move a visible mesh.
    """

    owner: Any  # the object
    should_bake: bool


def simulates() -> bool:
    """Return whether a simulation in the open file may need the earlier frames.

    Simulation zones always count: Blender does not tell Python whether they are baked.
    """
    return (
        any(moves_bodies(scene.rigidbody_world) for scene in bpy.data.scenes)
        or any(unbaked_simulations(bpy.data.objects))
        or simulated_by_nodes(bpy.data.objects) is not None
    )


def moves_bodies(world: Any) -> bool:
    """Return whether a rigid body simulation that was not baked moves anything."""
    return any(unbaked_bodies(world, simulated_objects(world)))


def simulated_objects(world: Any) -> Any:
    """Return the objects of a rigid body world; none if there is no world, or if it is off."""
    if world is None or not world.enabled or not world.collection:
        return ()
    return world.collection.all_objects


def unbaked_bodies(world: Any, objects: Iterable[Any]) -> Iterator[Unbaked]:
    """Yield the bodies that a world moves without a bake, among some of its `simulated_objects`."""
    if world is None or world.point_cache.is_baked:
        return
    for obj in objects:
        if obj.rigid_body and obj.rigid_body.type == "ACTIVE":
            yield Unbaked(obj, should_bake=not world.point_cache.use_external)


def unbaked_simulations(objects: Iterable[Any]) -> Iterator[Unbaked]:
    """Yield the objects' own simulations that have no bake, except for simulation zones."""
    for obj in objects:
        pose = obj.pose
        if pose and pose.ik_solver == "ITASC" and pose.ik_param.mode == "SIMULATION":
            yield Unbaked(obj, should_bake=False)  # this solver has no bake
        for modifier in obj.modifiers:
            kind = _KINDS_BY_MODIFIER.get(modifier.type)
            if kind is None or not modifier.show_render:
                continue
            domain = modifier.domain_settings if kind is SimulationKind.FLUID else None
            if domain and not domain.has_cache_baked_data:
                yield Unbaked(obj, should_bake=_is_shown(obj))
            for cache, can_bake in _point_caches(kind, modifier):
                if not cache.is_baked:
                    should_bake = can_bake and not cache.use_external and _is_shown(obj)
                    yield Unbaked(obj, should_bake)


def _point_caches(kind: SimulationKind, modifier: Any) -> Iterator[tuple[Any, bool]]:
    """Yield the point caches of a modifier, each with whether a bake would fill it."""
    if kind in (SimulationKind.CLOTH, SimulationKind.SOFT_BODY):
        yield modifier.point_cache, True
    elif kind is SimulationKind.DYNAMIC_PAINT and modifier.canvas_settings:
        for surface in modifier.canvas_settings.canvas_surfaces:
            is_painted = modifier.ui_type == "CANVAS" and surface.is_active
            yield surface.point_cache, is_painted and surface.surface_format == "VERTEX"
    elif kind is SimulationKind.PARTICLES:
        system = modifier.particle_system
        if system.settings.type == "EMITTER":
            yield system.point_cache, system.settings.physics_type not in PHYSICS_WITHOUT_BAKE
        elif system.use_hair_dynamics:
            yield system.point_cache, True


def _is_shown(obj: Any) -> bool:
    """Return whether an object's own switch lets it be rendered, in any frame."""
    return not obj.hide_render or is_animated(obj, "hide_render")

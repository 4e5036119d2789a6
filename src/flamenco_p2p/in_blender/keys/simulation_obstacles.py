"""Find the simulations whose state depends on which frames were evaluated before."""

from __future__ import annotations

import re
from collections import Counter
from typing import Any

from ...common.protocol.keys import NoKeys
from ...common.tables.simulation_kinds import SimulationKind
from ...common.tables.zone_nodes import ZONE
from ..scene.animation import is_animated
from ..scene.simulation_zones import simulated_by_nodes
from ..scene.simulations import moves_bodies, unbaked_simulations
from .files import path_of
from .stored_data import stored_arrays

_PHYSICS = {kind.modifier for kind in SimulationKind if kind is not SimulationKind.ZONE}
_BAKED_FRAME = re.compile(rb"[-\d]+_\d+\.json\0+")


def check_bodies(scene: Any) -> None:
    if moves_bodies(scene.rigidbody_world) or is_animated(scene, "rigidbody_world.enabled"):
        raise NoKeys("the rigid body simulation")


def check_simulations(objects: list[Any]) -> None:
    """Raise `NoKeys` unless all simulations of these objects are baked."""
    for obj in objects:
        if any(unbaked_simulations([obj])) or any(map(_may_simulate, obj.modifiers)):
            raise NoKeys(f"the simulation of “{obj.name}”")
    remaining = iter(objects)
    while obj := simulated_by_nodes(remaining):
        if not _has_baked_zones(obj):
            raise NoKeys(f"the simulation zone of “{obj.name}”")


def _may_simulate(modifier: Any) -> bool:
    """Return whether a modifier that seems baked or switched off may simulate in some frame."""
    if modifier.type not in _PHYSICS:
        return False
    if not modifier.show_render:
        return is_animated(modifier.id_data, modifier.path_from_id("show_render"))
    domain = getattr(modifier, "domain_settings", None)
    return bool(domain and domain.cache_type == "REPLAY")


def _has_baked_zones(obj: Any) -> bool:
    """Return whether an object's zones are all baked on disk, or all in the .blend."""
    bakes = [(one, bake) for one in obj.modifiers for bake in getattr(one, "bakes", ())]
    zones = [(one, bake) for one, bake in bakes if not bake.node or bake.node.bl_idname == ZONE]
    if not zones:
        return False
    if all(_is_on_disk(modifier, bake) for modifier, bake in zones):
        return True
    # A packed bake names each of its frames once.
    names = Counter(() if obj.library else filter(_BAKED_FRAME.fullmatch, stored_arrays(obj)))
    return len(bakes) in names.values()


def _is_on_disk(modifier: Any, bake: Any) -> bool:
    usual = modifier.bake_directory and f"{modifier.bake_directory}/{bake.bake_id}"
    folder = bake.directory if bake.use_custom_path else usual
    return bool(folder) and any(path_of(modifier, folder).glob("meta/*.json"))

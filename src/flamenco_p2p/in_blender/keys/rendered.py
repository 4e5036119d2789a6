"""The digest of what an engine is given at one moment, for one view layer."""

from __future__ import annotations

import struct
from typing import Any

from .digests import Digests
from .geometry import add_edges, add_uv_maps
from .nodes import add_asked_properties
from .objects import add_instance_attributes
from .reading import Reading, Walk

_NEVER_SHOWN = frozenset(("ARMATURE", "CAMERA", "EMPTY", "LATTICE", "SPEAKER"))
_PLACE = struct.Struct("i2?16f")


def rendered_digest(digests: Digests, camera: Any) -> bytes:
    """Return the digest, without the seed. `camera`: the frame's own, also beyond a cut."""
    reading = Reading(digests.walk)
    _add_settings(reading)
    for obj in _cameras(digests.walk.graph, camera):
        reading.add(digests.of_object(obj))
        reading.add_pointer(obj)
    _add_instances(reading, digests)
    return digests.of_reading(reading)


def seed_of(scene: Any, engine: str) -> tuple[int, ...]:
    """Return the numbers from which Cycles makes the seed of an evaluated scene."""
    if engine != "CYCLES":
        return ()
    cycles = scene.cycles
    return (cycles.seed, scene.frame_current) if cycles.use_animated_seed else (cycles.seed,)


def _add_settings(reading: Reading) -> None:
    graph = reading.walk.graph
    survey = reading.walk.survey
    scene = graph.scene_eval
    layer = graph.view_layer_eval
    reading.add(survey.engine, survey.colours, graph.view_layer in survey.layers_with_drawings)
    reading.add_struct(scene)
    reading.add_struct(layer)
    add_asked_properties(reading, layer, scene, scene.world)
    if survey.has_freestyle:
        reading.add_frame_number("Freestyle")
        reading.add_struct(layer.freestyle_settings)
    if survey.engine == "CYCLES":
        # The number is read, as Cycles would start the cards' drivers to tell the name.
        reading.add(scene.cycles.get("denoiser"))
    elif survey.engine.startswith("BLENDER_EEVEE"):
        reading.add(scene.view_settings.exposure)  # EEVEE weighs its samples by their exposed light


def _cameras(graph: Any, camera: Any) -> list[Any]:
    """Return the evaluated cameras. Views find theirs by the ends of their names."""
    render = graph.scene.render
    cameras = [camera] if camera else []
    if render.use_multiview and render.views_format == "MULTIVIEW":
        cameras += (obj for obj in graph.scene.objects if obj.type == "CAMERA")
    return [obj.evaluated_get(graph) for obj in cameras]


def _add_instances(reading: Reading, digests: Digests) -> None:
    """Add all that is shown. The order counts, as it decides between faces at the same place."""
    looks: dict[object, int] = {}
    shared_data: dict[int, int] = {}
    for instance in digests.walk.graph.object_instances:
        shown = instance.object  # all instances share one temporary object
        if shown.type in _NEVER_SHOWN:
            continue
        parent = instance.parent
        source = instance.instance_object if parent else shown
        address = shown.data.as_pointer()
        look = source, parent, address, instance.particle_system
        reading.label(source, parent)
        if look not in looks:
            looks[look] = len(looks)
            # Cycles rounds differently for geometry that several objects share.
            reading.add_order(shared_data.setdefault(address, len(shared_data)))
            _add_look(reading, digests, instance, source)
        x, y, z, w = matrix = instance.matrix_world
        parts = instance.show_self, instance.show_particles
        reading.add_place(_PLACE.pack(looks[look], *parts, *x[:], *y[:], *z[:], *w[:]), matrix)
        if parent:
            reading.add(instance.random_id, instance.persistent_id[:])
            reading.add(instance.orco[:], instance.uv[:])
    if digests.walk.survey.instancer_names:
        reading.label(None)
        add_instance_attributes(reading)


def _add_look(reading: Reading, digests: Digests, instance: Any, source: Any) -> None:
    """Add all that the instances of one object and its data have in common."""
    shown = instance.object
    reading.add_bytes(digests.of_object(source) + digests.of_data(shown, source))
    materials = [slot.material for slot in shown.material_slots] or [None]
    for material in materials:
        reading.add_pointer(material, "material")
    if shown.type == "MESH" and (source.particle_systems or _may_read_uv(digests.walk, materials)):
        reading.add_bytes(digests.of_data(shown, source, add_uv_maps))
    if shown.type == "MESH" and (
        source.particle_systems or _may_read_edges(digests.walk, materials)
    ):
        reading.add_bytes(digests.of_data(shown, source, add_edges))
    add_asked_properties(reading, source, shown.data)
    if parent := instance.parent:  # instances inherit its colour, visibility and links to lights
        system = instance.particle_system
        reading.add_bytes(digests.of_object(parent))
        add_asked_properties(reading, parent, parent.data, system and system.settings)


def _may_read_uv(walk: Walk, materials: list[Any]) -> bool:
    originals = {material and material.original for material in materials}
    is_unread = originals <= walk.survey.materials_without_uv
    return not is_unread or bool(walk.graph.view_layer_eval.use_pass_uv)


def _may_read_edges(walk: Walk, materials: list[Any]) -> bool:
    originals = {material and material.original for material in materials}
    return walk.survey.shows_all_edges or bool(originals & walk.survey.materials_with_edges)

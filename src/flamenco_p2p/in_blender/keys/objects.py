"""Read an object's own settings, and the data that it shows."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import bpy

from ...common.protocol.keys import NeedsEarlierFrames, NoKeys
from ...common.tables import timeless_types
from .files import file_digest, path_of
from .geometry import add_attributes, add_grids, add_weights, mesh_of
from .particles import add_particles, add_smoke
from .reading import Reading
from .stored_data import stored_arrays
from .survey import subdivides_adaptively

_SHOWN_AS_MESHES = ("CURVE", "FONT", "SURFACE", "META")  # Blender adds an instance with the mesh


def add_object(reading: Reading, obj: Any) -> None:
    """Add all of an evaluated object but its place, its data and its materials."""
    reading.add_struct(obj)
    root = obj
    while root.parent:
        root = root.parent
    reading.add(obj.name, root.name)  # for random numbers in shaders, and for Cryptomatte
    # An evaluated slot that is empty names the material of the data, but engines tell them apart.
    reading.add([(slot.link, slot.material is None) for slot in obj.original.material_slots])
    _add_layer_flags(reading, obj)
    for modifier in obj.modifiers:
        if modifier.show_render:
            _add_modifier(reading, obj, modifier)
    for effect in obj.shader_effects:
        if effect.type not in timeless_types.MODIFIERS:
            reading.add_frame_number(f"the effect “{effect.name}” of “{obj.name}”")
    add_particles(reading, obj)
    # `motion_times` leaves out hidden objects, but nodes can show instances of them.
    if obj.hide_render and reading.walk.survey.engine == "CYCLES" and obj.cycles.motion_steps > 1:
        raise NoKeys(f"the motion steps of “{obj.name}”")
    if obj.type == "LIGHT_PROBE" and reading.walk.survey.engine.startswith("BLENDER_EEVEE"):
        _add_baked_light(reading, obj.original)


def _add_layer_flags(reading: Reading, obj: Any) -> None:
    """Add whether an object's collections make it a holdout, or only indirectly visible."""
    layers = [reading.walk.graph.view_layer_eval]
    scene = reading.walk.graph.scene_eval
    while scene := scene.background_set:
        layers += scene.view_layers
    for layer in layers:
        reading.add(obj.holdout_get(view_layer=layer), obj.indirect_only_get(view_layer=layer))


def _add_modifier(reading: Reading, obj: Any, modifier: Any) -> None:
    """Add what engines read of a modifier. By its type, Cycles decides whether to blur a shape."""
    reading.add(modifier.type)
    if subdivides_adaptively(obj, modifier):
        reading.add_struct(modifier)
        if reading.walk.graph.scene.render.use_persistent_data:  # Cycles keeps the first one
            raise NeedsEarlierFrames(
                f"the adaptive subdivision of “{obj.name}” with Persistent Data"
            )
    elif modifier.type == "FLUID":
        domain = modifier.domain_settings
        if domain and domain.domain_type == "GAS":
            add_smoke(reading, domain)


def _add_baked_light(reading: Reading, probe: Any) -> None:
    if bpy.app.version < (4, 2):  # the scene has the bake
        reading.add(file_digest(Path(bpy.data.filepath)))
    elif probe.data.type != "VOLUME":
        return
    elif library := probe.library:
        reading.add(file_digest(path_of(library, library.filepath)))
    else:
        for values in stored_arrays(probe):
            reading.add_bytes(values)


def add_data(reading: Reading, obj: Any) -> None:
    """Add the geometry, light or camera that an object or an instance shows."""
    data = obj.data
    if obj.type in _SHOWN_AS_MESHES:
        reading.add(data.use_auto_texspace or (data.texspace_location, data.texspace_size))
    elif obj.type != "MESH":
        reading.add_struct(data)
        if obj.type == "VOLUME":
            add_grids(reading, obj)
    else:
        with mesh_of(obj) as mesh:
            reading.add_struct(mesh)
            add_weights(reading, obj, mesh, reading.walk.survey.geometry_names)


def add_instance_attributes(reading: Reading) -> None:
    """Add the attributes that shaders ask of instances, in all objects of the graph.

    An instance names only the first and the last of the objects through which it is nested.
    """
    # The graph's own list lacks the objects that are only seen as instances.
    objects = reading.walk.survey.objects
    with_nodes = (obj for obj in objects if any(one.type == "NODES" for one in obj.modifiers))
    for original in sorted(with_nodes, key=lambda one: one.name_full):
        obj = original.evaluated_get(reading.walk.graph)
        if not obj.is_evaluated:
            continue
        if not hasattr(obj, "evaluated_geometry"):
            raise NoKeys(f"the attributes of the instances of “{obj.name}”")
        try:
            geometry = obj.evaluated_geometry()
        except TypeError:  # Blender has not evaluated a hidden object
            continue
        _add_nested_attributes(reading, obj.name, geometry)


def _add_nested_attributes(reading: Reading, place: str, geometry: Any) -> None:
    points = geometry.instances_pointcloud()
    if points is None:
        return
    if found := [*filter(None, map(points.attributes.get, reading.walk.survey.instancer_names))]:
        reading.add(place)
        add_attributes(reading, found)
    for number, inner in enumerate(geometry.instance_references()):
        if inner is not None and not isinstance(inner, bpy.types.ID):
            _add_nested_attributes(reading, f"{place}/{number}", inner)

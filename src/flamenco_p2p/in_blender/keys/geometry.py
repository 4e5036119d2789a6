"""Read evaluated geometry, whose arrays are too long for the walk through properties."""

from __future__ import annotations

import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from .edges import edge_attributes
from .files import content_or_path, path_of, with_number
from .reading import Reading

# These hold selections, pins, masks, and the nameless values between geometry nodes.
_UNREAD_ATTRIBUTES = (".select", ".uv_select", ".vs.", ".es.", ".pn.", ".sculpt_", ".a_")
_NO_VALUES = ("rna_type", "color_srgb")
_VDB_HEADER_BYTES = 57  # it ends with a random identifier


def add_attributes(reading: Reading, attributes: Iterable[Any]) -> None:
    for attribute in sorted(attributes, key=lambda one: one.name):
        is_asked = attribute.name in reading.walk.survey.geometry_names
        if is_asked or not attribute.name.startswith(_UNREAD_ATTRIBUTES):
            reading.add(attribute.name, attribute.domain, attribute.data_type)
            names = attribute.bl_rna.properties["data"].fixed_type.properties.keys()
            reading.add_columns(attribute.data, *(one for one in names if one not in _NO_VALUES))


def add_mesh(reading: Reading, mesh: Any) -> None:
    """Add all arrays of a mesh but its UV maps, its vertex groups, and those of `add_edges`."""
    attributes = mesh.attributes
    of_edges = {one.name for one in edge_attributes(mesh)}
    apart = {*of_edges, *mesh.uv_layers.keys()}
    add_attributes(reading, (one for one in attributes if one.name not in apart))
    if of_edges:
        reading.add(mesh.normals_domain)
        if mesh.normals_domain == "CORNER":  # only these normals depend on edges
            reading.add_columns(mesh.corner_normals, "vector")
    reading.add_columns(mesh.polygons, "loop_start")
    reading.add_columns(mesh.vertices, "undeformed_co")  # the Generated texture coordinates
    colours = mesh.color_attributes
    reading.add(getattr(colours, "default_color_name", colours.render_color_index))
    reading.add(getattr(colours, "active_color_name", colours.active_color_index))
    if reading.walk.survey.has_freestyle:  # the marks are attributes since 5.0
        reading.add_columns(mesh.edges, "use_freestyle_mark")
        reading.add_columns(mesh.polygons, "use_freestyle_mark")
    if ".corner_vert" not in attributes or hasattr(mesh, "calc_normals_split"):
        _add_old_mesh(reading, mesh)
    if mesh.has_custom_normals and "custom_normal" not in attributes:
        if hasattr(mesh, "calc_normals_split"):
            mesh.calc_normals_split()
        reading.add_columns(mesh.loops, "normal")


def _add_old_mesh(reading: Reading, mesh: Any) -> None:
    """Add the arrays that became attributes between Blender 3.4 and 4.1."""
    reading.add_columns(mesh.vertices, "co")
    reading.add_columns(mesh.edges, "vertices", "use_edge_sharp", "crease")
    reading.add_columns(mesh.loops, "vertex_index")
    reading.add_columns(mesh.polygons, "use_smooth", "material_index")


@contextmanager
def mesh_of(obj: Any) -> Iterator[Any]:
    """Yield an object's mesh. In Edit Mode it is a copy, as the arrays are empty then."""
    if not obj.data.is_editmode:
        yield obj.data
        return
    try:
        yield obj.to_mesh()
    finally:
        obj.to_mesh_clear()


def add_uv_maps(reading: Reading, obj: Any) -> None:
    with mesh_of(obj) as mesh:
        for layer in mesh.uv_layers:
            reading.add(layer.name, layer.active_render, layer.active)
            reading.add_columns(mesh.attributes.get(layer.name, layer).data, "vector", "uv")


def add_edges(reading: Reading, obj: Any) -> None:
    with mesh_of(obj) as mesh:
        add_attributes(reading, edge_attributes(mesh))


def add_weights(reading: Reading, obj: Any, mesh: Any, names: set[str]) -> None:
    """Add some vertex groups. Python does not find them among the attributes."""
    wanted = {group.index: group.name for group in obj.vertex_groups if group.name in names}
    for vertex in mesh.vertices if wanted else ():
        entries = (entry for entry in vertex.groups if entry.group in wanted)
        reading.add([(wanted[entry.group], entry.weight) for entry in entries])


def add_curves(reading: Reading, curves: Any) -> None:
    add_attributes(reading, curves.attributes)
    if len(curves.points):  # else Blender counts one offset, but has none
        reading.add_columns(curves.curve_offset_data, "value")


def add_own_attributes(reading: Reading, data: Any) -> None:
    add_attributes(reading, getattr(data, "attributes", ()))


def add_drawing(reading: Reading, layer: Any) -> None:
    """Add the drawings that a layer of Grease Pencil shows now."""
    add_bone(reading, layer.parent, layer.parent_bone)
    # With Multiframe, a render also shows the selected keyframes, except in Object Mode.
    modes = reading.walk.survey.multiframe_modes
    selected = [keyframe for keyframe in layer.frames if keyframe.select] if modes else []
    reading.add(modes)
    for frame in reading.present_frames():
        shown = layer.get_frame_at(frame)
        _add_keyframe(reading, shown)
        for keyframe in selected:
            # Older Blenders draw a selected keyframe twice while it is held.
            is_first = keyframe.frame_number == frame and bpy.app.version < (5, 0)
            reading.add(keyframe == shown, is_first)
            _add_keyframe(reading, keyframe)


def _add_keyframe(reading: Reading, keyframe: Any) -> None:
    if keyframe and keyframe.drawing:
        add_attributes(reading, keyframe.drawing.attributes)
        if keyframe.drawing.attributes.domain_size("POINT"):
            reading.add_columns(keyframe.drawing.curve_offsets, "value")


def add_old_drawing(reading: Reading, layer: Any) -> None:
    """Do the same as `add_drawing` before Blender 4.3."""
    add_bone(reading, layer.parent, layer.parent_bone)
    reading.is_lasting = False
    for stroke in layer.active_frame.strokes if layer.active_frame else ():
        reading.add_struct(stroke)
        reading.add_columns(stroke.points, "co", "pressure", "strength", "vertex_color")
        reading.add_columns(stroke.points, "uv_factor", "uv_rotation", "uv_fill")


def add_bone(reading: Reading, rig: Any, name: str) -> None:
    """Add the place of a bone that an engine looks up by itself."""
    if rig and rig.pose and name in rig.pose.bones:
        reading.is_lasting = False
        reading.add(rig.pose.bones[name].matrix)


def add_grids(reading: Reading, obj: Any) -> None:
    """Add the voxels of a volume, which Python only gets as a file."""
    volume = obj.data
    if obj.original.type == "VOLUME" and not obj.original.modifiers:
        path = path_of(volume, volume.filepath)
        if volume.is_sequence:
            reading.is_lasting = False
            path = with_number(path, volume.grids.frame)
        reading.add(content_or_path(volume, volume.filepath, path))
        return
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "grids.vdb")
        content = path.read_bytes() if volume.grids.save(str(path)) else b""
    if not content or b"_HalfFloat" in content:  # such a grid is rounded as it is saved
        raise NoKeys(f"the volume “{obj.name}”")
    reading.add_bytes(memoryview(content)[_VDB_HEADER_BYTES:])

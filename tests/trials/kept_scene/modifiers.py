"""Runs inside Blender: modifiers on bodies that bend, alone and in pairs."""

from contextlib import suppress
from functools import partial
from itertools import product

import bpy

from tests.trials.frame_keys.stage import add, add_geometry_nodes, assign, cube, of_farm, shade
from tests.trials.kept_scene.rich_scene import FRAMES, add_ball, add_rig, add_smile, bake, move

KINDS = sorted(of_farm("kept_scene.safe_scenes").MOVING_MODIFIERS)
_GROUP = "weights"
_OTHER_OBJECTS = ("object", "target", "object_from", "origin", "mirror_object")
_GROUPS = ("vertex_group", "vertex_group_a", "vertex_group_mass")
_SETTINGS = {
    "DATA_TRANSFER": {
        "use_vert_data": True,
        "data_types_verts": {"VGROUP_WEIGHTS"},
        "vertex_group": "",
    },
    "DISPLACE": {"texture_coords": "GLOBAL", "strength": 0.3},
    "HOOK": {"strength": 0.3},
    "MASK": {"threshold": 0.3},
    "MESH_DEFORM": {"precision": 3},
    "SCREW": {"render_steps": 2, "angle": 0.3},
    "SUBSURF": {"render_levels": 1},
    "VERTEX_WEIGHT_EDIT": {"mask_tex_mapping": "GLOBAL", "falloff_type": "STEP"},
    "VERTEX_WEIGHT_MIX": {"mask_tex_mapping": "GLOBAL", "mix_set": "ALL"},
    "VERTEX_WEIGHT_PROXIMITY": {"proximity_mode": "GEOMETRY", "min_dist": 0, "max_dist": 0.6},
    "WELD": {"merge_threshold": 0.2},
}
_PREPARING = {
    "LAPLACIANDEFORM": "laplaciandeform_bind",
    "MESH_DEFORM": "meshdeform_bind",
    "MULTIRES": "multires_subdivide",
    "SURFACE_DEFORM": "surfacedeform_bind",
}


def _add_helpers(body):
    """Return one moving object of each type that a modifier may take."""
    mesh = assign(add_ball("helper", body.location, 0.55), hide_render=True)
    weights = mesh.vertex_groups.new(name=_GROUP)
    weights.add([one.index for one in mesh.data.vertices if one.co.x > 0], 1, "REPLACE")
    move(add_smile(mesh), "value", 0.5)
    move(mesh, "delta_location", (0.2, 0.1, 0.1))
    move(mesh, "rotation_euler", (0.3, 0, 1.5))
    path = bpy.data.curves.new("path", "CURVE")
    path.splines.new("POLY").points.add(1)
    path.splines[0].points[1].co = (0.3, 0.1, 0, 1)
    cage = bpy.data.lattices.new("cage")
    cage.points[0].co_deform.x -= 0.3
    return mesh, add("path", path, parent=mesh), add("cage", cage, parent=mesh)


def _add_nodes(body):
    """Remove the vertices that bend beyond a line, so that the faces change."""
    (removal,) = add_geometry_nodes(body, "DeleteGeometry")
    tree = removal.id_data
    kinds = ("GeometryNodeInputPosition", "ShaderNodeSeparateXYZ", "ShaderNodeMath")
    place, parts, above = map(tree.nodes.new, kinds)
    assign(above, operation="GREATER_THAN").inputs[1].default_value = 0.3
    tree.links.new(place.outputs[0], parts.inputs[0])
    tree.links.new(parts.outputs["Y"], above.inputs[0])
    tree.links.new(above.outputs[0], removal.inputs["Selection"])


def _add_modifier(body, kind, helpers):
    """Add a modifier that reads the vertex weights, and whose effect changes if it can."""
    if kind == "NODES":
        _add_nodes(body)
        return
    if kind == "ARMATURE":
        move(add_rig(body).pose.bones["Bone"], "rotation_quaternion", (0.9, 0.2, 0, 0))
        return
    modifier = body.modifiers.new(kind, kind)
    if modifier is None:  # an object has some kinds only once
        return
    _set_up(modifier, helpers)
    if kind in _PREPARING:
        bpy.context.view_layer.objects.active = body
        bpy.context.scene.frame_set(1)
        getattr(bpy.ops.object, _PREPARING[kind])(modifier=modifier.name)


def _set_up(modifier, helpers):
    for name, helper in product(_OTHER_OBJECTS, helpers):
        with suppress(AttributeError, TypeError):  # it takes no such object there
            setattr(modifier, name, getattr(modifier, name) or helper)
    for name in _GROUPS:
        with suppress(AttributeError):
            setattr(modifier, name, _GROUP)
    for name in ("texture", "mask_texture"):
        with suppress(AttributeError):
            setattr(modifier, name, bpy.data.textures.new("clouds", "CLOUDS"))
    assign(modifier, **_SETTINGS.get(modifier.type, {}))
    if hasattr(modifier, "object_to"):
        modifier.object_to = add("still")
    if hasattr(modifier, "projectors"):
        modifier.projectors[0].object = helpers[0]
    if hasattr(modifier, "point_cache"):
        modifier.point_cache.frame_end = FRAMES[-1]


def on_body(kinds, scene):
    bpy.data.objects.remove(cube())
    scene.frame_set(1)
    scene.camera.location.z = 2
    body = add_ball("body", (0, 0, 0), 0.35)
    weights = body.vertex_groups.new(name=_GROUP)
    for vertex in body.data.vertices:
        weights.add([vertex.index], 0.5 + vertex.co.x + vertex.co.z / 3, "REPLACE")
    if "BEVEL" in kinds:  # it rounds UVs differently in each run
        body.data.uv_layers.remove(body.data.uv_layers[0])
    shade(body, "Attribute", attribute_name=_GROUP)
    move(body, "rotation_euler", (0.2, 0.3, 0))
    helpers = _add_helpers(body)
    # Unlike a shape key, a hook leaves the mesh itself as it is, so modifiers keep their caches.
    _add_modifier(body, "HOOK", helpers)
    for kind in kinds:
        _add_modifier(body, kind, helpers)
    bake()


def alone(kind, scene):
    on_body([kind], scene)


def pairs():
    return ((" + ".join(two), partial(on_body, two)) for two in product(KINDS, repeat=2))

"""Runs inside Blender: each input of a shader that may vary, in each place that may read it."""

from contextlib import suppress
from functools import partial
from itertools import product

import bpy

from tests.trials.frame_keys import stage
from tests.trials.frame_keys.stage import add, add_cube, assign, cube
from tests.trials.kept_scene.rich_scene import add_ball, add_lamp, move, scatter

_TIME = "GeometryNodeInputSceneTime"


def _node(tree, kind, output=0, **settings):
    name = kind if "Node" in kind else f"ShaderNode{kind}"
    return assign(tree.nodes.new(name), **settings).outputs[output]


def _of_node(kind, output=0, **settings):
    return partial(_node, kind=kind, output=output, **settings)


def _of_attribute(source, name):
    return _of_node("Attribute", "Vector", attribute_type=source, attribute_name=name)


def _of_anchor(tree):
    return _node(tree, "TexCoord", "Object", object=bpy.data.objects["anchor"])


def _seen_from_camera(tree):
    seen = _node(tree, "VectorTransform", vector_type="POINT", convert_to="CAMERA")
    tree.links.new(_node(tree, "NewGeometry", "Position"), seen.node.inputs[0])
    return seen


_OF_CAMERA = {
    "distance": _of_node("CameraData", "View Distance"),
    "window": _of_node("TexCoord", "Window"),
    "camera space": _seen_from_camera,
    "reflection": _of_node("TexCoord", "Reflection"),
    "facing": _of_node("LayerWeight", "Facing"),
    "ray length": _of_node("LightPath", "Ray Length"),
    "pixel size": _of_node("Wireframe", use_pixel_size=True),
}
_OF_OTHER_OBJECT = {
    "occlusion": _of_node("AmbientOcclusion", "AO"),
    "bevel": _of_node("Bevel"),
    "raycast": _of_node("Raycast", "Hit Distance"),
    "anchor": _of_anchor,
    "layer's path": _of_attribute("VIEW_LAYER", 'objects["anchor"].location'),
}
_OF_TIME = {
    "time": _of_node(_TIME, "Frame"),
    "layer's frame": _of_attribute("VIEW_LAYER", "frame_current"),
    "layer's property": _of_attribute("VIEW_LAYER", "mood"),
}
_OF_OWN_OBJECT = {
    "position": _of_node("NewGeometry", "Position"),
    "origin": _of_node("ObjectInfo", "Location"),
    "object's location": _of_attribute("OBJECT", "location"),
    "instancer's location": _of_attribute("INSTANCER", "location"),
    "lamp's power": _of_attribute("OBJECT", "energy"),
}
_SOURCES = _OF_CAMERA | _OF_OTHER_OBJECT | _OF_TIME | _OF_OWN_OBJECT


def _pattern(tree, source):
    """Return a value between 0 and 1 that shows any small change of a source."""
    noise = _node(tree, "TexNoise")
    tree.links.new(source(tree), noise.node.inputs["Vector"])
    noise.node.inputs["Scale"].default_value = 1.37
    return noise


def _pattern_in_group(tree, source):
    group = bpy.data.node_groups.new("pattern", "ShaderNodeTree")
    group.interface.new_socket("Value", in_out="OUTPUT", socket_type="NodeSocketFloat")
    group.links.new(_pattern(group, source), group.nodes.new("NodeGroupOutput").inputs[0])
    return _node(tree, "Group", node_tree=group)


def _add_mesh():
    return add_ball("shaded", (0, 0, 0), 1.5)


def _add_curves():
    hair, count = bpy.data.hair_curves.new("hair"), 12
    hair.add_curves([2] * count)
    places = [value for at in range(count) for y in (-2, 2) for value in (at / 3 - 2, y, 0)]
    hair.attributes["position"].data.foreach_set("vector", places)
    hair.attributes.new("radius", "FLOAT", "POINT").data.foreach_set("value", [0.15] * 2 * count)
    return add("shaded", hair)


def _add_particle_hair():
    body = add_ball("shaded", (0, 0, 0), 0.5)
    assign(stage.add_hair(body).settings, radius_scale=0.3, tip_radius=1)
    return body


def _add_curves_of_mesh():
    body = _add_mesh()
    _, radius, _ = stage.add_geometry_nodes(body, "MeshToCurve", "SetCurveRadius", "SetMaterial")
    radius.inputs["Radius"].default_value = 0.15
    return body


def _add_hair_of_nodes():
    hair = _add_curves()
    stage.add_geometry_nodes(hair, "SetMaterial")
    return hair


def _add_scattered_hair():
    """Return hair that only the instances on a mesh show."""
    hair = assign(_add_curves(), hide_render=True)
    points = scatter(add_cube("instancer", size=1), hair)
    points.inputs["Density"].default_value = 1
    return hair


def _add_instance(add_shape):
    """Return an object that only an instance shows."""
    shape = add_shape()
    add("instancer", instance_type="COLLECTION", instance_collection=stage.collect(shape))
    return shape


def _in_material(add_shape, kind, socket, output, scene, *, is_override=False):
    """Return a new material's tree, and the sockets that are to vary; None means all of them."""
    shape = add_shape()
    material = assign(bpy.data.materials.new("varying"), use_nodes=True)
    if is_override:
        scene.view_layers[0].material_override = material
    else:
        shape.data.materials.append(material)
        for modifier in (one for one in shape.modifiers if one.type == "NODES"):
            modifier.node_group.nodes["Set Material"].inputs["Material"].default_value = material
    tree = material.node_tree
    if kind == "OutputAOV":
        name = scene.view_layers[0].aovs.add().name
        return tree, [assign(tree.nodes.new("ShaderNodeOutputAOV"), aov_name=name).inputs[0]]
    if kind == "Displacement":
        material.displacement_method = "BUMP" if socket == "Scale" else "DISPLACEMENT"
    node = _node(tree, kind).node
    tree.links.new(node.outputs[0], tree.nodes["Material Output"].inputs[output])
    if socket:
        return tree, [node.inputs[socket]]
    return tree, [one for one in node.inputs if one.enabled and one.type != "SHADER"]


def _in_world(scene, *, sampling="MANUAL", output="Surface", is_override=False):
    world = assign(bpy.data.worlds.new("varying"), use_nodes=True)
    assign(world.cycles, sampling_method=sampling, sample_map_resolution=16)
    if is_override:
        scene.view_layers[0].world_override = world
    else:
        scene.world = world
    add_ball("shaded", (0, 0, 0))
    tree = world.node_tree
    node = _node(tree, "Background" if output == "Surface" else "VolumeScatter").node
    tree.links.new(node.outputs[0], tree.nodes["World Output"].inputs[output])
    return tree, [node.inputs[1]]


def _in_lamp(_scene):
    lamp = assign(add_lamp("shaded", "SPOT", location=(0, 0, 2)).data, use_nodes=True)
    return lamp.node_tree, [lamp.node_tree.nodes["Emission"].inputs["Strength"]]


def _surface(add_shape, kind, socket=None):
    return partial(_in_material, add_shape, kind, socket, "Surface")


_PER_SAMPLE = {
    "colour": _surface(_add_mesh, "BsdfPrincipled", "Base Color"),
    "glow": _surface(_add_mesh, "Emission", "Strength"),
    "alpha": _surface(_add_mesh, "BsdfPrincipled", "Alpha"),
    "instance's colour": _surface(partial(_add_instance, _add_mesh), "BsdfDiffuse", "Color"),
    "AOV": _surface(_add_mesh, "OutputAOV"),
    "bump": partial(_in_material, _add_mesh, "Displacement", "Scale", "Displacement"),
    "hair's colour": _surface(_add_curves, "BsdfPrincipled", "Base Color"),
    "instanced hair's colour": _surface(partial(_add_instance, _add_curves), "BsdfDiffuse"),
    "backdrop": partial(_in_world, sampling="NONE"),
    "lamp": _in_lamp,
}
_BEFOREHAND = {
    "displacement": partial(_in_material, _add_mesh, "Displacement", "Height", "Displacement"),
    "hair's alpha": _surface(_add_curves, "BsdfPrincipled", "Alpha"),
    "instanced hair's alpha": _surface(partial(_add_instance, _add_curves), "BsdfTransparent"),
    "particle hair's alpha": _surface(_add_particle_hair, "BsdfPrincipled", "Alpha"),
    "node hair's alpha": _surface(_add_hair_of_nodes, "BsdfPrincipled", "Alpha"),
    "scattered hair's alpha": _surface(_add_scattered_hair, "BsdfPrincipled", "Alpha"),
    "alpha of a mesh's curves": _surface(_add_curves_of_mesh, "BsdfPrincipled", "Alpha"),
    "sky": _in_world,
}
_VOLUMES = {
    "volume": partial(_in_material, _add_mesh, "VolumeScatter", "Density", "Volume"),
    "haze": partial(_in_world, output="Volume"),
}


def _make(what, place, scene, *, pattern=_pattern):
    """Move only what the source reads, as any other change may make Cycles renew the shader."""
    bpy.data.objects.remove(cube())
    scene["mood"] = 0.5
    anchor = add_cube("anchor", size=1, location=(2, 0, 0))
    tree, sockets = place(scene)
    value = pattern(tree, _SOURCES[what])
    for socket in sockets:
        tree.links.new(value, socket)
    if what in _OF_CAMERA:
        move(scene.camera, "location", (1, 0.5, 6))
    elif what in _OF_OTHER_OBJECT:
        move(anchor, "location", (1.5, 0.5, 0.5))
    elif what in _OF_OWN_OBJECT:
        objects = bpy.data.objects
        move(objects.get("instancer") or objects["shaded"], "delta_location", (0.6, 0.3, 0.2))
        if objects["shaded"].type == "LIGHT":
            move(objects["shaded"].data, "energy", 900)


def _particles_with(output, scene):
    """Show Particle Info on the copies that hair particles make of an object."""
    stone = add_cube("stone", location=(0, 0, -20))
    stage.shade(stone, "ParticleInfo", output)
    assign(stage.add_hair(cube()).settings, render_type="OBJECT", instance_object=stone)


def _shader_nodes():
    """Return the kinds of the nodes that make a shader."""
    tree = bpy.data.node_groups.new("all", "ShaderNodeTree")
    for kind in (name for name in dir(bpy.types) if name.startswith("ShaderNode")):
        with suppress(RuntimeError):  # it is only the base of other kinds
            tree.nodes.new(kind)
    return [one.bl_idname for one in tree.nodes if [to.type for to in one.outputs] == ["SHADER"]]


def _sources():
    missing = {"time": (5, 2), "raycast": (5, 1)}  # before these versions
    return [what for what in _SOURCES if bpy.app.version >= missing.get(what, ())]


def _in_places(places):
    """Yield the name of each case, and the function that makes it of a stage."""
    for what, (where, place) in product(_sources(), places.items()):
        make = partial(_make, what)
        yield f"{what} in {where}", partial(make, place)
        if where not in _PER_SAMPLE and what in ("distance", "time", "anchor", "position"):
            yield f"{what} in group in {where}", partial(make, place, pattern=_pattern_in_group)
            yield f"{what} in override in {where}", partial(make, partial(place, is_override=True))


def in_volumes():
    """Return the cases for which Cycles needs a minute each, if they are kept."""
    return _in_places(_VOLUMES)


def in_surfaces():
    yield from _in_places(_PER_SAMPLE | _BEFOREHAND)
    for kind, add_shape in product(_shader_nodes(), (_add_mesh, _add_curves)):
        place = _surface(add_shape, kind)
        name = f"distance in all sockets of {kind} after {add_shape.__name__}"
        yield name, partial(_make, "distance", place)
    for output in ("Age", "Lifetime", "Location", "Random", "Size", "Velocity"):
        yield f"particle's {output}", partial(_particles_with, output)

"""Runs inside Blender: a still scene with much of what Cycles prepares, and the parts of it."""

import bpy

from tests.support.projects.in_blender import add_compositor
from tests.trials.frame_keys import stage
from tests.trials.frame_keys.stage import add, add_cube, assign, cube, shade

FRAMES = range(1, 9)
MOTIONS = ("sharp", "blurred", "vectors")  # Cycles prepares other data for each
_PASSES = ("z", "normal", "uv", "position", "cryptomatte_object", "diffuse_direct")


def move(owner, name, value):
    """Let a property rest, change to a value, and rest again."""
    owner.keyframe_insert(name, frame=3)
    setattr(owner, name, value)
    owner.keyframe_insert(name, frame=5)


def bake():
    bpy.ops.wm.save_mainfile()
    bpy.ops.ptcache.bake_all()


def show_motion(scene, motion):
    scene.render.use_motion_blur = motion == "blurred"
    scene.view_layers[0].use_pass_vector = motion == "vectors"


def build_stage(folder, motion):
    """Return a lit cube on a floor, saved with its passes in full precision."""
    scene = stage.new_scene(folder)
    scene.frame_end, scene.cycles.samples = FRAMES[-1], 2
    show_motion(scene, motion)
    settings = scene.render.image_settings
    if hasattr(settings, "media_type"):
        settings.media_type = "MULTI_LAYER_IMAGE"
    assign(settings, file_format="OPEN_EXR_MULTILAYER", color_depth="32", exr_codec="NONE")
    assign(scene.view_layers[0], **{f"use_pass_{name}": True for name in _PASSES})
    cube().data.shade_smooth()  # only then does Cycles keep its normals
    add_cube("floor", location=(0, 0, -6), size=8)
    return scene


def add_lamp(name, kind, **place):
    return add(name, assign(bpy.data.lights.new(name, kind), energy=200), **place)


def add_ball(name, location, radius=0.6):
    bpy.ops.mesh.primitive_uv_sphere_add(segments=8, ring_count=6, radius=radius, location=location)
    bpy.ops.object.shade_smooth()
    return assign(bpy.context.object, name=name)


def add_rig(body):
    """Bend a mesh with an armature of two bones, of which the second one reaches for a target."""
    bpy.ops.object.armature_add(location=body.location, enter_editmode=True)
    rig = assign(bpy.context.object, name="rig")
    (root,) = rig.data.edit_bones
    tip = rig.data.edit_bones.new("Tip")
    assign(tip, head=root.tail, tail=(0.2, 0, 2), parent=root, bbone_segments=3)
    bpy.ops.object.mode_set(mode="OBJECT")
    target = add("target", location=(1, 1, 2))
    assign(rig.pose.bones["Tip"].constraints.new("IK"), target=target, chain_count=1, influence=0.5)
    rig.pose.bones["Bone"]["stretch"] = 0.5
    for number, name in enumerate(("Bone", "Tip")):
        vertices = [one.index for one in body.data.vertices if (one.co.z > 0) == bool(number)]
        body.vertex_groups.new(name=name).add(vertices, 1, "REPLACE")
    body.modifiers.new("rig", "ARMATURE").object = rig
    return rig


def add_smile(body):
    body.shape_key_add(name="Basis")
    smile = assign(body.shape_key_add(name="Smile"), value=0)
    for point in list(smile.data)[::3]:
        point.co *= 1.4
    return smile


def displace(obj):
    """Give an object true displacement by its place in the world; return the noise's node."""
    assign(obj.modifiers.new("fine", "SUBSURF"), render_levels=3)
    shade(obj, "BsdfDiffuse")
    tree = assign(obj.active_material, displacement_method="DISPLACEMENT").node_tree
    kinds = ("NewGeometry", "TexNoise", "Displacement")
    place, noise, height = (tree.nodes.new(f"ShaderNode{kind}") for kind in kinds)
    tree.links.new(place.outputs["Position"], noise.inputs["Vector"])
    tree.links.new(noise.outputs[0], height.inputs["Height"])
    tree.links.new(height.outputs[0], tree.nodes["Material Output"].inputs["Displacement"])
    return noise


def scatter(ground, source):
    """Put instances of an object on a mesh; return the node that makes their points."""
    points, copies = stage.add_geometry_nodes(ground, "DistributePointsOnFaces", "InstanceOnPoints")
    points.inputs["Density"].default_value = 0.5
    info = copies.id_data.nodes.new("GeometryNodeObjectInfo")
    info.inputs["Object"].default_value = source
    copies.id_data.links.new(info.outputs["Geometry"], copies.inputs["Instance"])
    return points


def add_fur(body):
    """Grow hair curves that follow a mesh, with Blender's own node groups."""
    bpy.ops.object.select_all(action="DESELECT")
    body.select_set(True)
    bpy.context.view_layer.objects.active = body
    bpy.ops.object.quick_fur(density="LOW", length=0.3, radius=0.02)


def _add_character():
    body = add_ball("body", (-1.5, 1.5, 0), 0.9)
    skin = shade(body, "BsdfPrincipled")
    skin.inputs["Subsurface Weight"].default_value = 0.5
    texture = skin.id_data.nodes.new("ShaderNodeTexImage")
    texture.image = bpy.data.images.load(stage.save_image("skin.png", 0.5))
    skin.id_data.links.new(texture.outputs[0], skin.inputs[0])
    add_smile(body)
    add_rig(body)
    cage = add("cage", bpy.data.lattices.new("cage"), location=body.location, scale=(3, 3, 3))
    cage.data.points[0].co_deform.x -= 0.3
    body.modifiers.new("cage", "LATTICE").object = cage
    assign(body.modifiers.new("smooth", "SUBSURF"), render_levels=1)


def _add_set(scene):
    shade(assign(cube(), scale=(0.6, 0.6, 0.6)), "BsdfGlass")
    shade(add_ball("bulb", (1.5, 1.5, 1), 0.4), "Emission")
    shade(add_ball("fog", (0, -2, 0), 0.8), "VolumeScatter", socket="Volume")
    displace(add_ball("rock", (2, -1, 0)))
    stage.add_hair(add_ball("bush", (-2, -2, 0), 0.3)).settings.count = 10
    scatter(add_cube("field", location=(0, 2.5, -1), size=1.5), add_ball("stone", (0, 0, -20), 0.2))
    prop = add_cube("prop", location=(-2, 0, 0), size=0.7)
    shade(prop, "TexCoord", "Object", object=add("anchor"))
    add("copy", instance_type="COLLECTION", instance_collection=stage.collect(prop))
    text = add("text", assign(bpy.data.curves.new("text", "FONT"), body="A"), location=(2, 0, 1))
    shade(text, "TexCoord", "Generated")
    add_lamp("spot", "SPOT", location=(0, 0, 5))
    add_lamp("panel", "AREA", location=(-2, 0, 4))
    tree = assign(scene.world, use_nodes=True).node_tree
    sky = tree.nodes.new("ShaderNodeTexGradient")
    tree.links.new(sky.outputs[0], tree.nodes["Background"].inputs[0])
    assign(scene.world.cycles, sampling_method="MANUAL", sample_map_resolution=16)


def build(folder, motion):
    """Save the rich scene, and return its file."""
    scene = build_stage(folder, motion)
    _add_character()
    _add_set(scene)
    assign(scene.camera.data.dof, use_dof=True, focus_distance=7, aperture_fstop=0.3)
    add_compositor(scene)
    bpy.ops.wm.save_mainfile()
    return bpy.data.filepath

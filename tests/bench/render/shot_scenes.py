"""Runs inside Blender 5: save one of the benchmark's shots.

Arguments after `--`: the file, the shot's name, its last frame, and its size. Size 1 is that of the
benchmark; with 0.1, meshes, textures and pictures have a tenth of their resolution.

The camera circles at a constant speed, so a shot has no holds, and any number of its first frames
is a shorter shot of the same kind.
"""

import math
import sys
from functools import partial
from pathlib import Path

import addon_utils
import bpy
import numpy as np

EEVEE, WORKBENCH, CYCLES = "BLENDER_EEVEE", "BLENDER_WORKBENCH", "CYCLES"
RADIANS_PER_FRAME = 0.01
DROPS_PER_FRAME = 5
STRIDE_FRAMES = 24
COUNTER_SCRIPT = """\
import bpy


def update_counter(scene, *_):
    scene.objects["Counter"].data.body = f"{scene.frame_current:04}"


bpy.app.handlers.frame_change_pre.append(update_counter)
"""


def add_object(name, data=None, location=(0, 0, 0)):
    one = bpy.data.objects.new(name, data)
    one.location = location
    bpy.context.scene.collection.objects.link(one)
    return one


def curves_of(one):
    [strip] = one.animation_data.action.layers[0].strips
    return strip.channelbag(one.animation_data.action_slot).fcurves


def keep_turning(one):
    """Turn an object around its vertical axis, without an end."""
    for frame in (1, 2):
        one.rotation_euler.z = (frame - 1) * RADIANS_PER_FRAME
        one.keyframe_insert("rotation_euler", index=2, frame=frame)
    [curve] = curves_of(one)
    curve.extrapolation = "LINEAR"
    for key in curve.keyframe_points:
        key.interpolation = "LINEAR"


def paint(one, color=(0.8, 0.8, 0.8)):
    """Give an object a new material; return the material's nodes."""
    material = bpy.data.materials.new(one.name)
    material.diffuse_color = (*color, 1)
    material.node_tree.nodes["Principled BSDF"].inputs["Base Color"].default_value = (*color, 1)
    one.data.materials.append(material)
    return material.node_tree


def set_stage(engine, last_frame):
    """Leave only a light and a circling camera, and make drawing cheap, as on a fast card."""
    scene = bpy.context.scene
    scene.render.engine, scene.frame_end = engine, last_frame
    scene.cycles.samples = scene.eevee.taa_render_samples = 1
    scene.cycles.use_denoising = scene.eevee.use_shadows = False
    # In software, EEVEE spends seconds of each frame on its light probes and pools.
    scene.eevee.gi_cubemap_resolution = scene.world.probe_resolution = "128"
    scene.eevee.gi_irradiance_pool_size = scene.eevee.shadow_pool_size = "16"
    scene.eevee.use_fast_gi = False
    scene.world.sun_threshold = 0
    bpy.data.objects.remove(scene.objects["Cube"])
    scene.camera.parent = add_object("Crane")
    keep_turning(scene.camera.parent)


def set_resolution(width, size):
    render = bpy.context.scene.render
    render.resolution_x = max(32, round(width * size))
    render.resolution_y = render.resolution_x * 9 // 16


def add_set(size):
    """Add two boulders whose modifiers take about two seconds; return their displacements."""
    set_resolution(160, size)
    boulders = []
    for y in (-1.8, 1.8):
        bpy.ops.mesh.primitive_ico_sphere_add(subdivisions=2, location=(0, y, 0))
        boulders.append(bpy.context.object)
    displacements = []
    for boulder in boulders:  # not above, as each operator would evaluate the modifiers
        boulder.scale = (1.4, 1.4, 1.1)
        boulder.modifiers.new("Remesh", "REMESH").voxel_size = 0.021 / size
        displacement = boulder.modifiers.new("Weathering", "DISPLACE")
        displacement.texture = bpy.data.textures.new("Weathering", "CLOUDS")
        displacement.texture.noise_scale, displacement.strength = 0.6, 0.5
        boulder.modifiers.new("Decimate", "DECIMATE").ratio = 0.05
        displacements.append(displacement)
    return displacements


def add_changing_set(size):
    """Add the set with a texture that moves, so that each frame runs all modifiers again."""
    displacements = add_set(size)
    anchor = add_object("Weather")
    keep_turning(anchor)
    for displacement in displacements:
        displacement.texture_coords, displacement.texture_coords_object = "OBJECT", anchor


def add_persistent_set(size):
    add_set(size)
    bpy.context.scene.render.use_persistent_data = True


def add_set_with_counter(size):
    """Add the set, and a text in front of the camera that a registered script keeps up to date."""
    add_set(size)
    counter = add_object("Counter", bpy.data.curves.new("Counter", "FONT"), (-1.6, 0.4, -5))
    counter.parent, counter.data.size = bpy.context.scene.camera, 0.6
    script = bpy.data.texts.new("counter.py")
    script.from_string(COUNTER_SCRIPT)
    script.use_module = True


def add_set_with_particles(size):
    """Add the set, and a fountain that is not baked and runs until the last frame."""
    bpy.ops.mesh.primitive_ico_sphere_add(subdivisions=1, location=(0, 0, -50))
    drop = bpy.context.object
    bpy.ops.mesh.primitive_uv_sphere_add(radius=0.3, location=(0, 0, 1.5))
    fountain = bpy.context.object
    add_set(size)
    last_frame = bpy.context.scene.frame_end
    settings = fountain.modifiers.new("Fountain", "PARTICLE_SYSTEM").particle_system.settings
    settings.frame_end, settings.count = last_frame, DROPS_PER_FRAME * last_frame
    settings.render_type, settings.instance_object = "OBJECT", drop
    settings.normal_factor, settings.particle_size = 2, 0.08


def add_character(size):
    """Add a figure that walks on the spot, with a rig and its `rig_ui.py` from Rigify."""
    set_resolution(320, size)
    addon_utils.enable("rigify", default_set=True)
    bpy.ops.object.armature_basic_human_metarig_add()
    metarig = bpy.context.object
    body = add_body(metarig, size)
    bpy.context.view_layer.objects.active = metarig
    bpy.ops.pose.rigify_generate()
    bpy.ops.object.mode_set(mode="OBJECT")
    rig = metarig.data.rigify_target_rig
    bpy.ops.object.select_all(action="DESELECT")
    body.select_set(True)
    bpy.context.view_layer.objects.active = rig
    bpy.ops.object.parent_set(type="ARMATURE_AUTO")
    body.modifiers.new("Subdivision", "SUBSURF").render_levels = 2
    paint(body, (0.8, 0.35, 0.2))
    walk(rig)
    bpy.context.scene.camera.data.lens = 90
    bpy.context.scene.camera.parent.location.z = 0.8


def add_set_with_character(size):
    add_character(size)
    add_set(size)
    bpy.context.scene.camera.data.lens = 50


def add_body(metarig, size):
    """Return one closed mesh around the bones."""
    balls = bpy.data.metaballs.new("Body")
    balls.resolution = min(0.06, 0.025 / size)
    for bone in metarig.data.bones:
        if bone.name.startswith(("heel", "breast")):
            continue
        is_thick = bone.name.startswith("spine") and bone.name not in ("spine.004", "spine.005")
        steps = math.ceil(bone.length / 0.05)
        for step in range(steps):
            ball = balls.elements.new()
            ball.co = bone.head_local.lerp(bone.tail_local, (step + 0.5) / steps)
            ball.radius = 0.17 if is_thick else 0.09
    draft = add_object("Draft", balls)
    shape = draft.evaluated_get(bpy.context.evaluated_depsgraph_get())
    body = add_object("Body", bpy.data.meshes.new_from_object(shape))
    bpy.data.objects.remove(draft)
    return body


def walk(rig):
    """Swing the controls of hands and feet in a cycle."""
    reaches = {"foot_ik.L": 0.3, "foot_ik.R": -0.3, "hand_ik.L": -0.2, "hand_ik.R": 0.2}
    for name, reach in reaches.items():
        control = rig.pose.bones[name]
        for half, direction in enumerate((1, -1, 1)):
            offset = control.bone.matrix_local.to_3x3().inverted().col[1] * reach * direction
            control.location = offset
            control.keyframe_insert("location", frame=1 + half * STRIDE_FRAMES // 2)
    for curve in curves_of(rig):
        curve.modifiers.new("CYCLES")


def add_scatter(size):
    """Add a ground on which geometry nodes scatter about 10,000 stones as instances."""
    set_resolution(320, size)
    bpy.ops.mesh.primitive_ico_sphere_add(subdivisions=1, radius=0.06, location=(0, 0, -50))
    stone = bpy.context.object
    paint(stone, (0.5, 0.45, 0.4))
    bpy.ops.mesh.primitive_grid_add(x_subdivisions=100, y_subdivisions=100, size=14)
    ground = bpy.context.object
    paint(ground, (0.1, 0.3, 0.05))
    hills = ground.modifiers.new("Hills", "DISPLACE")
    hills.texture = bpy.data.textures.new("Hills", "CLOUDS")
    hills.texture.noise_scale = 3

    tree = bpy.data.node_groups.new("Scatter", "GeometryNodeTree")
    for side in ("INPUT", "OUTPUT"):
        tree.interface.new_socket("Geometry", in_out=side, socket_type="NodeSocketGeometry")
    surface = tree.nodes.new("NodeGroupInput").outputs[0]
    points = tree.nodes.new("GeometryNodeDistributePointsOnFaces")
    points.distribute_method = "POISSON"
    points.inputs["Distance Min"].default_value = 0.05
    points.inputs["Density Max"].default_value = 60 * size**2
    source = tree.nodes.new("GeometryNodeObjectInfo")
    source.inputs["Object"].default_value = stone
    scales = tree.nodes.new("FunctionNodeRandomValue")
    instances = tree.nodes.new("GeometryNodeInstanceOnPoints")
    both = tree.nodes.new("GeometryNodeJoinGeometry")
    tree.links.new(surface, points.inputs["Mesh"])
    tree.links.new(points.outputs["Points"], instances.inputs["Points"])
    tree.links.new(points.outputs["Rotation"], instances.inputs["Rotation"])
    tree.links.new(source.outputs["Geometry"], instances.inputs["Instance"])
    tree.links.new(scales.outputs["Value"], instances.inputs["Scale"])
    tree.links.new(instances.outputs[0], both.inputs[0])
    tree.links.new(surface, both.inputs[0])
    tree.links.new(both.outputs[0], tree.nodes.new("NodeGroupOutput").inputs[0])
    ground.modifiers.new("Scatter", "NODES").node_group = tree


def add_textured_crates(size):
    """Add four crates, each with a texture of 4096 pixels in a folder beside the file."""
    set_resolution(320, size)
    places = {"north": (0, 2, 0), "east": (2, 0, 0), "south": (0, -2, 0), "west": (-2, 0, 0)}
    for seed, (name, place) in enumerate(places.items()):
        bpy.ops.mesh.primitive_cube_add(size=1.7, location=place)
        tree = paint(bpy.context.object)
        texture = tree.nodes.new("ShaderNodeTexImage")
        texture.image = save_texture(f"//textures/{name}.jpg", round(4096 * size), seed)
        shader = tree.nodes["Principled BSDF"]
        tree.links.new(texture.outputs["Color"], shader.inputs["Base Color"])


def save_texture(path, pixels, seed):
    """Return an image of tiles. Its grain makes the file as large as a photograph."""
    random = np.random.default_rng(seed)
    tile_of = np.arange(pixels) * 16 // pixels
    colors = random.random((16, 16, 4), np.float32)[tile_of][:, tile_of]
    colors *= 0.8 + 0.2 * random.random((pixels, pixels, 1), np.float32)
    colors[..., 3] = 1
    image = bpy.data.images.new("Texture", pixels, pixels)
    image.pixels.foreach_set(colors.ravel())
    image.filepath_raw, image.file_format = path, "JPEG"
    image.save()
    return image


def add_passes(size):
    """Add monkeys in Full HD; the compositor grades them, and saves four passes in one EXR."""
    set_resolution(1920, size)
    for number, color in enumerate(((0.8, 0.1, 0.1), (0.1, 0.6, 0.1), (0.1, 0.2, 0.8))):
        bpy.ops.mesh.primitive_monkey_add(location=(2.6 * (number - 1), 0, 0))
        bpy.ops.object.shade_smooth()
        paint(bpy.context.object, color)
    scene, layer = bpy.context.scene, bpy.context.view_layer
    layer.use_pass_z = layer.use_pass_normal = layer.use_pass_mist = True
    scene.render.compositor_device = "CPU"

    tree = scene.compositing_node_group = bpy.data.node_groups.new("Grade", "CompositorNodeTree")
    tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
    passes = tree.nodes.new("CompositorNodeRLayers").outputs
    grade = tree.nodes.new("CompositorNodeHueSat")
    grade.inputs["Saturation"].default_value = 0.8
    tree.links.new(passes["Image"], grade.inputs["Image"])
    tree.links.new(grade.outputs[0], tree.nodes.new("NodeGroupOutput").inputs[0])
    files = tree.nodes.new("CompositorNodeOutputFile")
    files.directory, files.file_name = "//passes/", "passes_####"
    files.format.exr_codec, files.format.color_depth = "ZIP", "16"
    kinds = {"Image": "RGBA", "Depth": "FLOAT", "Normal": "VECTOR", "Mist": "FLOAT"}
    for name, kind in kinds.items():
        files.file_output_items.new(kind, name)
        tree.links.new(passes[name], files.inputs[name])


def in_full_hd(add_content, size):
    """Add a shot's content, and save large frames, whose files cost more than their rendering."""
    add_content(size)
    set_resolution(1920, size)
    bpy.context.scene.render.image_settings.color_depth = "16"
    bpy.context.scene.display.render_aa = "OFF"


SHOTS = {
    "eevee": (EEVEE, add_set),
    "workbench": (WORKBENCH, add_set),
    "workbench-script": (WORKBENCH, add_set_with_counter),
    "workbench-particles": (WORKBENCH, add_set_with_particles),
    "cycles-flight": (CYCLES, add_set),
    "cycles-character": (CYCLES, add_set_with_character),
    "cycles-changing": (CYCLES, add_changing_set),
    "cycles-script": (CYCLES, add_set_with_counter),
    "cycles-persistent": (CYCLES, add_persistent_set),
    "character": (EEVEE, add_character),
    "scatter": (EEVEE, add_scatter),
    "textures": (EEVEE, add_textured_crates),
    "passes": (EEVEE, add_passes),
    "workbench-hd": (WORKBENCH, partial(in_full_hd, add_character)),
    "cycles-hd": (CYCLES, partial(in_full_hd, add_character)),
}


def main(path, name, last_frame, size):
    file = Path(path).absolute()
    file.parent.mkdir(parents=True, exist_ok=True)
    bpy.context.preferences.filepaths.save_version = 0
    save = partial(bpy.ops.wm.save_as_mainfile, filepath=str(file))
    engine, add_content = SHOTS[name]
    set_stage(engine, int(last_frame))
    save()  # relative paths need the file's place
    add_content(float(size))
    save()


if __name__ == "__main__":
    main(*sys.argv[sys.argv.index("--") + 1 :])

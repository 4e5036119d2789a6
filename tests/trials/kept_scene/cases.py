"""Runs inside Blender: shots whose scene the farm must keep, and some that Cycles gets wrong."""

from contextlib import suppress

import bpy

from tests.trials.frame_keys import stage
from tests.trials.frame_keys.properties import all_properties
from tests.trials.frame_keys.stage import add, add_cube, assign, cube, drive, shade
from tests.trials.kept_scene import modifiers
from tests.trials.kept_scene.rich_scene import (
    FRAMES,
    add_ball,
    add_fur,
    add_lamp,
    add_rig,
    add_smile,
    bake,
    displace,
    move,
    scatter,
)

SAFE, UNSAFE = [], []
CLOUDS = []  # Cycles measures such a volume for seconds


def safe(case):
    SAFE.append(case)
    return case


def unsafe(case):
    UNSAFE.append(case)
    return case


def _fly(scene):
    move(scene.camera, "location", (1, 0.5, 6))


def _roll(obj):
    move(obj, "location", (1, 0.5, 0.5))
    move(obj, "rotation_euler", (1, 0, 0.5))


def _walk(body):
    rig = add_rig(body)
    move(rig.pose.bones["Bone"], "rotation_quaternion", (0.9, 0.4, 0, 0))
    return rig


def _glowing_stone():
    stone = add_ball("stone", (0, 0, -20), 0.2)
    shade(stone, "Emission")
    return stone


def _noise_of_object(tree, anchor):
    coordinates = assign(tree.nodes.new("ShaderNodeTexCoord"), object=anchor)
    noise = tree.nodes.new("ShaderNodeTexChecker")
    noise.inputs["Scale"].default_value, noise.inputs["Color2"].default_value = 1, (0, 0, 0, 1)
    tree.links.new(coordinates.outputs["Object"], noise.inputs["Vector"])
    return noise.outputs[1]


@safe
def flight_over_displaced_ground(scene):
    displace(cube())
    scatter(add_cube("field", location=(2, 2, 0)), _glowing_stone())
    _fly(scene)


@safe
def cut_between_cameras(scene):
    other = add("other", assign(bpy.data.cameras.new("other"), type="ORTHO"), location=(1, 0, 5))
    for frame, camera in ((1, scene.camera), (4, other)):
        scene.timeline_markers.new("cut", frame=frame).camera = camera


@safe
def camera_on_a_path(scene):
    bpy.ops.curve.primitive_bezier_circle_add()
    move(assign(bpy.context.object.data, use_path=True), "eval_time", 30)
    scene.camera.constraints.new("FOLLOW_PATH").target = bpy.context.object


@safe
def glowing_character(_scene):
    shade(body := add_ball("body", (1.5, 1.5, 0), 1), "Emission")
    move(add_smile(body), "value", 1)
    _walk(body)


@safe
def character_with_smooth_edges(_scene):
    body = add_ball("body", (1.5, 1.5, 0), 1)
    bpy.ops.object.shade_auto_smooth()
    _walk(body)


@safe
def character_with_fur(_scene):
    body = add_ball("body", (1.5, 1.5, 0), 1)
    _walk(body)
    add_fur(body)


@safe
def rig_with_switches_that_stay(_scene):
    rig = _walk(body := add_ball("body", (1.5, 1.5, 0), 1))
    bone = rig.pose.bones["Bone"]
    for frame in (1, 5):
        bone.keyframe_insert('["stretch"]', frame=frame)
        body.keyframe_insert("hide_render", frame=frame)
    smooth = body.modifiers.new("smooth", "SUBSURF")
    drive(smooth, "render_levels", "var * 2", rig, 'pose.bones["Bone"]["stretch"]')


@safe
def keyframes_that_change_nothing(scene):
    shade(cube(), "BsdfPrincipled")
    cube().modifiers.new("smooth", "SUBSURF")
    add_lamp("spot", "SPOT", location=(0, 0, 5))
    for path, name in list(all_properties()):
        # The list refuses these even so, as Blender reads them before it evaluates a frame.
        if not path.startswith("scenes") and name not in ("mute", "is_muted", "use_nodes"):
            with suppress(RuntimeError, TypeError):  # it takes no keyframes
                bpy.data.path_resolve(path).keyframe_insert(name, frame=1)
    _roll(add_ball("ball", (2, 2, 0)))


@safe
def switch_that_drives_a_shape(_scene):
    drive(add_smile(cube()), "value", "var", cube(), '["mood"]')
    for frame, mood in ((3, 0.0), (5, 1.0)):
        cube()["mood"] = mood
        cube().keyframe_insert('["mood"]', frame=frame)


@safe
def baked_cloth(_scene):
    cloth = add_ball("cloth", (0, 0, 2), 1).modifiers.new("cloth", "CLOTH")
    cloth.point_cache.frame_start, cloth.point_cache.frame_end = 3, FRAMES[-2]
    cube().modifiers.new("collision", "COLLISION")
    bake()


@safe
def baked_soft_body(_scene):
    add_ball("jelly", (0, 0, 2), 1).modifiers.new("jelly", "SOFT_BODY").point_cache.frame_end = 6
    bake()


@safe
def baked_rigid_body(scene):
    add_ball("ball", (0, 0, 3))
    bpy.ops.rigidbody.object_add()
    scene.rigidbody_world.point_cache.frame_end = FRAMES[-2]
    bake()


@safe
def lamps_that_go_on_and_off(_scene):
    move(add_lamp("off", "POINT", location=(2, 0, 3)).data, "energy", 0)
    move(assign(add_lamp("on", "AREA", location=(0, 2, 3)).data, energy=0), "energy", 300)


@safe
def lamp_with_light_linking(_scene):
    lamp = add_lamp("linked", "POINT", location=(2, 0, 3))
    lamp.light_linking.receiver_collection = bpy.data.collections.new("lit")
    lamp.light_linking.receiver_collection.objects.link(cube())
    _roll(lamp)


@safe
def ball_that_comes_to_rest(_scene):
    _roll(add_ball("ball", (2, 2, 1), 1))


def _with_moving_cast(scene):
    """Move a camera, a character and a ball; return the two meshes."""
    _walk(body := add_ball("body", (1.5, 1.5, 0), 1))
    _roll(ball := add_ball("ball", (-2, -1, 1), 1))
    _fly(scene)
    return body, ball


@safe
def shutter_that_opens_on_the_frame(scene):
    _with_moving_cast(scene)
    scene.render.motion_blur_position = "START"


@safe
def long_shutter_that_closes_on_the_frame(scene):
    _with_moving_cast(scene)
    assign(scene.render, motion_blur_position="END", motion_blur_shutter=2.5)


@safe
def rolling_shutter_with_many_steps(scene):
    scene.cycles.rolling_shutter_type = "TOP"
    for obj in _with_moving_cast(scene):
        obj.cycles.motion_steps = 3


@safe
def objects_without_blur(scene):
    body, ball = _with_moving_cast(scene)
    body.cycles.use_deform_motion = ball.cycles.use_motion_blur = False


@safe
def ball_with_a_normal_map(_scene):
    _roll(ball := add_ball("ball", (2, 2, 1), 1))
    shade(ball, "NormalMap").inputs["Color"].default_value = (0.8, 0.3, 0.7, 1)


@safe
def character_with_skin_and_custom_normals(_scene):
    body = add_ball("body", (1.5, 1.5, 0), 1)
    body.data.normals_split_custom_set_from_vertices([one.co.zxy for one in body.data.vertices])
    shade(body, "BsdfPrincipled").inputs["Subsurface Weight"].default_value = 1
    _roll(assign(body, parent=_walk(body)).parent)


@safe
def ball_that_returns_to_the_origin(_scene):
    cube().hide_render = True
    ball = add_ball("ball", (1, 1, 0), 1)
    move(ball, "location", (0, 0, 0))


@safe
def eye_on_a_bone(_scene):
    rig = _walk(add_ball("body", (1.5, 1.5, 0), 1))
    assign(add_ball("eye", (-3, -1, 0), 1), parent=rig, parent_type="BONE", parent_bone="Bone")


@safe
def only_instance_of_an_instance_of_a_ball(_scene):
    shown = add_ball("ball", (1, 1, 1), 1)
    for name in ("inner", "outer"):
        collection = bpy.data.collections.new(name)
        shown.users_collection[0].objects.unlink(shown)
        collection.objects.link(shown)
        shown = add(name, instance_type="COLLECTION", instance_collection=collection)
    _roll(shown)


@safe
def tube_that_comes_to_rest(_scene):
    bpy.ops.curve.primitive_bezier_circle_add(location=(0, 0, 2))
    bpy.context.object.data.bevel_depth = 0.5
    _roll(bpy.context.object)


@safe
def fur_that_comes_to_rest(_scene):
    add_fur(body := add_ball("body", (1.5, 1.5, 0), 1))
    _roll(body)


@safe
def objects_that_share_a_mesh(_scene):
    _roll(add("twin", cube().data, location=(2, 2, 0)))


@safe
def object_that_shrinks_to_nothing(_scene):
    shade(cube(), "Emission")
    move(cube(), "scale", (0, 0, 0))


@safe
def object_that_turns_inside_out(_scene):
    shade(cube(), "NewGeometry", "Backfacing")
    move(cube(), "scale", (-1, 1, 1))


@safe
def surfaces_in_the_same_place(_scene):
    shade(twin := add_cube("twin", location=(1, 0, 0)), "Emission")
    cube().rotation_euler = (0, 0, 0)
    move(twin, "location", (0.5, 0.5, 0))


@safe
def instance_of_a_character(_scene):
    body = add_ball("body", (1.5, 1.5, 0), 1)
    collection = stage.collect(_walk(body))
    collection.objects.link(body)
    _roll(add("copy", instance_type="COLLECTION", instance_collection=collection))


@safe
def flight_through_fog(scene):
    fog = shade(add_cube("fog", size=13), "VolumeScatter", socket="Volume")
    fog.inputs["Density"].default_value = 0.05
    _fly(scene)
    _roll(cube())


@safe
def flight_with_a_denoiser(scene):
    scene.cycles.use_denoising = True
    _fly(scene)


@safe
def animated_seed(scene):
    drive(scene.cycles, "seed", "frame")


def _scatter_on_a_growing_mesh(*kinds):
    field = add_cube("field", size=1.5, location=(1, 0, 1))
    points, *others = stage.add_geometry_nodes(field, "DistributePointsOnFaces", *kinds)
    points.inputs["Density"].default_value = 8
    move(assign(add_smile(field), slider_max=3), "value", 2.4)
    return others


@safe
def points_that_come_and_go(_scene):
    _scatter_on_a_growing_mesh()


@safe
def mesh_with_more_and_more_faces(_scene):
    _scatter_on_a_growing_mesh("ConvexHull")


@unsafe
def animated_simplify(scene):
    cube().modifiers.new("fine", "SUBSURF").render_levels = 3
    move(assign(scene.render, use_simplify=True), "simplify_subdivision_render", 0)


@unsafe
def displaced_object_that_moves(_scene):
    displace(cube())
    _roll(cube())


@unsafe
def displaced_child_of_a_moving_object(_scene):
    displace(cube())
    _roll(assign(cube(), parent=add("carrier")).parent)


@unsafe
def displacement_that_follows_an_object(_scene):
    noise = displace(cube())
    _roll(anchor := add("anchor"))
    noise.id_data.links.new(_noise_of_object(noise.id_data, anchor), noise.inputs["Vector"])


@safe
def displacement_that_reads_the_view(scene):
    noise = displace(cube())
    noise.id_data.links.new(noise.inputs[0].links[0].from_node.outputs["Incoming"], noise.inputs[0])
    _fly(scene)


@unsafe
def instances_that_come_and_go(_scene):
    for side in (-1, 1):
        field = add_cube("field", size=1.5, location=(side, 0, 1))
        scatter(field, _glowing_stone()).inputs["Density"].default_value = 2
        move(assign(add_smile(field), slider_min=-3, slider_max=3), "value", 2.4 * side)
    add_lamp("lamp", "POINT", location=(2, 0, 3))


def _add_cloud():
    """Make the cube a volume whose density depends on an empty; return the empty."""
    cloud, anchor = shade(cube(), "VolumePrincipled", socket="Volume"), add("anchor")
    cloud.id_data.links.new(_noise_of_object(cloud.id_data, anchor), cloud.inputs["Density"])
    return anchor


def flight_past_a_cloud(scene):
    _add_cloud()
    _fly(scene)
    _roll(add_ball("ball", (2, 2, 0)))


CLOUDS.append(flight_past_a_cloud)


@unsafe
def cloud_that_moves(_scene):
    _add_cloud()
    _roll(cube())


@unsafe
def cloud_that_follows_an_object(_scene):
    _roll(_add_cloud())


@safe
def sky_that_follows_an_object(scene):
    tree = assign(scene.world, use_nodes=True).node_tree
    # Cycles computes this map again for each frame, which takes seconds at its usual size.
    assign(scene.world.cycles, sampling_method="MANUAL", sample_map_resolution=64)
    _roll(anchor := add("anchor"))
    tree.links.new(_noise_of_object(tree, anchor), tree.nodes["Background"].inputs[0])


@unsafe
def particle_hair_on_a_growing_object(_scene):
    stage.add_hair(cube())
    move(cube(), "scale", (2, 1, 1))


@unsafe
def particle_hair_in_a_moving_wind(_scene):
    stage.add_hair(cube())
    bpy.ops.object.effector_add(type="WIND")
    _roll(bpy.context.object)


def with_late_constraint(kind, scene):
    """Let a constraint begin to act in the middle of the shot, on a target that moves."""
    _roll(target := add_ball("target", (2, 2, 1)))
    constraint = assign(cube().constraints.new(kind), influence=0)
    if hasattr(constraint, "target"):
        constraint.target = target
    move(constraint, "influence", 1)
    scene.frame_set(1)  # else the viewport would let it act at once


@unsafe
def prop_that_is_picked_up_before_its_inverse_is_known(scene):
    with_late_constraint("CHILD_OF", scene)


@safe
def prop_that_is_picked_up(scene):
    with_late_constraint("CHILD_OF", scene)
    cube().constraints[0].set_inverse_pending = False


@safe
def character_with_corrective_smooth(scene):
    modifiers.on_body(["ARMATURE", "CORRECTIVE_SMOOTH"], scene)


@unsafe
def corrective_smooth_with_changing_weights(scene):
    modifiers.on_body(["VERTEX_WEIGHT_PROXIMITY", "CORRECTIVE_SMOOTH"], scene)


@unsafe
def character_with_laplacian_deform(scene):
    modifiers.on_body(["ARMATURE", "LAPLACIANDEFORM"], scene)


@safe
def character_with_smooth_edges_and_a_veil(_scene):
    body = add_ball("body", (1.5, 1.5, 0), 1)
    bpy.ops.object.shade_auto_smooth()
    shade(body, "BsdfPrincipled").inputs["Alpha"].default_value = 0.5
    _walk(body)


@unsafe
def dependency_cycle(_scene):
    _roll(follower := add("follower", parent=cube()))
    assign(cube().constraints.new("COPY_LOCATION"), target=follower, influence=0.5)


@unsafe
def driver_that_fails_in_one_frame(_scene):
    cube().driver_add("location", 0).driver.expression = "1 / (frame - 4)"

"""Scenes whose frames 2 and 3 differ. A case returns True if its frames 4 and 5 must be held."""

import bpy

from tests.trials.frame_keys import stage
from tests.trials.frame_keys.stage import add, animate, assign, compose, cube, drive, needs, shade

_STEP = {2: (0, 0, 0), 3: (1, 0, 0)}


def cut(scene):
    scene.timeline_markers.new("wide", frame=1).camera = scene.camera
    close = add("close", scene.camera.data, location=(0, 0, 5))
    scene.timeline_markers.new("close", frame=3).camera = close
    scene.render.use_motion_blur = True
    return True


def driven_material(scene):
    strength = shade(cube(), "Emission").inputs["Strength"]
    drive(strength, "default_value", "clamp(var, 0, 3) ** 2 / 10", scene, "frame_current")
    return True


def shape_that_changes_while_hidden(_):
    animate(cube().modifiers.new("grow", "DISPLACE"), "strength", {1: 0, 2: 1})
    animate(cube(), "hide_render", {1: False, 2: True, 3: False})
    return True


def deformed_instance(_):
    animate(cube().modifiers.new("grow", "DISPLACE"), "strength", {2: 0, 3: 1})
    add("copy", instance_type="COLLECTION", instance_collection=stage.collect(cube()))
    return True


def moving_hair(_):
    system = stage.add_hair(cube())
    assign(system.settings, child_type="INTERPOLATED", rendered_child_count=3)
    animate(cube(), "location", _STEP)
    return True


def moving_object_of_a_node(_):
    animate(shade(cube(), "TexCoord", "Object", object=add("empty")).object, "location", _STEP)
    return True


def image_sequence(_):
    paths = [stage.save_image(f"wall{number}.png", min(number, 3) / 4) for number in range(1, 6)]
    image = assign(bpy.data.images.load(paths[0]), source="SEQUENCE")
    shade(cube(), "TexImage", image=image).image_user.frame_duration = 5
    return True


def keys_in_the_compositor(scene):
    colour = compose(scene, "RGB").outputs[0]
    animate(colour, "default_value", {2: (1, 0, 0, 1), 3: (0, 1, 0, 1)})
    return True


def keys_of_the_exposure(scene):
    animate(scene.view_settings, "exposure", {2: 0, 3: 1})
    return True


def movie(scene):
    animate(cube(), "location", _STEP)
    stage.of_farm("rendering.scene_settings").set_format("FFMPEG")
    assign(scene, frame_end=3).render.filepath = "//movie"
    bpy.ops.render.render(animation=True)
    image = bpy.data.images.load(scene.render.frame_path())
    stage.of_farm("rendering.scene_settings").set_format("PNG")
    cube().animation_data_clear()
    shade(cube(), "TexImage", image=image).image_user.frame_duration = 3
    return True


def stretched_time(scene):
    scene.render.frame_map_old = 200
    animate(cube(), "location", {4: (0, 0, 0), 6: (1, 0, 0)})
    return True


def time_in_the_compositor(scene):
    compose(scene, "SceneTime")


def frame_as_an_attribute(scene):
    shade(cube(), "Attribute", attribute_type="VIEW_LAYER", attribute_name="frame_current")
    scene.view_settings.exposure = -4


def animated_seed(scene):
    scene.cycles.use_animated_seed = True
    keys = stage.make_keys(scene, [2, 3])
    assert keys[2].without_seed == keys[3].without_seed


def burnt_in_frame(scene):
    for name in dir(scene.render):
        if name.startswith("use_stamp"):
            setattr(scene.render, name, name in ("use_stamp", "use_stamp_frame"))
    assert stage.make_keys(scene, [2])[2].numbered_by == "the burnt-in metadata"


def age_of_baked_particles(scene):
    grain = stage.add_cube("grain", location=(50, 0, 0))
    shade(grain, "ParticleInfo", "Age")
    assign(scene, use_gravity=False).view_settings.exposure = -4
    system = stage.add_particles(cube(), count=9, frame_end=1, normal_factor=0, particle_size=0.5)
    assign(system.settings, render_type="OBJECT", instance_object=grain)
    bpy.ops.ptcache.bake_all()


def baked_rigid_body(scene):
    bpy.ops.rigidbody.object_add()
    scene.gravity = 90, 0, 0
    bpy.ops.ptcache.bake_all()


def _bake_zone(target):
    nodes = stage.add_geometry_nodes(cube(), "SimulationInput", "SetPosition", "SimulationOutput")
    nodes[1].inputs["Offset"].default_value = 0.3, 0, 0
    cube().modifiers[0].bake_target = target
    bpy.ops.object.simulation_nodes_cache_bake()


@needs(4, 5)
def zone_baked_on_disk(_):
    _bake_zone("DISK")


@needs(4, 5)
def zone_baked_into_the_file(_):
    _bake_zone("PACKED")


@needs(draws=True)
def drawings(_):
    stage.add_drawing().data.layers[0].frames.new(3)
    return True


@needs(4, 5, draws=True)
def drawings_with_a_time_offset(scene):
    scene.frame_end = 20
    drawing = stage.add_drawing()
    drawing.data.layers[0].frames.new(7)
    drawing.modifiers.new("later", "GREASE_PENCIL_TIME").offset = 4
    return True


def _add_glowing_grain():
    """Return an object whose nodes make an instance, which lights up in frame 3."""
    grain = assign(stage.add_cube("grain"), scale=(0.4, 0.4, 0.4))
    shade(grain, "Attribute", attribute_type="INSTANCER", attribute_name="heat")
    store = stage.add_geometry_nodes(grain, "GeometryToInstance", "StoreNamedAttribute")[1]
    assign(store, domain="INSTANCE").inputs["Name"].default_value = "heat"
    animate(store.inputs["Value"], "default_value", {2: 0.1, 3: 0.9})
    return grain


@needs(4, 5)
def attribute_of_instances_on_vertices(_):
    _add_glowing_grain().parent = assign(cube(), instance_type="VERTS")
    return True


@needs(4, 5)
def attribute_of_instances_outside_the_scene(_):
    grain = _add_glowing_grain()
    stage.collect(grain)
    inputs = stage.add_geometry_nodes(cube(), "ObjectInfo")[0].inputs
    inputs["Object"].default_value, inputs["As Instance"].default_value = grain, True
    return True


@needs(4, 5)
def attribute_of_instances_in_a_collection_on_faces(_):
    grains = stage.collect(_add_glowing_grain())
    holder = add("holder", instance_type="COLLECTION", instance_collection=grains)
    holder.parent = assign(cube(), instance_type="FACES")
    return True


@needs(5, 3)
def bone_in_the_compositor(scene):
    animate(stage.compose_bone(scene, "Pose").pose.bones[0], "location", _STEP)
    return True


@needs(5, 3)
def bone_of_an_armature_outside_the_scene(scene):
    rig = stage.compose_bone(scene, "Transform Pose")
    animate(rig.pose.bones[0], "location", _STEP)
    stage.collect(rig)
    return True


@needs(5, 2)
def other_camera_in_the_compositor(scene):
    other = add("other", bpy.data.cameras.new("other"))
    compose(scene, "GeometryNodeCameraInfo", "Shift").inputs[0].default_value = other
    animate(other.data, "shift_x", {2: 0, 3: 1})
    return True


def dependency_cycle_that_does_not_show(scene):
    """Two empties lag behind each other, while the cube only follows its keyframes."""
    first, second = add("first", parent=cube()), add("second")
    first.constraints.new("TRACK_TO").target = second
    second.constraints.new("COPY_ROTATION").target = first
    animate(cube(), "location", _STEP)
    scene.view_layers.new("second")
    assert list(stage.make_keys(scene, [4, 2], limit_s=0)) == [4]
    return True


def dependency_cycle_of_values_that_never_change(scene):
    other = stage.add_cube("other", location=(0, 2, 0))
    for obj, target in (cube(), other), (other, cube()):
        obj.constraints.new("COPY_SCALE").target = target
    animate(assign(cube(), rotation_euler=(0, 0, 0)), "location", _STEP)
    scene.render.use_persistent_data = True
    return cut(scene)

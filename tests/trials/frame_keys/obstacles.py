"""Scenes that have no keys. Each case returns the words that name the reason."""

import bpy

from tests.support.projects.in_blender import add_effect, strips
from tests.trials.frame_keys import stage
from tests.trials.frame_keys.stage import add, animate, assign, cube, drive, needs


def other_engine(scene):
    class Other(bpy.types.RenderEngine):
        bl_idname = bl_label = "OTHER"

    bpy.utils.register_class(Other)
    scene.render.engine = "OTHER"
    return "the render engine OTHER"


def handler(_):
    def count_frames(*_):
        pass

    bpy.app.handlers.frame_change_pre.append(count_frames)
    return "the Python handler count_frames"


def burnt_in_date(scene):
    scene.render.use_stamp = True
    return "the burnt-in date"


@needs(5, 2)
def pixel_jitter(scene):
    scene.cycles.use_pixel_jitter = True
    return "pixel jitter"


def animated_shutter(scene):
    animate(scene.render, "motion_blur_shutter", {1: 0.1, 3: 6})
    return "the animated setting motion_blur_shutter"


def cloth(_):
    cube().modifiers.new("cloth", "CLOTH")
    return "the simulation of “cube”"


def cloth_that_is_switched_on_later(_):
    animate(cube().modifiers.new("cloth", "CLOTH"), "show_render", {3: True, 1: False})
    return "the simulation of “cube”"


def rigid_body(_):
    bpy.ops.rigidbody.object_add()
    return "the rigid body simulation"


@needs(4, 5)
def second_zone_without_a_bake(_):
    stage.add_geometry_nodes(cube(), "SimulationInput", "SimulationOutput")
    bpy.ops.object.simulation_nodes_cache_bake()
    stage.add_geometry_nodes(cube(), "SimulationInput", "SimulationOutput")
    return "the simulation zone of “cube”"


def random_driver(_):
    drive(cube(), "pass_index", "noise.random()")
    return "the driver of pass_index in “cube”"


def driver_that_reads_itself(_):
    drive(cube(), "pass_index", "var + 1", cube(), "pass_index")
    return "the driver of pass_index in “cube”"


def driver_that_fails_in_one_frame(_):
    drive(cube(), "pass_index", "6 / (3 - frame)")
    return "the driver of pass_index in “cube”"


def failing_driver_of_a_material(_):
    drive(stage.shade(cube(), "Emission").inputs[1], "default_value", "6 / (3 - frame)")
    return 'the driver of nodes["Emission"].inputs[1].default_value in “Shader Nodetree”'


def exposure_that_follows_the_playhead(scene):
    animate(cube(), "location", {2: (0, 0, 0), 3: (1, 0, 0)})
    drive(scene.view_settings, "exposure", "var", cube(), "location.x")
    return "the driver of view_settings.exposure in “Scene”"


def _close_cycle():
    """Let the cube follow its own child, so that it moves on with each evaluation."""
    child = add("child", parent=cube(), location=(0.2, 0, 0))
    return assign(cube().constraints.new("COPY_LOCATION"), target=child)


def dependency_cycle_that_drifts(_):
    _close_cycle()
    animate(cube(), "scale", {1: (1, 1, 1), 2: (1, 1, 1)})
    return "a dependency cycle"


def dependency_cycle_that_lags_in_one_frame(scene):
    child = _close_cycle().target
    animate(cube().constraints[0], "influence", {3: 0, 4: 1, 5: 0})
    animate(child, "location", {1: (0, 0, 0), 8: (1, 0, 0)})
    assert stage.make_keys(scene, [1, 2, 3])
    return "a dependency cycle"


def _follow_each_other(start, end):
    """Let two cubes move between two frames, each along one axis, and copy the other's axis."""
    other = stage.add_cube("other", size=3)
    for axis, (obj, target) in enumerate(((cube(), other), (other, cube()))):
        copying = assign(obj.constraints.new("COPY_LOCATION"), target=target)
        assign(copying, use_x=bool(axis), use_y=not axis, use_z=False)
        animate(obj, "location", {start: (0, 0, 0), end: (1 - axis, axis, 0)})


@needs(4, 5)  # with one thread, Blender 3.4 happens to find an order without a lag
def dependency_cycle_that_lags_behind_a_step(_):
    _follow_each_other(3, 4)
    return "a dependency cycle"


@needs(4, 5)
def dependency_cycle_that_only_lags_in_a_new_graph(scene):
    """A new graph begins with the places that objects have at the playhead."""
    _follow_each_other(20, 21)
    for _ in range(2):
        scene.frame_set(21)
    return "a dependency cycle"


def time_limit_in_a_later_frame(scene):
    animate(scene.cycles, "time_limit", {3: 5, 2: 0})
    return "the time limit"


def strip(scene):
    strips(scene).new_image("logo", stage.save_image("logo.png", 1), 1, 1)
    return "the strip “logo”"


def random_texture(_):
    assign(cube().modifiers.new("rough", "DISPLACE"), texture=bpy.data.textures.new("t", "NOISE"))
    return "the texture “t”"


@needs(before=(4, 3))
def multiframe_of_old_grease_pencil(_):
    assign(stage.add_drawing().data, name="sketch", use_multiedit=True)
    return "Multiframe in “sketch”"


@needs(5, 3)
def file_whose_name_nodes_make(scene):
    path = stage.compose_text_file(scene)
    name = assign(path.id_data.nodes.new("FunctionNodeInputString"), string="//grey.txt")
    path.id_data.links.new(name.outputs[0], path)
    return "the file of the node “Import Text”"


@needs(5, 3)
def object_as_the_input_of_an_effect(scene):
    tree, _ = add_effect(scene)
    socket = tree.interface.new_socket("Target", socket_type="NodeSocketObject")
    getattr(scene.compositor_effects[0].properties.inputs, socket.identifier).value = cube()
    return "an input of “effect”"


def _shade_with_unknown_node(name, **settings):
    class Unknown(bpy.types.Node):
        bl_idname, bl_label = f"ShaderNode{name}", name

        def init(self, _):
            self.outputs.new("NodeSocketColor", "Colour")

    Unknown.__annotations__ = settings
    bpy.utils.register_class(Unknown)
    return stage.shade(cube(), name)


def unknown_node_with_an_object(_):
    _shade_with_unknown_node("Probe").inputs.new("NodeSocketObject", "Target")
    return "the node “Probe”"


def unknown_node_with_a_text(_):
    _shade_with_unknown_node("Table", source=bpy.props.StringProperty()).source = "//table.csv"
    return "the node “Table”"


def _keep_data(scene):
    """Switch on Persistent Data, without which the scene has keys."""
    assert stage.make_keys(scene, [2])
    scene.render.use_persistent_data = True


def displacement_with_persistent_data(scene):
    stage.shade(cube(), "NewGeometry", "Position", socket="Displacement")
    material = cube().active_material
    owner = material if hasattr(material, "displacement_method") else material.cycles
    owner.displacement_method = "BUMP"
    _keep_data(scene)
    assert stage.make_keys(scene, [2])
    owner.displacement_method = "BOTH"
    return "the displacement of “NewGeometry” with Persistent Data"


def image_sequence_with_persistent_data(scene):
    image = assign(bpy.data.images.load(stage.save_image("wall1.png", 0.5)), source="SEQUENCE")
    user = assign(stage.shade(cube(), "TexImage", image=image).image_user, use_auto_refresh=True)
    _keep_data(scene)
    assert stage.make_keys(scene, [2])
    user.use_auto_refresh = False
    return "the moving image without Auto Refresh of “TexImage” with Persistent Data"


def volume_that_follows_the_camera_with_persistent_data(scene):
    stage.shade(cube(), "TexCoord", "Camera", socket="Volume")
    _keep_data(scene)
    return "the volume of “TexCoord” with Persistent Data"


def world_that_follows_the_camera_with_persistent_data(scene):
    tree = assign(scene.world, use_nodes=True).node_tree
    place = tree.nodes.new("ShaderNodeTexCoord").outputs["Window"]
    tree.links.new(place, tree.nodes["Background"].inputs["Color"])
    _keep_data(scene)
    return "the light of “world” with Persistent Data"


def keyed_filter_of_a_layer_with_persistent_data(scene):
    animate(scene.view_layers[0], "use_solid", {3: False, 2: True})
    _keep_data(scene)
    return "the animated setting use_solid with Persistent Data"

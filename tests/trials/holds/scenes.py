"""Runs inside Blender: the parts of random scenes.

`PLAIN` parts hold their pictures in ways that keys should find. `TIMED` parts change the
picture although no key does. `DRAWN` parts need a graphics driver.
"""

import math
import struct
from contextlib import suppress
from functools import partial

import bpy

FRAMES = 6
PLAIN, TIMED, DRAWN = {}, {}, {}
VERSION = bpy.app.version
NEW = VERSION >= (4, 5)  # and not Blender 3.4


def part(table, *, exists=True):
    def add(function):
        if exists:
            table[function.__name__] = function
        return function

    return add


def group(kind, socket):
    """Return a node group that passes its input on."""
    tree = bpy.data.node_groups.new(kind, f"{kind}NodeTree")
    for side in ("INPUT", "OUTPUT"):
        tree.interface.new_socket("Main", in_out=side, socket_type=f"NodeSocket{socket}")
    first, last = map(tree.nodes.new, ("NodeGroupInput", "NodeGroupOutput"))
    tree.links.new(first.outputs[0], last.inputs[0])
    return tree


def frame_input(tree, kind):
    """Return the output of a new group in a tree, which gets the frame without a node for it."""
    inner, node = group(kind, "Float"), tree.nodes.new(f"{kind}NodeGroup")
    inner.interface.items_tree[-1].default_input, node.node_tree = "SCENE_FRAME", inner
    return node.outputs[0]


def modifier_input(modifier, identifier):
    """Return the owner of a modifier's input, and its path from there."""
    if VERSION >= (5, 2):
        return getattr(modifier.properties.inputs, identifier), "value"
    return modifier, f'["{identifier}"]'


class Shot:
    """A lit cube before a camera. `steps`: the frames on which its keys lie."""

    def __init__(self, random, folder):
        self.clear()
        self.random, self.folder, self.scene = random, folder, bpy.context.scene
        self.steps = [1, *sorted(random.sample(range(2, FRAMES + 1), random.randint(1, 2)))]
        bpy.context.preferences.filepaths.use_scripts_auto_execute = True
        scene, render = self.scene, self.scene.render
        render.engine, render.resolution_x, render.resolution_y = "CYCLES", 32, 32
        scene.frame_end, scene.cycles.samples, scene.cycles.use_denoising = FRAMES, 2, False
        scene.eevee.taa_render_samples = 1
        scene.view_settings.view_transform = "Standard"
        render.image_settings.file_format = "BMP"  # has no metadata
        render.filepath = str(folder / "frame#")
        scene.world = bpy.data.worlds.new("World")
        scene.camera = self.add(bpy.data.cameras.new("Camera"), (0, 0, 7))
        self.light = self.add(bpy.data.lights.new("Light", "POINT"), (2, 1, 5)).data
        self.light.energy = 300
        self._places = [(x, y, 0) for x in (-1.5, 0, 1.5) for y in (-1.5, 0, 1.5)]
        random.shuffle(self._places)
        self.cube()

    def clear(self):
        bpy.ops.wm.read_homefile(use_empty=True)

    def add(self, data, location=(0, 0, 0)):
        obj = bpy.data.objects.new("Object", data)
        obj.location = location
        self.scene.collection.objects.link(obj)
        return obj

    def cube(self):
        bpy.ops.mesh.primitive_cube_add(size=1, location=self._places.pop())
        return bpy.context.object

    def key(self, owner, path, low, high, index=-1, *, frames=(), interpolation="CONSTANT"):
        """Animate a property between two values in turn; return its curve."""
        owner.keyframe_insert(path, index=index, frame=0)
        action = owner.id_data.animation_data.action
        bag = action.layers[0].strips[0].channelbags[-1] if NEW else action
        curve = [one for one in bag.fcurves if one.data_path.endswith(path)][-1]
        curve.keyframe_points.clear()
        for at, frame in enumerate(frames or self.steps):
            curve.keyframe_points.insert(frame, (low, high)[at % 2]).interpolation = interpolation
        return curve

    def turn(self, obj=None, **options):
        return self.key(obj or self.cube(), "rotation_euler", 0, 0.7, 2, **options)

    def drive(self, expression, source=None, path="", *, obj=None):
        driver = (obj or self.cube()).driver_add("rotation_euler", 2).driver
        if source:
            target = driver.variables.new().targets[0]
            target.id_type = "SCENE" if source == self.scene else "OBJECT"
            target.id, target.data_path = source, path
        driver.expression = expression
        return driver

    def shader(self, kind, output=0):
        """Return a node that colours a new cube."""
        material = bpy.data.materials.new("Material")
        if VERSION < (5, 0):
            material.use_nodes = True
        self.cube().data.materials.append(material)
        tree = material.node_tree
        node, darker = tree.nodes.new(kind), tree.nodes.new("ShaderNodeMath")
        darker.operation, darker.inputs[1].default_value = "MULTIPLY", 0.15
        tree.links.new(node.outputs[output], darker.inputs[0])
        tree.links.new(darker.outputs[0], tree.nodes["Material Output"].inputs[0])
        return node

    def geometry(self):
        """Return the nodes of a new cube, and the one that transforms it."""
        obj = self.cube()
        bpy.ops.node.new_geometry_nodes_modifier()
        tree = obj.modifiers[0].node_group
        node = tree.nodes.new("GeometryNodeTransform")
        tree.links.new(tree.nodes["Group Input"].outputs[0], node.inputs[0])
        tree.links.new(node.outputs[0], tree.nodes["Group Output"].inputs[0])
        return tree, node

    def composite(self, kind, output=0):
        """Return a node whose output is the picture."""
        if VERSION >= (5, 0):
            tree = self.effect()
            end = tree.nodes["Group Output"]
        else:
            self.scene.use_nodes = True
            tree, end = self.scene.node_tree, self.scene.node_tree.nodes["Composite"]
        node = tree.nodes.new(kind)
        tree.links.new(node.outputs[output], end.inputs[0])
        if "Image" in node.inputs:
            source = "NodeGroupInput" if VERSION >= (5, 3) else "CompositorNodeRLayers"
            tree.links.new(tree.nodes.new(source).outputs[0], node.inputs["Image"])
        return node

    def effect(self):
        """Return a new tree of the compositor. In a stack, another effect is the active one."""
        tree = group("Compositor", "Color")
        if VERSION < (5, 3):
            self.scene.compositing_node_group = tree
            return tree
        for one in (tree, group("Compositor", "Color")):
            self.scene.compositor_effects.new("Effect").node_group = one
        return tree

    def in_passes(self):
        """Save all passes, and compare them."""
        settings = self.scene.render.image_settings
        if VERSION >= (5, 0):
            settings.media_type = "MULTI_LAYER_IMAGE"
        settings.file_format = "OPEN_EXR_MULTILAYER"

    def strip(self, start=1, **options):
        animation = (obj := self.cube()).animation_data_create()
        self.turn(obj, **options)
        strip = animation.nla_tracks.new().strips.new("Strip", start, animation.action)
        animation.action = None
        return strip

    def play(self):
        """Fill the caches of simulations."""
        for frame in (*range(1, FRAMES + 1), 1):
            self.scene.frame_set(frame)

    def footage(self, name="1.png"):
        return str(self.folder.parent / "footage" / name)

    def drawing(self):
        (bpy.ops.object.grease_pencil_add if NEW else bpy.ops.object.gpencil_add)(type="MONKEY")
        obj = bpy.context.object
        obj.rotation_euler.x, obj.location.z = -math.pi / 2, 3
        return obj

    def drawing_modifier(self, kind, obj=None):
        obj = obj or self.drawing()
        if NEW:
            return obj.modifiers.new(kind, f"GREASE_PENCIL_{kind}")
        return obj.grease_pencil_modifiers.new(kind, f"GP_{kind}")


@part(PLAIN)
def stepped_object(shot):
    shot.turn()


@part(PLAIN)
def coming_to_rest(shot):
    shot.turn(frames=(1, 3), interpolation=shot.random.choice(("BEZIER", "LINEAR", "BOUNCE")))


@part(PLAIN)
def stepped_modifier(shot):
    shot.turn(frames=(1, 9), interpolation="LINEAR").modifiers.new("STEPPED")


@part(PLAIN)
def light(shot):
    shot.key(shot.light, "energy", 200, 400)


@part(PLAIN)
def lens(shot):
    shot.key(shot.scene.camera.data, "lens", 40, 50)


@part(PLAIN)
def exposure(shot):
    shot.key(shot.scene.view_settings, "exposure", 0, 1)


@part(PLAIN)
def visibility(shot):
    shot.key(shot.cube(), "hide_render", 0, 1)


@part(PLAIN)
def material(shot):
    shot.key(shot.shader("ShaderNodeValue").outputs[0], "default_value", 1, 4)


@part(PLAIN)
def geometry_nodes(shot):
    shot.key(shot.geometry()[1].inputs["Scale"], "default_value", 0.5, 1, 0)


@part(PLAIN)
def compositor(shot):
    shot.key(shot.composite("CompositorNodeExposure").inputs[1], "default_value", 0, 1)


@part(PLAIN)
def shape_key(shot):
    obj = shot.cube()
    _, shape = obj.shape_key_add(), obj.shape_key_add()
    shape.data[1].co *= 2
    shot.key(shape, "value", 0, 1)


@part(PLAIN)
def bone(shot):
    bpy.ops.object.armature_add()
    rig, obj = bpy.context.object, shot.cube()
    obj.vertex_groups.new(name="Bone").add(range(4), 1, "ADD")
    obj.modifiers.new("Armature", "ARMATURE").object = rig
    shot.key(rig.pose.bones[0], "location", 0, 0.5, 0)


@part(PLAIN)
def target_outside_the_scene(shot):
    shot.turn(target := bpy.data.objects.new("Target", None))
    shot.cube().constraints.new("COPY_ROTATION").target = target


@part(PLAIN)
def driver(shot):
    shot.turn(source := shot.add(None))
    shot.drive(shot.random.choice(("var * 0.8", "tanh(var) ** 2")), source, "rotation_euler[2]")


@part(PLAIN)
def driver_on_twos(shot):
    shot.drive(shot.random.choice(("floor(frame / 2)", "frame // 3")))


@part(PLAIN)
def camera_markers(shot):
    cameras = shot.scene.camera, shot.add(shot.scene.camera.data, (0.4, 0, 7))
    for camera, frame in zip(cameras, shot.steps, strict=False):
        shot.scene.timeline_markers.new("Cut", frame=frame).camera = camera


@part(PLAIN)
def shifted_strip(shot):
    strip = shot.strip(shot.random.randint(0, 3))
    strip.extrapolation = shot.random.choice(("HOLD", "HOLD_FORWARD", "NOTHING"))


@part(PLAIN)
def reference_footage(shot):
    background = shot.scene.camera.data.background_images.new()
    background.source, background.clip = "MOVIE_CLIP", bpy.data.movieclips.load(shot.footage())


@part(PLAIN)
def persistent_data(shot):
    shot.scene.render.use_persistent_data = True


@part(PLAIN)
def path_without_keys(shot):
    bpy.ops.curve.primitive_bezier_circle_add(radius=0.3)
    path = bpy.context.object
    path.data.use_path, path.data.path_duration = True, FRAMES
    shot.cube().constraints.new("FOLLOW_PATH").target = path


@part(PLAIN)
def muted_animation(shot):
    moving = {"frames": (1, FRAMES), "interpolation": "LINEAR"}
    track = shot.strip(**moving).id_data.animation_data.nla_tracks[0]
    track.mute = True  # a stashed action
    shot.turn(track.id_data)
    track.id_data.animation_data.action_extrapolation = "NOTHING"
    shot.turn(obj := shot.cube(), **moving).mute = True
    obj.modifiers.new("Wave", "WAVE").show_render = False


@part(PLAIN)
def speaker(shot):
    bpy.ops.object.speaker_add()


@part(PLAIN)
def lens_distortion(shot):
    shot.composite("CompositorNodeLensdist").inputs["Dispersion"].default_value = 0.1


@part(PLAIN)
def handler_of_edits(shot):
    def turn(scene, _):
        obj.rotation_euler.z = scene.frame_current

    obj = shot.cube()
    bpy.app.handlers.depsgraph_update_post.append(turn)


@part(PLAIN, exists=NEW)
def input_of_a_modifier(shot):
    tree, node = shot.geometry()
    item = tree.interface.new_socket("Turn", socket_type="NodeSocketFloat")
    tree.links.new(tree.nodes["Group Input"].outputs[1], node.inputs["Rotation"])
    shot.key(*modifier_input(bpy.context.object.modifiers[0], item.identifier), 0, 0.7)


@part(PLAIN, exists=NEW)
def fur(shot):
    shot.turn(shot.cube())
    bpy.ops.object.quick_fur(density="LOW", length=0.3, radius=0.02)
    bpy.context.view_layer.objects.active = None


@part(PLAIN, exists=VERSION >= (5, 1))
def bone_info(shot):
    bpy.ops.object.armature_add()
    shot.key((rig := bpy.context.object).pose.bones[0], "location", 0, 0.5, 0)
    tree, node = shot.geometry()
    info, parts = map(tree.nodes.new, ("GeometryNodeBoneInfo", "FunctionNodeSeparateTransform"))
    info.inputs["Armature"].default_value, info.inputs["Bone Name"].default_value = rig, "Bone"
    tree.links.new(info.outputs["Local Pose"], parts.inputs[0])
    tree.links.new(parts.outputs["Translation"], node.inputs["Translation"])


@part(PLAIN, exists=VERSION >= (5, 2))
def bevel_node(shot):
    geometry_node(shot, "GeometryNodeMeshBevel").id_data.nodes.new(
        "NodeComment" if VERSION >= (5, 3) else "NodeFrame"
    )


@part(PLAIN, exists=NEW)
def zone_that_is_switched_off(shot, switch=None):
    """Return the modifier's input that chooses the zone, which lies in a group."""
    inner = zone(shot)
    modifier, outer = bpy.context.object.modifiers[0], group("Geometry", "Geometry")
    kind = switch or shot.random.choice(("Bool", "Menu"))
    node = outer.nodes.new("GeometryNodeSwitch" if kind == "Bool" else "GeometryNodeMenuSwitch")
    nested, reroute = outer.nodes.new("GeometryNodeGroup"), outer.nodes.new("NodeReroute")
    setattr(node, "input_type" if kind == "Bool" else "data_type", "GEOMETRY")
    nested.node_tree, (first, last) = inner, outer.nodes[:2]
    item = outer.interface.new_socket("Physics", socket_type=f"NodeSocket{kind}")
    for source, output, target, at in (
        *((first, 1, reroute, 0), (reroute, 0, node, 0), (first, 0, node, 1)),
        *((first, 0, nested, 0), (nested, 0, node, 2), (node, 0, last, 0)),
    ):
        outer.links.new(source.outputs[output], target.inputs[at])
    if kind == "Menu":
        item.default_value = "A"
    modifier.node_group = outer
    return modifier_input(modifier, item.identifier)


@part(TIMED, exists=NEW)
def zone_that_is_switched_on(shot, switch=None):
    owner, path = zone_that_is_switched_off(shot, switch)
    if path == "value":
        owner.value = "B" if isinstance(owner.value, str) else True
    else:
        owner[path[2:-2]] = type(owner[path[2:-2]])(1)
    owner.id_data.update_tag()
    shot.play()


@part(TIMED, exists=NEW)
def zone_that_is_switched_off_later(shot):
    shot.key(*zone_that_is_switched_off(shot, "Bool"), 1, 0, frames=(1, FRAMES))
    shot.play()
    shot.scene.frame_set(FRAMES)


@part(TIMED, exists=NEW)
def zone_behind_a_switch_with_keys(shot):
    tree = zone_that_is_switched_off(shot, "Bool")[0].id_data.modifiers[0].node_group
    tree.nodes.remove(tree.nodes["Reroute"])
    shot.key(tree.nodes["Switch"].inputs[0], "default_value", 1, 0, frames=(1, FRAMES))
    shot.play()
    shot.scene.frame_set(FRAMES)


@part(TIMED, exists=VERSION >= (5, 2))
def fur_with_physics(shot):
    fur(shot)
    for obj in (one for one in shot.scene.objects if "Hair Dynamics" in one.modifiers):
        modifier = obj.modifiers["Hair Dynamics"]
        mode = modifier.node_group.interface.items_tree["Mode"].identifier
        modifier_input(modifier, mode)[0].value = "Physics (Experimental)"
        obj.update_tag()
    shot.play()


@part(TIMED, exists=VERSION >= (5, 2))
def frame_as_default_input(shot):
    tree, node = shot.geometry()
    tree.links.new(frame_input(tree, "Geometry"), node.inputs["Rotation"])


@part(TIMED, exists=VERSION >= (5, 2))
def frame_as_default_input_in_the_compositor(shot):
    node = shot.composite("CompositorNodeExposure")
    node.id_data.links.new(frame_input(node.id_data, "Compositor"), node.inputs[1])


@part(TIMED, exists=VERSION >= (5, 2))
def time_in_a_shader(shot):
    shot.shader("GeometryNodeInputSceneTime", 1)


@part(TIMED, exists=VERSION >= (5, 2))
def pixel_jitter(shot):
    persistent_data(shot)
    shot.scene.cycles.use_pixel_jitter = True


@part(TIMED, exists=VERSION >= (5, 3))
def motion_passes(shot):
    passes = bpy.context.view_layer.cycles
    passes.denoising_store_passes = passes.denoising_store_motion_passes = True
    shot.turn(frames=(1, 3))
    shot.in_passes()


@part(TIMED)
def muted_solo_track(shot):
    track = shot.strip().id_data.animation_data.nla_tracks[0]
    track.mute = track.is_solo = True


@part(TIMED)
def modifier_shown_later(shot):
    modifier = shot.cube().modifiers.new("Wave", "WAVE")
    modifier.show_render = False
    shot.key(modifier, "show_render", 0, 1, frames=(1, 2))


@part(TIMED)
def driver_of_a_strip(shot):
    source = shot.strip(frames=(1, FRAMES)).id_data
    shot.drive("var", source, "animation_data.nla_tracks[0].strips[0].strip_time")


@part(TIMED)
def cycle_outside_the_viewport(shot):
    dependency_cycle(shot)
    for obj in shot.scene.objects:
        obj.hide_viewport = True


@part(TIMED)
def animated_seed(shot):
    shot.scene.cycles.use_animated_seed = True


@part(TIMED)
def driven_seed(shot):
    shot.scene.cycles.driver_add("seed").driver.expression = "frame"


@part(TIMED)
def seed_animated_later(shot):
    shot.key(shot.scene.cycles, "use_animated_seed", 0, 1, frames=(1, 2))


@part(TIMED)
def motion_blur(shot):
    render = shot.scene.render
    render.use_motion_blur, render.motion_blur_shutter = True, shot.random.choice((0.5, 1, 2.5))
    position = shot.random.choice(("START", "CENTER", "END"))
    (render if NEW else shot.scene.cycles).motion_blur_position = position
    shot.turn(frames=(1, 2.8, 2.95, 3.2, 3.9))  # the same on each whole frame


@part(TIMED)
def blurred_overshoot(shot):
    shot.scene.render.use_motion_blur = True
    curve = shot.key(shot.cube(), "scale", 1, 1, 0, frames=(3, 4), interpolation="BEZIER")
    curve.keyframe_points[0].handle_right_type = "FREE"
    curve.keyframe_points[0].handle_right = (3.2, 4)


@part(TIMED)
def vector_pass(shot):
    bpy.context.view_layer.use_pass_vector = True
    shot.turn(frames=(1, 3))
    shot.composite("CompositorNodeRLayers", "Vector")


@part(TIMED)
def stamp(shot):
    render = shot.scene.render
    for name in ("camera", "date", "filename", "labels", "render_time", "scene", "time"):
        setattr(render, f"use_stamp_{name}", False)
    render.use_stamp = True


@part(TIMED)
def time_stretching(shot):
    shot.turn(frames=(1, 2))
    shot.scene.render.frame_map_new = 200


@part(TIMED)
def curve_modifier(shot):
    shot.turn(frames=(1, 2, 3)).modifiers.new(shot.random.choice(("NOISE", "CYCLES", "GENERATOR")))


@part(TIMED)
def extrapolation(shot):
    shot.turn(frames=(-1, 1), interpolation="LINEAR").extrapolation = "LINEAR"


@part(TIMED)
def changed_strip(shot):
    name, value = shot.random.choice(
        (("scale", 2), ("repeat", 2), ("use_reverse", True), ("blend_in", 3), ("blend_out", 3))
    )
    setattr(shot.strip(frames=(1, 2, 5)), name, value)


@part(TIMED)
def strip_influence(shot):
    strip = shot.strip(frames=(1, 2, 9))
    strip.use_animated_influence = True
    strip.fcurves[0].keyframe_points.insert(FRAMES, 0.1)


@part(TIMED)
def driver_of_the_frame(shot):
    shot.drive("frame + var", shot.add(None), "location.x")


@part(TIMED)
def driver_of_the_scene(shot):
    path = shot.random.choice(("frame_current", "frame_float", "frame_current_final"))
    shot.drive("var + 0", shot.scene, path)


@part(TIMED, exists=NEW)
def driver_of_the_context(shot):
    variable = shot.drive("var").variables.new()
    variable.type, variable.targets[0].data_path = "CONTEXT_PROP", "frame_current"


@part(TIMED)
def driver_function(shot):
    name = shot.random.choice(("now", "cosh"))
    bpy.app.driver_namespace[name] = lambda _: shot.scene.frame_current
    shot.drive(f"{name}(1)")


@part(TIMED)
def driver_with_python(shot):
    shot.drive("depsgraph.scene_eval.frame_current")


@part(TIMED)
def property_with_getter(shot):
    bpy.types.Scene.now = bpy.props.FloatProperty(get=lambda scene: scene.frame_current)
    shot.drive("var", shot.scene, "now")


@part(TIMED)
def dependency_cycle(shot):
    persistent_data(shot)
    one, other = shot.cube(), shot.cube()
    for obj, target in ((one, other), (other, one)):
        shot.key(obj, "scale", 1, 1, 0)
        variable = shot.drive("var + 0.2", target, obj=obj).variables[0]
        variable.type, variable.targets[0].transform_type = "TRANSFORMS", "ROT_Z"


@part(TIMED)
def driver_of_itself(shot):
    persistent_data(shot)
    shot.key(obj := shot.cube(), "scale", 1, 1, 0)
    shot.drive("var + 0.2", obj, "rotation_euler[2]", obj=obj)


@part(TIMED)
def handler(shot):
    def turn(scene, _):
        obj.rotation_euler.z = scene.frame_current

    obj, event = shot.cube(), shot.random.choice(("frame_change_pre", "render_pre", "render_post"))
    getattr(bpy.app.handlers, event).append(turn)


@part(TIMED)
def engine_of_an_addon(shot):
    class Engine(bpy.types.RenderEngine):
        bl_idname = bl_label = "CLOCK"

        def render(self, depsgraph):
            result = self.begin_result(0, 0, 1, 1)
            result.layers[0].passes["Combined"].rect = [[depsgraph.scene.frame_current / 9] * 4]
            self.end_result(result)

    bpy.utils.register_class(Engine)
    shot.scene.render.engine = "CLOCK"


@part(TIMED)
def attribute_of_the_scene(shot):
    node = shot.shader("ShaderNodeAttribute", 2)
    node.attribute_type, node.attribute_name = "VIEW_LAYER", "frame_current"


@part(TIMED)
def image_sequence(shot):
    node = shot.shader("ShaderNodeTexImage")
    node.image = bpy.data.images.load(shot.footage())
    node.image.source, node.image_user.frame_duration = "SEQUENCE", FRAMES


@part(TIMED)
def movie(shot):
    node = shot.shader("ShaderNodeTexImage")
    node.image = bpy.data.images.load(shot.footage("movie.gif"))
    node.image.source, node.image_user.frame_duration = "MOVIE", FRAMES


@part(TIMED)
def movie_clip(shot):
    shot.composite("CompositorNodeMovieClip").clip = bpy.data.movieclips.load(shot.footage())


@part(TIMED)
def motion_track(shot):
    constraint = shot.cube().constraints.new("FOLLOW_TRACK")
    constraint.use_active_clip, constraint.clip = False, bpy.data.movieclips.load(shot.footage())
    track = constraint.clip.tracking.tracks.new(name="Track", frame=1)
    for frame in range(1, FRAMES + 1):
        track.markers.insert_frame(frame, co=(frame / 8, 0.5))
    constraint.track = track.name


@part(TIMED)
def time_in_the_compositor(shot):
    shot.composite(shot.random.choice(("CompositorNodeTime", "CompositorNodeSceneTime")))


@part(TIMED)
def time_in_geometry_nodes(shot):
    tree, node = shot.geometry()
    tree.links.new(tree.nodes.new("GeometryNodeInputSceneTime").outputs[1], node.inputs["Rotation"])


@part(TIMED, exists=NEW)
def simulation_zone(shot):
    zone(shot)
    shot.play()


def zone(shot):
    tree, node = shot.geometry()
    start, end = (tree.nodes.new(f"GeometryNodeSimulation{one}") for one in ("Input", "Output"))
    start.pair_with_output(end)
    node.inputs["Translation"].default_value.x = 0.1
    chain = (tree.nodes["Group Input"], start, node, end, tree.nodes["Group Output"])
    for at in range(4):
        tree.links.new(chain[at].outputs["Geometry"], chain[at + 1].inputs["Geometry"])
    return tree


@part(TIMED)
def time_in_a_texture(shot):
    texture = bpy.data.textures.new("Texture", "IMAGE")
    texture.image = bpy.data.images.load(shot.footage())
    texture.image.source, texture.image_user.frame_duration = "SEQUENCE", FRAMES
    shot.cube().modifiers.new("Displace", "DISPLACE").texture = texture


@part(TIMED)
def noise_texture(shot):
    texture = bpy.data.textures.new("Texture", "NOISE")
    shot.cube().modifiers.new("Displace", "DISPLACE").texture = texture


@part(TIMED)
def sequencer(shot):
    editor = shot.scene.sequence_editor_create()
    (editor.strips if NEW else editor.sequences).new_image("Title", shot.footage("5.png"), 1, 3)


@part(TIMED)
def wave(shot):
    shot.cube().modifiers.new("Wave", "WAVE")


@part(TIMED)
def build(shot):
    shot.cube().modifiers.new("Build", "BUILD").frame_duration = FRAMES - 1


@part(TIMED)
def cloth(shot):
    shot.cube().modifiers.new("Cloth", "CLOTH")
    shot.play()


@part(TIMED)
def soft_body(shot):
    shot.cube().modifiers.new("Soft", "SOFT_BODY").settings.use_goal = False
    shot.scene.gravity = (90, 0, 0)
    shot.play()


@part(TIMED)
def rigid_body(shot):
    shot.cube()
    bpy.ops.rigidbody.object_add()
    shot.scene.rigidbody_world.point_cache.frame_end = FRAMES
    shot.play()


@part(TIMED)
def particles(shot):
    obj = shot.cube()
    settings = obj.modifiers.new("Particles", "PARTICLE_SYSTEM").particle_system.settings
    settings.count, settings.frame_end, settings.normal_factor = 10, 3, 5
    obj.modifiers.new("Explode", "EXPLODE")


@part(TIMED, exists=NEW)  # in Blender 3.4, these waves do not show
def dynamic_paint(shot):
    canvas, brush = shot.cube(), shot.cube()
    brush.location, brush.visible_camera = canvas.location, False
    brush.scale, brush.visible_shadow = (1.5, 1.5, 1.5), False
    for obj, kind in ((canvas, "CANVAS"), (brush, "BRUSH")):
        bpy.context.view_layer.objects.active = obj
        obj.modifiers.new("Paint", "DYNAMIC_PAINT").ui_type = kind
        bpy.ops.dpaint.type_toggle(type=kind)
    surface = canvas.modifiers[0].canvas_settings.canvas_surfaces[0]
    surface.surface_type, surface.frame_end = "WAVE", FRAMES
    brush.modifiers[0].brush_settings.wave_type = "FORCE"
    bpy.ops.wm.save_as_mainfile(filepath=str(shot.folder / "shot.blend"))  # its cache is on disk
    with bpy.context.temp_override(point_cache=surface.point_cache):
        bpy.ops.ptcache.bake(bake=True)


@part(TIMED)
def mesh_cache(shot):
    obj, path = shot.cube(), shot.folder / "cache.pc2"
    numbers = [c * (1 + at / 9) for at in range(9) for one in obj.data.vertices for c in one.co]
    path.write_bytes(struct.pack("<12s2i2fi216f", b"POINTCACHE2", 1, 8, 0, 1, 9, *numbers))
    modifier = obj.modifiers.new("Cache", "MESH_CACHE")
    modifier.cache_format, modifier.filepath = "PC2", str(path)


@part(TIMED, exists=bpy.app.build_options.alembic)
def alembic(shot):
    shot.turn(obj := shot.cube(), frames=(1, FRAMES), interpolation="LINEAR")
    options = {"filepath": str(shot.folder / "cache.abc"), "as_background_job": False}
    bpy.ops.wm.alembic_export(selected=True, **options)
    bpy.data.objects.remove(obj)
    bpy.ops.wm.alembic_import(set_frame_range=False, **options)


@part(TIMED, exists=not NEW)  # fluids crash in the module bpy
def fluid(shot):
    shot.cube()
    bpy.ops.object.quick_smoke()
    domain = bpy.context.object.modifiers[0].domain_settings
    domain.resolution_max, domain.cache_frame_end, domain.cache_type = 8, FRAMES, "ALL"
    domain.cache_directory = str(shot.folder / "smoke")
    bpy.ops.fluid.bake_all()


@part(TIMED, exists=not NEW)
def volume_sequence(shot):
    fluid(shot)
    bpy.data.objects.remove(bpy.context.object)
    for obj in bpy.data.objects:
        for modifier in [one for one in obj.modifiers if one.type == "FLUID"]:
            obj.modifiers.remove(modifier)
    volume = shot.add(bpy.data.volumes.new("Volume"), (-1, -1, 0)).data
    volume.filepath = str(min((shot.folder / "smoke").rglob("*.vdb")))
    volume.is_sequence, volume.frame_duration = True, FRAMES


@part(TIMED)
def freestyle(shot):
    shot.scene.render.use_freestyle = True
    style = bpy.context.view_layer.freestyle_settings.linesets.new("Lines").linestyle
    style.geometry_modifiers.new("Noise", "PERLIN_NOISE_1D").seed = -1
    for lines in bpy.context.view_layer.freestyle_settings.linesets:
        lines.linestyle = style


@part(TIMED)
def background_scene(shot):
    wave(shot)
    obj, shot.scene.background_set = bpy.context.object, bpy.data.scenes.new("Set")
    shot.scene.background_set.collection.objects.link(obj)
    shot.scene.collection.objects.unlink(obj)


@part(TIMED)
def linked_instance(shot):
    shot.turn(obj := shot.cube(), frames=(1, FRAMES), interpolation="LINEAR")
    collection, path = bpy.data.collections.new("Asset"), str(shot.folder / "asset.blend")
    collection.objects.link(obj)
    bpy.data.libraries.write(path, {collection})
    bpy.data.objects.remove(obj)
    with bpy.data.libraries.load(path, link=True) as (_, wanted):
        wanted.collections = ["Asset"]
    empty = shot.add(None)
    empty.instance_type, empty.instance_collection = "COLLECTION", wanted.collections[0]


@part(DRAWN)
def eevee(shot):
    shot.scene.render.engine = "BLENDER_EEVEE"


@part(DRAWN)
def workbench(shot):
    shot.scene.render.engine = "BLENDER_WORKBENCH"


@part(DRAWN)
def drawings(shot):
    obj = shot.drawing()
    for layer, frame in zip(obj.data.layers, shot.steps[1:], strict=False):
        layer.frames.new(frame)
    return obj


@part(DRAWN, exists=not NEW)
def onion_skins(shot):
    data = shot.drawing().data
    data.use_ghosts_always, data.onion_mode, data.ghost_before_range = True, "ABSOLUTE", 3
    for layer in data.layers:
        layer.use_onion_skinning = True
        layer.frames.new(2)


@part(DRAWN)
def boiling_lines(shot):
    noise = shot.drawing_modifier("NOISE")
    noise.factor, noise.step = 1, shot.random.randint(2, 4)


@part(DRAWN)
def drawings_with_time_offset(shot):
    shot.drawing_modifier("TIME", drawings(shot)).offset = 1


@part(DRAWN)
def drawing_with_any_modifier(shot):
    kinds = ("NOISE", "BUILD", "LENGTH", "ARRAY", "DASH", "OFFSET", "MULTIPLY", "ENVELOPE")
    shot.drawing_modifier(shot.random.choice(kinds))


def with_options(shot, make):
    with suppress(RuntimeError, TypeError, IndexError):  # it does not fit in this place
        one = make(shot)
        for option in one.bl_rna.properties if one else ():
            is_switch = option.type == "BOOLEAN" and not option.is_readonly
            if is_switch and option.identifier.startswith("use_") and not option.is_array:
                setattr(one, option.identifier, True)


def constraint(shot, kind):
    one = shot.cube().constraints.new(kind)
    if hasattr(one, "target"):
        one.target = shot.cube()
    return one


def modifier(shot, kind):
    return shot.cube().modifiers.new(kind, kind)


def geometry_node(shot, kind):
    tree, last = shot.geometry()
    node, move = tree.nodes.new(kind), tree.nodes.new("GeometryNodeSetPosition")
    start = kind.removesuffix("Output") + "Input"
    if "paired_output" in getattr(bpy.types, start, bpy.types.Node).bl_rna.properties:
        tree.nodes.new(start).pair_with_output(node)  # half a zone crashes Blender 5.2
    for socket in (move.inputs[0], *(one for one in node.inputs if one.type == "GEOMETRY")):
        tree.links.new(tree.nodes["Group Input"].outputs[0], socket)
    result = node.outputs[0]
    tree.links.new(result, move.inputs[0 if result.type == "GEOMETRY" else "Offset"])
    tree.links.new(move.outputs[0], last.inputs[0])
    return node


def all_settings():
    """Return a part for each switch and each value of an enum in the settings of renders."""

    def change(shot, path, name, value):
        shot.turn(frames=(1, 3))
        shot.in_passes()
        persistent_data(shot)  # with it, Cycles can count the frames
        shot.scene.view_layers[0].cycles.denoising_store_passes = True  # others depend on it
        with suppress(TypeError):  # this machine lacks it
            setattr(shot.scene.path_resolve(path), name, value)

    scene, found = bpy.context.scene, {}
    for path in ("render", "cycles", "cycles_curves", "view_layers[0]", "view_layers[0].cycles"):
        owner = scene.path_resolve(path)
        for one in (one for one in owner.bl_rna.properties if not one.is_readonly):
            name, present = one.identifier, getattr(owner, one.identifier)
            values = [True, False] if isinstance(present, bool) else []
            values += one.enum_items.keys() if one.type == "ENUM" else []
            for value in values if name not in _WITHOUT_PICTURES else ():
                if value != present:
                    found[f"{path}.{name}={value}"] = partial(
                        change, path=path, name=name, value=value
                    )
    return found


_WITHOUT_PICTURES = ("engine", "save_output", "use", "use_multiview", "use_file_extension")


def all_types():
    """Return a part for each modifier, constraint and node of this Blender, with its options on."""

    def kinds(base):
        return base.bl_rna.properties["type"].enum_items.keys()

    def nodes(*prefixes):
        names = (name for name in dir(bpy.types) if name.startswith(prefixes))
        return [name for name in names if issubclass(getattr(bpy.types, name), bpy.types.Node)]

    return {
        f"{make.__name__} {kind}": partial(with_options, make=partial(make, kind=kind))
        for make, found in (
            (modifier, kinds(bpy.types.Modifier)),
            (constraint, kinds(bpy.types.Constraint)),
            (Shot.shader, nodes("ShaderNode")),
            (Shot.composite, nodes("CompositorNode")),
            (geometry_node, nodes("GeometryNode", "FunctionNode", "Node")),
        )
        for kind in found
        if not kind.endswith(("FLUID", "KeyingScreen", "OutputFile"))  # crash, or write files
    }

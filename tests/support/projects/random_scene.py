"""The parts of a random scene. Each function adds one, with the help of `Scene`."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_camera, add_compositor, add_file_output, strips
from random_properties import Pool, animate_some, change_some

IS_5 = bpy.app.version >= (5, 0)


class Scene:
    """A scene that is being made. `objects`: those that everything may be done to."""

    def __init__(self, random: Random, folder: Path) -> None:
        bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
        self.random, self.folder = random, folder
        self.scene = bpy.context.scene
        self.pool = Pool()
        self.objects: list[Any] = []
        self.frames: list[int] = []

    def change(self, owner: Any, share: float, *without: str) -> None:
        """Set some properties."""
        change_some(owner, self.random, share, self.pool, without)

    def fill(self, socket: Any) -> None:
        """Give a node's input another value, which may change."""
        if hasattr(socket, "default_value"):
            others = {one.identifier for one in socket.bl_rna.properties} - {"default_value"}
            self.change(socket, 1, *others)
            self.animate(socket, 1, *others)

    def animate(self, owner: Any, count: int, *without: str) -> None:
        """Animate up to `count` properties."""
        animate_some(owner, self.random, self.random.randint(0, count), self.frames, without)

    def move(self, obj: Any, far: float = 1.0) -> None:
        """Let an object move and turn."""
        random = self.random
        for frame in (self.frames[0], self.frames[-1]):
            obj.location = [random.uniform(-far, far) for _ in range(3)]
            obj.rotation_euler = [random.uniform(-1, 1) for _ in range(3)]
            obj.keyframe_insert("location", frame=frame)
            obj.keyframe_insert("rotation_euler", frame=frame)

    def active(self) -> Any:
        """Return the object that an operator has just added."""
        return bpy.context.view_layer.objects.active

    def mesh(self) -> Any:
        """Return a mesh object of the scene."""
        return self.random.choice([one for one in self.objects if one.type == "MESH"])


# --- settings


def output(made: Scene) -> None:
    """Choose frames, size and format."""
    scene, random = made.scene, made.random
    render, image = scene.render, scene.render.image_settings
    step = random.choice((1, 1, 1, 2, 3))
    start = random.choice((0, 1, 1, 7, 998))
    scene.frame_start, scene.frame_end, scene.frame_step = start, start + 3 * step, step
    made.frames = list(range(start, start + 3 * step + 1, step))
    scene.frame_current = random.choice(made.frames)
    render.fps, render.fps_base = random.choice(((24, 1), (25, 1), (30, 1.001), (10, 1)))
    render.resolution_x, render.resolution_y = random.randint(20, 48), random.randint(20, 48)
    render.resolution_percentage = random.choice((100, 100, 100, 50, 73))
    choices = [one.identifier for one in image.bl_rna.properties["file_format"].enum_items]
    name = random.choice([one for one in choices if one not in MOVIES])
    if hasattr(image, "media_type"):
        image.media_type = "MULTI_LAYER_IMAGE" if name == "OPEN_EXR_MULTILAYER" else "IMAGE"
    image.file_format = name
    if name == "JPEG2000":  # it needs so many pixels
        render.resolution_x = render.resolution_y = 64
    made.change(
        image, 0.4, "file_format", "media_type", "views_format", "linear_colorspace_settings"
    )
    if name in ("CINEON", "DPX", "WEBP"):
        image.color_mode = "RGB"  # Blender 3.4 offers grey, and then saves nothing


MOVIES = ("FFMPEG", "AVI_RAW", "AVI_JPEG")


def render_settings(made: Scene) -> None:
    """Change any setting of the render, and none that says when or where a frame was made."""
    scene, render = made.scene, made.scene.render
    made.change(
        render, 0.15,
        *("engine", "filepath", "fps", "fps_base", "resolution_x", "resolution_y"),
        *("resolution_percentage", "use_file_extension", "threads", "threads_mode"),
        *("frame_map_old", "frame_map_new", "compositor_device", "save_output"),
        "use_persistent_data",  # frames then depend on the ones before
        "use_single_layer",  # for the window; without one, Freestyle's lines would be missing
        *("use_border", "use_multiview", "use_freestyle", "use_simplify", "use_motion_blur"),
    )  # fmt: skip
    for name in ("date", "render_time", "memory", "hostname", "filename"):
        setattr(render, f"use_stamp_{name}", False)
    render.stamp_font_size = 8
    scene.eevee.taa_render_samples = 1  # it also draws Freestyle's lines
    render.dither_intensity = made.random.choice((0, 1, 2))
    if render.image_settings.file_format == "OPEN_EXR_MULTILAYER":  # Blender 5 cannot save others
        render.pixel_aspect_x = render.pixel_aspect_y = 1


def region(made: Scene) -> None:
    """Render a part of the picture."""
    render = made.scene.render
    render.use_border, render.use_crop_to_border = True, made.random.random() < 0.5
    render.border_min_x, render.border_max_x = 0.2, 0.8
    render.border_min_y, render.border_max_y = 0.1, made.random.uniform(0.5, 0.9)


def motion_blur(made: Scene) -> None:
    """Blur what moves."""
    made.scene.render.use_motion_blur = True
    made.scene.render.motion_blur_shutter = made.random.uniform(0.2, 1.5)


def stereo(made: Scene) -> None:
    """Render two views."""
    render, random = made.scene.render, made.random
    render.use_multiview = True
    render.views_format = random.choice(("STEREO_3D", "STEREO_3D", "MULTIVIEW"))
    choices = ["INDIVIDUAL", "STEREO_3D"]
    if "EXR" in render.image_settings.file_format:
        choices = ["INDIVIDUAL", "MULTIVIEW"]
    elif render.image_settings.file_format in ("CINEON", "DPX"):  # Blender 3.4 crashes
        choices = ["INDIVIDUAL"]
    render.image_settings.views_format = random.choice(choices)


def simplify(made: Scene) -> None:
    """Simplify the scene, more and more."""
    render = made.scene.render
    render.use_simplify = True
    for frame, value in ((made.frames[0], 0), (made.frames[-1], 2)):
        render.simplify_subdivision_render = value
        render.keyframe_insert("simplify_subdivision_render", frame=frame)


def colours(made: Scene) -> None:
    """Change the colour management."""
    view = made.scene.view_settings
    for name in ("view_transform", "look"):
        try:
            setattr(view, name, "")
        except TypeError as error:  # it names the choices of this Blender
            choices = str(error).partition(" in (")[2].split("'")[1::2]
            setattr(view, name, made.random.choice(choices))
    made.change(view, 0.4, "view_transform", "look")
    if view.use_curve_mapping:
        view.curve_mapping.curves[3].points.new(0.4, made.random.random())
        view.curve_mapping.update()
    made.animate(view, 2)


def view_layers(made: Scene) -> None:
    """Render passes, and another view layer."""
    layers = made.scene.view_layers
    if made.random.random() < 0.5:
        other = layers.new("other")
        other.use = made.random.random() < 0.8
        other.layer_collection.exclude = made.random.random() < 0.3
    for layer in layers:
        made.change(layer, 0.2, "use", "active_aov_index", "active_lightgroup_index")
        made.change(layer.cycles, 0.2, *DENOISING)


def freestyle(made: Scene) -> None:
    """Draw lines."""
    made.scene.render.use_freestyle = True
    settings = made.scene.view_layers[0].freestyle_settings
    lines = settings.linesets[0] if settings.linesets else settings.linesets.new("lines")
    lines.linestyle = lines.linestyle or bpy.data.linestyles.new("lines")
    lines.linestyle.thickness = made.random.uniform(1, 4)


# --- engines

DENOISING = ("use_denoising", "denoising_store_passes")


def cycles(made: Scene) -> None:
    """Render with Cycles."""
    scene = made.scene
    scene.render.engine = "CYCLES"
    settings = scene.cycles
    made.change(
        settings, 0.15,
        *("device", "samples", "time_limit", "use_denoising", "denoiser", "shading_system"),
        *("feature_set", "denoising_use_gpu", "use_guiding", "texture_limit_render"),
        *("tile_size", "dicing_camera", "volume_max_steps", "sample_subset_length"),
        *("use_sample_subset", "sample_subset_offset"),
        *(one.identifier for one in settings.bl_rna.properties if one.identifier[:6] == "debug_"),
    )  # fmt: skip
    settings.samples = made.random.randint(1, 4)
    settings.use_denoising = IS_5 and made.random.random() < 0.1
    made.animate(settings, 2, "use_denoising", "samples", "time_limit", "device")


def workbench(made: Scene) -> None:
    """Render with the Workbench."""
    made.scene.render.engine = "BLENDER_WORKBENCH"
    made.change(made.scene.display, 0.3)
    made.change(made.scene.display.shading, 0.3, "type")


def eevee(made: Scene) -> None:
    """Render with EEVEE."""
    made.scene.render.engine = "BLENDER_EEVEE"
    made.change(made.scene.eevee, 0.2, "motion_blur_steps", "volumetric_samples")
    made.scene.eevee.taa_render_samples = made.random.randint(1, 4)


# --- what is visible


def material(made: Scene) -> Any:
    """Return a material with random nodes."""
    found = bpy.data.materials.new("random")
    found.use_nodes = True
    tree = found.node_tree
    tree.nodes.clear()
    surface = tree.nodes.new(made.random.choice(SURFACES))
    tree.links.new(surface.outputs[0], tree.nodes.new("ShaderNodeOutputMaterial").inputs[0])
    texture = tree.nodes.new(made.random.choice(TEXTURES))
    made.change(texture, 0.4)
    for socket in (*surface.inputs, *texture.inputs):
        if made.random.random() < 0.4:
            made.fill(socket)
    inputs = [one for one in surface.inputs if one.type in ("RGBA", "VALUE")]
    for socket in made.random.sample(inputs, min(2, len(inputs))):
        tree.links.new(made.random.choice(texture.outputs), socket)
    return found


SURFACES = (
    *("ShaderNodeBsdfPrincipled", "ShaderNodeEmission", "ShaderNodeEmission", "ShaderNodeBsdfToon"),
    *("ShaderNodeBsdfDiffuse", "ShaderNodeBsdfGlass", "ShaderNodeSubsurfaceScattering"),
)
TEXTURES = (
    *("ShaderNodeTexNoise", "ShaderNodeTexVoronoi", "ShaderNodeTexWave", "ShaderNodeTexMagic"),
    *("ShaderNodeTexChecker", "ShaderNodeTexBrick", "ShaderNodeTexGradient", "ShaderNodeFresnel"),
    *("ShaderNodeTexWhiteNoise", "ShaderNodeObjectInfo", "ShaderNodeNewGeometry"),
    *("ShaderNodeAmbientOcclusion", "ShaderNodeLayerWeight", "ShaderNodeTexCoord"),
)


def basics(made: Scene) -> None:
    """Add a camera, a light, a world, some meshes, and what other things may refer to."""
    scene, random = made.scene, made.random
    scene.camera = add_camera(scene)
    scene.camera.location = (0, 0, 6)
    made.animate(scene.camera.data, 2, "type", "clip_start", "clip_end", "sensor_fit")
    bpy.ops.object.light_add(type=random.choice(("POINT", "SUN", "SPOT", "AREA")))
    light = made.active()
    light.location, light.data.energy = (2, 1, 4), 5 if light.data.type == "SUN" else 300
    made.animate(light.data, 2)
    scene.world = bpy.data.worlds.new("world")
    scene.world.use_nodes = True
    background = next(one for one in scene.world.node_tree.nodes if one.type == "BACKGROUND")
    background.inputs[0].default_value = [random.random() for _ in range(4)]
    made.fill(background.inputs[1])
    bpy.ops.object.empty_add()
    made.move(made.pool.add("Object", made.active()), 2)
    bpy.ops.mesh.primitive_uv_sphere_add(segments=6, ring_count=4)
    helper = made.pool.add("Object", made.active())
    helper.hide_render = True
    made.move(helper)
    made.pool.add("Texture", bpy.data.textures.new("clouds", "CLOUDS"))
    for _ in range(random.randint(1, 3)):
        kind = random.choice(("cube", "monkey", "grid", "torus", "ico_sphere"))
        options = {"grid": {"x_subdivisions": 5, "y_subdivisions": 5}}
        options["torus"] = {"major_segments": 12, "minor_segments": 6}
        getattr(bpy.ops.mesh, f"primitive_{kind}_add")(**options.get(kind, {}))
        obj = made.active()
        made.objects.append(obj)
        made.move(obj)
        obj.data.materials.append(material(made))


def curves(made: Scene) -> None:
    """Add a curve, a text, a surface or a metaball."""
    bpy = sys.modules["bpy"]
    add = made.random.choice(
        (
            bpy.ops.curve.primitive_bezier_circle_add, bpy.ops.object.text_add,
            bpy.ops.surface.primitive_nurbs_surface_torus_add, bpy.ops.object.metaball_add,
        )
    )  # fmt: skip
    add()
    obj = made.active()
    made.move(obj)
    made.change(obj.data, 0.2, "resolution", "render_resolution")
    obj.data.materials.append(material(made))
    made.animate(obj.data, 2, "resolution", "render_resolution")


def hair(made: Scene) -> None:
    """Let hair grow on a mesh."""
    obj = made.mesh()
    obj.modifiers.new("hair", "PARTICLE_SYSTEM")
    settings = obj.particle_systems[0].settings
    settings.type, settings.count, settings.hair_length = "HAIR", 12, 0.6
    settings.child_type, settings.rendered_child_count = "SIMPLE", 2
    obj.particle_systems[0].seed = made.random.randint(0, 9)


def hair_curves(made: Scene) -> None:
    """Add the new kind of hair."""
    bpy.ops.object.curves_random_add()
    made.move(made.active())


def pencil(made: Scene) -> None:
    """Draw with the grease pencil."""
    if bpy.app.version >= (4, 3):
        bpy.ops.object.grease_pencil_add(type="MONKEY")
    else:
        bpy.ops.object.gpencil_add(type="MONKEY")
    made.move(made.active())


def volume(made: Scene) -> None:
    """Add a cloud from a file."""
    if hasattr(made.scene.cycles, "volume_biased"):
        made.scene.cycles.volume_biased = True  # the other way takes seconds
    bpy.ops.object.volume_import(filepath=str(made.folder / "cloud.vdb"))
    made.move(made.active())


def picture(path: Path, random: Random) -> None:
    """Save a picture of a few colours."""
    image = bpy.data.images.new("colours", 8, 8)
    image.pixels = [random.random() for _ in range(8 * 8 * 4)]
    image.filepath_raw, image.file_format = str(path), "PNG"
    image.save()
    bpy.data.images.remove(image)


def image_sequence(made: Scene) -> None:
    """Show other pictures in each frame."""
    (made.folder / "film").mkdir()
    for number in range(1, 6):
        picture(made.folder / f"film/f{number:03}.png", made.random)
    shown = bpy.data.images.load(str(made.folder / "film/f001.png"))
    shown.source = "SEQUENCE"
    found = bpy.data.materials.new("film")
    found.use_nodes = True
    nodes, links = found.node_tree.nodes, found.node_tree.links
    nodes.clear()
    texture, light = nodes.new("ShaderNodeTexImage"), nodes.new("ShaderNodeEmission")
    texture.image = shown
    user = texture.image_user
    user.frame_duration, user.frame_start = 5, made.frames[0]
    user.use_auto_refresh, user.use_cyclic = True, made.random.random() < 0.5
    user.frame_offset = made.random.randint(0, 2)
    links.new(texture.outputs[0], light.inputs[0])
    links.new(light.outputs[0], nodes.new("ShaderNodeOutputMaterial").inputs[0])
    made.mesh().data.materials.clear()
    made.mesh().data.materials.append(found)


# --- what changes shapes

# They simulate, need files, or take long.
_NO_MODIFIERS = {
    *("CLOTH", "SOFT_BODY", "FLUID", "DYNAMIC_PAINT", "COLLISION", "PARTICLE_SYSTEM", "EXPLODE"),
    *("PARTICLE_INSTANCE", "SURFACE", "MESH_CACHE", "MESH_SEQUENCE_CACHE", "NODES", "HOOK"),
    *("ARMATURE", "LATTICE", "MULTIRES"),
}


def modifiers(made: Scene) -> None:
    """Add any modifiers."""
    kinds = [one.identifier for one in bpy.types.Modifier.bl_rna.properties["type"].enum_items]
    kinds = [one for one in kinds if one not in _NO_MODIFIERS and "GREASE_PENCIL" not in one]
    obj = made.mesh()
    for _ in range(made.random.randint(1, 3)):
        modifier = obj.modifiers.new("random", made.random.choice(kinds))
        if modifier is not None:
            made.change(modifier, 0.3, "is_cached", "voxel_size", "fit_type")
            made.animate(modifier, 2, "voxel_size", "resolution", "spatial_size")


def ocean(made: Scene) -> None:
    """Let a mesh be an ocean."""
    modifier = made.mesh().modifiers.new("ocean", "OCEAN")
    modifier.resolution, modifier.spatial_size, modifier.size = 2, 8, 0.3
    modifier.random_seed = made.random.randint(0, 9)
    for frame, value in ((made.frames[0], 0), (made.frames[-1], 3)):
        modifier.time = value
        modifier.keyframe_insert("time", frame=frame)


def lattice(made: Scene) -> None:
    """Deform a mesh with a lattice, and hook it to an object."""
    bpy.ops.object.add(type="LATTICE")
    frame = made.active()
    frame.scale = (2, 2, 2)
    frame.data.points[0].co_deform = (made.random.uniform(-2, 2), 0, 1)
    made.move(frame, 0.4)
    obj = made.mesh()
    obj.modifiers.new("lattice", "LATTICE").object = frame
    hook = obj.modifiers.new("hook", "HOOK")
    hook.object = made.pool.choose("Object", made.random)
    hook.vertex_indices_set(list(range(len(obj.data.vertices) // 2)))


def armature(made: Scene) -> None:
    """Bend a mesh with two bones, whose actions may be strips."""
    bpy.ops.object.armature_add(enter_editmode=True, location=(0, 0, -1))
    rig = made.active()
    second = rig.data.edit_bones.new("tip")
    second.parent = rig.data.edit_bones[0]
    second.head, second.tail = (0, 0, 1), (0, 0, 2)
    bpy.ops.object.mode_set(mode="OBJECT")
    obj = made.mesh()
    obj.modifiers.new("rig", "ARMATURE").object = rig
    for bone in rig.data.bones:
        group = obj.vertex_groups.new(name=bone.name)
        for vertex in obj.data.vertices:
            group.add([vertex.index], made.random.random(), "REPLACE")
    tip = rig.pose.bones["tip"]
    tip.rotation_mode = "XYZ"
    for frame, angle in ((made.frames[0], 0), (made.frames[-1], made.random.uniform(-1.5, 1.5))):
        tip.rotation_euler = (angle, 0, angle)
        tip.keyframe_insert("rotation_euler", frame=frame)
    if made.random.random() < 0.5:
        to_strips(made, rig)


def to_strips(made: Scene, obj: Any) -> None:
    """Play an object's action as a strip."""
    action = obj.animation_data.action
    strip = obj.animation_data.nla_tracks.new().strips.new("played", made.frames[0], action)
    obj.animation_data.action = None
    strip.scale, strip.repeat = made.random.uniform(0.2, 1), made.random.uniform(0.5, 2)
    strip.blend_type = made.random.choice(("REPLACE", "ADD", "COMBINE"))
    strip.extrapolation = made.random.choice(("HOLD", "HOLD_FORWARD", "NOTHING"))


def strips_of_actions(made: Scene) -> None:
    """Play the movement of an object as a strip."""
    to_strips(made, made.random.choice(made.objects))


def shape_keys(made: Scene) -> None:
    """Give a mesh another shape."""
    obj = made.mesh()
    obj.shape_key_add(name="Basis")
    key = obj.shape_key_add(name="other")
    for point in key.data:
        point.co *= made.random.uniform(0.6, 1.6)
    for frame, value in ((made.frames[0], 0), (made.frames[-1], 1)):
        key.value = value
        key.keyframe_insert("value", frame=frame)


def constraints(made: Scene) -> None:
    """Add any constraints."""
    kinds = [one.identifier for one in bpy.types.Constraint.bl_rna.properties["type"].enum_items]
    unfit = (
        "CAMERA_SOLVER",
        "FOLLOW_TRACK",
        "OBJECT_SOLVER",
        "TRANSFORM_CACHE",
        "GEOMETRY_ATTRIBUTE",
    )
    obj = made.random.choice(made.objects)
    for _ in range(made.random.randint(1, 2)):
        kind = made.random.choice([one for one in kinds if one not in unfit])
        try:
            constraint = obj.constraints.new(kind)
        except (RuntimeError, TypeError):  # for bones only
            continue
        made.change(constraint, 0.3)
        if hasattr(constraint, "target"):
            constraint.target = made.pool.choose("Object", made.random)
        made.animate(constraint, 1)


# Modes whose geometry nodes simulate, draw text, or work on other kinds of objects.
_NO_NODES = (
    *(
        "Simulation",
        "Repeat",
        "Foreach",
        "Tool",
        "Group",
        "Viewer",
        "Grid",
        "Volume",
        "Bake",
        "List",
    ),
    *("Gizmo", "Warning", "Import", "Closure", "Bundle", "GreasePencil", "Menu", "Dual", "Boolean"),
)


def random_nodes(made, tree, kinds, socket_type, most):
    """Add up to so many nodes through which such a value can pass, with these sockets of theirs."""
    count = made.random.randint(1, most)
    for _ in range(40):
        if not count:
            return
        try:
            node = tree.nodes.new(made.random.choice(kinds))
        except RuntimeError:
            continue
        made.change(node, 0.3)  # this may replace its sockets
        places = [one for one in node.inputs if one.type == socket_type]
        results = [one for one in node.outputs if one.type == socket_type]
        if places and results:
            yield node, places, results
            count -= 1
        else:
            tree.nodes.remove(node)


def geometry_nodes(made: Scene) -> None:
    """Send a mesh through any nodes that take and return a geometry."""
    tree = bpy.data.node_groups.new("shape", "GeometryNodeTree")
    if IS_5 or hasattr(tree, "interface"):
        for way in ("INPUT", "OUTPUT"):
            tree.interface.new_socket("Geometry", in_out=way, socket_type="NodeSocketGeometry")
    else:
        tree.inputs.new("NodeSocketGeometry", "Geometry")
        tree.outputs.new("NodeSocketGeometry", "Geometry")
    kinds = [one for one in sorted(dir(bpy.types)) if one.startswith("GeometryNode")]
    kinds = [one for one in kinds if not any(word in one for word in _NO_NODES)]
    shape = tree.nodes.new("NodeGroupInput").outputs[0]
    numbers = field_sources(made, tree)
    for node, places, results in random_nodes(made, tree, kinds, "GEOMETRY", most=4):
        fill_inputs(made, tree, node, numbers)
        tree.links.new(shape, places[0])
        shape = next((one for one in results if one.enabled), results[0])
    tree.links.new(shape, tree.nodes.new("NodeGroupOutput").inputs[0])
    made.mesh().modifiers.new("nodes", "NODES").node_group = tree


def field_sources(made: Scene, tree: Any) -> list[Any]:
    """Add nodes with numbers: the time, random values, positions."""
    time = tree.nodes.new("GeometryNodeInputSceneTime")
    scaled = tree.nodes.new("ShaderNodeMath")
    scaled.operation = "SINE"
    tree.links.new(time.outputs["Frame"], scaled.inputs[0])
    chance = tree.nodes.new("FunctionNodeRandomValue")
    noise = tree.nodes.new("ShaderNodeTexNoise")
    return [scaled.outputs[0], next(one for one in chance.outputs if one.enabled), noise.outputs[0]]


def fill_inputs(made: Scene, tree: Any, node: Any, sources: list[Any]) -> None:
    """Give a node's inputs random values, or link them."""
    for socket in node.inputs:
        if socket.type not in ("VALUE", "INT", "VECTOR", "BOOLEAN", "RGBA"):
            continue
        if socket.type in ("VALUE", "VECTOR") and made.random.random() < 0.3:
            tree.links.new(made.random.choice(sources), socket)
        elif made.random.random() < 0.3:
            made.fill(socket)


# --- what happens in time


def drivers(made: Scene) -> None:
    """Let Python expressions decide."""
    expressions = (
        *("sin(frame)", "frame % 3 * 0.4", "noise.random() * 0 + frame / 9", "len('abc') / 3"),
        *("bpy.context.scene.frame_current % 2", "self.location.x * 0.5 + 0.2"),
        *(
            "1 if frame > 1 else bpy.data.scenes[0].render.fps / 30",
            "depsgraph.scene.frame_start % 5",
        ),
    )
    for _ in range(made.random.randint(1, 3)):
        obj = made.random.choice(made.objects)
        driver = obj.driver_add("scale", made.random.randint(0, 2)).driver
        driver.use_self = True
        driver.expression = made.random.choice(expressions)


def settings_in_time(made: Scene) -> None:
    """Change settings of the render from frame to frame."""
    render = made.scene.render
    names = ("resolution_percentage", "film_transparent", "filter_size", "motion_blur_shutter")
    names += ("dither_intensity", "use_stamp", "border_max_x", "pixel_aspect_x", "use_motion_blur")
    others = {one.identifier for one in render.bl_rna.properties} - {*names}
    made.animate(render, 4, *others)
    made.animate(made.scene.view_layers[0], 2)


def visibility(made: Scene) -> None:
    """Hide an object in some frames, in one way or another."""
    obj = made.random.choice(made.objects)
    names = ("hide_render", "visible_camera", "visible_shadow", "is_holdout", "pass_index", "color")
    for frame in made.frames:
        name = made.random.choice(names)
        if name in ("pass_index", "color"):
            setattr(obj, name, frame if name == "pass_index" else [made.random.random()] * 4)
        else:
            setattr(obj, name, made.random.random() < 0.5)
        obj.keyframe_insert(name, frame=frame)


def cuts(made: Scene) -> None:
    """Cut to other cameras."""
    for frame in made.frames[::2]:
        camera = add_camera(made.scene)
        camera.location = (made.random.uniform(-1, 1), 0, made.random.uniform(4, 7))
        made.change(camera.data.dof, 0.5)
        made.scene.timeline_markers.new("cut", frame=frame).camera = camera


HANDLER = """import bpy
def place(scene, *_):
    scene.objects[{name!r}].location.x = scene.frame_current % 4 * {factor}
bpy.app.handlers.{moment}.append(place)
"""
FUNCTION = """import bpy
def wobble(frame):
    return frame % 3 * {factor}
bpy.app.driver_namespace["wobble"] = wobble
"""


def handlers(made: Scene) -> None:
    """Let a script of the file place an object before each frame."""
    name = made.random.choice(made.objects).name
    moment = made.random.choice(("frame_change_pre", "frame_change_post", "render_pre"))
    script = bpy.data.texts.new("places.py")
    script.write(HANDLER.format(name=name, factor=made.random.uniform(0.1, 0.5), moment=moment))
    script.use_module = True


def functions(made: Scene) -> None:
    """Let a script of the file define a function for drivers."""
    script = bpy.data.texts.new("wobble.py")
    script.write(FUNCTION.format(factor=made.random.uniform(0.1, 0.5)))
    script.use_module = True
    made.random.choice(made.objects).driver_add("location", 1).driver.expression = "wobble(frame)"


def frame_mapping(made: Scene) -> None:
    """Play the scene faster or slower."""
    made.scene.render.frame_map_old = made.random.choice((50, 100))
    made.scene.render.frame_map_new = made.random.choice((50, 100, 200))


def library(made: Scene) -> None:
    """Link an object from another file; it may be overridden."""
    path = made.folder / "library.blend"
    obj = made.mesh()
    copy = obj.copy()
    copy.data, copy.name = obj.data.copy(), "linked"
    if copy.animation_data is not None:
        copy.animation_data.action = obj.animation_data.action
    bpy.data.libraries.write(str(path), {copy})
    bpy.data.objects.remove(copy)
    with bpy.data.libraries.load(str(path), link=True) as (_, into):
        into.objects = ["linked"]
    linked = into.objects[0]
    if made.random.random() < 0.5:
        linked = linked.override_create(remap_local_usages=True) or linked
        linked.location.y = made.random.uniform(-1, 1)
    made.scene.collection.objects.link(linked)


# --- what is done to the picture

# They need a clip, a mask or a file.
_NO_COMPOSITOR_NODES = (
    *("Track", "Movie", "Mask", "Stabilize", "KeyingScreen", "OutputFile", "Group", "Composite"),
    *("Image", "Viewer", "RLayers", "Texture", "Denoise", "ConvertColorSpace", "SwitchView"),
)


def compositor(made: Scene) -> None:
    """Send the picture through any nodes that take and return one."""
    tree, shown = add_compositor(made.scene)
    layer = shown.node
    kinds = [one for one in sorted(dir(bpy.types)) if one.startswith("CompositorNode")]
    kinds = [one for one in kinds if not any(word in one for word in _NO_COMPOSITOR_NODES)]
    time = tree.nodes.new("CompositorNodeSceneTime").outputs["Frame"]
    end = shown.links[0].to_socket
    for node, places, results in random_nodes(made, tree, kinds, "RGBA", most=3):
        fill_inputs(made, tree, node, [time, made.random.choice([*layer.outputs])])
        tree.links.new(shown, made.random.choice(places))
        shown = results[0]
    tree.links.new(shown, end)
    if made.random.random() < 0.5:
        add_file_output(tree, shown, "//passes/", "graded_")


def other_scene(made: Scene) -> None:
    """Show another scene behind this one, or mix it in."""
    other = bpy.data.scenes.new("behind")
    other.render.engine, other.cycles.samples = made.scene.render.engine, 1
    other.cycles.use_denoising = False
    other.camera = made.scene.camera
    obj = bpy.data.objects.new("behind", made.mesh().data)
    obj.location = (0, 0, -2)
    other.collection.objects.link(obj)
    made.move(obj)
    if made.random.random() < 0.5:
        made.scene.background_set = other
        return
    other.render.resolution_x = other.render.resolution_y = 24
    tree, shown = add_compositor(made.scene)
    second = tree.nodes.new("CompositorNodeRLayers")
    second.scene = other
    over = tree.nodes.new("CompositorNodeAlphaOver")
    end = shown.links[0].to_socket
    places = [one for one in over.inputs if one.type == "RGBA"]
    tree.links.new(second.outputs[0], places[0])
    tree.links.new(shown, places[1])
    tree.links.new(over.outputs[0], end)


def sequencer(made: Scene) -> None:
    """Cut strips together: colours, texts, pictures, and the scene itself."""
    scene, random = made.scene, made.random
    start, length = made.frames[0], made.frames[-1] - made.frames[0] + 1

    def effect(kind: str, channel: int, *inputs: Any) -> Any:
        time = {"length": length} if IS_5 else {"frame_end": start + length}
        names = ("input1", "input2") if bpy.app.version >= (4, 5) else ("seq1", "seq2")
        time |= dict(zip(names, inputs, strict=False))
        return strips(scene).new_effect(
            name=kind, type=kind, channel=channel, frame_start=start, **time
        )

    colour = effect("COLOR", 1)
    colour.color = [random.random() for _ in range(3)]
    words = effect("TEXT", 2)
    words.text = "words"
    made.change(words, 0.2, "font", "text", "channel", *TIMES)
    made.animate(words, 2, "channel", *TIMES)
    shown = words
    if random.random() < 0.7:
        other = scene if random.random() < 0.3 else bpy.data.scenes.new("cut")
        if other != scene:
            copy_view(made, other)
            shown = strips(scene).new_scene("cut", other, 3, start)
    kinds = ("CROSS", "WIPE", "ADD", "MULTIPLY", "GAMMA_CROSS", "ALPHA_OVER", "SUBTRACT")
    mixed = effect(random.choice(kinds), 4, colour, shown)
    made.change(mixed, 0.2, "channel", *TIMES)
    if random.random() < 0.5:
        effect(random.choice(("GLOW", "GAUSSIAN_BLUR", "SPEED")), 5, mixed)


TIMES = (
    *("frame_start", "frame_final_start", "frame_final_end", "frame_final_duration", "channel"),
    *("frame_offset_start", "frame_offset_end", "animation_offset_start", "animation_offset_end"),
    *("use_proxy", "override_cache_settings", "use_cache_raw"),
)


def copy_view(made: Scene, other: Any) -> None:
    """Let another scene show the same objects, quickly."""
    scene = made.scene
    other.render.engine, other.cycles.samples = scene.render.engine, 1
    other.cycles.use_denoising = False
    other.camera, other.world = scene.camera, scene.world
    other.frame_start, other.frame_end = scene.frame_start, scene.frame_end
    for obj in made.objects:
        other.collection.objects.link(obj)


ENGINES = (*(cycles,) * 6, workbench, workbench) + (() if bpy.app.version >= (4, 2) else (eevee,))
ALWAYS = (output, render_settings, basics)
PARTS: tuple[Callable[[Scene], None], ...] = (
    *(region, motion_blur, stereo, simplify, colours, view_layers, freestyle, frame_mapping),
    *(curves, hair, hair_curves, pencil, volume, image_sequence, library),
    *(modifiers, modifiers, ocean, lattice, armature, strips_of_actions, shape_keys, constraints),
    *(
        geometry_nodes,
        geometry_nodes,
        drivers,
        settings_in_time,
        visibility,
        cuts,
        handlers,
        functions,
    ),
    *(compositor, compositor, other_scene, sequencer),
)


def choose_parts(random: Random) -> list[Callable[[Scene], None]]:
    """Return the functions that make a scene after those in `ALWAYS`, in their order."""
    engine = random.choice(ENGINES)
    parts = dict.fromkeys(random.sample(PARTS, random.randint(2, 8)))
    unfit: list[Callable[[Scene], None]] = []
    if stereo in parts:
        unfit.append(sequencer)  # Blender 3.4 crashes
    if freestyle in parts:
        unfit += (hair, hair_curves, ocean)  # lines around each of their shapes take minutes
    return [engine, *(one for one in parts if one not in unfit)]

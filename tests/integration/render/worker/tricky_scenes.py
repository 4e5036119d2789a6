"""Runs inside Blender: save small scenes whose frames could depend on the frames before them.

Arguments after `--`: the folder, then the names of the scenes.
"""

import sys
from pathlib import Path

if __name__ == "__main__":  # the tests only need the names, and importing `bpy` takes a second
    import bpy

FRAME_COUNTER = """
import bpy

@bpy.app.handlers.persistent
def count(scene, *_):
    scene["count"] = scene.get("count", 0) + 1
    bpy.data.objects["Cube"].location.x = scene["count"] / 4

bpy.app.handlers.frame_change_pre.append(count)
"""
DRIVER_FUNCTION = """
import bpy

calls = []

def wander(frame):
    calls.append(frame)
    return len(set(calls)) / 2

bpy.app.driver_namespace["wander"] = wander
"""

OVERRULES_THE_ANIMATION = """
import bpy

def place(scene, *_):
    scene.objects["Cube"].location.x = -scene.frame_current / 4

bpy.app.handlers.frame_change_post.append(place)
"""

CHANGES_AFTER_EACH_FRAME = """
import bpy

def turn(scene, *_):
    bpy.data.objects["Cube"].rotation_euler.z += scene.frame_current / 10

bpy.app.handlers.render_post.append(turn)
"""
SHOWS_THE_OUTPUT = """
import bpy

def show(scene, *_):
    bpy.data.objects["Cube"].location.x = len(scene.render.filepath) / 5

bpy.app.handlers.{moment}.append(show)
"""
FOLLOWS_THE_FRAME = """
import bpy
import math

HEIGHTS = [0, 1, 2]

def place(scene, *_):
    cube = scene.objects["Cube"]
    cube.location.x = math.sin(scene.frame_current) * 2
    if scene.frame_current % 2:
        cube.location.z = HEIGHTS[scene.frame_current % 3]
    else:
        cube.location.z = 0

bpy.app.handlers.frame_change_pre.append(place)
"""
FAILS_IN_FRAME_2 = """
import bpy

def move(scene, *_):
    bpy.data.objects["Cube"].location.x = {1: 1, 7: 2}[scene.frame_current]

bpy.app.handlers.frame_change_pre.append(move)
"""
NEEDS_A_WINDOW = """
import bpy
bpy.ops.view3d.view_all()
"""


def start():
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    scene = bpy.context.scene
    scene.render.engine = "CYCLES"
    scene.cycles.samples = 2
    scene.cycles.use_denoising = False
    scene.render.resolution_x, scene.render.resolution_y = 48, 27
    scene.render.resolution_percentage = 100
    scene.frame_start, scene.frame_end = 1, 40
    scene.render.filepath = "//alone-####"
    return scene, bpy.data.objects["Cube"]


def drive(owner, path, expression, index=-1):
    driver = owner.driver_add(path, index).driver if index >= 0 else owner.driver_add(path).driver
    driver.type = "SCRIPTED"
    driver.expression = expression
    return driver


def animate(owner, path, first, last):
    """Change a value from frame 1 to frame 12."""
    for frame, value in ((1, first), (12, last)):
        setattr(owner, path, value)
        owner.keyframe_insert(path, frame=frame)


def add_text(code):
    text = bpy.data.texts.new("setup.py")
    text.write(code)
    text.use_module = True


def animated(folder):
    """Everything that depends only on the frame number."""
    scene, cube = start()
    _move(scene, cube)
    _add_textures(cube, folder)
    _composite(scene)
    bpy.context.view_layer.objects.active = cube
    bpy.ops.rigidbody.object_add(type="PASSIVE")  # nothing moves


def _move(scene, cube):
    """Motion blur, a changing camera, a driver that reads the range, burnt-in texts."""
    cube.rotation_euler[2] = 0
    cube.keyframe_insert("rotation_euler", frame=1)
    cube.rotation_euler[2] = 9
    cube.keyframe_insert("rotation_euler", frame=40)
    scene.render.use_motion_blur = True
    scene.render.motion_blur_shutter = 1.5
    driver = drive(cube, "location", "end / 40 + frame / (end - start)", 0)
    for name in ("start", "end"):
        variable = driver.variables.new()
        variable.name = name
        variable.targets[0].id_type = "SCENE"
        variable.targets[0].id = scene
        variable.targets[0].data_path = f"frame_{name}"
    second = bpy.data.objects.new("Second", bpy.data.cameras.new("Second"))
    second.location, second.rotation_euler = (0, -9, 1), (1.5, 0, 0)
    scene.collection.objects.link(second)
    scene.timeline_markers.new("1", frame=1).camera = scene.camera
    scene.timeline_markers.new("2", frame=6).camera = second
    render = scene.render
    render.use_stamp = render.use_stamp_frame_range = render.use_stamp_marker = True
    for name in ("date", "time", "render_time", "memory", "hostname", "filename"):
        setattr(render, f"use_stamp_{name}", False)
    render.stamp_font_size, render.resolution_x, render.resolution_y = 8, 96, 54


def _add_textures(cube, folder):
    """An image sequence and a missing texture."""
    material = cube.active_material
    nodes, links = material.node_tree.nodes, material.node_tree.links
    for number in range(1, 41):
        image = bpy.data.images.new(f"f{number}", 8, 8)
        image.pixels = [number / 40, 1 - number / 40, (number % 7) / 7, 1] * 64
        image.filepath_raw = str(folder / f"sequence{number:04}.png")
        image.file_format = "PNG"
        image.save()
        bpy.data.images.remove(image)
    node = nodes.new("ShaderNodeTexImage")
    node.image = bpy.data.images.load(str(folder / "sequence0001.png"))
    node.image.source = "SEQUENCE"
    node.image_user.frame_duration = 40
    node.image_user.use_auto_refresh = True
    links.new(node.outputs["Color"], nodes["Principled BSDF"].inputs["Base Color"])
    lost = nodes.new("ShaderNodeTexImage")
    lost.image = bpy.data.images.load(str(folder / "sequence0002.png"))
    lost.image.filepath = str(folder / "lost.png")
    links.new(lost.outputs["Color"], nodes["Principled BSDF"].inputs["Roughness"])


def _composite(scene):
    if hasattr(scene, "compositing_node_group"):
        tree = bpy.data.node_groups.new("Compositing", "CompositorNodeTree")
        tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
        scene.compositing_node_group = tree
        output = tree.nodes.new("NodeGroupOutput")
    else:
        scene.use_nodes = True
        tree = scene.node_tree
        tree.nodes.clear()
        output = tree.nodes.new("CompositorNodeComposite")
    layers = tree.nodes.new("CompositorNodeRLayers")
    blur = tree.nodes.new("CompositorNodeBlur")
    if hasattr(blur, "size_x"):
        blur.size_x = blur.size_y = 4
    tree.links.new(layers.outputs["Image"], blur.inputs["Image"])
    tree.links.new(blur.outputs["Image"], output.inputs[0])
    _save_passes(tree, layers)


def _save_passes(tree, layers):
    """Add a File Output node."""
    node = tree.nodes.new("CompositorNodeOutputFile")
    if hasattr(node, "directory"):
        node.directory, node.file_name = "//passes/", ""
        node.file_output_items.new("RGBA", "beauty")
        node.format.media_type = "IMAGE"
    else:
        node.base_path = "//passes/"
        node.file_slots[0].path = "beauty"
    node.format.file_format = "PNG"
    tree.links.new(layers.outputs["Image"], node.inputs[0])


def changing(folder):
    """Data that Blender may keep between frames, but that is different in each of them."""
    scene, cube = start()
    scene.render.use_motion_blur = True
    cube.shape_key_add(name="Basis")
    larger = cube.shape_key_add(name="Larger")
    for point in larger.data:
        point.co *= 1.5
    animate(larger, "value", 0, 1)
    animate(cube.modifiers.new("Array", "ARRAY"), "count", 1, 6)
    cube.modifiers.new("Hair", "PARTICLE_SYSTEM")
    settings = cube.particle_systems[0].settings
    settings.type, settings.count = "HAIR", 100
    bpy.ops.mesh.primitive_monkey_add(location=(2, 0, 0))
    animate(bpy.context.object, "hide_render", False, True)
    animate(bpy.data.objects["Light"].data, "energy", 100, 3000)
    animate(scene.camera.data, "lens", 20, 60)
    shader = cube.active_material.node_tree.nodes["Principled BSDF"]
    animate(shader.inputs["Base Color"], "default_value", (1, 0, 0, 1), (0, 0, 1, 1))


def furry(folder):
    """Hair that nobody has combed, on a mesh that is stretched. Workbench grows it only once."""
    scene, cube = start()
    scene.render.engine, scene.display.render_aa = "BLENDER_WORKBENCH", "OFF"
    animate(cube, "scale", (1, 1, 1), (3, 1, 2))
    cube.modifiers.new("Hair", "PARTICLE_SYSTEM")
    settings = cube.particle_systems[0].settings
    settings.type, settings.count, settings.hair_length = "HAIR", 30, 1


def furry_and_placed(folder):
    """The same with a script that sets what is also animated."""
    furry(folder)
    animate(bpy.data.objects["Cube"], "location", (0, 0, 0), (1, 0, 0))
    add_text(OVERRULES_THE_ANIMATION)


def furry_and_kept(folder):
    """The same in Cycles, with Persistent Data."""
    furry(folder)
    render = bpy.context.scene.render
    render.engine, render.use_persistent_data = "CYCLES", True


def remembering(folder):
    """A handler that counts frames, and a driver with a function that remembers its calls."""
    _, cube = start()
    add_text(FRAME_COUNTER)
    add_text(DRIVER_FUNCTION)
    bpy.data.texts[-1].as_module()
    drive(cube, "location", "wander(frame)", 2)


def turning(folder):
    """A handler that turns something after each frame."""
    start()
    add_text(CHANGES_AFTER_EACH_FRAME)


def labelled(folder):
    """Handlers that write the name of the output into the picture, on a cube that appears."""
    _, cube = start()
    for frame in (2, 1):
        cube.hide_render = frame == 1
        cube.keyframe_insert("hide_render", frame=frame)
    for moment in ("frame_change_pre", "frame_change_post"):
        add_text(SHOWS_THE_OUTPUT.format(moment=moment))


def placed(folder):
    """A handler that sets the same in a frame, whichever was shown before."""
    start()
    add_text(FOLLOWS_THE_FRAME)


def growing(folder):
    """Drivers that read the value that they set."""
    _, cube = start()
    drive(cube, "location", "self.location.x + 0.5", 0).use_self = True
    driver = drive(cube, "scale", "own + frame / 20", 2)
    variable = driver.variables.new()
    variable.name = "own"
    variable.targets[0].id, variable.targets[0].data_path = cube, "scale.z"
    cube["size"] = cube["gone"] = 1.0
    drive(cube, '["size"]', "self['size'] + 0.1").use_self = True
    drive(cube, '["gone"]', "self['size']").use_self = True
    # Only a variable makes Blender evaluate the other driver first; else they race.
    variable = drive(cube, "scale", "size", 0).variables.new()
    variable.name = "size"
    variable.targets[0].id, variable.targets[0].data_path = cube, '["size"]'
    del cube["gone"]


def sparkling(folder):
    """Particles that were not baked, and cloth."""
    scene, cube = start()
    scene.view_settings.view_transform = "Standard"  # a new Blender need not read colour tables
    cube.modifiers.new("Particles", "PARTICLE_SYSTEM")
    settings = cube.particle_systems[0].settings
    settings.count, settings.frame_start, settings.frame_end = 40, 1, 20
    settings.particle_size = 0.4
    bpy.ops.mesh.primitive_grid_add(x_subdivisions=8, y_subdivisions=8, size=4)
    grid = bpy.context.object
    subdivision = grid.modifiers.new("Subdivision", "SUBSURF")
    subdivision.levels, subdivision.render_levels = 0, 1  # a picture has other points
    grid.modifiers.new("Cloth", "CLOTH")


def played(folder):
    """Cloth as the artist has seen it last: the file contains some frames of the simulation."""
    scene, _ = start()
    bpy.ops.mesh.primitive_grid_add(x_subdivisions=8, y_subdivisions=8, size=4)
    grid = bpy.context.object
    grid.modifiers.new("Cloth", "CLOTH")
    grid.modifiers.new("Subdivision", "SUBSURF")
    for frame in (*range(1, 5), 8, 1):
        scene.frame_set(frame)


def outdated(folder):
    """Cloth that was changed after it was played, saved in the last frame that was shown."""
    played(folder)
    bpy.context.scene.frame_set(12)
    cloth = bpy.context.object
    cloth.modifiers["Cloth"].settings.mass = 2
    cloth.location.z = 0.5


def drawn(folder):
    """Particles and cloth that were not baked, in an engine that draws with the graphics card."""
    sparkling(folder)
    bpy.context.scene.render.engine = "BLENDER_WORKBENCH"


def resting(folder):
    """The same, and a rigid body that was not baked, and was moved after it became one."""
    drawn(folder)
    bpy.context.scene.display.render_aa = "OFF"
    bpy.ops.mesh.primitive_monkey_add(location=(2, 0, 0))
    bpy.ops.rigidbody.object_add()
    bpy.context.object.location.z = 2


def kept(folder):
    """Particles and cloth that were not baked, and data that Cycles keeps between frames."""
    sparkling(folder)
    bpy.context.scene.render.use_persistent_data = True


def burning(folder):
    """Smoke that is simulated while frames are rendered."""
    scene, cube = start()
    scene.render.engine, scene.display.render_aa = "BLENDER_WORKBENCH", "OFF"
    scene.frame_end = 12
    cube.modifiers.new("Fluid", "FLUID").fluid_type = "FLOW"
    flow = cube.modifiers["Fluid"].flow_settings
    flow.flow_type, flow.flow_behavior = "SMOKE", "INFLOW"
    bpy.ops.mesh.primitive_cube_add(size=6, location=(0, 0, 2))
    modifier = bpy.context.object.modifiers.new("Fluid", "FLUID")
    modifier.fluid_type = "DOMAIN"
    domain = modifier.domain_settings
    domain.resolution_max = 16
    domain.cache_type = "REPLAY"
    domain.cache_directory = "//smoke"


def settling(folder):
    """What Cycles gets wrong if it keeps the data of the frame before."""
    scene, cube = start()
    scene.render.use_motion_blur = True
    scene.cycles.use_animated_seed = True
    animate(cube, "location", (-3, 0, 0), (1, 0, 0))
    for curve in curves(cube):
        curve.keyframe_points[1].co.x = 2
    cube.modifiers.new("Subdivision", "SUBSURF").render_levels = 3
    scene.render.use_simplify = True
    animate(scene.render, "simplify_subdivision_render", 0, 3)


def curves(owner):
    action = owner.animation_data.action
    if hasattr(action, "fcurves"):
        return action.fcurves
    return action.layers[0].strips[0].channelbags[0].fcurves


def smooth(folder):
    """EEVEE and a subdivided shape."""
    scene, cube = start()
    scene.render.engine = "BLENDER_EEVEE"
    scene.eevee.taa_render_samples = 2
    # Without a graphics card, shadows and reflections of the world take seconds for each frame.
    scene.eevee.gi_cubemap_resolution = "128"
    bpy.data.lights["Light"].use_shadow = False
    if hasattr(scene.eevee, "use_shadows"):
        scene.eevee.use_shadows, scene.eevee.shadow_pool_size = False, "16"
        scene.world.probe_resolution = "128"
    bpy.data.objects.remove(cube)
    bpy.ops.mesh.primitive_monkey_add(size=4)
    bpy.ops.object.shade_smooth()
    monkey = bpy.context.object
    monkey.modifiers.new("Subdivision", "SUBSURF").render_levels = 1
    animate(monkey, "rotation_euler", (0, 0, 0), (0, 0, 2))


def broken_rig(folder):
    """A driver whose function is gone."""
    _, cube = start()
    drive(cube, "location", "stretch(frame)", 0)


def fragile_rig(folder):
    """A driver that fails in frame 2."""
    _, cube = start()
    drive(cube, "location", "[frame / 7][int(frame == 2)]", 0)


def fragile_handler(folder):
    """A handler that fails in frame 2."""
    start()
    add_text(FAILS_IN_FRAME_2)


def gap_in_a_texture(folder):
    """A sequence that lacks the picture of frame 2."""
    start()
    cube = bpy.data.objects["Cube"]
    _add_textures(cube, folder)
    (folder / "lost.png").write_bytes((folder / "sequence0002.png").read_bytes())
    (folder / "sequence0002.png").unlink()


def made_for_a_window(folder):
    """A script that fails in the background."""
    start()
    add_text(NEEDS_A_WINDOW)


def misspelt(folder):
    """A script with a syntax error."""
    start()
    add_text("so it is")


WORKING = (
    animated, changing, growing, labelled, placed, remembering, turning, sparkling, played,
    outdated, drawn, resting, kept, settling, smooth, furry, furry_and_placed, furry_and_kept,
)  # fmt: skip
WARNINGS = {
    broken_rig: ("A driver in the file failed: NameError", (1, 2, 7)),
    fragile_rig: ("A driver in the file failed: IndexError", (2,)),
    fragile_handler: ("Python code in the file failed: KeyError: 2", (2,)),
    gap_in_a_texture: ("sequence0002.png. Something may be missing", (2,)),
    made_for_a_window: ("Python code in the file failed: RuntimeError", (1, 2, 7)),
    misspelt: ("Python code in the file failed: SyntaxError", (1, 2, 7)),
}
"""The warning that a scene gives, and its frames."""
NAMES = tuple(function.__name__ for function in (*WORKING, *WARNINGS))

if __name__ == "__main__":
    place, *names = sys.argv[sys.argv.index("--") + 1 :]
    for name in names:
        folder = Path(place, name)
        folder.mkdir(parents=True)
        globals()[name](folder)
        bpy.ops.wm.save_as_mainfile(filepath=str(folder / "scene.blend"), compress=False)

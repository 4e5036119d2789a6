"""Runs in Blender: save a shot whose set prints a line whenever it is evaluated.

Arguments: the .blend, and the names of the parts that the shot has besides.
"""

import sys
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_compositor, add_file_output, link_scene, use_quick_eevee

LAST_FRAME = 24

# A driver that calls a function would be evaluated in each frame. The farm may silence stdout.
COUNTER = """
import bpy, os, time

BUSY_S = 0

class Counter:
    @property
    def one(self):
        os.write(2, b"The set is evaluated.\\n")
        end_s = time.thread_time() + BUSY_S
        while time.thread_time() < end_s:
            pass
        return 0.1

bpy.app.driver_namespace["counter"] = Counter()
os.write(2, b"The scripts are run.\\n")
"""
SHOWS_THE_FRAME = """
import bpy

def show(scene):
    scene.objects["Cube"].location.y = scene.frame_current / 10

bpy.app.handlers.frame_change_pre.append(show)
"""
COUNTS_FRAMES = """
import bpy

frames = []

def begin(scene):
    frames.clear()
    scene.objects["Cube"].scale.x *= 1.2

def count(scene, *_):
    frames.append(scene.frame_current)
    scene.objects["Cube"].location.y = len(frames) / 10

def turn(scene):
    scene.objects["Cube"].rotation_euler.z += 0.1

bpy.app.handlers.render_init.append(begin)
bpy.app.handlers.frame_change_pre.append(count)
bpy.app.handlers.render_post.append(turn)
"""
COUNTS_IN_A_DRIVER = """
import bpy

frames = set()

def seen(frame):
    frames.add(frame)
    return len(frames)

bpy.app.driver_namespace["seen"] = seen
"""
REBUILDS_AN_OBJECT = """
import bpy

def rebuild(scene, *_):
    if "copy" in bpy.data.objects:
        bpy.data.objects.remove(bpy.data.objects["copy"])
    copy = bpy.data.objects.new("copy", scene.objects["Cube"].data)
    copy.location = (0, scene.frame_current / 10, 2)
    scene.collection.objects.link(copy)

bpy.app.handlers.frame_change_pre.append(rebuild)
"""
REMOVES_ITSELF = """
import bpy

def once_in(handlers):
    def once(*_):
        handlers.remove(once)
    once.forgets_frames = True
    handlers.append(once)

for event in ("render_init", "render_pre", "render_post", "render_write"):
    once_in(getattr(bpy.app.handlers, event))
"""

CLEARS_HANDLERS = """
import bpy

def clear(scene, *_):
    if scene.frame_current > 1:
        for event in {events}:
            getattr(bpy.app.handlers, event).clear()

clear.forgets_frames = True
bpy.app.handlers.frame_change_post.append(clear)
"""

SETS_THE_PATH = """
import bpy

def lead_back(*_):
    bpy.data.images["earlier"].filepath = "//alone/0001.png"

bpy.app.handlers.frame_change_pre.append(lead_back)
"""

READS_FRAMES = """
import bpy, os

def describe(scene, *_):
    frame, render = scene.frame_current, scene.render
    tree = getattr(scene, "node_tree", None) or bpy.data.node_groups[0]
    (node,) = (one for one in tree.nodes if one.type == "OUTPUT_FILE")
    passes = getattr(node, "directory", None) or node.base_path
    files = [render.frame_path(frame=one) for one in range(1, frame + 1)]
    files.append(bpy.path.abspath(f"{passes}graded{frame:04}.png"))
    with open(render.frame_path(frame=frame) + ".txt", "w") as file:
        print(passes, *(os.path.getsize(one) > 0 for one in files), file=file)

describe.forgets_frames = True
bpy.app.handlers.render_write.append(describe)
"""

WATCHES_THE_FOLDER = """
import bpy, os

def look(scene, *_):
    path = scene.render.frame_path(frame=scene.frame_current)
    if os.path.exists(path):
        os.write(2, b"The old frame is there.\\n")

look.forgets_frames = True
bpy.app.handlers.render_pre.append(look)
"""

scene = None


def add_text(code):
    text = bpy.data.texts.new("script.py")
    text.write(code)
    text.use_module = True
    return text


def animate(owner, name, first, last):
    for frame, value in ((1, first), (LAST_FRAME, last)):
        setattr(owner, name, value)
        owner.keyframe_insert(name, frame=frame)


def begin():
    """Let a camera pass a set that stands still. The scene and its compositor have keyframes."""
    render = scene.render
    render.engine, scene.display.render_aa = "BLENDER_WORKBENCH", "OFF"
    render.resolution_x, render.resolution_y, render.resolution_percentage = 64, 36, 100
    render.filepath, scene.frame_end = "//alone/####", LAST_FRAME
    scene.view_settings.view_transform = "Standard"
    animate(scene.camera, "location", (7, -7, 4), (7, -7, 6))
    animate(scene.view_settings, "exposure", 0, 1)
    tree, picture = add_compositor(scene)
    if hasattr(render, "compositor_device"):
        render.compositor_device = "CPU"
    exposure = tree.nodes.new("CompositorNodeExposure")
    tree.links.new(picture, exposure.inputs[0])
    animate(exposure.inputs[1], "default_value", -1, 1)
    add_file_output(tree, exposure.outputs[0], "//alone/passes/", "graded")
    bpy.ops.mesh.primitive_monkey_add(location=(-2.5, 0, 0))
    rough = bpy.context.object.modifiers.new("rough", "DISPLACE")
    add_text(COUNTER).as_module()
    rough.driver_add("strength").driver.expression = "counter.one"


def script():
    add_text(SHOWS_THE_FRAME)


def memory():
    add_text(COUNTS_FRAMES)


def rebuilding():
    add_text(REBUILDS_AN_OBJECT)


def leaving():
    add_text(REMOVES_ITSELF)


def still():
    """Remove all animation and scripts, so that each frame is held."""
    for owner in (*scene.objects, scene, getattr(scene, "node_tree", None), *bpy.data.node_groups):
        if owner is not None:
            owner.animation_data_clear()
    bpy.data.texts.remove(bpy.data.texts["script.py"])


def reading():
    add_text(READS_FRAMES)


def watching():
    add_text(WATCHES_THE_FOLDER)


def odd_nodes():
    """Add nodes whose files lie above their folder, and in a folder that a variable names."""
    tree = getattr(scene, "node_tree", None) or bpy.data.node_groups[0]
    source = tree.nodes["Exposure"].outputs[0]
    node = add_file_output(tree, source, "//alone/deep/er/", "up")
    if hasattr(node, "file_name"):
        node.file_name = "../../"
    else:
        node.file_slots[0].path = "../../up"
    add_file_output(tree, source, "//alone/{scene_name}/{{x}}/", "named")


def clears_last_handlers():
    add_text(CLEARS_HANDLERS.format(events=("render_write",)))


def clears_all_handlers():
    add_text(CLEARS_HANDLERS.format(events=("render_pre", "render_stats", "render_write")))


def clears_all_but_progress():
    add_text(CLEARS_HANDLERS.format(events=("render_pre", "render_write")))


def fur():
    """Add uncombed hair, which grows in the pose of the first frame."""
    cube = scene.objects["Cube"]
    settings = cube.modifiers.new("", "PARTICLE_SYSTEM").particle_system.settings
    settings.type, settings.count, settings.hair_length = "HAIR", 40, 2
    settings.radius_scale = 0.3
    animate(cube, "scale", (0.3, 1, 1), (3, 1, 1))


def counting():
    """Let a driver remember how many frames it has seen."""
    add_text(COUNTS_IN_A_DRIVER).as_module()
    scene.camera.driver_add("delta_location", 2).driver.expression = "seen(frame) / 20"


def rock():
    """Let the cube roll through a displacement that is fixed in the world."""
    cube, material = scene.objects["Cube"], bpy.data.materials["Material"]
    cube.modifiers.new("", "SUBSURF").render_levels = 3
    animate(cube, "location", (-2, 0, 0), (2, 0, 0))
    owner = material if hasattr(material, "displacement_method") else material.cycles
    owner.displacement_method, tree = "DISPLACEMENT", material.node_tree
    kinds = ("NewGeometry", "TexNoise", "Displacement")
    place, noise, push = (tree.nodes.new(f"ShaderNode{kind}") for kind in kinds)
    tree.links.new(place.outputs["Position"], noise.inputs["Vector"])
    tree.links.new(noise.outputs[0], push.inputs["Height"])
    tree.links.new(push.outputs[0], tree.nodes["Material Output"].inputs["Displacement"])
    scene.cycles.samples = 3


def trails(path="//alone/passes/graded0001.png"):
    """Let the compositor mix each frame with a file of the frame before."""
    tree = getattr(scene, "node_tree", None) or bpy.data.node_groups["own"]
    earlier, mix = map(tree.nodes.new, ("CompositorNodeImage", "CompositorNodeAlphaOver"))
    earlier.image = bpy.data.images.new("earlier", 1, 1)
    earlier.image.source, earlier.image.filepath = "SEQUENCE", path
    earlier.frame_duration, earlier.frame_start, earlier.frame_offset = LAST_FRAME, 1, -1
    below, above = (one for one in mix.inputs if one.type == "RGBA")
    next(one for one in mix.inputs if one.type == "VALUE").default_value = 0.5
    links = list(tree.nodes["Render Layers"].outputs[0].links)
    tree.links.new(links[0].from_socket, below)
    tree.links.new(earlier.outputs[0], above)
    for target in [link.to_socket for link in links]:
        tree.links.new(mix.outputs[0], target)


def echo():
    trails("//alone/0001.png")


def leading_back():
    add_text(SETS_THE_PATH)


def sparks():
    """Add particles and cloth that were not baked."""
    settings = scene.objects["Cube"].modifiers.new("", "PARTICLE_SYSTEM").particle_system.settings
    settings.count, settings.frame_end, settings.particle_size = 60, LAST_FRAME, 0.3
    settings.normal_factor = 6
    bpy.ops.mesh.primitive_ico_sphere_add(subdivisions=1, location=(0, 0, -99))
    settings.render_type, settings.instance_object = "OBJECT", bpy.context.object
    bpy.ops.mesh.primitive_grid_add(x_subdivisions=6, y_subdivisions=6, size=3, location=(2, 0, 3))
    bpy.context.object.modifiers.new("", "CLOTH")


def zone():
    """Add a simulation zone that lifts the cube a little in each frame, if Blender has those."""
    if bpy.app.version < (4, 0):
        return
    tree = bpy.data.node_groups.new("rising", "GeometryNodeTree")
    for side in ("INPUT", "OUTPUT"):
        tree.interface.new_socket("Geometry", in_out=side, socket_type="NodeSocketGeometry")
    kinds = ("SimulationInput", "Transform", "SimulationOutput")
    start, lift, end = (tree.nodes.new(f"GeometryNode{kind}") for kind in kinds)
    start.pair_with_output(end)
    lift.inputs["Translation"].default_value = (0, 0, 0.08)
    chain = [tree.nodes.new("NodeGroupInput"), start, lift, end, tree.nodes.new("NodeGroupOutput")]
    for source, target in zip(chain, chain[1:], strict=False):  # noqa: RUF007
        tree.links.new(source.outputs["Geometry"], target.inputs["Geometry"])
    scene.objects["Cube"].modifiers.new("", "NODES").node_group = tree


def heavy():
    """Let each evaluation of the set use half a second of the processor."""
    text = bpy.data.texts["script.py"]
    text.from_string(text.as_string().replace("BUSY_S = 0", "BUSY_S = 0.5"))


def layers():
    scene.view_layers.new("second")


def stereo():
    scene.render.use_multiview = True


def twos():
    scene.frame_step = 2


def only_passes():
    if hasattr(scene.render, "save_output"):  # since 5.2
        scene.render.save_output = False


def steps():
    """Let shape, colour and visibility change once, between frames 5 and 6."""
    monkey, light = scene.objects["Suzanne"], scene.objects["Light"]
    shader = bpy.data.materials["Material"].node_tree.nodes["Principled BSDF"]
    bpy.ops.mesh.primitive_cone_add(location=(0, -3, 0))
    for owner, name, value in (
        (bpy.context.object, "hide_render", True),
        (monkey, "scale", (2, 2, 2)),
        (monkey.modifiers["rough"], "mid_level", -2),
        (light.data, "energy", 3000),
        (shader.inputs["Base Color"], "default_value", (1, 0, 0, 1)),
    ):
        owner.keyframe_insert(name, frame=5)
        setattr(owner, name, value)
        owner.keyframe_insert(name, frame=6)


def eevee():
    use_quick_eevee(scene)


def blur():
    """Add motion blur with a shutter that closes on the frame."""
    scene.render.use_motion_blur = True
    settings = scene.render if bpy.app.version >= (4, 2) else scene.cycles
    settings.motion_blur_position = "END"


def cuts():
    other = bpy.data.objects.new("other", scene.camera.data)
    other.location, other.rotation_euler = (9, -9, 6), scene.camera.rotation_euler
    scene.collection.objects.link(other)
    for frame, camera in ((1, scene.camera), (6, other)):
        scene.timeline_markers.new("", frame=frame).camera = camera


def chase():
    """Let the simulation zone move the cube towards the active camera."""
    if bpy.app.version < (4, 1):
        return
    tree = bpy.data.node_groups["rising"]
    kinds = ("GeometryNodeInputActiveCamera", "GeometryNodeObjectInfo", "ShaderNodeVectorMath")
    camera, place, step = map(tree.nodes.new, kinds)
    step.operation, step.inputs[1].default_value = "MULTIPLY", (0.02, 0, 0.02)
    tree.links.new(camera.outputs[0], place.inputs[0])
    tree.links.new(place.outputs["Location"], step.inputs[0])
    tree.links.new(step.outputs[0], tree.nodes["Transform Geometry"].inputs["Translation"])


def cycles():
    scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False


def persistent():
    scene.render.use_persistent_data = True


def linked():
    """Link the scene from another file. This part comes last."""
    link_scene(scene, file)


file, *parts = sys.argv[sys.argv.index("--") + 1 :]
bpy.ops.wm.read_homefile(use_factory_startup=True)
scene = bpy.context.scene
for part in ("begin", *parts):
    globals()[part]()
bpy.ops.wm.save_as_mainfile(filepath=file)

"""Runs inside Blender: scenes that work against overrides, and what they shall look like.

Each function builds a scene and yields its overrides; the scene is then saved. After that, it
changes the scene as an artist would instead, and Blender alone renders it.
"""

import json
import sys
from pathlib import Path

import bpy

FOLDER = Path(sys.argv[-2])


def new_scene():
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    scene = bpy.context.scene
    scene.render.engine, scene.frame_end = "CYCLES", 2
    scene.cycles.samples, scene.cycles.use_denoising = 2, False
    scene.cycles.use_adaptive_sampling = False
    scene.render.resolution_x = scene.render.resolution_y = 24
    scene.view_settings.view_transform = "Standard"
    other = copy_of(scene.camera, "Other")
    other.location.z += 1
    return scene


def copy_of(original, name):
    copy = original.copy()
    copy.name, copy.data = name, original.data.copy()
    bpy.context.scene.collection.objects.link(copy)
    return copy


def key(owner, name, *values):
    for frame, value in enumerate(values, 1):
        setattr(owner, name, value)
        owner.keyframe_insert(name, frame=frame)


def handle(event, statement):
    text = bpy.data.texts.new(f"{event}.py")
    text.write(f"import bpy\ndef f(scene, graph): {statement}\nbpy.app.handlers.{event}.append(f)")
    text.use_module = True


def animated(scene):
    cube, light, lens = scene.objects["Cube"], bpy.data.lights[0], scene.camera.data
    key(cube, "location", (0, 0, 0), (1, 0, -1))
    copy_of(cube, "Twin").delta_location.y = 2  # with the same action
    key(light, "energy", 100, 200)
    light.animation_data.nla_tracks.new().strips.new("strip", 1, light.animation_data.action)
    light.animation_data.action = None
    lens.driver_add("lens").driver.expression = "40 + frame"
    colour = scene.world.node_tree.nodes["Background"].inputs[0]
    key(colour, "default_value", (1, 0, 0, 1), (0, 1, 0, 1))
    key(scene.cycles, "samples", 3, 4)
    scene.view_layers[0].samples = 5
    cube["size"] = 1.0
    cube.keyframe_insert('["size"]')
    driver = cube.driver_add("scale", 0).driver
    driver.type, target = "SUM", driver.variables.new().targets[0]
    target.id, target.data_path = cube, '["size"]'
    yield [
        *('objects["Cube"].location.z=1', 'lights["Light"].energy=3000', "camera.data.lens=30"),
        'world.node_tree.nodes["Background"].inputs[0].default_value=(0,0,.5,1)',
        *("samples=1", 'objects["Cube"]["size"]=2', "scene.gravity=(0,0,80)"),
    ]
    for one in (cube, light, lens, scene, scene.world.node_tree):
        one.animation_data_clear()
    key(cube, "location", (0, 0, 1), (1, 0, 1))
    light.energy, lens.lens, colour.default_value, cube.scale.x = 3000, 30, (0, 0, 0.5, 1), 2
    scene.view_layers[0].samples = 1


def scripted(scene):
    scene.timeline_markers.new("cut", frame=2).camera = scene.camera
    handle("frame_change_pre", "scene.camera = scene.objects['Camera']")
    handle("frame_change_post", "bpy.data.lights[0].energy = 10; scene.cycles.samples = 7")
    handle("render_init", "scene.render.resolution_x = 8")
    handle("render_post", "scene.view_settings.exposure -= 1")
    yield [
        *('scene.camera=objects["Other"]', 'lights["Light"].energy=3000', "size=20x16"),
        *("view_settings.exposure=1", "cycles.samples=1"),
    ]
    scene.timeline_markers.clear()
    scene.camera, bpy.data.lights[0].energy = scene.objects["Other"], 3000
    scene.render.resolution_x, scene.render.resolution_y = 20, 16
    scene.view_settings.exposure = scene.cycles.samples = 1


def cut(scene):
    for frame, name in enumerate(("Camera", "Other"), 1):
        scene.timeline_markers.new(name, frame=frame).camera = scene.objects[name]
    scene.view_layers[0].samples = 8
    yield ["camera.data.lens=20", "samples=50%"]
    scene.view_layers[0].samples = 4
    for one in bpy.data.cameras:
        one.lens = 20


def edit(scene):
    """A strip shows a scene whose compositor shows a third one."""
    shot, composed = scene.copy(), scene.copy()
    if bpy.app.version < (5, 0):
        composed.use_nodes = True
        composed.node_tree.nodes["Render Layers"].scene = shot
    else:
        tree = composed.compositing_node_group = bpy.data.node_groups.new("", "CompositorNodeTree")
        tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
        layers, result = map(tree.nodes.new, ("CompositorNodeRLayers", "NodeGroupOutput"))
        layers.scene = shot
        tree.links.new(layers.outputs[0], result.inputs[0])
    editor = scene.sequence_editor_create()
    (editor.strips if hasattr(editor, "strips") else editor.sequences).new_scene("", composed, 1, 1)
    yield ["samples=1"]
    shot.cycles.samples = 1


def linked(scene):
    """A world of a library, with keyframes and a packed picture."""
    for name, colour in (("gold", (1, 0.7, 0, 1)), ("green", (0, 1, 0, 1))):
        image = bpy.data.images.new(name, 4, 4)
        image.pixels, image.filepath_raw = colour * 16, str(FOLDER / f"{name}.png")
        image.save()
    image.pack()
    image.name, world = "sky", scene.world.copy()
    world.name, tree = "Night", world.node_tree
    world.cycles.sampling_method = "NONE"  # its map takes seconds
    texture = tree.nodes.new("ShaderNodeTexEnvironment")
    texture.image = image
    tree.links.new(texture.outputs[0], tree.nodes["Background"].inputs[0])
    key(tree.nodes["Background"].inputs[1], "default_value", 0.1, 0.2)
    library = FOLDER / "libraries" / "worlds.blend"
    library.parent.mkdir()
    bpy.data.libraries.write(str(library), {world})
    world.name = image.name = "local"
    with bpy.data.libraries.load(str(library), link=True) as (_, loaded):
        loaded.worlds = ["Night"]
    bpy.data.scenes.new("Keeps it").world = loaded.worlds[0]
    yield [
        *('scene.world=worlds["Night"]', 'images["sky"].filepath=//gold.png'),
        'world.node_tree.nodes["Background"].inputs[1].default_value=1',
    ]
    scene.world, texture.image = world, bpy.data.images.load(str(FOLDER / "gold.png"))
    tree.animation_data_clear()
    tree.nodes["Background"].inputs[1].default_value = 1


def noded(scene):
    """The overrides are written as before Blender 5.2."""
    tree = bpy.data.node_groups.new("Moved", "GeometryNodeTree")
    if hasattr(tree, "interface"):
        tree.interface.new_socket("Geometry", in_out="OUTPUT", socket_type="NodeSocketGeometry")
    else:
        tree.outputs.new("NodeSocketGeometry", "Geometry")
    start, end = (tree.nodes.new(f"NodeGroup{side}") for side in ("Input", "Output"))
    cube, move = (tree.nodes.new(f"GeometryNode{name}") for name in ("MeshCube", "Transform"))
    tree.links.new(cube.outputs[0], move.inputs[0])
    tree.links.new(move.outputs[0], end.inputs[0])
    inputs = [move.inputs["Translation"], cube.inputs["Vertices X"], move.inputs["Scale"]]
    for socket in inputs:
        if hasattr(tree, "interface"):
            kind = f"NodeSocket{socket.type.title()}"
            tree.interface.new_socket(socket.name, socket_type=kind)
        else:
            tree.inputs.new(socket.bl_idname, socket.name)
        tree.links.new(start.outputs[socket.name], socket)
    modifier = scene.objects["Cube"].modifiers.new("Nodes", "NODES")
    modifier.node_group = tree
    place, corners, scale = (one.identifier for one in start.outputs[:3])
    path = 'objects["Cube"].modifiers["Nodes"]'
    yield [f'{path}["{place}"][2]=1', f'{path}["{corners}"]=3', f'{path}["{scale}"]=(3,2,1)']
    for name, value in ((place, (0.0, 0.0, 1.0)), (corners, 3), (scale, (3.0, 2.0, 1.0))):
        if hasattr(modifier, "properties"):
            getattr(modifier.properties.inputs, name).value = value
        elif name == corners:
            modifier[name] = value
        else:
            modifier[name][:] = value
    modifier.id_data.update_tag()


def stubborn(scene):
    handle("frame_change_post", "bpy.data.lights[0].evaluated_get(graph).energy = 10")
    scene.view_layers[0].material_override = bpy.data.materials.new("Clay")
    scene.objects["Cube"].modifiers.new("Cloth", "CLOTH").point_cache.frame_end = 2
    bpy.ops.ptcache.bake_all()
    yield []


def make(build):
    scene, name = new_scene(), build.__name__
    for overrides in build(scene):
        (FOLDER / f"{name}.json").write_text(json.dumps(overrides))
        bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / f"{name}.blend"), copy=True)
    scene.render.filepath = str(FOLDER / name / "####")
    if overrides:
        bpy.ops.render.render(animation=True)


for wanted in filter(None, sys.argv[-1].split(",")):
    make(globals()[wanted])

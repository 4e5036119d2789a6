"""Build, render and key small scenes. This module and those that import it run in Blender."""

import hashlib
import importlib
import runpy
import shutil
from pathlib import Path

import bpy

from tests.support.projects.in_blender import add_compositor, set_quick_rendering, use_quick_eevee

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()


def of_farm(module):
    return importlib.import_module(f"flamenco_p2p_loaded.in_blender.{module}")


make_keys = of_farm("keys.key_pass").make_keys
NoKeys = importlib.import_module("flamenco_p2p_loaded.common.protocol.keys").NoKeys


def new_scene(folder, engine="CYCLES"):
    """Return a saved scene in which a camera looks down at the lit cube `cube`."""
    bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
    scene = bpy.context.scene
    set_quick_rendering(scene, 24)
    scene.world = bpy.data.worlds.new("world")
    scene.view_settings.view_transform = "Standard"
    scene.frame_end = 8
    if engine == "BLENDER_EEVEE":
        use_quick_eevee(scene)
    scene.camera = add("camera", bpy.data.cameras.new("camera"), location=(0, 0, 8))
    add("sun", bpy.data.lights.new("sun", "SUN"), rotation_euler=(0.5, 0.3, 0))
    add_cube("cube", rotation=(0.4, 0.5, 0))
    folder.mkdir(parents=True, exist_ok=True)
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "shot.blend"))
    return scene


def assign(owner, **values):
    for name, value in values.items():
        setattr(owner, name, value)
    return owner


def add(name, data=None, **values):
    obj = assign(bpy.data.objects.new(name, data), **values)
    bpy.context.scene.collection.objects.link(obj)
    return obj


def add_cube(name, **place):
    bpy.ops.mesh.primitive_cube_add(**place)
    return assign(bpy.context.object, name=name)


def cube():
    return bpy.data.objects["cube"]


def collect(obj):
    """Move an object into a new collection, which is not in the scene."""
    collection = bpy.data.collections.new(obj.name)
    obj.users_collection[0].objects.unlink(obj)
    collection.objects.link(obj)
    return collection


def animate(owner, name, values):
    for frame, value in values.items():
        setattr(owner, name, value)
        owner.keyframe_insert(name, frame=frame)


def drive(owner, name, expression, source=None, path=""):
    """Add a driver, whose variable `var` reads a path of the source."""
    driver = assign(owner.driver_add(name).driver, expression=expression)
    if source:
        kind = type(source).__name__.upper()
        assign(driver.variables.new().targets[0], id_type=kind, id=source, data_path=path)
    return driver


def shade(obj, kind, output=0, socket="Surface", **values):
    """Give an object a material that shows the output of one node, and return that node."""
    material = assign(bpy.data.materials.new(kind), use_nodes=True)
    obj.data.materials.append(material)
    tree = material.node_tree
    tree.links.clear()
    node = assign(tree.nodes.new(f"ShaderNode{kind}"), **values)
    tree.links.new(node.outputs[output], tree.nodes["Material Output"].inputs[socket])
    return node


def compose(scene, kind, output=0, /, **values):
    """Let the compositor show the output of one node, and return that node."""
    tree, picture = add_compositor(scene)
    node = assign(tree.nodes.new(kind if "Node" in kind else f"CompositorNode{kind}"), **values)
    tree.links.new(node.outputs[output], picture.links[0].to_socket)
    return node


def insert_after(output, kind):
    """Lead an output through a new node, from its first input to its first output."""
    tree, target = output.id_data, output.links[0].to_socket
    node = tree.nodes.new(kind)
    tree.links.new(output, node.inputs[0])
    tree.links.new(node.outputs[0], target)
    return node


def compose_bone(scene, output):
    """Let the compositor show the place of a bone as a colour, and return its armature."""
    bpy.ops.object.armature_add()
    rig = assign(bpy.context.object, hide_render=True)
    node = compose(scene, "GeometryNodeBoneInfo", output)
    node.inputs["Armature"].default_value, node.inputs["Bone Name"].default_value = rig, "Bone"
    insert_after(node.outputs[output], "FunctionNodeSeparateTransform")
    return rig


def compose_text_file(scene):
    """Let the compositor show the number in a file as a grey, and return the input for the path."""
    node = compose(scene, "GeometryNodeImportText")
    insert_after(node.outputs[0], "FunctionNodeStringToValue")
    return node.inputs["Path"]


def add_geometry_nodes(obj, *kinds):
    """Give an object a modifier with a row of nodes, and return these."""
    tree = bpy.data.node_groups.new("nodes", "GeometryNodeTree")
    for side in ("INPUT", "OUTPUT"):
        tree.interface.new_socket("Geometry", in_out=side, socket_type="NodeSocketGeometry")
    names = ("NodeGroupInput", *(f"GeometryNode{kind}" for kind in kinds), "NodeGroupOutput")
    nodes = [tree.nodes.new(name) for name in names]
    if kinds[0] == "SimulationInput":
        nodes[1].pair_with_output(nodes[-2])
    source = None
    for node in nodes:
        if target := next((one for one in node.inputs if one.type == "GEOMETRY"), None):
            tree.links.new(source, target)
        source = next((one for one in node.outputs if one.type == "GEOMETRY"), None)
    obj.modifiers.new("nodes", "NODES").node_group = tree
    return nodes[1:-1]


def add_particles(obj, **settings):
    system = obj.modifiers.new("particles", "PARTICLE_SYSTEM").particle_system
    assign(system.settings, **settings)
    return system


def add_hair(obj):
    return add_particles(obj, type="HAIR", count=40, hair_length=1, radius_scale=0.2)


def add_drawing():
    name = "grease_pencil_add" if bpy.app.version >= (4, 3) else "gpencil_add"
    getattr(bpy.ops.object, name)(type="MONKEY", location=(0, 0, 3), rotation=(-1.57, 0, 0))
    return bpy.context.object


def save_image(name, grey):
    """Save a picture beside the .blend, and return its relative path."""
    image = assign(bpy.data.images.new(name, 24, 24), generated_color=(grey, grey, grey, 1))
    assign(image, filepath_raw=bpy.path.abspath(f"//{name}"), file_format="PNG").save()
    bpy.data.images.remove(image)
    for loaded in bpy.data.images:
        loaded.reload()
    return f"//{name}"


def key(frame):
    return make_keys(bpy.context.scene, [frame])[frame].key


def dumped_key(frame):
    """Return a key with the lines of its inputs, but for the last one, which has their order."""
    with of_farm("keys.dump").dumping(lines := []):
        found = key(frame)
    return found, [str(line) for line in lines[:-1]]


def pixels(frame):
    """Render a frame as a part of the animation; return a digest of the pixels in its files."""
    scene = bpy.context.scene
    folder = Path(bpy.path.abspath("//pictures"))
    shutil.rmtree(folder, ignore_errors=True)
    calls = of_farm("rendering.render_calls")
    with of_farm("temporary_changes").changed(scene.render, filepath=f"{folder}/"):
        calls.call_animation(scene, frame, frame)
    # Metadata comes before the pixels of a PNG.
    parts = (path.read_bytes().partition(b"IDAT")[2] for path in sorted(folder.glob("*.png")))
    return hashlib.sha256(b"".join(parts)).hexdigest()


def needs(*version, before=(99,), engine="CYCLES", draws=False):
    """Mark a case with its Blenders, its engine, and whether it needs OpenGL."""

    def mark(case):
        case.fits = version <= bpy.app.version < before
        return assign(case, engine=engine, draws=draws or engine != "CYCLES")

    return mark

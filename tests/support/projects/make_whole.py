"""Creates projects whose pictures depend on more than the paths in their .blend. Runs in Blender:

    blender -b --factory-startup --python make_whole.py -- FOLDER

FOLDER/whole/NAME/….blend   each project has its own folder; several are files of Blender 5 only
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import set_quick_rendering, strips

PIXELS = 24
SLATE = """import bpy, json
from pathlib import Path
def fill(scene, *_):
    file = Path(bpy.data.filepath)
    facts = json.loads((file.parent / "data" / "shot.json").read_text())
    names = facts[file.parents[1].name + file.parent.name + file.stem]
    scene.objects["ball"].location.x = names
bpy.app.handlers.frame_change_pre.append(fill)
"""
WALL = """#usda 1.0
( defaultPrim = "wall"
  upAxis = "Z"
  metersPerUnit = 1 )
def Xform "wall"
{{
  def Mesh "grows"
  {{
    int[] faceVertexCounts = [4]
    int[] faceVertexIndices = [0, 1, 2, 3]
    point3f[] points.timeSamples = {{ 1: {0}, 2: {1} }}
  }}
}}
"""
SHOT = """#usda 1.0
( defaultPrim = "wall"
  startTimeCode = 1
  endTimeCode = 2
  upAxis = "Z"
  metersPerUnit = 1 )
def Xform "wall" ( references = @{}@ )
{{
}}
"""


def new_scene(frames: int = 1) -> Any:
    """Empty the file; return its scene, which sees one plane in orange."""
    bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
    scene = bpy.context.scene
    set_quick_rendering(scene, PIXELS)
    scene.frame_end = frames
    scene.camera = bpy.data.objects.new("eye", bpy.data.cameras.new("eye"))
    scene.camera.location = (0, 0, 6)
    scene.collection.objects.link(scene.camera)
    return scene


def plane(name: str, colour: tuple[float, float, float] = (1, 0.4, 0)) -> Any:
    """Add a plane that shines."""
    bpy.ops.mesh.primitive_plane_add(size=2)
    obj = bpy.context.object
    obj.name = name
    material = bpy.data.materials.new(name)
    material.use_nodes = True
    nodes = material.node_tree.nodes
    nodes.clear()
    light = nodes.new("ShaderNodeEmission")
    light.inputs[0].default_value = (*colour, 1)
    material.node_tree.links.new(light.outputs[0], nodes.new("ShaderNodeOutputMaterial").inputs[0])
    obj.data.materials.append(material)
    return obj


def picture(path: Path, colour: tuple[float, float, float]) -> None:
    """Save a picture with one colour."""
    path.parent.mkdir(parents=True, exist_ok=True)
    image = bpy.data.images.new("colour", PIXELS, PIXELS)
    image.pixels = [*colour, 1] * PIXELS**2
    image.filepath_raw, image.file_format = str(path), "PNG"
    image.save()
    bpy.data.images.remove(image)


def save(path: Path) -> None:
    """Save the open file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    bpy.ops.wm.save_as_mainfile(filepath=str(path), relative_remap=False)


def caches(folder: Path) -> None:
    """Two files whose names differ in case only, each with its own simulation on the disk."""
    for name, angle in (("Flag.blend", 0.5), ("flag.blend", 1.2)):
        new_scene(3).gravity = (400, 0, 0)
        cloth = plane("cloth")
        cloth.rotation_euler.x = angle
        modifier = cloth.modifiers.new("cloth", "CLOTH")
        save(folder / name)
        modifier.point_cache.use_disk_cache, modifier.point_cache.frame_end = True, 3
        bpy.ops.ptcache.bake_all(bake=True)
        if name == "flag.blend":  # so that both are in one job
            with bpy.data.libraries.load(str(folder / "Flag.blend"), link=True) as (_, into):
                into.objects = ["cloth"]
            into.objects[0].use_fake_user = True
        save(folder / name)


def slate(folder: Path) -> None:
    """A script reads a file, and the names of the folders above the .blend."""
    new_scene()
    plane("ball")
    script = bpy.data.texts.new("slate.py")
    script.write(SLATE)
    script.use_module = True
    (folder / "seq010/sh0470/data").mkdir(parents=True)
    (folder / "seq010/sh0470/data/shot.json").write_text('{"seq010sh0470v012": 0.7}')
    save(folder / "seq010/sh0470/v012.blend")


def stereo(folder: Path) -> None:
    """A strip names the pictures of the left eye only."""
    scene = new_scene(2)
    scene.render.use_multiview, scene.render.views_format = True, "STEREO_3D"
    scene.render.image_settings.views_format = "INDIVIDUAL"
    for frame in (1, 2):
        picture(folder / f"eyes/f{frame}_L.png", (frame / 2, 0, 0))
        picture(folder / f"eyes/f{frame}_R.png", (0, frame / 2, 1))
    save(folder / "stereo.blend")
    strip = strips(scene).new_image("eyes", str(folder / "eyes/f1_L.png"), 1, 1)
    strip.elements.append("f2_L.png")
    strip.use_multiview, strip.views_format = True, "INDIVIDUAL"
    save(folder / "stereo.blend")


def built_paths(folder: Path) -> None:
    """Nodes join the path of a mesh from a text and the frame number."""
    new_scene(2)
    for frame in (1, 2):
        points = f"0 0 0\n{frame} 0 0\n{frame} 1 0\n"
        head = "ply\nformat ascii 1.0\nelement vertex 3\n"
        fields = "".join(f"property float {axis}\n" for axis in "xyz")
        faces = "element face 1\nproperty list uchar int vertex_indices\nend_header\n"
        (folder / "cache").mkdir(parents=True, exist_ok=True)
        (folder / f"cache/mesh {frame}.ply").write_text(f"{head}{fields}{faces}{points}3 0 1 2\n")
    save(folder / "nodes.blend")
    obj = plane("read")
    tree = bpy.data.node_groups.new("reads", "GeometryNodeTree")
    tree.interface.new_socket("Mesh", in_out="OUTPUT", socket_type="NodeSocketGeometry")
    new, link = tree.nodes.new, tree.links.new
    join, mesh, colour = (
        new(f"GeometryNode{n}") for n in ("StringJoin", "ImportPLY", "SetMaterial")
    )
    start, end = new("FunctionNodeInputString"), new("FunctionNodeInputString")
    start.string, end.string = str(folder / "cache/mesh "), ".ply"
    number = new("FunctionNodeValueToString")
    link(new("GeometryNodeInputSceneTime").outputs["Frame"], number.inputs["Value"])
    for node in (end, number, start):  # the last one comes first
        link(node.outputs[0], join.inputs["Strings"])
    colour.inputs["Material"].default_value = obj.data.materials[0]
    link(join.outputs[0], mesh.inputs["Path"])
    link(mesh.outputs[0], colour.inputs["Geometry"])
    link(colour.outputs[0], new("NodeGroupOutput").inputs[0])
    obj.modifiers.new("nodes", "NODES").node_group = tree
    save(folder / "nodes.blend")


def usd_layers(folder: Path) -> None:
    """A USD file refers to another one, which is outside of the project, and that to a third."""
    (folder / "shot").mkdir(parents=True)
    (folder / "lib").mkdir()
    new_scene(2)
    save(folder / "shot/layers.blend")
    square = "[(-1, -1, 0), (1, -1, 0), (1, {0}, 0), (-1, {0}, 0)]"
    (folder / "lib/wall.usda").write_text(WALL.format(square.format(0), square.format(1)))
    (folder / "lib/set.usda").write_text(SHOT.format("wall.usda"))
    (folder / "shot/shot.usda").write_text(SHOT.format(folder / "lib/set.usda"))
    bpy.ops.wm.usd_import(filepath=str(folder / "shot/shot.usda"))
    bpy.ops.object.light_add(type="SUN")
    save(folder / "shot/layers.blend")


def linked_scene(folder: Path) -> None:
    """The open scene is linked. The file's own, and another linked one, have the same name."""
    for name, colour in (("a", (0, 1, 0)), ("b", (0, 0, 1))):
        new_scene(frames=2)  # only after a second frame does a job close its animation for a video
        plane("ball", colour)
        save(folder / f"{name}.blend")
    new_scene()
    save(folder / "all.blend")
    for name in ("a", "b"):
        path = str(folder / f"{name}.blend")
        with bpy.data.libraries.load(path, link=True, relative=True) as (_, into):
            into.scenes = ["Scene"]
        bpy.context.window.scene = into.scenes[0]
    save(folder / "all.blend")


def packed_library(folder: Path) -> None:
    """A library is packed into the .blend, but the texture that it uses is not."""
    new_scene()
    textured = plane("ball")
    picture(folder / "lib/skin.png", (0, 1, 0.5))
    save(folder / "lib/ball.blend")
    tree = textured.data.materials[0].node_tree
    texture = tree.nodes.new("ShaderNodeTexImage")
    texture.image = bpy.data.images.load("//skin.png")
    tree.links.new(texture.outputs[0], tree.nodes["Emission"].inputs[0])
    save(folder / "lib/ball.blend")
    scene = new_scene()
    save(folder / "shot.blend")
    path = str(folder / "lib/ball.blend")
    with bpy.data.libraries.load(path, link=True, relative=True) as (_, into):
        into.objects = ["ball"]
    scene.collection.objects.link(into.objects[0])
    bpy.ops.file.pack_libraries()
    save(folder / "shot.blend")


def linked_strip(folder: Path) -> None:
    """Blenders differ in where they look for a strip's picture if its scene is linked."""
    picture(folder / "pictures/a.png", (0, 1, 0))
    picture(folder / "lib/pictures/a.png", (1, 0, 0))
    scene = new_scene()
    scene.name = "Cut"
    save(folder / "lib/cut.blend")
    strip = strips(scene).new_image("a", str(folder / "lib/pictures/a.png"), 1, 1)
    strip.directory = "//pictures/"
    save(folder / "lib/cut.blend")
    scene = new_scene()
    save(folder / "shot.blend")
    path = str(folder / "lib/cut.blend")
    with bpy.data.libraries.load(path, link=True, relative=True) as (_, into):
        into.scenes = ["Cut"]
    strips(scene).new_scene("cut", into.scenes[0], 1, 1).scene_input = "SEQUENCER"
    save(folder / "shot.blend")


def main(folder: Path) -> None:
    """Create all projects that this version can have."""
    parts = [caches, slate, stereo, linked_scene, packed_library, linked_strip]
    if bpy.app.version >= (5, 0):
        parts += [built_paths, usd_layers]
    for part in parts:
        part(folder / part.__name__)


if __name__ == "__main__":
    main(Path(os.path.abspath(sys.argv[-1])) / "whole")  # noqa: PTH100 -- as Blender's own paths

"""Runs inside Blender: save a small scene with simulations that are not baked, and a texture.

Its script looks for a file beside it in several ways.
Arguments after "--": the .blend, then what else to simulate: "fluid".
"""

from __future__ import annotations

import sys
from pathlib import Path

import bpy

FRAMES = 6

path, *more = sys.argv[sys.argv.index("--") + 1 :]
scene = bpy.context.scene
scene.frame_end, scene.render.fps = FRAMES, 12
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x, scene.render.resolution_y = 96, 54
bpy.ops.wm.save_as_mainfile(filepath=path)

image = bpy.data.images.new("green", 4, 4)
image.generated_color = (0, 1, 0, 1)
image.save_render(str(Path(path).parent / "textures" / "green.png"))
cube = bpy.data.objects["Cube"]
tree = cube.active_material.node_tree
texture = tree.nodes.new("ShaderNodeTexImage")
texture.image = bpy.data.images.load("//textures/green.png")
tree.links.new(texture.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
bpy.ops.rigidbody.object_add()
scene.rigidbody_world.point_cache.frame_end = FRAMES

bpy.ops.mesh.primitive_grid_add(location=(0, -3, 1))
cache = bpy.context.object.modifiers.new("cloth", "CLOTH").point_cache
cache.frame_end, cache.use_disk_cache = FRAMES, True

if bpy.app.version >= (4, 0):
    bpy.ops.mesh.primitive_ico_sphere_add(location=(0, 3, -1))
    tree = bpy.data.node_groups.new("rise", "GeometryNodeTree")
    for side in ("INPUT", "OUTPUT"):
        tree.interface.new_socket("Geometry", in_out=side, socket_type="NodeSocketGeometry")
    kinds = (
        "NodeGroupInput", "GeometryNodeSimulationInput", "GeometryNodeSetPosition",
        "GeometryNodeSimulationOutput", "NodeGroupOutput",
    )  # fmt: skip
    nodes = [tree.nodes.new(kind) for kind in kinds]
    nodes[1].pair_with_output(nodes[3])
    nodes[2].inputs["Offset"].default_value = (0, 0, 0.4)
    for at in range(len(nodes) - 1):
        tree.links.new(nodes[at].outputs["Geometry"], nodes[at + 1].inputs["Geometry"])
    bpy.context.object.modifiers.new("rise", "NODES").node_group = tree

if "fluid" in more:
    bpy.ops.mesh.primitive_ico_sphere_add(location=(2, 0, 0), radius=0.6)
    bpy.ops.object.quick_liquid()
    domain = bpy.context.object.modifiers["Fluid"].domain_settings
    domain.resolution_max, domain.cache_frame_end, domain.use_mesh = 12, FRAMES, True

Path(path).with_name("table_1.csv").write_text("1", encoding="utf-8")
scene["table"] = "//table_1.csv"
script = bpy.data.texts.new("reader.py")
script.use_module = True
script.write("""import bpy, os
bpy.data.images.remove(bpy.data.images.load("//textures/green.png"))
def read(scene, *_):
    assert scene["table"].startswith("//")
    paths = [bpy.path.abspath(one) for one in ("//table_%d.csv" % 1, f"//table_{1}.csv")]
    folders = bpy.path.abspath("//"), os.path.dirname(bpy.data.filepath)
    paths += [os.path.join(one, "table_1.csv") for one in folders]
    paths.append(bpy.path.abspath(scene["table"]))
    print("Found", sum(map(os.path.isfile, paths)), "of 5 files", flush=True)
read.forgets_frames = True
bpy.app.handlers.frame_change_pre.append(bpy.app.handlers.persistent(read))
""")

bpy.ops.wm.save_mainfile()

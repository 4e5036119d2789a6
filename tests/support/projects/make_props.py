"""Save `props.blend` with ten objects and no camera, and bake each of them into `alone`."""

import sys
from pathlib import Path

import bpy

folder = Path(sys.argv[-1])
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 2, False
for name in ("Cube", "Camera"):
    bpy.data.objects.remove(bpy.data.objects[name])
wood = bpy.data.images.new("wood", 16, 16)
wood.generated_type, wood.filepath_raw = "COLOR_GRID", str(folder / "wood.png")
wood.save()
material = bpy.data.materials["Material"]
tree = material.node_tree
texture = tree.nodes.new("ShaderNodeTexImage")
texture.image = bpy.data.images.load(wood.filepath_raw)
tree.links.new(texture.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
props = []
for number in range(10):
    bpy.ops.mesh.primitive_cube_add(size=0.8, location=(number - 3, 0, 0))
    props.append(obj := bpy.context.object)
    obj.name, obj["bake_size"] = f"Prop.{number:03}", 16
    obj.data.materials.append(material)
    obj.select_set(False)
props[1].parent = props[0]
scene.collection.children.link(excluded := bpy.data.collections.new("Excluded"))
excluded.objects.link(bpy.data.objects.new("High", props[0].data))
bpy.context.view_layer.layer_collection.children["Excluded"].exclude = True
for obj in props[:2]:
    obj.select_set(True)
bpy.data.texts.new("note").write(
    "import bpy, sys\n"
    "assert bpy.context.scene.frame_current != 4, 'not\\nthis one'\n"
    "open(sys.argv[-1] + '.txt', 'w').write(str(bpy.context.scene.frame_current))\n"
    "open('all.txt', 'w')\n"
)
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "props.blend"))

(folder / "alone").mkdir()
bpy.ops.object.select_all(action="DESELECT")
target = tree.nodes.active = tree.nodes.new("ShaderNodeTexImage")
for obj in props:
    bpy.context.view_layer.objects.active = obj
    obj.select_set(True)
    target.image = bpy.data.images.new(obj.name, 16, 16)
    bpy.ops.object.bake(type="COMBINED")
    target.image.filepath_raw = str(folder / "alone" / f"{obj.name}.png")
    target.image.save()
    obj.select_set(False)

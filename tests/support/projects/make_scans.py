"""Runs inside Blender: save objects whose modifiers each name another file in an input."""

import sys
from pathlib import Path

import bpy

folder = Path(sys.argv[-1])
bpy.ops.wm.read_homefile(use_empty=True)
tree = bpy.data.node_groups.new("scan", "GeometryNodeTree")
tree.interface.new_socket("Geometry", in_out="OUTPUT", socket_type="NodeSocketGeometry")
path = tree.interface.new_socket("Path", in_out="INPUT", socket_type="NodeSocketString")
load = tree.nodes.new("GeometryNodeImportOBJ")
tree.links.new(tree.nodes.new("NodeGroupInput").outputs[0], load.inputs[0])
tree.links.new(load.outputs[0], tree.nodes.new("NodeGroupOutput").inputs[0])
for number in range(8):
    bpy.ops.mesh.primitive_plane_add()
    modifier = bpy.context.object.modifiers.new("scan", "NODES")
    modifier.node_group = tree
    if bpy.app.version >= (5, 2):
        getattr(modifier.properties.inputs, path.identifier).value = f"//scans{number}/a.obj"
    else:
        modifier[path.identifier] = f"//scans{number}/a.obj"
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "scans.blend"))

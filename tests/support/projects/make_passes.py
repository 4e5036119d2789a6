"""Creates a scene with many kinds of File Output nodes. Runs in Blender:

    blender -b --factory-startup --python make_passes.py -- FOLDER

FOLDER/passes.blend   the file; another scene and a node group also have such nodes
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_camera, add_compositor, add_file_output, set_quick_rendering


def group(tree: Any, source: Any) -> None:
    """Add a node group that contains a File Output node."""
    inner = bpy.data.node_groups.new("grade", "CompositorNodeTree")
    if hasattr(inner, "interface"):
        inner.interface.new_socket("Image", in_out="INPUT", socket_type="NodeSocketColor")
    else:
        inner.inputs.new("NodeSocketColor", "Image")
    add_file_output(inner, inner.nodes.new("NodeGroupInput").outputs[0], "C:\\job\\graded\\", "g")
    node = tree.nodes.new("CompositorNodeGroup")
    node.node_tree = inner
    tree.links.new(source, node.inputs[0])


def main(folder: Path) -> None:
    """Create the file."""
    bpy.ops.wm.read_factory_settings(use_empty=True)
    scene = bpy.context.scene
    set_quick_rendering(scene, 16)
    scene.camera = add_camera(scene)
    add_file_output(*add_compositor(bpy.data.scenes.new("Another")), "//passes/", "depth_")
    tree, picture = add_compositor(scene)
    add_file_output(tree, picture, "//passes/", "depth_")
    add_file_output(tree, picture, "//passes/", "mist_##_a")
    add_file_output(tree, picture, "/elsewhere/passes/", "depth_")
    add_file_output(tree, picture, "//", "same")
    add_file_output(tree, picture, "//layers/", "all", "shot_")
    group(tree, picture)
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "passes.blend"))


if __name__ == "__main__":
    main(Path(os.path.abspath(sys.argv[-1])))  # noqa: PTH100 -- as Blender's own paths

"""Blender on Windows saves passes and videos whose names only other systems can hold."""

import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.common.formats.windows_names import without_stand_ins
from flamenco_p2p.in_blender import loader
from tests.support.embedded import EMBEDDED_PYTHON

pytestmark = pytest.mark.on_windows

RENDER = """
import os, runpy, sys, bpy
loader, outputs = sys.argv[1:]
sys.stderr = sys.stdout  # under Wine, a pipe for errors stays open after the end
scene = bpy.context.scene
scene.render.resolution_x = scene.render.resolution_y = 8
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.filepath, scene.frame_end = outputs + "/#", 1
scene.render.compositor_device = "CPU"  # Wine has no graphics card
tree = scene.compositing_node_group = bpy.data.node_groups.new("", "CompositorNodeTree")
tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
node = tree.nodes.new("CompositorNodeOutputFile")
node.format.media_type, node.format.file_format = "IMAGE", "PNG"
node.directory, node.file_name = "//why?/", "a|b_"
node.file_output_items.new("RGBA", "c:d")
image = tree.nodes.new("CompositorNodeRLayers").outputs[0]
for target in (node, tree.nodes.new("NodeGroupOutput")):
    tree.links.new(image, target.inputs[0])
runpy.run_path(loader)["load"]().follow_outputs(outputs)
bpy.ops.render.render(animation=True)
assert (node.directory, node.file_name) == ("//why?/", "a|b_")

scene.render.image_settings.media_type, scene.render.filepath = "VIDEO", "//cut?.mp4"
scene.render.ffmpeg.format = "MPEG4"
from flamenco_p2p_loaded.common.protocol.videos import VideoRequest
from flamenco_p2p_loaded.in_blender.video.video_rendering import video_path
request = VideoRequest(
    scene="", frames=[""], runs=[], named_for=(1, 1), per_second=24, video="scene", folder=outputs
)
open(video_path(scene, scene.render, request, ""), "wb").close()
os._exit(0)
"""


def test_passes_and_videos_keep_their_names(tmp_path: Path) -> None:
    command = [EMBEDDED_PYTHON, "-c", RENDER, loader.__file__, tmp_path]
    done = subprocess.run(
        command, input=b"", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False
    )
    assert not done.returncode, done.stdout
    saved = {path.relative_to(tmp_path).as_posix() for path in tmp_path.rglob("*.*")}
    assert set(map(without_stand_ins, saved)) == {"1.png", "why?/a|b_c_d0001.png", "cut?.mp4"}

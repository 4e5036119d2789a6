"""The digest of how a rendered picture is finished: compositor, colours, burnt-in text, format."""

from __future__ import annotations

from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from ..scene import compositor
from ..scene.saved_files import node_files, node_path
from ..scene.sequencer import top_strips
from .digests import Digests
from .left_out import FINISH
from .plans import listed_properties
from .reading import Reading

# A compositor only counts if it runs.
_OF_COMPOSITOR = ("compositor_effects", "compositing_node_group", "node_tree", "use_nodes")
# These only say how exactly a frame's own file stores the finished picture.
_OF_STORAGE = ("color_mode", "color_depth", "compression")
# These texts show settings, or what `_add_burnt_in_text` adds, and the next ones follow the frame.
# Any other, such as the date, may differ in each render.
_STEADY_STAMPS = ("camera", "filename", "frame_range", "labels", "lens", "marker", "note", "scene")
_NUMBERED_STAMPS = ("frame", "sequencer_strip", "time")
_OF_LOCAL_SPACE = ("inherit_scale", "use_connect", "use_inherit_rotation", "use_local_location")


def finished_digest(digests: Digests) -> bytes:
    """Return the digest for the frame that is evaluated now."""
    reading = Reading(digests.walk)
    original = digests.walk.graph.scene
    scene = digests.walk.graph.scene_eval
    reading.add(digests.walk.survey.colours)
    image = scene.render.image_settings
    # Other formats ignore this colour space, but Blender changes it with each choice of a format.
    unused = () if image.has_linear_colorspace else ("linear_colorspace_settings",)
    reading.add_struct(image, without=(*_OF_STORAGE, *unused))
    for owner in (scene, scene.render):
        for name in listed_properties(owner, [FINISH]):
            if name not in (*_OF_COMPOSITOR, "image_settings"):
                reading.add_value(getattr(owner, name), name)
    if compositor.trees(original):
        reading.add_value(getattr(scene, "compositor_effects", None) or compositor.trees(scene))
        reading.add_pointer(scene.camera)
        _add_order_of_files(reading, original)
        if any(node.bl_idname == "GeometryNodeBoneInfo" for node in compositor.nodes(original)):
            _add_poses(reading)
    # With strips that are all muted, old Blenders save an empty picture.
    reading.add(any(strip.type != "SOUND" for strip in top_strips(original)))
    if scene.render.use_stamp:
        _add_burnt_in_text(reading, original, scene.render)
    return digests.of_reading(reading)


def storage_of(scene: Any) -> list[object]:
    """Return what `finished_digest` leaves out of a scene's format."""
    return [getattr(scene.render.image_settings, name) for name in _OF_STORAGE]


def _add_order_of_files(reading: Reading, scene: Any) -> None:
    """Add which node saves which pass. Paths do not count, but kept passes follow their order."""
    savers = (node for node in compositor.nodes(scene) if node.type == "OUTPUT_FILE")
    files = [
        (file.stem, node.name) for node in savers for file in node_files(node, node_path(node))
    ]
    reading.add([name for _, name in sorted(files)])


def _add_poses(reading: Reading) -> None:
    """Add the bones of all armatures, as other nodes may choose the armature and the bone."""
    rigs = (obj for obj in reading.walk.survey.objects if obj.type == "ARMATURE")
    for rig in sorted(rigs, key=lambda one: one.name_full):
        evaluated = rig.evaluated_get(reading.walk.graph)
        if evaluated.is_evaluated and evaluated.pose:
            bones = evaluated.data.bones
            reading.add(rig.name, [(bone.name, bone.parent and bone.parent.name) for bone in bones])
            reading.add_columns(bones, "matrix_local", "length", *_OF_LOCAL_SPACE)
            reading.add_columns(evaluated.pose.bones, "name", "matrix", "matrix_basis")


def _add_burnt_in_text(reading: Reading, scene: Any, render: Any) -> None:
    markers = [marker for marker in scene.timeline_markers if marker.frame <= scene.frame_current]
    texts = {
        "camera": scene.camera and scene.camera.name,
        "filename": bpy.data.filepath,
        "frame": len(str(scene.frame_end)),  # the number is padded to this length
        "frame_range": (scene.frame_start, scene.frame_end),
        "marker": markers and max(markers, key=lambda marker: marker.frame).name,
        "scene": scene.name,
        "sequencer_strip": [
            (strip.name, strip.channel, strip.mute, strip.frame_final_start, strip.frame_final_end)
            for strip in top_strips(scene)
            if strip.type != "SOUND"
        ],
    }
    for name in dir(render):
        if name.startswith("use_stamp_") and getattr(render, name):
            stamp = name.removeprefix("use_stamp_")
            reading.add(texts.get(stamp))
            if stamp in _NUMBERED_STAMPS:
                reading.add_frame_number("the burnt-in metadata")
            # No scene with keys has such an earlier one's look, but it may have its raw passes.
            elif stamp not in _STEADY_STAMPS and not reading.walk.survey.is_earlier:
                raise NoKeys(f"the burnt-in {stamp.replace('_', ' ')}")

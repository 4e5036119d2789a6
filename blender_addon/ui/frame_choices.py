"""The menu beside the field for frames, which fills it from the scene, markers or keyframes."""

import bpy
from bpy.props import EnumProperty

from flamenco_p2p.in_blender.scene.animation import played_curves

from ..core.frames import frames_text
from ..core.growing_image import IMAGE_JOB_TYPE
from .job_settings import FRAMES, current_job_type

SOURCES = (
    ("SCENE", "Scene Range", "The scene's frame range and frame step", "SCENE_DATA"),
    ("ALL", "Every Frame", "The scene's range without its frame step", "TRACKING_FORWARDS"),
    (
        "STEP",
        "Every Few Frames",
        "The scene's range with its present frame step",
        "TRACKING_FORWARDS",
    ),
    ("PREVIEW", "Preview Range", "The timeline's preview range", "PREVIEW_RANGE"),
    ("CURRENT", "Current Frame", "The current frame of the timeline", "RESTRICT_RENDER_OFF"),
    ("MARKERS", "Markers", "The frames of all markers, or of the selected ones", "MARKER_HLT"),
    ("KEYS", "Selected Keyframes", "The selected keyframes of selected objects", "KEYFRAME_HLT"),
)


def frames_from(context, source):
    scene = context.scene
    if source == "ALL":
        return range(scene.frame_start, scene.frame_end + 1)
    if source in ("SCENE", "STEP"):
        return range(scene.frame_start, scene.frame_end + 1, scene.frame_step)
    if source == "PREVIEW":
        return range(scene.frame_preview_start, scene.frame_preview_end + 1)
    if source == "MARKERS":
        markers = scene.timeline_markers
        return {item.frame for item in markers if item.select} or {item.frame for item in markers}
    if source == "KEYS":
        return set(_selected_keys(context.selected_objects))
    return [scene.frame_current]


def _selected_keys(objects):
    for item in objects:
        if item.type in ("GPENCIL", "GREASEPENCIL"):
            drawings = (frame for layer in item.data.layers for frame in layer.frames)
            yield from (one.frame_number for one in drawings if one.select)
        for animated in (item, item.data, getattr(item.data, "shape_keys", None)):
            data = getattr(animated, "animation_data", None)
            if data is None or data.action is None:
                continue
            for curve in played_curves(data):
                yield from (
                    round(key.co.x) for key in curve.keyframe_points if key.select_control_point
                )


class FLAMENCO_P2P_OT_choose_frames(bpy.types.Operator):
    """Render these frames"""

    bl_idname = "flamenco_p2p.choose_frames"
    bl_label = "Choose Frames"
    bl_options = {"REGISTER", "UNDO"}

    source: EnumProperty(items=[item[:3] for item in SOURCES])

    @classmethod
    def description(cls, _context, properties):
        return next(item[2] for item in SOURCES if item[0] == properties.source)

    def execute(self, context):
        job_type = current_job_type(context.scene)
        text = frames_text(frames_from(context, self.source))
        if not text:
            self.report({"WARNING"}, "There are no such frames")
            return {"CANCELLED"}
        # An empty field means the scene's range, except for an image, where it means the current
        # frame.
        follows = job_type.setting(FRAMES).linkable and job_type.name != IMAGE_JOB_TYPE
        context.scene.flamenco_p2p.frames = "" if self.source == "SCENE" and follows else text
        return {"FINISHED"}


class FLAMENCO_P2P_MT_frames(bpy.types.Menu):
    """Choose frames from the scene"""

    bl_idname = "FLAMENCO_P2P_MT_frames"
    bl_label = "Frames"

    def draw(self, context):
        scene = context.scene
        is_available = {
            "ALL": scene.frame_step > 1,
            # The entry "Scene Range" already applies the frame step, so only scripts use "STEP".
            "STEP": False,
            "PREVIEW": scene.use_preview_range,
            "MARKERS": bool(scene.timeline_markers),
        }
        for source, label, _, icon in SOURCES:
            if is_available.get(source, True):
                shown = self.layout.operator("flamenco_p2p.choose_frames", text=label, icon=icon)
                shown.source = source

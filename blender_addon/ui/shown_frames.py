"""Shows rendered frames in an Image Editor."""

import tempfile
from contextlib import suppress
from functools import partial
from pathlib import Path

import bpy
from bpy.props import IntProperty, StringProperty

from ..core.answers import ComparedFrame
from ..core.errors import FarmError
from ..core.open_folder import newest_frame
from ..core.remote_node import RESULTS_FOLDER
from ..core.set_rows import pictured
from ..core.watch import with_folder
from .job_settings import OUTPUT_PATH, VIDEO_FOLDER
from .session import session
from .widgets import show_message

# This custom property marks the images that the add-on's buttons have loaded.
SHOWN_FRAME = "flamenco_p2p_shown"
# Test frames are loaded as UDIM tiles from this number on, as Blender shows tiles side by side.
FIRST_TILE = 1001
DRAWN_S = 0.2  # A new window needs this long to get its size.


class FLAMENCO_P2P_OT_show_test_frame(bpy.types.Operator):
    """Open the test frames side by side in an Image Editor"""

    bl_idname = "flamenco_p2p.show_test_frame"
    bl_label = "Show Test Frames"
    bl_options = {"INTERNAL"}

    job: StringProperty(options={"HIDDEN", "SKIP_SAVE"})
    # If no job is given, only one frame of this task is shown.
    task_id: StringProperty(options={"HIDDEN"})
    frame: IntProperty(options={"HIDDEN"})
    samples: IntProperty(options={"HIDDEN"})

    def execute(self, _context):
        current, temporary = session(), bpy.app.tempdir
        job = current.watch.view.job(self.job)
        compared = (
            job.deadline.compared
            if job
            else [ComparedFrame(self.samples, self.frame, self.task_id)]
        )
        current.watch.hold_offers()

        def load():
            frames = compared or current.client.test_frames(pictured(job.members or [job]).id)
            folder = Path(tempfile.mkdtemp(dir=temporary))
            paths = [folder / f"Test Frames.{FIRST_TILE + at}.png" for at in range(len(frames))]
            for path, one in zip(paths, frames, strict=True):
                path.write_bytes(current.client.full_frame(one.task_id, one.frame))
            names = [f"{one.samples} samples" if compared else str(one.frame) for one in frames]
            return str(paths[0]) if paths else "", names

        current.run_in_background("loads test frames", load, lambda found: _show_image(*found))
        return {"FINISHED"}


class FLAMENCO_P2P_OT_show_frame(bpy.types.Operator):
    """Open the newest rendered frame in an Image Editor"""

    bl_idname = "flamenco_p2p.show_frame"
    bl_label = "Show Newest Frame"

    job: StringProperty(options={"HIDDEN"})
    folder: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        """Find the frame in the output folder, or else load the farm's picture of it."""
        current, pictures = session(), Path(bpy.app.tempdir)

        def find(job, folder):
            listed = current.watch.view.job(job)
            if listed and listed.members:  # Each job of a set may have its own folder.
                listed = with_folder(current.client, pictured(listed.members))
                job, folder = listed.id, listed.folder
            known = listed.settings if listed else {}
            pattern = str(known.get(OUTPUT_PATH, ""))
            if folder and not known.get(VIDEO_FOLDER):
                results = []
                # The list of results names local files only if a node delivers them, not the
                # add-on.
                if known and not listed.metadata.get(RESULTS_FOLDER):
                    with suppress(FarmError):
                        results = [*current.client.outputs(job)]
                # Without the list of results, the job's test frames cannot be told from frames that
                # the last version has left in the folder.
                is_unsure = not results and listed is not None and listed.awaits_approval
                if not is_unsure and (newest := newest_frame(folder, pattern, results)):
                    return newest
            path = pictures / f"newest-{job}.jpg"
            path.write_bytes(current.client.newest_picture(job))
            return str(path) if path.stat().st_size else ""

        current.run_in_background(
            "looks for a frame", partial(find, self.job, self.folder), _show_image
        )
        return {"FINISHED"}


def _show_image(path, tiles=()):
    """Open an image file in an Image Editor.

    If `path` is the first of several tiles, `tiles` has a label for each tile.
    """
    if not path:
        show_message("No frame is finished yet")
        return
    if (area := _find_image_editor() or _open_image_editor()) is None:
        show_message("Open an Image Editor to see the frame", "WARNING")
        return
    editor = area.spaces.active
    before, count = editor.image, len(bpy.data.images)
    editor.image = image = bpy.data.images.load(path, check_existing=True)
    if tiles:
        image.source, image.name = "TILED", " | ".join(tiles)
        bpy.app.timers.register(_fit_view, first_interval=DRAWN_S)
    image.reload()
    for tile, name in zip(image.tiles, tiles, strict=False):
        tile.label = name
    if len(bpy.data.images) > count:
        image[SHOWN_FRAME] = True
    # Remove the frame that was shown before. Otherwise each viewed frame would stay in the artist's
    # .blend, and later count as a missing file.
    if before not in (None, image) and before.get(SHOWN_FRAME):
        users = bpy.data.user_map(subset=[before])[before]
        is_kept = before.use_fake_user or before.is_dirty or before.packed_file
        if not is_kept and all(isinstance(one, bpy.types.Screen) for one in users):
            bpy.data.images.remove(before)


def _fit_view():
    for window in bpy.context.window_manager.windows if bpy.app.version >= (3, 2) else ():
        for area in (one for one in window.screen.areas if one.type == "IMAGE_EDITOR"):
            if getattr(area.spaces.active.image, "source", "") == "TILED":
                with bpy.context.temp_override(window=window, area=area, region=area.regions[-1]):
                    bpy.ops.image.view_all(fit_view=True)


def _find_image_editor():
    windows = bpy.context.window_manager.windows
    areas = (area for window in windows for area in window.screen.areas)
    return next((one for one in areas if one.type == "IMAGE_EDITOR"), None)


def _open_image_editor():
    """Open an Image Editor in a new window; None if Blender does not allow it."""
    if not bpy.ops.wm.window_new.poll():
        return None
    bpy.ops.wm.window_new()
    area = bpy.context.window_manager.windows[-1].screen.areas[0]
    area.type = "IMAGE_EDITOR"
    return area

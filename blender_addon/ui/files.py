"""Buttons for rendered frames: open their folder, and show the newest one in Blender.

Disk, network and file manager are only used in threads.
"""

from pathlib import Path

import bpy
from bpy.props import StringProperty

from ..core.open_folder import newest_frame, open_folder
from .scene_output import OUTPUT_PATH, VIDEO_FOLDER
from .session import session
from .status_bar import show_message


class FLAMENCO_P2P_OT_open_folder(bpy.types.Operator):
    """Open the output folder in your file manager"""

    bl_idname = "flamenco_p2p.open_folder"
    bl_label = "Open Folder"

    folder: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        """Open the folder in a thread."""
        folder = self.folder
        session().run_in_background("opens a folder", lambda: open_folder(folder))
        return {"FINISHED"}


class FLAMENCO_P2P_OT_copy_path(bpy.types.Operator):
    """Copy the path of the frames"""

    bl_idname = "flamenco_p2p.copy_path"
    bl_label = "Copy Path"

    path: StringProperty(options={"HIDDEN"})

    def execute(self, context):
        """Copy the path to the clipboard."""
        context.window_manager.clipboard = self.path
        self.report({"INFO"}, f"Copied {self.path}")
        return {"FINISHED"}


class FLAMENCO_P2P_OT_show_frame(bpy.types.Operator):
    """Open the newest rendered frame in an Image Editor"""

    bl_idname = "flamenco_p2p.show_frame"
    bl_label = "Show Newest Frame"

    job: StringProperty(options={"HIDDEN"})
    folder: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        """Find the frame in the output folder, or else load the farm's picture of it."""
        current, job, folder = session(), self.job, self.folder
        pictures = Path(bpy.app.tempdir)
        known = next((one.settings for one in current.watch.view.jobs if one.id == job), {})
        pattern = str(known.get(OUTPUT_PATH, ""))

        def find():
            if folder and not known.get(VIDEO_FOLDER) and (newest := newest_frame(folder, pattern)):
                return newest
            path = pictures / f"newest-{job}.jpg"
            path.write_bytes(current.client.newest_picture(job))
            return str(path) if path.stat().st_size else ""

        current.run_in_background("looks for a frame", find, _show_image)
        return {"FINISHED"}


def _show_image(path):
    """Show a picture in an Image Editor, or in a new window."""
    if not path:
        show_message("No frame is finished yet")
        return
    editor = _find_image_editor() or _open_image_editor()
    if editor is None:
        show_message("Open an Image Editor to see the frame", "WARNING")
        return
    editor.image = bpy.data.images.load(path, check_existing=True)
    editor.image.reload()


def _find_image_editor():
    windows = bpy.context.window_manager.windows
    areas = (area for window in windows for area in window.screen.areas)
    return next((one.spaces.active for one in areas if one.type == "IMAGE_EDITOR"), None)


def _open_image_editor():
    """Open an Image Editor in a new window; None if Blender does not allow it."""
    if not bpy.ops.wm.window_new.poll():
        return None
    bpy.ops.wm.window_new()
    area = bpy.context.window_manager.windows[-1].screen.areas[0]
    area.type = "IMAGE_EDITOR"
    return area.spaces.active


CLASSES = (FLAMENCO_P2P_OT_open_folder, FLAMENCO_P2P_OT_copy_path, FLAMENCO_P2P_OT_show_frame)


def register():
    """Register the operators."""
    for one in CLASSES:
        bpy.utils.register_class(one)


def unregister():
    """Unregister the operators."""
    for one in reversed(CLASSES):
        bpy.utils.unregister_class(one)

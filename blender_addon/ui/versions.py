"""The buttons of a job as one version of its shot: go back to it, or save a copy of its scene."""

import bpy
from bpy.props import StringProperty

from ..core.errors import FarmError
from ..core.farm_client import FarmClient
from ..core.formatting import short_text
from . import widgets
from .session import session
from .widgets import draw_button, draw_line, show_message


def is_in_folder(job):
    """Return whether the output folder has the frames of this earlier version of the shot."""
    main = session().watch.view.main
    return job.as_version.is_reverted_to or bool(main and main.in_folder.job_id == job.id)


def draw_changes(layout, job):
    if changes := job.as_version.changes:
        line = f"In v{job.version}: {changes}" if job.version else changes
        draw_line(layout, short_text(line), "GREASEPENCIL", line)


def draw_revert(layout, job):
    """Draw the button that brings a job's replaced frames back, or say why there is none."""
    if job.as_version.can_revert:
        draw_button(layout, "flamenco_p2p.revert", "Back to This Version", "LOOP_BACK", job=job.id)
    elif job.as_version.is_replaced:
        draw_line(layout, "Its frames are replaced", "INFO", job.as_version.obstacle)


def draw_save_scene(layout, job):
    if job.as_version.has_scene:
        text = "Save Its Scene as a Copy"
        draw_button(layout, "flamenco_p2p.save_scene", text, "FILE_BLEND", job=job.id)


def _ask_node(operator, request, meanwhile):
    """Call a method of `FarmClient` in a thread, and show the sentence that it returns."""
    current, job = session(), operator.job
    widgets.close_popups()
    try:
        client = current.client
    except FarmError as error:
        operator.report({"ERROR"}, str(error))
        return {"CANCELLED"}

    def ask():
        try:
            return request(client, job)
        finally:
            current.watch.compare_soon()

    operator.report({"INFO"}, meanwhile)
    current.run_in_background("gets files of a version", ask, show_message)
    return {"FINISHED"}


class FLAMENCO_P2P_OT_revert(bpy.types.Operator):
    """Put this version's frames and video back into their folder. Nothing is rendered"""

    bl_idname = "flamenco_p2p.revert"
    bl_label = "Back to This Version"

    job: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        return _ask_node(self, FarmClient.revert, "Bringing its files back")


class FLAMENCO_P2P_OT_save_scene(bpy.types.Operator):
    """Save the .blend of this version beside the original. The open file stays as it is"""

    bl_idname = "flamenco_p2p.save_scene"
    bl_label = "Save Its Scene as a Copy"

    job: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        return _ask_node(self, FarmClient.save_scene, "Saving its scene")

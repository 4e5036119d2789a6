"""The farm's status in the panel and in the preferences, and buttons to connect to one."""

import bpy
from bpy.props import StringProperty

from ..core.formatting import absence_lines, workers_text
from ..core.start_node import INSTALL_HINT, start_node
from . import setting_properties
from .session import preferences, session
from .wrapped_text import draw_text

BUTTON = 26  # pixels


def draw(layout, width, view):
    """Draw who would render, or why there is no connection."""
    if view.node is not None:
        if view.disconnected:
            draw_text(layout.column(align=True), width, view.disconnected, "ERROR")
        busy = sum(one.busy for one in view.workers)
        row = layout.row()
        text = workers_text(view.workers) + (f", {busy} rendering" if busy else "")
        draw_text(row.column(align=True), width - BUTTON, text, "NETWORK_DRIVE")
        right = row.row(align=True)
        right.alignment = "RIGHT"
        right.operator("flamenco_p2p.open_page", text="", icon="URL", emboss=False)
        if any(not job.has_ended for job in view.jobs):
            for line in absence_lines(view.workers):
                draw_text(layout.column(align=True), width, line, "BLANK1")
        return
    if view.looking:
        layout.label(text="Connecting to the farm", icon="SORTTIME")
        return
    box = layout.column(align=True)
    draw_text(box, width, view.problem, "INFO")
    draw_text(box, width, view.remedy, "BLANK1")
    if session().starting is not None:
        box.label(text="Starting the node", icon="SORTTIME")
    elif view.can_start and not view.is_frozen:
        box.operator("flamenco_p2p.start_node", icon="PLAY")
    elif not view.is_frozen:
        draw_text(box, width, INSTALL_HINT, "BLANK1")
    for farm in view.nearby_farms:
        text = f"Use “{farm.name}” at {farm.url.partition('://')[2]}"
        box.operator("flamenco_p2p.use_farm", text=text, icon="LINKED").url = farm.url


class FLAMENCO_P2P_OT_start_node(bpy.types.Operator):
    """Start flamenco-p2p on this machine. It keeps running when Blender is closed"""

    bl_idname = "flamenco_p2p.start_node"
    bl_label = "Start on This Machine"

    def execute(self, _context):
        """Start the node in the background; the panel shows the progress."""
        session().start_node(start_node)
        return {"FINISHED"}


class FLAMENCO_P2P_OT_use_farm(bpy.types.Operator):
    """Use this farm from now on. Choose only a farm you trust: it can run code in your Blender"""

    bl_idname = "flamenco_p2p.use_farm"
    bl_label = "Use This Farm"

    url: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        """Store the address in the preferences."""
        if (stored := preferences()) is not None:
            stored.address = self.url
        return {"FINISHED"}


class FLAMENCO_P2P_OT_refresh(bpy.types.Operator):
    """Update the job types, tags and machines of the farm"""

    bl_idname = "flamenco_p2p.refresh"
    bl_label = "Refresh"

    def invoke(self, context, _event):
        """Update in the background."""
        session().watch.refresh_soon()
        setting_properties.apply_job_type(context.scene)
        return {"FINISHED"}

    def execute(self, context):
        """Update and wait for the result, for scripts."""
        view = session().watch.refresh()
        if view.node is None:
            self.report({"ERROR"}, f"{view.problem} {view.remedy}".strip())
            return {"CANCELLED"}
        setting_properties.apply_job_type(context.scene)
        return {"FINISHED"}


CLASSES = (FLAMENCO_P2P_OT_start_node, FLAMENCO_P2P_OT_use_farm, FLAMENCO_P2P_OT_refresh)


def register():
    """Register the operators."""
    for one in CLASSES:
        bpy.utils.register_class(one)


def unregister():
    """Unregister the operators."""
    for one in reversed(CLASSES):
        bpy.utils.unregister_class(one)

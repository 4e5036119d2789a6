"""The button that makes the report of a problem, and the dialog that shows it."""

import textwrap
from contextlib import suppress
from functools import partial

import bpy
from bpy.props import CollectionProperty, IntProperty

from ..core.problem_report import make_report
from .session import PACKAGE, session
from .widgets import click, close_popups, draw_button, letters_in

TESTING = "Testing this machine for a minute or two"
RECIPIENTS = (
    "Send its file to whoever looks after your farm, "
    "or open an issue on the website where you got this program."
)
DIALOG_WIDTH = 760  # The width is in pixels.
ROWS = 20


def draw(layout):
    work = session().reporting
    if work is not None and not work.done:
        layout.label(text=TESTING, icon="SORTTIME")
        return
    row = layout.row(align=True)
    row.operator("flamenco_p2p.report_problem", icon="HELP")
    if work is not None and work.result is not None:
        row.operator("flamenco_p2p.show_report", text="", icon="TEXT")


def _blender_facts(context):
    kind = "an extension" if PACKAGE.startswith("bl_ext.") else "a legacy add-on"
    facts = {"Blender": f"{bpy.app.version_string}, with this as {kind}"}
    with suppress(ImportError, SystemError):  # Without a window, Blender uses no graphics card.
        from gpu import platform

        facts["Graphics card"] = f"{platform.renderer_get()}, {platform.version_get()}"
    if (cycles := context.preferences.addons.get("cycles")) is not None:
        facts["Cycles' devices"] = cycles.preferences.compute_device_type
    return facts


class FLAMENCO_P2P_OT_report_problem(bpy.types.Operator):
    """Test this machine for a minute or two, then show a report and save it. Nothing is sent"""

    bl_idname = "flamenco_p2p.report_problem"
    bl_label = "Report a Problem"

    @classmethod
    def poll(cls, _context):
        return session().reporting is None or session().reporting.done

    def execute(self, context):
        current = session()
        make = partial(
            make_report, _blender_facts(context), current.watch.view, current.start_error
        )
        close_popups()
        current.reporting = work = current.run_in_background(
            "makes a report", make, lambda _: click(bpy.ops.flamenco_p2p.show_report)
        )
        current.stale = True
        if bpy.app.background:
            work.wait()
            if work.error is not None:
                self.report({"ERROR"}, str(work.error))
                return {"CANCELLED"}
            self.report({"INFO"}, f"The report is in {work.result.path}")
        return {"FINISHED"}


class FLAMENCO_P2P_UL_report(bpy.types.UIList):
    """The lines of a report. Only a list scrolls in a dialog."""

    def draw_item(self, _context, layout, _data, item, _icon, _active_data, _active_name):
        layout.label(text=item.name, translate=False)


class FLAMENCO_P2P_OT_show_report(bpy.types.Operator):
    """Show the last report again"""

    bl_idname = "flamenco_p2p.show_report"
    bl_label = "Report of a Problem"
    bl_options = {"INTERNAL"}

    lines: CollectionProperty(type=bpy.types.PropertyGroup, options={"SKIP_SAVE"})
    chosen_line: IntProperty(default=-1, options={"SKIP_SAVE"})

    @classmethod
    def poll(cls, _context):
        return session().reporting is not None and session().reporting.result is not None

    def invoke(self, context, _event):
        self._path, text = session().reporting.result.path, session().reporting.result.text
        for line in text.splitlines():
            for part in textwrap.wrap(line, letters_in(DIALOG_WIDTH), subsequent_indent="    ") or [
                ""
            ]:
                self.lines.add().name = part
        return context.window_manager.invoke_props_dialog(self, width=DIALOG_WIDTH)

    def draw(self, _context):
        layout = self.layout
        layout.label(text="Nothing was sent. Read the report, as it can name your jobs and files.")
        layout.label(text=RECIPIENTS)
        layout.template_list(
            "FLAMENCO_P2P_UL_report", "", self, "lines", self, "chosen_line", rows=ROWS
        )
        row = layout.split(factor=0.8)
        row.label(text=str(self._path), icon="TEXT", translate=False)
        folder = str(self._path.parent)
        draw_button(row, "flamenco_p2p.open_folder", "Open Folder", "FILE_FOLDER", folder=folder)

    def execute(self, _context):
        return {"FINISHED"}

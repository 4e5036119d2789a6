"""The farm's status, the buttons that connect to one, and the add-on's preferences."""

import bpy
from bpy.props import BoolProperty, StringProperty

from ..core.formatting import MAX_NAMES, absence_lines, short_text, workers_text
from . import addon_update, job_settings, network_obstacle, own_node, problem_report, when_done
from .session import PACKAGE, preferences, session
from .widgets import close_popups, draw_button, draw_line, draw_text


def draw(layout, width, view):
    """Draw the farm's state in a line, or why there is no connection."""
    if view.node is not None:
        lines = [*_lines(view)]
        row, (icon, text, _) = layout.row(), lines[0]
        details = "\n".join(details for *_, details in lines)
        obstacle_line = view.obstacle and network_obstacle.line_of(view.obstacle)
        draw_line(row, text, icon, "" if lines[0] == obstacle_line else details)
        right = row.row()
        right.alignment = "RIGHT"
        right.operator("flamenco_p2p.open_page", text="", icon="URL", emboss=False)
        if any(one.state == "warning" for one in view.plans):
            draw_button(layout, when_done.CHOOSE, "Keep On", action="stay-on", all_machines=True)
        if view.obstacle is not None:
            # If the first line shows something more urgent, the network obstacle gets its own line.
            if lines[0] != obstacle_line:
                icon, text, details = obstacle_line
                draw_line(layout, text, icon)
            network_obstacle.draw_action(layout, view.obstacle, details)
        if view.trust_question is not None:
            network_obstacle.draw_trust_question(layout, view.trust_question)
        own_node.draw(layout, width, view)
        return
    if view.mismatch is not None:
        addon_update.draw(layout, width, view)
        return
    if view.looking:
        layout.label(text="Connecting to the farm", icon="SORTTIME")
        return
    draw_text(
        layout, width, short_text(view.problem), "INFO", f"{view.problem} {view.remedy}".strip()
    )
    own_node.draw(layout, width, view)
    for farm in view.nearby_farms:
        text = f"Use “{farm.name}” at {farm.url.partition('://')[2]}"
        layout.operator("flamenco_p2p.use_farm", text=text, icon="LINKED").url = farm.url


def _lines(view):
    """Yield an icon, a line and details for each message about the farm, the most urgent first."""
    plans = [(one.state == "on", f"{one.name} {one.text}.") for one in view.plans if one.text]
    silent = absence_lines([one for one in view.workers if one.state == "not responding"])
    for text in filter(None, (view.disconnected, *(text for is_on, text in plans if not is_on))):
        yield "ERROR", short_text(text), text
    if view.is_paused:
        yield (
            "PAUSE",
            "The whole farm is paused",
            "The whole farm is paused. Resume it on its page.",
        )
    lid, ready = view.unplugging, [one.name for one in view.workers if one.is_ready]
    if view.obstacle is not None and not lid.is_problem:
        yield network_obstacle.line_of(view.obstacle)
    rendering = [job for job in view.jobs if job.state == "rendering"]
    at_work = {name for job in rendering for name in job.at_work or ready}
    if at_work == {view.own_name} and not lid.is_problem:
        yield "INFO", "Only this machine renders: keep it on", "Frames wait while it sleeps."
    elif lid.details:
        icon = "ERROR" if lid.is_problem else "CHECKMARK"
        yield icon, short_text(lid.line, lid.details), lid.details
    yield from (("ERROR", short_text(text), text) for text in silent)
    yield from (("QUIT", short_text(text), text) for is_on, text in plans[:MAX_NAMES] if is_on)
    yield "NETWORK_DRIVE", workers_text(view.workers), workers_text(view.workers)
    yield from (("", "", text) for text in absence_lines(view.workers) if text not in silent)


class FLAMENCO_P2P_OT_use_farm(bpy.types.Operator):
    """Use this farm from now on. Choose only a farm you trust: it can run code in your Blender"""

    bl_idname = "flamenco_p2p.use_farm"
    bl_label = "Use This Farm"

    url: StringProperty(options={"HIDDEN"})

    def execute(self, _context):
        if (stored := preferences()) is not None:
            stored.address = self.url
        close_popups()
        return {"FINISHED"}


class FLAMENCO_P2P_OT_refresh(bpy.types.Operator):
    """Update the job types, tags and machines of the farm"""

    bl_idname = "flamenco_p2p.refresh"
    bl_label = "Refresh"

    def invoke(self, context, _event):
        """Request the farm's state in the background, so that a click does not block Blender."""
        session().watch.refresh_soon()
        job_settings.apply_job_type(context.scene)
        return {"FINISHED"}

    def execute(self, context):
        """Request the farm's state, and wait for the answer, as scripts expect."""
        view = session().watch.refresh(everything=True)
        if view.node is None:
            self.report({"ERROR"}, f"{view.problem} {view.remedy}".strip())
            return {"CANCELLED"}
        job_settings.apply_job_type(context.scene)
        return {"FINISHED"}


def apply_address(stored, _context):
    address, watch = stored.address.strip().rstrip("/"), session().watch
    watch.fallback_address = f"http://{address}" if address and "://" not in address else address
    watch.refresh_soon()


class FlamencoP2PPreferences(bpy.types.AddonPreferences):
    """The add-on's preferences, which Blender shows in its list of add-ons."""

    bl_idname = PACKAGE

    address: StringProperty(
        name="Other Machine",
        description="Address of a machine of the farm, used if no node runs on this one; such as "
        "10.0.0.7:8080. For a locked farm: a link",
        update=apply_address,
    )
    tell_when_done: BoolProperty(
        name="Notify When a Job Ends",
        description="Show finished and failed jobs in the status bar",
        default=True,
    )
    start_at_login: BoolProperty(
        name="Start at Login",
        description="Render for the farm after a restart of this machine, too, without Blender",
        get=own_node.starts_at_login,
        set=own_node.set_start_at_login,
    )

    wants_start_at_login: BoolProperty(default=True)
    # This is the artist's last choice of where frames are saved. It is the default for scenes that
    # have no choice of their own.
    output: StringProperty()

    copied_addons: StringProperty(
        name="Copied Add-ons",
        description="Modules of the add-ons that the farm may copy to other machines",
    )

    def draw(self, context):
        layout = self.layout
        layout.use_property_split = True
        session().watch.keep_fresh()
        width = context.region.width / context.preferences.system.ui_scale
        draw(layout, width, session().watch.view)
        own_node.draw_preferences(layout, width, session().watch.view)
        layout.prop(self, "address")
        layout.prop(self, "tell_when_done")
        layout.prop(self, "copied_addons")
        if not own_node.offers_report(session().watch.view):
            problem_report.draw(layout)

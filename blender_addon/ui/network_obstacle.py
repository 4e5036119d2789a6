"""The lines about a firewall and about the trust in a network, and their buttons."""

from functools import partial

import bpy
from bpy.props import StringProperty

from .session import session
from .widgets import DIALOG_WIDTH, close_popups, draw_button, draw_line, show_message

_OPERATORS = {
    "allow": "flamenco_p2p.allow_connections",
    "open-settings": "flamenco_p2p.allow_connections",
}


def line_of(obstacle):
    return "LOCKED" if obstacle.action == "trust" else "ERROR", obstacle.line, obstacle.details


def draw_action(layout, obstacle, details):
    """Draw the button for a network obstacle.

    Its tooltip has the `details`, so that the status line can be a plain label.
    """
    # An untrusted network is no fault, so this button must not look like a repair.
    if obstacle.action == "trust":
        row = layout.row()
        row.alignment, row.active = "RIGHT", False
        draw_button(row, "flamenco_p2p.trust_network", "Details…", emboss=False, details=details)
    elif obstacle.action in _OPERATORS:
        draw_button(layout, _OPERATORS[obstacle.action], obstacle.button, details=details)
    else:
        text = f"{obstacle.details}\n{obstacle.remedy}"
        draw_button(layout, "flamenco_p2p.details", obstacle.button, text_in_full=text)


def draw_trust_question(layout, question):
    draw_line(layout, question.line, "QUESTION")
    draw_line(layout, "Only on your own network: all on it get in", "BLANK1")
    row = layout.row(align=True)
    draw_button(row, "flamenco_p2p.accept_network", question.button, details=question.details)
    draw_button(row, "flamenco_p2p.distrust_network", "Not My Network", details=question.details)


def _send(request, outcome):
    def finish(_answer):
        session().watch.refresh_soon()
        show_message(outcome)

    close_popups()
    session().run_in_background("changes the network", request, finish)
    return {"FINISHED"}


class WithDetails:
    details: StringProperty(options={"HIDDEN", "SKIP_SAVE"})

    @classmethod
    def description(cls, _context, properties):
        return f"{cls.__doc__}.\n\n{properties.details}".strip().removesuffix(".")


class FLAMENCO_P2P_OT_trust_network(WithDetails, bpy.types.Operator):
    """Let everyone on this network use the farm, and run programs on its machines.
    Do this at home or in your studio, never in a hotel or a café"""

    bl_idname = "flamenco_p2p.trust_network"
    bl_label = "Trust This Network"

    def invoke(self, context, _event):
        wording = {}
        if bpy.app.version >= (4, 2):
            wording = {
                "title": "Protected From Strangers",
                "confirm_text": self.bl_label,
                "cancel_default": True,
            }
        return context.window_manager.invoke_props_dialog(self, width=DIALOG_WIDTH, **wording)

    def draw(self, _context):
        column = self.layout.column(align=True)
        column.label(text="Nothing is wrong: your own machines work here as usual.")
        column.separator()
        column.label(text="If you trust this network, new machines can join, and")
        column.label(text="everybody on it can run programs on your machines.")
        column.label(text="Trust only your own network, never a hotel's or a café's.")

    def execute(self, _context):
        obstacle = session().watch.view.obstacle
        if obstacle is None or not obstacle.network_ids:
            return {"CANCELLED"}
        request = partial(session().client.trust_networks, obstacle.network_ids)
        return _send(request, "Everybody on that network can use the farm now")


class FLAMENCO_P2P_OT_accept_network(WithDetails, bpy.types.Operator):
    """Let new machines join on this network. Do this only at home or in your studio"""

    bl_idname = "flamenco_p2p.accept_network"
    bl_label = "Trust This Network"

    def execute(self, _context):
        if (question := session().watch.view.trust_question) is None:
            return {"CANCELLED"}
        request = partial(session().client.trust_networks, question.network_ids)
        return _send(request, "Everybody on that network can use the farm now")


class FLAMENCO_P2P_OT_distrust_network(WithDetails, bpy.types.Operator):
    """Keep strangers on this network out of the farm, and do not ask again here"""

    bl_idname = "flamenco_p2p.distrust_network"
    bl_label = "Not My Network"

    def execute(self, _context):
        if (question := session().watch.view.trust_question) is None:
            return {"CANCELLED"}
        request = partial(session().client.distrust_networks, question.network_ids)
        return _send(request, "The farm stays closed to strangers on that network")


class FLAMENCO_P2P_OT_allow_connections(WithDetails, bpy.types.Operator):
    """Let the farm's other machines connect to this one. The system asks you first"""

    bl_idname = "flamenco_p2p.allow_connections"
    bl_label = "Allow in Firewall"

    def execute(self, _context):
        obstacle = session().watch.view.obstacle
        if obstacle is None or obstacle.action == "trust":
            return {"CANCELLED"}
        outcome = obstacle.remedy
        if obstacle.action == "allow":
            self.report({"INFO"}, "Answer the system's question; it may wait in the taskbar")
            outcome = "The firewall lets other machines in now"
        return _send(session().client.allow_connections, outcome)

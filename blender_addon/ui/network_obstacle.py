"""The line about a firewall or a network that is not trusted, and its button."""

from functools import partial

import bpy
from bpy.props import StringProperty

from .session import session
from .widgets import DIALOG_WIDTH, close_popups, draw_button, show_message

_OPERATORS = {
    "trust": "flamenco_p2p.trust_network",
    "allow": "flamenco_p2p.allow_connections",
    "open-settings": "flamenco_p2p.allow_connections",
}


def line_of(obstacle):
    """Return the icon, the line and the details."""
    return "LOCKED" if obstacle.action == "trust" else "ERROR", obstacle.line, obstacle.details


def draw_action(layout, obstacle, details):
    """Draw the button. Its tooltip has the `details`, so that the line need not be a control."""
    if obstacle.action in _OPERATORS:
        draw_button(layout, _OPERATORS[obstacle.action], obstacle.button, details=details)
    else:
        text = f"{obstacle.details}\n{obstacle.remedy}"
        draw_button(layout, "flamenco_p2p.details", obstacle.button, text_in_full=text)


def _send(request, outcome):
    def finish(_answer):
        session().watch.refresh_soon()
        show_message(outcome)

    close_popups()
    session().run_in_background("opens the network", request, finish)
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
        return context.window_manager.invoke_props_dialog(self, width=DIALOG_WIDTH)

    def draw(self, _context):
        column = self.layout.column(align=True)
        column.label(text="Everybody on it could run programs on your machines.")
        column.label(text="Trust only your own network, never a hotel's or a café's.")

    def execute(self, _context):
        obstacle = session().watch.view.obstacle
        if obstacle is None or not obstacle.fingerprints:
            return {"CANCELLED"}
        request = partial(session().client.trust_networks, obstacle.fingerprints)
        return _send(request, "Everybody on that network can use the farm now")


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

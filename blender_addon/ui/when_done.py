"""The menu for what machines do when the queue is done."""

import bpy
from bpy.props import BoolProperty, EnumProperty

from ..core.when_done import choose
from .session import session
from .widgets import draw_button

CHOOSE = "flamenco_p2p.when_done"
CHOICES = {"stay-on": "Stay On", "sleep": "Sleep", "shut-down": "Shut Down"}
SETTINGS = {"auto": "Sleep If the Farm Woke It", **CHOICES}
TOOLTIPS = {
    "auto": "Follow the machine's own setting",
    "stay-on": "Do not turn machines off when the queue is done",
    "sleep": "Unused machines sleep after all results are delivered",
    "shut-down": "Unused machines shut down after all results are delivered. "
    "With Blender open, they sleep",
}


def _plans(all_machines):
    view = session().watch.view
    return [one for one in view.plans if all_machines or one.name == view.own_name]


class FLAMENCO_P2P_MT_when_done(bpy.types.Menu):
    """Let machines sleep or shut down when the queue is done"""

    bl_label = "When the Queue Is Done"

    def draw(self, _context):
        self._draw_group("This Machine, Once")
        self._draw_group("All Machines, Once", all_machines=True)
        self._draw_group("This Machine, Always", always=True)

    def _draw_group(self, label, *, all_machines=False, always=False):
        if chosen := {one.setting if always else one.once for one in _plans(all_machines)}:
            self.layout.label(text=label)
            for action, text in (SETTINGS if always else CHOICES).items():
                draw_button(
                    self.layout, CHOOSE, text, f"RADIOBUT_{'ON' if chosen == {action} else 'OFF'}",
                    action=action, all_machines=all_machines, always=always,
                )  # fmt: skip
            if not always and chosen != {"auto"}:
                undo = {"action": "auto", "all_machines": all_machines}
                draw_button(self.layout, CHOOSE, "Undo This Choice", "LOOP_BACK", **undo)
            self.layout.separator()


class FLAMENCO_P2P_OT_when_done(bpy.types.Operator):
    """Choose what machines do when the queue is done"""

    bl_idname = CHOOSE
    bl_label = "When the Queue Is Done"

    action: EnumProperty(items=[(*one, "") for one in SETTINGS.items()], options={"SKIP_SAVE"})
    all_machines: BoolProperty(options={"SKIP_SAVE"})
    always: BoolProperty(options={"SKIP_SAVE"})

    @classmethod
    def description(cls, _context, properties):
        if properties.always and properties.action == "auto":
            return "Sleep when the queue is done, but only if the farm woke this machine"
        return TOOLTIPS[properties.action]

    def execute(self, _context):
        current, plans = session(), _plans(self.all_machines)
        # Several plans for this machine mean that another machine has the same name.
        if not plans or (plans[1:] and not self.all_machines):
            self.report({"ERROR"}, "This machine is not found in the farm. Use the farm's page.")
            return {"CANCELLED"}
        change = {"setting" if self.always else "once": self.action}
        current.run_in_background(
            "changes machines",
            lambda: choose(current.client, plans, change),
            lambda _: current.watch.refresh_soon(),
        )
        return {"FINISHED"}

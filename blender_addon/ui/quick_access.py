"""The farm outside of the Output Properties: in the Render menu and in the status bar.

Blender does not draw an open popover again, so it is opened once everything in it is known.
"""

import time

import bpy
from bpy.props import StringProperty

from . import timer, values
from .checks import checks
from .saved_file import saved_file
from .scene_properties import OUTPUTS
from .session import session

PATIENCE_S = 10.0  # a node that has just started compiles its job types first
CHECKS_S = 3.0  # a large scene is not checked to its end
FILES_S = 1.0  # submitting finds missing files, too
LOOK_S = 0.05


class FLAMENCO_P2P_OT_open_panel(bpy.types.Operator):
    """Render this scene on all your machines, and see your jobs"""

    bl_idname = "flamenco_p2p.open_panel"
    bl_label = "Render Farm"

    # A click closes the popover, so its choice of the output opens it again.
    output: StringProperty(options={"HIDDEN", "SKIP_SAVE"})

    @classmethod
    def description(cls, _context, properties):
        """Return the description of the button."""
        return next((text for key, _, text in OUTPUTS if key == properties.output), cls.__doc__)

    def invoke(self, context, _event):
        """Begin to look at the farm and the scene."""
        if self.output:
            context.scene.flamenco_p2p.output = self.output
        values.mark_stale()  # nothing is evaluated while no panel is visible
        self._began_s = time.monotonic()
        self._timer = context.window_manager.event_timer_add(LOOK_S, window=context.window)
        context.window_manager.modal_handler_add(self)
        timer.panel_drawn()
        return {"RUNNING_MODAL"}

    def modal(self, context, event):
        """Open the panel as soon as it is complete."""
        if event.type != "TIMER":
            return {"PASS_THROUGH"}
        timer.panel_drawn()
        waited_s = time.monotonic() - self._began_s
        if not _is_complete(context.scene, waited_s) and waited_s < PATIENCE_S:
            return {"RUNNING_MODAL"}
        context.window_manager.event_timer_remove(self._timer)
        bpy.ops.wm.call_panel(name="FLAMENCO_P2P_PT_popover", keep_open=False)
        return {"FINISHED"}


def _is_complete(scene, waited_s):
    view = session().watch.view
    if view.looking:
        return False
    has_files = not saved_file.is_due or waited_s > FILES_S
    is_checked = (checks.is_done and has_files) or waited_s > CHECKS_S
    return view.node is None or (values.are_known(scene) and is_checked)


def _draw_in_menu(self, _context):
    self.layout.separator()
    self.layout.operator_context = "INVOKE_DEFAULT"
    self.layout.operator("flamenco_p2p.render_image", icon="NETWORK_DRIVE")
    self.layout.operator("flamenco_p2p.submit_job", icon="NETWORK_DRIVE")


def _draw_in_status_bar(self, context):
    if text := context.window_manager.flamenco_p2p_progress:
        self.layout.label(text=text)
    self.layout.operator("flamenco_p2p.open_panel", icon="NETWORK_DRIVE", emboss=False)


def register():
    """Register the operator, and add the entries."""
    bpy.utils.register_class(FLAMENCO_P2P_OT_open_panel)
    # No area stands for the status bar. Blender draws it again after a property with `update`.
    bpy.types.WindowManager.flamenco_p2p_progress = StringProperty(
        options={"HIDDEN", "SKIP_SAVE"}, update=lambda _manager, _context: None
    )
    bpy.types.TOPBAR_MT_render.append(_draw_in_menu)
    bpy.types.STATUSBAR_HT_header.append(_draw_in_status_bar)


def unregister():
    """Undo `register`."""
    bpy.types.STATUSBAR_HT_header.remove(_draw_in_status_bar)
    bpy.types.TOPBAR_MT_render.remove(_draw_in_menu)
    del bpy.types.WindowManager.flamenco_p2p_progress
    bpy.utils.unregister_class(FLAMENCO_P2P_OT_open_panel)

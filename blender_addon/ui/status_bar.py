"""Messages in Blender's status bar.

Blender shows only messages of operators that it runs itself, so this operator waits for the next
event and reports then.
"""

import bpy
from bpy.props import EnumProperty, StringProperty

LEVELS = [(level, level, "") for level in ("INFO", "WARNING", "ERROR")]


class FLAMENCO_P2P_OT_tell(bpy.types.Operator):
    """Show a message in the status bar"""

    bl_idname = "flamenco_p2p.tell"
    bl_label = "Render Farm"
    bl_options = {"INTERNAL"}

    text: StringProperty()
    level: EnumProperty(items=LEVELS)

    def invoke(self, context, _event):
        """Wait for the window's next event."""
        self._timer = context.window_manager.event_timer_add(0.01, window=context.window)
        context.window_manager.modal_handler_add(self)
        return {"RUNNING_MODAL"}

    def modal(self, context, _event):
        """Report the message."""
        context.window_manager.event_timer_remove(self._timer)
        self.report({self.level}, self.text)
        return {"FINISHED"}


def show_message(text, level="INFO"):
    """Show a message; only on the main thread."""
    if bpy.app.background or not bpy.context.window_manager.windows:
        print(f"Render farm: {text}")  # noqa: T201 -- there is no status bar
        return
    click(bpy.ops.flamenco_p2p.tell, text=text, level=level)


def click(operator, **arguments):
    """Run an operator as if it was clicked in the present window, or in the first one."""
    window = bpy.context.window_manager.windows[0]
    # Timers have a window, too. With an override, Blender may crash while another thread runs.
    if bpy.context.window is not None:
        operator("INVOKE_DEFAULT", **arguments)
    elif hasattr(bpy.context, "temp_override"):
        with bpy.context.temp_override(window=window):
            operator("INVOKE_DEFAULT", **arguments)
    else:  # Blender 3.1
        operator({"window": window, "screen": window.screen}, "INVOKE_DEFAULT", **arguments)


def register():
    """Register the operator."""
    bpy.utils.register_class(FLAMENCO_P2P_OT_tell)


def unregister():
    """Unregister the operator."""
    bpy.utils.unregister_class(FLAMENCO_P2P_OT_tell)

"""What Blender's layouts lack: tooltips for lines, wrapped text, pictures, status bar messages."""

import textwrap
from array import array
from contextlib import contextmanager
from typing import Any

import bpy
import bpy.utils.previews
from bpy.props import EnumProperty, StringProperty

from ..core.answers import Picture

MARGINS, ICON = 50, 24  # pixels on both sides of a panel's content, and of an icon
LETTER = 5.8 if bpy.app.version >= (4, 0) else 6.5  # pixels; the font was wider
POPOVER_UNITS, UNIT = 17, 20  # width of a panel that opens from a button
DIALOG_WIDTH = 400  # pixels
PICTURE = "picture"
NO_PICTURE = Picture(160, 90, b"\x18\x18\x18\x30" * 160 * 90)
SIDE = 32  # pixels of an icon

_previews: Any = None
_picture = None

LEVELS = [(level, level, "") for level in ("INFO", "WARNING", "ERROR")]


def panel_width(panel, context):
    """Return a panel's width in pixels, without the screen's scale."""
    if panel.is_popover:
        return POPOVER_UNITS * UNIT + MARGINS / 2
    return context.region.width / context.preferences.system.ui_scale


def draw_button(layout, operator, text, icon="NONE", *, emboss=True, **arguments):
    button = layout.operator(operator, text=text, icon=icon, emboss=emboss)
    for name, value in arguments.items():
        setattr(button, name, value)


def draw_line(layout, text, icon="NONE", details=""):
    """Draw one line of state. Only buttons have tooltips, so with more `details` it is one."""
    if details.removesuffix(".") in ("", text):
        layout.label(text=text, icon=icon)
        return
    row = layout.row()
    row.alignment = "LEFT"
    draw_button(row, "flamenco_p2p.details", text, icon, emboss=False, text_in_full=details)


def draw_text(layout, width, text, icon="NONE", details=""):
    """Draw a sentence on as many lines as it needs."""
    column, details = layout.column(align=True), details.removesuffix(".")
    for number, line in enumerate(wrap(text, width)):
        shown = "BLANK1" if number and icon != "NONE" else icon
        draw_line(column, line, shown, "" if details == text else details)


def draw_field(layout, owner, name, if_empty):
    hint = {"placeholder": if_empty} if bpy.app.version >= (4, 1) else {}
    layout.prop(owner, name, text="", **hint)


def draw_progress(layout, text, share):
    if bpy.app.version >= (4, 0):
        layout.progress(text=text, factor=share)
    else:
        layout.label(text=text)


def wrap(text, width):
    """Return a text in lines that fit beside an icon into a panel of this width, in pixels."""
    return textwrap.wrap(text, letters_in(width))


def letters_in(width):
    """Return how many letters fit into such a line."""
    return max(1, int((width - MARGINS - ICON) / LETTER))


def set_picture(picture):
    """Prepare a picture for drawing; return whether it is a new one."""
    global _picture
    if (picture := picture or NO_PICTURE) is _picture:
        return False
    if _picture is not None:
        del _previews[PICTURE]
    made, _picture = _previews.new(PICTURE), picture
    made.image_size = picture.width, picture.height
    made.image_pixels.foreach_set(array("i", picture.pixels))
    return True


def picture_icon():
    """Return the icon of the prepared picture; 0 if there is none."""
    return 0 if _picture is None else _previews[PICTURE].icon_id


def swatch_icon(colour):
    """`colour`: three bytes, as on the screen."""
    if (name := str(colour)) not in _previews:
        made = _previews.new(name)
        made.icon_size = SIDE, SIDE
        made.icon_pixels.foreach_set(array("i", bytes((*colour, 0xFF)) * SIDE * SIDE))
    return _previews[name].icon_id


@contextmanager
def icons():
    global _previews, _picture
    _previews = bpy.utils.previews.new()
    yield
    bpy.utils.previews.remove(_previews)
    _previews = _picture = None


class FLAMENCO_P2P_OT_details(bpy.types.Operator):
    """Its tooltip has the details of a line, and so has its popup."""

    bl_idname = "flamenco_p2p.details"
    bl_label = ""
    bl_options = {"INTERNAL"}

    text_in_full: StringProperty()

    @classmethod
    def description(cls, _context, properties):
        return properties.text_in_full.removesuffix(".")

    def invoke(self, context, _event):
        return context.window_manager.invoke_popup(self, width=DIALOG_WIDTH)

    def draw(self, _context):
        for paragraph in self.text_in_full.splitlines():
            draw_text(self.layout, DIALOG_WIDTH, paragraph)

    def execute(self, _context):
        return {"FINISHED"}


class FLAMENCO_P2P_OT_tell(bpy.types.Operator):
    """Show a message in the status bar"""

    bl_idname = "flamenco_p2p.tell"
    bl_label = "Render Farm"
    bl_options = {"INTERNAL"}

    text: StringProperty()
    level: EnumProperty(items=LEVELS)

    def invoke(self, context, _event):
        """Wait for the next event: Blender shows only reports of operators that it runs itself."""
        self._timer = context.window_manager.event_timer_add(0.01, window=context.window)
        context.window_manager.modal_handler_add(self)
        return {"RUNNING_MODAL"}

    def modal(self, context, _event):
        context.window_manager.event_timer_remove(self._timer)
        self.report({self.level}, self.text)
        return {"FINISHED"}


def show_message(text, level="INFO"):
    """Show a message; only on the main thread."""
    if bpy.app.background or not bpy.context.window_manager.windows:
        print(f"Render farm: {text}")  # noqa: T201 -- there is no status bar
        return
    click(bpy.ops.flamenco_p2p.tell, text=text, level=level)


def close_popups():
    """Blender does not redraw popups. It closes them when a window gets a screen, even its own."""
    for window in () if bpy.app.background else bpy.context.window_manager.windows:
        window.screen = window.screen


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

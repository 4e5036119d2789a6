"""What Blender's layouts lack: tooltips for lines, wrapped text, pictures, status bar messages."""

import textwrap
from array import array
from contextlib import contextmanager
from typing import Any

import bpy
import bpy.utils.previews
from bpy.props import EnumProperty, StringProperty

from ..core.answers import Picture

# These are the pixel widths of a panel's two margins together, and of an icon.
MARGINS, ICON = 50, 24
# This is a letter's mean width in pixels. Blender's font was wider before 4.0.
LETTER = 5.8 if bpy.app.version >= (4, 0) else 6.5
# A popover is 17 of Blender's layout units wide, and a unit has 20 pixels.
POPOVER_UNITS, UNIT = 17, 20
DIALOG_WIDTH = 400  # The width is in pixels.
PICTURE = "picture"
NO_PICTURE = Picture(160, 90, b"\x18\x18\x18\x30" * 160 * 90)
SIDE = 32  # An icon is this many pixels wide and high.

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
    """Draw one status line, with `details` as its tooltip.

    Only buttons have tooltips in Blender, so a line with details is drawn as a flat button.
    """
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
    return textwrap.wrap(text, letters_in(width))


def letters_in(width):
    """Return how many letters fit beside an icon in a panel that is `width` pixels wide."""
    return max(1, int((width - MARGINS - ICON) / LETTER))


def set_picture(picture):
    """Load a job's picture into the panel's preview icon, and return whether it has changed."""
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
    """Return the icon id of the picture from `set_picture`; 0 if there is none."""
    return 0 if _picture is None else _previews[PICTURE].icon_id


def swatch_icon(colour):
    """Return the id of an icon filled with `colour`, given as bytes for red, green and blue."""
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
    """Show the details of a status line"""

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
        """Put the message off until the next event, so that it is reported from `modal`.

        Blender shows only the reports of operators that it runs itself, and not of those that
        Python calls.
        """
        self._timer = context.window_manager.event_timer_add(0.01, window=context.window)
        context.window_manager.modal_handler_add(self)
        return {"RUNNING_MODAL"}

    def modal(self, context, _event):
        context.window_manager.event_timer_remove(self._timer)
        self.report({self.level}, self.text)
        return {"FINISHED"}


def show_message(text, level="INFO"):
    """Show a message in the status bar, or print it without a window. Only for the main thread."""
    if bpy.app.background or not bpy.context.window_manager.windows:
        print(f"Render farm: {text}")  # noqa: T201 -- there is no status bar
        return
    click(bpy.ops.flamenco_p2p.tell, text=text, level=level)


def close_popups():
    """Close all popups and popovers, since Blender would not redraw them after a change.

    Blender closes them whenever a window is assigned a screen, even the screen that it has already.
    """
    for window in () if bpy.app.background else bpy.context.window_manager.windows:
        window.screen = window.screen


def click(operator, **arguments):
    """Run an operator as if it was clicked in the present window, or in the first one."""
    window = bpy.context.window_manager.windows[0]
    # The context is overridden only if it has no window, and timers usually have one. With an
    # override, Blender may crash while another thread runs.
    if bpy.context.window is not None:
        operator("INVOKE_DEFAULT", **arguments)
    elif hasattr(bpy.context, "temp_override"):
        with bpy.context.temp_override(window=window):
            operator("INVOKE_DEFAULT", **arguments)
    else:  # Blender 3.1 lacks `temp_override`, and takes the context as an argument.
        operator({"window": window, "screen": window.screen}, "INVOKE_DEFAULT", **arguments)

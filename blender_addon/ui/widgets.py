"""What Blender's layouts lack: wrapped text, progress strips, pictures, status bar messages."""

import re
from array import array
from contextlib import contextmanager

import blf
import bpy
import bpy.utils.previews
from bpy.props import EnumProperty, StringProperty

from ..core import formatting

MARGINS, ICON = 50, 24  # pixels on both sides of a panel's content, and of an icon
POPOVER_UNITS, UNIT = 17, 20  # width of a panel that opens from a button
DIALOG_WIDTH = 400  # pixels
_PARTS = re.compile(r"/?[^\s/\\_]*(?:[/\\_]|\s+|$)")  # paths may be divided, too

PICTURE = "picture"
PER_ICON = 8  # cells
STRIP_MARGINS, ICON_STEP = 34, 15.4  # pixels on both sides of a strip, and from icon to icon
SIDE = 32  # pixels; Blender draws icons at half this size on normal screens
_TOP, _BOTTOM = 22, 10
_COLOURS = {
    formatting.DONE: (0x5C, 0x9E, 0x52),
    formatting.BUSY: (0x47, 0x72, 0xB3),
    formatting.FAILED: (0xC4, 0x45, 0x38),
    formatting.PARTLY: (0x45, 0x6B, 0x40),
    formatting.WAITING: (0x55, 0x55, 0x55),
}
_previews = None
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


def draw_text(layout, width, text, icon="NONE", share=1.0):
    """Draw a sentence on as many lines as it needs; `share`: of the panel's `width`."""
    for number, line in enumerate(wrap(text, width, share, has_icon=icon != "NONE")):
        layout.label(text=line, icon="BLANK1" if number and icon != "NONE" else icon)


def wrap(text, width, share=1.0, *, has_icon=True):
    """Return a text in lines that fit into a panel of this width, in pixels."""
    room = (width - MARGINS) * share - (ICON if has_icon else 0)
    _set_font_size()
    lines = [""]
    for part in filter(None, _PARTS.findall(text)):
        if lines[-1] and _length(lines[-1] + part) > room:
            lines.append("")
        for letter in part if _length(part) > room else [part]:
            if lines[-1] and _length(lines[-1] + letter) > room:
                lines.append("")
            lines[-1] += letter
    return [line.strip() for line in lines if line.strip()]


def _length(text):
    return blf.dimensions(0, text.rstrip())[0] / _scale()


def _scale():
    return bpy.context.preferences.system.ui_scale or 1.0  # 0 without a window


def _set_font_size():
    """Measure with the real size of labels: widths of letters do not grow evenly with it."""
    styles = bpy.context.preferences.ui_styles
    points = styles[0].widget.points if len(styles) else 11
    blf.size(0, points * _scale(), *((72,) if bpy.app.version < (4, 0) else ()))


def cells_that_fit(width_px):
    return PER_ICON * max(4, int((width_px - STRIP_MARGINS) / ICON_STEP))


def draw_strip(layout, cells):
    row = layout.row(align=True)
    row.scale_x, row.scale_y = 0.9, 0.7  # without the margins of icons
    for at in range(0, len(cells), PER_ICON):
        row.label(text="", icon_value=_strip_icon(cells[at : at + PER_ICON]))


def set_picture(picture):
    """Prepare a picture for drawing; return whether it is a new one."""
    global _picture
    if picture is _picture:
        return False
    if _picture is not None:
        del _previews[PICTURE]
    if picture is not None:
        made = _previews.new(PICTURE)
        made.image_size = picture.width, picture.height
        made.image_pixels.foreach_set(array("i", picture.pixels))
    _picture = picture
    return True


def picture_icon():
    """Return the icon of the prepared picture; 0 if there is none."""
    return 0 if _picture is None else _previews[PICTURE].icon_id


def _strip_icon(cells):
    name = " ".join(cell.state + "|" * cell.gap for cell in cells)
    if (known := _previews.get(name)) is not None:
        return known.icon_id
    made = _previews.new(name)
    made.icon_size = (SIDE, SIDE)
    width = SIDE // PER_ICON
    line = []
    for cell in cells:
        colour = int.from_bytes((*_COLOURS[cell.state], 0xFF), "little", signed=True)  # RGBA
        line += [colour] * (width - cell.gap) + [0] * cell.gap
    line += [0] * (SIDE - len(line))
    empty = [0] * SIDE
    made.icon_pixels = [
        pixel for y in range(SIDE) for pixel in (line if _BOTTOM <= y < _TOP else empty)
    ]
    return made.icon_id


@contextmanager
def icons():
    global _previews, _picture
    _previews = bpy.utils.previews.new()
    yield
    bpy.utils.previews.remove(_previews)
    _previews = _picture = None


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

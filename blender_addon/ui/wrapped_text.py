"""Draws sentences in panels on several lines: Blender does not wrap labels."""

import re

import blf
import bpy

MARGINS, ICON = 50, 24  # pixels on both sides of a panel's content, and of an icon
POPOVER_UNITS, UNIT = 17, 20  # width of a panel that opens from a button
_PARTS = re.compile(r"/?[^\s/\\_]*(?:[/\\_]|\s+|$)")  # paths may be divided, too


def panel_width(panel, context):
    """Return a panel's width in pixels, without the screen's scale."""
    if panel.is_popover:
        return POPOVER_UNITS * UNIT + MARGINS / 2
    return context.region.width / context.preferences.system.ui_scale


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

"""Rows of an image reach *Render Result* while it is drawn all the time, as during a pan.

See test_in_a_window.
"""

import json
import sys
import threading
from pathlib import Path

import bpy
from flamenco_p2p_addon.core.background import Background
from flamenco_p2p_addon.core.growing_image import Growth
from flamenco_p2p_addon.ui.render_image import Finished, Growing, _render, merging

sys.path.append(str(Path(__file__).parent))

from window import hide_viewports

SEEN = Path(sys.argv[-1])
next_drawing = threading.Condition()
read_range = merging.read_range
seen = {}


def pan():
    for area in bpy.context.window_manager.windows[0].screen.areas:
        if area.type == "IMAGE_EDITOR":
            area.tag_redraw()
    with next_drawing:
        next_drawing.notify_all()
    return 0.0


def read_large_range(*arguments):
    """Take so long that the editor draws the ranges before this one."""
    for _ in range(2):
        with next_drawing:
            next_drawing.wait()
    return read_range(*arguments)


def steps():
    """Yield the time until each next step."""
    bpy.context.preferences.view.render_display_type = "AREA"
    parts = Path(bpy.path.abspath("//parts"))
    Finished.files = (*parts.glob("sketch-*"), *sorted(parts.glob("rows-*")))
    Growing.work = Background("has all ranges", lambda _: None, Growth(files=Finished.files))
    for engine in (Growing, Finished):
        yield from _render(bpy.context.scene, engine)
        seen[engine.__name__] = file = str(SEEN.with_name(f"{engine.__name__}.png"))
        bpy.data.images["Render Result"].save_render(file)
    SEEN.write_text(json.dumps(seen), encoding="utf-8")
    bpy.ops.wm.quit_blender()


merging.read_range = read_large_range
hide_viewports()
pauses = steps()
bpy.app.timers.register(pan)
bpy.app.timers.register(lambda: next(pauses, None), first_interval=1.0)

"""From the downloaded add-on to a running node, in Blender's window: `… -- ZIP SEEN`.

It writes the clicks, and the longest time for which one has held up the window.
"""

import json
import sys
import time
from pathlib import Path
from unittest.mock import Mock

import bpy

sys.path.append(str(Path(__file__).parent))

from window import click, run

ARCHIVE, SEEN = sys.argv[-2], Path(sys.argv[-1])
PACKAGE = "bl_ext.user_default.flamenco_p2p"
seen = {"clicks": [], "popover": ""}


def press(name, key):
    seen["clicks"] += [name] if name else []
    window = bpy.context.window_manager.windows[0]
    for value in ("PRESS", "RELEASE"):
        window.event_simulate(key, value, x=window.width // 2, y=window.height // 2)


def counted_click(name, operator, **arguments):
    began_s = time.thread_time()
    seen["clicks"].append(name)
    click(operator, **arguments)
    seen[name] = time.thread_time() - began_s


def note_buttons(module):
    """Note what a module draws. `layout.introspect` would damage the memory of Blender 5.2."""
    draw = module.draw

    def draw_twice(layout, *arguments):
        draw(layout, *arguments)
        draw(recorder := Mock(), *arguments)
        seen["popover"] = str(recorder.mock_calls)

    module.draw = draw_twice


def steps():
    press("", "ESC")  # the splash screen
    yield lambda: True
    counted_click("drop", bpy.ops.extensions.package_install_files, url=ARCHIVE)
    yield lambda: True
    press("OK", "RET")
    yield lambda: f"{PACKAGE}.ui.session" in sys.modules
    session = sys.modules[f"{PACKAGE}.ui.session"].session
    note_buttons(sys.modules[f"{PACKAGE}.ui.own_node"])
    counted_click("Render Farm", bpy.ops.flamenco_p2p.open_panel)
    yield lambda: seen["popover"]
    press("", "ESC")
    counted_click("Add This Machine to the Farm", bpy.ops.flamenco_p2p.start_node)
    yield lambda: session().starting is None
    seen["error"] = str(session().start_error or "")
    SEEN.write_text(json.dumps(seen), encoding="utf-8")


run(steps(), 240)

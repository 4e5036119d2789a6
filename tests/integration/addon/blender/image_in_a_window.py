"""An artist renders an image on the farm: sees it grow, cancels, renders again, and saves it.

See test_in_a_window.
"""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui.render_image import Finished, Growing
from flamenco_p2p_addon.ui.session import session
from flamenco_p2p_addon.ui.shown_frames import SHOWN_FRAME, _show_image

sys.path.append(str(Path(__file__).parent))

from window import click, run

PATIENCE_S = 200
# Blender stops no render for a simulated key.
ESCAPE = """
from Xlib import X, XK, display
from Xlib.ext import xtest
screen = display.Display()
for event in (X.KeyPress, X.KeyRelease):
    xtest.fake_input(screen, event, screen.keysym_to_keycode(XK.XK_Escape))
screen.sync()
"""
# The farm's Blender then renders a sketch and the first rows, and no more.
ENDLESS = """
import bpy, time
def wait(scene, *_):
    if scene.render.border_min_y > 0.01:
        time.sleep(600)
wait.forgets_frames = True
bpy.app.handlers.render_pre.append(wait)
"""
SEEN = Path(sys.argv[-1])
seen = {}


def newest_status():
    session().watch.keep_fresh()
    return [job.status for job in session().watch.view.jobs]


def has_ranges():
    return Growing.work is not None and len(Growing.work.progress.files) > 1


def screenshot(name):
    """Save what the screen shows, if somebody wants to look at it."""
    if folder := os.environ.get("SCREENSHOTS"):
        bpy.ops.screen.screenshot(filepath=f"{folder}/{name}.png")


def begin_beside_a_slow_panel():
    """Let the first render take a while to begin, and a panel draw until it has."""
    began = []

    def prepare(*_):
        began.append(time.monotonic())
        time.sleep(max(0, began[0] + 1.5 - time.monotonic()))

    def draw(*_):
        while began and not Growing.has_begun and time.monotonic() < began[0] + 3:
            time.sleep(0.01)

    bpy.app.handlers.render_pre.append(prepare)
    bpy.types.STATUSBAR_HT_header.append(draw)


def look_at_frames():
    """Show a file, then the frame by its button: only the last one stays, and edited ones."""
    _show_image(str(SEEN.with_name("saved.png")))
    yield lambda: session().watch.keep_fresh() or session().watch.view.jobs[0].folder
    job = session().watch.view.jobs[0]
    click(bpy.ops.flamenco_p2p.show_frame, job=job.id, folder=job.folder)
    yield lambda: "saved.png" not in bpy.data.images
    (frame,) = (image for image in bpy.data.images if SHOWN_FRAME in image)
    frame.pixels[0] = 0.5  # what the artist has painted on must stay
    _show_image(str(SEEN.with_name("saved.png")))
    seen["frames shown"] = sum(SHOWN_FRAME in image for image in bpy.data.images)


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    bpy.context.preferences.view.render_display_type = "AREA"
    bpy.types.Context.temp_override = None  # it may crash Blender beside the add-on's threads
    window = bpy.context.window_manager.windows[0]
    scene = window.scene
    yield lambda: True
    endless = bpy.data.texts.new("endless.py")
    endless.write(ENDLESS)
    endless.use_module = True
    begin_beside_a_slow_panel()
    click(bpy.ops.flamenco_p2p.render_image)
    yield has_ranges
    screenshot("growing")
    seen["text"], seen["engine meanwhile"] = Growing.work.progress.text, scene.render.engine
    seen["shown in"] = [
        area.spaces.active.image.name for area in window.screen.areas if area.type == "IMAGE_EDITOR"
    ]
    subprocess.run([os.environ["TEST_PYTHON"], "-c", ESCAPE], check=True)
    yield lambda: newest_status() == ["canceled"]

    endless.use_module = False
    click(bpy.ops.flamenco_p2p.render_image)
    yield lambda: Finished.has_begun and not Finished.is_registered
    screenshot("finished")
    bpy.data.images["Render Result"].save_render(str(SEEN.with_name("saved.png")))
    yield from look_at_frames()

    endless.use_module = True
    first = Growing.work
    click(bpy.ops.flamenco_p2p.render_image)
    yield lambda: Growing.work is not first and Growing.has_begun
    seen["engine"] = scene.render.engine
    SEEN.write_text(json.dumps(seen), encoding="utf-8")  # and Blender is closed while it renders


run(steps(), PATIENCE_S)

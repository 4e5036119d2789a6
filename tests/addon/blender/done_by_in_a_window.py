"""An artist sets a deadline, and presses the buttons of the offer; see test_in_a_window."""

import json
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import jobs
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import area, click, run

PATIENCE_S = 200
buttons = {}  # by their first word or icon
draw_button = jobs.draw_button


def draw_and_tell(layout, operator, text, icon="NONE", **arguments):
    draw_button(layout, operator, text, icon, **arguments)
    if "samples" in arguments:
        buttons[text.partition(" ")[0] or icon] = text, operator.partition(".")[2], arguments


def press(button):
    _, operator, arguments = buttons[button]
    click(getattr(bpy.ops.flamenco_p2p, operator), **arguments)


def deadline():
    return session().watch.view.jobs[0].deadline


def samples():
    job = session().client._json("GET", f"/api/v3/jobs/{session().watch.view.jobs[0].id}")
    return job.get("overrides", {}).get("samples")


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    window, _ = area()
    window.scene.flamenco_p2p_conditions.done_by = "54m"  # as in test_done_by
    yield lambda: True
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: session().watch.view.jobs and deadline().compared
    click(bpy.ops.flamenco_p2p.open_panel)
    yield lambda: "Use" in buttons
    window.event_simulate("ESC", "PRESS")
    press("Use")
    yield samples
    seen = {"buttons": [buttons["Keep"][0], buttons["Use"][0]], "job": samples()}
    press("Keep")
    yield lambda: not deadline().state
    press("IMAGE_DATA")
    yield lambda: any("samples" in one.name and one.size[0] for one in bpy.data.images)
    seen |= {"images": bpy.data.images.keys(), "scene": window.scene.cycles.samples}
    Path(sys.argv[-1]).write_text(json.dumps(seen), encoding="utf-8")


jobs.draw_button = draw_and_tell
run(steps(), PATIENCE_S)

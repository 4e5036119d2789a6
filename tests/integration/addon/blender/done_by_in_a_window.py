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
buttons = {}  # by their first word
draw_button = jobs.draw_button


def draw_and_tell(layout, operator, text, icon="NONE", **arguments):
    draw_button(layout, operator, text, icon, **arguments)
    if "samples" in arguments or text == "Compare":
        buttons[text.partition(" ")[0]] = text, operator.partition(".")[2], arguments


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
    conditions = window.scene.flamenco_p2p_conditions
    conditions.done_by = "54m"  # as in test_done_by
    yield lambda: True
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: "Use" in buttons  # in a popup
    seen = {"buttons": [buttons["Keep"][0], buttons["Use"][0]], "left": conditions.done_by}
    press("Compare")
    yield lambda: any(one.source == "TILED" for one in bpy.data.images)
    [image] = (one for one in bpy.data.images if one.source == "TILED")
    seen["compared"] = [tile.label for tile in image.tiles]
    click(bpy.ops.flamenco_p2p.job_failed, job=session().watch.view.jobs[0].id)
    offer = buttons["Use"][2]
    session().client.act(offer["job"], "samples", samples=offer["samples"])  # as on the page
    yield lambda: not session().job_in_popup
    seen["job"] = samples()
    press("Keep")
    yield lambda: not deadline().state
    seen["scene"] = window.scene.cycles.samples
    Path(sys.argv[-1]).write_text(json.dumps(seen), encoding="utf-8")


jobs.draw_button = draw_and_tell
run(steps(), PATIENCE_S)

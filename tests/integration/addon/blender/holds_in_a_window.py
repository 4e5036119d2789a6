"""An artist renders a title card, and reads what its hold has saved; see test_in_a_window."""

import json
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import jobs
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import area, click, run

PATIENCE_S = 100
drawn = []
draw_line = jobs.draw_line


def draw_and_tell(layout, text, icon="NONE", details=""):
    draw_line(layout, text, icon, details)
    drawn.extend(one for one in details.splitlines() if "holds" in one)


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    window, place = area()
    place.spaces.active.context = "OUTPUT"
    window.scene.flamenco_p2p.holds = True
    yield lambda: True
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: any(job.has_ended for job in session().watch.view.jobs)
    click(bpy.ops.flamenco_p2p.open_panel)
    yield lambda: drawn
    Path(sys.argv[-1]).write_text(json.dumps({"sentence": drawn[-1]}), encoding="utf-8")


jobs.draw_line = draw_and_tell
run(steps(), PATIENCE_S)

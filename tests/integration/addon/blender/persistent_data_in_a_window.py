"""An artist renders test frames, and accepts the offer of Persistent Data; see test_in_a_window."""

import json
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import panels
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import area, click, run

PATIENCE_S = 200
drawn = []
draw_finding = panels._draw_finding


def draw_and_tell(layout, width, finding, icon):
    """Remember the findings that the panel draws."""
    draw_finding(layout, width, finding, icon)
    if "Persistent Data" in finding.sentence:
        drawn.append(finding)


def overrides(job):
    """Return a job's overrides."""
    return session().client._json("GET", f"/api/v3/jobs/{job}").get("overrides")


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    window, place = area()
    place.spaces.active.context = "OUTPUT"
    yield lambda: True
    click(bpy.ops.flamenco_p2p.submit_job, test=True)
    yield lambda: any(job.speed_up for job in session().watch.view.jobs)
    click(bpy.ops.flamenco_p2p.open_panel)  # the panel itself is below the window's edge
    yield lambda: drawn
    window.event_simulate("ESC", "PRESS")
    offer = drawn[-1]
    click(getattr(bpy.ops.flamenco_p2p, offer.operator.partition(".")[2]), **offer.arguments)
    yield lambda: overrides(offer.arguments["job"])
    drawn.clear()
    click(bpy.ops.flamenco_p2p.open_panel)
    yield lambda: True
    seen = {
        "sentence": offer.sentence,
        "scene": window.scene.render.use_persistent_data,
        "job": overrides(offer.arguments["job"]),
        "offered again": bool(drawn),
    }
    Path(sys.argv[-1]).write_text(json.dumps(seen), encoding="utf-8")


panels._draw_finding = draw_and_tell
run(steps(), PATIENCE_S)

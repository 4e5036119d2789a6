"""An artist renders pictures, and asks for their final video; see test_in_a_window."""

import json
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import jobs
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import click, run

PATIENCE_S = 100
offered = []
draw_button = jobs.draw_button


def draw_and_tell(layout, operator, text, *icon, **properties):
    draw_button(layout, operator, text, *icon, **properties)
    if operator == jobs.FINAL_VIDEO:
        offered.append((text, properties["job"]))


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    yield lambda: True
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: any(job.has_ended for job in session().watch.view.jobs)
    click(bpy.ops.flamenco_p2p.open_panel)
    yield lambda: offered
    click(bpy.ops.flamenco_p2p.make_final_video, job=offered[0][1])
    yield lambda: any(Path(bpy.data.filepath).parent.glob("frames/*-final.mp4"))
    Path(sys.argv[-1]).write_text(json.dumps({"button": offered[0][0]}), encoding="utf-8")


jobs.draw_button = draw_and_tell
run(steps(), PATIENCE_S)

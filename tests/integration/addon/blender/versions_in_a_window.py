"""An artist renders two versions, and goes back to the first one; see test_in_a_window."""

import json
import sys
from pathlib import Path

import bpy
from flamenco_p2p_addon.ui import versions
from flamenco_p2p_addon.ui.session import session

sys.path.append(str(Path(__file__).parent))

from window import area, click, run

PATIENCE_S = 200
FRAME = Path(bpy.data.filepath).parent / "frames" / "0001.png"
offered, messages = [], []
draw_button = versions.draw_button


def draw_and_tell(layout, operator, text, icon, job):
    """Remember the buttons of versions that the panel draws."""
    draw_button(layout, operator, text, icon, job=job)
    offered.append((text, session().watch.view.job(job).title))


def look_at_jobs():
    """Return the jobs, which are only compared while the panel is seen."""
    session().watch.keep_fresh()
    return session().watch.view.jobs


def render(count):
    """Render a version, and wait for its frames."""
    click(bpy.ops.flamenco_p2p.submit_job)
    yield lambda: sum(job.has_ended and not job.undelivered for job in look_at_jobs()) == count


def steps():
    """Yield the condition to wait for before each next step."""
    bpy.context.preferences.view.show_splash = False
    window, _ = area()
    yield lambda: True
    yield from render(1)
    first = FRAME.read_bytes()
    window.scene.view_settings.exposure = -2
    yield from render(2)
    seen = {"replaced": FRAME.read_bytes() != first}
    yield lambda: look_at_jobs()[1].as_version.can_revert
    bpy.ops.wm.call_panel(name="FLAMENCO_P2P_PT_versions")
    yield lambda: offered
    click(bpy.ops.flamenco_p2p.revert, job=look_at_jobs()[1].id)
    yield lambda: messages and look_at_jobs()[0].as_version.can_revert
    seen |= {"offered": offered[0], "message": messages[0], "back": FRAME.read_bytes() == first}
    yield lambda: look_at_jobs()[0].in_folder.job_id == look_at_jobs()[1].id
    seen["folder"] = look_at_jobs()[0].in_folder.notices[0].line
    Path(sys.argv[-1]).write_text(json.dumps(seen), encoding="utf-8")


versions.draw_button, versions.show_message = draw_and_tell, messages.append
run(steps(), PATIENCE_S)

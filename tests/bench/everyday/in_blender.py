"""The everyday actions in the add-on's panel, each until the panel shows its effect.

Runs in Blender, without a window, so it calls the add-on's timer and draws the panel itself. It
prints the name of the next action, and begins when it reads a line; the last name is empty.
"""

import select
import sys
import time
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parents[2] / "integration" / "addon" / "blender"))
from artist import Layout, module

NEXT, LONG_SHOT, SHOTS, LATER = sys.argv[-4:]
PATIENCE_S = 60


def tick():
    """Do what Blender does for a visible panel; return the seconds until the timer's next call."""
    timer = module("timer")
    timer.panel_drawn()
    return timer._update()


def drawn():
    module("panels").draw(layout := Layout(), 900, bpy.context.scene)
    return layout


def until(condition):
    end_s = time.monotonic() + PATIENCE_S
    while True:
        pause_s = tick()
        if condition():
            return
        assert time.monotonic() < end_s, drawn().texts
        time.sleep(pause_s)


def announce(action, *, is_panel_open=True):
    """End the last action, and wait until the next one may begin."""
    sys.stdout.write(f"\n{NEXT}{action}\n")
    sys.stdout.flush()
    while is_panel_open and not select.select([sys.stdin], [], [], tick())[0]:
        drawn()
    if not sys.stdin.readline():
        sys.exit()


def main_job():
    return module("session").session().watch.view.main


def is_checked():
    """Return whether the panel has all answers about the scene, its files and its versions."""
    scene, saved_file = bpy.context.scene, module("saved_file").saved_file
    is_asking = saved_file.is_due or module("new_version").new_version.is_due(scene)
    has_answers = saved_file.preflight is not None and not (saved_file.changed or is_asking)
    return has_answers and module("checks").checks.is_done


def look_at_finished_job():
    announce("open the panel", is_panel_open=False)
    until(lambda: main_job() and "Show Frame" in drawn().texts)
    announce("check a scene")
    bpy.ops.wm.revert_mainfile()
    module("timer").panel_opens()
    until(is_checked)
    announce("look at a frame")
    drawn().click("Show Frame")
    until(lambda: not module("session").session().calls)
    announce("see what is out of date")
    bpy.data.objects["Light"].location.x += 1
    bpy.ops.wm.save_mainfile()
    until(lambda: is_checked() and "Out of date" in drawn().texts)


def submit_and_change_job():
    finished = main_job().id
    bpy.context.scene.flamenco_p2p_conditions.not_before = LATER
    announce("submit a shot")
    assert bpy.ops.flamenco_p2p.submit_job(replace=True) == {"FINISHED"}
    until(lambda: main_job().id != finished)
    for action, wish, status in (
        ("pause", "paused", "paused"),
        ("resume", "queued", "queued"),
        ("cancel", "cancel-requested", "canceled"),
        ("requeue", "requeueing", "queued"),
    ):
        announce(action)
        bpy.ops.flamenco_p2p.change_job(job=main_job().id, wish=wish)
        until(lambda status=status: main_job().status == status)
    announce("submit what is out of date")
    assert bpy.ops.flamenco_p2p.submit_files(directory=SHOTS, changed=True) == {"FINISHED"}


bpy.ops.preferences.addon_enable(module="flamenco_p2p_addon")
bpy.ops.wm.open_mainfile(filepath=LONG_SHOT)
look_at_finished_job()
submit_and_change_job()
announce("", is_panel_open=False)

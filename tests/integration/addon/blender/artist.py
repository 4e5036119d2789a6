"""What artists and scripts do with the add-on, for tests that run inside Blender."""

import sys
import time
from pathlib import Path
from types import SimpleNamespace

import bpy

OUTCOME, ARCHIVE, INSTALL, FOLDER = map(Path, sys.argv[-4:])
EVERY = "every-setting"
_idle_jobs = []


def saved_scene(name="shot.blend"):
    """Save the open scene in a new folder and return its path."""
    folder = FOLDER / f"{len(list(FOLDER.iterdir()))}"
    folder.mkdir()
    path = folder / name
    render = bpy.context.scene.render
    if render.filepath.rstrip("/\\") == "/tmp":  # Blender's default, where others leave frames
        render.filepath = "//frames/"
    bpy.ops.wm.save_as_mainfile(filepath=str(path))
    return path


def choose(job_type):
    """Choose a job type as in the menu; return its settings."""
    bpy.ops.flamenco_p2p.refresh()
    scene = bpy.context.scene
    scene.flamenco_p2p.job_type_menu = job_type
    return scene.flamenco_p2p_settings


def submit(**arguments):
    """Submit as in a script; return the job from the farm."""
    arguments.setdefault("paused", True)
    assert bpy.ops.flamenco_p2p.submit_job(**arguments) == {"FINISHED"}
    job = module("session").session().client.job(bpy.context.window_manager.flamenco_p2p_job)
    if arguments["paused"] or job.listed[0]["summary"].get("waits_for"):
        _idle_jobs.append(job.id)
    return job


def delete_idle_jobs():
    """Delete the jobs that never end, or the add-on asks for their details with each submission."""
    while _idle_jobs:
        module("session").session().client.delete_job(_idle_jobs.pop())


def refused(**arguments):
    """Submit an invalid job; return the error message."""
    try:
        bpy.ops.flamenco_p2p.submit_job(**arguments)
    except RuntimeError as error:
        return str(error)
    raise AssertionError("it was submitted")


def module(name):
    """Return a module of the add-on, whatever its package is called here."""
    return next(
        one
        for key, one in sys.modules.items()
        if key.endswith(f"p2p_addon.ui.{name}") or key.endswith(f"flamenco_p2p.ui.{name}")
    )


def until(condition, within_s=60):
    end_s = time.monotonic() + within_s
    while not condition():
        assert time.monotonic() < end_s, "it did not happen"
        time.sleep(0.02)


def findings():
    """Return the findings of a complete check of the scene."""
    check = module("checks").SceneCheck(bpy.context.scene)
    while (found := check.run_slice()) is None:
        pass
    return {one.sentence: one for one in found}


class Layout:
    """Keeps what is drawn: without a window, Blender has no layouts."""

    def __init__(self):
        self.texts, self.controls, self.icons = [], [], []

    def __getattr__(self, name):
        def add(*named, text="", placeholder="", icon="", **_):
            self.icons.append(icon)
            self.texts += filter(None, [text, placeholder])
            if name in ("operator", "prop", "menu", "popover"):
                self.controls.append((text, named[-1], arguments := SimpleNamespace()))
                return arguments
            return self

        return add

    def button(self, text):
        return vars(next(arguments for label, _, arguments in self.controls if label == text))

    def click(self, text):
        operator = next(name for label, name, _ in self.controls if label == text)
        return getattr(bpy.ops.flamenco_p2p, operator.partition(".")[2])(**self.button(text))


def panel():
    """Return the panel as it is after the next turn of the add-on's timer."""
    scene, current = bpy.context.scene, module("session").session()
    current.watch.refresh()
    module("job_settings").apply_job_type(scene)
    module("job_settings").update_shown(scene)
    module("combinations")._counted.clear()
    module("panels").draw(layout := Layout(), 900, scene)
    return layout


def fix(finding):
    """Click on a finding's button."""
    assert bpy.ops.flamenco_p2p.mend(**finding.arguments) == {"FINISHED"}

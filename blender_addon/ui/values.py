"""Evaluates a job's settings for the open scene, and keeps the texts that the panel shows.

Expressions may do anything, so they never run while Blender draws.
"""

from __future__ import annotations

from pathlib import Path

import bpy

from ..core.setting_values import names_for, worked_out
from ..core.submission import default_output
from .scene_output import OUTPUT_PATH, OUTPUT_ROOT, output_settings, scene_output

OUTPUT, DISTANT_PASSES = "/output", "/distant passes"  # no setting has such a key
SKIPS = "/skips"  # not empty if frames that exist are not rendered
_PATHS = frozenset(("file_path", "dir_path", "hashed_file_path"))

_shown: dict[str, dict[str, str]] = {}  # by scene
_errors: dict[str, dict[str, str]] = {}
stale = True


class Context:
    """Blender's context with another scene."""

    def __init__(self, scene):
        self.scene = scene

    def __getattr__(self, name):
        return getattr(bpy.context, name)


def file_name():
    """Return the open file's name without its extension, or "untitled"."""
    return Path(bpy.data.filepath).stem or "untitled"


def evaluate_settings(scene, job_type, given, job_name=""):
    """Return the values of all settings, and an error message for each one without a value.

    `job_name`: for expressions; by default, the scene's.
    """
    blendfile = bpy.data.filepath
    given = dict(given)
    if job_type.setting("blendfile") is not None:
        given["blendfile"] = blendfile
    if (output := scene_output(scene, job_type, given)) is not None:
        given |= output_settings(output, job_type)
    elif job_type.setting(OUTPUT_ROOT) is not None and not given.get(OUTPUT_ROOT):
        given[OUTPUT_ROOT] = default_output(blendfile)
    for setting in job_type.settings:
        if setting.subtype in _PATHS and str(given.get(setting.key, "")).startswith("//"):
            given[setting.key] = bpy.path.abspath(given[setting.key])
    names = names_for(bpy, blendfile, job_name or scene.flamenco_p2p.job_name)
    names["C"] = Context(scene)
    return worked_out(job_type.described, given, names)


def update_shown(scene, job_type, given):
    """Update the texts for the panel; return whether they have changed."""
    global stale
    stale = False
    found, errors = evaluate_settings(scene, job_type, given)
    texts = {key: str(value) for key, value in found.items()}
    output = scene_output(scene, job_type, given)
    # A new folder's name is not known yet, so only the place where it will be is shown.
    new_folder = texts.get(OUTPUT_PATH, "").partition("{timestamp}")[0]
    texts[OUTPUT] = new_folder if output is None else output.shown_path
    texts[SKIPS] = "" if output is None or output.overwrite else "yes"
    places = {} if output is None else output.node_folders
    texts[DISTANT_PASSES] = ", ".join(named for named, place in places.items() if not place)
    if (texts, errors) == (_shown.get(scene.name), _errors.get(scene.name)):
        return False
    _shown[scene.name], _errors[scene.name] = texts, errors
    return True


def are_known(scene):
    """Return whether a scene's settings were evaluated since `mark_stale`."""
    return scene.name in _shown and not stale


def shown_value(scene, key):
    """Return a setting's last evaluated value as text."""
    return _shown.get(scene.name, {}).get(key, "")


def value_error(scene, key):
    """Return why a setting has no value; "" if it has one."""
    return _errors.get(scene.name, {}).get(key, "")


def mark_stale(_properties=None, _context=None):
    """Evaluate the settings again soon."""
    global stale
    stale = True

"""Decide whether a job may render the whole shot first, or needs its frames in order."""

from __future__ import annotations

from typing import Any

import bpy

from ..scene.simulations import simulates
from ..scripts.script_memory import text_remembers

WHOLE_SHOT_FIRST = "flamenco_p2p_whole_shot_first"  # a custom property: it needs no add-on


def order_settings(scene: Any, job_type: str, given: dict[str, Any]) -> dict[str, Any]:
    """Return the settings for the whole shot first, if `given` or else the scene wants that.

    Workers get the pictures right in any order, but may evaluate all earlier frames in each round.
    """
    if not given.get("whole_shot_first", scene.get(WHOLE_SHOT_FIRST)):
        return {}
    why = ""
    if job_type != "bake-then-render" and simulates():
        why = "an unbaked simulation or a simulation zone needs the frames before"
    elif names := _remembering_scripts():
        why = f"the script “{names[0]}” may remember earlier frames"
    return {"whole_shot_first": not why, "in_order_because": why}


def _remembering_scripts() -> list[str]:
    """Return the names of the file's registered scripts that may remember earlier frames."""
    scripts = (text for text in bpy.data.texts if text.use_module)
    return [script.name for script in scripts if text_remembers(script.as_string())]

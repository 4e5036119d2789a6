"""Runs in Blender: save scenes whose simulation zones run, or do not. Argument: a folder."""

import runpy
import sys
from functools import partial
from pathlib import Path
from random import Random

import bpy

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.in_blender.scene.simulation_zones import simulated_by_nodes  # noqa: E402

folder = Path(sys.argv[-1])
scenes = runpy.run_path(str(Path(__file__).parents[2] / "trials/holds/scenes.py"))
parts = {name: one for name, one in scenes["TIMED"].items() if "zone" in name or "fur" in name}
parts["fur"] = scenes["fur"]
for state in ("on", "off"):
    for kind in ("Bool", "Menu"):
        parts[state + kind] = partial(scenes[f"zone_that_is_switched_{state}"], switch=kind)
for name, make in parts.items():
    make(scenes["Shot"](Random(1), folder))
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / f"{name}.blend"), compress=False)
    if simulated_by_nodes(bpy.data.objects):
        (folder / f"{name}.runs").touch()

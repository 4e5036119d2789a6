"""Creates scenes for Single Image Render, and a file with their job settings. Runs in Blender.

Arguments: the folder for both, and the job type's settings as JSON.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import evaluate_settings

FOLDER, SETTINGS = sys.argv[-2:]


def scene(name: str, **properties: Any) -> Any:
    """Add a scene with a cube and a transparent background. `properties`: its render settings."""
    new = bpy.data.scenes.new(name)
    new.render.engine = "CYCLES"
    new.cycles.samples = 2
    new.cycles.use_denoising = False
    new.render.resolution_x, new.render.resolution_y = 60, 50
    new.render.film_transparent = True
    new.camera = camera
    for item in (camera, cube, sun):
        new.collection.objects.link(item)
    for key, value in properties.items():
        setattr(new.render, key, value)
    return new


camera, cube, sun = (bpy.data.objects[name] for name in ("Camera", "Cube", "Light"))
region = {"use_border": True, "border_min_x": 0.3, "border_max_y": 0.81}
scene("whole")
scene("half size", resolution_percentage=50)
scene("region", **region)
scene("cropped", use_crop_to_border=True, **region)
scene("in stereo", use_multiview=True)
bpy.data.scenes.remove(bpy.data.scenes["Scene"])  # its engine takes minutes without a graphics card

answers = {}
for item in bpy.data.scenes:
    answers[item.name], errors = evaluate_settings(item, f"{FOLDER}/images.blend", SETTINGS)
    assert not errors, errors
Path(FOLDER, "images.json").write_text(json.dumps(answers), encoding="utf-8")
bpy.ops.wm.save_as_mainfile(filepath=f"{FOLDER}/images.blend")

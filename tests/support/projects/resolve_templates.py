"""Writes Blender's answers for the templates in FOLDER/templates.json; null for a mistake."""

import json
import sys
from pathlib import Path

import bpy

folder = Path(sys.argv[-1])
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "a {b}.c.blend"))
bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)  # with its project
render, answers = bpy.context.scene.render, {}
for template in json.loads((folder / "templates.json").read_text()):
    render.filepath = f"{template}_#.png"
    try:
        path = render.frame_path(frame=1).removesuffix("_1.png")
        # On Windows, Blender puts a drive before a path that has none.
        answers[template] = path if "_dir" in template else path.removeprefix("C:\\")
    except RuntimeError:
        answers[template] = None
(folder / "answers.json").write_text(json.dumps(answers))
